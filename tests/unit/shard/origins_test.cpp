// Brief origins in the limits of a shard, and queues that are read from their newest end.
#include <string>

#include "proto/mqtt/origin.h"
#include "tests/unit/catch.h"
#include "tests/unit/shard/script.h"

namespace quorate::cluster::testing {
namespace {

std::string with_brief_origin(const std::string& plain) {
    std::string origin;
    mqtt::encode_origin(origin, {1, "a client", "a user", std::nullopt, {}, true});
    mqtt::MessageView message = *mqtt::decode_message(plain);
    message.origin = origin;
    std::string out;
    mqtt::encode_message(out, message);
    return out;
}

TEST_CASE("What fits a limit without a brief origin fits it with one", "[G11]") {
    const std::string plain = flat("t", "payload", mqtt::QoS::AtLeastOnce, true);
    const std::string stamped = with_brief_origin(plain);
    ShardOptions options;
    options.queue_bytes_max = options.group_bytes_max = 3 * plain.size();
    options.retained_bytes_max = plain.size();
    Harness harness(options);
    run_line(harness, "attach c1");
    run_line(harness, "subscribe c1 t,1");
    run_line(harness, "route $share/g/t session,0,1 serial=1");
    for (int each = 0; each < 3; ++each) {
        harness.apply(harness.header(), Enqueue{stamped, {}, {}});
        EnqueueGroup shared;
        shared.group = "g/t";
        shared.message = stamped;
        harness.apply(harness.header(), shared);
    }
    harness.apply(harness.header(), Retain{stamped});
    harness.restart();
    CHECK(harness.state().session("c1")->queued_bytes == options.queue_bytes_max);
    CHECK(harness.state().group_queue("g/t").bytes == options.group_bytes_max);
    CHECK(harness.state().counts().retained_bytes == plain.size());
    int with_origin = 0;
    const auto count = [&](const QueueEntryView& entry) {
        with_origin += mqtt::decode_origin(entry.message.origin) ? 1 : 0;
        return true;
    };
    const SessionId id = harness.state().session("c1")->id;
    CHECK(harness.state().read_queue(id, {}, 10, UINT64_MAX, harness.now, count).ok());
    CHECK(with_origin == 3);
}

TEST_CASE("A page from the newest end keeps its limits and skips settled messages") {
    constexpr uint64_t kLast = 1000;  // one purge takes them all
    Harness harness;
    run_line(harness, "attach c1 rm=1");
    run_line(harness, "subscribe c1 t,1");
    const std::string message = flat("t", "m");
    for (uint64_t each = 0; each < kLast; ++each)
        harness.apply(harness.header(), Enqueue{message, {}, {}}, false);
    const SessionId id = harness.state().session("c1")->id;
    const auto start = [&](uint64_t before, uint32_t count, uint64_t bytes) {
        return harness.state().queue_page_before(id, MessageNumber(before), count, bytes).value();
    };
    CHECK(start(UINT64_MAX, 10, UINT64_MAX) == kLast - 9);
    CHECK(start(100, 10, 3 * message.size()) == 97);
    CHECK(start(100, 10, 1) == 99);
    CHECK(start(4, 10, UINT64_MAX) == 1);
    CHECK(start(1, 10, UINT64_MAX) == 1);
    run_line(harness, "purge c1 " + std::to_string(kLast));  // the first is in flight, and stays
    REQUIRE(harness.state().session("c1")->queued == 2);
    CHECK(start(UINT64_MAX, 2, UINT64_MAX) == 1);
    CHECK(start(kLast, 1, UINT64_MAX) == 1);
}

}  // namespace
}  // namespace quorate::cluster::testing
