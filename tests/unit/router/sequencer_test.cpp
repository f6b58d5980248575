#include "cluster/worker/publish/sequencer.h"

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "cluster/group/group_ids.h"
#include "proto/base/environment.h"
#include "tests/unit/catch.h"

namespace quorate::cluster {
namespace {

using Payloads = std::vector<std::string>;

// A single node with one loop, which subscribes to everything, and three workers without threads.
class SequencedNode {
  public:
    static constexpr uint16_t kWorkers = 3;
    static constexpr ShardLayout kShards{6, 0};

    class Thread final : public OwnerHost {
      public:
        Thread(SequencedNode& node, uint16_t id)
            : node_(node), outbound_(node.exchange_, node.exchange_.port_of(WorkerId(id))) {}

        void read() {
            const auto parcel = std::move(mail.front());
            mail.pop_front();
            parcel->owned.for_each([&](Ticket ticket, uint8_t flags, const auto& message) {
                REQUIRE(sequencer_.receive(parcel->from, ticket, flags, message));
            });
            for (const TakenBatch::Taken& taken : parcel->taken.taken)
                REQUIRE(sequencer_.on_taken(taken));
            end_turn();
        }
        void commit() {
            for (const auto& [token, message] : std::exchange(uncommitted, {})) {
                node_.written[message.topic].push_back(message.payload);
                owner_.on_command(token, {});
            }
            end_turn();
        }
        void end_turn() {
            sequencer_.end_turn(oldest_replay);
            outbound_.flush();
            if (sequencer_.after_flush(oldest_replay)) outbound_.flush();
        }

        std::deque<std::unique_ptr<WorkerParcel>> mail;
        std::vector<std::pair<uint64_t, mqtt::Message>> uncommitted;
        uint64_t oldest_replay = 0;
        uint64_t next_replay = 0;

      private:
        bool match(std::string_view, Destinations& out, bool) override {
            out.loops = 1;
            return true;
        }
        bool may_retain(const mqtt::MessageView& message, bool) override {
            return message.payload != "too much";
        }
        void retain(ShardId, uint64_t token, const Retain& body) override {
            uncommitted.emplace_back(token, mqtt::Message(*mqtt::decode_message(body.message)));
        }
        void to_loop(LoopId loop, Ticket ticket, const mqtt::MessageView& message,
                     const OutboxSource*) override {
            outbound_.loop(loop).publishes.add(ticket, 0, message);
        }
        void answer(PortRef asker, const TakenBatch::Taken& taken) override {
            if (!sequencer_.defer(asker, taken, next_replay))
                outbound_.taken(asker).push_back(taken);
        }
        void enqueue(ShardId, uint64_t, const Enqueue&, ShardId) override { FAIL(); }
        void to_group(const GroupRoute&, Ticket, const SharedBytes&, const OutboxSource*) override {
            FAIL();
        }
        void pass_to_loops(uint64_t, const Series&) override { FAIL(); }
        bool to_live(ShardId, uint64_t, const mqtt::MessageView&) override { return false; }
        void answer(const HandOverDone&) override { FAIL(); }

        SequencedNode& node_;
        Outbound outbound_;
        Owner owner_{*this, kShards};
        Sequencer sequencer_{owner_, outbound_, kShards};
    };

    SequencedNode() {
        exchange_.set_loop(LoopId(0), [](auto) {});
        exchange_.set_workers([this](WorkerId to, std::unique_ptr<WorkerParcel> parcel) {
            threads[to.value()]->mail.push_back(std::move(parcel));
        });
        for (uint16_t id = 0; id < kWorkers; ++id)
            threads.push_back(std::make_unique<Thread>(*this, id));
    }

    // Publisher n uses the sequencer of worker n.
    void publish(uint16_t publisher, std::string_view topic, std::string_view payload,
                 bool retain) {
        mqtt::MessageView message;
        message.topic = topic;
        message.payload = payload;
        message.retain = retain;
        message.publisher = publisher;
        loop_.worker(WorkerId(publisher)).owned.add(++tickets, WorkerParcel::kInOrder, message);
        loop_.flush();
    }
    // All mail is read, and nothing is committed.
    void read_all() {
        for (bool any = true; std::exchange(any, false);) {
            for (const auto& thread : threads) {
                for (; !thread->mail.empty(); any = true)
                    thread->read();
            }
        }
        collect();
    }
    void commit_all() {
        read_all();
        for (const auto& thread : threads)
            thread->commit();
        read_all();
    }
    void step(Random& random) {
        Thread& thread = *threads[random.below(kWorkers)];
        if (!thread.mail.empty() && random.chance(2, 3)) return thread.read();
        thread.commit();
    }
    [[nodiscard]] Payloads payloads() const {
        Payloads out;
        for (const mqtt::Message& message : delivered)
            out.push_back(message.payload);
        return out;
    }

    std::vector<std::unique_ptr<Thread>> threads;
    std::map<std::string, Payloads> written;
    std::vector<mqtt::Message> delivered;
    std::map<Ticket, mqtt::ReasonCode> answers;
    Ticket tickets = 0;

  private:
    void collect() {
        std::vector<std::unique_ptr<LoopParcel>> parcels;
        exchange_.mailbox(LoopId(0)).take(parcels);
        for (const auto& parcel : parcels) {
            parcel->publishes.for_each(
                [this](Ticket, uint8_t, const auto& message) { delivered.emplace_back(message); });
            for (const TakenBatch::Taken& taken : parcel->taken.taken)
                answers[taken.ticket] = taken.code;
        }
    }

    Exchange exchange_{1, kWorkers};
    Outbound loop_{exchange_, PortId(0)};
};

}  // namespace

TEST_CASE("A burst of retained topics needs one commit on each worker, and keeps its order",
          "[order]") {
    SequencedNode node;
    Payloads sent;
    for (int n = 0; n < 100; ++n) {
        sent.push_back(std::to_string(n));
        node.publish(0, "t/" + sent.back(), sent.back(), n % 5 != 4);
    }
    node.read_all();
    CHECK(node.delivered.empty());
    node.commit_all();
    CHECK(node.payloads() == sent);
    CHECK(node.answers.size() == sent.size());
}

TEST_CASE("Another publisher does not wait for a retained write on another topic", "[order]") {
    SequencedNode node;
    node.publish(0, "a", "retained", true);
    node.publish(1, "b", "other", false);
    node.read_all();
    CHECK(node.payloads() == Payloads{"other"});
}

TEST_CASE("A refused write is answered in its turn and holds no topic", "[order]") {
    SequencedNode node;
    node.publish(0, "a", "too much", true);
    node.publish(0, "a", "fits", true);
    node.commit_all();
    CHECK(node.payloads() == Payloads{"fits"});
    CHECK(node.answers.at(1) == mqtt::ReasonCode::QuotaExceeded);
    CHECK(node.answers.at(2) == mqtt::ReasonCode::Success);
}

TEST_CASE("A new value is distributed after the pages that were read before it", "[order][G4]") {
    SequencedNode node;
    for (const auto& thread : node.threads)
        thread->next_replay = 1;
    node.publish(0, "a", "new", true);
    node.commit_all();
    CHECK(node.delivered.empty());
    for (const auto& thread : node.threads)
        thread->oldest_replay = 1;
    node.commit_all();
    CHECK(node.payloads() == Payloads{"new"});
}

TEST_CASE("In any schedule publishers finish, each in its order and each topic as written",
          "[order][G4]") {
    for (uint64_t seed = 1; seed <= 100; ++seed) {
        INFO("seed " << seed);
        Random random(seed);
        SequencedNode node;
        std::map<uint64_t, Payloads> sent;
        for (int n = 0; n < 40; ++n) {
            const auto publisher = static_cast<uint16_t>(random.below(SequencedNode::kWorkers));
            sent[publisher].push_back(std::to_string(n));
            node.publish(publisher, "t/" + std::to_string(random.below(4)), std::to_string(n),
                         random.chance(3, 4));
            for (uint64_t steps = random.below(4); steps > 0; --steps)
                node.step(random);
        }
        for (int round = 0; round < 40; ++round)
            node.commit_all();
        std::map<uint64_t, Payloads> by_publisher;
        std::map<std::string, Payloads> by_topic;
        for (const mqtt::Message& message : node.delivered) {
            by_publisher[message.publisher].push_back(message.payload);
            if (message.retain) by_topic[message.topic].push_back(message.payload);
        }
        REQUIRE(by_publisher == sent);
        REQUIRE(by_topic == node.written);
        REQUIRE(node.answers.size() == node.tickets);
    }
}

}  // namespace quorate::cluster
