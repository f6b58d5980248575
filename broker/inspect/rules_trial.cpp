#include "broker/inspect/rules_trial.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "broker/admin/rules_impact.h"
#include "broker/inspect/client_reader.h"
#include "broker/inspect/inspected.h"
#include "broker/inspect/loop_visit.h"
#include "broker/security/access_file.h"
#include "broker/security/rule_findings.h"
#include "proto/base/text_file.h"
#include "proto/base/user_line.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

constexpr std::chrono::milliseconds kTrialWithin{1000};
constexpr int kTrialSubscriptionsATurn = 128;
constexpr int kTrialDurableMax = 5000;

// The tenants as the change would leave them, if it gives one another mark or removes it.
// style-exempt(shared_ptr): see TriedRules.
std::shared_ptr<const TenantTable> tenants_after(const TenantTable* now,
                                                 const v1::AclContext& context) {
    if (now == nullptr || (context.tenants().empty() && context.removed_tenants().empty()))
        return nullptr;
    TenantTable after = *now;
    const auto change = [&after](const std::string& name, const auto& edit) {
        const Tenant* const tenant = after.find(name);
        if (tenant == nullptr) return;
        mqtt::TenantRecord record = tenant->record;
        edit(record);
        after.put(std::move(record));
    };
    for (const auto& [name, mark] : context.tenants()) {
        const auto access = mark == "open" ? mqtt::TenantAccess::Open : mqtt::TenantAccess::Closed;
        if (!mark.empty()) change(name, [access](auto& record) { record.access = access; });
    }
    for (const std::string& name : context.removed_tenants())
        change(name, [](auto& record) { record.removed = true; });
    // style-exempt(shared_ptr): see TriedRules.
    return std::make_shared<const TenantTable>(std::move(after));
}

// Names the first of the tenants that the change creates or closes in which nothing is allowed.
void warn_of_unruled(const AccessRules* rules, const v1::AclContext& context, v1::AclReply& out) {
    if (rules == nullptr || context.tenants().empty()) return;
    std::set<std::string_view> ruled;
    for (const AccessRules* own : rules_of_listeners(rules)) {
        for (const AccessRule& rule : own->in_order()) {
            if (rule.allow) ruled.insert(rule.tenants.begin(), rule.tenants.end());
        }
    }
    std::set<std::string_view> unruled;
    for (const auto& tenant : context.tenants()) {
        if (tenant.second == "closed" && !ruled.contains(tenant.first))
            unruled.insert(tenant.first);
    }
    if (unruled.empty() || ruled.contains(kEveryTenant)) return;
    out.add_warnings(fmt::format(
        "an ACL applies and no rule allows anything in tenant {0}, so its clients can do nothing "
        "yet; add rules with `tenant: {0}`, or allow what no rule denies with `open: true` in its "
        "entry{1}",
        *unruled.begin(),
        unruled.size() > 1 ? fmt::format(". Likewise for {} more", unruled.size() - 1) : ""));
}

// Gives the client the stored groups of `text`, which `groups` then holds.
void regroup(const Proof& proof, std::string_view text, Principal& who,
             std::vector<std::string>& groups) {
    const Login login = login_of(proof);
    const bool only_stored = login == Login::ClusterUsers;
    const auto own = who.stored.own(who.groups);
    if (!only_stored) groups.assign(own.begin(), own.end());
    const std::size_t own_count = groups.size();
    for (const std::string_view group : split_fields(text, ',')) {
        if (!group.empty()) groups.emplace_back(group);
    }
    const std::string mark = std::string(kLoginGroup).append(login_name(login));
    if (!only_stored) {
        // What a password file's line adds to the cluster user stays.
        groups.append_range(who.groups.last(who.stored.only_deny));
        // An option may let them allow as well, which shows in what the client has now.
        const bool by_option = who.stored.allow && !std::ranges::contains(who.groups, mark);
        who.stored = {static_cast<uint16_t>(groups.size() - own_count),
                      by_option || std::ranges::contains(groups, mark), who.stored.only_deny};
    }
    who.groups = groups;
}

bool allows_subscription(const ClientUnderRules& side, const mqtt::ParsedFilter& filter,
                         uint32_t qos) {
    static const AccessRules kWithoutRules;
    const Principal& who = side.who;
    if (side.rules == nullptr && who.access == nullptr &&
        crossed_tenant(who, filter.filter).empty())
        return true;
    const AccessKinds kind =
        subscribe_kind(static_cast<mqtt::QoS>(std::min(qos, 2U)), !filter.share_name.empty());
    return (side.rules != nullptr ? *side.rules : kWithoutRules)
        .decide_subscription(who, filter.filter, kind, filter.share_name)
        .allowed;
}

// Adds the clients that the rest of an apply concerns.
AffectedClients affected_in(const v1::AclContext& context, AffectedClients out) {
    if (!context.tenants().empty() || !context.removed_tenants().empty()) out.add_everybody();
    for (const auto& each : context.groups())
        out.add(AffectedClients::By::User, each.first);
    for (const std::string& user : context.removed_users())
        out.add(AffectedClients::By::User, user);
    return out;
}

// Moves from loop to loop, so that a caller who gives up waiting leaves nothing behind.
class RulesTrial {
  public:
    RulesTrial(const TriedRules& tried, const v1::RulesTrialQuestion& question)
        : rules_(tried.rules),
          affected_(affected_in(question.context(), tried.affected)),
          context_(question.context()),
          removed_users_(context_.removed_users().begin(), context_.removed_users().end()),
          removed_tenants_(context_.removed_tenants().begin(), context_.removed_tenants().end()),
          compares_rights_(question.rights() && question.sessions().empty()) {
        for (const v1::Client& session : question.sessions())
            sessions_.emplace(session.client_id(), session);
        part_.mutable_counts()->set_counted_all(true);
    }

    // True: the loop has more clients.
    bool turn(FrontEnd& loop) {
        const std::vector<std::string> no_listeners;
        if (std::exchange(first_turn_, false))
            tenants_ = tenants_after(loop.context().options.tenants.get(), context_);
        if (walk_.done()) walk_.add(affected_, loop.context().index, loop.slots());
        ClientReader reader(loop, no_listeners);
        int looked = 0;
        for (uint32_t seen = 0;
             seen < ClientReader::kSlotsATurn && looked < kTrialSubscriptionsATurn && !walk_.done();
             ++seen) {
            const Client* const who = reader.connected(walk_.next());
            if (who == nullptr) continue;
            v1::Client client;
            client.set_durable(who->session.durable);
            if (!who->session.durable) reader.add_subscriptions(*who, client);
            looked += visit(loop.access(), *who, client);
        }
        return !walk_.done();
    }
    [[nodiscard]] v1::RulesTrialPart& part() { return part_; }

  private:
    // Returns how many verdicts it has taken.
    int visit(const AccessDesk& access, const Client& who, const v1::Client& client) {
        if (who.policy().trusted) return 0;
        ClientUnderRules after = access.under(who, rules_.get());
        std::vector<std::string> groups;
        if (tenants_ != nullptr) after.who.tenants = tenants_.get();
        const std::string user(after.who.username);
        const std::string_view tenant = who.tenant() != nullptr ? who.tenant()->tenant() : "";
        if (const auto found = context_.groups().find(user);
            found != context_.groups().end() && who.auth.proof != nullptr)
            regroup(*who.auth.proof, found->second, after.who, groups);
        int verdicts = 0;
        if (compares_rights_) {
            RightsChange change;
            if (removed_users_.contains(user) || removed_tenants_.contains(tenant)) {
                change.loses = {"its login"};
            } else {
                change = compare_rights(access.under(who, access.rules_in_force()), after);
            }
            verdicts = 1 + change.verdicts;
            note_rights(after.who, change);
        }
        return verdicts + visit_subscriptions(after, who, client);
    }
    void note_rights(const Principal& who, const RightsChange& change) {
        v1::AclReply& counts = *part_.mutable_counts();
        if (!change.complete) counts.set_counted_all(false);
        if (change.gains.empty() && change.loses.empty()) return;
        if (!change.gains.empty()) counts.set_clients_gaining(counts.clients_gaining() + 1);
        if (!change.loses.empty()) counts.set_clients_losing(counts.clients_losing() + 1);
        v1::ChangedRights entry;
        entry.set_client_id(readable(std::string(who.client_id)));
        entry.set_user(readable(std::string(who.username)));
        for (const std::string& each : change.gains)
            entry.add_gains(readable(each));
        for (const std::string& each : change.loses)
            entry.add_loses(readable(each));
        list_changed_rights(std::move(entry), counts);
    }
    int visit_subscriptions(const ClientUnderRules& after, const Client& who,
                            const v1::Client& client) {
        if (!client.durable()) return sessions_.empty() ? judge(after, who, client) : 0;
        if (const auto found = sessions_.find(who.client_id()); found != sessions_.end())
            return judge(after, who, found->second);
        if (!sessions_.empty()) return 0;
        if (part_.durable_clients_size() < kTrialDurableMax) {
            part_.add_durable_clients(std::string(who.client_id()));
        } else {
            part_.mutable_counts()->set_counted_all(false);
        }
        return 0;
    }
    int judge(const ClientUnderRules& after, const Client& who, const v1::Client& client) {
        v1::AclReply& counts = *part_.mutable_counts();
        uint64_t denied = 0;
        for (const v1::ClientSubscription& each : client.subscribed()) {
            const auto filter = mqtt::parse_filter(each.filter());
            if (!filter || allows_subscription(after, *filter, each.qos())) continue;
            ++denied;
            // Names may come from a certificate, which need not hold UTF-8.
            list_ended_subscription(readable(std::string(who.client_id())),
                                    readable(std::string(who.principal().username)), each.filter(),
                                    counts);
        }
        counts.set_subscriptions_ended(counts.subscriptions_ended() + denied);
        if (denied > 0) counts.set_clients_affected(counts.clients_affected() + 1);
        return client.subscribed_size();
    }

    // style-exempt(shared_ptr): see TriedRules.
    std::shared_ptr<const AccessRules> rules_;
    const AffectedClients affected_;
    const v1::AclContext context_;
    const std::set<std::string_view> removed_users_;  // These two point into context_.
    const std::set<std::string_view> removed_tenants_;
    const bool compares_rights_;
    bool first_turn_ = true;
    // Null: they stay as they are. style-exempt(shared_ptr): see TriedRules.
    std::shared_ptr<const TenantTable> tenants_;
    std::map<std::string, v1::Client, std::less<>> sessions_;
    v1::RulesTrialPart part_;
    ClientWalk walk_;  // of the present loop
};

}  // namespace

Result<v1::RulesTrialPart> try_on_loops(const std::vector<FrontEnd*>& loops,
                                        const TriedRules& tried,
                                        const v1::RulesTrialQuestion& question) {
    auto trial = std::make_unique<RulesTrial>(tried, question);
    const auto deadline = std::chrono::steady_clock::now() + kTrialWithin;
    for (std::size_t at = 0; at < loops.size();) {
        if (std::chrono::steady_clock::now() >= deadline) {
            trial->part().mutable_counts()->set_counted_all(false);
            break;
        }
        FrontEnd& loop = *loops[at];
        auto back = on_loop(loop, kTrialWithin, [&loop, moved = std::move(trial)]() mutable {
            const bool more = moved->turn(loop);
            return std::pair(std::move(moved), more);
        });
        if (!back) return loop_is_busy();
        trial = std::move(back->first);
        if (!back->second) ++at;
    }
    return std::move(trial->part());
}

Result<v1::RulesTrialPart> requests::TryRules::answer(InspectedNode& node,
                                                      const Question& question) {
    RulesChanges changes(question.more().begin(), question.more().end());
    if (!question.name().empty()) changes[question.name()] = question.text();
    const auto tried = node.own.rules_with(changes, question.open());
    if (!tried.ok()) return tried.error();
    const AccessRules* const rules = tried->rules.get();
    if (question.selected_tenants()) {
        v1::RulesTrialPart part;
        for (const AccessRules* own : rules_of_listeners(rules))
            part.mutable_selected_tenants()->Add(own->selected().begin(), own->selected().end());
        return part;
    }
    auto part = try_on_loops(node.loops, *tried, question);
    if (!part.ok()) return part;
    part->mutable_counts()->set_opens_all_topics(!changes.empty() && leaves_open(rules));
    warn_of_unruled(rules, question.context(), *part->mutable_counts());
    return part;
}

}  // namespace quorate::broker
