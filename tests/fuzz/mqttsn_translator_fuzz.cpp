// Datagrams of one MQTT-SN client, between events of its session. The channel never finds fault
// with what the translator sends, every answer decodes and fits a datagram, and a client that was
// never attached gets no more bytes than it sent.
//
// A byte below 0xF8 is the length of a datagram that begins with it; the others are events.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>

#include "proto/base/assert.h"
#include "tests/unit/mqttsn/rig.h"

namespace quorate::broker::mqttsn::test {
namespace {

constexpr uint8_t kFirstEvent = 0xF8;

void apply_event(Rig& rig, uint8_t event, uint8_t argument) {
    const std::string topic = argument % 8 == 0 ? "ab" : "t/" + std::to_string(argument % 8);
    const std::string payload(argument / 4U, 'x');
    if (event == 0xF8) rig.commit_one();
    if (event == 0xF9) rig.commit();
    if (event == 0xFA) rig.pass(LoopTime(100) * argument);
    if (event == 0xFB) rig.offer(topic, payload);
    if (event == 0xFC)
        rig.shard.queue.push_back({topic, payload, static_cast<mqtt::QoS>(1 + argument / 8 % 2)});
    if (event == 0xFD) rig.crash();
    if (event == 0xFE) rig.shard.store_result = static_cast<StoreResult>(argument % 3);
    if (event == 0xFF) {
        rig.shard.verdict =
            argument % 2 == 0 ? mqtt::ReasonCode::Success : mqtt::ReasonCode::NotAuthorized;
    }
}

void play(ByteView input) {
    Rig rig;
    rig.settings.topics_max = 4;
    rig.settings.ignored_max = 3;
    rig.settings.message_bytes_max = 64;
    rig.channels.limits.receive_maximum = 4;
    std::size_t received = 0;
    std::size_t answered = 0;
    while (input.size() >= 2) {
        const auto first = static_cast<uint8_t>(input[0]);
        const std::size_t size =
            first >= kFirstEvent ? 2 : std::clamp<std::size_t>(first, 2, input.size());
        if (first >= kFirstEvent) {
            apply_event(rig, first, static_cast<uint8_t>(input[1]));
        } else if (const auto message = decode(input.first(size))) {
            received += size;
            const bool sessionless = message->type == Type::Publish && message->has(kQosMinusOne);
            if (sent_by_clients(message->type) && !sessionless) rig.receive(*message);
        }
        input = input.subspan(size);
        for (; !rig.sent.empty(); rig.sent.pop_front()) {
            const std::string& datagram = rig.sent.front();
            ASSERT(decode(as_bytes(datagram)).has_value(), "an answer is well formed");
            ASSERT(datagram.size() <= rig.settings.message_bytes_max, "an answer fits");
            answered += datagram.size();
        }
        ASSERT(rig.shard.attaches > 0 || answered <= received, "a stranger is not amplified");
        ASSERT(rig.channel_error.empty(), "the translator speaks valid MQTT");
        ASSERT(rig.shard.topics.size() <= rig.settings.topics_max, "topics are bounded");
    }
}

}  // namespace
}  // namespace quorate::broker::mqttsn::test

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, std::size_t size) {
    quorate::broker::mqttsn::test::play(std::as_bytes(std::span(data, size)));
    return 0;
}
