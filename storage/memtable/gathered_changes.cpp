#include "storage/memtable/gathered_changes.h"

#include <algorithm>
#include <vector>

#include "storage/keys.h"

namespace quorate::storage {
namespace {

using Changes = std::vector<StateChange>;

std::size_t place_of(std::string_view key) {
    return KeyReader(key).u32() % GatheredChanges::kPlaces;
}

bool one_group(std::string_view from, std::string_view to) {
    return from.size() >= sizeof(uint32_t) && to.starts_with(from.substr(0, sizeof(uint32_t)));
}

bool is_range(const StateChange& change) {
    return change.op == StateOp::RemoveRange;
}

Changes list_of(const StateBatch& batch) {
    Changes out;
    out.reserve(batch.count());
    batch.for_each([&out](const StateChange& change) { out.push_back(change); });
    return out;
}

// The same outcome: the ranges, then the last change of each key that no later range removes.
Changes what_is_left(const Changes& all) {
    struct Point {
        std::string_view key;
        std::size_t at = 0;
        bool removed = false;
    };
    std::vector<Point> points;
    points.reserve(all.size());
    for (std::size_t at = all.size(); at-- > 0;) {
        if (!is_range(all[at])) points.push_back({all[at].key, at});
    }
    std::ranges::stable_sort(points, {}, &Point::key);
    points.erase(std::ranges::unique(points, {}, &Point::key).begin(), points.end());

    Changes left;
    left.reserve(points.size());
    for (std::size_t at = 0; at < all.size(); ++at) {
        if (!is_range(all[at])) continue;
        left.push_back(all[at]);
        auto point = std::ranges::lower_bound(points, all[at].key, {}, &Point::key);
        for (; point != points.end() && point->key < all[at].value; ++point)
            point->removed = point->removed || point->at < at;
    }
    for (const Point& point : points) {
        if (!point.removed) left.push_back(all[point.at]);
    }
    return left;
}

}  // namespace

Status GatheredChanges::add(const StateBatch& batch) {
    const Changes all = list_of(batch);
    const bool across = std::ranges::any_of(all, [](const StateChange& change) {
        return is_range(change) && !one_group(change.key, change.value);
    });
    if (across) {
        const Status passed = pass_on_all();
        return passed ? writer_(all) : passed;
    }
    for (auto first = all.begin(); first != all.end();) {
        const std::size_t place = place_of(first->key);
        const auto end = std::find_if(first, all.end(), [place](const StateChange& change) {
            return place_of(change.key) != place;
        });
        if (Status added = add(places_[place], {first, end}); !added) return added;
        first = end;
    }
    return {};
}

Status GatheredChanges::add(Place& place, std::span<const StateChange> changes) {
    const std::lock_guard lock(place.mutex);
    std::size_t bytes = place.changes.bytes();
    for (const StateChange& change : changes)
        bytes += change.key.size() + change.value.size();
    if (bytes >= kBytesMax) return pass_on(place, changes);
    for (const StateChange& change : changes) {
        switch (change.op) {
            case StateOp::Put:
                place.changes.put(change.key, change.value);
                break;
            case StateOp::Remove:
                place.changes.remove(change.key);
                break;
            case StateOp::RemoveRange:
                place.changes.remove_range(change.key, change.value);
                break;
        }
    }
    return {};
}

Status GatheredChanges::pass_on(Place& place, std::span<const StateChange> then) {
    if (place.changes.empty() && then.empty()) return {};
    Changes all = list_of(place.changes);
    all.insert(all.end(), then.begin(), then.end());
    const Status written = writer_(what_is_left(all));
    if (written) place.changes.clear();
    return written;
}

Status GatheredChanges::pass_on(std::string_view from, std::string_view to) {
    std::span<Place> places = places_;
    if (one_group(from, to)) places = places.subspan(place_of(from), 1);
    for (Place& place : places) {
        const std::lock_guard lock(place.mutex);
        if (Status passed = pass_on(place, {}); !passed) return passed;
    }
    return {};
}

}  // namespace quorate::storage
