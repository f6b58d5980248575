// Finds what refers to a tenant without a scan: its users and queues, and the prefixes and queues
// that lie in its way. It follows from the records, so it is built at load and never stored.
//
// Pure. Thread: any; immutable, and copies share their tables.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/meta/user_table.h"

namespace quorate::cluster {

class TenantIndex {
  public:
    [[nodiscard]] static TenantIndex of(const UserTable& records);
    // `changes` have made `after` of `before`, whose index this is.
    [[nodiscard]] TenantIndex with(const UserTable& before, const UserTable& after,
                                   std::span<const TextChange> changes) const;

    [[nodiscard]] std::size_t tenants() const { return tenants_; }  // with the tombstones
    [[nodiscard]] std::size_t queues() const { return queues_; }
    // Returns how many users and queues belong to the tenant.
    [[nodiscard]] uint64_t members(std::string_view tenant) const;
    // Both return names of tenants and tombstones: those whose prefix `path` begins with, and also
    // those whose prefix begins with `prefix`.
    [[nodiscard]] std::vector<std::string_view> above(std::string_view path) const;
    [[nodiscard]] std::vector<std::string_view> overlapping(std::string_view prefix) const;
    // Returns the queues that skip the topics of tenants and have all of theirs under `prefix`.
    [[nodiscard]] std::vector<std::string_view> queues_under(std::string_view prefix) const;

    [[nodiscard]] bool equals(const TenantIndex& other) const;

  private:
    class Update;

    UserTable members_;   // by tenant, a u64
    UserTable prefixes_;  // these two are keyed by a path, a NUL and the name, which is the text
    UserTable filters_;
    std::size_t tenants_ = 0;
    std::size_t queues_ = 0;
};

}  // namespace quorate::cluster
