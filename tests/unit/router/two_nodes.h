// Nodes without threads: parcels leave one, and arrive at another when the test says so.
#pragma once

#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cluster/exchange/ingress.h"
#include "cluster/exchange/leaders.h"
#include "cluster/exchange/remote_outbound.h"
#include "cluster/group/group_ids.h"
#include "cluster/port/node_loop_port.h"
#include "tests/unit/catch.h"

namespace quorate::cluster::testing {

inline const ShardId kShard(3);
inline const GroupId kGroup = group_of(kShard);
inline constexpr ShardLayout kLayout{8, 0};

// What a loop hears.
class Sink final : public LoopSink {
  public:
    void on_retained(const RetainedPage& page) override { pages.push_back(page.token); }
    void on_surveyed(const SurveyResult& result) override { surveyed = result; }
    bool on_publishes(PublishBatch& batch) override {
        batch.for_each([this](Ticket, uint8_t, const mqtt::MessageView& message) {
            publishes.emplace_back(message.payload);
        });
        return true;
    }
    void on_taken(const TakenBatch& batch) override {
        for (const auto& taken : batch.taken)
            tickets.push_back(taken.ticket);
    }
    void on_answer(uint64_t token, const Answer&) override { answers.push_back(token); }
    void on_deliveries(const DeliveryBatch& batch) override { deliveries += batch.count; }
    void on_shared(const SharedDelivery& delivery) override { shared.push_back(delivery.ticket); }
    void on_let_go(const LetGoRequest&) override { ++let_gos; }
    void on_shown(uint64_t) override {}
    void on_credit() override {}
    void on_moved(ShardId shard) override { moved.push_back(shard); }
    void end_memory_sessions() override { ++memory_ends; }

    std::vector<uint64_t> pages;
    SurveyResult surveyed;
    std::vector<uint64_t> tickets;
    std::vector<uint64_t> answers;
    std::vector<uint64_t> shared;
    std::vector<std::string> publishes;
    uint32_t deliveries = 0;
    int let_gos = 0;
    int memory_ends = 0;
    std::vector<ShardId> moved;
};

struct Leases final : TableLeases {
    [[nodiscard]] bool valid() const override { return ok; }
    bool ok = true;
};

// One loop, two workers, of which the test is one.
class TestNode final : public RemoteOffice {
  public:
    explicit TestNode(uint32_t id, std::chrono::seconds publish_timeout = std::chrono::seconds(10))
        : incarnation(make_incarnation(NodeId(id), 1)),
          others_{NodeId(id), leaders, *this, peers, leases, clock},
          directory_(exchange_.ports()),
          ingress(exchange_, kLayout, incarnation) {
        exchange_.set_loop(LoopId(0), [](auto) {});
        exchange_.set_workers([this](WorkerId to, std::unique_ptr<WorkerParcel> parcel) {
            to_worker[to.value()].push_back(std::move(parcel));
        });
        NodeLoopPort::Context context{exchange_,   directory_, kLayout,     LoopId(0),
                                      incarnation, 2,          LoopCredit{}};
        context.others = &others_;
        context.publish_timeout = publish_timeout;
        loop = std::make_unique<NodeLoopPort>(context, sink);
        worker = std::make_unique<Outbound>(exchange_, exchange_.port_of(WorkerId(1)), &others_);
    }

    void post(NodeId to, std::string_view item) override { sent.emplace_back(to, item); }
    void pump() override {}

    // Commands that reached the worker of the group.
    [[nodiscard]] std::vector<uint64_t> commands() {
        std::vector<uint64_t> numbers;
        for (const auto& parcel : to_worker[exchange_.worker_of(kGroup).value()]) {
            parcel->commands.for_each([&](GroupId group, std::string_view bytes) {
                CHECK(group == kGroup);
                const auto command = decode_command(bytes);
                REQUIRE(command.ok());
                numbers.push_back(command->header.number.value());
            });
        }
        to_worker[exchange_.worker_of(kGroup).value()].clear();
        return numbers;
    }

    Exchange exchange_{1, 2, 10'000};
    Incarnation incarnation;
    Leaders leaders{kFirstShardGroup + kLayout.shards};
    Peers peers;
    Leases leases;
    SystemClock clock;
    std::deque<std::pair<NodeId, std::string>> sent;
    std::vector<std::unique_ptr<WorkerParcel>> to_worker[2];
    Sink sink;

  private:
    OtherNodes others_;
    Directory directory_;

  public:
    Ingress ingress;
    std::unique_ptr<NodeLoopPort> loop;
    std::unique_ptr<Outbound> worker;
};

// Everything a node has sent arrives at the other.
inline void deliver(TestNode& from, TestNode& to) {
    for (const auto& [node, item] : std::exchange(from.sent, {})) {
        CHECK(node == node_of(to.incarnation));
        to.ingress.arrived(from.incarnation, item);
    }
}

// A numbered command of the node's loop.
inline void command(TestNode& node, uint64_t token) {
    node.loop->receive();
    REQUIRE(node.loop->command(kShard, token, EndSession{"c"}));
    node.loop->flush();
}

inline void answer(TestNode& leader, const TestNode& asker, uint64_t number,
                   AnswerCode code = AnswerCode::Applied) {
    GroupAnswer told;
    told.group = kGroup;
    told.answer.code = code;
    told.answer.lane = {asker.incarnation, 0, LaneClass::Control};
    told.answer.number = CommandNumber(number);
    leader.worker->answers({asker.incarnation, PortId(0)}).push_back(told);
    leader.worker->flush();
}

}  // namespace quorate::cluster::testing
