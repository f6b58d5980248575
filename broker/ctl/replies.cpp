#include "broker/ctl/replies.h"

#include <algorithm>
#include <cstdio>
#include <map>
#include <utility>

#include <quorate/v1/shards.pb.h>
#include <quorate/v1/upkeep.pb.h>
#include <unistd.h>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/ctl/progress.h"
#include "broker/ctl/text.h"

namespace quorate::ctl {
namespace {

// "a, b, c and 61 more"
std::string first_few(const std::vector<std::string>& all, const char* separator) {
    const auto count = std::min<std::ptrdiff_t>(std::ssize(all), 3);
    return fmt::format(
        "{}{}", fmt::join(all.begin(), all.begin() + count, separator),
        count == std::ssize(all) ? "" : fmt::format(" and {} more", std::ssize(all) - count));
}

}  // namespace

bool print(const std::string& text) {
    static const bool terminal = ::isatty(STDOUT_FILENO) != 0;
    clear_progress();
    const std::string safe = terminal ? escaped_lines(text) : std::string();
    const std::string& out = terminal ? safe : text;
    return std::fwrite(out.data(), 1, out.size(), stdout) == out.size() && std::fflush(stdout) == 0;
}

void clear_screen() {
    std::fputs("\x1b[H\x1b[2J", stdout);
    std::fflush(stdout);
}

void remark(const std::string& text) {
    clear_progress();
    std::fputs(("quoratectl: " + escaped(text) + "\n").c_str(), stderr);
}

bool confirmed(const std::string& sentence) {
    fmt::print(stderr, "{} Type yes to continue: ", sentence);
    std::string answer;
    for (int c = std::getchar(); c != EOF && c != '\n'; c = std::getchar())
        answer.push_back(static_cast<char>(c));
    return answer == "yes";
}

std::string missing_text(const google::protobuf::Message& reply, const Output& form) {
    const auto* field = reply.GetDescriptor()->FindFieldByName("missing");
    const int count = field == nullptr ? 0 : reply.GetReflection()->FieldSize(reply, field);
    std::map<std::string, std::vector<std::string>> by_reason;
    for (int at = 0; at < count; ++at) {
        const auto& each = reply.GetReflection()->GetRepeatedMessage(reply, field, at);
        v1::MissingPart part;
        if (each.GetDescriptor() == v1::MissingPart::descriptor()) {
            part.CopyFrom(each);
            if (part.part().starts_with("node-"))
                part.set_part(with_node_names("node " + part.part().substr(5), form));
        } else {
            v1::MissingNode node;
            node.CopyFrom(each);
            part.set_part("node " + form.node(node.node()));
            part.set_why(node.why());
        }
        std::vector<std::string>& parts = by_reason[plain_reason(part.why())];
        if (std::ranges::count(parts, part.part()) == 0) parts.push_back(part.part());
    }
    std::vector<std::string> causes;
    causes.reserve(by_reason.size());
    for (const auto& [reason, parts] : by_reason)
        causes.push_back(first_few(parts, ", ") + ": " + reason);
    return causes.empty() ? "" : "no answer from " + first_few(causes, "; ");
}

ExitCode tell_missing(const Request& request, const google::protobuf::Message& reply) {
    const std::string missing = missing_text(reply, request.output.for_errors());
    if (missing.empty()) return ExitCode::Ok;
    remark("the result is incomplete: " + missing);
    return ExitCode::Partial;
}

ExitCode tell(const Request& request, const google::protobuf::Message& reply, Rows rows) {
    if (!print(shown(reply, std::move(rows), request.output, request.headers)))
        return ExitCode::Failure;
    return tell_missing(request, reply);
}

ExitCode tell_line(const Request& request, const google::protobuf::Message& reply,
                   const std::string& line, const std::string& name) {
    return tell(request, reply, {{}, {{line}}, {name}});
}

ExitCode tell_list(const Request& request, const google::protobuf::Message& reply,
                   const std::vector<std::string>& columns, RowOrder order) {
    Rows rows = columns_of(reply, columns, request.output);
    rows.sort = order == RowOrder::Sorted;
    return tell(request, reply, std::move(rows));
}

ExitCode tell_json(const Request& request, const Json& json, Rows rows) {
    const bool read = print(shown_json(json, std::move(rows), request.output, request.headers));
    return read ? ExitCode::Ok : ExitCode::Failure;
}

Refusal refusal_of(const Error& error, const std::string& subject) {
    Refusal out{ExitCode::Failure, subject + error.message};
    if (error.code == ErrorCode::InvalidArgument) out.code = ExitCode::Usage;
    if (error.code == ErrorCode::NotFound) out.code = ExitCode::NotFound;
    if (error.code == ErrorCode::NotAuthorized) out.code = ExitCode::Denied;
    if (error.code == ErrorCode::Unavailable) out.code = ExitCode::Unavailable;
    if (error.code == ErrorCode::AlreadyExists) out.code = ExitCode::Conflict;
    return out;
}

void tell_stale(const Request& request) {
    if (!request.output.whole()) remark(fmt::format("stale: {}", kStaleReason));
}

v1::NodeRequest node_request(const Request& request) {
    v1::NodeRequest out;
    out.set_node(request.node);
    return out;
}

v1::PickRequest pick_request(const Request& request) {
    v1::PickRequest out;
    out.set_node(request.node);
    out.set_name(request.name);
    return out;
}

}  // namespace quorate::ctl
