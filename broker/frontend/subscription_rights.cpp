// SUBSCRIBE under access rules: who may, and who still may when they have changed (G9).
#include <algorithm>
#include <utility>

#include "broker/frontend/job_desk.h"
#include "broker/frontend/limit_events.h"
#include "broker/frontend/session_desk.h"
#include "broker/frontend/subscription_desk.h"
#include "broker/frontend/suspension_desk.h"
#include "cluster/meta/queue_table.h"
#include "proto/base/assert.h"
#include "proto/base/hash.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {

namespace {

// The only trace if the client resumes its session and does not subscribe again.
void log_revoked(const Log& log, const Client& client, std::string_view filter) {
    log.info({"subscription_revoked", "subscription removed: the ACL no longer allows it"},
             {{"client", client.client_id()}, {"filter", filter}});
}

}  // namespace

bool SubscriptionDesk::prepare_member(Client& client, SubscribeEntry& entry) {
    const cluster::QueueTable* const queues = loop_.options.queues.get();
    if (queues == nullptr) return true;
    if (queues->of_group(entry.share_name, entry.filter) == nullptr) {
        if (queues->find(entry.share_name) == nullptr) return true;
        log_limit_on(loop_, client,
                     {"queue_filter_differs",
                      "a worker names a declared queue with another filter, so it forms a second "
                      "group and gets none of the queue's jobs"},
                     "the filter that `quoratectl queue declared` shows");
        return true;
    }
    // A declared queue keeps a message until it is acknowledged, which such a member never does.
    if (entry.qos == mqtt::QoS::AtMostOnce) {
        log_limit_on(
            loop_, client,
            {"queue_member_refused", "subscription refused: a declared queue needs QoS 1 or 2"},
            "the QoS of a queue's members (not configurable)");
        return false;
    }
    // MQTT forbids giving a QoS 2 delivery to a second client [MQTT-4.8.2-5].
    entry.qos = mqtt::QoS::AtLeastOnce;
    jobs_.join(client, hash64(entry.share_name + "/" + entry.filter));
    return true;
}

SubscribeEntry SubscriptionDesk::entry_of(const std::string& whole_filter, mqtt::QoS qos) {
    SubscribeEntry entry;
    entry.qos = qos;
    const auto parsed = mqtt::parse_filter(whole_filter);
    ASSERT(parsed.has_value(), "what was subscribed to is valid");
    entry.filter = parsed->filter;
    entry.share_name = parsed->share_name;
    return entry;
}

const std::map<std::string, mqtt::QoS>& SubscriptionDesk::held_by(const Client& client) const {
    static const std::map<std::string, mqtt::QoS> kNoFilters;
    const auto found = held_.find(client.slot());
    return found != held_.end() ? found->second : kNoFilters;
}

bool SubscriptionDesk::judge(Client& client, Request& request, Slice slice) {
    // Each verdict is kept as it comes, since the first may leave the cache before the last is in.
    for (; request.judged < slice.end; ++request.judged) {
        const std::size_t i = request.judged;
        std::optional<SubscribeEntry> recorded;
        if (request.entries[i].filter.starts_with('$'))
            loop_.note_foreign(client, loop_.own_topic(request.entries[i].filter));
        request.of_history[i] = histories_.claims(client, request.entries[i].filter);
        if (request.of_history[i]) {
            const auto code = histories_.screen(client, request.entries[i], recorded.emplace());
            if (code == mqtt::ReasonCode::NotAuthorized) {
                access_.count_denial(client, true, request.entries[i].filter,
                                     "it is not among the readers of the history");
            }
            if (mqtt::is_failure(code)) {
                request.codes[i] = code;
                continue;
            }
        }
        const SubscribeEntry& entry = recorded ? *recorded : request.entries[i];
        if (access_.asks_hook(client) && access_.awaits_subscription(client, entry)) {
            asking_.insert(client.slot());
            return false;
        }
        const AccessVerdict verdict = access_.may_subscribe(client, entry);
        if (!verdict.allowed) {
            request.codes[i] = mqtt::ReasonCode::NotAuthorized;
            access_.count_denial(client, true, whole_filter(entry.share_name, entry.filter),
                                 access_.denial(client, verdict, entry.filter));
        }
        if (verdict.allowed && !entry.share_name.empty() &&
            !prepare_member(client, request.entries[i])) {
            request.codes[i] = mqtt::ReasonCode::ImplementationSpecificError;
            continue;
        }
        if (verdict.allowed) access_.on_subscribed(client, request.entries[i], &entry);
        request.partly[i] = verdict.partly;
        client.subscriptions.partly = client.subscriptions.partly || verdict.partly;
    }
    loop_.look_at_time();
    return true;
}

void SubscriptionDesk::on_cleared(const Client& client) {
    if (asking_.erase(client.slot()) == 0) return;
    for (const uint64_t id : backlog_.at(client.slot()))
        requests_.at(id).since = loop_.now;
    plan_work();
}

void SubscriptionDesk::resumed(Client& client, const cluster::AttachResult& session) {
    for (const cluster::HeldSubscription& each : session.subscriptions) {
        held_[client.slot()].emplace(each.filter, each.qos);
        if (const auto group = cluster::shared_group_of(each.filter))
            jobs_.join(client, hash64(*group));
        if (access_.asks_hook(client))
            access_.on_subscribed(client, entry_of(std::string(each.filter), each.qos), nullptr);
    }
    if (session.suspensions) suspensions_.resumed(client, *session.suspensions);
    grants_.resumed(client, session);
    (void)begin_review(client, false);
}

std::vector<std::string> SubscriptionDesk::groups_of(const Client& client) const {
    std::vector<std::string> groups;
    for (const Client::SharedMembership& member : client.memberships())
        groups.push_back(member.filter);
    const auto held = held_.find(client.slot());
    if (held == held_.end()) return groups;
    for (auto at = held->second.lower_bound("$share/");
         at != held->second.end() && at->first.starts_with("$share/"); ++at) {
        groups.push_back(at->first);
    }
    return groups;
}

void SubscriptionDesk::look_again(Client& client) {
    if (!begin_review(client, true) || !histories_.still_allowed(client)) tell_revoked(client);
}

std::size_t SubscriptionDesk::count_of(const Client& client) const {
    const auto held = held_.find(client.slot());
    return client.subscriptions.filters.size() + (held != held_.end() ? held->second.size() : 0) +
           client.memberships().size();
}

void SubscriptionDesk::tell_revoked(Client& client) {
    client.channel().disconnect(mqtt::ReasonCode::NotAuthorized,
                                "the ACL no longer allows a subscription");
    loop_.after_event(client);
}

bool SubscriptionDesk::begin_review(Client& client, bool tell) {
    if (!client.session.durable) {
        if (grants_.groups_are_behind(client)) tell_window(client);
    } else if (!held_by(client).empty()) {
        grants_.review(client);
    }
    const bool outside = loop_.options.tenants != nullptr && client.tenant() == nullptr;
    if (client.session.durable && access_.free(client) && !outside) return true;
    Review review{client.subscriptions.filters, 0, tell, false};
    if (const auto earlier = reviews_.extract(client.slot())) {
        review.revoked = earlier.mapped().revoked && earlier.mapped().tell;
    }
    for (const auto& membership : client.memberships())
        review.filters.push_back(membership.filter);
    if (const auto held = held_.find(client.slot()); held != held_.end()) {
        for (const auto& [filter, qos] : held->second)
            review.filters.push_back(filter);
    }
    const bool was_partly = client.subscriptions.partly;
    client.subscriptions.partly = false;
    if (review_slice(client, review)) return !review.revoked;
    client.subscriptions.partly = client.subscriptions.partly || was_partly;
    reviews_.emplace(client.slot(), std::move(review));
    plan_work();
    return true;
}

void SubscriptionDesk::work_on_review() {
    auto next = reviews_.extract(reviews_.begin());
    Client* client = loop_.client(next.key());
    if (client == nullptr) return;
    if (!review_slice(*client, next.mapped())) {
        reviews_.insert(std::move(next));
    } else if (next.mapped().revoked && next.mapped().tell) {
        tell_revoked(*client);
    }
}

bool SubscriptionDesk::review_slice(Client& client, Review& review) {
    const std::span<const std::string> all(review.filters);
    const std::size_t end =
        slice_end(review.done, all.size(), [all](std::size_t i) { return all[i].size(); });
    const auto slice = all.subspan(review.done, end - review.done);
    const bool kept =
        client.session.durable ? review_held(client, slice) : review_local(client, slice);
    review.revoked = review.revoked || !kept;
    review.done = end;
    return end == all.size();
}

bool SubscriptionDesk::review_local(Client& client, std::span<const std::string> filters) {
    bool kept = true;
    for (const std::string& filter : filters) {
        SubscribeEntry entry = entry_of(filter, mqtt::QoS::AtMostOnce);
        const LocalSubscriber* found = nullptr;
        if (entry.share_name.empty()) {
            found = local_.find(filter, client.slot());
            if (found == nullptr) continue;
            entry.qos = found->qos;
        } else {
            const auto& memberships = client.extras().memberships;
            const auto member =
                std::ranges::find(memberships, filter, &Client::SharedMembership::filter);
            if (member == memberships.end()) continue;
            entry.qos = member->qos;
        }
        const AccessVerdict verdict = access_.may_subscribe(client, entry);
        client.subscriptions.partly = client.subscriptions.partly || verdict.partly;
        if (!verdict.allowed) {
            log_revoked(loop_.log, client, filter);
            unsubscribe_one(client, entry);
            kept = false;
        } else if (found != nullptr && verdict.partly != found->partly) {
            LocalSubscriber changed = *found;
            changed.partly = verdict.partly;
            local_.add(filter, changed);
        }
    }
    return kept;
}

// The truth is in the session's shard; what it holds was told at CONNECT and with each SUBACK.
// Until it has ended them, and if its lane has no room for that, their messages are denied one by
// one.
bool SubscriptionDesk::review_held(Client& client, std::span<const std::string> filters) {
    const auto known = held_.find(client.slot());
    if (known == held_.end()) return true;
    auto& held = known->second;
    cluster::Unsubscribe body;
    body.session = client.session.id;
    body.epoch = client.session.epoch;
    for (const std::string& filter : filters) {
        const auto found = held.find(filter);
        if (found == held.end()) continue;
        if (!access_.may_subscribe(client, entry_of(filter, found->second)).allowed &&
            !suspensions_.suspend(client, filter, found->second)) {
            body.filters.push_back(filter);
        }
    }
    if (body.filters.empty()) return true;
    sessions_.flush_acks(client);
    if (loop_.port->command(client.session.shard, next_token(), body)) {
        for (const std::string_view filter : body.filters) {
            log_revoked(loop_.log, client, filter);
            held.erase(std::string(filter));
        }
    }
    return false;
}

void SubscriptionDesk::note_held(Client& client, const Request& request) {
    auto& held = held_[client.slot()];
    for (std::size_t i = 0; i < request.entries.size(); ++i) {
        if (mqtt::is_failure(request.codes[i])) continue;
        const SubscribeEntry& entry = request.entries[i];
        std::string filter = whole_filter(entry.share_name, entry.filter);
        if (request.subscribe) {
            held.insert_or_assign(std::move(filter), entry.qos);
        } else {
            held.erase(filter);
        }
    }
    suspensions_.on_subscriptions_changed(client);
    // It was on its way to the shard when the rules changed.
    if (request.subscribe && request.rules != access_.rules_version()) {
        look_again(client);
    }
}

}  // namespace quorate::broker
