// `apply`: brings tenants, users, ACL lists and connectors to what a directory says.
#include <algorithm>
#include <memory>
#include <thread>

#include <quorate/v1/admin.pb.h>
#include <quorate/v1/connectors.pb.h>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "broker/ctl/acl_context.h"
#include "broker/ctl/commands/commands.h"
#include "broker/ctl/desired_state.h"
#include "broker/ctl/rights_output.h"
#include "broker/ctl/staged_apply.h"
#include "broker/ctl/tenant_plan.h"
#include "broker/ctl/text.h"
#include "broker/ctl/user_removal.h"
#include "proto/base/environment.h"
#include "proto/base/user_line.h"

namespace quorate::ctl {
namespace {

struct ApplyFlags {
    bool prune = false;
    bool delete_data = false;
    bool sessions = false;
    bool force = false;
    bool reuse = false;
    bool exit_code = false;
    std::string owner;
    std::vector<std::string> ignored;
};

// The lines that go and come, in order. A line that has moved does both.
std::string line_diff(std::string_view before, std::string_view after) {
    const std::vector<std::string_view> old_lines = split_fields(before, '\n');
    std::string out;
    auto next = old_lines.begin();
    const auto add = [&out](char sign, std::string_view line) {
        if (!line.empty()) out += fmt::format("{} {}\n", sign, line);
    };
    std::vector<std::string_view> fresh;
    const auto flush = [&](auto until) {
        for (; next != until; ++next)
            add('-', *next);
        for (const std::string_view line : std::exchange(fresh, {}))
            add('+', line);
    };
    for (const std::string_view line : split_fields(after, '\n')) {
        const auto same = line.empty() ? old_lines.end() : std::find(next, old_lines.end(), line);
        if (same == old_lines.end()) {
            fresh.push_back(line);
        } else {
            flush(same);
            ++next;
        }
    }
    flush(old_lines.end());
    return out;
}

class Reconciler {
  public:
    using Outcome = std::optional<Refusal>;

    Reconciler(const ApplyFlags& flags, const DesiredState& wanted, AdminClient& client,
               const Request& request)
        : flags_(flags), wanted_(wanted), client_(client), request_(request) {}

    // Checks everything, and changes nothing.
    Outcome plan() {
        v1::ClusterStatusReply cluster;
        if (auto refusal = client_.call({"Admin.ClusterStatus"}, cluster)) return refusal;
        if (cluster.stale()) return Refusal{ExitCode::Unavailable, kStaleReason};
        if (auto refusal = plan_own_tenants()) return refusal;
        if (auto refusal = plan_queues()) return refusal;
        if (auto refusal = plan_users()) return refusal;
        if (auto refusal = plan_lists()) return refusal;
        return plan_connectors();
    }

    [[nodiscard]] Removals removals() const {
        Removals out{{},
                     surplus_lists_,
                     pruned_,
                     flags_.delete_data,
                     pruned_tenants_,
                     pruned_queues_,
                     flags_.reuse};
        for (const ImportedUser& user : users_) {
            if (!user.entry) out.users.push_back(user.name);
        }
        return out;
    }
    [[nodiscard]] bool drifts() const { return !changes_.empty(); }

    [[nodiscard]] ExitCode report(const StagedApply& staged) const {
        std::vector<std::string> opens = staged.opens();
        for (const TenantChange& each : tenants_) {
            const auto is_open = [](const std::string& text) {
                return text.contains("\nopen: true\n");
            };
            if (!each.before.empty() && !is_open(each.before) && is_open(each.after))
                opens.push_back(opened_tenant(each.name));
        }
        tell_opens(opens);
        const bool people = request_.output.for_people();
        std::string text = changes_.empty() ? "no changes\n" : "";
        Rows rows{{"KIND", "NAME", "CHANGE"}, {}, {}};
        Json json{{"changes", Json::array()}, {"dry_run", request_.dry_run}};
        json["opens"] = opens;
        if (request_.dry_run) json["rights"] = changed_rights_json(trial_);
        for (const Change& each : changes_) {
            if (people) {
                text += fmt::format("{} {} {}{}\n", each.kind, escaped(each.name),
                                    request_.dry_run ? "would be " : "", each.change);
                if (request_.dry_run) text += escaped_lines(each.diff);
            } else if (request_.output.whole()) {
                json["changes"].push_back({{"kind", each.kind},
                                           {"name", each.name},
                                           {"change", each.change},
                                           {"diff", each.diff}});
            } else {
                rows.rows.push_back({each.kind, each.name, each.change});
                rows.names.push_back(each.kind + "/" + each.name);
            }
        }
        if (!people) return tell_json(request_, json, std::move(rows));
        return print(text) ? ExitCode::Ok : ExitCode::Failure;
    }

  private:
    struct Change {
        std::string kind;
        std::string name;
        std::string change;
        std::string diff;
    };

    void note(const char* kind, const std::string& name, const std::string& before,
              const std::string& after) {
        const char* const change = before.empty() ? "created" : "updated";
        changes_.push_back(
            {kind, name, after.empty() ? "removed" : change, line_diff(before, after)});
    }

    Outcome plan_own_tenants() {
        std::vector<TenantChange> changes;
        const auto owner = flags_.prune ? std::optional(flags_.owner) : std::nullopt;
        if (auto refusal = plan_tenants(client_, wanted_, owner, changes)) return refusal;
        for (const TenantChange& each : changes) {
            note("tenant", each.name, each.before, each.after);
            if (each.after.empty()) pruned_tenants_.push_back(each.name);
        }
        tenants_ = std::move(changes);
        return std::nullopt;
    }

    Outcome plan_queues() {
        if (wanted_.queues.empty()) return std::nullopt;
        v1::DeclaredQueueListReply stored;
        if (auto refusal =
                client_.call({"Queues.DeclaredQueueList"}, v1::DeclaredQueueListRequest(), stored))
            return refusal;
        std::map<std::string, const v1::DeclaredQueue*> left;
        for (const v1::DeclaredQueue& each : stored.queues())
            left[queue_title(each)] = &each;
        for (const v1::DeclaredQueuePutRequest& each : wanted_.queues) {
            const auto found = left.extract(queue_title(each));
            std::string before =
                found ? queue_lines(found.mapped()->filter(), found.mapped()->settings()) : "";
            // To name the policy ends this state, even if it is the same policy.
            if (found && found.mapped()->keeps_old_policy() && each.settings().has_full())
                before += "keeps_old_policy: true\n";
            const std::string after = queue_lines(each.filter(), each.settings());
            if (before != after) note("queue", queue_title(each), before, after);
            if (std::ranges::count(pruned_tenants_, each.tenant()) > 0)
                return Refusal{
                    ExitCode::Usage,
                    fmt::format("the tenant of queue {} would not exist", queue_title(each))};
        }
        for (const auto& [title, each] : left) {
            if (!flags_.prune || each->owner() != flags_.owner) continue;
            note("queue", title, queue_lines(each->filter(), each->settings()), "");
            pruned_queues_.emplace_back().set_name(each->name());
            pruned_queues_.back().set_tenant(each->tenant());
        }
        return std::nullopt;
    }

    Outcome plan_users() {
        std::vector<ImportedUser>& users = users_ = wanted_.users;
        if (users.empty()) return std::nullopt;
        if (auto refusal = import_users(client_, request_, users, ImportStep::CheckForApply))
            return refusal;
        std::map<std::string, std::string> surplus;
        if (auto refusal = flags_.prune ? read_own_users(surplus) : std::nullopt) return refusal;
        for (const ImportedUser& user : users)
            surplus.erase(user.name);
        std::erase_if(users, [](const ImportedUser& user) { return user.change == "unchanged"; });
        // Removals are listed first.
        const auto kept = std::ssize(users);
        for (const auto& [name, groups] : surplus)
            users.push_back({.name = name, .change = "removed", .groups_before = groups});
        std::ranges::rotate(users, users.begin() + kept);
        const auto shown = [](std::string_view groups) {
            return groups.empty() ? "" : fmt::format("groups: {}", groups);
        };
        for (const ImportedUser& user : users) {
            std::string diff = line_diff(shown(user.groups_before),
                                         shown(groups_of_entry(user.entry.value_or(""))));
            if (user.change == "updated" && user.new_password) diff += "+ a new password\n";
            changes_.push_back({"user", user.name, user.change, diff});
        }
        return std::nullopt;
    }

    Outcome read_own_users(std::map<std::string, std::string>& groups) {
        v1::UserListRequest asked;
        asked.set_limit(kUsersPerPage);
        do {
            v1::UserListReply page;
            if (auto refusal = client_.call({"Admin.UserList"}, asked, page)) return refusal;
            for (const v1::User& user : page.users()) {
                if (user.owner() == flags_.owner)
                    groups.emplace_hint(groups.end(), user.name(), user.groups());
            }
            asked.set_after(page.next());
        } while (!asked.after().empty());
        return std::nullopt;
    }

    Outcome plan_lists() {
        v1::AclListReply names;
        if (auto refusal =
                wanted_.lists.empty() ? std::nullopt : client_.call({"Admin.AclList"}, names))
            return refusal;
        std::map<std::string, std::string> stored;
        v1::AclApplyRequest trial;
        for (const v1::AclSummary& list : names.lists()) {
            v1::AclGetRequest asked;
            asked.set_name(list.name());
            v1::AclGetReply reply;
            if (auto refusal = client_.call({"Admin.AclGet"}, asked, reply)) return refusal;
            stored[list.name()] = reply.text();
            const bool own = list.owner() == flags_.owner;
            const bool replaced =
                wanted_.surplus_lists.contains(list.name()) && (own || list.owner().empty());
            if (((flags_.prune && own) || replaced) && !wanted_.lists.contains(list.name()))
                trial.add_remove(surplus_lists_.emplace_back(list.name()));
            if (own && !flags_.prune && wanted_.former_lists.contains(list.name()))
                remark(
                    fmt::format("warning: the ACL list {} stays in force, and may be an earlier "
                                "copy of one of the files; --prune removes it",
                                list.name()));
        }
        for (const auto& [name, text] : wanted_.lists) {
            if (stored[name] != text) (*trial.mutable_put())[name] = text;
        }
        const bool whole = add_acl_context(tenants_, users_, request_.dry_run, trial);
        if (trial.ByteSizeLong() == 0) return std::nullopt;
        constexpr std::size_t kChangeBytesMax = 2U << 20U;  // the server's limit for a request
        trial.set_dry_run(true);
        if (trial.ByteSizeLong() > kChangeBytesMax)
            return Refusal{ExitCode::Usage,
                           "the ACL lists that change exceed the limit of 2 MiB for one step"};
        v1::AclReply& reply = trial_;
        if (auto refusal = client_.call({"Admin.AclApply"}, trial, reply)) return refusal;
        if (!whole) reply.set_counted_all(false);
        if (request_.dry_run && reply.clients_gaining() + reply.clients_losing() > 0)
            tell_changed_rights(request_, reply);
        for (const auto& [name, text] :
             std::map<std::string, std::string>(reply.changed().begin(), reply.changed().end()))
            note("acl", name, stored[name], text);
        for (const std::string& warning : reply.warnings())
            remark("warning: " + warning);
        if (reply.subscriptions_ended() > 0)
            remark(fmt::format("warning: the new lists end {} of {}",
                               counted(reply.subscriptions_ended(), "subscription"),
                               counted(reply.clients_affected(), "connected client")));
        return std::nullopt;
    }

    Outcome plan_connectors() {
        if (wanted_.connectors.empty()) return std::nullopt;
        v1::ConnectorPutRequest trial;
        trial.set_file(wanted_.connectors.begin()->first);
        trial.set_text(wanted_.connectors.begin()->second);
        trial.mutable_more_files()->insert(std::next(wanted_.connectors.begin()),
                                           wanted_.connectors.end());
        trial.set_dry_run(true);
        trial.set_show_definitions(true);
        v1::ConnectorChangeReply reply;
        if (auto refusal = client_.call({"Connectors.ConnectorPut"}, trial, reply)) return refusal;
        for (const std::string& warning : reply.warnings())
            remark("warning: " + warning);
        std::set<std::string> defined;
        for (const v1::ConnectorChangeReply::Entry& each : reply.connectors()) {
            defined.insert(each.name());
            v1::ConnectorShowReply stored;
            if (auto refusal =
                    each.change() == "updated" ? show(each.name(), stored) : std::nullopt)
                return refusal;
            if (each.change() != "unchanged")
                note("connector", each.name(), stored.definition(), each.definition());
        }
        v1::ConnectorListReply all;
        if (auto refusal =
                flags_.prune ? client_.call({"Connectors.ConnectorList"}, all) : std::nullopt)
            return refusal;
        for (const v1::Connector& each : all.connectors()) {
            // One with a source belongs to the configuration file of that node.
            if (defined.contains(each.name()) || !each.source().empty() ||
                each.state() == "removing" || each.owner() != flags_.owner)
                continue;
            v1::ConnectorShowReply stored;
            if (auto refusal = check_prunable(each.name(), stored)) return refusal;
            note("connector", pruned_.emplace_back(each.name()), stored.definition(), "");
        }
        return std::nullopt;
    }

    Outcome show(const std::string& name, v1::ConnectorShowReply& stored) {
        v1::ConnectorRequest asked;
        asked.set_name(name);
        return client_.call({"Connectors.ConnectorShow"}, asked, stored);
    }

    Outcome check_prunable(const std::string& name, v1::ConnectorShowReply& stored) {
        if (auto refusal = show(name, stored)) return refusal;
        const v1::Connector& found = stored.connector();
        const uint64_t held = found.lag() + found.recorded() + found.dead_letters_kept();
        if (flags_.delete_data || (found.lag_known() && held == 0)) return std::nullopt;
        return Refusal{
            ExitCode::Conflict,
            fmt::format("connector {} {}; pruning it needs --delete-data", name,
                        held > 0 ? "holds " + counted(held, "message") : "may hold messages")};
    }

    const ApplyFlags& flags_;
    const DesiredState& wanted_;
    AdminClient& client_;
    const Request& request_;
    std::vector<ImportedUser> users_;  // those that change
    std::vector<TenantChange> tenants_;
    v1::AclReply trial_;  // what the change does to connected clients
    std::vector<std::string> pruned_tenants_;
    std::vector<v1::DeclaredQueueRequest> pruned_queues_;
    std::vector<std::string> surplus_lists_;
    std::vector<std::string> pruned_;
    std::vector<Change> changes_;
};

v1::ApplyBeginRequest options_of(const ApplyFlags& flags, const DesiredState& wanted,
                                 bool dry_run) {
    v1::ApplyBeginRequest options;
    options.set_owner(flags.owner);
    options.set_force(flags.force);
    options.set_dry_run(dry_run);
    if (flags.prune && !wanted.tenants.empty()) options.add_prunes("tenant");
    if (flags.prune && !wanted.queues.empty()) options.add_prunes("queue");
    if (flags.prune && !wanted.users.empty()) options.add_prunes("user");
    if (flags.prune && !wanted.lists.empty()) options.add_prunes("acl");
    if (flags.prune && !wanted.connectors.empty()) options.add_prunes("connector");
    return options;
}

// A queue keeps messages only once its shard knows of it, and a script may publish next.
std::optional<Refusal> await_queues(AdminClient& client, const Request& request) {
    const auto until = std::chrono::steady_clock::now() + request.timeout / 2;
    do {
        v1::DeclaredQueueListReply reply;
        if (auto refusal =
                client.call({"Queues.DeclaredQueueList"}, v1::DeclaredQueueListRequest(), reply))
            return refusal;
        if (std::ranges::all_of(reply.queues(), &v1::DeclaredQueue::ready)) return std::nullopt;
        std::this_thread::sleep_for(std::chrono::milliseconds(50));
    } while (std::chrono::steady_clock::now() < until);
    return Refusal{
        ExitCode::Unavailable,
        "the files are applied, but a queue is not ready yet; see `quoratectl queue declared`"};
}

Answer<ExitCode> apply_once(const ApplyFlags& flags, const DesiredState& wanted,
                            AdminClient& client, const Request& request) {
    StagedApply staged(client, request);
    std::optional<Refusal> refusal = staged.begin(options_of(flags, wanted, request.dry_run));
    if (refusal) return *refusal;
    Reconciler reconciler(flags, wanted, client, request);
    refusal = reconciler.plan();
    // It may have read parts of two states.
    if (refusal && refusal->code != ExitCode::Unavailable)
        refusal = staged.overtaken().value_or(*refusal);
    const Removals removals = reconciler.removals();
    if (!refusal) refusal = staged.carry_out(wanted, removals);
    if (!refusal && !request.dry_run && !wanted.queues.empty())
        refusal = await_queues(client, request);
    if (refusal) return *refusal;
    for (const std::string& line : staged.conflict_lines())
        remark((flags.force ? "warning: --force overwrites " : "conflict: ") + line);
    const bool refused = staged.conflicts() > 0 && !flags.force;
    const ExitCode reported =
        request.dry_run || !refused ? reconciler.report(staged) : ExitCode::Ok;
    if (reported != ExitCode::Ok) return reported;
    if (refused && !flags.exit_code)
        return Refusal{ExitCode::Conflict,
                       fmt::format("nothing is applied because of {}; bring the files up to date, "
                                   "or overwrite with --force",
                                   counted(staged.conflicts(), "conflict"))};
    if (!removals.users.empty())
        refusal = settle_removed_users(client, request, removals.users, flags.sessions);
    if (refusal) return *refusal;
    return flags.exit_code && reconciler.drifts() ? ExitCode::Drift : ExitCode::Ok;
}

// What a file that was not read defines would count as absent.
std::optional<Refusal> check_unread(const ApplyFlags& flags, const DesiredState& wanted) {
    for (const std::string& each : wanted.unread)
        remark((flags.prune ? "not read: " : "warning: not read: ") + each);
    if (!flags.prune || wanted.unread.empty()) return std::nullopt;
    return Refusal{ExitCode::Usage,
                   fmt::format("--prune stops at {} that could not be read; correct it, or name it "
                               "in .quorateignore or with --ignore",
                               counted(wanted.unread.size(), "file"))};
}

Answer<ExitCode> apply_files(const ApplyFlags& flags, AdminClient& client, const Request& request) {
    if ((flags.delete_data || flags.sessions) && !flags.prune)
        return Refusal{ExitCode::Usage,
                       flags.sessions ? "--sessions needs --prune" : "--delete-data needs --prune"};
    if (flags.exit_code && !request.dry_run)
        return Refusal{ExitCode::Usage, "--exit-code needs --dry-run"};
    DesiredState wanted;
    if (const Status read = read_desired_state(request.file, flags.ignored, wanted); !read.ok())
        return Refusal{ExitCode::Usage, read.error().message};
    if (auto refusal = check_unread(flags, wanted)) return *refusal;
    // Of applies at the same time one succeeds, and the others compare again.
    constexpr int kAttempts = 30;
    for (int attempt = 1;; ++attempt) {
        Answer<ExitCode> answer = apply_once(flags, wanted, client, request);
        const Refusal* const refusal = std::get_if<Refusal>(&answer);
        if (refusal == nullptr || !refusal->aborted || attempt == kAttempts) return answer;
        remark("the cluster has changed meanwhile; comparing again");
        std::this_thread::sleep_for(std::chrono::milliseconds(system_seed() % 100) * attempt);
    }
}

}  // namespace

void add_apply_command(CommandTable& table) {
    const auto flags = std::make_shared<ApplyFlags>();
    Command& apply = table.add(
        "apply",
        [flags](AdminClient& client, const Request& request) {
            return apply_files(*flags, client, request);
        },
        "Bring tenants, queues, users, ACL lists and connectors to what files say. It reads "
        "password files "
        "(*.users), YAML files with the key tenants, queues, rules or connectors, and the JSON "
        "file of "
        "mosquitto's dynamic security. It checks everything first, and the cluster then switches "
        "in one step. "
        "--dry-run prints a diff. --timeout defaults to 2m.",
        "-f cluster/ --prune --dry-run\n-f acme/ --owner acme --prune\n-f dynamic-security.json",
        Flag{"FILE", &table.to.file, "FILE", "A directory, or one file", check_not_empty},
        table.file,
        Flag{"--prune", &flags->prune, "",
             "Remove what the files lack, of the kinds that they contain. Records of other "
             "owners stay, and a file that was not read stops it"},
        Flag{"--owner", &flags->owner, "NAME",
             "Mark the records as this owner's, and prune no others", check_not_empty},
        Flag{"--force", &flags->force, "",
             "Also overwrite records of another owner, and those that another command has changed "
             "since the last apply"},
        Flag{"--reuse", &flags->reuse, "",
             "Give the names and prefixes of removed tenants to new ones, if nothing of them is "
             "left"},
        Flag{"--ignore", &flags->ignored, "PATTERN",
             "Skip the files that match, like a line of .quorateignore"},
        Flag{"--exit-code", &flags->exit_code, "",
             "With --dry-run: exit with 8 if the cluster differs from the files"},
        Flag{"--sessions", &flags->sessions, "", "Also delete the sessions of pruned users"},
        Flag{"--delete-data", &flags->delete_data, "",
             "Also prune queues and connectors that hold messages, and tenants with all that they "
             "hold"},
        table.dry_run);
    apply.timeout = std::chrono::minutes(2);
}

}  // namespace quorate::ctl
