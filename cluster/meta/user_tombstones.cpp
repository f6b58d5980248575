#include "cluster/meta/user_tombstones.h"

#include "cluster/meta/line_note.h"
#include "cluster/meta/meta_state.h"
#include "proto/base/user_line.h"

namespace quorate::cluster {
namespace {

// It keeps no hash, and is never longer than the user's entry, so it always fits.
std::string tombstone_of(std::string_view entry) {
    const std::string_view groups = groups_of_entry(entry);
    if (groups.empty() || entry.starts_with(':')) return std::string(kNoPassword);
    return std::string(kNoPassword).append(":").append(groups);
}

// The tombstone after a command has put `text`. Nothing: it stays as it is.
std::optional<std::string> tombstone_after(std::optional<std::string_view> stored,
                                           std::string_view text) {
    const std::optional<LineNote> change = LineNote::read(text);
    if (!change) return stored ? std::nullopt : std::optional<std::string>(text);
    // Only a line that is there starts a note, or a late report would undo `user forget`.
    const bool reports = !change->marks.empty() || !change->tenant.empty();
    if (!stored && reports && !change->any(LineMark::Has)) return std::nullopt;
    std::optional<LineNote> note = stored ? LineNote::read(*stored) : LineNote();
    if (!note) return std::nullopt;
    note->merge(*change);
    std::string merged = note->text();
    return merged.size() <= kMetaTextMax ? std::optional(std::move(merged)) : std::nullopt;
}

}  // namespace

UserTombstones::UserTombstones(const UserTable& before, std::span<const TextChange> changes) {
    std::map<std::string_view, std::optional<std::string_view>> users;  // as changed so far
    const auto user = [&](std::string_view name) -> std::optional<std::string_view> {
        if (const auto changed = users.find(name); changed != users.end()) return changed->second;
        const std::string* const stored = before.find(name);
        return stored != nullptr ? std::optional<std::string_view>(*stored) : std::nullopt;
    };
    const auto buried = [&](const std::string& key) -> std::optional<std::string_view> {
        if (const auto changed = tombstones_.find(key); changed != tombstones_.end())
            return changed->second;
        const std::string* const stored = before.find(key);
        return stored != nullptr ? std::optional<std::string_view>(*stored) : std::nullopt;
    };
    for (const TextChange& change : changes) {
        if (change.name.starts_with(kRemovedKeyPrefix)) {
            const std::string key(change.name);
            if (!change.text) {
                tombstones_[key] = std::nullopt;
            } else if (!user(change.name.substr(kRemovedKeyPrefix.size()))) {
                if (auto text = tombstone_after(buried(key), *change.text))
                    tombstones_[key] = std::move(text);
            }
            continue;
        }
        all_.push_back(change);
        if (!is_user(change.name)) continue;
        const std::string key = removed_key(change.name);
        if (change.text) {
            if (buried(key)) tombstones_[key] = std::nullopt;
        } else if (const auto entry = user(change.name)) {
            tombstones_[key] = tombstone_of(*entry);
        }
        users[change.name] = change.text;
    }
    for (const auto& [key, text] : tombstones_)
        all_.push_back({key, text});
}

}  // namespace quorate::cluster
