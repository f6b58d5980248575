// Judges what one command of `meta` does to tenants, and to the users and queues in them.
//
//   none ──► active ◄──► closing
//              │            │
//              ▼            ▼
//           removing ──► removed ──(mqtt::kForgetTenant)──► none
//
// From level 18, the deletion of a closing or removing tenant's record stores its tombstone, so no
// caller can leave one out. Below that level the record goes.
//
// Pure. Thread: any. Owner: the command. Errors: a MetaRefusal.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/meta/meta_command.h"
#include "cluster/meta/queue_table.h"
#include "proto/mqtt/tenant_record.h"

namespace quorate::cluster {

// Returns a tenant or a tombstone.
[[nodiscard]] std::optional<mqtt::TenantRecord> tenant_under(const UserTable& records,
                                                             std::string_view key);

class TenantChanges {
  public:
    // `before` and the texts of the changes outlive this object. See Revisions for `counted`.
    TenantChanges(const UserTable& before, uint32_t level, bool counted)
        : before_(before), level_(level), counted_(counted) {}

    // Takes the command's next change, of any record.
    [[nodiscard]] MetaRefusal add(const TextChange& change);
    // Returns what is to be stored for those changes. Call it once, after the last add().
    [[nodiscard]] std::span<const TextChange> finish();
    // Judges the table that has resulted.
    [[nodiscard]] MetaRefusal check(const UserTable& after) const;

  private:
    [[nodiscard]] MetaRefusal add_tenant(const TextChange& change);
    [[nodiscard]] MetaRefusal add_queue(const TextChange& change);
    void note_entry(const TextChange& change);
    [[nodiscard]] MetaRefusal check_references(const UserTable& after) const;

    const UserTable& before_;
    const uint32_t level_;
    const bool counted_;
    std::vector<TextChange> changes_;
    std::deque<std::string> tombstones_;    // the texts that changes_ point to
    std::set<std::string_view> forgotten_;  // the keys of tombstones
    std::set<std::string_view> reused_;     // the same, of those that a tenant replaces
    std::set<std::string_view> added_;      // the keys of new tenants
    std::set<std::string_view> deleted_;    // the keys of tenants that go
    std::set<std::string_view> entered_;    // the tenants that get a user or a queue
    std::vector<QueueRecord> placed_;       // that are new, or have another `cross_tenant`
};

}  // namespace quorate::cluster
