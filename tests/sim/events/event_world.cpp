#include "tests/sim/events/event_world.h"

#include <iterator>
#include <set>
#include <utility>
#include <vector>

namespace quorate::sim::events {
namespace {

using namespace cluster;  // NOLINT: every line names one of its commands

constexpr uint32_t kNodes = 3;
constexpr uint64_t kClients = 8;
constexpr uint64_t kPendingMax = 12;
constexpr uint64_t kHour_ms = 3'600'000;
const OutboxTarget kOwner{OutboxTargetKind::Topic, ShardId(0), Incarnation()};

ShardOptions small_shard() {
    ShardOptions options;
    options.events_pending_max = kPendingMax;
    options.step_limit = 2;
    return options;
}

}  // namespace

EventWorld::EventWorld(uint64_t seed) : random_(seed), replicas_(random_, small_shard()) {}

void EventWorld::complain(std::string violation) {
    if (violation_.empty()) violation_ = std::move(violation);
}

Incarnation EventWorld::incarnation(uint32_t node) const {
    return make_incarnation(NodeId(node), 1 + starts_.at(node));
}

Actions EventWorld::apply(uint32_t node, const CommandBody& body) {
    CommandHeader header;
    header.lane.lane_class = LaneClass::Leader;
    if (node != 0) {
        header.lane = {incarnation(node), 0, LaneClass::Control};
        header.number = ++numbers_[header.lane];
    }
    std::string command;
    encode_command(command, header, body);
    Actions actions;
    commit(command, actions);
    Actions ignored;
    if (node != 0 && random_.chance(1, 6)) commit(command, ignored);
    return actions;
}

void EventWorld::commit(const std::string& command, Actions& first) {
    while (replicas_.idle()) {
        replicas_.propose(command);
        if (random_.chance(1, 10)) replicas_.elect();
        if (random_.chance(1, 10)) (void)replicas_.crash_a_replica();
    }
    // Entries of old logs have no wall time.
    first = replicas_.commit(now_, random_.chance(1, 10) ? std::nullopt : std::optional(wall_ms_));
    read_outbox();
    const bool has_room = pending_.size() < kPendingMax;  // so it had throughout the command
    for (const Answer& answer : first.answers) {
        const auto* result = std::get_if<AttachResult>(&answer.result);
        if (result == nullptr || answer.code != AnswerCode::Applied ||
            mqtt::is_failure(result->code))
            continue;
        const std::string& id = asking_.at(result->connection.slot);
        holders_[id] = {result->connection, result->session, result->epoch, result->durable};
        if (!on_ || checker_.connection(id) != 0) continue;
        ++delayed_;
        if (has_room) complain("G12: CONNACK leaves before the event is committed");
    }
    // Beyond the limit: one online value, a client's message, and two for each connection's end.
    if (pending_.size() > kPendingMax + 2 + 2 * kClients) complain("R-14: unbounded events");
    complain(replicas_.fault());
}

void EventWorld::read_outbox() {
    const auto take = [this](const OutboxEntryView& entry) {
        read_ = entry.source.number;
        std::string& flat = pending_[read_];
        if (entry.message.retain) mqtt::encode_message(flat, entry.message);
        if (entry.message.topic.starts_with("$events/"))
            complain(checker_.see(entry.message.topic, entry.message.payload));
    };
    if (!replicas_.leader().outbox_window(kOwner, read_, UINT32_MAX, now_, take).ok())
        complain("the outbox cannot be read");
}

void EventWorld::connect() {
    const auto node = static_cast<uint32_t>(1 + random_.below(kNodes));
    const std::string& id = asking_[++slots_] = "c" + std::to_string(random_.below(kClients));
    Attach body;
    body.client_id = id;
    body.clean_start = random_.chance(1, 3);
    body.session_expiry_s = random_.chance(1, 3) ? 0 : 20;
    body.connection = {incarnation(node), LoopId(), slots_, 1};
    if (random_.chance(3, 4)) body.facts = ClientFacts{"n", "192.0.2.7:1", "tcp://:1883", 60};
    apply(node, body);
}

void EventWorld::disconnect() {
    if (holders_.empty()) return;
    const auto at =
        std::next(holders_.begin(), static_cast<std::ptrdiff_t>(random_.below(holders_.size())));
    const std::string id = at->first;
    const Holder holder = at->second;
    holders_.erase(at);
    const DetachHow how = random_.chance(1, 2) ? DetachHow::Normal : DetachHow::TakenOver;
    apply(node_of(holder.connection.incarnation).value(),
          Detached{holder.session, holder.epoch, how, std::nullopt, MessageNumber()});
    if (!holders_.contains(id) && checker_.connection(id) != 0)
        complain("M16: a connection has ended without its event");
}

void EventWorld::lose_node(uint32_t node) {
    const Incarnation lost = incarnation(node);
    ++starts_.at(node);
    std::erase_if(holders_,
                  [lost](const auto& each) { return each.second.connection.incarnation == lost; });
    while (apply(0, NodeDown{lost}).work_left) {
        if (random_.chance(1, 2)) announce();
    }
}

// The outbox has room for four, and each is done at once: only events could fill it.
void EventWorld::publish() {
    if (holders_.empty() || !holders_.begin()->second.durable) return;
    const Holder holder = holders_.begin()->second;
    const uint32_t node = node_of(holder.connection.incarnation).value();
    mqtt::MessageView message;
    message.topic = "t";
    message.qos = mqtt::QoS::ExactlyOnce;
    std::string flat;
    mqtt::encode_message(flat, message);
    const Actions put = apply(node, OutboxPut{holder.session, holder.epoch, PacketId(1), flat});
    if (put.answers.at(0).code != AnswerCode::Applied)
        return complain("R-14: events take the room of a client's message");
    pending_.erase(read_);
    apply(0, OutboxDone{kOwner, {read_}});
    apply(node, Release{holder.session, holder.epoch, PacketId(1)});
}

void EventWorld::set_options(bool clients, bool online) {
    ShardLimits limits;
    limits.outbox_entries_max = 4;
    limits.retained_max = 1;
    limits.client_events = on_ = clients;
    limits.online_events = clients && online;
    apply(0, SetLimits{limits});
}

void EventWorld::announce() {
    if (replicas_.leader().owes_announcements())
        apply(0, replicas_.leader().unannounced(announce_after_));
}

void EventWorld::forward() {
    if (pending_.empty()) return;
    const auto entry = pending_.extract(pending_.begin());
    if (!entry.mapped().empty() &&
        apply(0, Retain{entry.mapped()}).answers.at(0).code != AnswerCode::Applied)
        complain("R-14: a limit refuses an online value");
    apply(0, OutboxDone{kOwner, {entry.key()}});
}

void EventWorld::step() {
    const uint64_t passed_ms = random_.below(400);
    now_ = ClusterTime(now_.value() + passed_ms);
    wall_ms_ += passed_ms;
    const uint64_t choice = random_.below(100);
    if (choice < 30) return connect();
    if (choice < 50) return disconnect();
    if (choice < 53) return lose_node(static_cast<uint32_t>(1 + random_.below(kNodes)));
    if (choice < 58) return publish();
    if (choice < 61) return set_options(random_.chance(3, 4), random_.chance(3, 4));
    if (choice < 68) return announce();
    if (choice < 74) return (void)apply(0, Tick{});
    if (choice < 76) return replicas_.let_a_follower_catch_up();
    if (choice < 78) {
        wall_ms_ = random_.chance(4, 5) ? wall_ms_ - kHour_ms : wall_ms_ + kHour_ms * 24 * 365;
    } else if (choice < 81) {
        owner_away_ = !owner_away_;
    }
    while (!owner_away_ && !pending_.empty() && violation_.empty())
        forward();
}

void EventWorld::check_rest() {
    for (int steps = 0; !pending_.empty() || replicas_.leader().owes_announcements(); ++steps) {
        if (steps == 1000) return complain("R-14: announcing does not come to its end");
        announce();
        forward();
    }
    std::set<std::string> connected;
    for (const auto& [id, holder] : holders_)
        connected.insert(id);
    complain(checker_.at_rest(connected));
    if (replicas_.leader().counts().retained != connected.size())
        complain("M16: the stored online values are not those of the connected clients");
}

std::string EventWorld::run() {
    set_options(true, true);
    for (int steps = 0; steps < 400 && violation_.empty(); ++steps)
        step();
    set_options(true, true);
    check_rest();
    set_options(false, false);
    for (uint32_t node = 1; node <= kNodes; ++node)
        lose_node(node);
    check_rest();
    return violation_;
}

}  // namespace quorate::sim::events
