#include "broker/admin/tenants/tenant_sweep.h"

#include <algorithm>
#include <utility>

#include <grpcpp/support/status.h>

#include <fmt/format.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/services/shard_leaders.h"
#include "broker/admin/tenants/tenant_views.h"
#include "broker/inspect/requests.h"
#include "cluster/meta/features.h"
#include "proto/base/user_line.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kTenantsPerSweep = 2000;  // so that the longest prefixes fit into a question

class Sweeper {
  public:
    using Purpose = TenantSweep::Purpose;

    Sweeper(const AdminTarget& target, const TenantSweep& sweep, TenantFindings& found)
        : target_(target), sweep_(sweep), found_(found) {}

    Status run(std::span<const mqtt::TenantRecord> tenants) {
        v1::TenantSweepQuestion asked;
        for (const mqtt::TenantRecord& each : tenants) {
            v1::TenantPutRequest& named = *asked.add_tenants();
            named.set_name(each.name);
            named.set_prefix(each.prefix);
        }
        asked.set_leaving(sweep_.purpose != Purpose::Creation);
        asked.set_search(sweep_.purpose == Purpose::Search || sweep_.purpose == Purpose::Purge);
        asked.set_grants(sweep_.purpose == Purpose::Search &&
                         std::ranges::all_of(tenants, &mqtt::TenantRecord::removed));
        Leaders leaders(target_);
        leaders.prefetch<requests::SweepTenants>(ShardId(0), asked);
        asked.set_remove(sweep_.purpose == Purpose::Deletion || sweep_.purpose == Purpose::Purge);
        const auto whole = [&asked](const v1::TenantSweepPart& first) {
            return !first.has_next() && (!asked.remove() || first.found().empty());
        };
        for (ShardWalk walk(target_.layout.shards); walk.goes_on();) {
            if (!sweep_.go_on()) return Error{ErrorCode::Unavailable, "the request was cancelled"};
            const ShardId shard = walk.part().shard;
            // A deletion may be repeated too, because nothing new comes under these names.
            const auto part = leaders.first_page<requests::SweepTenants>(shard, asked, whole);
            if (!part.ok()) return unanswered(fmt::format("shard {}", shard.value()), part.error());
            add(*part);
            // The place is a message here, and stays in the question.
            asked.clear_from();
            if (part->has_next()) *asked.mutable_from() = part->next();
            walk.advance(part->has_next() ? "more" : "");
        }
        return asked.leaving() ? Status() : sweep_nodes(asked);
    }

  private:
    void add(const v1::TenantSweepPart& part) {
        for (const auto& [name, holdings] : part.found())
            add_holdings(holdings, found_[name]);
    }

    Status sweep_nodes(const v1::TenantSweepQuestion& asked) {
        const auto answers = NodeAsker(target_.nodes).ask_all<requests::SweepTenantLoops>(asked);
        if (!answers.missing.empty()) {
            const auto& [node, why] = *answers.missing.begin();
            return unanswered(fmt::format("node {}", node.value()), why);
        }
        for (const auto& [node, part] : answers.parts)
            add(part);
        return {};
    }

    static Error unanswered(const std::string& who, const Error& error) {
        return {ErrorCode::Unavailable,
                fmt::format("cannot tell what {} holds under the tenant's prefix: {}", who,
                            error.message)};
    }

    const AdminTarget& target_;
    const TenantSweep& sweep_;
    TenantFindings& found_;
};

void count_tenant_users(const cluster::UserTable& records,
                        std::span<const mqtt::TenantRecord> tenants, TenantFindings& found) {
    for (const mqtt::TenantRecord& tenant : tenants) {
        records.scan_users(tenant.name, {}, [&](const cluster::UserTable::Entry&) {
            v1::TenantHoldings& holdings = found[tenant.name];
            holdings.set_users(holdings.users() + 1);
            return true;
        });
    }
}

}  // namespace

Result<TenantFindings> sweep_tenants(const AdminTarget& target, const TenantSweep& sweep) {
    TenantFindings found;
    for (auto rest = sweep.tenants; !rest.empty();) {
        const std::size_t count = std::min(rest.size(), kTenantsPerSweep);
        if (const Status swept = Sweeper(target, sweep, found).run(rest.first(count)); !swept.ok())
            return swept.error();
        rest = rest.subspan(count);
    }
    const bool with_users = sweep.purpose == TenantSweep::Purpose::Removal ||
                            sweep.purpose == TenantSweep::Purpose::Search;
    if (with_users && !sweep.tenants.empty())
        count_tenant_users(*target.definitions.users(), sweep.tenants, found);
    return found;
}

std::string in_use_text(const v1::TenantHoldings& holdings) {
    std::string text = holdings_text(holdings);
    const auto awaited = std::ranges::find_if(holdings.leftovers(), [](const auto& each) {
        return each.kind() == "session" || each.kind() == "group" || each.kind() == "delivery";
    });
    const bool named = awaited != holdings.leftovers().end();
    if (!named && std::cmp_equal(holdings.other_queues(), holdings.leftovers_size())) return text;
    text += text.empty() ? "" : ", and ";
    text += "messages that others have yet to read";
    return named ? fmt::format("{} ({} {})", text, awaited->kind(), awaited->name()) : text;
}

grpc::Status check_empty_tenants(const TenantFindings& findings) {
    for (const auto& [name, holdings] : findings) {
        const std::string held = in_use_text(holdings);
        if (held.empty()) continue;
        return {grpc::StatusCode::FAILED_PRECONDITION,
                fmt::format("tenant {} holds {}; removing it needs --delete-data", name, held)};
    }
    return grpc::Status::OK;
}

Result<mqtt::TenantRecord> leaving_tenant(const AdminTarget& target, mqtt::TenantRecord stored,
                                          bool delete_data) {
    const Result<cluster::ClusterSummary> summary = target.membership.local_summary();
    if (!summary.ok()) return summary.error();
    stored.closing = !delete_data && !stored.removing &&
                     cluster::allows(summary->feature_level, cluster::Feature::KeptMessages);
    stored.removing = !stored.closing;
    return stored;
}

}  // namespace quorate::broker
