#include "cluster/topics/route_table.h"

#include <algorithm>
#include <utility>

#include "cluster/mutants.h"

namespace quorate::cluster {

namespace {

// Optional fields end an entry, behind a byte that says which. Without any, that byte is left out.
constexpr unsigned kEntryHasSelector = 1;
constexpr unsigned kEntryHasParts = 2;

}  // namespace

void RouteEntry::write(RecordWriter& out) const {
    destination.write(out);
    out.u8(static_cast<uint8_t>(best_qos));
    out.id(serial);
    const unsigned fields =
        (selector.takes_all() ? 0U : kEntryHasSelector) | (parts.empty() ? 0U : kEntryHasParts);
    if (fields != 0) out.u8(static_cast<uint8_t>(fields));
    if ((fields & kEntryHasSelector) != 0) selector.write(out);
    if ((fields & kEntryHasParts) != 0) parts.write(out);
}

RouteEntry RouteEntry::read(RecordReader& in) {
    RouteEntry entry;
    entry.destination = Destination::read(in);
    const uint8_t qos = in.u8();
    if (qos > 2) in.fail();
    entry.best_qos = static_cast<mqtt::QoS>(qos);
    entry.serial = in.id<RouteSerial>();
    if (in.finished()) return entry;
    const unsigned fields = in.u8();
    if (fields == 0 || fields > (kEntryHasSelector | kEntryHasParts)) in.fail();
    if ((fields & kEntryHasSelector) != 0) {
        entry.selector = Selector::read(in);
        if (entry.destination.kind != DestinationKind::Shard) in.fail();
    }
    if ((fields & kEntryHasParts) != 0) {
        entry.parts = GroupParts::read(in);
        if (entry.parts.empty() || entry.destination.kind != DestinationKind::Group) in.fail();
    }
    return entry;
}

std::optional<RouteSerial> RouteTable::Routes::serial_of(const Destination& destination) const {
    if (single_ && destination == Destination::to_shard(shard_)) return serial_;
    const auto* at = std::ranges::lower_bound(entries_, destination, {}, &RouteEntry::destination);
    if (at == entries_.end() || at->destination != destination) return std::nullopt;
    return at->serial;
}

void RouteTable::Routes::set(RouteEntry entry) {
    if (single_ && entry.destination != Destination::to_shard(shard_))
        entries_.push_back({Destination::to_shard(shard_), best_qos_, serial_});
    single_ = entries_.empty() && entry.destination.kind == DestinationKind::Shard &&
              entry.selector.takes_all();
    if (single_) {
        shard_ = entry.destination.shard;
        best_qos_ = entry.best_qos;
        serial_ = entry.serial;
        return;
    }
    auto* at = std::ranges::lower_bound(entries_, entry.destination, {}, &RouteEntry::destination);
    if (at != entries_.end() && at->destination == entry.destination) {
        *at = std::move(entry);
    } else {
        entries_.insert(at, std::move(entry));
    }
}

void RouteTable::Routes::erase(const Destination& destination) {
    if (std::exchange(single_, false)) return;
    entries_.erase(std::ranges::lower_bound(entries_, destination, {}, &RouteEntry::destination));
    if (entries_.size() != 1) return;
    RouteEntry left = std::move(entries_[0]);
    entries_.clear();
    set(std::move(left));
}

bool RouteTable::change(const RouteChange& change) {
    Routes* routes = tree_.find(change.filter);
    if (routes == nullptr && change.remove) return false;
    if (routes == nullptr) routes = &tree_.get_or_insert(change.filter);
    const std::optional<RouteSerial> serial = routes->serial_of(change.destination);
    const bool found = serial.has_value();
    const bool older = serial && change.serial <= *serial;
    if (older && !mutated(RuleMutant::OlderRouteApplied)) return false;
    const bool node = change.destination.kind == DestinationKind::Node;
    if (change.remove) {
        if (!found) return false;
        routes->erase(change.destination);
        --size_;
        if (node) by_node_[change.destination.node].erase(std::string(change.filter));
        if (node && by_node_[change.destination.node].empty()) {
            by_node_.erase(change.destination.node);
        }
        if (routes->empty()) tree_.erase(change.filter);
        return true;
    }
    routes->set(change.entry());
    if (found) return true;
    if (node) by_node_[change.destination.node].emplace(change.filter);
    ++size_;
    return true;
}

bool RouteTable::remove_node(
    Incarnation node, uint32_t max,
    const std::function<void(std::string_view filter, const RouteEntry&)>& removed) {
    const Destination destination = Destination::to_node(node);
    while (true) {
        const auto found = by_node_.find(node);
        if (found == by_node_.end()) return false;
        if (max-- == 0) return true;
        const std::string filter = *found->second.begin();
        for (const RouteEntry& entry : routes_of(filter)) {
            if (entry.destination != destination) continue;
            removed(filter, entry);
            change({filter, destination, entry.best_qos, true, entry.serial.next()});
        }
    }
}

std::vector<Incarnation> RouteTable::nodes() const {
    std::vector<Incarnation> out;
    for (const auto& [node, filters] : by_node_)
        out.push_back(node);
    return out;
}

void RouteTable::for_each(
    const std::function<void(std::string_view filter, const RouteEntry&)>& visit) const {
    std::vector<std::string> filters;
    filters.reserve(tree_.size());
    tree_.for_each(
        [&filters](std::string_view filter, const Routes&) { filters.emplace_back(filter); });
    std::ranges::sort(filters);
    for (const std::string& filter : filters) {
        tree_.find(filter)->for_each([&](const RouteEntry& entry) { visit(filter, entry); });
    }
}

void RouteTable::for_each_filter(
    const std::function<void(std::string_view filter, const std::vector<RouteEntry>&)>& visit)
    const {
    std::vector<RouteEntry> entries;
    tree_.for_each([&](std::string_view filter, const Routes& routes) {
        entries.clear();
        routes.for_each([&entries](const RouteEntry& entry) { entries.push_back(entry); });
        visit(filter, entries);
    });
}

std::vector<RouteEntry> RouteTable::routes_of(std::string_view filter) const {
    std::vector<RouteEntry> entries;
    if (const Routes* routes = tree_.find(filter))
        routes->for_each([&entries](const RouteEntry& entry) { entries.push_back(entry); });
    return entries;
}

}  // namespace quorate::cluster
