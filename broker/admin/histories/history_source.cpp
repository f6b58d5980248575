#include "broker/admin/histories/history_source.h"

#include <grpcpp/support/status.h>
#include <quorate/v1/histories.pb.h>

#include <fmt/format.h>

#include "broker/admin/admin_answers.h"
#include "broker/history/history_position.h"
#include "proto/base/hash.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

// An election, and then the wait at the end of the history.
constexpr std::chrono::seconds kHistoryPageWithin{5};

grpc::Status read_history_time(const std::string& text, uint64_t now_ms, uint64_t& time_ms) {
    if (text.empty()) return grpc::Status::OK;
    const std::optional<uint64_t> time = parse_history_time(text, now_ms);
    if (!time) {
        return {grpc::StatusCode::INVALID_ARGUMENT,
                fmt::format("invalid time \"{:.64}\": expected one such as 2027-03-02T06:00:00Z, "
                            "or a duration before now such as 12h",
                            text)};
    }
    time_ms = *time;
    return grpc::Status::OK;
}

}  // namespace

grpc::Status HistorySource::open(const std::string& name) {
    const auto summary = target_.membership.local_summary();
    if (!summary.ok()) return status_of(summary.error());
    cluster_ = cluster::link_cluster_id(summary->cluster_id);
    const std::optional<ConnectorEntry> entry = target_.definitions.connectors().find(name);
    if (!entry || entry->version.removing || !entry->history) return not_found("history", name);
    name_ = name;
    client_id_ = target_.definitions.connectors().queue_of(name, 0);
    shard_ = shard_of(client_id_, target_.layout.shards);
    return grpc::Status::OK;
}

grpc::Status HistorySource::select(const v1::HistoryRange& range, cluster::HistoryQuery& query) {
    if (!range.topic().empty() && !mqtt::valid_topic_filter(range.topic()))
        return {grpc::StatusCode::INVALID_ARGUMENT, "expected a valid topic filter"};
    query.client_id = client_id_;
    query.filter = range.topic();
    const auto now_ms = static_cast<uint64_t>(SystemClock().wall() / std::chrono::milliseconds(1));
    grpc::Status status = read_history_time(range.since(), now_ms, query.since_ms);
    if (status.ok()) status = read_history_time(range.until(), now_ms, query.until_ms);
    if (status.ok() && !range.after().empty())
        status = locate(range.after(), query, query.after.emplace());
    if (status.ok() && !range.through().empty())
        status = locate(range.through(), query, query.through);
    return status;
}

grpc::Status HistorySource::locate(const std::string& text, cluster::HistoryQuery& query,
                                   uint64_t& number) {
    const std::optional<HistoryPosition> at = parse_position(text);
    if (!at) {
        return {grpc::StatusCode::INVALID_ARGUMENT,
                fmt::format("invalid position \"{:.80}\": expected one that a read has returned",
                            text)};
    }
    if (at->shard != shard_ || at->session == SessionId() ||
        (query.session != SessionId() && query.session != at->session))
        return foreign_position();
    query.session = at->session;
    number = at->number;
    unchecked_.push_back(*at);
    return grpc::Status::OK;
}

grpc::Status HistorySource::foreign_position() const {
    return {
        grpc::StatusCode::FAILED_PRECONDITION,
        fmt::format(
            "the position does not belong to history {}; positions from before a "
            "restore or a removal are not valid, nor those that a return to a snapshot has undone",
            name_)};
}

grpc::Status HistorySource::read(const cluster::HistoryQuery& query, cluster::HistoryPage& page) {
    using enum grpc::StatusCode;
    page = target_.data.read_history(query, kHistoryPageWithin);
    if (page.code == cluster::HistoryCode::Ok || page.code == cluster::HistoryCode::Future) {
        timelines_ = page.timelines;
        for (const HistoryPosition& each : std::exchange(unchecked_, {})) {
            if (!timelines_.knows(cluster_, each.cluster, each.number)) return foreign_position();
        }
    }
    switch (page.code) {
        case cluster::HistoryCode::Ok:
            return grpc::Status::OK;
        case cluster::HistoryCode::NotFound:
            if (const auto stored = target_.definitions.connectors().version_of(name_);
                !stored || stored->removing)
                return not_found("history", name_);
            return {UNAVAILABLE, fmt::format("history {0} is stored, but has not begun to record; "
                                             "see `quoratectl connector show {0}`",
                                             name_)};
        case cluster::HistoryCode::OtherSession:
            return foreign_position();
        case cluster::HistoryCode::Gone:
            return {FAILED_PRECONDITION,
                    fmt::format("the position is gone: history {} has deleted messages that "
                                "follow it, because of its limits or a purge",
                                name_)};
        case cluster::HistoryCode::Future:
            return {FAILED_PRECONDITION,
                    fmt::format("the position lies beyond the end of history {}", name_)};
        case cluster::HistoryCode::Failed:
            return {UNAVAILABLE, fmt::format("the leader of shard {} cannot read history {} from "
                                             "its disk",
                                             shard_.value(), name_)};
        case cluster::HistoryCode::Unavailable:
            break;
    }
    return {UNAVAILABLE,
            fmt::format("history {} did not answer: shard {} has no leader confirmed by a quorum, "
                        "too many reads are waiting, or its disk fails to read",
                        name_, shard_.value())};
}

std::string HistorySource::position(SessionId session, uint64_t number) const {
    return format_position(
        {on_timeline(cluster_, timelines_.token_of(number)), shard_, session, number});
}

}  // namespace quorate::broker
