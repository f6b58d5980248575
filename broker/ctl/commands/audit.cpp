// `audit`: the end of the audit log, and whether it is whole.
#include <cstdio>
#include <string>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "broker/ctl/commands/commands.h"
#include "broker/ctl/files.h"
#include "proto/audit/audit_chain.h"

namespace quorate::ctl {
namespace {

// Far above any record, because a crash can leave a long run of zeros.
constexpr std::size_t kAuditLineMibMax = 16;

// What a copy through Windows adds. Records are ASCII without control characters.
std::string_view without_marks(std::string_view line) {
    if (line.starts_with("\xEF\xBB\xBF")) line.remove_prefix(3);
    if (line.ends_with('\r')) line.remove_suffix(1);
    return line;
}

// A last line without its end is still being written.
std::optional<Refusal> read_audit_file(const std::string& file, AuditReader& reader) {
    const InputFile in = open_input(file);
    if (!in) return file_error(file, ExitCode::NotFound);
    std::string line;
    uint64_t number = 1;
    const auto refuse = [&](std::string_view cause) {
        return Refusal{ExitCode::Failure, fmt::format("{}:{}: {}", file, number, cause)};
    };
    for (int c = ::getc_unlocked(in.get()); c != EOF; c = ::getc_unlocked(in.get())) {
        if (c != '\n') {
            if (line.size() == kAuditLineMibMax << 20U) {
                return refuse(
                    fmt::format("the line is longer than the limit of {} MiB", kAuditLineMibMax));
            }
            line.push_back(static_cast<char>(c));
            continue;
        }
        if (number == 1 && (line.starts_with("\xFF\xFE") || line.starts_with("\xFE\xFF")))
            return refuse("the file was converted to UTF-16; verify the original");
        if (const Status sound = reader.add(without_marks(line)); !sound.ok())
            return refuse(sound.error().message);
        line.clear();
        ++number;
    }
    if (std::ferror(in.get()) == 0) return std::nullopt;
    return file_error(file);
}

Answer<ExitCode> verify_audit(AdminClient& /*client*/, const Request& request) {
    AuditReader reader;
    for (const std::string& file : request.words) {
        if (auto refused = read_audit_file(file, reader)) return *refused;
    }
    if (const Status whole = reader.finish(); !whole.ok()) {
        return Refusal{ExitCode::Failure, request.words.back() + ": " + whole.error().message};
    }
    const AuditMark& last = reader.mark();
    const uint64_t first = last.number - reader.lines() + 1;
    const Json json{{"lines", reader.lines()}, {"first", first},          {"last", last.number},
                    {"torn", reader.torn()},   {"since", reader.since()}, {"until", reader.until()},
                    {"hash", last.hash}};
    Rows out{{}, {}, {last.hash}};
    out.rows.push_back(
        {"lines", fmt::format("{} to {}, {}", first, last.number,
                              request.output.for_people() ? "hash chain intact"
                                                          : "each follows the one before")});
    out.rows.push_back({"torn", fmt::format("{} cut off by crashes", reader.torn())});
    out.rows.push_back({"from", reader.since() + " to " + reader.until()});
    out.rows.push_back({"hash", last.hash});
    return tell_json(request, json, std::move(out));
}

}  // namespace

void add_audit_commands(CommandTable& table) {
    Request& to = table.to;
    table.add_group("audit", "Read and verify the audit log.");
    table.add("audit tail", tail_log, "Print the end of each node's audit log.", "--node n1 -f",
              table.one_node, table.lines, table.follow,
              Flag{"--clients", &to.of_clients, "", "Read the log of client events instead"});
    table.add(
        "audit verify", verify_audit,
        "Check that no line was changed, removed or inserted. Prints the hash of the last line.",
        "data/audit.log",
        Flag{"FILE", &to.words, "FILE",
             "All files of one log, oldest first, or - for standard input"},
        Flag{"-f,--file", &to.words, "FILE", "The same as the argument FILE", nullptr, "FILE"});
}

}  // namespace quorate::ctl
