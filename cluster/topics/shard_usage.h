// `ShardUsage`: what each tenant stores in one replica, counted as it changes.
//
// The counts are derived from the state, and never stored. Sessions, groups and delayed messages
// name their tenants. A retained message counts for the owner of its topic as of the last follow().
//
// Pure. Thread: the shard's worker. Owner: ShardState. Errors: none. Spec: G17.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "cluster/topics/usage_tracker.h"
#include "proto/base/hash.h"
#include "proto/base/ids.h"
#include "proto/mqtt/mount.h"

namespace quorate::cluster {

class RetainedTable;

class ShardUsage {
  public:
    // Without a tracker nobody is told, and no topic has an owner.
    explicit ShardUsage(UsageTracker* tracker) : tracker_(tracker) {}
    ~ShardUsage() { set_role(UsageRole::None); }
    ShardUsage(const ShardUsage&) = delete;
    ShardUsage& operator=(const ShardUsage&) = delete;

    // Does nothing for an empty name.
    void add(std::string_view tenant, const StoredUsage& change);
    // `tenant()` is called only for the first of a session's changes that follow each other.
    template <typename Tenant>
    void add_to_session(SessionId session, int64_t bytes, const Tenant& tenant) {
        if (session != last_session_) {
            last_counts_ = &counts_of(tenant());
            last_session_ = session;
        }
        last_counts_->queued_bytes += bytes;
    }
    void add_to_group(std::string_view group, int64_t bytes) {
        if (group.starts_with('$')) [[unlikely]]
            add(mqtt::tenant_of_share_name(group), {.queued_bytes = bytes});
    }
    // `count` is 1 or -1.
    void add_retained(std::string_view topic, int64_t count, uint32_t bytes) {
        if (owner_of_) add(owner_of_(topic), {.retained = count, .retained_bytes = count * bytes});
    }

    // Counts the retained messages of the tenants that have come or gone since the last call, and
    // tells the tracker of all changes.
    void follow(const RetainedTable& retained) {
        if (tracker_ != nullptr && tracker_->version() != version_) [[unlikely]]
            recount(retained);
        if (!changed_.empty()) report();
    }
    void set_role(UsageRole role);

  private:
    friend class ShardInvariants;
    struct Counts {
        StoredUsage now;
        StoredUsage reported;
        bool changed = false;
        // style-exempt(shared_ptr): see UsageTracker::sink_of
        std::shared_ptr<UsageSink> sink;
    };
    struct NameHash {
        using is_transparent = void;
        std::size_t operator()(std::string_view name) const { return hash64(name); }
    };
    // Its order reaches no output: the tracker only adds up.
    using Tenants = std::unordered_map<std::string, Counts, NameHash, std::equal_to<>>;

    // Returns its counts, and lists it as changed.
    [[nodiscard]] StoredUsage& counts_of(std::string_view tenant);
    void recount(const RetainedTable& retained);
    void forget_retained(std::string_view tenant);
    void report();
    void tell(Tenants::value_type& tenant, const StoredUsage& change, int64_t held, int64_t led);

    UsageTracker* tracker_;
    UsageRole role_ = UsageRole::None;
    uint64_t version_ = 0;
    TenantPrefixes::OwnerOf owner_of_;
    Tenants tenants_;  // those that store anything, and those in `changed_`
    std::vector<Tenants::value_type*> changed_;
    SessionId last_session_;  // 0: none since the last report()
    StoredUsage* last_counts_ = nullptr;
};

}  // namespace quorate::cluster
