// All subscriptions of a shard's durable sessions by filter, and the routes they make others keep.
//
// The subscription is the truth, the route is derived from it: per filter it is kept which
// change is wanted and which is known to be made; what differs is owed, in order of serial, by this
// and any later leader. Shared subscriptions are no filter here: each member owes its own route to
// the group's shard, and each group owes one for its filter.
//
//   subscribers 0 ─► 1 ─► 0, other best QoS or selector :  wanted = next serial, owed
//   Made(serial)                                        :  made rises; not owed when it is wanted
//
// Thread: the shard's worker. Owner: ShardState.
// Errors: load answers Corrupt with the key. Spec: rules R-4; MQTT 5 §3.3.4, §3.8.4, §4.8.2.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cluster/sessions/session.h"
#include "cluster/topics/selector.h"
#include "proto/base/ids.h"
#include "proto/base/result.h"
#include "proto/base/sorted_blocks.h"
#include "proto/mqtt/filter_tree.h"

namespace quorate::storage {
class StateBatch;
class StateStore;
}  // namespace quorate::storage

namespace quorate::cluster {

// Which route: a filter's (member 0, group false), a member's of a shared group ("$share/..." and
// the session), or a group's own ("$share/...", member 0). The part of a spread group is owed like
// a route, under a number that no session has.
struct RouteKey {
    static constexpr uint64_t kPartBit = uint64_t{1} << 63U;

    std::string filter;
    SessionId member;
    auto operator<=>(const RouteKey&) const = default;

    [[nodiscard]] static RouteKey of_part(std::string filter, ShardId shard) {
        return {std::move(filter), SessionId(kPartBit | shard.value())};
    }
    [[nodiscard]] bool is_part() const { return (member.value() & kPartBit) != 0; }
    [[nodiscard]] ShardId part() const { return ShardId(static_cast<uint32_t>(member.value())); }
};

struct OwedRoute {
    RouteSerial wanted;
    RouteSerial made;
    mqtt::QoS best_qos = mqtt::QoS::AtMostOnce;
    bool present = false;  // false: the route is to be removed
    Selector selector{};   // of a filter's route: what its subscribers' partitions take

    [[nodiscard]] RouteSerial wait_for() const { return made < wanted ? wanted : RouteSerial(); }
};

// One non-shared subscription that matched.
struct Hit {
    Session* session = nullptr;
    Subscription subscription;

    [[nodiscard]] bool shares_copy(const Hit& other) const {
        return session == other.session && subscription.copy_key() == other.subscription.copy_key();
    }
};

class SubscriptionIndex {
  public:
    // Adds or replaces; answers the route as it stands now. Requires: `filter` is a valid filter
    // without "$share/".
    const OwedRoute& add(Session& session, std::string_view filter,
                         const Subscription& subscription, storage::StateBatch& batch);
    // Answers the route as it stands now.
    OwedRoute remove(const Session& session, std::string_view filter, storage::StateBatch& batch);
    // From now on the routes of filters have selectors, where their subscribers allow it.
    void use_selectors() { selectors_ = true; }
    // For when the session's partition has changed, or selectors have come into use: adapts the
    // routes of its filters.
    void reselect(const Session& session, storage::StateBatch& batch);
    // A member's or a group's route ("$share/..."): present with this QoS, or to be removed.
    OwedRoute set_shared(const RouteKey& key, bool present, mqtt::QoS best_qos,
                         storage::StateBatch& batch);
    // Makes such a route present, and owed again because what it carries has changed.
    void renew_shared(const RouteKey& key, storage::StateBatch& batch);
    // Of the group with this "$share/..." filter.
    [[nodiscard]] std::vector<RouteKey> parts(const std::string& filter) const;
    [[nodiscard]] std::vector<SessionId> members(const std::string& filter) const;
    [[nodiscard]] OwedRoute route(const RouteKey& key) const;
    // made never falls; a route that is removed and made is forgotten. False: unknown or not newer.
    bool made(const RouteKey& key, RouteSerial serial, storage::StateBatch& batch);

    // The routes that were made last are owed again, since those who store them may have lost them.
    // Later changes get serials above `floor`.
    void repeat_newest(RouteSerial floor, storage::StateBatch& batch);

    // Appends every subscription the topic matches, ordered by session, those of one session by
    // subscription id.
    void match(std::string_view topic, std::vector<Hit>& out) const;

    // For administration: the first `max` sessions above `after` that have a subscription which
    // the topic matches, shared or not. It may also name some that have just left a group.
    [[nodiscard]] std::vector<SessionId> matching_sessions(std::string_view topic, SessionId after,
                                                           std::size_t max) const;

    // Owed routes with serials above `after`, in order.
    template <typename Visit>
    void owed(RouteSerial after, Visit&& visit) const;

    // Every route that is to exist, made or not, in no order.
    template <typename Visit>
    void present(Visit&& visit) const;

    [[nodiscard]] RouteSerial last_serial() const { return last_serial_; }
    [[nodiscard]] uint64_t digest() const;

    // Start: routes first, then the subscriptions of all sessions, then finish_load().
    void set_last_serial(RouteSerial serial) { last_serial_ = serial; }
    [[nodiscard]] Status load(const storage::StateStore& store);
    [[nodiscard]] Status load_record(std::string_view key, std::string_view value);
    // False: there is no record of the filter's route.
    [[nodiscard]] bool restore(Session& session, std::string_view filter,
                               const Subscription& subscription);

  private:
    friend class ShardInvariants;
    struct SessionOfHit {
        SessionId operator()(const Hit& hit) const { return hit.session->id; }
    };
    struct FilterEntry {
        SortedBlocks<Hit, SessionOfHit> subscribers;
        std::array<uint32_t, 3> per_qos{};
        OwedRoute route;
    };

    void update(const RouteKey& key, OwedRoute& route, bool present, mqtt::QoS best_qos,
                storage::StateBatch& batch);
    // Gives the route, which has changed, the next serial.
    void owe(const RouteKey& key, OwedRoute& route, storage::StateBatch& batch);
    // The route of a filter follows its subscribers.
    void follow(std::string_view filter, FilterEntry& entry, storage::StateBatch& batch);
    [[nodiscard]] Selector selector_of(const FilterEntry& entry) const;
    static void upsert(FilterEntry& entry, Session& session, const Subscription& subscription);
    static mqtt::QoS best_of(const FilterEntry& entry);
    [[nodiscard]] const OwedRoute* find(const RouteKey& key) const;

    mqtt::FilterTree<FilterEntry> tree_;
    std::map<RouteKey, OwedRoute> shared_;
    std::map<RouteSerial, RouteKey> owed_;  // wanted and not made
    RouteSerial last_serial_;
    bool selectors_ = false;
};

template <typename Visit>
void SubscriptionIndex::owed(RouteSerial after, Visit&& visit) const {
    for (auto at = owed_.upper_bound(after); at != owed_.end(); ++at) {
        const OwedRoute* route = find(at->second);
        if (route != nullptr && !visit(at->second, *route)) return;
    }
}

template <typename Visit>
void SubscriptionIndex::present(Visit&& visit) const {
    tree_.for_each([&visit](std::string_view filter, const FilterEntry& entry) {
        if (entry.route.present) visit(RouteKey{std::string(filter), SessionId()}, entry.route);
    });
    for (const auto& [key, route] : shared_) {
        if (route.present) visit(key, route);
    }
}

}  // namespace quorate::cluster
