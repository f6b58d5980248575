// `audit`: the end of the audit log, and whether it is whole.
#include <cstdio>
#include <cstdlib>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "broker/ctl/commands/commands.h"
#include "broker/ctl/files.h"
#include "proto/audit/audit_chain.h"

namespace quorate::ctl {
namespace {

// One line after the other, without its end. What has no end is still being written.
class Lines {
  public:
    explicit Lines(std::FILE& in) : in_(in) {}
    ~Lines() { std::free(text_); }
    Lines(const Lines&) = delete;
    Lines& operator=(const Lines&) = delete;

    [[nodiscard]] std::optional<std::string_view> next() {
        const ssize_t size = ::getline(&text_, &room_, &in_);
        if (size <= 0 || text_[size - 1] != '\n') return std::nullopt;
        return std::string_view(text_, static_cast<std::size_t>(size) - 1);
    }

  private:
    std::FILE& in_;
    char* text_ = nullptr;
    std::size_t room_ = 0;
};

std::optional<Refusal> read_audit_file(const std::string& file, AuditReader& reader) {
    const InputFile in = open_input(file);
    if (!in) return file_error(file, ExitCode::NotFound);
    Lines lines(*in);
    for (uint64_t number = 1;; ++number) {
        const auto line = lines.next();
        if (!line) break;
        if (const Status sound = reader.add(*line); !sound.ok()) {
            return Refusal{ExitCode::Failure,
                           fmt::format("{}:{}: {}", file, number, sound.error().message)};
        }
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
