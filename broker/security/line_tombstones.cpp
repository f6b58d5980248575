#include "broker/security/line_tombstones.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "broker/security/user_room.h"
#include "cluster/meta/line_note.h"

namespace quorate::broker {

void LineTombstones::follow(const std::shared_ptr<const AuthChain>& chain) {
    {
        const std::lock_guard lock(mutex_);
        chain_ = chain;
    }
    if (chain == nullptr || thread_.running()) return;
    const Clock::time_point now = Clock::now();
    if (now < next_run_ || (written_.lock() == chain && now < next_look_) ||
        !cluster_.has(cluster::Feature::ClosedRights))
        return;
    if (!chain->may_guard_lines() && cluster_.users()->removed_count() == 0) return;
    next_look_ = now + std::chrono::seconds(5);
    const auto round = [this, chain] {
        if (!update(chain)) next_run_ = Clock::now() + std::chrono::seconds(1);
        return std::nullopt;
    };
    thread_.try_start({}, round).ignore_because("the next call tries again");
}

bool LineTombstones::is_in_force(std::string_view name, std::string_view tombstone) const {
    const std::optional<cluster::LineNote> note = cluster::LineNote::read(tombstone);
    if (!note || note->any(cluster::LineMark::Lost)) return true;
    const std::lock_guard lock(mutex_);
    return note->binds(node_of(cluster_.incarnation())) &&
           (chain_ == nullptr || !chain_->in_password_file(name));
}

bool LineTombstones::update(const std::shared_ptr<const AuthChain>& chain) {
    // The users come first, so that every node with a mark has joined by the time of the summary.
    const auto users = cluster_.users();
    const Result<cluster::ClusterSummary> summary = cluster_.summary();
    if (!summary.ok()) return false;
    std::set<NodeId> members;
    for (const cluster::NodeSummary& each : summary->nodes) {
        if (each.state != cluster::NodeState::Gone) members.insert(each.node);
    }
    if (!members.contains(summary->self)) return false;
    if (written_.lock() == chain && members == members_) return true;
    const Clock::time_point began = Clock::now();
    Notes notes = changed_notes(*chain, *users, members);
    notes.append_range(new_notes(*chain, *users));
    // Reading a large file again after each change of the users takes a twentieth of a core.
    next_run_ = Clock::now() + 20 * (Clock::now() - began);
    if (!write(notes)) return false;
    written_ = chain;
    members_ = std::move(members);
    return true;
}

LineTombstones::Notes LineTombstones::changed_notes(const AuthChain& chain,
                                                    const cluster::MetaUsers& users,
                                                    const std::set<NodeId>& members) const {
    using cluster::LineMark;
    const NodeId self = node_of(cluster_.incarnation());
    Notes notes;
    users.scan(cluster::kRemovedKeyPrefix, [&](const cluster::UserTable::Entry& entry) {
        const std::string_view key = entry.first;
        if (!key.starts_with(cluster::kRemovedKeyPrefix)) return false;
        const std::optional<cluster::LineNote> note = cluster::LineNote::read(entry.second);
        if (!note) return true;
        cluster::LineNote change;
        const std::string_view name = key.substr(cluster::kRemovedKeyPrefix.size());
        const bool has = chain.in_password_file(name);
        const LineMark mark = has ? LineMark::Has : LineMark::Lost;
        const auto own = note->marks.find(self);
        if (own == note->marks.end() ? has : own->second != mark) change.marks[self] = mark;
        for (const auto& each : note->marks) {
            if (!members.contains(each.first)) change.marks[each.first] = LineMark::Retired;
        }
        // Only one node corrects the tenant, or nodes with different files would do so for ever.
        const bool first = own != note->marks.end() && own == note->marks.begin();
        const std::string_view tenant = chain.tenant_of_line(name);
        if (tenant != note->tenant && (note->tenant.empty() || first)) change.tenant = tenant;
        if (!change.marks.empty() || !change.tenant.empty()) notes.emplace_back(key, change.text());
        return true;
    });
    return notes;
}

LineTombstones::Notes LineTombstones::new_notes(const AuthChain& chain,
                                                const cluster::MetaUsers& users) {
    cluster::LineNote note{{{node_of(cluster_.incarnation()), cluster::LineMark::Has}}};
    Notes notes;
    for (const std::string_view name : chain.guarded_lines()) {
        if (name.size() > cluster::kMetaTextMax || users.contains(name)) continue;
        std::string key = cluster::removed_key(name);
        if (users.contains(key)) continue;
        note.tenant = chain.tenant_of_line(name);
        notes.emplace_back(std::move(key), note.text());
    }
    const UserRoom room = user_room(cluster_, memory_limit_.load());
    const std::size_t fit = room.limit / 2 - std::min(room.held, room.limit / 2);
    const bool lacks_room = notes.size() > fit;
    if (!std::exchange(warned_, lacks_room) && lacks_room) {
        log_.warn({"password_lines_unguarded",
                   "half of the limit of users is taken, so these lines of password files would "
                   "leave no tombstone; ban a name when you remove its line"},
                  {{"lines", notes.size() - fit}, {"limit", room.limit}});
    }
    notes.resize(std::min(notes.size(), fit));
    return notes;
}

bool LineTombstones::write(const Notes& notes) {
    constexpr std::size_t kBatchBytes = 64U << 10U;
    for (auto next = notes.begin(); next != notes.end();) {
        if (thread_.stopping()) return false;
        std::vector<cluster::TextChange> changes;
        for (std::size_t bytes = 0; next != notes.end() && bytes < kBatchBytes; ++next) {
            changes.push_back({next->first, next->second});
            bytes += next->first.size() + next->second.size();
        }
        const Result<cluster::MetaCode> code = cluster_.change_users_briefly(std::move(changes));
        if (!code.ok() || *code != cluster::MetaCode::Applied) return false;
    }
    return true;
}

}  // namespace quorate::broker
