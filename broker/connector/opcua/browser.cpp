#include "broker/connector/opcua/browser.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <span>
#include <utility>

#include <fmt/format.h>

#include "broker/connector/opcua/values.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker::connector::opcua {
namespace {

constexpr uint32_t kObjectsFolder = 85;
constexpr uint32_t kLevelsMax = 64;
constexpr std::size_t kPagesMax = 1000;  // of one node
constexpr uint32_t kPageChildren = 1000;
// Siblings share their requests, which also fetch the children of those that have few.
constexpr std::size_t kSiblingsMax = 32;
constexpr uint32_t kFewChildren = 16;
constexpr std::size_t kHeldBytesMax = std::size_t{32} << 20U;
constexpr std::size_t kShownValueBytesMax = 256;

struct Visit {
    Child child;
    BrowseEntry entry;
    std::optional<std::vector<Child>> children{};  // none: they are not all known
    std::optional<NodeId> unit{};
};

std::vector<ReadItem> reads_of(const Visit& visit) {
    if (!visit.child.variable) return {};
    std::vector<ReadItem> items{{visit.child.node}, {visit.child.node, Attribute::UserAccessLevel}};
    if (visit.unit) items.push_back({*visit.unit});
    return items;
}

// `values` answers reads_of().
void describe_variable(Visit& visit, std::span<const DataValue> values) {
    BrowseEntry& entry = visit.entry;
    const DataValue& data = values[0];
    const Result<PointValue>& level = values[1].value;
    const auto* bits = level.ok() ? std::get_if<uint64_t>(&*level) : nullptr;
    const uint64_t access = bits != nullptr ? *bits : 0;
    entry.writable = (access & 2U) != 0 && !data.array && data.type != Builtin::Other;
    if (!data.type_name.empty()) entry.type = data.type_name + (data.array ? "[]" : "");
    if (visit.unit && !values[2].texts.empty()) entry.unit = values[2].texts[0].substr(0, 64);
    const gateway::Sample sample = sample_of(data, {});
    if (!sample.value.ok()) {
        entry.error = sample.value.error().message;
    } else if (entry.value = gateway::value_text(*sample.value);
               entry.value.size() > kShownValueBytesMax) {
        entry.value = fmt::format(R"-("({} bytes)")-", entry.value.size());
    }
    // Such as a sensor that is offline.
    const bool may_recover = data.status.bad() && !is_gone(data.status) && (access & 1U) != 0;
    if ((sample.value.ok() || may_recover) && mqtt::valid_utf8(entry.address) &&
        parse_node(entry.address))
        entry.point_keys = {{"node", entry.address}};
}

class Walk {
  public:
    Walk(BrowseSource& source, Listing& listing, uint32_t depth, bool from_top)
        : source_(source), listing_(listing), depth_(depth), from_top_(from_top) {}

    [[nodiscard]] Result<std::vector<Child>> children_of(const NodeId& node);
    // False: the listing has ended.
    bool list(std::vector<Child> children, uint32_t level);

  private:
    void hold(std::vector<Child>& found, std::vector<Child>& kept);
    void glance(std::span<Visit> visits);
    void read(std::span<Visit> visits);
    bool add(Visit& visit, uint32_t level);

    BrowseSource& source_;
    Listing& listing_;
    const uint32_t depth_;
    const bool from_top_;
    std::set<NodeId> listed_;
    std::set<NodeId> entered_;
    std::size_t held_bytes_ = 0;
};

void Walk::hold(std::vector<Child>& found, std::vector<Child>& kept) {
    for (Child& child : found) {
        const auto node = locate({child.uri, child.node}, source_.facts().namespaces);
        if (!node) continue;
        held_bytes_ +=
            sizeof child + child.node.bytes.size() + child.uri.size() + child.name.size();
        if (held_bytes_ > kHeldBytesMax) return listing_.cut_short("the server lists too much");
        child.node = *node;
        kept.push_back(std::move(child));
    }
}

Result<std::vector<Child>> Walk::children_of(const NodeId& node) {
    entered_.insert(node);
    std::vector<Child> children;
    Result<Reply> reply = source_.call(Browse{{node}, kPageChildren});
    for (std::size_t page = 1;; ++page) {
        if (reply.ok() && reply->children[0].status.bad())
            reply = Error{ErrorCode::NotFound, reply->children[0].status.name};
        if (!reply.ok()) {
            if (page == 1) return reply.error();
            listing_.cut_short("the server has broken off a list: " + reply.error().message);
            return children;
        }
        hold(reply->children[0].found, children);
        const std::string continuation = reply->children[0].continuation;
        if (continuation.empty()) return children;
        const bool release = page == kPagesMax || children.size() > Listing::kEntriesMax ||
                             held_bytes_ > kHeldBytesMax;
        reply = source_.call(BrowseNext{{continuation}, release});
        if (page == kPagesMax) listing_.cut_short("the server's list of children does not end");
        if (release) return children;
    }
}

// After a failure, children_of() asks for each.
void Walk::glance(std::span<Visit> visits) {
    Browse request{{}, kFewChildren};
    for (const Visit& visit : visits)
        request.nodes.push_back(visit.child.node);
    Result<Reply> reply = source_.call(std::move(request));
    if (!reply.ok()) return;
    BrowseNext release{{}, true};
    for (std::size_t i = 0; i < visits.size(); ++i) {
        Children& result = reply->children[i];
        const auto unit = std::ranges::find_if(result.found, &Child::is_unit);
        if (unit != result.found.end())
            visits[i].unit = locate({unit->uri, unit->node}, source_.facts().namespaces);
        if (!result.continuation.empty()) {
            release.continuations.push_back(std::move(result.continuation));
        } else if (!result.status.bad() && result.found.size() <= kFewChildren) {
            hold(result.found, visits[i].children.emplace());
        }
    }
    if (!release.continuations.empty())
        source_.call(std::move(release)).ignore_because("they end with the session");
}

void Walk::read(std::span<Visit> visits) {
    Read request;
    for (const Visit& visit : visits)
        std::ranges::move(reads_of(visit), std::back_inserter(request.items));
    if (request.items.empty()) return;
    const Result<Reply> reply = source_.call(std::move(request));
    if (!reply.ok() && visits.size() == 1) visits[0].entry.error = reply.error().message;
    std::size_t at = 0;
    for (Visit& visit : visits) {
        if (!visit.child.variable) continue;
        if (reply.ok()) {
            describe_variable(visit, std::span(reply->values).subspan(at));
            at += reads_of(visit).size();
        } else if (visits.size() > 1) {
            read({&visit, 1});
        }
    }
}

bool Walk::add(Visit& visit, uint32_t level) {
    const NodeId& node = visit.child.node;
    // References can form cycles, and a node can have several parents.
    if (!listed_.insert(node).second) visit.entry.point_keys.clear();
    const bool enters = level != depth_ && !(from_top_ && level == 1 && node.index == 0) &&
                        entered_.insert(node).second;
    if (enters && !visit.children) {
        Result<std::vector<Child>> children = children_of(node);
        if (children.ok()) {
            visit.children = std::move(children).value();
        } else if (visit.entry.error.empty()) {
            visit.entry.error = children.error().message;
        }
    }
    visit.entry.expandable = !visit.children || !visit.children->empty();
    if (!listing_.add(std::move(visit.entry))) return false;
    if (!enters || !visit.children || visit.children->empty()) return true;
    if (level < kLevelsMax) return list(std::move(*visit.children), level + 1);
    listing_.cut_short(fmt::format("it has reached the limit of {} levels", kLevelsMax));
    return true;
}

bool Walk::list(std::vector<Child> children, uint32_t level) {
    const std::size_t together = std::min(kSiblingsMax, source_.facts().browses_max);
    for (std::size_t at = 0; at < children.size();) {
        if (!source_.can_go_on()) return false;
        std::vector<Visit> visits;
        for (; at < children.size() && visits.size() < together; ++at) {
            Child& child = children[at];
            BrowseEntry entry{node_text(address_of(child.node, source_.facts().namespaces)), level,
                              child.name, child.variable ? "Variable" : "Object"};
            visits.push_back({std::move(child), std::move(entry)});
        }
        glance(visits);
        read(visits);
        for (Visit& visit : visits) {
            if (!source_.can_go_on() || !add(visit, level)) return false;
        }
    }
    return source_.can_go_on();
}

}  // namespace

Status browse_server(BrowseSource& source, const std::optional<NodeAddress>& from, uint32_t depth,
                     Listing& listing) {
    const NodeAddress top = from.value_or(NodeAddress{{}, standard_node(kObjectsFolder)});
    const std::optional<NodeId> node = locate(top, source.facts().namespaces);
    if (!node) return Error{ErrorCode::NotFound, "the server has no namespace " + top.uri};
    Walk walk(source, listing, depth, !from);
    Result<std::vector<Child>> children = walk.children_of(*node);
    if (!children.ok()) {
        return Error{children.error().code,
                     fmt::format("cannot browse {}: {}", node_text(top), children.error().message)};
    }
    walk.list(std::move(children).value(), 1);
    return {};
}

}  // namespace quorate::broker::connector::opcua
