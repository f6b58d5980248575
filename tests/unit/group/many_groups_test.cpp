// Hundreds of groups on three nodes, in virtual time and one thread: production from GroupRunner to
// the stores, with every message between the nodes counted.
#include <algorithm>
#include <array>
#include <deque>
#include <memory>
#include <variant>
#include <vector>

#include "cluster/group/group_runner.h"
#include "storage/memory_stores.h"
#include "tests/sim/toy_machine.h"
#include "tests/unit/catch.h"

using namespace quorate;
using cluster::Beats;
using cluster::Group;
using sim::ToyMachine;

namespace {

constexpr uint32_t kGroups = 256;
constexpr uint32_t kNodes = 3;
constexpr uint32_t kFirst = 16;
constexpr int kSecond = 10;  // ticks

struct ClockByHand final : Clock {
    [[nodiscard]] std::chrono::nanoseconds now() const override { return time; }
    [[nodiscard]] std::chrono::milliseconds wall() const override { return {}; }
    std::chrono::nanoseconds time{std::chrono::seconds(1)};
};

// The replica on node N is replica N of each group.
class Node final : public cluster::MessageSink, public storage::LogSink {
  public:
    using Packet = std::variant<std::pair<GroupId, raft::Message>, Beats>;

    Node(uint32_t number, const Clock& clock) : number_(number), clock_(clock) {}

    void start() {
        cluster::GroupRunnerOptions options;
        options.post_log_done = [this] { runner_->log_done(); };
        runner_ = std::make_unique<cluster::GroupRunner>(
            cluster::GroupContext{log_, state_, clock_, nullptr, this}, *this, options);
        for (uint32_t i = 0; i < kGroups; ++i) {
            cluster::GroupOptions group;
            group.set_group(GroupId(kFirst + i));
            group.self = ReplicaId(number_);
            group.configuration = {{ReplicaId(1), ReplicaId(2), ReplicaId(3)}};
            group.seed = number_ * 1000 + i;
            REQUIRE(runner_->add(group, machines_[i]).ok());
        }
    }
    void stop() {
        runner_.reset();
        out.clear();
    }
    [[nodiscard]] bool running() const { return runner_ != nullptr; }
    [[nodiscard]] Group& group(uint32_t at) { return *runner_->find(GroupId(kFirst + at)); }
    [[nodiscard]] ToyMachine& machine(uint32_t at) { return machines_[at]; }

    bool turn() {
        const bool more = runner_->turn();
        most_applied = std::max(most_applied, runner_->figures().commands_applied);
        return more;
    }
    void take(NodeId from, const Packet& packet) {
        if (const auto* beats = std::get_if<Beats>(&packet)) {
            runner_->heard(from, *beats);
            for (const cluster::GroupBeat& beat : beats->of_groups)
                runner_->find(beat.group)->step(beat.message);
        } else {
            const auto& [group, message] = std::get<0>(packet);
            runner_->find(group)->step(message);
        }
    }

    std::deque<std::pair<NodeId, Packet>> out;
    std::size_t most_applied = 0;  // commands in one turn

  private:
    void send(GroupId group, raft::Message message) override {
        out.emplace_back(node_of(message.to), std::pair(group, std::move(message)));
    }
    [[nodiscard]] NodeId node_of(ReplicaId replica) const override {
        return NodeId(static_cast<uint32_t>(replica.value()));
    }
    void send_beats(NodeId to, const Beats& beats) override { out.emplace_back(to, beats); }
    void submit(storage::LogRequest request) override {
        REQUIRE(log_.write({&request.batch, 1}, storage::Durability::Synced).ok());
        request.done();
    }

    const uint32_t number_;
    const Clock& clock_;
    storage::MemoryLogStore log_;
    storage::MemoryStateStore state_;
    std::array<ToyMachine, kGroups> machines_;
    std::unique_ptr<cluster::GroupRunner> runner_;
};

class Cluster {
  public:
    Cluster() {
        for (uint32_t number = 1; number <= kNodes; ++number) {
            nodes_.push_back(std::make_unique<Node>(number, clock_));
            nodes_.back()->start();
        }
    }
    [[nodiscard]] Node& node(uint32_t number) { return *nodes_[number - 1]; }

    // A tick of time, and all that follows from it.
    void tick(std::chrono::milliseconds time = std::chrono::milliseconds(100)) {
        clock_.time += time;
        for (bool busy = true; busy;) {
            busy = false;
            for (uint32_t number = 1; number <= kNodes; ++number) {
                Node& from = node(number);
                while (from.running() && from.turn())
                    busy = true;
                for (auto& [to, packet] : std::exchange(from.out, {})) {
                    ++messages_;
                    busy = true;
                    if (node(to.value()).running()) node(to.value()).take(NodeId(number), packet);
                }
            }
        }
    }
    void pass(int ticks) {
        for (int i = 0; i < ticks; ++i)
            tick();
    }
    // How many ticks that took.
    template <typename Reached>
    int until(const Reached& reached, int ticks_max) {
        int ticks = 0;
        for (; !reached(); ++ticks) {
            REQUIRE(ticks < ticks_max);
            tick();
        }
        return ticks;
    }
    // What passes between the nodes in so many ticks.
    uint64_t messages_in(int ticks) {
        const uint64_t before = messages_;
        pass(ticks);
        return messages_ - before;
    }

    [[nodiscard]] Node* leader(uint32_t group) {
        for (const auto& node : nodes_) {
            if (node->running() && node->group(group).leading()) return node.get();
        }
        return nullptr;
    }
    [[nodiscard]] bool all_led() {
        for (uint32_t group = 0; group < kGroups; ++group) {
            if (leader(group) == nullptr) return false;
        }
        return true;
    }
    template <typename Holds>
    [[nodiscard]] uint32_t count(const Holds& holds) {
        uint32_t found = 0;
        for (const auto& node : nodes_) {
            for (uint32_t group = 0; node->running() && group < kGroups; ++group)
                found += holds(*node, group) ? 1U : 0U;
        }
        return found;
    }
    [[nodiscard]] uint32_t asleep() {
        return count([](Node& node, uint32_t group) { return node.group(group).quiescent(); });
    }
    // One more command in each group, applied by every node that runs.
    void write_everywhere(const std::string& payload = "payload") {
        ++written_;
        for (uint32_t group = 0; group < kGroups; ++group) {
            const std::string command = ToyMachine::command(1, written_, payload);
            REQUIRE(leader(group)->group(group).propose(command).ok());
        }
        until([&] { return holding() == running() * kGroups; }, kSecond);
    }
    [[nodiscard]] uint32_t holding() {
        return count([this](Node& node, uint32_t group) {
            return node.machine(group).number(1) == written_;
        });
    }
    [[nodiscard]] uint32_t running() const {
        return static_cast<uint32_t>(
            std::ranges::count_if(nodes_, [](const auto& node) { return node->running(); }));
    }

  private:
    ClockByHand clock_;
    std::vector<std::unique_ptr<Node>> nodes_;
    uint64_t messages_ = 0;
    uint64_t written_ = 0;
};

}  // namespace

TEST_CASE("256 groups elect, replicate, sleep, lose a node and wake") {
    Cluster cluster;
    cluster.until([&] { return cluster.all_led(); }, 5 * kSecond);
    cluster.write_everywhere();

    // Awake, all of them together send no more than a message and its answer a tick on each of the
    // six ways between two nodes. Alone they would send 5,120.
    CHECK(cluster.messages_in(kSecond) <= 2 * 6 * kSecond);
    CHECK(cluster.asleep() == 0);

    // Asleep, the nodes only tell each other that they are there.
    cluster.until([&] { return cluster.asleep() == kNodes * kGroups; }, 10 * kSecond);
    const Term term = cluster.leader(0)->group(0).term();
    CHECK(cluster.messages_in(60 * kSecond) <= 60 * 6 * 5);
    CHECK(cluster.asleep() == kNodes * kGroups);
    CHECK(cluster.leader(0)->group(0).term() == term);

    // Work wakes what it is for, and nothing else.
    REQUIRE(cluster.leader(7)->group(7).propose(ToyMachine::command(2, 1, "x")).ok());
    cluster.pass(2);
    CHECK(cluster.asleep() == kNodes * (kGroups - 1));

    // A node is gone: two election timeouts later everything has a leader again.
    const uint32_t led_by_one = cluster.count([&](Node& node, uint32_t group) {
        return &node == &cluster.node(1) && node.group(group).leading();
    });
    CHECK(led_by_one > 0);
    cluster.node(1).stop();
    const int ticks = cluster.until([&] { return cluster.all_led(); }, 5 * kSecond);
    CHECK(ticks > 5);
    cluster.write_everywhere();
    CHECK(cluster.asleep() == 0);

    // It is back, gets what it missed, and all sleep again.
    cluster.node(1).start();
    cluster.until([&] { return cluster.holding() == kNodes * kGroups; }, 5 * kSecond);
    cluster.until([&] { return cluster.asleep() == kNodes * kGroups; }, 10 * kSecond);
}

TEST_CASE("a sleeping group elects when its leader's replica stops, though that node lives") {
    Cluster cluster;
    cluster.until([&] { return cluster.all_led(); }, 5 * kSecond);
    cluster.until([&] { return cluster.asleep() == kNodes * kGroups; }, 15 * kSecond);
    Node* const old = cluster.leader(3);
    const Term other = cluster.leader(4)->group(4).term();
    old->group(3).state_damaged("a record cannot be read");
    cluster.until([&] { return cluster.leader(3) != nullptr; }, 5 * kSecond);
    CHECK(cluster.leader(3) != old);
    // The others of that worker spoke in time.
    cluster.pass(3 * kSecond);
    CHECK(cluster.leader(4)->group(4).term() == other);
}

TEST_CASE("a read asks the quicker follower, and the other when that is silent for 10 ms") {
    using namespace std::chrono_literals;
    Cluster cluster;
    cluster.until([&] { return cluster.all_led(); }, 5 * kSecond);
    cluster.pass(2);
    Node& leader = *cluster.leader(0);
    int confirmed = 0;
    const auto read = [&] {
        REQUIRE(leader.group(0).read([&](bool led) { confirmed += led ? 1 : 0; }).ok());
        leader.turn();
        REQUIRE(leader.out.size() == 1);
        return leader.out.front().first;
    };
    const NodeId quicker = read();
    cluster.tick(0ms);
    CHECK(confirmed == 1);

    cluster.node(quicker.value()).stop();
    CHECK(read() == quicker);
    cluster.tick(9ms);
    CHECK(confirmed == 1);
    cluster.tick(1ms);
    CHECK(confirmed == 2);

    CHECK(read() != quicker);
    cluster.tick(0ms);
    CHECK(confirmed == 3);
}

TEST_CASE("a node that returns applies its backlog over many short turns") {
    Cluster cluster;
    cluster.node(3).stop();
    cluster.until([&] { return cluster.all_led(); }, 10 * kSecond);
    for (int round = 0; round < 3; ++round)
        cluster.write_everywhere(std::string(4096, 'x'));
    cluster.node(3).start();
    const auto has_all = [](Node& node, uint32_t group) {
        return node.machine(group).number(1) == 3;
    };
    cluster.until([&] { return cluster.count(has_all) == kNodes * kGroups; }, 10 * kSecond);
    CHECK(cluster.node(3).most_applied > 0);
    CHECK(cluster.node(3).most_applied <= 33);  // of 768
}
