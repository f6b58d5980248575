#include <array>
#include <string>

#include <malloc.h>

#include "cluster/worker/leader/group_runner_base.h"
#include "tests/unit/catch.h"
#include "tests/unit/router/node.h"

namespace quorate::cluster::testing {
namespace {

// The sanitizers have allocators of their own.
#if !defined(QUORATE_SANITIZED)

int64_t heap_bytes() {
    const auto heap = mallinfo2();
    return static_cast<int64_t>(heap.uordblks + heap.hblkhd);
}

// Connects, subscribes to a topic of its own, acknowledges one message and leaves.
void visit_as_device(Node& node, uint32_t number) {
    Harness& shard = node.shard;
    const auto apply = [&shard](const CommandBody& body) {
        shard.apply(shard.header(), body, false);
    };
    const std::string id = "device-" + std::to_string(1'000'000'000 + number);
    const std::string topic = "devices/" + id + "/commands";
    Attach attach;
    attach.client_id = id;
    attach.session_expiry_s = 86'400;
    attach.connection = Node::connection(number);
    apply(attach);
    const auto session = std::get<AttachResult>(shard.actions.answers.at(0).result);
    apply(Subscribe{session.session, session.epoch, {{topic, mqtt::QoS::AtLeastOnce}}});
    const WantedRoute wanted = shard.state().wanted_routes(RouteSerial(), 1).at(0);
    apply(wanted.route);
    apply(Made{{{topic, SessionId(), wanted.route.serial}}});
    const std::string message = flat(topic, "m");
    apply(Enqueue{message, {}, {}});
    apply(Ack{session.session, session.epoch, {{session.next, AckKind::Puback}}});
    apply(Detached{session.session, session.epoch, DetachHow::Normal, {}, session.next});
}

TEST_CASE("An offline session with one subscription takes less than 1 KiB") {
    // They fill the last slab of filter texts, whose untouched rest would count without being
    // resident.
    constexpr uint32_t kSessions = 1600;
    Node node;
    for (uint32_t i = 0; i < kSessions; ++i)
        visit_as_device(node, i);
    REQUIRE(node.shard.state().counts().routes == kSessions);
    REQUIRE(node.shard.state().counts().queued_messages == 0);

    const int64_t before_restart = heap_bytes();
    node.shard.restart();
    const int64_t left_by_visits = before_restart - heap_bytes();

    const int64_t before = heap_bytes();
    ShardState state({ShardId(0), {}}, node.shard.options());
    REQUIRE(state.load(node.shard.store()).ok());
    std::array<DirectoryTable, 2> directory;
    for (const DirectoryOp& op : GroupRunnerBase::all_directory_ops(state.routes())) {
        for (DirectoryTable& table : directory)
            table.apply(op);
    }
    const int64_t each = (heap_bytes() - before) / kSessions;
    WARN("bytes per offline session: " << each << ", and " << left_by_visits / kSessions);
    // With the headers of glibc's allocator, which the server's jemalloc does not have.
    CHECK(each > 500);
    CHECK(each < 1024);
    CHECK(left_by_visits / kSessions < 32);
}

// With a subscription, four topic IDs, and a will whose author is known.
void sleep_as_device(Harness& shard, uint32_t number) {
    const auto apply = [&shard](const CommandBody& body) {
        shard.apply(shard.header(), body, false);
    };
    const std::string id = "device-" + std::to_string(1'000'000'000 + number);
    const std::string topic = "devices/" + id + "/commands";
    const std::string will = flat("devices/" + id + "/state", std::string(128, 'w'));
    Attach attach;
    attach.client_id = id;
    attach.session_expiry_s = 86'400;
    attach.connection = Node::connection(number);
    attach.will = WillRequest{will, 0};
    attach.gateway = GatewayRequest{};
    apply(attach);
    const auto session = std::get<AttachResult>(shard.actions.answers.at(0).result);
    apply(Subscribe{session.session, session.epoch, {{topic, mqtt::QoS::AtLeastOnce}}});
    const WantedRoute wanted = shard.state().wanted_routes(RouteSerial(), 1).at(0);
    apply(wanted.route);
    apply(Made{{{topic, SessionId(), wanted.route.serial}}});
    for (uint16_t topic_id = 1; topic_id <= 4; ++topic_id) {
        const std::string name = topic + std::to_string(topic_id);
        apply(RegisterTopic{session.session, session.epoch, topic_id, name});
    }
    apply(Detached{session.session, session.epoch, DetachHow::Asleep, {}, {}, 3600});
}

TEST_CASE("A sleeping client takes less than 2 KiB") {
    constexpr uint32_t kSessions = 1600;
    Node node;
    for (uint32_t i = 0; i < kSessions; ++i)
        sleep_as_device(node.shard, i);
    const int64_t before_restart = heap_bytes();
    node.shard.restart();
    const int64_t cached = before_restart - heap_bytes();

    const int64_t before = heap_bytes();
    ShardState state({ShardId(0), {}}, node.shard.options());
    REQUIRE(state.load(node.shard.store()).ok());
    std::array<DirectoryTable, 2> directory;
    for (const DirectoryOp& op : GroupRunnerBase::all_directory_ops(state.routes())) {
        for (DirectoryTable& table : directory)
            table.apply(op);
    }
    const int64_t each = (heap_bytes() - before + cached) / kSessions;
    WARN("bytes per sleeping client: " << each);
    CHECK(each > 1000);
    CHECK(each < 2048);
}

#endif

}  // namespace
}  // namespace quorate::cluster::testing
