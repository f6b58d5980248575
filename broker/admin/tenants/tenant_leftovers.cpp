#include "broker/admin/tenants/tenant_leftovers.h"

#include <algorithm>
#include <chrono>
#include <map>

#include <grpcpp/support/status.h>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/histories/history_source.h"
#include "broker/admin/overview/problems.h"
#include "broker/admin/services/shard_leaders.h"
#include "broker/admin/tenants/tenant_views.h"
#include "broker/history/history_position.h"
#include "broker/inspect/requests.h"
#include "proto/base/hash.h"

namespace quorate::broker {
namespace {

constexpr std::chrono::seconds kTenantSurveyWithin{5};
constexpr std::chrono::seconds kSearchedPageWithin{5};
// For more tenants, one scan of a history is cheaper than two look-ups each in its index.
constexpr std::size_t kIndexedTenantsMax = 16;
constexpr std::string_view kUsualLetters = "$dead-letter/";

class HistorySearch {
  public:
    HistorySearch(const AdminTarget& target, std::span<const mqtt::TenantRecord> tenants,
                  const std::function<bool()>& go_on)
        : target_(target), tenants_(names_of(tenants)), go_on_(go_on) {}

    Status run(TenantFindings& found) {
        const std::vector<ConnectorEntry> connectors = target_.definitions.connectors().all();
        for (const ConnectorEntry& each : connectors) {
            if (!each.history) continue;
            newest_ms_.clear();
            if (Status read = search(each.name, connectors); !read.ok()) return read;
            for (const auto& [tenant, time_ms] : newest_ms_)
                add_holdings(in_history(each.name, time_ms), found[tenant]);
        }
        return {};
    }

    // A longer age would bring back what the present one hides, and the search has not seen that.
    [[nodiscard]] Status purge_hidden() const {
        for (const auto& [client_id, cut] : hidden_) {
            const auto done = Leaders(target_).ask<requests::PurgeRecorded>(
                shard_of(client_id, target_.layout.shards), cut);
            if (!done.ok() && done.error().code != ErrorCode::NotFound) return done.error();
        }
        return {};
    }

  private:
    // TenantTable::all() would leave out a tombstone.
    static std::vector<mqtt::TenantRecord> names_of(std::span<const mqtt::TenantRecord> tenants) {
        std::vector<mqtt::TenantRecord> names;
        for (const mqtt::TenantRecord& each : tenants)
            names.push_back({each.name, each.prefix});
        return names;
    }

    static v1::TenantHoldings in_history(const std::string& name, uint64_t newest_ms) {
        v1::TenantHoldings one;
        one.set_other_queues(1);
        v1::TenantLeftover& left = *one.add_leftovers();
        left.set_kind("history");
        left.set_name(name);
        left.set_remedy(
            fmt::format("wait until they age out, or delete all that is as old with `quoratectl "
                        "history purge {} --before {}`",
                        name, format_history_time(newest_ms + 1)));
        return one;
    }

    Status search(const std::string& name, const std::vector<ConnectorEntry>& connectors) {
        constexpr uint32_t kWholePage = cluster::HistoryQuery::kMessagesMax;
        if (tenants_.all().size() > kIndexedTenantsMax) return read(name, "", kWholePage);
        std::map<std::string, uint32_t> filters{{std::string(kUsualLetters) + "#", kWholePage}};
        for (const ConnectorEntry& each : connectors) {
            const std::string& topic = each.dead_letter_topic;
            if (!topic.empty() && !topic.starts_with(kUsualLetters)) filters[topic] = kWholePage;
        }
        for (const Tenant& each : tenants_.all()) {
            filters[each.record.prefix + "#"] = 1;
            filters[mqtt::tenant_root(each.record.name) + "#"] = 1;
        }
        for (const auto& [filter, messages] : filters) {
            if (Status done = read(name, filter, messages); !done.ok()) return done;
        }
        return {};
    }

    // With pages of one message, it stops at the newest.
    Status read(const std::string& name, const std::string& filter, uint32_t messages) {
        cluster::HistoryQuery query{target_.definitions.connectors().queue_of(name, 0)};
        query.filter = filter;
        query.messages = messages;
        query.newest_first = true;
        while (go_on_()) {
            const cluster::HistoryPage page = target_.data.read_history(query, kSearchedPageWithin);
            if (page.code == cluster::HistoryCode::NotFound) return {};
            if (page.code != cluster::HistoryCode::Ok)
                return Error{ErrorCode::Unavailable, "cannot read history " + name};
            for (const cluster::HistoryMessage& each : page.messages)
                note(each);
            if (page.complete && page.next > 0) {
                v1::HistoryPurgeQuestion& cut = hidden_[query.client_id];
                cut.set_client_id(query.client_id);
                cut.set_session(page.session.value());
                cut.set_before(page.next + 1);
            }
            if (page.complete || (messages == 1 && !page.messages.empty())) return {};
            query.session = page.session;
            query.through = page.next;
        }
        return Error{ErrorCode::Unavailable, "the search of history " + name + " was not finished"};
    }

    void note(const cluster::HistoryMessage& recorded) {
        const auto message = mqtt::decode_message(recorded.flat);
        const Tenant* const tenant = message ? owner_of_message(tenants_, *message) : nullptr;
        if (tenant == nullptr) return;
        uint64_t& newest = newest_ms_[tenant->record.name];
        newest = std::max(newest, recorded.time_ms);
    }

    const AdminTarget& target_;
    const TenantTable tenants_;
    const std::function<bool()>& go_on_;
    std::map<std::string, uint64_t> newest_ms_;  // by tenant, in the history that is being read
    std::map<std::string, v1::HistoryPurgeQuestion> hidden_;  // by client ID
};

// A client chooses its ID, and an operator may paste the command into a shell.
std::string shell_word(std::string_view text) {
    std::string out = "'";
    for (const char c : text)
        out += c == '\'' ? std::string("'\\''") : std::string(1, c);
    return out + "'";
}

std::string remedy_of(const v1::TenantLeftover& left, const std::string& tenant) {
    const std::string name = shell_word(left.name());
    if (left.kind() == "group")
        return fmt::format("`quoratectl tenant purge {}` deletes them, and no others", tenant);
    if (left.kind() == "connector")
        return fmt::format("let it deliver them; see `quoratectl connector show {}`", left.name());
    if (left.kind() == "will")
        return fmt::format("let the client connect without it, or `quoratectl session delete {}`",
                           name);
    if (left.kind() == "grant")
        return fmt::format(
            "this session would store the next tenant of that name; keep its client connected, for "
            "auth.suspend_for if it has lost the grant, or `quoratectl session delete {}`",
            name);
    if (left.kind() == "delivery") return "they go when their clients acknowledge or disconnect";
    return fmt::format(
        "let the client read its queue, or empty it with `quoratectl queue purge {}`", name);
}

Result<TenantFindings> search_everywhere(const AdminTarget& target, const TenantSweep& sweep,
                                         HistorySearch& histories) {
    Result<TenantFindings> found = sweep_tenants(target, sweep);
    if (!found.ok()) return found;
    // Messages flow into histories and never out of them, so these come last.
    if (const Status read = histories.run(*found); !read.ok()) return read.error();
    for (auto& [tenant, holdings] : *found) {
        for (v1::TenantLeftover& each : *holdings.mutable_leftovers()) {
            if (each.remedy().empty()) each.set_remedy(remedy_of(each, tenant));
        }
    }
    return found;
}

// What the nodes' own settings say of these tenants. No removal can change those, and they would
// let the old customer into the next tenant of the name.
struct TenantMentions {
    std::map<std::string, std::vector<std::string>> places;  // by tenant; one for each node
    Status answered;                                         // the error of a node that did not

    // Requires: there are places.
    [[nodiscard]] std::string text() const {
        constexpr std::size_t kNodesNamedMax = 4;
        const auto& [tenant, nodes] = *places.begin();
        return fmt::format(
            "tenant {} is still named by {}{}, which would admit to a new tenant of that name; "
            "remove such lines and reload, or change the listener and restart{}",
            tenant,
            fmt::join(std::span(nodes).first(std::min(nodes.size(), kNodesNamedMax)), " and by "),
            nodes.size() > kNodesNamedMax ? " and on more nodes" : "",
            places.size() > 1 ? "; the same for " + count_text(places.size() - 1, "other") : "");
    }
};

std::string mention_text(NodeId node, const v1::TenantHoldings& found) {
    std::vector<std::string> names;
    for (const v1::TenantLeftover& each : found.leftovers())
        names.push_back(each.kind() + " " + each.name());
    const uint64_t more = found.other_queues() - names.size();
    return fmt::format("{}{} on node {}", fmt::join(names, ", "),
                       more > 0 ? fmt::format(" and {} more", more) : "", node.value());
}

TenantMentions find_mentions(const AdminTarget& target,
                             std::span<const mqtt::TenantRecord> tenants) {
    constexpr std::size_t kTenantsPerQuestion = 1000;  // so that the longest answer fits
    TenantMentions found;
    while (!tenants.empty()) {
        const auto batch = tenants.first(std::min(tenants.size(), kTenantsPerQuestion));
        tenants = tenants.subspan(batch.size());
        v1::TenantSweepQuestion asked;
        asked.set_leaving(true);
        for (const mqtt::TenantRecord& each : batch) {
            v1::TenantPutRequest& named = *asked.add_tenants();
            named.set_name(each.name);
            named.set_prefix(each.prefix);
        }
        const auto answers = NodeAsker(target.nodes).ask_all<requests::SweepTenantLoops>(asked);
        for (const auto& [node, why] : answers.missing) {
            found.answered =
                Error{ErrorCode::Unavailable,
                      fmt::format("cannot tell whether the settings of node {} name the tenant: {}",
                                  node.value(), why.message)};
        }
        for (const auto& [node, part] : answers.parts) {
            for (const auto& [tenant, holdings] : part.found()) {
                if (!holdings.leftovers().empty())
                    found.places[tenant].push_back(mention_text(node, holdings));
            }
        }
    }
    return found;
}

grpc::Status still_left(const TenantFindings& found) {
    const auto& [name, holdings] = *found.begin();
    std::vector<std::string> parts;
    if (const std::string held = holdings_text(holdings); !held.empty())
        parts.push_back(fmt::format("{} (`quoratectl tenant purge {}` deletes that)", held, name));
    if (const std::string left = leftovers_text(holdings); !left.empty()) parts.push_back(left);
    if (found.size() > 1)
        parts.push_back(fmt::format("and the same for {}", count_text(found.size() - 1, "other")));
    return {grpc::StatusCode::FAILED_PRECONDITION,
            fmt::format("something is left of the removed tenant {}: {}", name,
                        fmt::join(parts, "; "))};
}

}  // namespace

Result<TenantFindings> find_leftovers(const AdminTarget& target,
                                      std::span<const mqtt::TenantRecord> tenants,
                                      const std::function<bool()>& go_on) {
    if (tenants.empty()) return TenantFindings();
    HistorySearch histories(target, tenants, go_on);
    return search_everywhere(target, {TenantSweep::Purpose::Search, tenants, go_on}, histories);
}

Result<TenantFindings> survey_tenants(const AdminTarget& target,
                                      std::span<const mqtt::TenantRecord> tenants,
                                      std::vector<std::string>& warnings) {
    if (const TenantMentions named = find_mentions(target, tenants); !named.places.empty())
        warnings.push_back(named.text());
    const auto until = std::chrono::steady_clock::now() + kTenantSurveyWithin;
    Result<TenantFindings> found = find_leftovers(
        target, tenants, [until] { return std::chrono::steady_clock::now() < until; });
    if (found.ok()) return found;
    found = sweep_tenants(target, {TenantSweep::Purpose::Removal, tenants});
    if (found.ok())
        warnings.emplace_back(
            "the search of other queues and of histories was not finished, so more may stay than "
            "is listed; after the removal, `quoratectl tenant forget NAME --dry-run` reads all");
    return found;
}

// A message can pass from a shard that is not yet searched to one that is, so it looks twice.
grpc::Status check_nothing_left(const AdminTarget& target,
                                std::span<const mqtt::TenantRecord> tombstones,
                                const TenantCaller& caller) {
    if (tombstones.empty()) return grpc::Status::OK;
    const TenantMentions named = find_mentions(target, tombstones);
    if (!named.places.empty())
        return {grpc::StatusCode::FAILED_PRECONDITION, "the removed " + named.text()};
    if (!named.answered.ok()) return status_of(named.answered.error());
    HistorySearch histories(target, tombstones, caller.go_on);
    for (int pass = 0; pass < 2; ++pass) {
        const Result<TenantFindings> found = search_everywhere(
            target, {TenantSweep::Purpose::Search, tombstones, caller.go_on}, histories);
        if (!found.ok()) return status_of(found.error());
        if (!found->empty()) return still_left(*found);
    }
    const Status purged = caller.dry_run ? Status() : histories.purge_hidden();
    return purged.ok() ? grpc::Status::OK : status_of(purged.error());
}

void foresee_removal(const AdminTarget& target, bool delete_data, v1::TenantHoldings& holdings) {
    if (!delete_data || !target.membership.has(cluster::Feature::ClosedRights))
        return holdings.clear_group_messages();
    auto& places = *holdings.mutable_leftovers();
    const auto groups =
        std::ranges::remove_if(places, [](const auto& each) { return each.kind() == "group"; });
    holdings.set_other_queues(holdings.other_queues() - groups.size());
    places.erase(groups.begin(), groups.end());
}

// An error travels in a header of gRPC, so the text has to be short.
std::string leftovers_text(const v1::TenantHoldings& holdings) {
    constexpr std::size_t kTextBytesMax = 2000;
    std::string text;
    uint64_t listed = 0;
    for (const v1::TenantLeftover& each : holdings.leftovers()) {
        if (text.size() >= kTextBytesMax) break;
        text +=
            fmt::format("{}{} {}{} ({})", listed++ == 0 ? "" : "; ", each.kind(), each.name(),
                        each.messages() == 0 ? "" : ", " + count_text(each.messages(), "message"),
                        each.remedy());
    }
    if (holdings.other_queues() > listed) text += listed == 0 ? "other queues" : "; and more";
    return text;
}

}  // namespace quorate::broker
