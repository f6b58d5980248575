// One attachment of a rule: the real pump, with a model of its event loop and of that loop's lane.
//
// Input N has the payload "N". Its outputs are "N.0" and "N.2" on one topic, and "N.1" on another.
// Some inputs are filtered or poison for every holder. Others are rejected by chance, as after a
// `put` or at a limit of CPU time.
//
// Thread: the simulation's.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "broker/connector/republish/rule_pump.h"
#include "cluster/shard/shard_state.h"
#include "proto/base/environment.h"

namespace quorate::sim::republish {

namespace connector = broker::connector;

inline constexpr std::size_t kOutputsPerInput = 3;
inline constexpr uint16_t kRuleWindow = 8;
inline constexpr std::string_view kLetterTopic = "dead";
[[nodiscard]] constexpr bool is_filtered(uint64_t input) {
    return input % 7 == 0;
}

class RuleHolder final : connector::Session, connector::Reporter {
  public:
    using Time = connector::RulePump::Time;

    RuleHolder(Random& random, const cluster::AttachResult& attached);

    [[nodiscard]] Epoch epoch() const { return epoch_; }
    [[nodiscard]] bool stopped() const { return pump_.stopped() || superseded_; }

    // Takes what the shard's window allows.
    void pull(Time now, const cluster::ShardState& shard);
    // Passes the answers that wait to the pump, and lets it work.
    void run(Time now);
    // The oldest without an answer. Null: there is none.
    [[nodiscard]] const std::string* command() const;
    void on_answer(const cluster::Answer& answer);

  private:
    struct Sent {
        std::string command;
        std::vector<connector::RuleInput> inputs{};  // of a Forward
        uint64_t letter = 0;                         // the token of a KeepDeadLetter
    };

    [[nodiscard]] connector::Rendering render(const connector::Message& message);
    Sent& submit(const cluster::CommandBody& body);

    [[nodiscard]] const connector::SessionInfo& info() const override { return info_; }
    void acknowledge(uint16_t packet_id, connector::Ack kind) override;
    void publish(connector::Outgoing letter) override;
    void forward(std::vector<connector::RuleInput>&& inputs) override;
    void fence(uint64_t /*token*/) override {}
    void release(uint16_t /*packet_id*/) override {}
    [[nodiscard]] std::size_t publish_backlog() const override { return 0; }
    void count(connector::Counter /*counter*/, uint64_t /*amount*/) override {}
    void connected() override {}
    void failed(std::string_view /*cause*/) override {}
    void warn(std::string_view /*cause*/) override {}

    Random& random_;
    const SessionId session_;
    const Epoch epoch_;
    const connector::SessionInfo info_;
    MessageNumber next_read_;
    uint64_t commands_ = 0;
    std::deque<Sent> lane_;
    std::vector<connector::SessionEvent> events_;
    bool superseded_ = false;
    connector::RulePump pump_;
};

}  // namespace quorate::sim::republish
