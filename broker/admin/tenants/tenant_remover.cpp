#include "broker/admin/tenants/tenant_remover.h"

#include <algorithm>
#include <utility>

#include "broker/admin/tenants/tenant_leftovers.h"
#include "broker/admin/tenants/tenant_sweep.h"
#include "broker/admin/tenants/tenant_views.h"
#include "cluster/meta/definition_kinds.h"
#include "cluster/meta/queue_table.h"
#include "proto/base/user_line.h"

namespace quorate::broker {
namespace {

constexpr std::chrono::seconds kRemovalWarnsAfter{20};
constexpr std::chrono::seconds kRemovalWarnsEvery{60};
constexpr std::chrono::seconds kRemovalPauseMax{10};
constexpr std::size_t kRecordsPerChange = 2000;

// Calls `visit(tenant, key)` for each user and declared queue of these tenants.
template <typename Visit>
void visit_tenant_records(const cluster::UserTable& records,
                          const std::vector<mqtt::TenantRecord>& tenants, const Visit& visit) {
    const auto queues = records.queues();
    for (const mqtt::TenantRecord& tenant : tenants) {
        for (const cluster::QueueRecord& queue : queues->of_tenant(tenant.name))
            visit(tenant.name, queue.key());
        records.scan_users(tenant.name, {}, [&](const cluster::UserTable::Entry& entry) {
            visit(tenant.name, entry.first);
            return true;
        });
    }
}

// A user may have moved to another tenant since it was found.
bool still_leaves(const cluster::BrokerRecords& records, std::string_view key) {
    const cluster::DefinitionKind& kind = *cluster::kind_of(cluster::RecordKind::User, key);
    const std::string_view text = records.text_of(kind.table, key);
    const bool is_tenant = kind.id == cluster::DefinitionId::Tenant;
    const auto tenant =
        stored_tenant(*records.users, is_tenant ? kind.name_in(key) : kind.tenant_of(key, text));
    if (is_tenant) return !tenant || !tenant->active();
    return text.empty() || (tenant && tenant->removing);
}

}  // namespace

void TenantRemover::supervise(const TenantTable* tenants) {
    if (thread_.running()) return;
    const Clock::time_point now = Clock::now();
    const auto earlier = std::exchange(seen_since_, {});
    std::vector<mqtt::TenantRecord> leaving;
    std::vector<mqtt::TenantRecord> closing;
    Clock::time_point newest;
    for (const Tenant& each : tenants != nullptr ? tenants->leaving() : TenantTable::Tenants()) {
        const auto known = earlier.find(each.record.name);
        const Clock::time_point since = known != earlier.end() ? known->second : now;
        seen_since_.emplace(each.record.name, since);
        newest = std::max(newest, since);
        (each.record.closing ? closing : leaving).push_back(each.record);
    }
    if (newest == now) next_warning_ = now + kRemovalWarnsAfter;
    if (seen_since_.empty() || (newest != now && now < next_run_)) return;
    const Result<cluster::ClusterSummary> summary = target_.membership.local_summary();
    if (!summary.ok() || summary->meta_leader != summary->self) return;
    auto round = [this, leaving = std::move(leaving), closing = std::move(closing),
                  age = now - newest] {
        if (const Status settled = closing.empty() ? Status() : settle_closing(closing);
            !settled.ok())
            note_waiting(closing.front().name, settled.error().message);
        if (!leaving.empty()) run(leaving);
        next_run_ = Clock::now() + std::min<Clock::duration>(age / 10, kRemovalPauseMax);
        return std::nullopt;
    };
    thread_.try_start({}, std::move(round)).ignore_because("the next call tries again");
}

// A message can pass from a shard that is not yet swept to one that is, so a tenant has to be found
// empty twice in a row. The first of the three passes usually deletes.
void TenantRemover::run(const std::vector<mqtt::TenantRecord>& tenants) {
    const std::string& first = tenants.front().name;
    if (const Status removed = remove_users(tenants); !removed.ok())
        return note_waiting(first, removed.error().message);
    const bool buries = target_.membership.has(cluster::Feature::ClosedRights);
    TenantSweep sweep{TenantSweep::Purpose::Deletion, tenants,
                      [this] { return !thread_.stopping(); }};
    TenantFindings left;
    for (int pass = 0; pass < 3; ++pass) {
        // Nobody may read a tombstone's messages, so they would fill a declared queue for good.
        sweep.purpose =
            buries && pass == 0 ? TenantSweep::Purpose::Purge : TenantSweep::Purpose::Deletion;
        Result<TenantFindings> found = sweep_tenants(target_, sweep);
        if (!found.ok()) return note_waiting(first, found.error().message);
        if (pass > 0) left.merge(*found);
    }
    // Without tombstones, only the record guards the tenant's messages that others still have.
    if (!buries) {
        Result<TenantFindings> found = find_leftovers(target_, tenants, sweep.go_on);
        if (!found.ok()) return note_waiting(first, found.error().message);
        left.merge(*found);
    }
    std::vector<std::string> keys;
    for (const mqtt::TenantRecord& each : tenants) {
        if (!left.contains(each.name)) keys.push_back(mqtt::tenant_key(each.name));
    }
    if (const Status written = remove_records(keys); !written.ok())
        return note_waiting(first, written.error().message);
    if (left.empty()) return;
    const auto& [name, holdings] = *left.begin();
    const std::string held = holdings_text(holdings);
    note_waiting(name, held.empty() ? "others have its messages: " + leftovers_text(holdings)
                                    : "it holds " + held);
}

// The look that counts comes after the last moment at which a node could take something new.
Status TenantRemover::settle_closing(const std::vector<mqtt::TenantRecord>& tenants) {
    // A change of `meta` is answered when every node obeys it and all that came before.
    if (Status obeyed = replace(tenants.front(), tenants.front()); !obeyed.ok()) return obeyed;
    TenantFindings held;
    for (int pass = 0; pass < 2; ++pass) {
        Result<TenantFindings> found = sweep_tenants(
            target_,
            {TenantSweep::Purpose::Search, tenants, [this] { return !thread_.stopping(); }});
        if (!found.ok()) return found.error();
        std::erase_if(*found, [](const auto& each) { return in_use_text(each.second).empty(); });
        held.merge(*found);
    }
    // A queue that was just declared may not have its group yet.
    visit_tenant_records(*target_.definitions.users(), tenants,
                         [&](std::string_view name, const std::string&) {
                             v1::TenantHoldings queue;
                             queue.set_shared_queues(1);
                             held.try_emplace(std::string(name), queue);
                         });
    std::vector<std::string> keys;
    for (const mqtt::TenantRecord& each : tenants) {
        const auto found = held.find(each.name);
        if (found == held.end()) {
            keys.push_back(mqtt::tenant_key(each.name));
            continue;
        }
        mqtt::TenantRecord active = each;
        active.closing = false;
        if (Status opened = replace(each, active); !opened.ok()) return opened;
        log_.warn({"tenant_kept", "a tenant came into use during its removal, and stays"},
                  {{"tenant", each.name}, {"holds", in_use_text(found->second)}});
    }
    return remove_records(keys);
}

Status TenantRemover::replace(const mqtt::TenantRecord& from, const mqtt::TenantRecord& to) const {
    const auto plan = [&](cluster::ChangeList& list) -> Status {
        if (stored_tenant(*list.read().users, from.name) != from)
            return Error{ErrorCode::Stale, "the tenant was changed at the same time"};
        list.put(cluster::RecordKind::User, mqtt::tenant_key(to.name), mqtt::tenant_text(to));
        return {};
    };
    const auto made = target_.definitions.change(plan, cluster::ChangeMode::Brief);
    return made.ok() ? Status() : made.error();
}

Status TenantRemover::remove_users(const std::vector<mqtt::TenantRecord>& tenants) const {
    const auto records = target_.definitions.users();
    std::vector<std::string> names;
    visit_tenant_records(*records, tenants, [&](std::string_view tenant, const std::string& key) {
        const std::optional<mqtt::TenantRecord> stored = stored_tenant(*records, tenant);
        if (stored && stored->removing) names.push_back(key);
    });
    return write(names);
}

Status TenantRemover::remove_records(const std::vector<std::string>& keys) const {
    if (Status written = write(keys); !written.ok()) return written;
    for (const std::string& key : keys) {
        log_.info({"tenant_removed", "tenant removed with all that it held"},
                  {{"tenant", key.substr(mqtt::kTenantKeyPrefix.size())}});
    }
    return {};
}

Status TenantRemover::write(const std::vector<std::string>& removed) const {
    for (std::span<const std::string> left = removed; !left.empty();) {
        if (thread_.stopping()) return Error{ErrorCode::Unavailable, "this node is stopping"};
        const auto keys = left.first(std::min(left.size(), kRecordsPerChange));
        left = left.subspan(keys.size());
        const auto plan = [keys](cluster::ChangeList& list) -> Status {
            for (const std::string& key : keys) {
                if (!still_leaves(list.read(), key))
                    return Error{ErrorCode::Stale, key + " was changed at the same time"};
                list.put(cluster::RecordKind::User, key, "");
            }
            return {};
        };
        const auto made = target_.definitions.change(plan, cluster::ChangeMode::Wait);
        if (!made.ok()) return made.error();
    }
    return {};
}

void TenantRemover::note_waiting(const std::string& tenant, const std::string& why) {
    if (thread_.stopping() || Clock::now() < next_warning_) return;
    next_warning_ = Clock::now() + kRemovalWarnsEvery;
    log_.warn({"tenant_removal_waiting",
               "the removal of a tenant has not finished; see `quoratectl tenant show`"},
              {{"tenant", tenant}, {"why", why}});
}

}  // namespace quorate::broker
