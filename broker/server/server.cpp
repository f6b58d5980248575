#include "broker/server/server.h"

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>
#include <openssl/crypto.h>

#include "broker/admin/admin_access.h"
#include "broker/auth/password_prompt.h"
#include "broker/config/command_line.h"
#include "broker/connector/runtime/restorer.h"
#include "broker/import/import_mosquitto.h"
#include "broker/security/access_question.h"
#include "broker/security/cluster_tokens.h"
#include "broker/server/broker.h"
#include "broker/server/pid_file.h"
#include "broker/server/salvage_command.h"
#include "broker/server/settings.h"
#include "broker/server/start_checks.h"
#include "cluster/runtime/start_check.h"
#include "proto/base/log.h"
#include "proto/base/url_text.h"
#include "proto/base/version.h"

namespace quorate::broker {
namespace {

// Longer than a stalled disk is waited for.
constexpr std::chrono::seconds kTearDownLimit{120};

// As many descriptors as the system gives: connections need one each.
void raise_descriptor_limit() {
    rlimit limit{};
    if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
    limit.rlim_cur = limit.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &limit);
}

// A core holds keys, passwords and messages. The hard limit stays, for prlimit(1).
void forbid_core_dumps() {
    rlimit limit{};
    if (::getrlimit(RLIMIT_CORE, &limit) != 0) return;
    limit.rlim_cur = 0;
    ::setrlimit(RLIMIT_CORE, &limit);
}

sigset_t handled_signals() {
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGINT);
    sigaddset(&set, SIGHUP);
    sigaddset(&set, SIGUSR1);  // of the broker itself: see supervise()
    return set;
}

// A SIGTERM or SIGINT that waits; taken. Other signals wait for serve().
bool stop_asked() {
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGINT);
    const timespec now{};
    return ::sigtimedwait(&set, nullptr, &now) > 0;
}

// The exit code; nothing when the node was fenced.
std::optional<int> serve(Broker& broker, const sigset_t& set, PidFile& pid_file) {
    while (!broker.drainer().left()) {
        if (broker.fenced()) return std::nullopt;
        const timespec second{1, 0};
        const timespec step{0, std::chrono::nanoseconds(Drainer::kAwayStep).count()};
        const int signal =
            ::sigtimedwait(&set, nullptr, broker.drainer().sends_away() ? &step : &second);
        if (signal == SIGTERM || signal == SIGINT) break;
        if (signal == SIGHUP) broker.reload();
        // The kernel hands out SIGHUP first, however long a stop has waited.
        if (stop_asked()) break;
        if (!broker.fenced()) broker.supervise();
    }
    if (broker.drainer().left()) {
        fmt::print("quorate: this node was decommissioned and has left its cluster\n");
        std::fflush(stdout);
    }
    bool again = false;
    broker.drain([&] {
        again = again || stop_asked();
        return again;
    });
    if (again) {
        pid_file.remove();
        std::_Exit(0);
    }
    broker.stop();
    return 0;
}

// One incarnation of the node. The exit code; nothing when it was fenced.
std::optional<int> run_incarnation(Broker& broker, Logger& logger, const sigset_t& set,
                                   PidFile& pid_file, bool& announced) {
    if (const auto failure = broker.open(stop_asked)) {
        if (broker.fenced() && failure->exit_code != 0) return std::nullopt;
        logger.flush();
        fmt::print(stderr, "quorate: {}\n", without_url_paths(failure->text));
        return failure->exit_code;
    }
    if (!std::exchange(announced, true)) {
        if (const Status written = pid_file.write(); !written) {
            Log(logger, "config")
                .warn({"pid_file_failed", "running without a PID file"},
                      {{"detail", written.error().message}});
        }
        std::string listeners;
        for (const std::string& url : broker.listeners())
            listeners += " " + without_url_paths(url);
        if (const HostPort at = broker.console_address(); !at.empty())
            listeners += " console=" + at.text();
        logger.flush();
        fmt::print("quorate ready{}\n", listeners);
        std::fflush(stdout);
    }
    return serve(broker, set, pid_file);
}

// On standard error, where the operator sees them, and in a log that is kept or collected.
void report_warnings(const std::vector<std::string>& warnings, const LogOptions& options,
                     Logger& logger) {
    const bool json = options.format == LogFormat::Json;
    if (!json || !options.to_stderr || !options.file.empty()) {
        std::fputs(without_url_paths(warning_lines(warnings)).c_str(), stderr);
    }
    if (!json && options.file.empty()) return;
    for (const std::string& each : warnings) {
        Log(logger, "config").warn({"config_warning", "configuration warning"}, {{"detail", each}});
    }
}

// With gRPC's poll engine, its backup poller alone drives a channel that connects again while no
// call waits. Links always have a call, so they are spared its wake-ups. Before gRPC is
// initialised.
void hasten_backup_poller(const Config& config) {
    if (config.auth.hook.target.empty() && config.tracing.target.empty()) return;
    ::setenv("GRPC_CLIENT_CHANNEL_BACKUP_POLL_INTERVAL_MS", "100", /*overwrite=*/0);
}

int run(StartBroker& start, const char* revision, const ServerSeams& seams) {
    hasten_backup_poller(start.config);
    // Before any thread is made, the log's too: all inherit it. A thread that does not block them
    // would take a signal that comes while the main thread is busy, and end the process.
    const sigset_t set = handled_signals();
    ::pthread_sigmask(SIG_BLOCK, &set, nullptr);
    std::signal(SIGPIPE, SIG_IGN);
    auto logger = Logger::open(log_options(start.config.log));
    if (!logger.ok()) {
        fmt::print(stderr, "quorate: {}\n", logger.error().message);
        return 1;
    }
    report_warnings(start.warnings, log_options(start.config.log), **logger);
    ::umask(077);
    raise_descriptor_limit();
    forbid_core_dumps();
    const BuildInfo build{release_version(), revision, __VERSION__};
    PidFile pid_file(start.pid_file);
    CarryOver carried(start.config, start.watch, **logger);
    for (bool announced = false;;) {
        auto broker =
            std::make_unique<Broker>(std::move(carried), start.sources, **logger, build, seams);
        if (const auto code = run_incarnation(*broker, **logger, set, pid_file, announced)) {
            (*logger)->flush();
            return *code;
        }
        const ExitDeadline deadline(
            kTearDownLimit,
            "this node was fenced and cannot rejoin because a thread failed to stop; exiting");
        carried = broker->carry_over();
        broker.reset();
    }
}

// What went wrong with the backup is 1, with the configuration 2, with the data directory 3.
int restore_failure(const Error& error) {
    fmt::print(stderr, "quorate: {}\n", error.message);
    switch (error.code) {
        case ErrorCode::Corrupt:
        case ErrorCode::NotFound:
            return 1;
        case ErrorCode::InvalidArgument:
            return 2;
        default:
            return 3;
    }
}

int restore(const StartBroker& start) {
    ::umask(077);
    if (start.check_restore) {
        Status fits = cluster::check_restore(cluster_options(start.config), start.backup);
        if (fits.ok()) fits = check_writable(start.config.node.data_dir);
        return fits.ok() ? 0 : restore_failure(fits.error());
    }
    const auto& file = start.config.connectors;
    connector::Restorer connectors(start.resume_connectors,
                                   {file.text, file.file, true, file.places},
                                   node_name(start.config));
    RestoredTokens tokens(start.keep_tokens);
    const auto restored =
        cluster::restore_backup(cluster_options(start.config), start.backup,
                                std::bind_front(&connector::Restorer::restore, &connectors),
                                std::bind_front(&RestoredTokens::keeps, &tokens));
    if (!restored.ok()) return restore_failure(restored.error());
    fmt::print("restored backup {} to data directory {}\n{}{}", start.backup,
               start.config.node.data_dir, tokens.report(), connectors.advice());
    return 0;
}

}  // namespace

int run_server(int argc, char** argv, const char* revision, const ServerSeams& seams) {
    // gRPC's threads may still use OpenSSL while the process exits.
    ::OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);
    // With its epoll engine every thread that waits in gRPC serves all sockets of the process: the
    // administration's would read half of what links bring and wake their thread for it, which
    // costs a cluster an eighth of its processor time.
    ::setenv("GRPC_POLL_STRATEGY", "poll", /*overwrite=*/0);
    const std::vector<std::string> arguments(argv + 1, argv + argc);
    std::vector<std::string> environment;
    for (char** entry = environ; entry != nullptr && *entry != nullptr; ++entry) {
        environment.emplace_back(*entry);
    }
    const bool check_only = std::ranges::count(arguments, "--check-config") > 0 ||
                            std::ranges::count(arguments, "--test-config") > 0;
    auto parsed = parse_command_line(arguments, environment, release_version(),
                                     check_only ? check_start : check_surroundings);
    if (const auto* start = std::get_if<StartBroker>(&parsed);
        start != nullptr && !start->serves()) {
        std::fputs(without_url_paths(warning_lines(start->warnings)).c_str(), stderr);
    }
    if (const auto* start = std::get_if<StartBroker>(&parsed);
        start != nullptr && !start->access_question.empty()) {
        parsed = answer_access(start->config, start->access_question);
    }
    if (const auto* start = std::get_if<StartBroker>(&parsed);
        start != nullptr && !start->backup.empty()) {
        return restore(*start);
    }
    if (const auto* start = std::get_if<StartBroker>(&parsed);
        start != nullptr && !start->mosquitto_db.empty()) {
        return import_mosquitto(start->config, cluster_options(start->config), start->mosquitto_db);
    }
    if (const auto* start = std::get_if<StartBroker>(&parsed); start != nullptr && start->salvage)
        return run_salvage(*start, release_version());
    if (const auto* exit_now = std::get_if<ExitNow>(&parsed)) {
        std::fputs(exit_now->out.c_str(), stdout);
        std::fflush(stdout);  // first, also where a script merges both streams
        // Standard error is the log of a service.
        std::fputs(without_url_paths(exit_now->err).c_str(), stderr);
        return exit_now->code;
    }
    if (const auto* hash = std::get_if<HashPassword>(&parsed))
        return hash_password(hash->user, hash->form);
    if (const auto* token = std::get_if<HashToken>(&parsed))
        return hash_token(token->name, token->role);
    return run(std::get<StartBroker>(parsed), revision, seams);
}

}  // namespace quorate::broker
