#include "broker/admin/services/connector_wait.h"

#include <algorithm>
#include <map>

#include <grpcpp/support/status.h>

#include <fmt/format.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/connector_views.h"
#include "broker/admin/services/connector_choice.h"
#include "broker/inspect/requests.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kConnectorErrorBytesMax = 2000;  // gRPC refuses larger metadata

// The first of `failures` decides the code. gRPC sends no reply with an error, so the text has to
// carry the warnings.
grpc::Status joined_failure(const std::vector<grpc::Status>& failures,
                            const v1::ConnectorChangeReply& reply) {
    if (failures.empty()) return grpc::Status::OK;
    std::string text = failures.front().error_message();
    std::vector<std::string> more;
    for (std::size_t at = 1; at < failures.size(); ++at)
        more.push_back(". Also, " + failures[at].error_message());
    for (const std::string& warning : reply.warnings())
        more.push_back(". Warning: " + warning);
    for (const std::string& each : more) {
        if (text.size() + each.size() > kConnectorErrorBytesMax) {
            text += ". There is more; see `quoratectl connector list`";
            break;
        }
        text += each;
    }
    return {failures.front().error_code(), text};
}

}  // namespace

grpc::Status connector_refusal(Error error) {
    error.message.resize(std::min(error.message.size(), kConnectorErrorBytesMax));
    return change_status(error);
}

Result<IfRevisions> conditions_of(const v1::ConnectorPutRequest& request,
                                  const std::vector<ConnectorEntry>& defined) {
    IfRevisions conditions(request.if_revisions().begin(), request.if_revisions().end());
    if (!request.has_if_revision()) return conditions;
    if (defined.size() != 1 || !conditions.empty())
        return Error{
            ErrorCode::InvalidArgument,
            "`if_revision` is for a file with one connector; use `if_revisions` alone for several"};
    return if_revisions_of(request, defined.front().name);
}

std::string source_name(const std::string& file) {
    return file.empty() ? "definition" : file;
}

// Each file is read alone first, so that an error names its line.
Result<std::string> joined_text(const ConnectorTarget& store,
                                const v1::ConnectorPutRequest& request) {
    if (request.more_files().empty()) return request.text();
    std::map<std::string, std::string> files(request.more_files().begin(),
                                             request.more_files().end());
    files[source_name(request.file())] = request.text();
    std::map<std::string, std::string> defined_in;
    std::string out = "connectors:\n";
    for (const auto& [file, text] : files) {
        const auto entries = store.parse(text, file, GatewayPoints::Required);
        if (!entries.ok()) return entries.error();
        for (const ConnectorEntry& entry : *entries) {
            if (const auto [other, first] = defined_in.emplace(entry.name, file); !first)
                return Error{
                    ErrorCode::InvalidArgument,
                    fmt::format("{}: connector {} is also in {}", file, entry.name, other->second)};
            out += entry.text.substr(entry.text.find('\n') + 1);
        }
    }
    return out;
}

ConnectorWait::Reports ConnectorWait::gather(const std::string& name) const {
    Reports out;
    const auto summary = target_.membership.summary();
    if (!summary.ok()) return out;
    v1::ConnectorStatusQuestion question;
    question.set_name(name);
    const auto answers = nodes_.ask<requests::ReportConnectors>(chosen(*summary, ""), question);
    answers.merge_into(out.status);
    out.complete = answers.failure.ok();
    return out;
}

grpc::Status ConnectorWait::check_in_force(const Awaited& awaited,
                                           const v1::ConnectorStatusPart& status) const {
    const ConnectorEntry& entry = awaited.entry;
    const std::optional<ConnectorVersion> stored =
        target_.definitions.connectors().version_of(entry.name);
    if (!stored || stored->removing) {
        return {grpc::StatusCode::ABORTED,
                fmt::format("connector {} was removed meanwhile", entry.name)};
    }
    const std::string why = why_not_in_force(entry, awaited.revision, status);
    if (why.empty()) return grpc::Status::OK;
    if (!runs_anywhere(entry.name, status) &&
        target_.definitions.connectors().placement(entry).empty()) {
        if (!awaited.must_run) return grpc::Status::OK;
        return {grpc::StatusCode::FAILED_PRECONDITION,
                fmt::format("connector {} is stored, but no node may run it: {}. It takes "
                            "effect when one of them serves",
                            entry.name, why_unplaced(entry))};
    }
    return {grpc::StatusCode::DEADLINE_EXCEEDED,
            fmt::format("connector {0} is stored, but not in force yet: {1}. See `quoratectl "
                        "connector show {0}`",
                        entry.name, why)};
}

// A connector that cannot run does not end the wait for the others.
grpc::Status ConnectorWait::await_in_force(ChangeWait wait, std::vector<Awaited> open,
                                           const v1::ConnectorChangeReply& reply) const {
    std::vector<grpc::Status> refused;
    for (;;) {
        const Reports reports = gather(open.size() == 1 ? open.front().entry.name : "");
        std::vector<grpc::Status> late;
        std::erase_if(open, [&](const Awaited& each) {
            grpc::Status status = check_in_force(each, reports.status);
            const bool waits = status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED;
            if (!status.ok()) (waits ? late : refused).push_back(std::move(status));
            return !waits;
        });
        if (!open.empty() && wait.pause()) continue;
        // The refusals first: unlike the others, they do not take effect by waiting.
        refused.insert(refused.end(), late.begin(), late.end());
        return joined_failure(refused, reply);
    }
}

}  // namespace quorate::broker
