#include "broker/import/import_mosquitto.h"

#include <chrono>
#include <cstdio>
#include <ctime>
#include <filesystem>

#include <sys/stat.h>

#include <fmt/format.h>

#include "broker/import/import_limits.h"
#include "broker/import/import_plan.h"
#include "broker/import/mosquitto_db.h"
#include "broker/security/settings_auth.h"
#include "proto/base/text_file.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kDbBytesMax = std::size_t{8} << 30U;
constexpr int kBadFile = 1;
constexpr int kBadConfiguration = 2;
constexpr int kBadDirectory = 3;

int refuse(int code, std::string_view why) {
    fmt::print(stderr, "quorate: {}\n", why);
    return code;
}

// The file is read whole, so a large one is refused before it can exhaust memory.
Result<std::string> read_db_bytes(const std::string& file) {
    std::error_code unknown;
    if (const auto size = std::filesystem::file_size(file, unknown); !unknown && size > kDbBytesMax)
        return Error{ErrorCode::Io, fmt::format("\"{}\" is larger than the limit of 8 GiB", file)};
    return read_file_bytes(file, kDbBytesMax);
}

ImportBudgets budgets_of(const cluster::ClusterOptions& options) {
    ImportBudgets budgets{options.queue_disk_bytes, options.queue_index_bytes};
    if (budgets.disk_bytes != 0) return budgets;
    budgets.disk_bytes = UINT64_MAX;
    // The data directory may not exist yet.
    std::error_code failure;
    auto path = std::filesystem::absolute(options.host.storage.data_dir, failure);
    while (!std::filesystem::exists(path, failure) && path.has_relative_path())
        path = path.parent_path();
    const auto space = std::filesystem::space(path, failure);
    if (!failure && space.capacity != 0) budgets.disk_bytes = space.capacity / 2;
    return budgets;
}

// A line at the start, at the end, and once a second in between.
cluster::ImportProgress progress_printer() {
    using Clock = std::chrono::steady_clock;
    return [next = Clock::time_point()](uint64_t done, uint64_t total) mutable {
        if (done != total && Clock::now() < next) return;
        next = Clock::now() + std::chrono::seconds(1);
        fmt::print(stderr, "quorate: importing: {}% ({} of {} messages and sessions)\n",
                   done * 100 / total, done, total);
    };
}

int refuse_write(const Error& error, const std::string& directory) {
    switch (error.code) {
        case ErrorCode::InvalidArgument:
            return refuse(kBadConfiguration, error.message);
        case ErrorCode::Locked:
            return refuse(kBadDirectory, error.message + "; stop Quorate before the import");
        case ErrorCode::AlreadyExists:
            return refuse(kBadDirectory,
                          fmt::format("the data directory {} is not empty, and an import does not "
                                      "merge. Even a start that stores nothing initializes it. If "
                                      "you do not need its contents, move them away and import "
                                      "again; otherwise set node.data_dir to a new directory",
                                      directory));
        default:
            return refuse(kBadDirectory, error.message);
    }
}

void print_summary(const ImportPlan& plan) {
    uint64_t unowned = 0;
    uint64_t subscriptions = 0;
    uint64_t queued = 0;
    uint64_t in_flight = 0;
    uint64_t received = 0;
    for (const cluster::ImportedSession& session : plan.data.sessions) {
        unowned += session.identity.empty() ? 1U : 0U;
        subscriptions += session.subscriptions.size();
        queued += session.queue.size();
        received += session.received.size();
        for (const cluster::ImportedDelivery& entry : session.queue)
            in_flight += entry.packet_id.value() != 0 ? 1U : 0U;
    }
    const auto line = [](std::string_view what, uint64_t count) {
        fmt::print("  {:<52}{:>10}\n", what, count);
    };
    const auto if_any = [&line](std::string_view what, uint64_t count) {
        if (count != 0) line(what, count);
    };
    line("retained messages", plan.data.retained.size());
    line("sessions", plan.data.sessions.size());
    if_any("sessions without an owner", unowned);
    line("subscriptions", subscriptions);
    line("queued messages", queued);
    if_any("queued messages in flight", in_flight);
    if_any("QoS 2 messages waiting for PUBREL", received);
    const ImportCounts& counts = plan.counts;
    if_any("shortened by mqtt.session_expiry_max", counts.shortened_sessions);
    if_any("shortened by mqtt.message_expiry_max", counts.shortened_messages);
    if_any("skipped: expired retained messages", counts.expired_retained);
    if_any("skipped: expired sessions", counts.expired_sessions);
    if_any("skipped: expired queued messages", counts.expired_queued);
    if_any("skipped: retained $SYS messages", counts.system_retained);
    if_any("skipped: bridge sessions", counts.bridge_sessions);
    if_any("skipped: messages of skipped sessions", counts.of_skipped_sessions);
    if_any("skipped: queued QoS 0 messages", counts.qos0_queued);
    if_any("skipped: messages of sessions that were not saved", counts.unreferenced);
    if_any("skipped: invalid items", counts.invalid);
}

}  // namespace

int import_mosquitto(const Config& config, const cluster::ClusterOptions& options,
                     const std::string& file) {
    ::umask(077);
    const auto rules = read_queue_rules(config);
    if (!rules.ok()) return refuse(kBadConfiguration, rules.error().message);
    const Result<std::string> bytes = read_db_bytes(file);
    if (!bytes.ok()) return refuse(kBadFile, bytes.error().message);
    ImportPlan plan;
    {
        const Result<MosquittoDb> db = read_mosquitto_db(*bytes);
        if (!db.ok()) return refuse(kBadFile, file + ": " + db.error().message);
        fmt::print(stderr, "quorate: read {}: format {}, {} bytes\n", file, db->format,
                   bytes->size());
        plan = plan_import(*db, config, rules->get(), std::time(nullptr));
        if (!db->saved_at_shutdown) {
            plan.notes.emplace_back(
                "mosquitto saved this file while it was running: later changes "
                "are missing, and messages may be delivered again");
        }
    }
    plan.data.limits = options.shard;
    if (config.mqtt.copy_per_identifier) {
        for (cluster::ImportedSession& session : plan.data.sessions) {
            for (cluster::SubscriptionRequest& each : session.subscriptions)
                each.own_copy = each.subscription_id != 0;
        }
    }
    if (Status fits = check_import_limits(plan.data, config, budgets_of(options)); !fits.ok())
        return refuse(kBadConfiguration, file + ": " + fits.error().message);
    if (Status written = cluster::import_state(options, plan.data, progress_printer());
        !written.ok()) {
        return refuse_write(written.error(), config.node.data_dir);
    }
    for (const std::string& note : plan.notes)
        fmt::print("note: {}\n", note);
    fmt::print("imported {} to data directory {}\n", file, config.node.data_dir);
    print_summary(plan);
    return 0;
}

}  // namespace quorate::broker
