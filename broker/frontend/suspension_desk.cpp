#include "broker/frontend/suspension_desk.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "broker/frontend/front_end.h"
#include "broker/frontend/limit_events.h"

namespace quorate::broker {
namespace {

constexpr LoopTime kCheckRightsEvery{1'000};
// A release that was refused is tried again after this long, or as soon as the queue has moved.
constexpr LoopTime kRepeatReleaseAfter{2'000};
constexpr std::size_t kWatchesATick = 2048;
// These bound Suspensions::bytes() for allowed and for suspended filters, as kBytesMax does for
// topics. A filter that is not listed as allowed waits while a suspended one matches its topics.
constexpr std::size_t kAllowedFilterBytesMax = cluster::Suspensions::kBytesMax;
constexpr std::size_t kSuspendedFilterBytesMax = 2 * cluster::Suspensions::kBytesMax;

}  // namespace

// A connector has a definition instead of rights, and a history would go on recording.
bool SuspensionDesk::applies_to(const Client& client) const {
    return client.session.durable && client.session.attached && !client.lifecycle.closed &&
           client.internal_transport() == nullptr && loop_.options.suspend_for > LoopTime(0) &&
           loop_.port->has(cluster::Feature::KeptMessages);
}

SuspensionDesk::Watch& SuspensionDesk::watch_of(const Client& client) {
    const auto [entry, is_new] = watches_.try_emplace(client.slot());
    if (is_new) {
        entry->second.checked_at = loop_.now;
        list_allowed(client, entry->second);
    }
    return entry->second;
}

// A suspension outlasts an UNSUBSCRIBE, since a narrower filter may yet want its messages.
void SuspensionDesk::list_allowed(const Client& client, Watch& watch) {
    cluster::Suspensions::Rights& filters = watch.wanted.filters;
    std::erase_if(filters, [](const auto& each) { return each.second.state == State::Allowed; });
    constexpr std::size_t kEntryBytes = 64;
    std::size_t bytes = 0;
    for (const auto& [filter, qos] : front_end_.subscriptions().held_by(client)) {
        bytes += filter.size() + kEntryBytes;
        if (bytes > kAllowedFilterBytesMax) break;
        filters.try_emplace(filter).first->second.qos = qos;
    }
    watch.changed();
}

void SuspensionDesk::resumed(Client& client, const cluster::Suspensions& stored) {
    if (client.lifecycle.closed) return;
    Watch& watch = watches_[client.slot()];
    watch.told = stored;
    watch.told.shift(loop_.now.count());
    // Nobody has checked while the client was away, so a denial now may be a new mistake. It gets a
    // little time, unless the client has used that to stay suspended for very long.
    constexpr int kLongestSuspensions = 24;
    const LoopTime most = loop_.options.suspend_for;
    const LoopTime grace = std::min<LoopTime>(most / 2, std::chrono::minutes(5));
    for (cluster::Suspensions::Rights* rights : {&watch.told.filters, &watch.told.topics}) {
        for (auto& [name, right] : *rights) {
            if (right.state == State::Suspended &&
                loop_.now - LoopTime(right.since_ms) < kLongestSuspensions * most)
                right.since_ms = std::max(right.since_ms, (loop_.now - most + grace).count());
        }
    }
    watch.wanted = watch.told;
    list_allowed(client, watch);
    check(client, watch);
}

void SuspensionDesk::on_subscriptions_changed(Client& client) {
    if (!watches(client)) return;
    Watch& watch = watches_.at(client.slot());
    list_allowed(client, watch);
    check(client, watch);
    tell(client, watch);
}

void SuspensionDesk::begin(Client& client, bool of_topic, std::string_view name, mqtt::QoS qos) {
    Watch& watch = watch_of(client);
    const std::size_t most = of_topic ? cluster::Suspensions::kBytesMax : kSuspendedFilterBytesMax;
    if (watch.wanted.bytes() + name.size() > most) {
        return log_limit_on(
            loop_, client,
            {"suspension_limit", "denied messages dropped: too many filters or topics are denied"},
            "suspensions of one session (not configurable)");
    }
    (of_topic ? watch.wanted.topics : watch.wanted.filters)
        .insert_or_assign(std::string(name), Right{State::Suspended, qos, loop_.now.count()});
    watch.changed();
    loop_.log_limit(
        {.message = {"subscription_suspended",
                     "subscription suspended: its right is lost; its messages are kept"},
         .client = client.client_id(),
         .option = "auth.suspend_for",
         .detail = name});
}

bool SuspensionDesk::suspend(Client& client, const std::string& filter, mqtt::QoS qos) {
    if (!applies_to(client)) return false;
    Watch& watch = watch_of(client);
    if (watch.wanted.state_of(filter) == State::Allowed) begin(client, false, filter, qos);
    return watch.wanted.state_of(filter) == State::Suspended ||
           watch.told.state_of(filter) == State::Suspended;
}

bool SuspensionDesk::withholds(const Client& client, std::string_view topic) const {
    return watches(client) && watches_.at(client.slot()).wanted.withholds(topic);
}

SuspensionDesk::Verdict SuspensionDesk::judge(Client& client, std::string_view topic, bool stays) {
    if (!watches(client)) [[likely]]
        return Verdict::Passes;
    Watch& watch = watches_.at(client.slot());
    if (stays) return watch.wanted.withholds(topic) ? Verdict::Kept : Verdict::Passes;
    if (watch.proposed || !widen(client, watch)) {
        watch.stalled = true;
        return Verdict::Waits;
    }
    return watch.told.withholds(topic) ? Verdict::Kept : Verdict::Passes;
}

SuspensionDesk::Verdict SuspensionDesk::judge_denied(Client& client, std::string_view topic,
                                                     bool stays) {
    if (!applies_to(client)) return Verdict::Passes;
    AccessDesk& access = front_end_.access();
    const auto wanted = [&]() -> const cluster::Suspensions& {
        static const cluster::Suspensions kNothing;
        return watches(client) ? watches_.at(client.slot()).wanted : kNothing;
    };
    bool matched = false;
    bool own = false;    // A subscription that is not shared matches.
    bool exact = false;  // One names only this topic.
    for (const auto& [filter, qos] : front_end_.subscriptions().held_by(client)) {
        if (!cluster::Suspensions::matches(filter, topic)) continue;
        const SubscribeEntry entry = SubscriptionDesk::entry_of(filter, qos);
        matched = true;
        own = own || entry.share_name.empty();
        exact = exact || filter == topic;
        if (wanted().state_of(filter) != State::Allowed) continue;
        const Clearance right = access.right_despite_denial(client, entry, topic);
        if (right == Clearance::Unknown) return Verdict::Waits;
        if (right == Clearance::Denied) begin(client, false, filter, qos);
    }
    // What matches no subscription is a command, or was queued for one that has ended.
    const bool had_right = !matched || exact || (own && access.was_allowed(client, topic));
    if (had_right && !wanted().withholds(topic) && !wanted().has_lapsed(topic) &&
        access.right_to_topic(client, topic) == Clearance::Denied) {
        begin(client, true, topic, mqtt::QoS::AtMostOnce);
    }
    return judge(client, topic, stays);
}

bool SuspensionDesk::check_one(const Client& client, Watch& watch, bool of_topic,
                               const std::string& name, Right& right) {
    if (right.state == State::Allowed) return false;
    AccessDesk& access = front_end_.access();
    const bool held = front_end_.subscriptions().held_by(client).contains(name);
    const Clearance now =
        of_topic ? access.right_to_topic(client, name)
                 : access.right_to(client, SubscriptionDesk::entry_of(name, right.qos), true);
    const LoopTime lost_for = loop_.now - LoopTime(right.since_ms);
    if (now == Clearance::Allowed) {
        if (right.state == State::Suspended) {
            loop_.log.info({"subscription_resumed", "subscription resumed: its right has returned"},
                           {{"client", client.client_id()}, {"filter", name}});
        }
        right.state = State::Allowed;
        watch.changed();
        return of_topic || !held;
    }
    if (right.state == State::Lapsed) {
        // A lapse is remembered so that it does not begin anew, which takes a subscription.
        const bool told = watch.in_step && lost_for >= 2 * loop_.options.suspend_for;
        if (told && !held) watch.changed();
        return told && !held;
    }
    if (now == Clearance::Denied && lost_for >= loop_.options.suspend_for) {
        loop_.log_limit({.message = {"subscription_lapsed",
                                     "suspended messages dropped: their right has not returned"},
                         .client = client.client_id(),
                         .option = "auth.suspend_for",
                         .detail = name});
        right.state = State::Lapsed;
        watch.changed();
    }
    return false;
}

void SuspensionDesk::check(Client& client, Watch& watch) {
    watch.checked_at = loop_.now;
    for (const bool of_topic : {false, true}) {
        cluster::Suspensions::Rights& rights =
            of_topic ? watch.wanted.topics : watch.wanted.filters;
        for (auto at = rights.begin(); at != rights.end();) {
            const bool ends = check_one(client, watch, of_topic, at->first, at->second);
            at = ends ? rights.erase(at) : std::next(at);
        }
    }
    // Messages that the channel has parked may be free now.
    watch.stalled = watch.stalled || !watch.in_step;
}

bool SuspensionDesk::widen(Client& client, Watch& watch) {
    if (watch.widened) return true;
    cluster::Suspensions step = watch.told.widened(watch.wanted);
    if (step != watch.told &&
        !front_end_.sessions().send_suspend(client, cluster::SuspendChange::Widen, step))
        return false;
    watch.told = std::move(step);
    watch.widened = true;
    return true;
}

void SuspensionDesk::tell(Client& client, Watch& watch) {
    if (watch.in_step || watch.proposed || !widen(client, watch)) return;
    watch.in_step = watch.told == watch.wanted;
    const bool in_vain = watch.refused_before == client.channel().next_number() &&
                         loop_.now - watch.refused_at < kRepeatReleaseAfter;
    if (watch.in_step || in_vain) return;
    // What is allowed again leaves first, so that a lapse cannot take it along.
    cluster::Suspensions step = watch.told.restored(watch.wanted);
    watch.lapses = step == watch.told;
    if (watch.lapses) step = watch.wanted;
    const auto change =
        watch.lapses ? cluster::SuspendChange::Lapse : cluster::SuspendChange::Restore;
    if (front_end_.sessions().send_suspend(client, change, step)) watch.proposed = std::move(step);
}

void SuspensionDesk::on_answer(Client& client, bool applied) {
    if (!watches(client) || !watches_.at(client.slot()).proposed) return;
    Watch& watch = watches_.at(client.slot());
    watch.refused_at = loop_.now;
    watch.refused_before = applied ? std::nullopt : std::optional(client.channel().next_number());
    if (applied) watch.told = std::move(*watch.proposed);
    watch.proposed.reset();
    watch.changed();
    front_end_.sessions().on_cleared(client);
    // That removes a subscription which the rules do not allow.
    if (applied && watch.lapses) front_end_.subscriptions().look_again(client);
}

void SuspensionDesk::tick() {
    if (watches_.empty()) return;
    // The slots come first, because a client may end while it is resumed.
    std::vector<uint32_t> slots;
    auto at = watches_.lower_bound(next_slot_);
    for (; at != watches_.end() && slots.size() < kWatchesATick; ++at)
        slots.push_back(at->first);
    next_slot_ = at != watches_.end() ? at->first : 0;
    for (const uint32_t slot : slots) {
        Client* const client = loop_.client(slot);
        if (client == nullptr || !watches(*client) || !client->session.attached ||
            client->lifecycle.closed)
            continue;
        Watch& watch = watches_.at(slot);
        if (watch.checked_at <= loop_.channels.rights_changed ||
            loop_.now - watch.checked_at >= kCheckRightsEvery)
            check(*client, watch);
        tell(*client, watch);
        if (watch.proposed) continue;
        const bool stalled = std::exchange(watch.stalled, false);
        if (watch.in_step && watch.told.empty()) watches_.erase(slot);
        if (!stalled) continue;
        client->channel().on_cleared(loop_.now);
        front_end_.sessions().on_cleared(*client);
        loop_.after_event(*client);
    }
}

}  // namespace quorate::broker
