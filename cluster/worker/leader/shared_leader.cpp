// Long, because both kinds of groups are led here, and a group changes from one to the other.
#include "cluster/worker/leader/shared_leader.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "cluster/group/group_ids.h"
#include "cluster/mutants.h"
#include "cluster/worker/flow/queue_budgets.h"
#include "cluster/worker/flow/queue_supervisor.h"
#include "cluster/worker/flow/source_holds.h"
#include "cluster/worker/leader/read_retry.h"
#include "proto/base/assert.h"
#include "proto/base/hash.h"

namespace quorate::cluster {
namespace {

constexpr uint32_t kPickPage = 256;
constexpr std::size_t kPicksMax = 1024;  // of a group, on their way through the log

mqtt::MessageView view_of(const SharedBytes& flat) {
    const auto message = mqtt::decode_message(flat.text());
    ASSERT(message.has_value(), "a message of this process is well formed");
    return *message;
}

bool is_returned(const GroupPublish& publish) {
    return publish.source && publish.source->stream.target.kind == OutboxTargetKind::Group;
}

// It was acknowledged before it came here.
bool is_owed(const GroupPublish& publish) {
    return publish.source && publish.source->stream.target.kind != OutboxTargetKind::Publisher;
}

HandedOver fate_of(SharedAck::Kind kind, const LedSharedGroup& group) {
    using enum SharedAck::Kind;
    const bool command = group.name.empty();
    if (kind == Denied) return ReturnCause::Denied;
    if (kind == UnackedQos1 && group.counts_attempts) return ReturnCause::Unacknowledged;
    if (command && (kind == UnackedQos1 || kind == UnackedQos2)) return ReturnCause::Unacknowledged;
    if (kind == NoRoom || kind == Unsent || kind == UnackedQos1) return ReturnCause::Unsent;
    if (kind == Settled || kind == UnackedQos2 || !(command || group.keeps_refused))
        return std::nullopt;
    if (kind == Rejected) return ReturnCause::Rejected;
    return kind == TooLarge ? ReturnCause::TooLarge : ReturnCause::Dropped;
}

}  // namespace

LedSharedGroup::LedSharedGroup(std::string_view text, SharedStrategy strategy, ShardId shard,
                               WorkerServices& services)
    : name(text),
      hash(hash64(text)),
      dispatcher(strategy, hash64(text)),
      spread(shard, services, name, dispatcher) {}

void SharedLeader::start(Term term) {
    constexpr uint64_t kPresenceWithinMs = 2'000;
    term_ = term;
    if (services_.mode().policy.repeats)
        members_known_at_ = ClusterTime(clock_().value() + kPresenceWithinMs);
}

void SharedLeader::end() {
    for (const auto& [name, group] : groups_) {
        // Among other nodes none wait: they are committed, or a member of QoS 0 takes them at once.
        while (take_waiting(*group))
            drop(DropReason::SessionEnded, name);
    }
    flights_.clear();
    asked_.clear();
    proposed_.clear();
    ahead_.clear();
    picks_.clear();
    dropping_.clear();
    touched_.clear();
    no_room_.clear();
    groups_.clear();
    report_memory();
}

SharedLeader::Group& SharedLeader::group(std::string_view name) {
    const auto found = groups_.find(name);
    if (found != groups_.end()) return *found->second;
    auto made = std::make_unique<Group>(name, options_.strategy, shard_, services_);
    Group& added = *groups_.emplace(std::string(name), std::move(made)).first->second;
    look_at(added);  // which forgets it if there is nothing to it
    return added;
}

void SharedLeader::touch(std::string_view name) {
    Group& to = group(name);
    to.loaded = false;
    to.outbox_full = false;
    look_at(to);
}

void SharedLeader::restore(std::string_view name, const ShardState& state) {
    Group& to = group(name);
    load(to, state);
    to.dispatcher.all_durable_away();
    look_at(to);
}

void SharedLeader::restore_credit(const ShardState& state) {
    for (const OutboxTarget& target : state.outbox().targets()) {
        if (target.kind != OutboxTargetKind::Node && target.kind != OutboxTargetKind::Session)
            continue;
        state.outbox().window(target, OutboxNumber(), UINT32_MAX,
                              [this](const OutboxSource&, const OutboxEntry& entry) {
                                  group(entry.group).dispatcher.use_credit(entry.member);
                                  return true;
                              });
    }
}

void SharedLeader::presence(const SharedPresence& presence, const ShardState& state) {
    const auto found = groups_.find(presence.group);
    if (found == groups_.end()) return;
    if (!found->second->loaded) load(*found->second, state);
    if (presence.member.kind == DestinationKind::Shard) {
        Group& to = *found->second;
        const uint32_t messages = to.spread.hear(presence, status_of(to, state));
        if (messages > 0) propose_(ReturnBacklog{to.name, messages}, 0);
        return look_at(to);
    }
    if (presence.room && !found->second->dispatcher.hears(presence.member, presence.term)) return;
    found->second->dispatcher.set_connected(presence.member, presence.connected);
    found->second->dispatcher.set_stranded(presence.member, presence.stranded);
    if (presence.room) {
        found->second->dispatcher.set_room(presence.member, *presence.room, clock_().value());
    }
    look_at(*found->second);
}

uint64_t SharedLeader::connected(std::string_view name) const {
    const auto found = groups_.find(name);
    return found == groups_.end() ? 0 : found->second->dispatcher.connected();
}

uint64_t SharedLeader::stranded(std::string_view name) const {
    const auto found = groups_.find(name);
    return found == groups_.end() ? 0 : found->second->dispatcher.stranded();
}

void SharedLeader::look_at(Group& group) {
    if (group.touched) return;
    group.touched = true;
    touched_.push_back(&group);
}

uint32_t SharedLeader::under_way(const Group& group, const Destination& member) const {
    const auto flying = flights_.count(group, member);
    const auto picked = std::ranges::count_if(picks_, [&](const auto& entry) {
        return entry.second.group == &group && entry.second.member == member;
    });
    const auto refused = no_room_.find(member.connection);
    const auto held =
        refused == no_room_.end() ? 0 : std::ranges::count(refused->second, group.name);
    return static_cast<uint32_t>(flying) + static_cast<uint32_t>(picked + held);
}

void SharedLeader::load(Group& group, const ShardState& state) {
    group.loaded = true;
    const auto view = state.group(group.name);
    std::vector<GroupMember> members;
    if (view) members = view->members;
    // A new leader has no `queue_id` yet, and so does not log it again.
    if (view && view->role == GroupRole::Home && group.spread.role() == GroupRole::Whole &&
        group.queue_id == view->id && supervisor_ != nullptr) {
        supervisor_->note_spread(shard_, group.name, members.size());
    }
    // A group that has lost its last member and got a new one numbers its messages from 1 again.
    if (view && std::exchange(group.queue_id, view->id) != view->id) {
        group.picked = {};
        group.denied.clear();
        group.retry_below = MessageNumber(UINT64_MAX);
    }
    if (view) group.retry_below = std::min(group.retry_below, view->next);
    // Connections of an earlier start of this node: their NodeDown is on its way.
    std::erase_if(members, [this](const GroupMember& member) {
        return !member.durable() &&
               !services_.mode().reachable(member.member.connection.incarnation);
    });
    group.any_durable = view && view->any_durable;
    group.queued = view && view->queued > 0;
    const ShardState::GroupQueue queue = state.group_queue(group.name);
    group.limits = queue.limits;
    group.declared = queue.declared != nullptr;
    group.never_drops = queue.never_drops;
    group.keeps_refused = group.declared && state.limits().has(ShardRules::KeptMessages);
    group.counts_attempts = group.declared && queue.declared->deliveries_max != 0;
    group.has_jobs = group.keeps_refused && !queue.declared->dead_letters;
    group.persists_qos0 = group.has_jobs && queue.declared->jobs.persists_qos0;
    group.deliveries_max = group.declared ? queue.declared->deliveries_max : 0;
    group.grant = state.group_grant(group.name);
    group.grant_not_asked = group.declared && queue.declared->cross_tenant == CrossTenant::NotAsked;
    if (!group.grant_not_asked) group.passed_over = 0;
    group.own_limits = queue.has_rules || queue.limits.policy != QueuePolicy::Pace;
    group.any_acknowledges = std::ranges::any_of(
        members, [](const GroupMember& member) { return member.qos != mqtt::QoS::AtMostOnce; });
    group.dispatcher.set_members(members);
    group.spread.load(view ? &*view : nullptr);
    forget_room(group);
    group.dispatcher.apply_windows(options_.member_window, [&](const Destination& member) {
        return under_way(group, member);
    });
}

bool SharedLeader::stores(const Group& group) const {
    if (mutated(RuleMutant::PartOnlyForwards) && group.spread.role() == GroupRole::Part)
        return group.any_durable;
    return group.any_durable || group.declared ||
           (services_.mode().policy.repeats && group.any_acknowledges);
}

// Once some are in the queue, later ones follow them there, or they would never get a turn.
bool SharedLeader::spills(Group& group, const ShardState& state) const {
    if (!group.any_acknowledges) return false;
    // With an order to keep, they follow until members have all that went there (G15).
    const auto would_overtake = [&] {
        if (!proposed_.empty() || !asked_.empty() || state.group_queue(group.name).messages > 0)
            return true;
        const auto [oldest, next] = state.picked_bodies(group.name);
        return oldest < next;
    };
    // The queue is what applies the limits and policies of members.
    const bool backlog =
        group.own_limits &&
        (group.waiting.size() > std::min(group.limits.messages_max, options_.waiting_max) / 8 ||
         group.waiting_bytes > std::min(group.limits.bytes_max, options_.waiting_bytes_max) / 8);
    group.spilling = backlog ||
                     (services_.budgets() != nullptr && services_.budgets()->group_memory_full()) ||
                     !group.denied.empty() ||
                     (group.queued && state.group_queue(group.name).last > group.picked) ||
                     (group.spilling && keeps_order(group) && would_overtake());
    return group.spilling;
}

bool SharedLeader::keeps_order(const Group& group) const {
    return group.dispatcher.ordered() &&
           (group.spread.role() != GroupRole::Part || group.only_choice);
}

bool SharedLeader::may_drop_head(const Group& group) const {
    if (!group.drops_oldest()) return false;
    if (group.limits.policy == QueuePolicy::DropOldest)
        return !group.dispatcher.any_takes() && group.picking.empty();
    return group.dispatcher.members() == 0 ||
           (!group.dispatcher.any_connected() && clock_() >= members_known_at_);
}

bool SharedLeader::drops_oldest(std::string_view name) const {
    const auto found = groups_.find(name);
    return found != groups_.end() && may_drop_head(*found->second);
}

bool SharedLeader::memory_full(const Group& group) const {
    return group.waiting.size() >= options_.waiting_max ||
           group.waiting_bytes >= options_.waiting_bytes_max;
}

bool SharedLeader::reader_waits(const Group& group) const {
    return group.declared && holds_ != nullptr && holds_->stops_reader(group.name);
}

void SharedLeader::report_memory() {
    constexpr uint64_t kStepBytes = 64U << 10U;  // all workers share the sum
    const uint64_t now = (waiting_bytes_ + flights_.bytes()) / kStepBytes * kStepBytes;
    if (now != reported_bytes_ && services_.budgets() != nullptr)
        services_.budgets()->change_group_memory(std::exchange(reported_bytes_, now), now);
}

uint64_t SharedLeader::wall_ms() const {
    const auto* const clock = services_.clock();
    if (clock == nullptr) return clock_().value();
    return static_cast<uint64_t>(clock->wall() / std::chrono::milliseconds(1));
}

Denials SharedLeader::in_force(const Group& group, Denials denials, mqtt::TenantKey tenant) {
    const bool lapses = denials.only_avoids() && group.dispatcher.all_in(denials, true, tenant);
    return lapses ? Denials() : denials;
}

std::optional<GroupMember> SharedLeader::pick_member(Group& group, const mqtt::MessageView& message,
                                                     ClusterTime now, bool for_part) {
    const uint64_t topic =
        options_.strategy == SharedStrategy::HashTopic ? hash64(message.topic) : 0;
    SharedMessage shared{message.publisher, topic, message.qos, now.value(),
                         message.payload.size()};
    shared.part = group.spread.part_for(shared, for_part);
    shared.tenant = barring_tenant(group, message);
    shared.denials = in_force(group, Denials(message), shared.tenant);
    auto member = group.dispatcher.pick(shared);
    // A member has credit, so only time is missing.
    if (!member && group.dispatcher.any_takes()) waits_ = group.waits = true;
    return member;
}

SpreadLeader::Status SharedLeader::status_of(const Group& group, const ShardState& state) const {
    return {state, group.picked, group.consumed, clock_().value()};
}

// A part knows only some members, and learns late of their grants. So it takes a tenant's message
// only if all of them may read it, and leaves every other case to the home.
bool SharedLeader::passes_wall(Group& group, const GroupPublish& publish, mqtt::TenantKey tenant,
                               const ShardState& state) {
    constexpr uint64_t kWarnEveryMs = 60'000;
    const ShardId home = shard_of_group(group.name, services_.layout());
    if (is_returned(publish) ||
        (group.grant.covers(tenant) && (home == shard_ || !group.dispatcher.any_barred(tenant))))
        return true;
    if (publish.for_part && publish.ticket != 0) {
        const PartLoad load = group.spread.observe(status_of(group, state));
        services_.mode().give(
            std::pair(publish.from, TakenBatch::Taken{publish.ticket, 0, code_of(load)}));
        return false;
    }
    if (home != shard_) {
        services_.mode().pass_to_home({local_port(services_.outbound().self()),
                                       {home, group.name},
                                       0,
                                       publish.message,
                                       std::nullopt});
        return false;
    }
    if (group.grant_not_asked && group.dispatcher.any_granted(tenant)) {
        ++group.passed_over;
        wall_warning_ = clock_() >= group.warn_at;
        if (wall_warning_) group.warn_at = ClusterTime(clock_().value() + kWarnEveryMs);
    }
    report(publish, mqtt::Fate::Denied);
    answer(publish, 0, mqtt::ReasonCode::Success);
    return false;
}

// A part offers a message to any member. One that may not read it returns it to the home.
mqtt::TenantKey SharedLeader::barring_tenant(const Group& group,
                                             const mqtt::MessageView& message) const {
    const mqtt::TenantKey tenant = services_.tenant_of(message);
    const bool bars = tenant != mqtt::TenantKey::None && group.spread.role() != GroupRole::Part &&
                      group.dispatcher.any_barred(tenant);
    return bars ? tenant : mqtt::TenantKey::None;
}

uint64_t SharedLeader::passed_over(std::string_view name) const {
    const auto found = groups_.find(name);
    return found == groups_.end() ? 0 : found->second->passed_over;
}

// A refusal needs no proof of leadership: the owner has another place for the message.
bool SharedLeader::admit_to_part(Group& group, const GroupPublish& publish,
                                 const ShardState& state) {
    const PartLoad load = group.spread.observe(status_of(group, state));
    if (publish.ticket != 0) {
        group.only_choice = *publish.for_part == PartLoad::Stalled;
        if (load <= *publish.for_part) return true;
        services_.mode().give(
            std::pair(publish.from, TakenBatch::Taken{publish.ticket, 0, code_of(load)}));
        return false;
    }
    const ShardId home = shard_of_group(group.name, services_.layout());
    if (home == shard_ || group.dispatcher.any_connected()) return true;
    services_.mode().pass_to_home({local_port(services_.outbound().self()),
                                   {home, group.name},
                                   0,
                                   publish.message,
                                   std::nullopt});
    return false;
}

TakenBatch::Taken SharedLeader::taken_of(const GroupPublish& publish, uint32_t receivers,
                                         mqtt::ReasonCode code, uint16_t hold_ms) const {
    if (publish.for_part) {
        const auto found = groups_.find(publish.group.group);
        const bool open = receivers > 0 && found != groups_.end();
        code = code_of(open ? found->second->spread.last_load(clock_().value()) : PartLoad::Closed);
        if (open && services_.mode().has(Feature::PartRates))
            receivers = found->second->part_rate.per_second();
    }
    return {publish.ticket, receivers, code, hold_ms};
}

void SharedLeader::publish(const GroupPublish& publish, const ShardState& state) {
    Group& to = group(publish.group.group);
    if (!to.loaded) load(to, state);
    if (publish.barrier) {
        to.barriers.add(publish, next_pick_, clock_().value());
        return look_at(to);
    }
    const mqtt::MessageView message = view_of(publish.message);
    const mqtt::TenantKey tenant = services_.tenant_of(message);
    // What this leader has held in memory was acknowledged, and is no new match.
    const bool held =
        publish.ticket == 0 && !publish.source && message.qos != mqtt::QoS::AtMostOnce;
    if (tenant != mqtt::TenantKey::None && !held && !passes_wall(to, publish, tenant, state))
        return;
    if (publish.for_part) {
        if (!admit_to_part(to, publish, state)) return;
        to.part_rate.count(clock_().value());
    }
    if (!publish.source && message.qos != mqtt::QoS::ExactlyOnce &&
        to.spread.spreads(options_.spread_rate, options_.spread_period_ms, status_of(to, state))) {
        propose_(SpreadGroup{to.name}, 0);
    }
    const bool once = message.qos == mqtt::QoS::ExactlyOnce && publish.source;
    if (once && state.group_had(to.name, *publish.source)) {
        answer(publish, 1, mqtt::ReasonCode::Success);
        return;
    }
    // What a member gave back may be in the replicated queue already: only the log knows.
    const bool returned = is_returned(publish);
    const bool may_come_again =
        once && services_.mode().policy.repeats && to.dispatcher.members() > 0;
    const bool denied = !Denials(message).empty() && to.dispatcher.members() > 0;
    // The memory refuses when it is full, which is too late for a message that is owed.
    const bool overflows =
        is_owed(publish) && message.qos != mqtt::QoS::AtMostOnce && memory_full(to);
    const bool promoted = message.qos == mqtt::QoS::AtMostOnce && to.persists_qos0;
    // Nobody waits for its commit, so only this bounds what is on its way to the log.
    if (promoted && publish.ticket == 0 && !publish.source &&
        !services_.lanes().admit_unanswered(group_of(shard_), publish.message.size()))
        return;
    if (returned || denied || may_come_again || overflows || promoted ||
        (message.qos != mqtt::QoS::AtMostOnce && (stores(to) || spills(to, state)))) {
        commit(to, publish, state);
    } else {
        forward(to, publish, message, state);
        report_memory();
    }
}

void SharedLeader::handed_over(std::string_view name, const Destination& member) {
    const auto found = groups_.find(name);
    if (found == groups_.end()) return;
    found->second->dispatcher.unpick(member);
    look_at(*found->second);
}

void SharedLeader::retry() {
    if (!std::exchange(waits_, false)) return;
    for (const auto& [name, group] : groups_) {
        if (std::exchange(group->waits, false)) look_at(*group);
    }
}

void SharedLeader::retry_reads() {
    for (const auto& [name, group] : groups_) {
        if (std::exchange(group->unreadable, false)) look_at(*group);
    }
}

void SharedLeader::retry_denied() {
    for (const auto& [name, group] : groups_) {
        if (!group->declared) continue;
        // A message that is being picked has not been denied, and so is not offered twice.
        if (!std::exchange(group->denied, {}).empty()) group->picked = {};
        group->retry_below = MessageNumber(UINT64_MAX);
        touch(name);
    }
}

uint16_t SharedLeader::hold_of(const GroupPublish& publish, const ShardState& state) {
    const std::string& name = publish.group.group;
    constexpr uint64_t kShortMessages = 256;
    const auto found = groups_.find(name);
    if (supervisor_ == nullptr || found == groups_.end() ||
        found->second->limits.policy != QueuePolicy::Pace)
        return 0;
    const Group& led = *found->second;
    if (led.declared && !led.dispatcher.any_connected()) return 0;  // Waiting would not drain it.
    QueuePacer::Sample sample{{led.waiting.size(), led.waiting_bytes},
                              {options_.waiting_max, options_.waiting_bytes_max},
                              led.consumed};
    if (led.waiting.empty() || led.queued) {
        const ShardState::GroupQueue queue = state.group_queue(name);
        sample.size = {queue.messages, queue.bytes};
        sample.limit = {queue.limits.messages_max, queue.limits.bytes_max};
    }
    sample.budget_pressure = led.spread.role() != GroupRole::Whole &&
                             services_.budgets() != nullptr &&
                             services_.budgets()->spread_pressure();
    const bool is_short =
        sample.size.messages <= std::min(kShortMessages, sample.limit.messages / 4) &&
        sample.size.bytes <= sample.limit.bytes / 64;
    if (is_short && !sample.budget_pressure) return 0;
    const mqtt::MessageView message = view_of(publish.message);
    return supervisor_->pace_group(
        name, sample, clock_(), {message.publisher, message.topic.size() + message.payload.size()});
}

// A command in the worker's lane, and its answer, each wait for a turn of this worker. The lane is
// needed only for what nobody else would bring to the next leader.
void SharedLeader::commit(Group& group, const GroupPublish& publish, const ShardState& state) {
    mqtt::MessageView message = view_of(publish.message);
    const bool promoted = message.qos == mqtt::QoS::AtMostOnce && !publish.source;
    std::string job;
    if (group.has_jobs) {
        job = is_returned(publish) ? returned_job(message, next_job_id(), group.deliveries_max)
                                   : new_job(message, next_job_id());
        message.qos = mqtt::QoS::AtLeastOnce;
    }
    EnqueueGroup body;
    body.group = publish.group.group;
    body.message = group.has_jobs ? job : publish.message.text();
    body.source = publish.source;
    body.always = !group.any_durable;
    // QoS 0 pushes no other message out of a full queue, and committed() counts it as a drop.
    body.for_part = publish.for_part || (promoted && group.has_jobs);
    body.drop_oldest = may_drop_head(group);
    body.admitted = publish.ticket == 0 && !publish.source && !body.for_part &&
                    state.limits().has(ShardRules::KeptMessages);
    const auto ahead = ahead_.find(message.publisher);
    const bool own = (publish.ticket != 0 || publish.to_outbox) &&
                     (ahead == ahead_.end() || ahead->second.in_lane == 0);
    // A returned message can arrive before the news that its member has left, and would go back.
    if (own && ahead == ahead_.end() && !is_returned(publish))
        body.member = pick_early(group, message, state, publish.for_part.has_value());
    if (!body.member) ++ahead_[message.publisher].messages;
    if (!own) {
        ++ahead_[message.publisher].in_lane;
        const uint32_t token = next_asked_++;
        asked_[token] = {publish, message.publisher};
        services_.lanes().submit(group_of(shard_), LaneClass::Publish,
                                 lane_token(LaneUser::Group, shard_, token), std::nullopt, body);
        return;
    }
    const uint64_t token = next_pick_++;
    proposed_[token] = {publish, message.publisher};
    if (body.member) {
        picks_[token] = {&group, MessageNumber(), *body.member};
        ++group.early_picks;
    }
    propose_(body, token);
}

std::optional<Destination> SharedLeader::pick_early(Group& group, const mqtt::MessageView& message,
                                                    const ShardState& state, bool for_part) {
    if (group.outbox_full || !group.waiting.empty() || message.message_expiry_s == 0U ||
        state.group_queue(group.name).last > group.picked || reader_waits(group)) {
        return std::nullopt;
    }
    const auto member = pick_member(group, message, clock_(), for_part);
    if (!member) return std::nullopt;
    return member->member;
}

void SharedLeader::arrived_in_queue(uint64_t publisher, bool by_lane) {
    const auto found = ahead_.find(publisher);
    ASSERT(found != ahead_.end(), "a message that was not counted");
    if (by_lane) --found->second.in_lane;
    if (--found->second.messages == 0) ahead_.erase(found);
}

void SharedLeader::on_command(uint32_t token, const Answer& answer, const ShardState& state) {
    const auto asked = asked_.extract(token);
    if (!asked) return;
    arrived_in_queue(asked.mapped().publisher, true);
    committed(asked.mapped().publish, answer, state);
}

void SharedLeader::on_own_answer(const Answer& answer, const ShardState& state) {
    if (const auto dropped = dropping_.extract(answer.token)) {
        --dropped.mapped()->dropping;
        return look_at(*dropped.mapped());
    }
    const auto asked = proposed_.extract(answer.token);
    if (!asked) return on_run(answer);
    const auto* result = std::get_if<EnqueueGroupResult>(&answer.result);
    const bool delivered = result != nullptr && result->delivered;
    if (const auto pick = picks_.extract(answer.token)) {
        Group& to = *pick.mapped().group;
        const bool picked =
            result != nullptr && result->queued && result->number == MessageNumber();
        if (picked) ++to.consumed;
        if (!picked || delivered) to.dispatcher.unpick(pick.mapped().member);
        --to.early_picks;
        look_at(to);
    } else {
        arrived_in_queue(asked.mapped().publisher, false);
    }
    committed(asked.mapped().publish, answer, state);
}

void SharedLeader::committed(const GroupPublish& publish, const Answer& answer,
                             const ShardState& state) {
    const auto* result = std::get_if<EnqueueGroupResult>(&answer.result);
    const bool applied = result != nullptr && answer.code == AnswerCode::Applied;
    if (applied && !result->queued && !result->repeat) {
        // The last durable member left meanwhile: the others get it without a commit, unless there
        // is a new one by now.
        touch(publish.group.group);
        this->publish(publish, state);
        return;
    }
    const bool taken = result != nullptr && (result->queued || result->repeat);
    if (taken || !publish.for_part)
        report(publish, taken ? mqtt::Fate::Queued : mqtt::Fate::QueueFull);
    const uint16_t hold_ms = taken ? hold_of(publish, state) : uint16_t{0};
    if (publish.to_outbox && publish.source) {
        const OutboxSource& from = *publish.source;
        services_.mode().give(
            HandOverDone{from.stream.source, from.stream.target, from.number, hold_ms});
        return;
    }
    if (publish.ticket == 0) {
        if (!taken) drop(DropReason::Qos0Queue, publish.group.group);
        return;
    }
    const auto code = answer.code == AnswerCode::LimitExceeded ? mqtt::ReasonCode::QuotaExceeded
                                                               : mqtt::ReasonCode::Success;
    services_.mode().give(
        std::pair(publish.from, taken_of(publish, taken ? 1U : 0U, code, hold_ms)));
}

// Nothing of it is in the log, and a later leader may know a durable member.
void SharedLeader::answer(const GroupPublish& publish, uint32_t receivers, mqtt::ReasonCode code,
                          uint16_t hold_ms) {
    const auto tell = [this](const LeaderMode::Unconfirmed& what) {
        services_.mode().answer_confirmed(shard_, what);
    };
    if (publish.to_outbox) {
        const OutboxSource& from = *publish.source;
        tell(HandOverDone{from.stream.source, from.stream.target, from.number, hold_ms});
    } else if (publish.ticket != 0) {
        tell(std::pair(publish.from, taken_of(publish, receivers, code, hold_ms)));
    }
}

void SharedLeader::forward(Group& group, const GroupPublish& publish,
                           const mqtt::MessageView& message, const ShardState& state) {
    const bool answered = message.qos != mqtt::QoS::AtMostOnce;
    const bool anyone = group.dispatcher.members() > 0;
    if (!anyone) {
        if (answered && publish.ticket == 0) drop(DropReason::SessionEnded, group.name);
        if (!publish.for_part) report(publish, std::nullopt);
        answer(publish, 0, mqtt::ReasonCode::Success);
        return;
    }
    // Those that wait go first.
    WaitingShared held = waiting(publish.message, message);
    const bool sent = (group.waiting.empty() || !answered) &&
                      dispatch(group, held, message, publish.for_part.has_value());
    // In memory it would be lost when the part's last member leaves.
    if (!sent && publish.for_part) return answer(publish, 0, mqtt::ReasonCode::QuotaExceeded);
    if (!sent && answered) {
        if (memory_full(group)) {
            drops_.refuse(RefusalReason::QueueFull,
                          {LimitAction::Kind::Refused, QueueLimit::Messages, SessionId(),
                           "$share/" + group.name, 1});
            report(publish, mqtt::Fate::QueueFull);
            answer(publish, 0, mqtt::ReasonCode::QuotaExceeded);
            return;
        }
        group.waiting.push_back(std::move(held));
        group.waiting_bytes += publish.message.size();
        waiting_bytes_ += publish.message.size();
    }
    if (services_.tracing()) [[unlikely]] {
        // QoS 0 is also handed to an offline member, whose shard then drops it.
        const bool offline =
            !answered && !state.limits().queue_qos0 && !group.dispatcher.any_connected();
        const mqtt::Fate fate = sent || answered ? mqtt::Fate::Queued : mqtt::Fate::Dropped;
        report(publish, offline ? mqtt::Fate::Offline : fate);
    }
    answer(publish, 1, mqtt::ReasonCode::Success,
           !sent && answered ? hold_of(publish, state) : uint16_t{0});
}

void SharedLeader::report(const GroupPublish& publish, std::optional<mqtt::Fate> fate) const {
    if (!services_.tracing() || is_returned(publish)) return;
    mqtt::Sighting sighting{.mark = mqtt::trace_mark(view_of(publish.message)), .reached = 1};
    if (!sighting.mark) return;
    if (fate) sighting.add(publish.group.group, *fate, true);
    services_.report(sighting);
}

WaitingShared SharedLeader::waiting(const SharedBytes& flat,
                                    const mqtt::MessageView& message) const {
    ClusterTime expires_at;
    if (message.message_expiry_s) {
        expires_at = ClusterTime(clock_().value() + uint64_t{*message.message_expiry_s} * 1000);
    }
    return {flat, expires_at};
}

void SharedLeader::wait_first(Group& group, WaitingShared message) {
    group.waiting_bytes += message.message.size();
    waiting_bytes_ += message.message.size();
    group.waiting.push_front(std::move(message));
}

WaitingShared SharedLeader::pop_waiting(Group& group) {
    WaitingShared first = std::move(group.waiting.front());
    group.waiting.pop_front();
    group.waiting_bytes -= first.message.size();
    waiting_bytes_ -= first.message.size();
    return first;
}

void SharedLeader::age_waiting(Group& group) {
    while (!group.waiting.empty() && group.waiting.front().expires_at != ClusterTime()) {
        WaitingShared& first = group.waiting.front();
        const ClusterTime now = clock_();
        if (first.expires_at > now) {
            mqtt::MessageView message = view_of(first.message);
            const auto left =
                static_cast<uint32_t>((first.expires_at.value() - now.value() + 999) / 1000);
            if (message.message_expiry_s == left) return;
            message.message_expiry_s = left;
            std::string flat;
            mqtt::encode_message(flat, message);
            first.message = SharedBytes(as_bytes(flat));
            return;
        }
        drop(DropReason::Expired, group.name);
        pop_waiting(group);
    }
}

bool SharedLeader::dispatch(Group& group, const WaitingShared& held,
                            const mqtt::MessageView& message, bool for_part) {
    const SharedBytes& flat = held.message;
    const auto member = pick_member(group, message, clock_(), for_part);
    if (!member) return false;
    if (member->member.kind != DestinationKind::Connection) {
        group.dispatcher.unpick(member->member);
        send_live(group, *member, flat);
        return true;
    }
    const mqtt::QoS qos = std::min(message.qos, member->qos);
    if (qos == mqtt::QoS::AtMostOnce) {
        group.dispatcher.unpick(member->member);
        if (services_.outbound().admit(member->member.connection, flat.size()))
            send(0, {&group, member->member, {}, {}, qos}, flat);
        return true;
    }
    ++group.consumed;
    const uint64_t ticket = flights_.take_off({.group = &group,
                                               .member = member->member,
                                               .message = flat,
                                               .expires_at = held.expires_at,
                                               .qos = qos,
                                               .payload_bytes = message.payload.size()});
    send(ticket, *flights_.find(ticket), flat);
    return true;
}

void SharedLeader::send(uint64_t ticket, const SharedFlight& flight, SharedBytes message) {
    SharedDelivery delivery;
    delivery.connection = flight.member.connection;
    delivery.ticket = ticket;
    delivery.shard = shard_;
    delivery.qos = flight.qos;
    delivery.group_hash = flight.group->hash;
    delivery.message = std::move(message);
    delivery.ordered = keeps_order(*flight.group);
    if (services_.mode().policy.repeats) {
        delivery.term = term_;
        delivery.number = flight.number;
        delivery.done = flights_.done();
        delivery.source = flight.source;
    }
    services_.outbound().at(delivery.connection).shared.push_back(std::move(delivery));
}

void SharedLeader::send_live(const Group& group, const GroupMember& member,
                             const SharedBytes& flat) {
    if (!services_.lanes().admit_unanswered(group_of(member.member.shard), flat.size())) return;
    const std::string filter = "$share/" + group.name;
    Enqueue body;
    body.message = flat.text();
    body.only = Restriction{{member.member.session}, filter};
    services_.lanes().submit(group_of(member.member.shard), LaneClass::Publish,
                             lane_token(LaneUser::Unwatched, 0), std::nullopt, body);
}

void SharedLeader::room(const ConnectionRef& connection) {
    const auto found = no_room_.find(connection);
    if (found == no_room_.end()) return;
    for (const std::string& name : found->second) {
        Group& to = group(name);
        to.dispatcher.unpick(Destination::to_connection(connection));
        look_at(to);
    }
    no_room_.erase(found);
}

void SharedLeader::forget_room(const Group& group) {
    for (auto at = no_room_.begin(); at != no_room_.end();) {
        if (!group.dispatcher.granted(Destination::to_connection(at->first))) {
            std::erase(at->second, group.name);
        }
        at = at->second.empty() ? no_room_.erase(at) : std::next(at);
    }
}

void SharedLeader::send_picked(const OutboxTarget& target, const OutboxEntryView& entry,
                               SharedBytes message) {
    if (!services_.mode().reachable(entry.member.connection.incarnation)) return;
    Group& from = group(entry.group);
    const mqtt::QoS granted =
        entry.granted ? *entry.granted
                      : from.dispatcher.granted(entry.member).value_or(mqtt::QoS::ExactlyOnce);
    SharedFlight flight{
        &from, entry.member, {}, ClusterTime(), std::min(entry.message.qos, granted), entry.source};
    flight.payload_bytes = entry.message.payload.size();
    if (flight.qos == mqtt::QoS::AtMostOnce) {
        // Nobody answers it: handed over with the parcel.
        from.dispatcher.unpick(entry.member, flight.payload_bytes);
        look_at(from);
        done_(target, entry.source.number, std::nullopt);
        send(0, flight, std::move(message));
        return;
    }
    const uint64_t ticket = flights_.take_off(std::move(flight));
    SharedFlight& sent = *flights_.find(ticket);
    send(ticket, sent, std::move(message));
    sent.source =
        OutboxSource{entry.source.stream, entry.source.number, {}, {}};  // without the list
}

std::deque<PickedFlight> SharedLeader::picked_flights(Incarnation node) {
    std::deque<PickedFlight> out;
    for (const uint64_t ticket : flights_.tickets()) {
        const SharedFlight& flight = *flights_.find(ticket);
        if (flight.source && flight.member.node == node)
            out.push_back({flight.source->number, ticket});
    }
    return out;
}

void SharedLeader::resend_picked(uint64_t ticket, SharedBytes message) {
    if (const SharedFlight* flight = flights_.find(ticket))
        send(ticket, *flight, std::move(message));
}

bool SharedLeader::cancel_picked(uint64_t ticket) {
    return flights_.find(ticket) != nullptr && flights_.land(ticket).source;
}

void SharedLeader::ack(const SharedAck& ack) {
    if (ack.kind == SharedAck::Kind::Room) {
        room(ack.connection);
        return;
    }
    // A ticket of an earlier leader is another message's here.
    if (ack.term != Term() && ack.term != term_) return;
    if (flights_.find(ack.ticket) == nullptr) return;
    const SharedFlight flight = flights_.land(ack.ticket);
    const bool no_room = ack.kind == SharedAck::Kind::NoRoom;
    if (no_room) {
        no_room_[flight.member.connection].push_back(flight.group->name);
    } else {
        flight.group->dispatcher.unpick(flight.member, flight.payload_bytes);
        room(flight.member.connection);
    }
    if (ack.kind == SharedAck::Kind::UnackedQos2 && !flight.group->name.empty())
        drop(DropReason::SessionEnded, flight.group->name);  // [MQTT-4.8.2-5]
    // The loop cannot tell whether these two are losses, since a declared queue keeps the message.
    if (!flight.group->keeps_refused || !flight.source) {
        const bool rejected = ack.kind == SharedAck::Kind::Rejected;
        const std::string& name = flight.group->name;  // empty for a command
        if (rejected || ack.kind == SharedAck::Kind::TooLarge) {
            drops_.drop(rejected ? DropReason::Rejected : DropReason::TooLarge,
                        discarded(name.empty() ? owner_name(shard_) : share_filter_of(name)));
        }
    }
    const bool again =
        no_room || ack.kind == SharedAck::Kind::Unsent || ack.kind == SharedAck::Kind::UnackedQos1;
    const bool denied = ack.kind == SharedAck::Kind::Denied;
    const bool failed = ack.kind == SharedAck::Kind::Failed;
    if (flight.source && failed) {
        propose_(OutboxReturn{flight.source->stream.target,
                              {flight.source->number},
                              ReturnCause::Unsent,
                              ack.failure},
                 0);
    } else if (flight.source) {
        done_(flight.source->stream.target, flight.source->number,
              fate_of(ack.kind, *flight.group));
    } else if (denied) {
        const std::string flat = Denials::add(view_of(flight.message), flight.member);
        wait_first(*flight.group, {SharedBytes(as_bytes(flat)), flight.expires_at});
    } else if (again || failed) {
        wait_first(*flight.group, {flight.message, flight.expires_at});
    }
    look_at(*flight.group);
}

void SharedLeader::peers_changed(const std::vector<NodeId>& linked) {
    // Among other nodes every flight is of a pick, which the shard settles with its NodeDown.
    for (const uint64_t ticket : flights_.tickets()) {
        if (services_.mode().ended(flights_.find(ticket)->member.connection.incarnation))
            (void)flights_.land(ticket);
    }
    // The state forgets members of a node that has ended with its NodeDown, and tells nobody.
    for (const auto& [name, group] : groups_) {
        group->loaded = false;
        look_at(*group);
    }
    // That they have room again may be lost as well; who has none says so again.
    std::vector<ConnectionRef> asked;
    for (const auto& [connection, groups] : no_room_) {
        if (std::ranges::find(linked, node_of(connection.incarnation)) != linked.end())
            asked.push_back(connection);
    }
    for (const ConnectionRef& connection : asked)
        room(connection);
}

std::optional<WaitingShared> SharedLeader::take_waiting(Group& group) {
    age_waiting(group);
    if (group.waiting.empty()) return std::nullopt;
    return pop_waiting(group);
}

void SharedLeader::commit_own(Group& group, const SharedBytes& message, const ShardState& state) {
    commit(
        group,
        {local_port(services_.outbound().self()), {shard_, group.name}, 0, message, std::nullopt},
        state);
}

void SharedLeader::commit_waiting(Group& group, const ShardState& state) {
    for (uint32_t i = 0; i < kPickPage; ++i) {
        const auto message = take_waiting(group);
        if (!message) return;
        commit_own(group, message->message, state);
    }
    if (!group.waiting.empty()) look_at(group);
}

void SharedLeader::drain(Group& group, const ShardState& state) {
    if (stores(group)) {
        commit_waiting(group, state);
        return;
    }
    if (group.dispatcher.members() == 0) {
        if (!group.waiting.empty())
            drop(DropReason::SessionEnded, group.name, group.waiting.size());
        group.waiting.clear();
        waiting_bytes_ -= std::exchange(group.waiting_bytes, 0);
        return;
    }
    while (true) {
        age_waiting(group);
        if (group.waiting.empty()) return;
        const WaitingShared& first = group.waiting.front();
        const mqtt::MessageView message = view_of(first.message);
        if (!dispatch(group, first, message)) {
            if (Denials(message).empty() && barring_tenant(group, message) == mqtt::TenantKey::None)
                return;
            commit_own(group, first.message, state);  // where it can wait aside
        }
        pop_waiting(group);
    }
}

// A capped group pays like an offline queue once its members are known to be away. That takes
// time, since a new leader has yet to hear of them.
void SharedLeader::trim(Group& group, const ShardState& state, ClusterTime now) {
    constexpr uint64_t kAwayMs = 10'000;
    const ClusterTime due = std::exchange(group.trim_at, {});
    if (!group.queued || group.dispatcher.any_connected()) return;
    const ShardState::GroupQueue queue = state.group_queue(group.name);
    if (queue.cap == 0 || queue.messages <= queue.cap || queue.role == GroupRole::Part ||
        queue.never_drops)
        return;
    group.trim_at = due != ClusterTime() ? due : ClusterTime(now.value() + kAwayMs);
    waits_ = group.waits = true;
    if (now < group.trim_at || group.dropping > 0) return;
    ++group.dropping;
    dropping_[next_pick_] = &group;
    propose_(TrimGroup{group.name}, next_pick_++);
}

// Only the home knows whether any member is connected. If none is, messages keep their place.
void SharedLeader::recall_from_absent(Group& group, ClusterTime now) {
    // A worker's loop returns its jobs, so they are left only if that loop's node has ended.
    constexpr uint32_t kJobsHandoverMs = 2'000;
    const uint32_t delay_ms = group.has_jobs ? kJobsHandoverMs : options_.handover_delay_ms;
    if (delay_ms == 0 || group.spread.role() == GroupRole::Part) return;
    for (const Destination& member : group.dispatcher.take_overdue(now.value(), delay_ms)) {
        services_.lanes().submit(group_of(member.shard), LaneClass::Publish,
                                 lane_token(LaneUser::Unwatched, 0), std::nullopt,
                                 CommandBody(RecallShared{member.session, group.name}));
    }
    if (group.dispatcher.watches_absences()) waits_ = group.waits = true;
}

bool SharedLeader::settle_in_memory(const ShardState& state) {
    const auto only_forwards = [&](const Group* each) {
        return each->loaded && each->dispatcher.members() > 0 && !stores(*each) &&
               each->waiting.empty() && each->denied.empty() && each->barriers.empty() &&
               each->spread.role() == GroupRole::Whole &&
               state.group_queue(each->name).messages == 0;
    };
    if (waits_ || !proposed_.empty() || !asked_.empty() || !drops_.unlogged.empty() ||
        !std::ranges::all_of(touched_, only_forwards)) {
        return false;
    }
    for (Group* each : touched_)
        each->touched = false;
    touched_.clear();
    report_memory();
    return true;
}

Status SharedLeader::work(const ShardState& state, ClusterTime leader_now) {
    Status result;
    std::vector<Group*> touched;
    touched.swap(touched_);
    for (Group* to : touched) {
        to->touched = false;
        if (!to->loaded) load(*to, state);
        drain(*to, state);
        trim(*to, state, leader_now);
        if (to->dispatcher.watches_absences()) recall_from_absent(*to, leader_now);
        const Status picked = pick(*to, state, leader_now);
        propose_run();
        if (!picked.ok()) to->unreadable = true;
        keep_worse(result, picked);
        if (!to->barriers.empty()) answer_barriers(*to, state);
        const bool watched = to->spread.work(status_of(*to, state)) || !to->barriers.empty();
        if (watched) waits_ = to->waits = true;
        any_returning_ = any_returning_ || to->spread.returning() || !to->barriers.empty();
        const bool over = !watched && to->dispatcher.members() == 0 && to->waiting.empty() &&
                          to->picking.empty() && to->early_picks == 0 && to->dropping == 0 &&
                          !to->touched && !to->declared;
        if (over && !flights_.any(*to)) groups_.erase(groups_.find(to->name));
    }
    report_memory();
    return result;
}

void SharedLeader::answer_barriers(Group& group, const ShardState& state) {
    HomeBarriers::Progress now{next_pick_, {}, state.picked_bodies(group.name)};
    for (const auto& [token, each] : proposed_) {
        if (token < now.oldest_commit && each.publish.group.group == group.name)
            now.oldest_commit = token;
    }
    const auto is_own = [&](const auto& each) {
        return each.second.publish.group.group == group.name;
    };
    if (std::ranges::any_of(asked_, is_own)) now.oldest_commit = 0;
    now.queue = {group.picked.next(), state.group_queue(group.name).last.next()};
    if (!group.picking.empty()) now.queue.first = std::min(now.queue.first, *group.picking.begin());
    group.barriers.advance(
        now, clock_().value(), [this](PortRef owner, Ticket ticket, bool passed) {
            services_.mode().give(std::pair(
                owner, TakenBatch::Taken{ticket, passed ? 1U : 0U, mqtt::ReasonCode::Success}));
        });
}

Status SharedLeader::pick_denied(Group& group, const ShardState& state, ClusterTime leader_now) {
    const ShardState::GroupQueue queue = state.group_queue(group.name);
    if (queue.messages == 0) group.denied.clear();
    uint32_t steps = 0;
    for (auto& [line, numbers] : group.denied) {
        const mqtt::TenantKey tenant = line.second;
        const Denials denials = in_force(group, Denials(line.first), tenant);
        const bool nobody =
            !group.declared && (denials.full() || group.dispatcher.all_in(denials, false, tenant));
        // As in the queue of an offline session, and before publishers are paced for it.
        const bool yields = !group.declared && group.drops_oldest() &&
                            group.dispatcher.any_connected() &&
                            group.dispatcher.all_in(denials, true, tenant);
        const auto ends = [&] {
            return nobody || (yields && queue.beyond_half() > group.dropping);
        };
        numbers.erase(numbers.begin(), numbers.lower_bound(queue.first));
        while (!numbers.empty() && steps < kPickPage &&
               (ends() || group.dispatcher.any_takes(denials, tenant))) {
            const MessageNumber next = *numbers.begin();
            bool waits = false;
            const auto offer = [&](MessageNumber number, const mqtt::MessageView& message) {
                if (number != next) return false;
                const auto member = pick_member(group, message, leader_now);
                waits = !member;
                if (member) add_pick(group, number, *member, message.retain, state);
                return false;
            };
            if (ends()) {
                propose_run();
                ++group.dropping;
                dropping_[next_pick_] = &group;
                propose_(DropDenied{group.name, next, !nobody}, next_pick_++);
            } else if (Status read = state.read_group(group.name, next, 1, leader_now, offer);
                       !read.ok()) {
                return read;
            }
            if (waits) break;
            numbers.erase(next);
            ++steps;
        }
    }
    std::erase_if(group.denied, [](const auto& each) { return each.second.empty(); });
    if (steps == kPickPage) look_at(group);
    return {};
}

// Whoever the members are: what was queued for a durable one outlives it.
Status SharedLeader::pick(Group& group, const ShardState& state, ClusterTime leader_now) {
    group.more = false;
    if (group.outbox_full || group.unreadable || group.dispatcher.members() == 0) return {};
    if (reader_waits(group)) return {};
    if (!group.denied.empty()) {
        if (Status picked = pick_denied(group, state, leader_now); !picked.ok()) return picked;
    }
    if (!group.dispatcher.any_takes()) return {};
    if (!group.waiting.empty() && group.spilling && keeps_order(group))
        return {};  // those are older
    bool any_denied = false;
    uint32_t read = 0;
    const Status status = state.read_group(
        group.name, group.picked.next(), kPickPage, leader_now,
        [&](MessageNumber number, mqtt::MessageView message) {
            if (group.declared && number < group.retry_below) message.author = {};
            const bool picking = group.picking.contains(number);
            const Denials denials(message);
            const mqtt::TenantKey tenant = barring_tenant(group, message);
            if (!picking && (!denials.empty() || tenant != mqtt::TenantKey::None)) {
                group.denied[{std::string(denials.bytes()), tenant}].insert(number);
                any_denied = true;
            } else if (!picking) {
                group.more = group.picking.size() >= kPicksMax;
                if (group.more) return false;
                const auto member = pick_member(group, message, leader_now);
                if (!member) return false;
                add_pick(group, number, *member, message.retain, state);
            }
            group.picked = number;
            ++read;
            return true;
        },
        kFirstRetry);
    if (status.ok() && read == kPickPage) look_at(group);
    return status.ok() && any_denied ? pick_denied(group, state, leader_now) : status;
}

void SharedLeader::add_pick(Group& group, MessageNumber number, const GroupMember& member,
                            bool retain, const ShardState& state) {
    ++group.consumed;
    picks_[next_pick_++] = {&group, number, member.member};
    const auto at = group.picking.insert(number).first;
    // If the pick before it finds no room, this one must not overtake it (G15).
    const bool follows = at != group.picking.begin() && keeps_order(group);
    const MessagePick pick{number, member.member, retain,
                           follows ? *std::prev(at) : MessageNumber()};
    if (run_) {
        run_->further.push_back(pick);
    } else {
        run_ = GroupPick{group.name, pick};
    }
    if (run_->further.size() + 1 == GroupPick::kRunMax ||
        !state.limits().has(ShardRules::KeptMessages)) {
        propose_run();
    }
}

void SharedLeader::propose_run() {
    if (!run_) return;
    const auto picks = static_cast<uint32_t>(run_->further.size() + 1);
    const uint64_t token = next_pick_ - picks;
    picks_.at(token).run = picks;
    propose_(*std::exchange(run_, std::nullopt), token);
}

void SharedLeader::on_run(const Answer& answer) {
    const auto first = picks_.find(answer.token);
    if (first == picks_.end()) return;
    const uint32_t picks = first->second.run;
    // Without a result, the command was refused as a whole.
    const auto* result = std::get_if<GroupPickResult>(&answer.result);
    for (uint32_t at = 0; at < picks; ++at) {
        const auto is_in = [at](uint64_t bits) { return (bits >> at & 1U) != 0; };
        AnswerCode code = answer.code;
        if (result != nullptr) {
            code = is_in(result->outbox_full) ? AnswerCode::LimitExceeded : AnswerCode::NotFound;
            if (is_in(result->moved)) code = AnswerCode::Applied;
        }
        on_pick(answer.token + at, code, result != nullptr && is_in(result->delivered));
    }
}

void SharedLeader::on_pick(uint64_t token, AnswerCode code, bool delivered) {
    const auto found = picks_.find(token);
    if (found == picks_.end()) return;
    const Pick pick = found->second;
    picks_.erase(found);
    Group& group = *pick.group;
    group.picking.erase(pick.number);
    if (delivered) group.dispatcher.unpick(pick.member);
    if (code != AnswerCode::Applied) {
        // Its member is gone, it has expired, or the outbox is full. If it is still queued, it is
        // picked again, by the members as they are now.
        group.dispatcher.unpick(pick.member);
        group.picked = std::min(group.picked, MessageNumber(pick.number.value() - 1));
        if (code == AnswerCode::LimitExceeded) group.outbox_full = any_outbox_full_ = true;
        group.loaded = false;
    }
    if (code != AnswerCode::Applied || group.more) look_at(group);
}

void SharedLeader::outbox_moved() {
    if (std::exchange(any_returning_, false)) retry();
    if (!any_outbox_full_) return;
    any_outbox_full_ = false;
    for (auto& [name, group] : groups_) {
        if (!group->outbox_full) continue;
        group->outbox_full = false;
        look_at(*group);
    }
}

}  // namespace quorate::cluster
