// `apply`: brings the stored definitions to what a directory says.
#include <algorithm>
#include <memory>
#include <thread>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "broker/ctl/commands/commands.h"
#include "broker/ctl/definitions/desired_state.h"
#include "broker/ctl/definitions/plan.h"
#include "broker/ctl/definitions/tenants.h"
#include "broker/ctl/rights_output.h"
#include "broker/ctl/text.h"
#include "proto/base/environment.h"

namespace quorate::ctl {
namespace {

struct PlannedChange {
    const DefinitionKind* kind;
    const Definition* definition;

    [[nodiscard]] std::string diff() const {
        return kind->diff != nullptr ? kind->diff(*definition)
                                     : line_diff(definition->before, definition->after);
    }
};

// Within a kind, removals come first.
std::vector<PlannedChange> changes_of(const Plan& plan) {
    std::vector<PlannedChange> out;
    for (const DefinitionKind* kind : kKinds) {
        for (const bool removed : {true, false}) {
            for (const Definition& each : plan.state.of(*kind)) {
                if (each.removed() == removed && each.change != "unchanged")
                    out.push_back({kind, &each});
            }
        }
    }
    return out;
}

ExitCode report_changes(Plan& plan, const std::vector<PlannedChange>& changes) {
    for (const Definition& each : plan.state.of(kTenants)) {
        if (!each.before.empty() && !shows_open(each.before) && shows_open(each.after))
            plan.opens.push_back(opened_tenant(each.name));
    }
    tell_opens(plan.opens);
    const Request& request = plan.request;
    const bool people = request.output.for_people();
    std::string text = changes.empty() ? "no changes\n" : "";
    Rows rows{{"KIND", "NAME", "CHANGE"}, {}, {}};
    Json json{{"changes", Json::array()}, {"dry_run", request.dry_run}};
    json["opens"] = plan.opens;
    if (request.dry_run) json["rights"] = changed_rights_json(plan.trial);
    for (const PlannedChange& each : changes) {
        const std::string kind = each.kind->name;
        const Definition& changed = *each.definition;
        if (people) {
            text += fmt::format("{} {} {}{}\n", kind, escaped(changed.name),
                                request.dry_run ? "would be " : "", changed.change);
            if (request.dry_run) text += escaped_lines(each.diff());
        } else if (request.output.whole()) {
            json["changes"].push_back({{"kind", kind},
                                       {"name", changed.name},
                                       {"change", changed.change},
                                       {"diff", each.diff()}});
        } else {
            rows.rows.push_back({kind, changed.name, changed.change});
            rows.names.push_back(kind + "/" + changed.name);
        }
    }
    if (!people) return tell_json(request, json, std::move(rows));
    return print(text) ? ExitCode::Ok : ExitCode::Failure;
}

Answer<ExitCode> apply_once(Plan plan) {
    if (auto refusal = carry_out(plan)) return *refusal;
    const ApplyFlags& flags = plan.flags;
    for (const std::string& line : plan.conflicts)
        remark((flags.force ? "warning: --force overwrites " : "conflict: ") + line);
    const bool refused = plan.stage.conflicts() > 0 && !flags.force;
    const std::vector<PlannedChange> changes = changes_of(plan);
    const ExitCode reported =
        plan.request.dry_run || !refused ? report_changes(plan, changes) : ExitCode::Ok;
    if (reported != ExitCode::Ok) return reported;
    if (refused && !flags.exit_code)
        return Refusal{ExitCode::Conflict,
                       fmt::format("nothing is applied because of {}; bring the files up to date, "
                                   "or overwrite with --force",
                                   counted(plan.stage.conflicts(), "conflict"))};
    for (const DefinitionKind* kind : kKinds) {
        if (kind->settle == nullptr || plan.state.of(*kind).empty()) continue;
        if (auto refusal = kind->settle(plan)) return *refusal;
    }
    return flags.exit_code && !changes.empty() ? ExitCode::Drift : ExitCode::Ok;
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
        Answer<ExitCode> answer = apply_once({client, request, flags, wanted});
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
