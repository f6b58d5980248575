// A SinkPump with a session and a reporter that record what it does.
#pragma once

#include <array>
#include <string>
#include <utility>
#include <vector>

#include "broker/connector/sink/sink_pump.h"
#include "tests/unit/catch.h"

namespace quorate::broker::connector {

using Time = SinkPump::Time;
using Do = SinkPump::Step::Kind;
using Outcome = WriteResult::Kind;
using Numbers = std::vector<uint64_t>;

// A message's packet ID is its number.
struct PumpScene final : Session, Reporter {
    SessionInfo session_info{"c", "c-0-1", 1, 0};
    Numbers done;
    Numbers discarded;
    Numbers fences;
    std::vector<Outgoing> letters;
    std::array<uint64_t, kCounters> counts{};
    bool working = false;
    std::string error;
    Time now{0};
    SinkPump pump;

    explicit PumpScene(const BatchSettings& batch = {}, Condition where = {},
                       Decode decode = Decode::None, bool probes_store = true)
        : pump({std::move(where), "dead", {Time(100), Time(800)}, batch, 1, decode, probes_store},
               *this, *this) {}
    explicit PumpScene(SinkPump::Options options) : pump(std::move(options), *this, *this) {}

    const SessionInfo& info() const override { return session_info; }
    void acknowledge(uint16_t packet_id, Ack kind) override {
        (kind == Ack::Done ? done : discarded).push_back(packet_id);
    }
    void fence(uint64_t token) override { fences.push_back(token); }
    void publish(Outgoing outgoing) override { letters.push_back(std::move(outgoing)); }
    void release(uint16_t /*packet_id*/) override {}
    std::size_t publish_backlog() const override { return 0; }
    void count(Counter counter, uint64_t amount) override {
        counts.at(static_cast<std::size_t>(counter)) += amount;
    }
    void connected() override { working = true; }
    void failed(std::string_view cause) override {
        working = false;
        error = cause;
    }
    void warn(std::string_view /*cause*/) override {}

    [[nodiscard]] uint64_t counted(Counter counter) const {
        return counts.at(static_cast<std::size_t>(counter));
    }
    void deliver(uint64_t number, std::string payload = "m", std::string topic = "t") {
        Message message;
        message.number = number;
        message.packet_id = static_cast<uint16_t>(number);
        message.content.topic = std::move(topic);
        message.content.payload = std::move(payload);
        pump.on_event(now, Delivered{std::move(message)});
    }
    void deliver_through(uint64_t last) {
        for (uint64_t number = 1; number <= last; ++number)
            deliver(number);
    }
    // Returns how long it had to wait.
    Time await_connect() {
        const SinkPump::Step step = pump.next(now);
        if (step.kind == Do::Connect) return Time(0);
        now += step.wait;
        REQUIRE(pump.next(now).kind == Do::Connect);
        return step.wait;
    }
    void connect(uint64_t stored = 0) {
        await_connect();
        pump.on_connected(now, stored);
        pump.on_event(now, Fenced{fences.back()});
    }
    // Empty: it does not write.
    Numbers next_batch() {
        Numbers numbers;
        for (const Message& message : pump.next(now).batch)
            numbers.push_back(message.number);
        return numbers;
    }
    Numbers write(const WriteResult& result = {}) {
        Numbers numbers = next_batch();
        if (!numbers.empty()) pump.on_written(now, result);
        return numbers;
    }
    void answer_letter(mqtt::ReasonCode reason = mqtt::ReasonCode::Success) {
        pump.on_event(now, Published{letters.back().token, reason});
    }
};

}  // namespace quorate::broker::connector
