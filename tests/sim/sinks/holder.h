// One attachment of the connector: the real SinkPump and Cursor, with the blocking calls of
// SinkDriver::run and of the PostgreSQL sink unrolled into steps.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "broker/connector/postgres/cursor.h"
#include "broker/connector/sink/sink_pump.h"
#include "tests/sim/sinks/far_side.h"
#include "tests/sim/sinks/session_shard.h"

namespace quorate::sim::sinks {

namespace connector = broker::connector;

class Holder final : private connector::Session, private connector::Reporter {
  public:
    enum class Phase : uint8_t { Idle, Connecting, Advancing, Storing, Ended };
    struct Surroundings {
        SessionShard& shard;
        FarSide& far_side;
        Checker& checker;
        bool has_cursor;
    };

    // Attaches.
    Holder(const Surroundings& surroundings, connector::SinkPump::Options options);

    // Of the connector's thread.
    void step(Time now);
    // Of its event loop, in any order.
    void pull();
    void commit_acks();
    void commit_dead_letter(bool accepted);
    void deliver_qos0(std::string_view topic, uint64_t serial);

    void kill();
    [[nodiscard]] Phase phase() const { return phase_; }
    [[nodiscard]] bool is_current() const { return around_.shard.is_current(attachment_); }
    [[nodiscard]] bool has_acks() const { return !acks_.empty(); }
    [[nodiscard]] bool has_dead_letters() const { return !dead_letters_.empty(); }
    [[nodiscard]] bool is_probing() const { return probing_; }
    [[nodiscard]] bool is_retrying() const { return retrying_; }
    [[nodiscard]] const Attachment& attachment() const { return attachment_; }
    [[nodiscard]] uint64_t connects() const { return connects_; }
    // Requires: it has begun to connect.
    [[nodiscard]] Link& link() { return *link_; }

    bool paused = false;
    bool cut_off = false;  // from the cluster, not from the far side
    bool dead_letters_delayed = false;

  private:
    const connector::SessionInfo& info() const override { return attachment_.info; }
    void acknowledge(uint16_t packet_id, connector::Ack kind) override;
    void fence(uint64_t token) override { fences_.push_back(token); }
    void publish(connector::Outgoing outgoing) override;
    void release(uint16_t /*packet_id*/) override {}
    std::size_t publish_backlog() const override { return 0; }

    void count(connector::Counter /*counter*/, uint64_t /*amount*/) override {}
    void connected() override { retrying_ = false; }
    void failed(std::string_view /*cause*/) override { retrying_ = true; }
    void warn(std::string_view /*cause*/) override {}

    void ask_pump(Time now);
    void begin_write(Time now);
    void send(Phase phase, Request request, Time now);
    void on_connect_reply(const Result<Reply>& reply, Time now);
    void on_advance_reply(const Result<Reply>& reply, Time now);
    void on_store_reply(const Result<Reply>& reply, Time now);
    void finish_write(const connector::WriteResult& result, Time now);
    [[nodiscard]] Row row_of(const connector::Message& message) const;
    [[nodiscard]] Store rows_of_batch() const;

    const Surroundings around_;
    const Attachment attachment_;
    connector::SinkPump pump_;
    connector::postgres::Cursor cursor_;

    Phase phase_ = Phase::Idle;
    Link* link_ = nullptr;
    Time sent_at_{0};
    std::span<const connector::Message> batch_;
    bool probing_ = false;
    bool retrying_ = false;
    uint64_t connects_ = 0;
    bool connected_when_superseded_ = false;

    uint64_t pulled_ = 0;
    std::map<uint16_t, connector::Message> delivered_;  // by packet ID
    std::vector<connector::SessionEvent> events_;
    std::vector<std::pair<connector::Message, connector::Ack>> acks_;
    std::vector<uint64_t> fences_;
    std::deque<connector::Outgoing> dead_letters_;
};

}  // namespace quorate::sim::sinks
