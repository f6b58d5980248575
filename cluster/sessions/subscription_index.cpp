#include "cluster/sessions/subscription_index.h"

#include <algorithm>
#include <set>

#include "cluster/mutants.h"
#include "cluster/topics/destination.h"
#include "cluster/topics/state_key.h"
#include "proto/base/hash.h"
#include "proto/mqtt/topic.h"
#include "storage/state_store.h"

namespace quorate::cluster {

namespace {

constexpr uint8_t kVersion = 1;
// The flags of a record. Optional fields follow them, in this order.
constexpr unsigned kOwedPresent = 1;
constexpr unsigned kOwedHasSelector = 2;
constexpr unsigned kOwedFlags = kOwedPresent | kOwedHasSelector;

std::string record_key(const RouteKey& key) {
    return std::string(
        StateKey(Family::OwedRoute).u64(key.member.value()).last_text(key.filter).view());
}

bool is_shared(std::string_view filter) {
    return shared_group_of(filter).has_value();
}

void write_route(RecordWriter& out, const RouteKey& key, const OwedRoute& route) {
    out.u8(kVersion);
    out.text(key.filter);
    out.id(key.member);
    out.id(route.wanted);
    out.id(route.made);
    out.u8(static_cast<uint8_t>(route.best_qos));
    const bool selects = !route.selector.takes_all();
    out.u8(static_cast<uint8_t>((route.present ? kOwedPresent : 0U) |
                                (selects ? kOwedHasSelector : 0U)));
    if (selects) route.selector.write(out);
}

}  // namespace

void SubscriptionIndex::upsert(FilterEntry& entry, Session& session,
                               const Subscription& subscription) {
    const auto [at, fresh] = entry.subscribers.insert(Hit{&session, subscription});
    if (!fresh) {
        --entry.per_qos[static_cast<std::size_t>(at->subscription.route_qos())];
        at->subscription = subscription;
    }
    ++entry.per_qos[static_cast<std::size_t>(subscription.route_qos())];
}

mqtt::QoS SubscriptionIndex::best_of(const FilterEntry& entry) {
    if (entry.per_qos[2] > 0) return mqtt::QoS::ExactlyOnce;
    return entry.per_qos[1] > 0 ? mqtt::QoS::AtLeastOnce : mqtt::QoS::AtMostOnce;
}

void SubscriptionIndex::update(const RouteKey& key, OwedRoute& route, bool present,
                               mqtt::QoS best_qos, storage::StateBatch& batch) {
    if (!present) best_qos = mqtt::QoS::AtMostOnce;
    const bool known = route.wanted.value() != 0;
    if (known && route.present == present && route.best_qos == best_qos) return;
    route.present = present;
    route.best_qos = best_qos;
    owe(key, route, batch);
}

void SubscriptionIndex::owe(const RouteKey& key, OwedRoute& route, storage::StateBatch& batch) {
    if (route.made < route.wanted) owed_.erase(route.wanted);
    ++last_serial_;
    route.wanted = last_serial_;
    owed_.emplace(route.wanted, key);
    batch.put_with(record_key(key), [&](RecordWriter& out) { write_route(out, key, route); });
}

// Only connectors have partitions, so the first other subscriber ends the loop.
Selector SubscriptionIndex::selector_of(const FilterEntry& entry) const {
    if (!selectors_ && !mutated(RuleMutant::SelectorBeforeLevel)) return {};
    std::optional<Selector> all;
    for (const Hit& hit : entry.subscribers) {
        const Selector own = hit.session->durable->flow.selector();
        all = all ? all->united(own) : own;
        if (all->takes_all() || mutated(RuleMutant::SelectorOfFirst)) break;
    }
    return all.value_or(Selector());
}

void SubscriptionIndex::follow(std::string_view filter, FilterEntry& entry,
                               storage::StateBatch& batch) {
    OwedRoute& route = entry.route;
    const bool present = !entry.subscribers.empty();
    const mqtt::QoS best_qos = best_of(entry);
    const Selector selector = selector_of(entry);
    if (route.present == present && route.best_qos == best_qos && route.selector == selector)
        return;
    route.present = present;
    route.best_qos = best_qos;
    route.selector = selector;
    owe({std::string(filter), SessionId()}, route, batch);
}

void SubscriptionIndex::reselect(const Session& session, storage::StateBatch& batch) {
    for (const auto& [filter, subscription] : session.durable->subscriptions) {
        if (subscription.share == 0) follow(filter, *tree_.find(filter), batch);
    }
}

const OwedRoute& SubscriptionIndex::add(Session& session, std::string_view filter,
                                        const Subscription& subscription,
                                        storage::StateBatch& batch) {
    FilterEntry& entry = tree_.get_or_insert(filter);
    upsert(entry, session, subscription);
    follow(filter, entry, batch);
    return entry.route;
}

OwedRoute SubscriptionIndex::remove(const Session& session, std::string_view filter,
                                    storage::StateBatch& batch) {
    FilterEntry* entry = tree_.find(filter);
    if (entry == nullptr) return {};
    auto& list = entry->subscribers;
    const auto at = list.find(session.id);
    if (at == list.end()) return entry->route;
    --entry->per_qos[static_cast<std::size_t>(at->subscription.route_qos())];
    if (!mutated(RuleMutant::UnsubscribeIgnored)) list.erase(at);
    follow(filter, *entry, batch);
    return entry->route;
}

OwedRoute SubscriptionIndex::set_shared(const RouteKey& key, bool present, mqtt::QoS best_qos,
                                        storage::StateBatch& batch) {
    if (!present && !shared_.contains(key)) return {};
    OwedRoute& route = shared_[key];
    update(key, route, present, best_qos, batch);
    return route;
}

void SubscriptionIndex::renew_shared(const RouteKey& key, storage::StateBatch& batch) {
    OwedRoute& route = shared_[key];
    route.present = true;
    owe(key, route, batch);
}

std::vector<RouteKey> SubscriptionIndex::parts(const std::string& filter) const {
    std::vector<RouteKey> keys;
    for (auto at = shared_.lower_bound(RouteKey::of_part(filter, ShardId()));
         at != shared_.end() && at->first.filter == filter; ++at) {
        keys.push_back(at->first);
    }
    return keys;
}

std::vector<SessionId> SubscriptionIndex::members(const std::string& filter) const {
    std::vector<SessionId> sessions;
    for (auto at = shared_.upper_bound({filter, SessionId()});
         at != shared_.end() && at->first.filter == filter && !at->first.is_part(); ++at) {
        sessions.push_back(at->first.member);
    }
    return sessions;
}

const OwedRoute* SubscriptionIndex::find(const RouteKey& key) const {
    if (is_shared(key.filter)) {
        const auto found = shared_.find(key);
        return found == shared_.end() ? nullptr : &found->second;
    }
    // Only routes of shared filters have a member; nobody else's name may touch a record.
    if (key.member.value() != 0 || !mqtt::valid_topic_filter(key.filter)) return nullptr;
    const FilterEntry* entry = tree_.find(key.filter);
    return entry == nullptr ? nullptr : &entry->route;
}

OwedRoute SubscriptionIndex::route(const RouteKey& key) const {
    const OwedRoute* route = find(key);
    return route == nullptr ? OwedRoute{} : *route;
}

bool SubscriptionIndex::made(const RouteKey& key, RouteSerial serial, storage::StateBatch& batch) {
    auto* route = const_cast<OwedRoute*>(find(key));  // the object is ours
    if (route == nullptr || serial <= route->made || serial > route->wanted) return false;
    route->made = serial;
    if (route->made == route->wanted) owed_.erase(route->wanted);
    if (route->made == route->wanted && !route->present) {
        batch.remove(record_key(key));
        if (is_shared(key.filter)) {
            shared_.erase(key);
        } else {
            tree_.erase(key.filter);
        }
        return true;
    }
    batch.put_with(record_key(key), [&](RecordWriter& out) { write_route(out, key, *route); });
    return true;
}

void SubscriptionIndex::repeat_newest(RouteSerial floor, storage::StateBatch& batch) {
    constexpr std::size_t kRepeatedMax = 1024;  // new SUBACKs wait behind them
    std::map<RouteSerial, RouteKey> newest;
    present([&newest](const RouteKey& key, const OwedRoute& route) {
        if (!key.is_part() && route.made == route.wanted) newest.emplace(route.wanted, key);
        if (newest.size() > kRepeatedMax) newest.erase(newest.begin());
    });
    for (const auto& each : newest) {
        const RouteKey& key = each.second;
        OwedRoute& route = is_shared(key.filter) ? shared_.at(key) : tree_.find(key.filter)->route;
        route.made = RouteSerial(route.wanted.value() - 1);
        owed_.insert(each);
        batch.put_with(record_key(key), [&](RecordWriter& out) { write_route(out, key, route); });
    }
    last_serial_ = std::max(last_serial_, floor);
}

void SubscriptionIndex::match(std::string_view topic, std::vector<Hit>& out) const {
    const std::size_t before = out.size();
    std::size_t filters = 0;
    tree_.match(topic, [&](const FilterEntry& entry) {
        ++filters;
        for (const auto& block : entry.subscribers.blocks())
            out.insert(out.end(), block.begin(), block.end());
    });
    // One filter's subscribers are in order already.
    if (filters < 2) return;
    std::stable_sort(out.begin() + static_cast<std::ptrdiff_t>(before), out.end(),
                     [](const Hit& a, const Hit& b) {
                         if (a.session->id != b.session->id) return a.session->id < b.session->id;
                         return std::pair(a.subscription.copy_key(), a.subscription.id) <
                                std::pair(b.subscription.copy_key(), b.subscription.id);
                     });
}

std::vector<SessionId> SubscriptionIndex::matching_sessions(std::string_view topic, SessionId after,
                                                            std::size_t max) const {
    std::set<SessionId> found;
    // False: no later session of the same filter belongs among the first.
    const auto add = [&](SessionId session) {
        found.insert(session);
        return found.size() <= max || found.extract(std::prev(found.end())).value() != session;
    };
    tree_.match(topic, [&](const FilterEntry& entry) {
        auto at = entry.subscribers.upper_bound(after);
        while (at != entry.subscribers.end() && add(at->session->id))
            ++at;
    });
    for (auto group = shared_.begin(); group != shared_.end();) {
        const std::string& filter = group->first.filter;
        group = shared_.upper_bound({filter, SessionId(UINT64_MAX)});
        const auto parsed = mqtt::parse_filter(filter);
        if (!parsed || !mqtt::filter_matches(parsed->filter, topic)) continue;
        auto at = shared_.upper_bound({filter, after});
        while (at != group && !at->first.is_part() && add(at->first.member))
            ++at;
    }
    return {found.begin(), found.end()};
}

uint64_t SubscriptionIndex::digest() const {
    std::vector<std::pair<RouteKey, const FilterEntry*>> filters;
    tree_.for_each([&filters](std::string_view filter, const FilterEntry& entry) {
        filters.emplace_back(RouteKey{std::string(filter), SessionId()}, &entry);
    });
    std::ranges::sort(filters, {}, [](const auto& f) -> const RouteKey& { return f.first; });
    std::string bytes;
    RecordWriter out(bytes);
    out.id(last_serial_);
    for (const auto& [key, entry] : filters) {
        write_route(out, key, entry->route);
        for (const Hit& hit : entry->subscribers) {
            out.id(hit.session->id);
            write_subscription(out, hit.subscription);
        }
    }
    for (const auto& [key, route] : shared_)
        write_route(out, key, route);
    for (const auto& [serial, key] : owed_)
        out.id(serial);
    return hash64(bytes);
}

Status SubscriptionIndex::load_record(std::string_view key, std::string_view value) {
    RecordReader in(value);
    const uint8_t version = in.u8();
    RouteKey name;
    name.filter = in.text();
    name.member = in.id<SessionId>();
    OwedRoute route;
    route.wanted = in.id<RouteSerial>();
    route.made = in.id<RouteSerial>();
    const uint8_t qos = in.u8();
    route.best_qos = static_cast<mqtt::QoS>(qos);
    const uint8_t flags = in.u8();
    route.present = (flags & kOwedPresent) != 0;
    if ((flags & kOwedHasSelector) != 0) route.selector = Selector::read(in);
    if (mutated(RuleMutant::SelectorNotLoaded)) route.selector = Selector();
    const bool shared = is_shared(name.filter);
    const bool sane = in.finished() && version == kVersion && qos <= 2 &&
                      (flags & ~kOwedFlags) == 0 && (!shared || route.selector.takes_all()) &&
                      route.wanted.value() != 0 && route.made <= route.wanted &&
                      route.wanted <= last_serial_ && key == record_key(name) &&
                      mqtt::parse_filter(name.filter) && (shared || name.member.value() == 0);
    if (!sane || (route.made < route.wanted && owed_.contains(route.wanted))) {
        return corrupt_record("pending route", key);
    }
    if (mutated(RuleMutant::RouteTakenForMade)) route.made = route.wanted;
    if (route.made < route.wanted) owed_.emplace(route.wanted, name);
    if (shared) {
        shared_.emplace(name, route);
    } else {
        tree_.get_or_insert(name.filter).route = route;
    }
    return {};
}

Status SubscriptionIndex::load(const storage::StateStore& store) {
    Status result;
    const Status scanned =
        store.scan(StateKey(Family::OwedRoute).view(), family_end(Family::OwedRoute),
                   [&](std::string_view key, std::string_view value) {
                       result = load_record(key, value);
                       return result.ok();
                   });
    return scanned.ok() ? result : scanned;
}

bool SubscriptionIndex::restore(Session& session, std::string_view filter,
                                const Subscription& subscription) {
    FilterEntry* entry = tree_.find(filter);
    if (entry == nullptr || !entry->route.present) return false;
    upsert(*entry, session, subscription);
    return true;
}

}  // namespace quorate::cluster
