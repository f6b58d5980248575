// Three whole groups of one Raft group, with logs, states and machines, run by a script of bytes:
// ticks, writes, proposals, reads, changes, hand-overs, power losses, a network that loses and
// doubles; and messages of any content, in any order, that strangers make up or members that lie.
//
// Oracle beyond "no crash": with strangers alone every copy stays sound, each term has one leader
// (R1), the same entry leads to the same state everywhere and in every life (R2 to R6), and a read
// is answered from a state that holds what was applied anywhere when it was asked (R8). A lying
// member may stop a copy, which then says why and can begin anew; never the process. What nodes say
// comes back from its bytes.
#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "cluster/group/group_runner.h"
#include "cluster/raft/message_codec.h"
#include "proto/base/assert.h"
#include "storage/memory_stores.h"
#include "tests/fuzz/forged_messages.h"
#include "tests/sim/toy_machine.h"

namespace {

using namespace quorate;           // NOLINT: a program of one file
using namespace quorate::cluster;  // NOLINT

constexpr GroupId kGroup{16};
constexpr uint32_t kNodes = 3;
constexpr uint64_t kStranger = 1'000;  // ids from here take part in nothing
constexpr std::size_t kScriptBytesMax = 4'096;
constexpr std::size_t kUnderWayMax = 1'000;
constexpr int kTurnsMax = 200;

struct HandClock final : Clock {
    [[nodiscard]] std::chrono::nanoseconds now() const override { return time; }
    [[nodiscard]] std::chrono::milliseconds wall() const override { return {}; }
    std::chrono::nanoseconds time{std::chrono::seconds(1)};
};

struct Packet {
    uint32_t from = 0;
    uint32_t to = 0;
    std::variant<raft::Message, Beats> what;
};

class Node final : public MessageSink, public storage::LogSink, public StateFlusher {
  public:
    Node(uint32_t number, const Clock& clock, std::deque<Packet>& network)
        : number_(number), clock_(clock), network_(network) {}

    void start() {
        writes_.clear();
        flushes_.clear();
        machine_ = std::make_unique<sim::ToyMachine>();
        GroupRunnerOptions runner_options;
        runner_options.post_log_done = [this] { runner_->log_done(); };
        runner_ = std::make_unique<GroupRunner>(
            GroupContext{log_, state_, clock_, nullptr, this, this}, *this, runner_options);
        GroupOptions options;
        options.id = kGroup;
        options.self = ReplicaId(number_);
        options.configuration = {{ReplicaId(1), ReplicaId(2), ReplicaId(3)}};
        options.quiesce_rounds = 1;
        options.state_check_every = 4;
        options.snapshot.chunk_bytes = 64;
        options.log_bytes_max = 1;
        options.seed = number_;
        const Result<Group*> added = runner_->add(options, *machine_);
        ASSERT(added.ok(), "damage makes a group that is not sound, it does not end the start");
        group_ = *added;
    }
    void lose_power(Random& random) {
        runner_.reset();
        log_.crash(random);
        state_.crash(random);
        start();
    }
    void turn() {
        for (int i = 0; i < kTurnsMax && runner_->turn(); ++i)
            continue;
    }
    bool write_one() {
        if (writes_.empty()) return false;
        storage::LogRequest request = std::move(writes_.front());
        writes_.pop_front();
        ASSERT(log_.write({&request.batch, 1}, storage::Durability::Synced).ok(), "in memory");
        request.done();
        return true;
    }
    bool flush_one() {
        if (flushes_.empty()) return false;
        ASSERT(state_.flush().ok(), "in memory");
        const auto done = std::move(flushes_.front());
        flushes_.pop_front();
        done();
        return true;
    }
    void cut() {
        const LogIndex synced = group_->synced_candidate();
        ASSERT(state_.flush().ok(), "in memory");
        runner_->state_synced(kGroup, synced);
    }
    void take(const Packet& packet) {
        if (const auto* beats = std::get_if<Beats>(&packet.what)) {
            runner_->heard(NodeId(packet.from), *beats);
            for (const GroupBeat& beat : beats->of_groups)
                group_->step(beat.message);
        } else {
            group_->step(std::get<raft::Message>(packet.what));
        }
    }

    [[nodiscard]] Group& group() { return *group_; }
    [[nodiscard]] sim::ToyMachine& machine() { return *machine_; }

  private:
    void send(GroupId /*group*/, raft::Message message) override {
        const NodeId to = node_of(message.to);
        if (to != NodeId()) post(to, std::move(message));
    }
    [[nodiscard]] NodeId node_of(ReplicaId replica) const override {
        // New names follow those of the beginning, a round of the nodes after the other.
        const uint64_t id = replica.value();
        return id == 0 || id >= kStranger ? NodeId()
                                          : NodeId(static_cast<uint32_t>((id - 1) % kNodes) + 1);
    }
    void send_beats(NodeId to, const Beats& beats) override {
        std::string bytes;
        encode(bytes, beats);
        const auto read = decode_beats(bytes);
        ASSERT(read && read->of_groups.size() == beats.of_groups.size(), "beats are some");
        post(to, *read);
    }
    void post(NodeId to, std::variant<raft::Message, Beats> what) {
        if (network_.size() < kUnderWayMax)
            network_.push_back(Packet{number_, to.value(), std::move(what)});
    }
    void submit(storage::LogRequest request) override { writes_.push_back(std::move(request)); }
    using MessageSink::flush;
    void flush(std::function<void()> done) override { flushes_.push_back(std::move(done)); }

    const uint32_t number_;
    const Clock& clock_;
    std::deque<Packet>& network_;
    storage::MemoryLogStore log_;
    storage::MemoryStateStore state_;
    std::deque<storage::LogRequest> writes_;
    std::deque<std::function<void()>> flushes_;
    std::unique_ptr<sim::ToyMachine> machine_;
    std::unique_ptr<GroupRunner> runner_;
    Group* group_ = nullptr;
};

class Script {
  public:
    Script(RecordReader in, bool lies) : in_(in), lies_(lies) {
        for (uint32_t number = 1; number <= kNodes; ++number) {
            nodes_.at(number - 1) = std::make_unique<Node>(number, clock_, network_);
            nodes_.at(number - 1)->start();
        }
    }

    void run() {
        while (!in_.rest().empty()) {
            step();
            for (uint32_t number = 1; number <= kNodes; ++number)
                look(number);
        }
    }

  private:
    void step();
    void at_one(Node& one);
    void forge(uint32_t to);
    void arrive(std::size_t at, bool doubled);
    void pass(unsigned ticks);
    void settle();
    void read(Node& one);
    void look(uint32_t number);
    [[nodiscard]] raft::Message forged(Node& victim);
    [[nodiscard]] uint32_t any() { return in_.u8() % kNodes + 1U; }
    [[nodiscard]] Node& node(uint32_t number) { return *nodes_.at(number - 1); }

    RecordReader in_;
    const bool lies_;
    HandClock clock_;
    Random random_{1};
    std::deque<Packet> network_;
    std::array<std::unique_ptr<Node>, kNodes> nodes_;
    uint32_t proposed_ = 0;
    uint64_t last_name_ = kNodes;
    std::map<Term, uint32_t> leaders_;
    std::map<LogIndex, uint64_t> states_;
};

void Script::step() {
    const uint8_t what = in_.u8() % 16;
    if (what < 4) {
        if (!network_.empty()) arrive(in_.u8() % network_.size(), in_.u8() > 250);
    } else if (what < 6) {
        Node& one = node(any());
        if (!one.write_one()) one.flush_one();
        one.turn();
    } else if (what < 8) {
        pass(1 + in_.u8() % 16);
    } else if (what < 10) {
        settle();
    } else if (what < 13) {
        forge(any());
    } else {
        at_one(node(any()));
    }
}

void Script::at_one(Node& one) {
    Group& group = one.group();
    switch (in_.u8() % 10) {
        case 0:
        case 1:
        case 2:
            // Each of a writer of its own: what is lost leaves no gap.
            (void)group.propose(sim::ToyMachine::command(++proposed_, 1, "payload")).ok();
            break;
        case 3:
            read(one);
            break;
        case 4:
            (void)group.transfer(ReplicaId(in_.u8() % 8)).ok();
            break;
        case 5:
            (void)group.change(fuzz::some_configuration(in_)).ok();
            break;
        case 6:
            one.lose_power(random_);
            break;
        case 7:
            one.cut();
            break;
        case 8:
            group.set_priority(in_.u8());
            break;
        default:
            if (group.health() != GroupHealth::Sound && lies_) {
                // A name of this node that was never used.
                while (++last_name_ % kNodes != one.group().self().value() % kNodes)
                    continue;
                (void)group.rejoin(ReplicaId(last_name_), {{ReplicaId(1), ReplicaId(2)}}).ok();
            } else {
                group.campaign();
            }
            break;
    }
    one.turn();
}

raft::Message Script::forged(Node& victim) {
    Group& group = victim.group();
    const EntryId last{group.committed().next(), group.term()};
    raft::Message message;
    message.to = group.self();
    message.from = lies_ ? ReplicaId(in_.u8() % 8) : ReplicaId(kStranger + in_.u8());
    if (lies_ && in_.u8() % 2 == 0) message.from = group.leader();
    message.term = Term(fuzz::near(in_, group.term().value()));
    message.body = fuzz::some_body(in_, {EntryId(), last, group.committed(), [&group](LogIndex) {
                                             return std::optional(group.term());
                                         }});
    // On a link entries follow each other by their form.
    if (auto* append = std::get_if<raft::AppendEntries>(&message.body)) {
        LogIndex index = append->previous.index;
        for (raft::Entry& entry : append->entries)
            entry.id.index = index = index.next();
    }
    // A state that could be one: that of somebody else, to which it may not belong.
    auto* chunk = std::get_if<raft::InstallSnapshot>(&message.body);
    Group& other = node(any()).group();
    if (chunk != nullptr && other.health() == GroupHealth::Sound && in_.u8() % 2 == 0) {
        SnapshotReader reader(other.state());
        const Result<SharedBytes> data = reader.next(std::size_t{1} << 20U);
        ASSERT(data.ok(), "a state in memory");
        chunk->data = *data;
        chunk->offset = 0;
        chunk->done = true;
    }
    return message;
}

void Script::forge(uint32_t to) {
    Node& victim = node(to);
    const raft::Message message = forged(victim);
    const bool sendable =
        !std::holds_alternative<raft::InstallSnapshot>(message.body) ||
        raft::valid(std::get<raft::InstallSnapshot>(message.body).snapshot.configuration);
    if (!sendable) return;
    std::string bytes;
    raft::encode_message(bytes, message);
    const Result<raft::Message> read = raft::decode_message(bytes);
    // What is no message ends at the border; hosts judge whose replica speaks before a group does.
    if (!read.ok()) return;
    victim.take(Packet{any(), to, *read});
    victim.turn();
}

void Script::arrive(std::size_t at, bool doubled) {
    const auto place = network_.begin() + static_cast<std::ptrdiff_t>(at);
    const Packet packet = *place;
    if (!doubled) network_.erase(place);
    Node& to = node(packet.to);
    to.take(packet);
    to.turn();
}

void Script::pass(unsigned ticks) {
    for (; ticks > 0; --ticks) {
        clock_.time += std::chrono::milliseconds(100);
        for (const auto& one : nodes_)
            one->turn();
    }
}

void Script::settle() {
    for (int rounds = 0; rounds < kTurnsMax; ++rounds) {
        bool busy = false;
        for (const auto& one : nodes_) {
            busy = one->write_one() || one->flush_one() || busy;
            one->turn();
        }
        for (std::size_t left = network_.size(); left > 0; --left)
            arrive(0, false);
        if (!busy && network_.empty()) return;
    }
}

void Script::read(Node& one) {
    LogIndex applied;
    for (const auto& each : nodes_)
        applied = std::max(applied, each->group().applied());
    (void)one.group()
        .read([this, &one, applied](bool confirmed) {
            ASSERT(!confirmed || lies_ || one.group().applied() >= applied, "R8: an old state");
        })
        .ok();
}

void Script::look(uint32_t number) {
    Node& one = node(number);
    Group& group = one.group();
    const bool sound = group.health() == GroupHealth::Sound;
    if (lies_) {
        ASSERT(sound || !group.failure().empty(), "a copy that stops says why");
        return;
    }
    ASSERT(sound, "R6: strangers stopped a copy");
    if (group.leading()) {
        const auto leads = leaders_.emplace(group.term(), number).first;
        ASSERT(leads->second == number, "R1: two leaders of a term");
    }
    const auto state = states_.emplace(group.applied(), one.machine().digest()).first;
    ASSERT(state->second == one.machine().digest(), "R4: the same entry, another state");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, std::size_t size) {
    RecordReader in({reinterpret_cast<const char*>(data), std::min(size, kScriptBytesMax)});
    const uint8_t choice = in.u8();
    if (choice % 8 == 0) {
        const std::string_view bytes = in.rest();
        const auto beats = decode_beats(bytes);
        std::string again;
        if (beats) encode(again, *beats);
        ASSERT(!beats || again == bytes, "beats have one form");
    } else {
        Script(in, choice % 2 != 0).run();
    }
    return 0;
}
