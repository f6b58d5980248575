// `upgrade check`: asks a cluster of the previous release for what upgrade_checks.h judges.
#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "broker/ctl/commands/commands.h"
#include "broker/ctl/definitions/tenants.h"
#include "broker/ctl/definitions/users.h"
#include "broker/ctl/upgrade_checks.h"
#include "cluster/meta/features.h"
#include "proto/base/text_file.h"
#include "proto/base/user_line.h"

namespace quorate::ctl {
namespace {

// Goes on after a question that fails, and notes what it could not learn.
class UpgradeSurvey {
  public:
    UpgradeSurvey(AdminClient& client, const Request& request, UpgradeFacts& facts)
        : client_(client), request_(request), facts_(facts) {}

    // Returns what is unknown, each with its cause.
    std::vector<std::string> run() {
        if (facts_.status.stale()) unchecked_.push_back(fmt::format("cluster: {}", kStaleReason));
        ask("nodes", {"Admin.NodeList"}, v1::NodeListRequest(), facts_.nodes);
        ask("options", {"Upkeep.OptionList"}, v1::PickRequest(), facts_.options);
        // It needs the role admin and gives only a notice, so a refusal leaves nothing unchecked.
        static_cast<void>(client_.call({"Upkeep.TokenList"}, facts_.tokens));
        read_queues();
        read_connectors();
        read_lists();
        read_tenants();
        read_denials();
        read_logins();
        return std::move(unchecked_);
    }

  private:
    // What is not found has been removed meanwhile, or is a client that has left.
    bool ask(const std::string& about, const AdminClient::Call& call,
             const google::protobuf::Message& asked, google::protobuf::Message& reply) {
        const std::optional<Refusal> refusal = client_.call(call, asked, reply);
        if (!refusal) note_missing(about, reply);
        if (refusal && refusal->code != ExitCode::NotFound)
            unchecked_.push_back(about + ": " + refusal->text);
        return !refusal;
    }

    void note_missing(const std::string& about, const google::protobuf::Message& reply) {
        const std::string missing = missing_text(reply, request_.output.for_errors());
        const auto same_cause = [&](const std::string& each) { return each.ends_with(missing); };
        if (!missing.empty() && std::ranges::none_of(unchecked_, same_cause))
            unchecked_.push_back(about + ": " + missing);
    }

    void read_queues() {
        ask("declared queues", {"Queues.DeclaredQueueList"}, v1::DeclaredQueueListRequest(),
            facts_.queues);
        // Only the list of shared groups has the size of the dead letters.
        const auto has_letters = [](const auto& each) { return each.dead_letters() > 0; };
        if (std::ranges::none_of(facts_.queues.queues(), has_letters)) return;
        v1::ListRequest asked;
        asked.set_queued_min(1);
        v1::SharedQueueListReply page;
        const auto add = [&] {
            for (const v1::SharedQueue& each : page.groups())
                facts_.groups[each.group()] = each;
            note_missing("dead letters", page);
            return true;
        };
        ask("dead letters", {"Shards.SharedQueueList", {}, add}, asked, page);
    }

    void read_connectors() {
        v1::ConnectorListReply list;
        ask("connectors", {"Connectors.ConnectorList"}, v1::ConnectorListRequest(), list);
        for (const v1::Connector& each : list.connectors()) {
            if (each.state() == "removing") continue;
            const std::string about = "connector " + each.name();
            v1::ConnectorRequest asked;
            asked.set_name(each.name());
            v1::ConnectorShowReply shown;
            if (!ask(about, {"Connectors.ConnectorShow"}, asked, shown)) continue;
            if (shown.connector().kind().empty()) {
                unchecked_.push_back(about + ": the node that answered cannot read its definition");
            } else if (!shown.connector().lag_known()) {
                unchecked_.push_back(about + ": the size of its queue is not known");
            }
            facts_.connectors.push_back(std::move(shown));
        }
    }

    void read_lists() {
        v1::AclListReply list;
        ask("ACL lists", {"Admin.AclList"}, v1::AclListRequest(), list);
        for (const v1::AclSummary& each : list.lists()) {
            v1::AclGetRequest asked;
            asked.set_name(each.name());
            v1::AclGetReply reply;
            if (ask("acl " + each.name(), {"Admin.AclGet"}, asked, reply))
                facts_.acl_lists[each.name()] = reply.text();
        }
    }

    void read_tenants() {
        v1::TenantListReply list;
        if (const auto refusal = list_tenants(client_, {}, list))
            unchecked_.push_back("tenants: " + refusal->text);
        for (const v1::Tenant& each : list.tenants()) {
            if (each.state() != "removing") facts_.tenants.insert(each.name());
            facts_.tenant_prefixes[each.name()] = each.prefix();
        }
        v1::UserListRequest asked;
        asked.set_text("$");  // begins every reserved group
        asked.set_limit(kUsersPerPage);
        for (bool more = true; more; more = !asked.after().empty()) {
            v1::UserListReply page;
            if (!ask("users of tenants", {"Admin.UserList"}, asked, page)) return;
            for (const v1::User& user : page.users()) {
                if (!missing_value_text(user.groups()).empty())
                    facts_.users_lacking_value.push_back(user.name());
                if (!facts_.acl_lists.empty() && !tenant_of_groups(user.groups()).empty())
                    facts_.tenant_users[user.name()] = user.groups();
            }
            asked.set_after(page.next());
        }
    }

    void read_denials() {
        ask("denied clients", {"Overview.ClusterOverview"}, v1::ClusterStatusRequest(),
            facts_.overview);
        for (const v1::DeniedClient& each : facts_.overview.denied_clients()) {
            v1::ClientShowRequest asked;
            asked.set_client_id(each.client_id());
            v1::ClientShowReply reply;
            // Without an answer, the finding says that the protocol is not known.
            if (!client_.call({"Admin.ClientShow"}, asked, reply) &&
                !reply.client().protocol().empty())
                facts_.protocols[each.client_id()] = reply.client().protocol();
        }
        v1::PickRequest metric;
        metric.set_name("quorate_acl_total");
        ask("denials", {"Upkeep.MetricList"}, metric, facts_.denials);
        metric.set_name("quorate_content_refused_total");
        ask("content rules", {"Upkeep.MetricList"}, metric, facts_.content_refusals);
    }

    void read_logins() {
        std::map<std::string, std::set<std::string>> logins;  // by user
        v1::ClientListReply clients;
        const auto add = [&] {
            for (const v1::Client& each : clients.clients()) {
                if (!is_group_name(std::string(kLoginGroup) + each.login_method())) continue;
                logins[each.user()].insert(each.login_method());
                facts_.logins.insert(each.login_method());
            }
            note_missing("logins", clients);
            return true;
        };
        ask("logins", {"Admin.ClientList", {}, add}, v1::ClientListRequest(), clients);
        v1::UserListRequest asked;
        asked.set_limit(kUsersPerPage);
        for (bool more = true; more;
             more = !asked.after().empty() && (!logins.empty() || facts_.password_user.empty())) {
            v1::UserListReply page;
            if (!ask("users", {"Admin.UserList"}, asked, page)) return;
            for (const v1::User& user : page.users()) {
                if (!user.no_password() && facts_.password_user.empty())
                    facts_.password_user = user.name();
                const auto found = logins.find(user.name());
                if (found == logins.end() || user.no_password()) continue;
                const auto groups = split_fields(user.groups(), ',');
                for (const std::string& method : found->second) {
                    if (std::ranges::count(groups, std::string(kLoginGroup) + method) == 0)
                        facts_.password_users_by_login[method].insert(user.name());
                }
            }
            asked.set_after(page.next());
        }
    }

    AdminClient& client_;
    const Request& request_;
    UpgradeFacts& facts_;
    std::vector<std::string> unchecked_;
};

const char* severity_text(const UpgradeFinding& finding) {
    return finding.severity == UpgradeFinding::Severity::Action ? "action" : "notice";
}

std::string upgrade_summary(uint32_t level, uint64_t actions, uint64_t notices, bool complete) {
    if (level >= cluster::kFeatureLevel)
        return fmt::format("The cluster has feature level {}; this release changes nothing.",
                           level);
    return fmt::format("{} to act on before the upgrade, and {}.{}", counted(actions, "finding"),
                       counted(notices, "notice"), complete ? "" : " The check is incomplete.");
}

Answer<ExitCode> check_upgrade(AdminClient& client, const Request& request) {
    UpgradeFacts facts;
    if (auto refusal = client.call({"Admin.ClusterStatus"}, facts.status)) return *refusal;
    const uint32_t level = facts.status.feature_level();
    if (level < cluster::kFeatureFloor)
        return Refusal{ExitCode::Conflict,
                       fmt::format("the cluster has feature level {}, and this release needs {}; "
                                   "upgrade to the previous release first (docs/upgrading.md)",
                                   level, cluster::kFeatureFloor)};
    std::vector<std::string> unchecked;
    if (level < cluster::kFeatureLevel) unchecked = UpgradeSurvey(client, request, facts).run();
    const std::vector<UpgradeFinding> findings = upgrade_findings(facts);
    const auto actions = static_cast<uint64_t>(
        std::ranges::count(findings, UpgradeFinding::Severity::Action, &UpgradeFinding::severity));
    const std::string summary =
        upgrade_summary(level, actions, findings.size() - actions, unchecked.empty());
    Json json{{"feature_level", level},
              {"summary", summary},
              {"findings", Json::array()},
              {"unchecked", unchecked}};
    Rows rows{{"SEVERITY", "CODE", "SUBJECT"}, {}, {}};
    const bool people = request.output.for_people();
    if (!people) rows.titles.insert(rows.titles.end(), {"TEXT", "ADVICE"});
    std::string details;
    for (const UpgradeFinding& each : findings) {
        json["findings"].push_back({{"severity", severity_text(each)},
                                    {"code", each.code},
                                    {"subject", each.subject},
                                    {"text", each.text},
                                    {"advice", each.advice}});
        rows.rows.push_back({severity_text(each), each.code, each.subject, each.text, each.advice});
        rows.rows.back().resize(rows.titles.size());
        rows.names.push_back(each.subject);
        details += fmt::format("\n{}: {}\n  {}\n", escaped(each.subject), escaped(each.text),
                               escaped(each.advice));
    }
    const Output form = people ? Output() : request.output;
    std::string text = shown_json(json, std::move(rows), form, request.headers);
    if (people) text = (findings.empty() ? "" : text + details + "\n") + summary + "\n";
    if (!print(text)) return ExitCode::Failure;
    for (const std::string& each : unchecked)
        remark("not checked: " + each);
    if (actions > 0) return ExitCode::Drift;
    return unchecked.empty() ? ExitCode::Ok : ExitCode::Partial;
}

}  // namespace

void add_upgrade_commands(CommandTable& table) {
    table.add_group("upgrade", "Prepare a cluster for this release.");
    table.add("upgrade check", check_upgrade,
              "Tell what the defaults of this release would change in a running cluster of the "
              "previous one. It changes nothing. Exits with 8 if something needs action before "
              "the upgrade, and otherwise with 7 if something could not be checked.",
              "-o json");
}

}  // namespace quorate::ctl
