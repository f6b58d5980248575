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
    if (now < next_run_ || (written_ == chain && now < next_look_) ||
        !cluster_.has(cluster::Feature::ClosedRights))
        return;
    if (!chain->may_guard_lines() && cluster_.users()->removed_count() == 0) {
        written_ = nullptr;
        users_ = nullptr;
        return;
    }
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
    if (written_ == chain && members == members_) return true;
    const Clock::time_point began = Clock::now();
    using Entry = cluster::UserTable::Entry;
    Notes notes;
    std::vector<std::string_view> guarded;
    // Lines for which there was no room are tried again.
    if (users_ == nullptr || !written_->has_files_of(*chain) || members != members_ || warned_) {
        for (const Entry& entry : users->entries().below(cluster::kRemovedKeyPrefix))
            check_note(*chain, entry, members, notes);
        guarded = chain->guarded_lines();
    } else {
        users->entries().changes_since(users_->entries(), [&](const Entry* was, const Entry* is) {
            std::string_view name = (is != nullptr ? is : was)->first;
            if (name.starts_with(cluster::kRemovedKeyPrefix)) {
                name.remove_prefix(cluster::kRemovedKeyPrefix.size());
                if (is != nullptr) check_note(*chain, *is, members, notes);
            }
            if (is == nullptr && chain->guards_line(name)) guarded.push_back(name);
        });
    }
    notes.append_range(new_notes(*chain, *users, guarded));
    // Reading a large file again and again takes a twentieth of a core.
    next_run_ = Clock::now() + 20 * (Clock::now() - began);
    // What is written here may be forgotten before the next look, which would then see no change.
    users_ = notes.empty() ? users : nullptr;
    if (!write(notes)) return false;
    written_ = chain;
    members_ = std::move(members);
    return true;
}

void LineTombstones::check_note(const AuthChain& chain, const cluster::UserTable::Entry& tombstone,
                                const std::set<NodeId>& members, Notes& notes) const {
    using cluster::LineMark;
    const NodeId self = node_of(cluster_.incarnation());
    const std::string_view key = tombstone.first;
    const std::optional<cluster::LineNote> note = cluster::LineNote::read(tombstone.second);
    if (!note) return;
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
}

LineTombstones::Notes LineTombstones::new_notes(const AuthChain& chain,
                                                const cluster::MetaUsers& users,
                                                std::span<const std::string_view> guarded) {
    cluster::LineNote note{{{node_of(cluster_.incarnation()), cluster::LineMark::Has}}};
    Notes notes;
    for (const std::string_view name : guarded) {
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
