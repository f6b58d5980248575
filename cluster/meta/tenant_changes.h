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
// Pure. Thread: any. Owner: the command. Errors: a MetaCode.
#pragma once

#include <cstdint>
#include <deque>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/meta/meta_command.h"
#include "cluster/meta/user_table.h"

namespace quorate::cluster {

class TenantChanges {
  public:
    // `before` and the texts of the changes outlive this object.
    TenantChanges(const UserTable& before, uint32_t level) : before_(before), level_(level) {}

    // Takes the command's next change, of any record.
    [[nodiscard]] MetaCode add(const TextChange& change);
    // Returns what is to be stored for those changes. Call it once, after the last add().
    [[nodiscard]] std::span<const TextChange> finish();
    // Judges the table that has resulted.
    [[nodiscard]] MetaCode check(const UserTable& after) const;

  private:
    [[nodiscard]] MetaCode add_tenant(const TextChange& change);
    void note_entry(const TextChange& change);

    const UserTable& before_;
    const uint32_t level_;
    std::vector<TextChange> changes_;
    std::deque<std::string> tombstones_;    // the texts that changes_ point to
    std::set<std::string_view> forgotten_;  // the keys of tombstones
    std::set<std::string_view> reused_;     // the same, of those that a tenant replaces
    std::set<std::string_view> entered_;    // the tenants that get a user or a queue
    bool adds_tenant_ = false;
};

}  // namespace quorate::cluster
