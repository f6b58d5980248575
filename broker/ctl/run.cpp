#include "broker/ctl/run.h"

#include <algorithm>
#include <cstdio>
#include <optional>
#include <thread>
#include <utility>

#include <fcntl.h>
#include <unistd.h>

#include <fmt/format.h>

#include "broker/ctl/acl.h"
#include "broker/ctl/admin_client.h"
#include "broker/ctl/audit/verify.h"
#include "broker/ctl/backup.h"
#include "broker/ctl/checks.h"
#include "broker/ctl/cluster_checks.h"
#include "broker/ctl/command_line.h"
#include "broker/ctl/durations.h"
#include "broker/ctl/operate/messages.h"
#include "broker/ctl/operate/nodes.h"
#include "broker/ctl/operate/shards.h"
#include "broker/ctl/output.h"
#include "broker/ctl/upkeep/about.h"
#include "broker/ctl/upkeep/changes.h"
#include "broker/ctl/upkeep/looks.h"
#include "broker/ctl/upkeep/programs.h"
#include "broker/ctl/users.h"
#include "broker/ctl/waiting.h"
#include "broker/ctl/watch/bundle.h"
#include "broker/ctl/watch/clients.h"
#include "broker/ctl/watch/settings.h"
#include "broker/ctl/watch/top.h"
#include "broker/ctl/watch/topics.h"
#include "broker/ctl/watch/tracing.h"

namespace quorate::ctl {
namespace {

int told(ExitCode code, const std::string& text) {
    fmt::print(stderr, "quoratectl: {}\n", text);
    return static_cast<int>(code);
}

int show(const std::string& text) {
    fmt::print("{}", text);
    return 0;
}

template <typename T, typename... How>
int show(const Answer<T>& answer, How... how) {
    if (const auto* refusal = std::get_if<Refusal>(&answer))
        return told(refusal->code, refusal->text);
    return show(shown(std::get<T>(answer), how...));
}

template <typename View>
int show_list(const Answer<std::vector<View>>& answer, const Output& form, bool headers) {
    const int code = show(answer, form, headers);
    const auto* list = std::get_if<std::vector<View>>(&answer);
    if (list != nullptr && !form.whole() && std::ranges::any_of(*list, &View::stale))
        told(ExitCode::Ok, fmt::format("stale: {}", kStaleReason));
    return code;
}

int show(const CheckResult& result, const Output& form) {
    show(shown(result, form));
    return static_cast<int>(result.status);
}

// Of a verb that has shown what there is to show.
int ended(const Answer<ExitCode>& answer) {
    if (const auto* refusal = std::get_if<Refusal>(&answer))
        return told(refusal->code, refusal->text);
    return static_cast<int>(std::get<ExitCode>(answer));
}

// False: not now.
bool agreed(const Request& request) {
    if (request.yes || request.dry_run || !destroys(request.verb)) return true;
    if (::isatty(STDIN_FILENO) == 0) {
        fmt::print(stderr, "quoratectl: this cannot be taken back; say --yes\n");
        return false;
    }
    const uint32_t away = request.clients.away_seconds;
    fmt::print(stderr, "This cannot be taken back for {}. Type yes: ",
               away == 0 ? request.name : "the sessions away for " + rounded_duration(away));
    std::string answer;
    for (int c = std::getchar(); c != EOF && c != '\n'; c = std::getchar())
        answer.push_back(static_cast<char>(c));
    return answer == "yes";
}

int give_order(AdminClient& client, const Request& request) {
    Waiting waiting(client, request);
    auto answer = client.order(request, waiting.left());
    if (request.wait && std::holds_alternative<NodeView>(answer)) {
        answer = waiting.until_done(std::get<NodeView>(answer));
    }
    return show(answer, request.output);
}

// The verbs of upkeep/, and orders for nodes.
int upkeep(AdminClient& client, const Request& request) {
    switch (request.verb) {
        case Verb::ConfigSet:
        case Verb::ConfigUnset:
        case Verb::ConfigApply:
        case Verb::LimitsSet:
        case Verb::NodeLogLevel:
            return ended(set_options(client, request));
        case Verb::NodeConfig:
        case Verb::ConfigExport:
            return ended(show_options(client, request));
        case Verb::ListenerEnable:
        case Verb::ListenerDisable:
            return ended(switch_listener(client, request));
        case Verb::TokenIssue:
        case Verb::TokenRevoke:
        case Verb::TokenList:
            return ended(answer_tokens(client, request));
        case Verb::RaftSnapshot:
            return ended(make_snapshot(client, request));
        case Verb::NodeRestartSafe:
            return ended(check_restart(client, request));
        case Verb::NodeAdd:
            return ended(add_node(client, request));
        case Verb::NodeLogs:
        case Verb::AuditTail:
            return ended(tail_log(client, request));
        case Verb::EventsWatch:
            return ended(watch_events(client, request));
        case Verb::MetricsShow:
            return ended(show_metrics(client, request));
        case Verb::DebugProfile:
            return ended(profile(client, request));
        case Verb::DebugDump:
            return ended(dump(client, request));
        case Verb::TopicList:
            return ended(list_topics(client, request));
        case Verb::ClusterMembers:
            return ended(list_members(client, request));
        case Verb::ListenerShow:
            return ended(show_listener(client, request));
        case Verb::TlsExpiry:
            return ended(show_expiry(client, request));
        case Verb::ApiCall:
            return ended(call_method(client, request));
        case Verb::Explain:
            return ended(explain(client, request));
        case Verb::RoleShow:
            return ended(show_role(client, request));
        case Verb::TraceStart:
        case Verb::TraceStop:
            return ended(record_trace(client, request));
        default:
            return give_order(client, request);
    }
}

// The verbs of operate/.
int operate(AdminClient& client, const Request& request) {
    switch (request.verb) {
        case Verb::SessionList:
        case Verb::SessionShow:
        case Verb::SessionDelete:
        case Verb::QueueList:
        case Verb::QueueShow:
        case Verb::QueuePurge:
        case Verb::QueuePeek:
        case Verb::SubscriptionShow:
        case Verb::SubscriptionList:
        case Verb::SubscriptionMatch:
        case Verb::RetainedList:
        case Verb::RetainedGet:
        case Verb::RetainedDelete:
            return ended(answer_shards(client, request));
        case Verb::ClusterHealth:
        case Verb::ClusterTopology:
        case Verb::ClusterVersion:
        case Verb::NodeShow:
        case Verb::RaftStatus:
        case Verb::RaftTransfer:
        case Verb::RaftHash:
        case Verb::ClientBan:
        case Verb::ClientUnban:
        case Verb::ClientBans:
        case Verb::ListenerList:
        case Verb::TlsShow:
        case Verb::TlsReload:
        case Verb::ConfigReload:
            return ended(answer_nodes(client, request));
        case Verb::CheckLag:
        case Verb::CheckDisk:
        case Verb::CheckCertificates:
            return show(check_nodes(client, request), request.output);
        default:
            return upkeep(client, request);
    }
}

int ask_once(AdminClient& client, const Request& request) {
    switch (request.verb) {
        case Verb::ClusterStatus:
            return show(client.cluster_status(request.timeout), request.output);
        case Verb::ClusterWait:
            return show(Waiting(client, request).until_reached(), request.output);
        case Verb::NodeList:
            return show_list(client.nodes(request.timeout), request.output, request.headers);
        case Verb::RaftGroups:
            return show_list(client.groups(request.timeout), request.output, request.headers);
        case Verb::UserList:
            return show(client.users(request.timeout), request.output, request.headers);
        case Verb::UserPut:
            return static_cast<int>(put_users(client, request));
        case Verb::UserRemove: {
            const auto refusal = client.remove_user(request);
            return refusal ? told(refusal->code, refusal->text) : 0;
        }
        case Verb::AclList:
            return show(client.rule_lists(request.timeout), request.output, request.headers);
        case Verb::AclGet:
        case Verb::AclPut:
        case Verb::AclRemove:
        case Verb::AclTest:
            return static_cast<int>(answer_acl(client, request));
        case Verb::ClientList:
        case Verb::ClientShow:
        case Verb::ClientDisconnect:
            return static_cast<int>(answer_clients(client, request));
        case Verb::TopicExplain:
            return static_cast<int>(explain_topic(client, request));
        case Verb::TraceTail:
        case Verb::ClientWatch:
            return static_cast<int>(tail_trace(client, request));
        case Verb::DebugBundle:
            return static_cast<int>(make_bundle(client, request));
        case Verb::ConfigList:
        case Verb::ConfigGet:
        case Verb::ConfigDiff:
        case Verb::LimitsShow:
            return static_cast<int>(list_settings(client, request));
        case Verb::BackupCreate:
            return show(create_backup(client, request), request.output);
        case Verb::CheckConnection:
        case Verb::CheckLeader:
        case Verb::CheckQuorum:
        case Verb::CheckReplicas:
            return show(check_cluster(client, request), request.output);
        default:
            return operate(client, request);
    }
}

// Until somebody interrupts it; whoever watches wants to see that nobody answers, too.
int watch(AdminClient& client, const Request& request) {
    const bool terminal = ::isatty(STDOUT_FILENO) != 0;
    for (;;) {
        if (terminal) fmt::print("\x1b[H\x1b[2J");
        const int code = ask_once(client, request);
        std::fflush(stdout);
        if (std::ferror(stdout) != 0) return code;
        std::this_thread::sleep_for(*request.watch);
    }
}

int change_contexts(const Request& request, Contexts contexts, const std::string& path) {
    const bool known = contexts.by_name.contains(request.name);
    if (request.verb == Verb::ContextAdd) {
        contexts.by_name[request.name] = request.endpoint;
        if (contexts.current.empty()) contexts.current = request.name;
    } else if (!known) {
        return told(ExitCode::NotFound, "no cluster is known as " + request.name);
    } else if (request.verb == Verb::ContextUse) {
        contexts.current = request.name;
    } else {
        contexts.by_name.erase(request.name);
        if (contexts.current == request.name) contexts.current.clear();
    }
    const Status written = write_contexts(path, contexts);
    return written.ok() ? 0 : told(ExitCode::Failure, written.error().message);
}

}  // namespace

int run(const Request& request, Contexts contexts, const std::string& path) {
    if (request.quiet && ::dup2(::open("/dev/null", O_WRONLY | O_CLOEXEC), STDOUT_FILENO) < 0)
        return told(ExitCode::Failure, "--quiet: /dev/null cannot be opened");
    switch (request.verb) {
        case Verb::ContextList:
            return show(shown(contexts, request.output, request.headers));
        case Verb::ContextAdd:
        case Verb::ContextUse:
        case Verb::ContextDelete:
            return change_contexts(request, std::move(contexts), path);
        case Verb::ContextShow:
            return show(shown(request.endpoint, request.output));
        case Verb::ContextTest:
            return ended(test_servers(request));
        case Verb::RoleList:
            return ended(list_roles(request));
        case Verb::ApiList:
            return ended(list_methods(request));
        case Verb::ConfigValidate:
            return ended(validate_config(request));
        case Verb::BenchPublish:
        case Verb::BenchSubscribe:
        case Verb::BenchConnect:
            return ended(bench(request));
        case Verb::CheckLatency:
            return show(check_latency(request), request.output);
        case Verb::BackupVerify:
            return show(verify_backup(request.name), request.output);
        case Verb::BackupRestore:
            return show(restore_backup(request), request.output);
        case Verb::Publish:
        case Verb::Subscribe:
            return ended(act_as_client(request));
        case Verb::Version:
            return show(shown_version(request.version, request.output));
        case Verb::AuditVerify:
            return show(verify_audit(request.words), request.output);
        default:
            break;
    }
    if (!agreed(request)) return static_cast<int>(ExitCode::Usage);
    AdminClient client(request.endpoint);
    if (request.verb == Verb::Top) return static_cast<int>(show_top(client, request));
    const int code = request.watch ? watch(client, request) : ask_once(client, request);
    if (code == 0 && request.dry_run && !request.quiet && !request.output.whole()) {
        std::fflush(stdout);
        told(ExitCode::Ok, "a dry run: nothing was changed");
    }
    return code;
}

}  // namespace quorate::ctl
