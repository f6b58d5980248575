#include "cluster/meta/user_tombstones.h"

#include "proto/base/user_line.h"

namespace quorate::cluster {
namespace {

// It keeps no hash, and is never longer than the user's entry, so it always fits.
std::string tombstone_of(std::string_view entry) {
    const std::string_view groups = groups_of_entry(entry);
    if (groups.empty() || entry.starts_with(':')) return std::string(kNoPassword);
    return std::string(kNoPassword).append(":").append(groups);
}

}  // namespace

UserTombstones::UserTombstones(const UserTable& before, std::span<const TextChange> changes) {
    std::map<std::string_view, std::optional<std::string_view>> users;  // as changed so far
    const auto user = [&](std::string_view name) -> std::optional<std::string_view> {
        if (const auto changed = users.find(name); changed != users.end()) return changed->second;
        const std::string* const stored = before.find(name);
        return stored != nullptr ? std::optional<std::string_view>(*stored) : std::nullopt;
    };
    const auto buried = [&](const std::string& key) {
        const auto changed = tombstones_.find(key);
        return changed != tombstones_.end() ? changed->second.has_value() : before.contains(key);
    };
    for (const TextChange& change : changes) {
        if (change.name.starts_with(kRemovedKeyPrefix)) {
            const std::string key(change.name);
            if (!change.text) {
                tombstones_[key] = std::nullopt;
            } else if (!buried(key) && !user(change.name.substr(kRemovedKeyPrefix.size()))) {
                tombstones_[key] = *change.text;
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
