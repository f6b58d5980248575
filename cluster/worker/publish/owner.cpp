#include "cluster/worker/publish/owner.h"

#include <algorithm>
#include <bit>
#include <chrono>
#include <optional>

#include "cluster/mutants.h"
#include "cluster/sessions/repeat_filter.h"
#include "cluster/stream/flat_run.h"
#include "proto/base/assert.h"
#include "proto/base/hash.h"
#include "proto/base/log.h"
#include "proto/base/metrics.h"
#include "proto/mqtt/unstored.h"

namespace quorate::cluster {
namespace {

SharedBytes flatten(const mqtt::MessageView& message) {
    std::string flat;
    mqtt::encode_message(flat, message);
    return SharedBytes(as_bytes(flat));
}

mqtt::MessageView unflatten(const SharedBytes& flat) {
    const auto message = mqtt::decode_message(flat.text());
    ASSERT(message.has_value(), "a message kept by this process is well formed");
    return *message;
}

// Of a command that was answered without a result.
mqtt::ReasonCode reason_of(AnswerCode code) {
    if (code == AnswerCode::LimitExceeded) return mqtt::ReasonCode::QuotaExceeded;
    const bool applied = code == AnswerCode::Applied || code == AnswerCode::Duplicate;
    return applied ? mqtt::ReasonCode::Success : mqtt::ReasonCode::ImplementationSpecificError;
}

}  // namespace

void Owner::publish(PortRef asker, Ticket ticket, const mqtt::MessageView& message, bool skip_loops,
                    const OutboxSource* source, Incarnation from, bool overtaken) {
    Waiting item;
    item.overtaken = overtaken;
    item.from = from;
    item.asker = LoopAsker{asker, ticket};
    item.skip_loops = skip_loops;
    if (source != nullptr) item.source = *source;
    accept(std::move(item), message);
}

void Owner::pass_on(const Series& series) {
    if (!held_.empty() && held_.contains(series.first.topic))
        return series.for_each([this](const auto& message) { publish({}, 0, message, false); });
    const ShardId shard = shard_of_topic(series.first.topic, layout_);
    if (!host_.owns(shard)) return host_.count_lost(messages_in(series.bytes));
    destinations_.clear();
    // Who the match did not reach before it was cut off goes without.
    if (!match(series.first, false)) cut_off_ += messages_in(series.bytes);
    if (mqtt::is_traced(series.first)) [[unlikely]]
        report_route(series.first, destinations_.loops, true);
    host_.pass_to_loops(destinations_.loops, series);
    for (const Incarnation node : destinations_.nodes)
        host_.pass_on(node, series.bytes, shard);
    if (destinations_.shards.empty() && destinations_.groups.empty()) return;
    series.for_each([this](const mqtt::MessageView& message) {
        for (const ShardRoute& route : destinations_.shards)
            (void)host_.to_live(route.shard, 0, message);
        if (destinations_.groups.empty()) return;
        const SharedBytes flat = flatten(message);
        for (const GroupRoute& group : destinations_.groups)
            host_.to_group(group, 0, flat, nullptr);
    });
}

void Owner::hand_over(const HandOver& entry, const std::optional<LoopAsker>& asker) {
    Waiting item;
    item.asker =
        HandOverDone{entry.source.stream.source, entry.source.stream.target, entry.source.number};
    if (asker) item.asker = *asker;
    item.from_outbox = true;
    item.source = entry.source;
    item.message = entry.message;
    const mqtt::MessageView message = unflatten(item.message);
    accept(std::move(item), message);
}

void Owner::write(PortRef asker, Ticket ticket, const mqtt::MessageView& message) {
    Waiting item;
    item.asker = LoopAsker{asker, ticket};
    item.job = Job::Write;
    accept(std::move(item), message);
}

void Owner::distribute_now(PortRef asker, Ticket ticket, const mqtt::MessageView& message,
                           bool skip_loops) {
    const uint64_t token = open(LoopAsker{asker, ticket});
    Operation& operation = *find(token);
    operation.shard = shard_of_topic(message.topic, layout_);
    operation.skip_loops = skip_loops;
    distribute(token, message);
}

void Owner::request_receipt(PortRef loop, const Receipt& request) {
    Waiting item;
    item.asker = LoopAsker{loop, request.token};
    item.job = Job::Receipt;
    mqtt::MessageView marker;
    marker.topic = request.topic;
    accept(std::move(item), marker);
}

void Owner::probe_destinations(uint64_t token, const mqtt::MessageView& message) {
    Operation& operation = *find(token);
    operation.awaited = 1;
    destinations_.clear();
    (void)match(message, false);
    for (const ShardRoute& route : destinations_.shards) {
        if (host_.probe(route.shard, token)) ++operation.awaited;
    }
    for (const Incarnation node : destinations_.nodes) {
        if (host_.probe(node, operation.shard, token)) ++operation.awaited;
    }
    arrived(token, 0, mqtt::ReasonCode::Success);
}

uint64_t Owner::waiting_qos0(ShardId shard) const {
    const auto is_qos0 = [](const SharedBytes& flat) {
        return unflatten(flat).qos == mqtt::QoS::AtMostOnce;
    };
    uint64_t count = 0;
    for (const auto& [topic, held] : held_) {
        if (shard_of_topic(topic, layout_) != shard) continue;
        for (const Waiting& item : held.items) {
            if (item.job == Job::Publish && is_qos0(item.message)) ++count;
        }
    }
    for (const Operation& operation : operations_) {
        const bool writing = operation.open && operation.retaining && !operation.abandoned;
        if (writing && operation.shard == shard && is_qos0(operation.message)) ++count;
    }
    return count;
}

bool Owner::Waiting::droppable() const {
    const auto* loop = std::get_if<LoopAsker>(&asker);
    return job == Job::Receipt || (job == Job::Publish && loop != nullptr && loop->ticket == 0);
}

uint64_t& Owner::account_of(const Waiting& item, std::string_view topic) {
    if (item.droppable()) return unanswered_bytes_;
    return backlog_bytes_[shard_of_topic(topic, layout_).value()];
}

void Owner::accept(Waiting&& item, const mqtt::MessageView& message) {
    const auto held = held_.find(message.topic);
    if (held == held_.end()) {
        start(item, message);
        return;
    }
    if (item.message.empty()) item.message = flatten(message);
    uint64_t& used = account_of(item, message.topic);
    if (item.droppable() && used > 0 && used + item.bytes() > limits_.unanswered_bytes_max) {
        // A loop stops waiting for a receipt after a timeout.
        if (item.job == Job::Publish) host_.count_dropped(1);
        return;
    }
    used += item.bytes();
    held->second.items.push_back(std::move(item));
    ++held_count_;
}

bool Owner::start(const Waiting& item, const mqtt::MessageView& message) {
    const uint64_t token = open(item.asker);
    Operation& operation = *find(token);
    operation.shard = shard_of_topic(message.topic, layout_);
    operation.skip_loops = item.skip_loops;
    operation.from_outbox = item.from_outbox;
    if (item.source) recall(operation, item, message);
    operation.job = item.job;
    if (mqtt::is_traced(message) && (item.from_outbox || message.qos == mqtt::QoS::AtMostOnce))
        [[unlikely]]
        operation.untold = mqtt::trace_mark(message);
    if (item.job == Job::Receipt) {
        probe_destinations(token, message);
        return false;
    }
    if (!message.retain) return start_unstored(token, message);
    if (mqtt::is_unstored(message)) return distribute(token, message);
    const bool room = message.payload.empty() || host_.may_retain(message, item.from_outbox);
    const bool lasts = item.source && !item.from_outbox && host_.refusals_last(operation.shard);
    operation.disk_full = !room && !item.from_outbox && host_.disk_full(operation.shard);
    // Nobody can be told of the refusal, and connected subscribers need no disk. The old value is
    // removed, or it would follow the newer one (G4, [MQTT-3.3.1-7] of 3.1.1).
    const bool passes = operation.disk_full && message.qos == mqtt::QoS::AtMostOnce;
    if (operation.disk_full) {
        ++not_retained_disk_;
        if (passes) ++not_retained_qos0_;
    } else if (!room && !lasts) {
        ++not_retained_;  // else with the shard's answer
    }
    if (!room && !lasts && !item.from_outbox && !passes) {
        operation.awaited = 1;
        arrived(token, 0, mqtt::ReasonCode::QuotaExceeded);
        return false;
    }
    operation.retaining = true;
    operation.message = item.message.empty() ? flatten(message) : item.message;
    backlog_bytes_[operation.shard.value()] += operation.message.size();
    HeldTopic& held = held_[std::string(message.topic)];
    held.payload = hash64(message.payload);
    held.turn = turn_;
    Retain command;
    command.message = operation.message.text();
    command.source = item.source;
    if (lasts) command.refusal = room || passes ? Retain::Refusal::Lasts : Retain::Refusal::Decided;
    SharedBytes nothing;
    if (!room) {
        // The shard remembers that it had this one: brought again when there is room, it would
        // replace a newer value.
        mqtt::MessageView without;
        without.topic = message.topic;
        nothing = flatten(without);
        command.message = nothing.text();
    }
    const std::string audience = audience_of(operation, message);
    command.audience = audience;
    host_.retain(operation.shard, token, command);
    return true;
}

void Owner::recall(Operation& operation, const Waiting& item, const mqtt::MessageView& message) {
    const bool orders = host_.orders_resends();
    const bool qos1 =
        orders && message.qos == mqtt::QoS::AtLeastOnce && !mutated(RuleMutant::Qos1Unnumbered);
    if (!item.from_outbox && !qos1 && message.qos != mqtt::QoS::ExactlyOnce) return;
    operation.source = item.source;
    operation.overtaken = item.overtaken;
    const bool stored = message.retain && !mqtt::is_unstored(message);
    if (orders && (stored || item.overtaken || item.from_outbox))
        operation.earlier = host_.earlier_write(*item.source, message, stored);
}

// The commit of the write confirms this owner, so the match has all to whom the message is owed.
std::string Owner::audience_of(const Operation& operation, const mqtt::MessageView& message) {
    if (!operation.source || !host_.orders_resends()) return {};
    destinations_.clear();
    (void)host_.match(message.topic, destinations_, operation.from_outbox);
    avoid_live_path(operation);
    return Audience::of(message.qos, destinations_, host_.tenure(operation.shard)).encode();
}

// No filter of repeats lies on that path, and an outbox does not say what it sends again.
void Owner::avoid_live_path(const Operation& operation) {
    if (!operation.from_outbox || !host_.orders_resends()) return;
    for (ShardRoute& route : destinations_.shards)
        route.best_qos = std::max(route.best_qos, mqtt::QoS::AtLeastOnce);
}

void Owner::paged(std::string_view topic) {
    if (host_.may_be_deposed()) shown_.show(shard_of_topic(topic, layout_), hash64(topic));
}

void Owner::narrow(Operation& operation, const mqtt::MessageView& message) {
    if (!operation.earlier) {
        if (message.retain) paged(message.topic);
        // No filter of repeats lies on the live path, and a subscription of QoS 0 is owed nothing.
        // A retained message gets here only if this is its first write.
        if (!operation.overtaken || message.retain) return;
        std::erase_if(destinations_.shards,
                      [&](const ShardRoute& route) { return !is_enqueued(message.qos, route); });
        return;
    }
    const bool first =
        shown_.resend(operation.shard, hash64(message.topic), operation.source->stream);
    if (!operation.earlier->replaced || mutated(RuleMutant::ReplacedToAll)) return;
    if (message.qos == mqtt::QoS::AtMostOnce) return destinations_.clear();
    const Audience& audience = operation.earlier->audience;
    const Tenure tenure = host_.tenure(operation.shard);
    audience.narrow(destinations_, message.qos, tenure.node);
    const bool in_time = first && tenure.term == audience.term.next();
    // An outbox entry has been acknowledged, so it is rather late than lost.
    if (!in_time && !operation.from_outbox && !mutated(RuleMutant::ReplacedUnchecked))
        make_check(*operation.source);
}

bool Owner::start_unstored(uint64_t token, const mqtt::MessageView& message) {
    Operation& operation = *find(token);
    if (operation.job != Job::Write) return distribute(token, message);
    held_[std::string(message.topic)].payload = 0;
    operation.awaited = 1;
    arrived(token, 0, mqtt::ReasonCode::Success);
    return true;
}

bool Owner::match(const mqtt::MessageView& message, bool from_outbox) {
    if (message.stamp == 0 || log_ == nullptr) [[likely]]
        return host_.match(message.topic, destinations_, from_outbox);
    const auto began = std::chrono::steady_clock::now();
    const bool whole = host_.match(message.topic, destinations_, from_outbox);
    metrics_->observe<Metric::Match>(std::chrono::steady_clock::now() - began);
    const uint64_t places = destinations_.shards.size() + destinations_.groups.size() +
                            destinations_.nodes.size() +
                            static_cast<uint64_t>(std::popcount(destinations_.loops));
    metrics_->observe<Metric::RoutingFanout>(places);
    if (log_->debug_enabled()) {
        log_->debug({"message_traced", "message trace"},
                    {{"request_id", std::to_string(message.stamp)},
                     {"action", "route"},
                     {"topic", message.topic},
                     {"destinations", places}});
    }
    return whole;
}

bool Owner::distribute(uint64_t token, const mqtt::MessageView& message) {
    destinations_.clear();
    Operation& operation = *find(token);
    operation.awaited = 1;  // this function, so that no answer ends it early
    if (!host_.owns(operation.shard)) {
        abandon(token);
        return false;
    }
    const bool committed = message.qos != mqtt::QoS::AtMostOnce;
    // Of QoS 0, who the match did not reach before it was cut off goes without.
    if (!match(message, operation.from_outbox)) {
        ++cut_off_;
        if (committed) {
            arrived(token, 0, mqtt::ReasonCode::QuotaExceeded);
            return false;
        }
    }
    avoid_live_path(operation);
    narrow(operation, message);
    if (operation.source && committed && !send_tombstones(token, message)) return true;
    if (to_loops(token, message) && destinations_.replicated())
        to_sessions(token, message, committed);
    arrived(token, 0, mqtt::ReasonCode::Success);
    return false;
}

bool Owner::to_loops(uint64_t token, const mqtt::MessageView& message) {
    Operation& operation = *find(token);
    const OutboxSource* source = operation.source ? &*operation.source : nullptr;
    const bool committed = message.qos != mqtt::QoS::AtMostOnce;
    const bool here = !operation.skip_loops && destinations_.loops != 0;
    const bool repeat = source != nullptr && (here || !committed) && !host_.first_time(*source);
    // A QoS 0 will travels on without its source, so no destination would know it again.
    if (repeat && !committed) return false;
    if (repeat && !operation.from_outbox) {
        ++operation.receivers;  // somebody may have taken it
        if (host_.refuses(*source)) operation.code = mqtt::ReasonCode::QuotaExceeded;
    }
    if (mqtt::is_traced(message)) [[unlikely]]
        report_route(message, here && !repeat ? destinations_.loops : 0, !operation.skip_loops);
    if (here && !repeat) {
        for (uint64_t loops = destinations_.loops; loops != 0; loops &= loops - 1) {
            if (committed) ++operation.awaited;
            host_.to_loop(LoopId(static_cast<uint16_t>(std::countr_zero(loops))),
                          committed ? token : 0, message, source);
        }
    }
    return true;
}

// A deposed owner may have missed a subscriber to whom the earlier message is owed, and a tombstone
// would then lose it. So a round has to confirm this owner first, as it does for an answer (R-1).
bool Owner::send_tombstones(uint64_t token, const mqtt::MessageView& message) {
    Operation& operation = *find(token);
    std::vector<Tombstone> due =
        history_.add(*operation.source, hash64(message.topic), message.qos, destinations_);
    if (mutated(RuleMutant::NoTombstones)) return true;
    const bool confirmed =
        operation.confirmed || !host_.may_be_deposed() || mutated(RuleMutant::TombstoneUnconfirmed);
    if (!due.empty() && !confirmed) {
        operation.tombstones = std::move(due);
        operation.message = flatten(message);
        backlog_bytes_[operation.shard.value()] += operation.message.size();
        held_.try_emplace(std::string(message.topic));
        unconfirmed_[operation.shard].push_back(token);
        return false;
    }
    for (const Tombstone& tombstone : due)
        send_tombstone(operation, tombstone);
    return true;
}

// Nobody waits for its answer, since the next message follows it on the same ordered path. It is an
// ordinary message that reaches no session, so every release takes it.
void Owner::send_tombstone(const Operation& next, const Tombstone& tombstone) {
    const OutboxSource source{next.source->stream, tombstone.number, {}, {}};
    if (tombstone.to.loops) (void)host_.first_time(source);
    mqtt::MessageView empty;
    empty.qos = mqtt::QoS::ExactlyOnce;
    empty.topic = "$";
    const SharedBytes for_shards = flatten(empty);
    for (const ShardId shard : tombstone.to.shards)
        host_.enqueue(shard, 0, {for_shards.text(), source, Restriction()}, next.shard);
    empty.topic = "$#";  // No valid filter matches this.
    const SharedBytes for_nodes = flatten(empty);
    for (const Incarnation node : tombstone.to.nodes)
        (void)host_.to_node(node, 0, for_nodes, &source, next.shard);
}

void Owner::begin_rounds() {
    if (unconfirmed_.empty()) return;
    for (auto& [shard, tokens] : std::exchange(unconfirmed_, {})) {
        const auto done = [this, waiting = std::move(tokens)](bool confirmed) {
            for (const uint64_t token : waiting)
                on_round(token, confirmed);
        };
        if (!host_.begin_round(shard, done)) done(false);
    }
}

void Owner::on_round(uint64_t token, bool confirmed) {
    Operation& operation = *find(token);
    // The topic stays held until a later round succeeds, or follow() drops what waits for it.
    if (!confirmed && !operation.abandoned) return unconfirmed_[operation.shard].push_back(token);
    const SharedBytes kept = std::move(operation.message);
    backlog_bytes_[operation.shard.value()] -= kept.size();
    if (operation.abandoned) return close(token);
    for (const Tombstone& tombstone : operation.tombstones)
        send_tombstone(operation, tombstone);
    operation.confirmed = true;
    const mqtt::MessageView message = unflatten(kept);
    distribute(token, message);
    release_topic(message.topic);
}

void Owner::report_route(const mqtt::MessageView& message, uint64_t loops, bool first) {
    const std::size_t others =
        destinations_.shards.size() + destinations_.groups.size() + destinations_.nodes.size();
    host_.report({.mark = mqtt::trace_mark(message),
                  .routed = first,
                  .reached = first ? 0U : 1U,
                  .destinations =
                      static_cast<uint32_t>(others) + static_cast<uint32_t>(std::popcount(loops))});
}

// Where no loop of this node matches again: shards, groups, other nodes.
void Owner::to_sessions(uint64_t token, const mqtt::MessageView& message, bool committed) {
    Operation& operation = *find(token);
    const OutboxSource* source = operation.source ? &*operation.source : nullptr;
    const ShardId of = operation.shard;
    std::string flat;
    mqtt::encode_message(flat, message);
    const auto refuse = [&](ShardId shard) {
        const bool refused = !operation.from_outbox && !host_.may_enqueue(shard);
        if (refused) operation.code = mqtt::ReasonCode::QuotaExceeded;
        return refused;
    };
    const uint64_t total_bytes = flat.size() * destinations_.shards.size();
    const bool paced = committed && destinations_.shards.size() > 1 && host_.paces(total_bytes);
    SharedBytes shared = paced ? SharedBytes(as_bytes(flat)) : SharedBytes();
    const mqtt::TenantKey tenant = host_.tenant_of(message);
    for (const ShardRoute& route : destinations_.shards) {
        if (!is_enqueued(message.qos, route)) {
            if (host_.to_live(route.shard, token, message)) ++operation.awaited;
            continue;
        }
        if (refuse(route.shard)) continue;
        Enqueue command;
        command.message = flat;
        command.source = operation.source;
        command.tenant = tenant;
        ++operation.awaited;
        if (paced) {
            host_.enqueue_paced(route.shard, token, command, of, {shared, total_bytes});
        } else {
            host_.enqueue(route.shard, token, command, of);
        }
    }
    if (!committed && !destinations_.nodes.empty()) {
        std::string run;
        append_to_run(run, flat);
        for (const Incarnation node : destinations_.nodes)
            host_.pass_on(node, run, of);
    }
    if (destinations_.groups.empty() && destinations_.nodes.empty()) return;
    if (!paced) shared = SharedBytes(as_bytes(flat));
    // A group promises no order through a failover, and with a source it could not be spread.
    const bool once = operation.from_outbox || message.qos == mqtt::QoS::ExactlyOnce;
    for (const GroupRoute& group : destinations_.groups) {
        if (committed && refuse(group.shard)) continue;
        if (committed) ++operation.awaited;
        host_.to_group(group, committed ? token : 0, shared, once ? source : nullptr);
    }
    if (!committed) return;
    for (const Incarnation node : destinations_.nodes) {
        ++operation.awaited;  // before: what a limit drops is answered at once
        if (!host_.to_node(node, token, shared, source, of)) --operation.awaited;
    }
}

void Owner::on_command(uint64_t token, const Answer& answer, bool led_here) {
    Operation* operation = find(token);
    if (operation == nullptr) return;
    if (operation->retaining) {
        operation->retaining = false;
        backlog_bytes_[operation->shard.value()] -= operation->message.size();
        if (answer.code == AnswerCode::StaleSource) operation->abandoned = true;
        if (operation->abandoned) return close(token);  // what it held was dropped with it
        // A later leader may apply the write too, which says nothing of this owner's term (R-1).
        const bool own_term = led_here || mutated(RuleMutant::AnyRetainConfirms);
        const auto* asker = std::get_if<LoopAsker>(&operation->asker);
        if (asker != nullptr && own_term && answer.code == AnswerCode::Applied)
            host_.committed(asker->port, asker->ticket);
        if (const auto* result = std::get_if<RetainResult>(&answer.result)) {
            operation->code = result->code;
            if (!operation->from_outbox && !operation->disk_full &&
                result->code == mqtt::ReasonCode::QuotaExceeded)
                ++not_retained_;
        } else if (answer.code != AnswerCode::Applied && answer.code != AnswerCode::Duplicate) {
            operation->code = mqtt::ReasonCode::QuotaExceeded;
        }
        if (operation->from_outbox && operation->code == mqtt::ReasonCode::QuotaExceeded) {
            ++not_retained_;
            operation->code = mqtt::ReasonCode::Success;
        }
        const SharedBytes kept = std::move(operation->message);
        const mqtt::MessageView message = unflatten(kept);
        // What was written before has been sent on: of QoS 0 it goes to nobody again.
        const bool again =
            answer.code == AnswerCode::Duplicate && message.qos == mqtt::QoS::AtMostOnce;
        if (operation->job == Job::Write && operation->code == mqtt::ReasonCode::Success) {
            operation->awaited = 1;
            return arrived(token, 0, mqtt::ReasonCode::Success);  // the topic stays held
        }
        if (operation->code == mqtt::ReasonCode::Success && !again) {
            if (distribute(token, message)) return;
        } else {
            operation->awaited = 1;
            arrived(token, 0, operation->code);
        }
        release_topic(message.topic);
        return;
    }
    if (answer.code == AnswerCode::StaleSource) return abandon(token);
    const auto* result = std::get_if<EnqueueResult>(&answer.result);
    if (result == nullptr) {
        arrived(token, 0, reason_of(answer.code));
        return;
    }
    operation->hold_ms = std::max(operation->hold_ms, result->hold_ms);
    // To whom it went the first time is not known any more: somebody may have it.
    const bool again = answer.code == AnswerCode::Duplicate || result->repeat;
    arrived(token, again ? 1 : result->queued + result->live_qos0,
            result->rejected > 0 ? mqtt::ReasonCode::QuotaExceeded : mqtt::ReasonCode::Success);
}

void Owner::on_taken(const TakenBatch::Taken& taken) {
    if (Operation* operation = find(taken.ticket)) {
        operation->hold_ms = std::max(operation->hold_ms, taken.hold_ms);
        if (operation->source && taken.code != mqtt::ReasonCode::Success)
            host_.note_refused(*operation->source);
    }
    arrived(taken.ticket, taken.receivers, taken.code);
}

void Owner::on_copied(const TakenBatch::Taken& taken, bool stale) {
    if (stale) return abandon(taken.ticket);
    on_taken(taken);
}

void Owner::abandon(uint64_t token) {
    Operation* operation = find(token);
    if (operation == nullptr) return;
    operation->abandoned = true;
    arrived(token, 0, mqtt::ReasonCode::Success);
}

// Nobody sends these again.
uint64_t Owner::count_unanswered(const std::deque<Waiting>& items) {
    return static_cast<uint64_t>(std::ranges::count_if(items, [](const Waiting& item) {
        const auto* loop = std::get_if<LoopAsker>(&item.asker);
        return loop != nullptr && loop->ticket == 0;
    }));
}

void Owner::follow(ShardId shard) {
    history_.forget(shard);
    shown_.forget(shard);
    for (Operation& operation : operations_) {
        if (operation.open && operation.shard == shard) operation.abandoned = true;
    }
    for (auto at = held_.begin(); at != held_.end();) {
        if (shard_of_topic(at->first, layout_) != shard) {
            ++at;
            continue;
        }
        for (const Waiting& item : at->second.items)
            account_of(item, at->first) -= item.bytes();
        held_count_ -= at->second.items.size();
        host_.count_lost(count_unanswered(at->second.items));
        at = held_.erase(at);
    }
}

void Owner::arrived(uint64_t token, uint32_t receivers, mqtt::ReasonCode code) {
    Operation* operation = find(token);
    if (operation == nullptr) return;
    ASSERT(operation->awaited > 0, "an answer that nobody waits for");
    operation->receivers += receivers;
    if (code != mqtt::ReasonCode::Success) operation->code = code;
    if (--operation->awaited > 0) return;
    finish(*operation);
    close(token);
}

void Owner::finish(Operation& operation) {
    if (operation.abandoned) return;
    // A destination has missed it, and no quota is the cause.
    if (operation.source && is_check(*operation.source) && mqtt::is_failure(operation.code))
        operation.code = mqtt::ReasonCode::ImplementationSpecificError;
    if (operation.untold && mqtt::is_failure(operation.code)) [[unlikely]]
        host_.report({.mark = operation.untold, .code = operation.code});
    if (const auto* loop = std::get_if<LoopAsker>(&operation.asker)) {
        if (operation.job == Job::Receipt) {
            host_.receipt(loop->port, {operation.shard, loop->ticket});
        } else if (loop->ticket != 0) {
            host_.answer(loop->port,
                         {loop->ticket, operation.receivers, operation.code, operation.hold_ms});
        }
    } else {
        // A destination that refuses an outbox entry has dropped it: see DropCounts.
        HandOverDone done = std::get<HandOverDone>(operation.asker);
        done.hold_ms = operation.hold_ms;
        host_.answer(done);
    }
}

bool Owner::will_distribute(std::string_view topic, uint64_t payload) const {
    const auto held = held_.find(topic);
    return held != held_.end() && held->second.turn != turn_ && held->second.payload == payload;
}

void Owner::release_topic(std::string_view topic) {
    const auto held = held_.find(topic);
    if (held == held_.end()) return;
    while (!held->second.items.empty()) {
        const Waiting item = std::move(held->second.items.front());
        held->second.items.pop_front();
        --held_count_;
        account_of(item, topic) -= item.bytes();
        const mqtt::MessageView message = unflatten(item.message);
        // Its stream's retained writes are void, and its client will send both again (G5).
        if (item.from != Incarnation() && host_.fenced(shard_of_topic(topic, layout_), item.from)) {
            const LoopAsker& loop = std::get<LoopAsker>(item.asker);
            host_.answer(loop.port,
                         {loop.ticket, 0, mqtt::ReasonCode::ImplementationSpecificError});
            continue;
        }
        if (start(item, message)) return;  // it holds the topic again
    }
    held_.erase(held);
}

uint64_t Owner::open(Asker asker) {
    uint32_t index = 0;
    if (free_.empty()) {
        index = static_cast<uint32_t>(operations_.size());
        operations_.emplace_back();
    } else {
        index = free_.back();
        free_.pop_back();
    }
    Operation& operation = operations_[index];
    const uint32_t generation = operation.generation;
    operation = Operation{};
    operation.generation = generation;
    operation.open = true;
    operation.asker = std::move(asker);
    // 24 bits of generation and 32 of index: lane tokens keep the top byte for themselves.
    return (static_cast<uint64_t>(generation & 0xFFFFFFU) << 32) | (uint64_t{index} + 1);
}

Owner::Operation* Owner::find(uint64_t token) {
    const uint64_t index = (token & 0xFFFFFFFFU) - 1;
    if (index >= operations_.size()) return nullptr;
    Operation& operation = operations_[index];
    if ((operation.generation & 0xFFFFFFU) != token >> 32) return nullptr;
    return &operation;
}

void Owner::close(uint64_t token) {
    const auto index = static_cast<uint32_t>((token & 0xFFFFFFFFU) - 1);
    ++operations_[index].generation;
    operations_[index].open = false;
    operations_[index].message = {};
    operations_[index].source = {};
    operations_[index].tombstones.clear();
    operations_[index].earlier.reset();
    free_.push_back(index);
}

}  // namespace quorate::cluster
