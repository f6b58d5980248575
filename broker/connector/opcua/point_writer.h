// Writes the commands that a Writer releases.
//
//   release ──► read the namespaces and the node's type ──► a second fence ──► release ──► Write
//
// So the index and the type are those of this session and of this moment, and nothing waits between
// the last fence and the write.
//
// Pure. Thread: the connector's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "broker/connector/gateway/writer.h"
#include "broker/connector/opcua/server_settings.h"
#include "broker/connector/opcua/values.h"

namespace quorate::broker::connector::opcua {

class PointWriter final : public gateway::WriteTarget {
  public:
    // `settings` outlives it.
    explicit PointWriter(const ServerSettings& settings) : settings_(settings) {}

    [[nodiscard]] Status check(std::size_t point, const PointValue& value) const override;
    [[nodiscard]] bool answers(std::size_t device) const override;
    [[nodiscard]] bool down(std::size_t device) const override { return !answers(device); }
    [[nodiscard]] bool ready(std::size_t /*point*/) const override { return answers(0); }
    [[nodiscard]] std::string name_of(std::size_t /*device*/) const override {
        return "the server";
    }

    // `services` lasts until on_lost().
    void on_opened(Services& services);
    void on_lost(Now now, const std::string& cause, gateway::Writer& writer);
    // When to call it again, unless a reply or an event comes first. Requires: `now` was just read.
    [[nodiscard]] Milliseconds step(Now now, gateway::Writer& writer);
    // It needs every reply of the session.
    void on_reply(Now now, const Reply& reply, gateway::Writer& writer);
    // A write has left, and has no outcome yet.
    [[nodiscard]] bool writing() const { return attempt_ && attempt_->stage == Stage::Writing; }

  private:
    enum class Stage : uint8_t { ReadingType, ReadingValue, Prepared, Writing };
    struct Attempt {
        gateway::Writer::Write command;
        NodeId node;
        Stage stage = Stage::ReadingType;
        uint64_t ticket = 0;
        Milliseconds answer_by = kNever;
        Builtin type = Builtin::Other;
        Converted value{};
    };

    void start(Now now, const gateway::Writer::Write& command, gateway::Writer& writer);
    void send(Now now, Stage stage, Request request);
    void on_type(Now now, const Reply& reply, gateway::Writer& writer);
    void prepare(Now now, Builtin type, gateway::Writer& writer);
    void give_up(Now now, gateway::Outcome outcome, const std::string& cause,
                 gateway::Writer& writer);
    void put_back(gateway::Writer& writer);

    const ServerSettings& settings_;
    Services* services_ = nullptr;
    std::optional<Attempt> attempt_;
    // Commands wait for the reply to a later request, rather than share this one's fate.
    std::optional<uint64_t> doubtful_ticket_;
};

}  // namespace quorate::broker::connector::opcua
