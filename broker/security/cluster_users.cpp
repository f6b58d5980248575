#include "broker/security/cluster_users.h"

#include "proto/base/hash.h"

namespace quorate::broker {

ClusterUsers::ClusterUsers(std::shared_ptr<const cluster::MetaUsers> table, uint64_t seed,
                           const ClusterUsers* earlier)
    : table_(std::move(table)), seed_(seed) {
    const auto counter = [this](int step) {
        return [this, step](const cluster::UserTable::Entry& entry) {
            if (!entry.second.starts_with("$scram-")) return;
            const ScramHash hash =
                entry.second.starts_with("$scram-sha-256") ? ScramHash::Sha256 : ScramHash::Sha512;
            scram_users_[static_cast<std::size_t>(hash)] += step;
        };
    };
    const cluster::UserTable none;
    const cluster::UserTable& before = earlier != nullptr ? *earlier->table_ : none;
    if (earlier != nullptr) scram_users_ = earlier->scram_users_;
    before.scan_unshared(*table_, counter(-1));
    table_->scan_unshared(before, counter(1));
}

std::optional<PasswordUser> ClusterUsers::lookup(std::string_view name) const {
    const std::string* const text = cluster::is_user(name) ? table_->find(name) : nullptr;
    if (text == nullptr) return std::nullopt;
    const auto line = PasswordFile::parse(std::string(name) + ":" + *text, {}, seed_);
    std::optional<PasswordUser> user = line ? line->lookup(name) : std::nullopt;
    if (user) user->stored_hash = hash64(*text, seed_);
    return user;
}

// Asked for every client after each change, so it seldom parses.
std::optional<bool> ClusterUsers::holds(const Proof& proof) const {
    const std::string* const text = table_->find(proof.username);
    if (text == nullptr) return std::nullopt;
    if (hash64(*text, seed_) == proof.stored_hash) return true;
    const auto user = lookup(proof.username);
    return user ? std::optional(user->entry == proof.entry) : std::nullopt;
}

PasswordUser ClusterUsers::stand_in(std::string_view name) const {
    return lookup(table_->pick_user(hash64(name, seed_)).first).value_or(PasswordUser());
}

}  // namespace quorate::broker
