#include "broker/connector/bridge/core/retained_sync.h"

#include <algorithm>
#include <utility>

#include "broker/connector/bridge/core/mutants.h"
#include "proto/base/hash.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker::connector::bridge {
namespace {

constexpr uint64_t kSyncFences = uint64_t{1} << 60U;
constexpr std::size_t kHeardMax = 250'000;
constexpr Time kImportRound{500};
// For a remote that is never silent for a round trip.
constexpr Time kImportEndsAfter{60'000};
constexpr Time kValuesRound{1000};
// The session does not say when a replay has ended.
constexpr Time kReplayEndsAfter{10'000};
constexpr Time kRestoreEndsAfter{60'000};

// Where a topic stands for no state, its retained messages would only be repeated events.
std::vector<Rule> replayed_rules(const Options& options) {
    if (options.iot_hub || !options.limits.retain) return {};
    std::vector<Rule> rules = distinct_filters(options.out);
    std::erase_if(rules, [&](const Rule& rule) {
        return !rule.retained || (options.limits.basic_ingest && is_basic_ingest(there(rule)));
    });
    return rules;
}

// A retained message may be what makes the remote disconnect.
Time replay_delay(unsigned broken) {
    return broken < 2 ? Time(0) : Time(5000) * (1U << std::min(broken - 2, 10U));
}

}  // namespace

RetainedSync::RetainedSync(Parts& parts, Outbound& outbound, const Inbound& inbound,
                           Subscriber& subscriber)
    : parts_(parts),
      outbound_(outbound),
      inbound_(inbound),
      subscriber_(subscriber),
      values_(outbound),
      replayed_(replayed_rules(parts.options)),
      imports_(!parts.options.iot_hub && std::ranges::any_of(parts.options.in, &Rule::retained)),
      two_way_(may_echo(parts.options)),
      stale_(parts.session.info().marked),
      marked_(stale_) {}

void RetainedSync::on_delivered(Time now, Message message) {
    const bool draining = phase_ == Phase::Draining || phase_ == Phase::Fencing;
    if (draining && message.number != 0) {
        ++backlog_messages_;
        backlog_bytes_ += message.bytes() + 64;
    }
    const Outbound::Admit admitted = admit(now, message);
    const mqtt::Message& content = message.content;
    const bool state = content.retain && admitted == Outbound::Admit::Unless &&
                       !parts_.via.has_entered(content.forward) &&
                       std::ranges::any_of(replayed_, [&](const Rule& rule) {
                           return mqtt::filter_matches(rule.filter, content.topic);
                       });
    if (!state) return outbound_.on_delivered(now, std::move(message), admitted);
    changed_ = changed_ || draining;
    values_.forget(content.topic);
    if (message.number == 0) {
        has_qos0_ = true;
        if (!outbound_.has_live_room(message)) stale_ = true;
        update_mark();
        const bool needed = (two_way_ || content.payload.empty()) && remote_retains_;
        if (needed && !mutated(Mutant::LiveValueForgotten) && values_.keep(now, message)) return;
    }
    outbound_.on_delivered(now, std::move(message));
}

// Without No Local the session also delivers what the bridge itself has published.
Outbound::Admit RetainedSync::admit(Time now, const Message& message) {
    const mqtt::Message& content = message.content;
    const Options& options = parts_.options;
    if (content.publisher == parts_.session.info().publisher &&
        (content.topic == options.dead_letter || content.topic == options.local_state_topic))
        return Outbound::Admit::Never;
    if (!restoring_ || !content.retain || !parts_.via.has_entered(content.forward) ||
        heard_.contains(hash64(content.topic)))
        return Outbound::Admit::Unless;
    finish_at_ = now + kRestoreEndsAfter;
    return Outbound::Admit::Back;
}

void RetainedSync::on_fenced(uint64_t token) {
    if (token == kSyncFences + fences_) fenced_ = true;
}

void RetainedSync::on_inbound(Time now, const mqtt::Message* message) {
    import_ping_ = 0;
    if (message == nullptr || !message->retain) return;
    if (message->qos == mqtt::QoS::AtMostOnce && imports_) has_qos0_ = true;
    if (!two_way_ || phase_ == Phase::Idle) return;
    if (heard_.size() == kHeardMax) {
        lost_ = restoring_ = false;  // an echo could no longer be told from a replayed message
    } else if (heard_.insert(hash64(message->topic)).second) {
        heard_at_ = now;
    }
}

void RetainedSync::on_connected(Time now, bool session_present, bool remote_retains) {
    // New subscriptions bring the retained messages by themselves.
    const bool is_new =
        std::exchange(first_, false) && parts_.session.info().is_new && !session_present;
    lost_ = lost_ || (!session_present && !is_new);
    stale_ = stale_ || lost_ || (outage_ && !is_new) || (has_qos0_ && closed_);
    outage_ = false;
    remote_retains_ = remote_retains;
    session_present_ = session_present;
    // Without a session the remote drops what it would send while the subscriptions wait.
    holds_ = two_way_ && !is_new && (session_present || changed_) &&
             !mutated(Mutant::SubscribeBeforeBacklog);
    renews_ = two_way_ && !is_new && !mutated(Mutant::SubscribeBeforeBacklog);
    hold_until_ = now + parts_.options.timeout;
    replay_at_ = now + replay_delay(broken_replays_);
    subscriber_.ask_for_retained(stale_ && session_present && !two_way_);
    values_.on_connected();
    drain();
    update_mark();
}

void RetainedSync::on_closed(bool accepted) {
    closed_ = true;
    if (!accepted) {
        outage_ = true;
        broken_replays_ = 0;
    } else if (phase_ == Phase::Replaying) {
        ++broken_replays_;
    }
    phase_ = Phase::Draining;
    restoring_ = false;
    heard_ = {};
    import_ping_ = values_ping_ = 0;
    values_.on_closed();
    update_mark();
}

Time RetainedSync::work(Time now) {
    Time until = kNever;
    for (Phase before = phase_;; before = phase_) {
        until = step(now);
        if (phase_ == before) break;
    }
    update_mark();
    return std::min({until, hold(now), confirm_values(now)});
}

Time RetainedSync::step(Time now) {
    switch (phase_) {
        case Phase::Draining:
            if (outbound_.first_unsettled() <= drain_to_) break;
            phase_ = Phase::Fencing;
            fenced_ = false;
            parts_.session.fence(kSyncFences + ++fences_);
            break;
        case Phase::Fencing:
            if (!fenced_) break;
            if (outbound_.first_unwritten() <= outbound_.position()) {
                drain();
            } else if (holds_ || subscriber_.done()) {
                on_caught_up();
            }
            break;
        case Phase::Subscribing:
            if (!subscriber_.done()) return subscriber_.due();
            heard_at_ = now;
            import_ping_at_ = now + kImportRound;
            phase_ = !stale_ ? Phase::Idle : two_way_ ? Phase::Importing : Phase::Due;
            break;
        case Phase::Importing:
            return await_import(now);
        case Phase::Due:
            if (now < replay_at_) return replay_at_;
            replay(now);
            break;
        case Phase::Replaying:
            if (stale_) {
                drain();
            } else if (now < finish_at_) {
                return finish_at_;
            } else if (outbound_.first_unwritten() > outbound_.position()) {
                finish();
            }
            break;
        case Phase::Idle:
            if (stale_) drain();
            break;
    }
    return kNever;
}

// A remote that takes nothing must not keep a new filter of `in` waiting.
Time RetainedSync::hold(Time now) {
    if (!holds_) return kNever;
    if (std::exchange(confirmed_, outbound_.confirmed()) != outbound_.confirmed() &&
        session_present_)
        hold_until_ = now + parts_.options.timeout;
    holds_ = now < hold_until_;
    return hold_until_;
}

void RetainedSync::drain() {
    phase_ = Phase::Draining;
    drain_to_ = outbound_.position();
}

void RetainedSync::on_caught_up() {
    const Options& options = parts_.options;
    // The queue may have been full, and does not tell what it has dropped.
    if (backlog_messages_ > options.queue_messages / 2 || backlog_bytes_ > options.queue_bytes / 2)
        stale_ = true;
    backlog_messages_ = backlog_bytes_ = 0;
    const bool changed = std::exchange(changed_, false);
    const bool renews = std::exchange(renews_, false);
    if (std::exchange(holds_, false)) {
        subscriber_.ask_for_retained(stale_);
    } else if (renews && (changed || (stale_ && session_present_))) {
        subscriber_.ask_for_retained(true);
        subscriber_.subscribe_again();
    }
    phase_ = Phase::Subscribing;
}

// The remote has sent everything if it answers a PINGREQ with no message before it, although all
// its earlier ones were acknowledged.
Time RetainedSync::await_import(Time now) {
    const bool silent = import_ping_ != 0 && parts_.pongs >= import_ping_;
    if (silent || now >= heard_at_ + kImportEndsAfter || mutated(Mutant::ReplayBeforeImport)) {
        import_ping_ = 0;
        phase_ = Phase::Due;
        return kNever;
    }
    if (now < import_ping_at_) return import_ping_at_;
    if (import_ping_ == 0 && inbound_.idle()) {
        import_ping_ = parts_.send_ping();
        import_ping_at_ = now + kImportRound;
        return import_ping_at_;
    }
    return heard_at_ + kImportEndsAfter;
}

void RetainedSync::replay(Time now) {
    const Options& options = parts_.options;
    stale_ = false;
    // What the remote has sent here goes back if it did not come again, so it must have been asked.
    restoring_ = lost_ && two_way_ && options.via && heard_.size() < kHeardMax &&
                 std::ranges::all_of(options.in, &Rule::retained);
    finish_at_ = now + (restoring_ ? kRestoreEndsAfter : kReplayEndsAfter);
    phase_ = Phase::Replaying;
    if (!restoring_) lost_ = false;
    if (!remote_retains_ || mutated(Mutant::NoReplay)) return;
    without_no_local_ = restoring_;
    for (const Rule& rule : replayed_)
        parts_.session.resubscribe({rule.filter, true, restoring_});
}

void RetainedSync::finish() {
    phase_ = Phase::Idle;
    lost_ = restoring_ = false;
    broken_replays_ = 0;
    heard_ = {};
    if (!std::exchange(without_no_local_, false)) return;
    for (const Rule& rule : replayed_)
        parts_.session.resubscribe({rule.filter, false, false});
}

Time RetainedSync::confirm_values(Time now) {
    if (values_ping_ != 0 && parts_.pongs < values_ping_) return kNever;
    if (std::exchange(values_ping_, 0) != 0) values_.confirm(values_before_);
    if (values_.empty()) return kNever;
    if (now < values_ping_at_) return values_ping_at_;
    values_before_ = outbound_.first_unwritten();
    values_ping_ = parts_.send_ping();
    values_ping_at_ = now + kValuesRound;
    return kNever;
}

// A later holder cannot know what this one has missed, nor what QoS 0 came between the two.
void RetainedSync::update_mark() {
    const bool is_new = first_ && parts_.session.info().is_new;
    const bool wanted = (imports_ || !replayed_.empty()) &&
                        (stale_ || has_qos0_ || (outage_ && !is_new) || phase_ == Phase::Replaying);
    if (mutated(Mutant::NoMark) || std::exchange(marked_, wanted) == wanted) return;
    parts_.session.mark(wanted);
}

}  // namespace quorate::broker::connector::bridge
