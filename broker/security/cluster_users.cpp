#include "broker/security/cluster_users.h"

#include "cluster/meta/line_note.h"
#include "proto/base/hash.h"
#include "proto/base/user_line.h"

namespace quorate::broker {

ClusterUsers::ClusterUsers(std::shared_ptr<const cluster::MetaUsers> table, uint64_t seed,
                           const ClusterUsers* earlier, bool only_tombstones, NodeId self)
    : table_(std::move(table)), seed_(seed), only_tombstones_(only_tombstones), self_(self) {
    if (only_tombstones_) return;
    using Entry = cluster::UserTable::Entry;
    const auto count = [this](const Entry* entry, int step) {
        if (entry == nullptr) return;
        if (cluster::is_user(entry->first) && !has_password(entry->second))
            without_password_ += step;
        if (!entry->second.starts_with("$scram-")) return;
        const ScramHash hash =
            entry->second.starts_with("$scram-sha-256") ? ScramHash::Sha256 : ScramHash::Sha512;
        scram_users_[static_cast<std::size_t>(hash)] += step;
    };
    const cluster::UserTable none;
    const cluster::UserTable& before = earlier != nullptr ? *earlier->table_ : none;
    if (earlier != nullptr) {
        scram_users_ = earlier->scram_users_;
        without_password_ = earlier->without_password_;
        with_password_ = earlier->with_password_;
    }
    table_->entries().changes_since(before.entries(), [&](const Entry* was, const Entry* is) {
        count(was, -1);
        count(is, 1);
    });
    if (size() == 0 || lookup(with_password_)) return;
    table_->scan_users({}, {}, [this](const Entry& entry) {
        if (has_password(entry.second)) with_password_ = entry.first;
        return !has_password(entry.second);
    });
}

const std::string* ClusterUsers::entry_of(std::string_view name) const {
    return cluster::is_user(name) && !only_tombstones_ ? table_->find(name) : nullptr;
}

Tombstone ClusterUsers::tombstone(std::string_view name) const {
    if (table_->removed_count() == 0) return Tombstone::None;
    const std::string* const text = table_->find(cluster::removed_key(name));
    if (text == nullptr) return Tombstone::None;
    const std::optional<cluster::LineNote> note = cluster::LineNote::read(*text);
    if (!note) return Tombstone::OfUser;
    return note->binds(self_) ? Tombstone::OfLine : Tombstone::None;
}

bool ClusterUsers::line_had_tenant(std::string_view name) const {
    if (table_->removed_count() == 0) return false;
    const std::string* const text = table_->find(cluster::removed_key(name));
    const auto note = text != nullptr ? cluster::LineNote::read(*text) : std::nullopt;
    return note && !note->tenant.empty();
}

std::optional<std::vector<std::string>> ClusterUsers::groups_of(std::string_view name) const {
    const std::string* const text = entry_of(name);
    if (text == nullptr) return std::nullopt;
    std::vector<std::string> groups;
    for (const std::string_view group : split_fields(groups_of_entry(*text), ',')) {
        if (!group.empty()) groups.emplace_back(group);
    }
    return groups;
}

bool ClusterUsers::has_without_password(std::string_view name) const {
    const std::string* const text = entry_of(name);
    return text != nullptr && !has_password(*text);
}

std::optional<PasswordUser> ClusterUsers::lookup(std::string_view name) const {
    const std::string* const text = entry_of(name);
    if (text == nullptr || !has_password(*text)) return std::nullopt;
    const auto line = PasswordFile::parse(std::string(name) + ":" + *text, {}, seed_);
    std::optional<PasswordUser> user = line ? line->lookup(name) : std::nullopt;
    if (user) user->stored_hash = hash64(*text, seed_);
    return user;
}

// Asked for every client at a reload, so it seldom parses.
std::optional<bool> ClusterUsers::holds(const Proof& proof) const {
    const std::string* const text = entry_of(proof.username);
    if (text == nullptr) return std::nullopt;
    if (hash64(*text, seed_) == proof.stored_hash) return true;
    const auto user = lookup(proof.username);
    return user ? std::optional(user->entry == proof.entry) : std::nullopt;
}

PasswordUser ClusterUsers::stand_in(std::string_view name) const {
    const auto& [picked, text] = table_->pick_user(hash64(name, seed_));
    return lookup(has_password(text) ? picked : with_password_).value_or(PasswordUser());
}

}  // namespace quorate::broker
