// Holds the users in `meta`, sorted by name. A change creates a new table that shares all that
// it does not touch, so it costs about the same however many users there are. The table also keeps
// the tenants and queues parsed, so that no reader has to.
//
// Names that begin with # are not users: brokers keep bans, tokens, tenants and queues under them.
// So is the tombstone of a removed user, which `meta` itself writes from level 18 on:
//
//   #removed NAME   !:GROUPS   the user was removed, and had these groups
//   #removed NAME   file       a password file has had a line for it
//
// Pure. Thread: any; immutable. Errors: none.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cluster/meta/shared_set.h"

namespace quorate::cluster {

class QueueTable;
class TenantTable;

struct TextChange {
    std::string_view name;
    std::optional<std::string_view> text;  // If unset, the entry is removed.
};

[[nodiscard]] inline bool is_user(std::string_view name) {
    return !name.starts_with('#');
}

inline constexpr std::string_view kRemovedKeyPrefix = "#removed ";
// The text of a tombstone that a broker writes ahead of time, since nobody tells it when a line
// leaves a file. It counts only where no password file has the name.
inline constexpr std::string_view kRemovedFromFile = "file";
// Says that some node has had a login method. Nothing removes it, since a node that is down or has
// lost its options must not open the admin ports of the others.
inline constexpr std::string_view kLoginsKey = "#logins";

[[nodiscard]] inline std::string removed_key(std::string_view name) {
    return std::string(kRemovedKeyPrefix).append(name);
}

class UserTable {
  public:
    using Entry = std::pair<std::string, std::string>;  // name and text
    using Entries = SharedSet<Entry, &Entry::first>;

    [[nodiscard]] UserTable with(std::span<const TextChange> changes) const;
    // Adds an entry in place. Requires: the table is not shared yet.
    void append(std::string_view name, std::string_view text);

    // Returns the text stored under `name`, or null if there is none.
    [[nodiscard]] const std::string* find(std::string_view name) const;
    [[nodiscard]] bool contains(std::string_view name) const { return find(name) != nullptr; }
    [[nodiscard]] std::size_t size() const { return entries_.size(); }
    [[nodiscard]] bool empty() const { return entries_.empty(); }
    [[nodiscard]] std::size_t user_count() const { return users_; }
    // Of tombstones. Each takes a user's place in the limit.
    [[nodiscard]] std::size_t removed_count() const { return removed_; }
    // Visits entries in order, from the first name not below `from`, until `visit` returns false.
    void scan(std::string_view from, const std::function<bool(const Entry&)>& visit) const;
    [[nodiscard]] const Entries& entries() const { return entries_; }
    // Each of these two is the same object until one of its records changes.
    // style-exempt(shared_ptr): null if there is no tenant and no tombstone of one.
    [[nodiscard]] std::shared_ptr<const TenantTable> tenants() const { return tenants_; }
    // style-exempt(shared_ptr): never null.
    [[nodiscard]] std::shared_ptr<const QueueTable> queues() const;
    // As scan(), but only the users, or those of `tenant` unless that is empty.
    void scan_users(std::string_view tenant, std::string_view from,
                    const std::function<bool(const Entry&)>& visit) const;
    // Returns an arbitrary user, chosen by `hash`. Requires: user_count() > 0.
    [[nodiscard]] const Entry& pick_user(uint64_t hash) const;

  private:
    void apply(const TextChange& change);

    Entries entries_;
    SharedSet<std::string, std::identity{}> members_;  // TENANT,NAME for each user in a tenant
    // style-exempt(shared_ptr): tables on many threads share them.
    std::shared_ptr<TenantTable> tenants_;
    std::shared_ptr<QueueTable> queues_;  // style-exempt(shared_ptr): the same; null if empty
    std::size_t users_ = 0;
    std::size_t removed_ = 0;
};

}  // namespace quorate::cluster
