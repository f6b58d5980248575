#include "broker/connector/postgres/cursor.h"

#include <algorithm>

#include "broker/connector/sink/mutants.h"

namespace quorate::broker::connector::postgres {
namespace {

constexpr uint64_t kAnyEpoch = INT64_MAX;

// A data exception or an integrity constraint violation: the fault of a row.
bool is_bad_row(std::string_view sqlstate) {
    // 54000: a value is too large, as for an index entry.
    return sqlstate.starts_with("22") || sqlstate.starts_with("23") || sqlstate == "54000";
}

// The parsers of some types, such as tsvector, ltree and hstore, report a bad value as a syntax,
// internal or stack error. Only the context tells these from a broken trigger or server.
bool is_bad_value(std::string_view sqlstate, std::string_view context) {
    if (sqlstate != "42601" && sqlstate != "XX000" && sqlstate != "54001") return false;
    // COPY TABLE, line N, column NAME: "VALUE"
    return context.starts_with("COPY ") &&
           context.substr(0, context.find(": \"")).find(", column ") != std::string_view::npos;
}

}  // namespace

Cursor::Cursor(const SessionInfo& session) : stream_(session.stream), epoch_(session.epoch) {
    if (mutated(SinkMutant::CursorByShard)) stream_.erase(0, session.cluster.size());
    if (mutated(SinkMutant::CursorByCluster)) stream_ = session.cluster;
}

CursorClaim Cursor::claim() const {
    const uint64_t epoch_max = mutated(SinkMutant::ClaimAnyEpoch) ? kAnyEpoch : epoch_;
    // Its own epoch too: a batch that timed out may still be running.
    return {mutated(SinkMutant::NoTermination) ? 0 : epoch_,
            {stream_, 0, epoch_max, std::nullopt, epoch_, std::nullopt}};
}

Result<uint64_t> Cursor::on_claimed(std::optional<uint64_t> last) {
    if (!last) return Error{ErrorCode::Stale, "a later holder has claimed the cursor"};
    last_ = *last;
    return last_;
}

CursorUpdate Cursor::advance(std::span<const Message> batch) {
    pending_ = last_;
    for (const Message& message : batch)
        pending_ = std::max(pending_, message.number);
    if (mutated(SinkMutant::ClaimBySelect))
        return {stream_, 0, epoch_, std::nullopt, epoch_, pending_};
    return {stream_, epoch_, epoch_, last_, epoch_, pending_};
}

std::optional<WriteResult> Cursor::on_advanced(const Result<std::size_t>& changed) const {
    if (!changed.ok()) return WriteResult{WriteResult::Kind::Retry, changed.error().message};
    if (*changed == 1 || mutated(SinkMutant::RowCountIgnored)) return std::nullopt;
    // The next claim tells whether a later holder did it.
    return WriteResult{WriteResult::Kind::Retry, "the cursor was changed by another transaction"};
}

WriteResult Cursor::on_finished(const Status& status, std::string_view sqlstate,
                                std::string_view context) {
    if (status.ok() || (mutated(SinkMutant::UncertainConfirmed) && sqlstate.empty())) {
        last_ = pending_;
        return {};
    }
    if (is_bad_row(sqlstate) || is_bad_value(sqlstate, context))
        return {WriteResult::Kind::Rejected, status.error().message};
    // Even an error of the server can follow the commit, as when it is shut down at that moment.
    WriteResult result{WriteResult::Kind::Retry, status.error().message};
    result.drop_qos0 = true;
    return result;
}

}  // namespace quorate::broker::connector::postgres
