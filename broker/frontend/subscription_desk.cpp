// Long, because SUBSCRIBE, UNSUBSCRIBE and what takes them back share their requests.
#include "broker/frontend/subscription_desk.h"

#include <algorithm>
#include <utility>

#include "broker/frontend/connection_log.h"
#include "broker/frontend/event_notices.h"
#include "broker/frontend/job_desk.h"
#include "broker/frontend/limit_events.h"
#include "broker/frontend/outcome_tracer.h"
#include "broker/frontend/retained_desk.h"
#include "broker/frontend/session_desk.h"
#include "broker/frontend/suspension_desk.h"
#include "broker/frontend/sys_topic_handler.h"
#include "cluster/meta/queue_table.h"
#include "proto/base/hash.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

mqtt::ReasonCode granted(mqtt::QoS qos) {
    return static_cast<mqtt::ReasonCode>(qos);
}

mqtt::ReasonCode history_code(const SubscribeEntry& entry, mqtt::ReasonCode code) {
    return mqtt::is_failure(code) ? code : granted(HistoryReplayer::granted_qos(entry));
}

// A filter that begins with wildcards looks at every retained message there is.
bool scan_allowed(std::string_view filter, uint32_t levels_min) {
    const std::size_t wildcard = filter.find_first_of("+#");
    if (wildcard == std::string_view::npos) return true;
    return std::ranges::count(filter.substr(0, wildcard), '/') >= std::ptrdiff_t{levels_min};
}

bool applied(cluster::AnswerCode code) {
    return code == cluster::AnswerCode::Applied || code == cluster::AnswerCode::Duplicate;
}

// Returns the queue that allows EMQX's `$q/FILTER`. If several do, it is the first by name.
const cluster::QueueRecord* queue_by_filter(const cluster::QueueTable& queues, const Client& client,
                                            std::string_view filter) {
    const auto fits = [filter](const cluster::QueueRecord& each) {
        return each.emqx && each.filter == filter;
    };
    if (const mqtt::Mount* const tenant = client.tenant()) {
        const auto own = queues.of_tenant(tenant->tenant());
        const auto found = std::ranges::find_if(own, fits);
        return found != own.end() ? &*found : nullptr;
    }
    const auto found = std::ranges::find_if(queues.all(), [&](const cluster::QueueRecord& each) {
        return fits(each) && mqtt::tenant_of_share_name(each.name).empty();
    });
    return found != queues.all().end() ? &*found : nullptr;
}

// Turns EMQX's `$queue/NAME`, `$queue/NAME/FILTER` and `$q/FILTER` into the `$share/` form of a
// queue that allows them. It comes first, so rights and sessions know only that form.
template <typename Entry>
void resolve_queue_alias(const LoopContext& loop, const Client& client, Entry& entry) {
    constexpr std::string_view kByFilter = "$q/";
    if (loop.options.queues == nullptr) return;
    const mqtt::Mount* const mount = client.mount();
    const auto own = [mount](std::string_view stored) {
        return mount != nullptr ? mount->own_topic(stored) : stored;
    };
    const auto stored_name = [mount](std::string_view name) {
        return mount != nullptr ? mount->share_name(name) : std::string(name);
    };
    const std::string_view written = own(entry.filter);
    if (entry.share_name.empty() && written.starts_with(kByFilter)) {
        const std::string_view rest = written.substr(kByFilter.size());
        const std::string filter = mount != nullptr ? mount->topic(rest) : std::string(rest);
        const auto* const found = queue_by_filter(*loop.options.queues, client, filter);
        if (found == nullptr) return;
        entry.share_name = found->name;
        entry.filter = filter;
        return;
    }
    if (entry.share_name.empty() || entry.share_name != stored_name("$queue")) return;
    const std::string_view name = written.substr(0, written.find('/'));
    const cluster::QueueRecord* const queue = loop.options.queues->find(stored_name(name));
    if (queue == nullptr || !queue->emqx || own(queue->filter).empty()) return;
    if (written != name && written.substr(name.size() + 1) != own(queue->filter)) return;
    entry.share_name = queue->name;
    entry.filter = queue->filter;
}

void log_lane_full(LoopContext& loop, Client& client) {
    log_limit_on(loop, client,
                 {"subscription_shard_busy", "subscription not changed: its shard is too busy"},
                 "unanswered commands for one shard (not configurable)");
}

}  // namespace

std::string SubscriptionDesk::whole_filter(const std::string& share_name,
                                           const std::string& filter) {
    return share_name.empty() ? filter : "$share/" + share_name + "/" + filter;
}

uint64_t SubscriptionDesk::next_token() {
    const uint64_t token = next_token_;
    next_token_ += 2;
    return token;
}

bool SubscriptionDesk::subscribed(const Client& client, const std::string& filter) {
    // The tree searches the subscribers of the filter, which may be many more than a few filters.
    constexpr std::size_t kFewFilters = 32;
    if (client.subscriptions.filters.size() > kFewFilters)
        return local_.find(filter, client.slot()) != nullptr;
    return std::ranges::find(client.subscriptions.filters, filter) !=
           client.subscriptions.filters.end();
}

template <typename Entry>
SubscriptionDesk::Request& SubscriptionDesk::open(uint64_t id, const Client& client,
                                                  PacketId packet_id,
                                                  const std::vector<Entry>& entries) {
    Naming& naming = naming_[client.slot()];
    ++naming.open;
    for (const Entry& entry : entries)
        naming.last[whole_filter(entry.share_name, entry.filter)] = id;
    Request& request = requests_[id];
    request.client = client.key();
    request.packet_id = packet_id;
    request.since = loop_.now;
    request.awaited = 1;  // whoever opened it
    return request;
}

SubscriptionDesk::Request SubscriptionDesk::close(uint64_t id) {
    const auto found = requests_.find(id);
    Request request = std::move(found->second);
    requests_.erase(found);
    const auto naming = naming_.find(request.client.slot);
    std::erase(naming->second.subscribing, id);
    if (--naming->second.open == 0) {
        naming_.erase(naming);
        return request;
    }
    for (const SubscribeEntry& entry : request.entries) {
        auto& last = naming->second.last;
        const auto named = last.find(whole_filter(entry.share_name, entry.filter));
        if (named != last.end() && named->second == id) last.erase(named);
    }
    return request;
}

bool SubscriptionDesk::named_since(uint64_t id, const Request& request,
                                   const SubscribeEntry& entry) const {
    // What a later request named is forgotten when that is over.
    const auto& last = naming_.at(request.client.slot).last;
    const auto found = last.find(whole_filter(entry.share_name, entry.filter));
    return found == last.end() || found->second != id;
}

void SubscriptionDesk::subscribe(Client& client, SubscribeRequest&& packet) {
    for (SubscribeEntry& entry : packet.entries)
        resolve_queue_alias(loop_, client, entry);
    const uint64_t id = next_token();
    Request& request = open(id, client, packet.packet_id, packet.entries);
    request.entries = std::move(packet.entries);
    request.codes.assign(request.entries.size(), mqtt::ReasonCode::QuotaExceeded);
    request.is_new.assign(request.entries.size(), false);
    request.of_history.assign(request.entries.size(), false);
    request.replays.assign(request.entries.size(), {});
    request.holds.assign(request.entries.size(), 0);
    request.subscription_id = packet.subscription_id;
    request.partly.assign(request.entries.size(), false);
    request.rules = access_.rules_version();
    if (client.session.durable) naming_.at(client.slot()).subscribing.push_back(id);
    start(client, id, request);
}

// Routes are in different Raft groups. If the old one ended before the new one is made, a client
// that replaces a filter would miss messages that match both.
bool SubscriptionDesk::awaits_routes(uint64_t id, const Request& request) const {
    if (request.subscribe) return false;
    const std::vector<uint64_t>& earlier = naming_.at(request.client.slot).subscribing;
    return !earlier.empty() && earlier.front() < id;
}

// A crowded lane is the broker's own delay, so the request waits instead of being refused.
bool SubscriptionDesk::awaits_lane(const Request& request) const {
    const Client* const client = loop_.find(request.client);
    if (client == nullptr) return false;
    if (client->session.durable) return loop_.port->lane_crowded(client->session.shard);
    if (!request.subscribe || request.taken == request.entries.size()) return false;
    const SubscribeEntry& next = request.entries[request.taken];
    return !next.share_name.empty() &&
           loop_.port->lane_crowded(
               cluster::shard_of_group(next.share_name + "/" + next.filter, loop_.port->layout()));
}

void SubscriptionDesk::start(Client& client, uint64_t id, Request& request) {
    if (!backlog_.contains(client.slot()) && !awaits_routes(id, request) && !awaits_lane(request) &&
        take_slice(client, id, request))
        return arrived(id);
    backlog_[client.slot()].push_back(id);
    plan_work();
}

SubscriptionDesk::Slice SubscriptionDesk::slice_from(const Request& request, std::size_t begin) {
    const std::vector<SubscribeEntry>& entries = request.entries;
    return {begin, slice_end(begin, entries.size(), [&](std::size_t i) {
                return entries[i].share_name.size() + entries[i].filter.size();
            })};
}

bool SubscriptionDesk::take_slice(Client& client, uint64_t id, Request& request) {
    const std::vector<SubscribeEntry>& entries = request.entries;
    const Slice slice = slice_from(request, request.taken);
    if (request.subscribe && !judge(client, request, slice)) return false;
    request.taken = slice.end;
    // Only their number is limited per client, and long filters can fill the memory.
    if (request.subscribe && loop_.overloaded(2)) {
        loop_.metrics.add<Metric::Throttled>(LimitLabel::Memory);
        log_limit_on(
            loop_, client,
            {"subscription_memory_low", "subscription refused: the broker is low on memory"},
            "limits.memory_high_water");
        return slice.end == entries.size();  // the codes stay QuotaExceeded
    }
    if (request.subscribe) begin_holds(client, request, slice);
    if (request.subscribe) subscribe_histories(client, id, request, slice);
    if (client.session.durable && request.subscribe) {
        subscribe_durable(client, id, request, slice);
    } else if (client.session.durable) {
        unsubscribe_durable(client, id, request, slice);
    }
    for (std::size_t i = slice.begin; !client.session.durable && i < slice.end; ++i) {
        if (!request.routed(i)) continue;
        if (!request.subscribe) {
            request.codes[i] = unsubscribe_one(client, entries[i]);
        } else if (entries[i].share_name.empty()) {
            subscribe_local(client, id, request, i);
        } else {
            join_group(client, id, request, i);
        }
    }
    return slice.end == entries.size();
}

void SubscriptionDesk::plan_work() {
    if (!std::exchange(work_planned_, true)) loop_.post([this] { work(); });
}

void SubscriptionDesk::work() {
    work_planned_ = false;
    const bool served = work_on_backlog();
    if (!reviews_.empty()) work_on_review();
    if (served || !reviews_.empty()) plan_work();
}

bool SubscriptionDesk::work_on_backlog() {
    // A slice waits for the answers to the one before, so that it does not crowd out other clients
    // at the shards.
    const auto ready = [this](const auto& entry) {
        const Request& request = requests_.at(entry.second.front());
        return request.told ||
               (request.awaited == 1 && !asking_.contains(entry.first) &&
                !awaits_routes(entry.second.front(), request) && !awaits_lane(request));
    };
    auto next = std::find_if(backlog_.upper_bound(last_served_), backlog_.end(), ready);
    if (next == backlog_.end()) next = std::find_if(backlog_.begin(), backlog_.end(), ready);
    if (next == backlog_.end()) return false;
    last_served_ = next->first;
    // A large request, and those behind it, are late when it stands still, not when it takes long.
    for (const uint64_t waiting : next->second) {
        if (!requests_.at(next->second.front()).told) requests_.at(waiting).since = loop_.now;
    }
    const uint64_t id = next->second.front();
    Request& request = requests_.at(id);
    Client* client = loop_.find(request.client);
    // A late UNSUBSCRIBE is still sent, since it may have to undo the SUBSCRIBE before it.
    const bool undoes =
        client != nullptr && client->session.durable && !request.subscribe && request.taken == 0;
    if (client != nullptr && (!request.told || undoes) && !take_slice(*client, id, request))
        return true;
    next->second.pop_front();
    if (next->second.empty()) backlog_.erase(next);
    arrived(id);
    return true;
}

void SubscriptionDesk::note_refused(Client& client, bool groups) {
    loop_.metrics.add<Metric::Throttled>(groups ? LimitLabel::SharedGroups
                                                : LimitLabel::Subscriptions);
    log_limit_on(loop_, client,
                 {"subscription_limit_reached",
                  "subscription refused: the client has too many subscriptions"},
                 groups ? "mqtt.max_shared_groups" : "mqtt.max_subscriptions");
}

void SubscriptionDesk::subscribe_durable(Client& client, uint64_t id, Request& request,
                                         Slice slice) {
    cluster::Subscribe body;
    body.session = client.session.id;
    body.epoch = client.session.epoch;
    body.shared_max = limits_.shared_max;
    const bool own_copy = limits_.copy_per_identifier && request.subscription_id != 0;
    std::vector<std::string> filters;
    filters.reserve(slice.end - slice.begin);
    CommandOf command{id, std::nullopt};
    for (std::size_t i = slice.begin; i < slice.end; ++i) {
        const SubscribeEntry& entry = request.entries[i];
        if (!request.routed(i)) continue;
        filters.push_back(whole_filter(entry.share_name, entry.filter));
        body.requests.push_back({filters.back(), entry.qos, entry.no_local,
                                 entry.retain_as_published, entry.retain_handling,
                                 request.subscription_id,
                                 scan_allowed(entry.filter, limits_.scan_levels_min), own_copy});
        command.entries.push_back(i);
    }
    if (filters.empty()) return;
    const uint64_t token = next_token();
    if (!grants_.send(client, token, body))
        return log_lane_full(loop_, client);  // every code stays QuotaExceeded
    commands_[token] = std::move(command);
    ++request.awaited;
}

void SubscriptionDesk::subscribe_local(Client& client, uint64_t id, Request& request,
                                       std::size_t index) {
    const SubscribeEntry& entry = request.entries[index];
    if (client.subscriptions.filters.size() >= limits_.subscriptions_max &&
        !subscribed(client, entry.filter)) {
        return note_refused(client, false);
    }
    const auto added =
        local_.add(entry.filter,
                   {client.slot(), request.subscription_id, entry.qos, entry.no_local,
                    entry.retain_as_published, request.partly[index], limits_.copy_per_identifier,
                    static_cast<uint32_t>(client.subscriptions.filters.size())});
    if (added.is_new) {
        if (client.subscriptions.filters.empty()) client.subscriptions.filters.reserve(1);
        client.subscriptions.filters.push_back(entry.filter);
        filters_.change_filter(entry.filter, client.slot() + 1, true);
        histories_.note_ordinary(client, entry.filter);
    }
    if (added.first) {
        const uint64_t token = next_route_++;
        adding_[entry.filter] = token;
        routes_[token].filter = entry.filter;
        loop_.port->loop_route(entry.filter, true, token);
    }
    // Also a second subscriber waits for the route that the first one asked for.
    if (const auto adding = adding_.find(entry.filter); adding != adding_.end()) {
        routes_[adding->second].requests.push_back(id);
        ++request.awaited;
    }
    request.is_new[index] = added.is_new;
    request.codes[index] = granted(entry.qos);
}

void SubscriptionDesk::subscribe_histories(Client& client, uint64_t id, Request& request,
                                           Slice slice) {
    for (std::size_t i = slice.begin; i < slice.end; ++i) {
        // Any other code is a refusal by judge().
        if (!request.of_history[i] || request.codes[i] != mqtt::ReasonCode::QuotaExceeded) continue;
        const SubscribeEntry& entry = request.entries[i];
        if (const auto code =
                histories_.subscribe(client, entry, request.subscription_id, {id, i})) {
            request.codes[i] = history_code(entry, *code);
        } else {
            ++request.awaited;
        }
    }
}

void SubscriptionDesk::on_history_answer(HistoryReplayer::Waiter waiter, mqtt::ReasonCode code) {
    Request& request = requests_.at(waiter.request);
    request.codes[waiter.entry] = history_code(request.entries[waiter.entry], code);
    arrived(waiter.request);
}

void SubscriptionDesk::join_group(Client& client, uint64_t id, Request& request,
                                  std::size_t index) {
    const SubscribeEntry& entry = request.entries[index];
    const std::string filter = whole_filter(entry.share_name, entry.filter);
    auto& memberships = client.extras().memberships;
    const auto known = std::ranges::find(memberships, filter, &Client::SharedMembership::filter);
    if (known == memberships.end() && memberships.size() >= limits_.shared_max) {
        return note_refused(client, true);
    }
    const std::string_view group = *cluster::shared_group_of(filter);
    const ShardId shard = cluster::shard_of_group(group, loop_.port->layout());
    const cluster::Route body = member_route(client, filter, entry.qos);
    const uint64_t token = next_token();
    if (!loop_.port->command(shard, token, body)) return log_lane_full(loop_, client);
    request.is_new[index] = known == memberships.end();
    if (memberships.empty()) grants_.told_groups(client, body.settings.grant);
    if (known == memberships.end()) {
        ++memberships_;
        filters_.change_filter(filter, client.slot() + 1, true);
        memberships.push_back({filter, shard, hash64(group), request.subscription_id, entry.qos,
                               entry.retain_as_published, body.window});
    } else {
        known->subscription_id = request.subscription_id;
        known->qos = entry.qos;
        known->window = body.window;
        known->retain_as_published = entry.retain_as_published;
    }
    commands_[token] = {id, index};
    request.codes[index] = granted(entry.qos);
    ++request.awaited;
}

cluster::Route SubscriptionDesk::member_route(const Client& client, std::string_view filter,
                                              mqtt::QoS qos) {
    cluster::Route body;
    body.filter = filter;
    body.destination = cluster::Destination::to_connection(client.ref());
    body.best_qos = qos;
    body.serial = RouteSerial(next_serial_++);
    body.window = jobs_.window_of(client, hash64(*cluster::shared_group_of(filter)));
    const Principal who = client.principal();
    if (!who.anonymous()) body.settings.user = hash64(who.username);
    if (loop_.options.queue_rules != nullptr)
        body.settings.limits = loop_.options.queue_rules->resolve(who);
    body.settings.grant = grants_.grant_of(client);
    return body;
}

bool SubscriptionDesk::holds_shared(const Client& client) const {
    const auto held = held_.find(client.slot());
    return held != held_.end() && std::ranges::any_of(held->second, [](const auto& each) {
               return std::string_view(each.first).starts_with("$share/");
           });
}

void SubscriptionDesk::tell_window(Client& client) {
    if (client.memberships().empty()) return;
    const bool new_grant = grants_.groups_are_behind(client);
    if (new_grant) grants_.told_groups(client, grants_.grant_of(client));
    for (Client::SharedMembership& member : client.extras().memberships) {
        if (!new_grant && member.window == jobs_.window_of(client, member.group_hash)) continue;
        const cluster::Route body = member_route(client, member.filter, member.qos);
        const uint64_t token = new_grant ? grants_.next_token() : next_token();
        if (loop_.port->command(member.shard, token, body)) {
            member.window = body.window;
            if (new_grant) grants_.await(token, client);
        } else {
            member.window = 0;  // It is no window, so on_credit() tells the group again.
            untold_.insert(client.key());
        }
    }
}

// A member that stays though its connection is gone would be given messages for ever.
void SubscriptionDesk::leave_group(Client& client, const std::string& filter, ShardId shard) {
    --memberships_;
    Leaving leaving{filter, cluster::Destination::to_connection(client.ref()),
                    RouteSerial(next_serial_++)};
    if (leaving_.contains(shard) || !send(shard, leaving)) {
        leaving_[shard].push_back(std::move(leaving));
    }
}

bool SubscriptionDesk::send(ShardId shard, const Leaving& leaving) {
    cluster::Route body;
    body.filter = leaving.filter;
    body.destination = leaving.member;
    body.remove = true;
    body.serial = leaving.serial;
    return loop_.port->command(shard, next_token(), body);
}

// Who has joined again meanwhile stays: a later serial counts.
void SubscriptionDesk::on_credit() {
    if (!backlog_.empty()) plan_work();
    for (const ClientKey& key : std::exchange(untold_, {})) {
        if (Client* client = loop_.find(key)) tell_window(*client);
    }
    for (auto at = leaving_.begin(); at != leaving_.end();) {
        std::deque<Leaving>& waiting = at->second;
        while (!waiting.empty() && send(at->first, waiting.front()))
            waiting.pop_front();
        at = waiting.empty() ? leaving_.erase(at) : std::next(at);
    }
}

std::vector<std::string> SubscriptionDesk::recalled_queues(const Client& client) const {
    if (loop_.options.queues == nullptr || !client.session.durable) return {};
    std::vector<std::string> filters = groups_of(client);
    std::erase_if(filters, [&](const std::string& filter) {
        const auto group = mqtt::parse_filter(filter);
        const cluster::QueueRecord* const queue =
            group ? loop_.options.queues->find(group->share_name) : nullptr;
        return queue == nullptr || queue->filter != group->filter ||
               (queue->settings.deliveries_max == 0 &&
                jobs_.settings_of(client, hash64(queue->group())) == nullptr);
    });
    return filters;
}

void SubscriptionDesk::unsubscribe(Client& client, UnsubscribeRequest packet) {
    for (UnsubscribeEntry& entry : packet.entries)
        resolve_queue_alias(loop_, client, entry);
    const uint64_t id = next_token();
    Request& request = open(id, client, packet.packet_id, packet.entries);
    request.subscribe = false;
    for (const UnsubscribeEntry& entry : packet.entries) {
        SubscribeEntry& named = request.entries.emplace_back();
        named.filter = entry.filter;
        named.share_name = entry.share_name;
        AccessDesk::on_unsubscribed(client, named);
    }
    request.codes.assign(packet.entries.size(), mqtt::ReasonCode::QuotaExceeded);
    start(client, id, request);
}

void SubscriptionDesk::unsubscribe_durable(Client& client, uint64_t id, Request& request,
                                           Slice slice) {
    sessions_.flush_acks(client);
    cluster::Unsubscribe body;
    body.session = client.session.id;
    body.epoch = client.session.epoch;
    std::vector<std::string> filters;
    filters.reserve(slice.end - slice.begin);
    CommandOf command{id, std::nullopt};
    for (std::size_t i = slice.begin; i < slice.end; ++i) {
        const SubscribeEntry& entry = request.entries[i];
        filters.push_back(whole_filter(entry.share_name, entry.filter));
        body.filters.push_back(filters.back());
        command.entries.push_back(i);
        if (entry.share_name.empty()) retained_.cancel(client, entry.filter);
    }
    const uint64_t token = next_token();
    if (!loop_.port->command(client.session.shard, token, body))
        return log_lane_full(loop_, client);
    commands_[token] = std::move(command);
    ++request.awaited;
}

// The last filter takes its place.
void SubscriptionDesk::forget_filter(Client& client, uint32_t place) {
    std::vector<std::string>& filters = client.subscriptions.filters;
    filters_.change_filter(filters[place], client.slot() + 1, false);
    if (place + 1 < filters.size()) {
        filters[place] = std::move(filters.back());
        local_.set_place(filters[place], client.slot(), place);
    }
    filters.pop_back();
}

mqtt::ReasonCode SubscriptionDesk::unsubscribe_one(Client& client, const SubscribeEntry& entry) {
    bool existed = false;
    if (entry.share_name.empty()) {
        retained_.cancel(client, entry.filter);
        const auto removed = local_.remove(entry.filter, client.slot());
        existed = removed.existed;
        if (existed) forget_filter(client, removed.place);
        if (removed.last) remove_route(entry.filter);
        if (histories_.unsubscribe(client, entry.filter)) existed = true;
    } else if (client.has_extras()) {
        const std::string filter = whole_filter(entry.share_name, entry.filter);
        auto& memberships = client.extras().memberships;
        const auto found =
            std::ranges::find(memberships, filter, &Client::SharedMembership::filter);
        existed = found != memberships.end();
        if (existed) {
            leave_group(client, filter, found->shard);
            filters_.change_filter(filter, client.slot() + 1, false);
            memberships.erase(found);
        }
    }
    return existed ? mqtt::ReasonCode::Success : mqtt::ReasonCode::NoSubscriptionExisted;
}

void SubscriptionDesk::drop_all(Client& client) {
    // A client need not wait for its UNSUBACK, so what awaits_routes() has held goes out now.
    const auto held = backlog_.find(client.slot());
    if (held != backlog_.end() && client.session.durable &&
        !requests_.at(held->second.front()).subscribe) {
        for (const uint64_t id : held->second) {
            Request& request = requests_.at(id);
            if (!(request.told && request.subscribe) && !take_slice(client, id, request)) break;
        }
    }
    retained_.drop(client);
    histories_.drop(client);
    sys_.drop(client);
    held_.erase(client.slot());
    suspensions_.drop(client);
    grants_.drop(client);
    untold_.erase(client.key());
    reviews_.erase(client.slot());
    asking_.erase(client.slot());
    if (const auto naming = naming_.find(client.slot()); naming != naming_.end())
        naming->second.subscribing.clear();
    if (const auto left = backlog_.extract(client.slot())) {
        for (const uint64_t id : left.mapped()) {
            requests_.at(id).told = true;  // nobody is left to answer
            arrived(id);
        }
    }
    for (const std::string& filter : client.subscriptions.filters) {
        filters_.change_filter(filter, client.slot() + 1, false);
        if (local_.remove(filter, client.slot()).last) remove_route(filter);
    }
    client.subscriptions.filters.clear();
    for (const auto& membership : client.memberships()) {
        filters_.change_filter(membership.filter, client.slot() + 1, false);
        leave_group(client, membership.filter, membership.shard);
    }
    if (client.has_extras()) client.extras().memberships.clear();
}

bool SubscriptionDesk::on_answer(uint64_t token, const cluster::Answer& answer) {
    if ((token & 1U) != 0) return false;
    if (grants_.on_answer(token, applied(answer.code))) return true;
    const auto found = commands_.find(token);
    if (found == commands_.end()) return true;
    const CommandOf command = std::move(found->second);
    commands_.erase(found);
    const auto at = requests_.find(command.request);
    if (at == requests_.end()) return true;
    Request& request = at->second;
    if (command.entry) {
        if (!applied(answer.code)) {
            request.codes[*command.entry] = mqtt::ReasonCode::QuotaExceeded;
        }
    } else if (const auto* subscribed = std::get_if<cluster::SubscribeResult>(&answer.result)) {
        for (std::size_t i = 0; i < subscribed->filters.size(); ++i) {
            const std::size_t entry = command.entries[i];
            request.is_new[entry] = subscribed->filters[i].is_new;
            request.codes[entry] = subscribed->filters[i].code;
            request.replays[entry] = subscribed->filters[i].replay;
            if (request.codes[entry] != mqtt::ReasonCode::QuotaExceeded) continue;
            // The shard does not say which of the two a shared one has met: the lower, most likely.
            const bool groups = !request.entries[entry].share_name.empty() &&
                                limits_.shared_max <= limits_.subscriptions_max;
            if (Client* client = loop_.find(request.client)) {
                note_refused(*client, groups);
            }
        }
        if (request.told) {
            undo_durable(command.request, request,
                         {command.entries.front(), command.entries.back() + 1});
        }
    } else if (const auto* removed = std::get_if<cluster::UnsubscribeResult>(&answer.result)) {
        for (std::size_t i = 0; i < std::min(removed->codes.size(), command.entries.size()); ++i)
            request.codes[command.entries[i]] = removed->codes[i];
    } else if (const Client* client = request.subscribe ? loop_.find(request.client) : nullptr) {
        grants_.on_refused(*client);
    }
    arrived(command.request);
    return true;
}

// Each by itself: a shard without a leader holds up the routes it holds, and no others.
void SubscriptionDesk::on_shown(uint64_t token) {
    const auto found = routes_.find(token);
    if (found == routes_.end()) return;
    const Route route = std::move(found->second);
    routes_.erase(found);
    const auto adding = adding_.find(route.filter);
    if (adding != adding_.end() && adding->second == token) adding_.erase(adding);
    for (const uint64_t id : route.requests)
        arrived(id);
}

// Nobody waits for that; who waited for the route to be made is told when it is.
void SubscriptionDesk::remove_route(const std::string& filter) {
    adding_.erase(filter);
    loop_.port->loop_route(filter, false, 0);
}

void SubscriptionDesk::arrived(uint64_t id) {
    const auto found = requests_.find(id);
    if (found == requests_.end()) return;
    if (!backlog_.empty()) plan_work();
    if (--found->second.awaited > 0) return;
    if (!found->second.told) return answer(id);
    (void)close(id);
}

void SubscriptionDesk::sweep(LoopTime now, LoopTime limit) {
    std::vector<uint64_t> late;
    for (const auto& [id, request] : requests_) {
        if (asking_.contains(request.client.slot)) continue;  // HookAcl limits that wait
        if (!request.told && now - request.since >= limit) late.push_back(id);
    }
    for (const uint64_t id : late) {
        const auto found = requests_.find(id);
        if (found != requests_.end()) refuse_late(id, found->second);
    }
}

void SubscriptionDesk::refuse_late(uint64_t id, Request& request) {
    request.told = true;
    std::erase(naming_.at(request.client.slot).subscribing, id);
    if (!backlog_.empty()) plan_work();
    Client* client = loop_.find(request.client);
    if (client == nullptr) return;
    log_limit_on(
        loop_, *client,
        {"subscription_no_quorum", "subscription change refused: no quorum answered in time"},
        "mqtt.publish_timeout");
    end_holds(*client, request);
    if (request.subscribe && !client->session.durable) undo_local(*client, id, request);
    // The slices that were answered already; on_answer() undoes the one that is not.
    for (Slice slice; request.subscribe && client->session.durable && slice.end < request.taken;) {
        slice = slice_from(request, slice.end);
        undo_durable(id, request, slice);
    }
    const std::vector<mqtt::ReasonCode> codes(request.codes.size(),
                                              mqtt::ReasonCode::ImplementationSpecificError);
    const PacketId packet_id = request.packet_id;
    report(*client, request, codes);
    if (request.subscribe) {
        client->channel().on_subscribed(packet_id, codes);
    } else if (client->channel().version() == mqtt::ProtocolVersion::V5) {
        client->channel().on_unsubscribed(packet_id, codes);
    } else {
        client->channel().disconnect(mqtt::ReasonCode::ImplementationSpecificError,
                                     "no quorum confirmed an UNSUBSCRIBE in time");
    }
    loop_.after_event(*client);
}

void SubscriptionDesk::undo_local(Client& client, uint64_t id, const Request& request) {
    for (std::size_t i = 0; i < request.entries.size(); ++i) {
        const SubscribeEntry& entry = request.entries[i];
        if (request.of_history[i] && entry.share_name.empty() && !named_since(id, request, entry))
            histories_.abandon(client, entry.filter);
        if (!request.is_new[i] || mqtt::is_failure(request.codes[i])) continue;
        if (named_since(id, request, entry)) continue;
        unsubscribe_one(client, entry);
    }
}

void SubscriptionDesk::undo_durable(uint64_t id, const Request& request, Slice slice) {
    Client* client = loop_.find(request.client);
    if (client == nullptr || !client->session.attached) return;
    cluster::Unsubscribe body;
    body.session = client->session.id;
    body.epoch = client->session.epoch;
    std::vector<std::string> filters;
    filters.reserve(slice.end - slice.begin);
    for (std::size_t i = slice.begin; i < slice.end; ++i) {
        if (!request.is_new[i] || mqtt::is_failure(request.codes[i])) continue;
        const SubscribeEntry& asked = request.entries[i];
        if (named_since(id, request, asked)) continue;
        filters.push_back(whole_filter(asked.share_name, asked.filter));
        body.filters.push_back(filters.back());
    }
    sessions_.flush_acks(*client);
    // A lane that is full keeps the subscriptions: they deliver more than was promised.
    if (!filters.empty()) (void)loop_.port->command(client->session.shard, next_token(), body);
}

void SubscriptionDesk::report(const Client& client, const Request& request,
                              std::span<const mqtt::ReasonCode> codes) {
    // A closed connection hears no answer, and the codes may not be final.
    if (client.lifecycle.closed) return;
    loop_.outcomes().filters_answered(client, request.packet_id, request.subscribe, request.entries,
                                      codes);
    loop_.connection_log().filters_answered(client, request.subscribe, request.entries, codes);
}

void SubscriptionDesk::answer(uint64_t id) {
    Request request = close(id);
    Client* client = loop_.find(request.client);
    if (client != nullptr) {
        report(*client, request, request.codes);
        if (request.subscribe) {
            if (client->session.durable && loop_.status.disk_full() &&
                std::ranges::count(request.codes, mqtt::ReasonCode::QuotaExceeded) > 0) {
                log_limit_on(
                    loop_, *client,
                    {"subscription_storage_full", "subscription refused: the disk is full"},
                    "storage.disk_high_water");
            }
            client->channel().on_subscribed(request.packet_id, request.codes);
            replay_retained(*client, request);
        } else if (client->channel().version() != mqtt::ProtocolVersion::V5 &&
                   std::ranges::count(request.codes, mqtt::ReasonCode::QuotaExceeded) > 0) {
            // Its UNSUBACK cannot say no.
            client->channel().disconnect(mqtt::ReasonCode::QuotaExceeded,
                                         "the broker is too busy to process an UNSUBSCRIBE");
        } else {
            // UNSUBACK has no code for a quota [MQTT-3.11.3-2].
            std::ranges::replace(request.codes, mqtt::ReasonCode::QuotaExceeded,
                                 mqtt::ReasonCode::ImplementationSpecificError);
            client->channel().on_unsubscribed(request.packet_id, request.codes);
        }
        tell_sys_topics(*client, request);
        if (loop_.options.events.notices) send_notices(*client, request);
        end_holds(*client, request);
        if (client->session.durable && client->session.attached) note_held(*client, request);
        loop_.after_event(*client);
    }
}

void SubscriptionDesk::tell_sys_topics(Client& client, const Request& request) {
    for (std::size_t i = 0; i < request.entries.size(); ++i) {
        const SubscribeEntry& entry = request.entries[i];
        if (mqtt::is_failure(request.codes[i]) || !matches_broker_topic(entry.filter)) continue;
        if (request.subscribe) {
            sys_.subscribed(client, entry, request.subscription_id, request.is_new[i]);
        } else {
            sys_.unsubscribed(client, entry);
        }
    }
}

void SubscriptionDesk::send_notices(const Client& client, const Request& request) {
    for (std::size_t i = 0; i < request.entries.size(); ++i) {
        if (request.subscribe) {
            notices_.subscribed(client, request.entries[i], request.codes[i]);
        } else {
            notices_.unsubscribed(client, request.entries[i], request.codes[i]);
        }
    }
}

// Before the subscriptions exist: live messages can precede SUBACK.
void SubscriptionDesk::begin_holds(Client& client, Request& request, Slice slice) {
    for (std::size_t i = slice.begin; i < slice.end; ++i) {
        const SubscribeEntry& entry = request.entries[i];
        if (request.routed(i) && entry.share_name.empty() &&
            entry.retain_handling != mqtt::RetainHandling::DoNotSend) {
            request.holds[i] = retained_.holds().begin(client, entry.filter);
        }
    }
}

void SubscriptionDesk::end_holds(Client& client, Request& request) {
    for (uint64_t& hold : request.holds)
        retained_.holds().end(client, std::exchange(hold, 0));
}

void SubscriptionDesk::replay_retained(Client& client, Request& request) {
    for (std::size_t i = 0; i < request.entries.size(); ++i) {
        SubscribeEntry entry = request.entries[i];
        if (mqtt::is_failure(request.codes[i]) || !entry.share_name.empty()) continue;
        if (request.of_history[i]) {
            histories_.start(client, entry.filter);
            continue;
        }
        if (entry.retain_handling == mqtt::RetainHandling::Send &&
            !scan_allowed(entry.filter, limits_.scan_levels_min)) {
            log_limit_on(
                loop_, client,
                {"retained_scan_refused", "retained messages not sent: the filter is too broad"},
                "mqtt.retained_scan_min_levels");
        }
        if (client.session.durable) {
            const cluster::ReplayId id = request.replays[i];
            if (id == cluster::ReplayId()) continue;
            const auto first = cluster::shard_of_filter(entry.filter, loop_.port->layout());
            retained_.go_on(client, entry.filter, {id, first.value_or(ShardId()), {}},
                            std::exchange(request.holds[i], 0));
            continue;
        }
        if (entry.retain_handling == mqtt::RetainHandling::DoNotSend) continue;
        if (entry.retain_handling == mqtt::RetainHandling::SendIfNew && !request.is_new[i]) {
            continue;
        }
        if (!scan_allowed(entry.filter, limits_.scan_levels_min)) continue;
        if (!subscribed(client, entry.filter)) continue;
        entry.qos = static_cast<mqtt::QoS>(request.codes[i]);
        retained_.begin(client, entry, request.subscription_id, std::exchange(request.holds[i], 0));
    }
}

}  // namespace quorate::broker
