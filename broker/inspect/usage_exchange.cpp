#include "broker/inspect/usage_exchange.h"

#include <algorithm>
#include <random>
#include <utility>

#include "broker/admin/tenants/tenant_views.h"
#include "broker/inspect/requests.h"
#include "cluster/meta/features.h"
#include "cluster/runtime/node_look.h"

namespace quorate::broker {
namespace {

constexpr std::chrono::milliseconds kUsageAnswerWithin{1'000};
// A change reaches another node after a round on each, which has to take less than 2 s.
constexpr std::chrono::milliseconds kUsageRoundPause{900};

// Each start takes a range of its own, so that a version of an earlier one means nothing to it.
uint64_t first_usage_version() {
    return (uint64_t{std::random_device()()} + 1) << 31U;
}

UsagePart usage_part_of(const v1::TenantUsagePart& sent) {
    UsagePart part{sent.version(), sent.changes_only()};
    for (const v1::TenantUsagePart::Entry& each : sent.tenants()) {
        UsagePart::Entry& entry = part.tenants[each.name()];
        add_usage(each.usage(), entry.use);
        entry.use.waits = each.waits();
        entry.clients.assign(each.clients().begin(), each.clients().end());
    }
    return part;
}

}  // namespace

UsageExchange::UsageExchange(cluster::Cluster& cluster, UsageTable& table, NodeDoor door)
    : cluster_(cluster),
      table_(table),
      nodes_(std::move(door), kUsageAnswerWithin),
      sums_(table, first_usage_version()) {}

void UsageExchange::start() {
    run_round(Round::Alone);
    thread_.start(kUsageRoundPause, [this] {
        run_round(Round::WithOthers);
        return PeriodicThread::Next(std::max<Clock::duration>(
            kUsageRoundPause - (Clock::now() - read_at_), kUsageRoundPause / 9));
    });
}

v1::TenantUsagePart UsageExchange::part(uint64_t since) const {
    const UsagePart own = sums_.part(since);
    v1::TenantUsagePart part;
    part.set_version(own.version);
    part.set_changes_only(own.changes_only);
    for (const auto& [name, each] : own.tenants) {
        v1::TenantUsagePart::Entry& entry = *part.add_tenants();
        entry.set_name(name);
        describe_usage(each.use, *entry.mutable_usage());
        entry.set_waits(each.use.waits);
        entry.mutable_clients()->Add(each.clients.begin(), each.clients.end());
    }
    return part;
}

std::shared_ptr<const TenantReport> UsageExchange::report() const {
    const std::lock_guard lock(mutex_);
    return report_;
}

void UsageExchange::run_round(Round round) {
    if (const uint64_t version = table_.version(); std::exchange(followed_, version) != version)
        cluster_.look().follow_tenants();
    auto report = std::make_shared<TenantReport>(table_.tenants());
    report->use_of = [&table = table_](std::string_view name) { return table.totals_of(name); };
    const Clock::time_point now = Clock::now();
    // Trimming cannot be undone, so it gets the quotas at once, and not after the wait for others.
    cluster_.set_tenant_totals(sums_.read(now - std::exchange(read_at_, now)));
    if (round == Round::WithOthers && report->tenants != nullptr)
        report->missing_nodes = ask_others();
    sums_.settle(table_.replicas() >= cluster_.layout().shards);
    const std::lock_guard lock(mutex_);
    report_ = std::move(report);
}

std::vector<uint32_t> UsageExchange::ask_others() {
    std::vector<NodeId> nodes = nodes_.running();
    std::erase(nodes, node_of(cluster_.incarnation()));
    sums_.forget_all_but(nodes);
    const auto since = [this](NodeId node) {
        v1::UsageChangesQuestion question;
        question.set_since(sums_.version_of(node));
        return question;
    };
    const auto answers = cluster_.has(cluster::Feature::UsageChanges)
                             ? nodes_.ask_each<requests::ReportUsageChanges>(nodes, since)
                             : nodes_.ask<requests::ReportTenantUsage>(nodes, {});
    for (const auto& [node, part] : answers.parts)
        sums_.take(node, usage_part_of(part));
    std::vector<uint32_t> missing;
    for (const auto& [node, why] : answers.missing) {
        sums_.take(node, {});
        missing.push_back(node.value());
    }
    return missing;
}

}  // namespace quorate::broker
