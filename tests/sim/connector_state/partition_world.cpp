#include "tests/sim/connector_state/partition_world.h"

#include <utility>
#include <vector>

#include <fmt/format.h>

#include "proto/base/hash.h"
#include "tests/unit/shard/invariants.h"

namespace quorate::sim {
namespace {

using cluster::Answer;
using cluster::AnswerCode;
using cluster::LaneClass;
using cluster::ShardState;
using mqtt::QoS;

constexpr uint16_t kWindow = 32;
constexpr uint16_t kPacketIds = 3;
constexpr uint64_t kTopics = 8;

std::string flat_message(std::string_view topic, std::string_view payload, QoS qos) {
    mqtt::MessageView message;
    message.topic = topic;
    message.payload = payload;
    message.qos = qos;
    std::string flat;
    mqtt::encode_message(flat, message);
    return flat;
}

class PartitionSubject final : public Subject, private cluster::StateMachine {
  public:
    explicit PartitionSubject(PartitionWorld& world) : world_(world) {}

    void begin() override { world_.begin_life(); }
    [[nodiscard]] cluster::StateMachine& machine() override { return *this; }
    [[nodiscard]] std::optional<std::string> next_command(Random& random,
                                                          ClusterTime /*now*/) override {
        return world_.next(*state_, random);
    }
    void close() override { world_.close(); }
    void judge() override { world_.judge(); }
    [[nodiscard]] std::string complaint() const override { return world_.complaint(); }
    [[nodiscard]] uint64_t digest() const override { return state_->digest(); }

  private:
    [[nodiscard]] Status load(storage::StateStore& store, LogIndex /*applied*/,
                              ClusterTime /*time*/) override {
        cluster::ShardOptions options;
        options.tail_cache_bytes = 256;
        state_ = std::make_unique<ShardState>(ShardState::Identity{ShardId(0), {1, 0}}, options);
        return state_->load(store);
    }
    [[nodiscard]] Status apply(const cluster::CommandEntry& entry,
                               storage::StateBatch& batch) override {
        cluster::CommandReader commands = entry.commands;
        while (const auto command = commands.next()) {
            if (Status done = state_->apply(entry.time, *command, batch, actions_); !done.ok())
                return done;
        }
        state_->end_entry(batch);
        cluster::testing::assert_invariants(*state_);
        return {};
    }
    void applied(LogIndex /*index*/) override {
        world_.applied(actions_);
        actions_.clear();
    }
    void on_leader(Term /*term*/) override {}
    void on_follower(Term /*term*/) override {}

    PartitionWorld& world_;
    std::unique_ptr<ShardState> state_;
    cluster::Actions actions_;
};

}  // namespace

std::unique_ptr<Subject> PartitionWorld::make_subject() {
    return std::make_unique<PartitionSubject>(*this);
}

void PartitionWorld::begin_life() {
    earlier_lives_ended_ = ++life_ == 1;
    last_number_ = 0;
    pending_.clear();
    for (uint16_t i = 0; i <= kPartitions; ++i) {
        Holder& holder = holders_[i];
        holder.client_id = fmt::format("holder-{}", i);
        if (i < kPartitions) holder.partition = i;
        holder.attached = holder.waiting = false;
    }
}

Incarnation PartitionWorld::incarnation() const {
    return make_incarnation(NodeId(1), life_);
}

std::string PartitionWorld::propose(LaneClass lane, const cluster::CommandBody& body, Done done) {
    cluster::CommandHeader header;
    header.lane = {incarnation(), 0, lane};
    if (lane != LaneClass::Leader) header.number = CommandNumber(++last_number_);
    header.token = ++last_token_;
    pending_[header.token] = std::move(done);
    std::string command;
    cluster::encode_command(command, header, body);
    return command;
}

std::string PartitionWorld::ask(Holder& holder, const cluster::CommandBody& body, Done done) {
    holder.waiting = true;
    return propose(LaneClass::Control, body,
                   [&holder, then = std::move(done)](const Answer& answer) {
                       holder.waiting = false;
                       if (then) then(answer);
                   });
}

void PartitionWorld::applied(const cluster::Actions& actions) {
    // All subscriptions are of QoS 1, so only a promoted message could become a live copy.
    if (!actions.live.empty()) complain("a QoS 0 message is delivered twice");
    for (const Answer& answer : actions.answers) {
        const auto found = pending_.extract(answer.token);
        if (found && found.mapped()) found.mapped()(answer);
    }
}

std::optional<std::string> PartitionWorld::next(const ShardState& state, Random& random) {
    if (!std::exchange(earlier_lives_ended_, true)) {
        const cluster::NodeDown down{make_incarnation(NodeId(1), life_ - 1)};
        return propose(LaneClass::Leader, down, {});
    }
    if (!closing_ && random.chance(1, 8)) return publish(state, random);
    const uint64_t first = random.below(holders_.size());
    for (std::size_t i = 0; i < (closing_ ? holders_.size() : 1); ++i) {
        if (auto command = act(holders_[(first + i) % holders_.size()], state, random))
            return command;
    }
    return std::nullopt;
}

// QoS 0 as ShardRunner::publish_live treats it.
std::string PartitionWorld::publish(const ShardState& state, Random& random) {
    const std::string topic = fmt::format("t/{}", random.below(kTopics));
    const bool live = random.chance(1, 2);
    const std::string payload = fmt::format("{} {}", live ? 0 : 1, ++published_);
    std::vector<Holder*> receivers;
    for (Holder& holder : holders_) {
        const bool takes =
            holder.partition ? hash64(topic) % kPartitions == *holder.partition : !live;
        if (takes && holder.subscribed) receivers.push_back(&holder);
        if (takes && holder.subscribed && live && !holder.attached) ++counts_.promoted_offline;
    }
    const auto owe = [receivers, payload](const Answer& /*answer*/) {
        for (Holder* holder : receivers)
            holder->owed.insert(payload);
    };
    const std::string flat =
        flat_message(topic, payload, live ? QoS::AtMostOnce : QoS::AtLeastOnce);
    cluster::Enqueue command;
    command.message = flat;
    if (!live) return propose(LaneClass::Control, command, owe);
    state.match(topic, 0, [&command](const cluster::MatchedSession& match) {
        command.promoted = command.promoted || match.promotes;
    });
    return command.promoted ? propose(LaneClass::Leader, command, owe)
                            : propose(LaneClass::Leader, cluster::Tick{}, owe);
}

std::optional<std::string> PartitionWorld::act(Holder& holder, const ShardState& state,
                                               Random& random) {
    if (holder.waiting) return std::nullopt;
    if (!holder.attached)
        return closing_ || random.chance(1, 4) ? std::optional(attach(holder)) : std::nullopt;
    if (!holder.subscribed) {
        const cluster::Subscribe body{holder.session, holder.epoch, {{"t/#", QoS::AtLeastOnce}}};
        return ask(holder, body, [&holder](const Answer& /*answer*/) { holder.subscribed = true; });
    }
    switch (closing_ ? UINT64_MAX : random.below(10)) {
        case 0:
            holder.attached = false;
            return ask(
                holder,
                cluster::Detached{holder.session, holder.epoch, cluster::DetachHow::Lost, {}, {}},
                {});
        case 1:
        case 2:
        case 3:
            return put(holder, static_cast<uint16_t>(1 + random.below(kPacketIds)));
        case 4:
            return release_all(holder);
        case 5:
            return fence(holder, Epoch(holder.epoch.value() - (random.chance(1, 2) ? 1U : 0U)));
        default:
            return receive(holder, state);
    }
}

std::string PartitionWorld::attach(Holder& holder) {
    cluster::Attach body;
    body.client_id = holder.client_id;
    body.session_expiry_s = cluster::kNeverExpires;
    body.receive_maximum = kWindow;
    body.connection.incarnation = incarnation();
    if (holder.partition) {
        body.queue_limits = cluster::QueueLimits{
            1'000'000,         uint64_t{1} << 30U, cluster::QueuePolicy::Reject,
            *holder.partition, kPartitions,        true};
    }
    return ask(holder, body, [this, &holder](const Answer& answer) {
        const auto* result = std::get_if<cluster::AttachResult>(&answer.result);
        if (result == nullptr || mqtt::is_failure(result->code))
            return complain(holder.client_id + " cannot attach");
        holder.session = result->session;
        holder.epoch = result->epoch;
        holder.attached = true;
    });
}

std::optional<std::string> PartitionWorld::receive(Holder& holder, const ShardState& state) {
    cluster::Ack ack{holder.session, holder.epoch, {}};
    const Status read =
        state.read_queue(holder.session, {}, kWindow, UINT64_MAX, state.now(),
                         [&](const cluster::QueueEntryView& entry) {
                             take(holder, entry.message);
                             ack.items.push_back({entry.number, cluster::AckKind::Puback});
                             return true;
                         });
    if (!read.ok()) complain("a queue cannot be read");
    return ack.items.empty() ? std::nullopt : std::optional(ask(holder, ack, {}));
}

void PartitionWorld::take(Holder& holder, const mqtt::MessageView& message) {
    const std::string payload(message.payload);
    const bool live = payload.front() == '0';
    const bool wanted =
        holder.partition ? hash64(message.topic) % kPartitions == *holder.partition : !live;
    if (!wanted || message.qos != QoS::AtLeastOnce)
        complain(fmt::format("{} receives {} of {}", holder.client_id, payload, message.topic));
    if (!holder.received.insert(payload).second) return;
    const uint64_t number = std::stoull(payload.substr(2));
    uint64_t& newest = holder.newest[fmt::format("{} {}", message.topic, live)];
    if (std::exchange(newest, number) > number) complain(payload + " is out of order");
    if (live) ++counts_.promoted;
}

std::string PartitionWorld::put(Holder& holder, uint16_t packet_id) {
    std::optional<bool> expected;
    if (const auto known = holder.held.extract(packet_id)) expected = known.mapped();
    const std::string flat = flat_message("in", "", QoS::ExactlyOnce);
    const cluster::OutboxPut body{holder.session, holder.epoch, PacketId(packet_id), flat};
    return ask(holder, body, [this, &holder, packet_id, expected](const Answer& answer) {
        const auto* result = std::get_if<cluster::OutboxPutResult>(&answer.result);
        if (result == nullptr) return complain("a QoS 2 message is not taken");
        if (expected && *expected != result->already_received)
            complain(*expected ? "a repeat is taken as new" : "a new message is taken as a repeat");
        holder.held[packet_id] = true;
    });
}

std::string PartitionWorld::release_all(Holder& holder) {
    for (const auto& [packet_id, held] : std::exchange(holder.held, {}))
        counts_.ids_freed += held ? 1 : 0;
    const cluster::Release body{holder.session, holder.epoch, PacketId(0)};
    return ask(holder, body, [&holder](const Answer& /*answer*/) {
        for (uint16_t id = 1; id <= kPacketIds; ++id)
            holder.held[id] = false;
    });
}

std::string PartitionWorld::fence(Holder& holder, Epoch epoch) {
    const bool current = epoch == holder.epoch;
    if (!current) ++counts_.stale_fences;
    return ask(holder, cluster::Ack{holder.session, epoch, {}},
               [this, current](const Answer& answer) {
                   if ((answer.code == AnswerCode::Applied) != current)
                       complain(current ? "the holder is fenced" : "an old holder is not fenced");
               });
}

void PartitionWorld::judge() {
    for (const Holder& holder : holders_) {
        for (const std::string& payload : holder.owed) {
            if (!holder.received.contains(payload))
                return complain(fmt::format("{} never receives {}", holder.client_id, payload));
        }
    }
}

void PartitionWorld::complain(const std::string& what) {
    if (complaint_.empty()) complaint_ = what;
}

}  // namespace quorate::sim
