#include "broker/server/salvage_command.h"

#include <cstdio>

#include <unistd.h>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "broker/server/settings.h"
#include "cluster/runtime/cluster.h"

namespace quorate::broker {
namespace {

std::string report_line(const cluster::SalvageReport& report) {
    nlohmann::json json{{"missing", nlohmann::json::array()},
                        {"incomplete", nlohmann::json::array()},
                        {"damage", report.damage},
                        {"written_s", report.written_s},
                        {"unconfirmed_entries", report.unconfirmed},
                        {"unreadable_messages", report.unreadable},
                        {"users", report.users},
                        {"acl_lists", report.acl_lists},
                        {"sessions", report.sessions},
                        {"queued_messages", report.queued},
                        {"retained_messages", report.retained}};
    for (const cluster::SalvageReport::Gap& gap : report.gaps)
        json[gap.missing ? "missing" : "incomplete"].push_back(
            {{"group", gap.group}, {"reason", gap.why}});
    return json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

}  // namespace

int run_salvage(const StartBroker& start, const std::string& version) {
    if (::isatty(STDOUT_FILENO) != 0) {
        fmt::print(stderr,
                   "quorate: --salvage writes binary data; use quoratectl backup salvage\n");
        return 2;
    }
    const auto write = [](std::string_view bytes) { return write_all(STDOUT_FILENO, bytes); };
    const Status done = cluster::salvage_backup(
        cluster_options(start.config), start.salvage_also, version,
        {[&](const cluster::SalvageReport& report) { return write(report_line(report)); }, write});
    if (done.ok()) return 0;
    fmt::print(stderr, "quorate: {}\n", done.error().message);
    const ErrorCode code = done.error().code;
    if (code == ErrorCode::InvalidArgument) return 2;
    if (code == ErrorCode::Locked) return 3;
    return code == ErrorCode::NotFound ? 4 : 1;
}

}  // namespace quorate::broker
