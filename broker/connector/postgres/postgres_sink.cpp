#include "broker/connector/postgres/postgres_sink.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include <fmt/format.h>

#include "broker/connector/postgres/partitions.h"
#include "proto/base/hash.h"
#include "proto/base/number.h"

namespace quorate::broker::connector::postgres {
namespace {

using Outcome = WriteResult::Kind;

// Nothing is stored, and the connection is still open.
bool is_refusal(const WriteResult& result) {
    return result.kind == Outcome::Refused || result.kind == Outcome::Unroutable;
}

}  // namespace

Status open_from_file(Connection& connection, const Secrets& secrets, const std::string& file) {
    const Result<std::string> line = secrets.line(file);
    if (!line.ok()) return line.error();
    const Result<Dsn> dsn = Dsn::parse(*line);
    if (!dsn.ok()) return Error{dsn.error().code, file + ": " + dsn.error().message};
    return connection.open(*dsn);
}

PostgresSink::PostgresSink(const PostgresSettings& settings, const RunContext& context)
    : settings_(settings),
      context_(context),
      connection_(context.interrupt, settings.timeout),
      partition_wait_(settings.partition_wait) {
    for (const Timelines::Span& each : context.session.info().timelines)
        cursors_.try_emplace(each.token, context.session.info(), each);
    note_.table = hash64(settings.tables.cursor.text());
    const std::optional<CursorNote> noted = CursorNote::parse(context.session.info().note);
    if (!noted || noted->table != note_.table) return;
    note_ = *noted;
    context.reporter.cursor_noted(name_of(note_.stream), note_.before, note_.last);
}

Result<uint64_t> PostgresSink::connect() {
    connection_.close();
    const Status prepared = prepare();
    Result<uint64_t> last = prepared.ok() ? claim() : prepared.error();
    if (!last.ok()) connection_.close();
    return last;
}

Status PostgresSink::prepare() {
    if (Status opened = open_from_file(connection_, context_.secrets, settings_.dsn_file);
        !opened.ok())
        return opened;
    Result<TableDescription> table = describe_table(connection_, settings_.tables);
    if (!table.ok()) return table.error();
    table_ = std::move(table).value();
    check_sql_ = check_types_sql(settings_.tables, table_.declared);
    choose_upsert();
    const Result<bool> exists = check_cursor_table(connection_, settings_.tables);
    if (!exists.ok()) return exists.error();
    if (*exists) return {};
    const Result<Rows> created = connection_.query(create_cursor_table_sql(settings_.tables), 0);
    if (created.ok()) return {};
    // Another partition may have created it at the same moment.
    const Result<bool> raced = check_cursor_table(connection_, settings_.tables);
    return raced.ok() && *raced ? Status() : created.error();
}

// A key with a time names one sample, not a state, and its rows grow without a bound.
void PostgresSink::choose_upsert() {
    const Tables& tables = settings_.tables;
    if (tables.upsert_key.empty()) return;
    std::vector<std::size_t> key;
    key.reserve(tables.upsert_key.size());
    for (const std::string& name : tables.upsert_key) {
        key.push_back(static_cast<std::size_t>(std::ranges::find(tables.columns, name) -
                                               tables.columns.begin()));
    }
    const auto is_time = [this](std::size_t column) {
        return table_.types[column].scalar == ScalarType::Time && table_.declared[column] != "date";
    };
    if (key.size() == tables.columns.size() || std::ranges::any_of(key, is_time)) key.clear();
    upsert_sql_ = key.empty() ? upsert_sql(tables) : dated_upsert_sql(tables);
    rows_.date_by(tables.rows.text(), std::move(key));
}

// The present timeline comes first, since only its row refuses a superseded holder.
Result<uint64_t> PostgresSink::claim() {
    const std::vector<Timelines::Span>& timelines = context_.session.info().timelines;
    uint64_t stored = 0;
    for (std::size_t left = timelines.size(); left > 0; --left) {
        const Result<uint64_t> last = claim(cursors_.at(timelines[left - 1].token));
        if (!last.ok()) return last.error();
        stored = std::max(stored, *last);
    }
    if (const Status checked = check_ended_cursor(); !checked.ok()) return checked.error();
    return stored;
}

Status PostgresSink::check_ended_cursor() {
    const auto is_noted = [this](const auto& each) { return each.second.stream() == note_.stream; };
    if (note_.last == 0 || std::ranges::any_of(cursors_, is_noted)) return {};
    const Result<Rows> rows = connection_.query(read_cursor_sql(settings_.tables, note_.stream), 1);
    if (!rows.ok()) return rows.error();
    const auto last = parse_number<uint64_t>(rows->empty() ? "0" : rows->front().front());
    if (!last) return Error{ErrorCode::Unavailable, "the cursor is not a message number"};
    on_cursor_found(note_.stream, *last);
    return {};
}

// The note follows a cursor that has gone back, so that no later holder reports the same loss.
void PostgresSink::on_cursor_found(const std::string& stream, uint64_t last) {
    context_.reporter.cursor_found(name_of(stream), last);
    if (stream != note_.stream || last == note_.last) return;
    note_.last = last;
    context_.session.note(note_.text());
}

void PostgresSink::on_cursor_moved(const Cursor& cursor, uint64_t first) {
    context_.reporter.cursor_moved(name_of(cursor.stream()), first, cursor.last());
    if (note_.stream != cursor.stream() || note_.last == 0) note_.before = first - 1;
    note_.stream = cursor.stream();
    note_.last = cursor.last();
    context_.session.note(note_.text());
}

Result<uint64_t> PostgresSink::claim(Cursor& cursor) {
    const CursorClaim wanted = cursor.claim();
    // Without the right to terminate, the claim still succeeds when the other batch ends.
    const Result<Rows> ended = connection_.query(terminate_sql(wanted), 1);
    if (!ended.ok() && connection_.failure().sqlstate.empty()) return ended.error();
    const Result<Rows> rows = connection_.query(claim_sql(settings_.tables, wanted), 1);
    if (!rows.ok()) {
        std::string cause = "cannot claim the cursor: " + rows.error().message;
        if (!ended.ok()) cause += "; cannot end an earlier batch: " + ended.error().message;
        return Error{ErrorCode::Unavailable, std::move(cause)};
    }
    if (rows->empty()) return cursor.on_claimed(std::nullopt);
    const auto last = parse_number<uint64_t>(rows->front().front());
    if (!last) return Error{ErrorCode::Unavailable, "the cursor is not a message number"};
    on_cursor_found(cursor.stream(), *last);
    return cursor.on_claimed(last);
}

std::string PostgresSink::name_of(const std::string& stream) const {
    return settings_.tables.cursor.text() + " " + stream;
}

WriteResult PostgresSink::write(std::span<const Message> batch) {
    WriteResult result = render(batch);
    if (!result.rejected.empty()) return finish(check_table().value_or(std::move(result)));
    result = commit(batch);
    if (is_refusal(result)) return finish(examine(batch, std::move(result)));
    if (result.kind == Outcome::Confirmed) {
        proven_types_ = table_.declared;
        was_cut_ = false;
        partition_wait_.on_stored();
    }
    return finish(std::move(result));
}

WriteResult PostgresSink::probe(std::span<const Message> batch) {
    WriteResult result = render(batch);
    if (rows_.size() == 0) return finish(check_table().value_or(std::move(result)));
    result = try_rows(rows_.data());
    if (is_refusal(result)) result = check_table().value_or(std::move(result));
    // As write() answers when the row does not wait, so that the pump sees the same failure twice.
    if (result.kind == Outcome::Unroutable) result.kind = Outcome::Refused;
    if (!is_refusal(result) || rows_.size() == 1) return finish(std::move(result));
    std::optional<WriteResult> ended;
    if (takes_a_row(rows_.size(), row_trial(ended))) return finish({});
    return finish(ended.value_or(std::move(result)));
}

WriteResult PostgresSink::render(std::span<const Message> batch) {
    return {Outcome::Rejected,
            {},
            rows_.render(batch, context_.session.info().stream, settings_.columns, table_.types)};
}

WriteResult PostgresSink::finish(WriteResult result) {
    if (result.kind == Outcome::Retry || result.kind == Outcome::Deferred ||
        result.kind == Outcome::TimedOut)
        connection_.close();
    if (result.kind == Outcome::Failed) was_cut_ = true;
    rows_.clear();
    return result;
}

// A pooler or a proxy may have a timeout of its own, at which it closes the connection. That can be
// blamed on a message, so from then on a wait for a lock ends before any likely timeout.
std::chrono::milliseconds PostgresSink::shortest_timeout() const {
    constexpr std::chrono::milliseconds kPoolerTimeoutMin{1000};
    return was_cut_ ? std::min(settings_.timeout, kPoolerTimeoutMin) : settings_.timeout;
}

Result<Rows> PostgresSink::begin_rows(const std::string& opening,
                                      std::span<const std::string> closing) {
    if (!upsert_sql_.empty()) return connection_.query(opening, 1);
    return connection_.begin_copy(copy_sql(settings_.tables, opening, closing));
}

Status PostgresSink::finish_rows(std::string_view data, std::span<const std::string> closing) {
    if (!upsert_sql_.empty()) return connection_.execute_each(upsert_sql_, data, closing);
    return connection_.finish_copy(data, closing.back());
}

WriteResult PostgresSink::commit(std::span<const Message> batch) {
    Cursor& cursor = cursors_.at(batch.front().timeline);
    const std::vector<std::string> closing = commit_sql(check_sql_);
    const Result<Rows> moved = begin_rows(
        begin_batch_sql(settings_.tables, cursor.advance(batch), shortest_timeout()), closing);
    if (auto refused =
            cursor.on_advanced(moved.ok() ? Result<std::size_t>(moved->size()) : moved.error()))
        return std::move(*refused);
    const Status finished = finish_rows(rows_.data(), closing);
    WriteResult result = cursor.on_finished(finished, connection_.failure());
    const auto first = std::ranges::find_if(batch, [](const Message& m) { return m.number != 0; });
    if (result.kind == Outcome::Confirmed && first != batch.end())
        on_cursor_moved(cursor, first->number);
    return result;
}

WriteResult PostgresSink::try_rows(std::string_view data) {
    const std::vector<std::string> closing = end_trial_sql(check_sql_);
    const Result<Rows> begun = begin_rows(
        begin_trial_sql(cursors_.at(context_.session.info().timelines.back().token).claim().update,
                        shortest_timeout()),
        closing);
    if (!begun.ok()) return {Outcome::Retry, begun.error().message};
    const Status finished = finish_rows(data, closing);
    if (finished.ok()) return {};
    return {connection_.failure().kind(), finished.error().message};
}

RowTrial PostgresSink::row_trial(std::optional<WriteResult>& ended) {
    const auto deadline = std::chrono::steady_clock::now() + settings_.timeout;
    return [this, &ended, deadline](std::span<const std::size_t> rows) -> std::optional<bool> {
        if (ended || std::chrono::steady_clock::now() > deadline) return std::nullopt;
        WriteResult result = try_rows(rows_.data_of(rows));
        if (result.kind == Outcome::Confirmed || is_refusal(result)) return !is_refusal(result);
        ended = std::move(result);
        return std::nullopt;
    };
}

std::optional<WriteResult> PostgresSink::check_table() {
    const Result<TableDescription> table = describe_table(connection_, settings_.tables);
    if (!table.ok()) return WriteResult{Outcome::Retry, table.error().message};
    if (table->declared == table_.declared) return std::nullopt;
    std::string cause =
        "table " + settings_.tables.rows.text() + ": the type of a column has changed";
    for (std::size_t i = 0; i < table_.declared.size(); ++i) {
        if (table->declared[i] == table_.declared[i]) continue;
        cause += fmt::format("; {} from {} to {}", settings_.tables.columns[i], table_.declared[i],
                             table->declared[i]);
    }
    return WriteResult{Outcome::Retry, std::move(cause)};
}

WriteResult PostgresSink::examine(std::span<const Message> batch, WriteResult refusal) {
    const Failure failure = connection_.failure();
    if (std::optional<WriteResult> fault = check_table()) return std::move(*fault);
    std::optional<std::size_t> row = rows_.size() == 1 ? 0 : failure.row;
    if (row && *row >= rows_.size()) row.reset();
    if (row) {
        const std::size_t index = rows_.message_of(*row);
        // Columns that have taken a row with these very types are not wrong for every message.
        if (failure.malformed_value() && proven_types_ == table_.declared &&
            batch[index].records() == 1)
            return {Outcome::Rejected, {}, {{index, std::move(refusal.cause)}}};
        refusal.suspects = {index};
    }
    if (batch.size() > 1) return refusal;
    if (row) refusal = examine_gap(std::move(refusal), failure, *row);
    if (rows_.size() == 1 || !is_refusal(refusal)) return refusal;
    return examine_records(std::move(refusal));
}

WriteResult PostgresSink::examine_gap(WriteResult refusal, const Failure& failure,
                                      std::size_t row) {
    if (refusal.kind != Outcome::Unroutable) return refusal;
    const Result<PartitionGap> gap =
        find_gap(connection_, settings_.tables, failure, rows_.line(row));
    if (!gap.ok()) return {Outcome::Retry, refusal.cause + "; " + gap.error().message};
    if (*gap == PartitionGap::Present)
        return {Outcome::Retry, "waiting for a partition for the present: " + refusal.cause};
    if (*gap == PartitionGap::Plausible &&
        partition_wait_.on_refused(std::chrono::steady_clock::now()))
        return {Outcome::Retry, "waiting up to partition_wait for a partition: " + refusal.cause};
    refusal.kind = Outcome::Refused;
    return refusal;
}

WriteResult PostgresSink::examine_records(WriteResult refusal) {
    std::optional<WriteResult> ended;
    const RowTrial trial = row_trial(ended);
    RowFindings found;
    if (takes_a_row(rows_.size(), trial)) found = find_refused_rows(rows_.size(), trial);
    if (ended) return std::move(*ended);
    WriteResult named{Outcome::Rejected};
    // Each is tried once more, since the set-up may have been corrected after its refusal.
    for (const std::size_t row : found.refused) {
        std::vector<std::size_t> rows(found.beside.begin(),
                                      std::ranges::lower_bound(found.beside, row));
        rows.push_back(row);
        WriteResult again = try_rows(rows_.data_of(rows));
        if (again.kind == Outcome::Confirmed) continue;
        again = examine_gap(std::move(again), Failure(connection_.failure()), row);
        if (!is_refusal(again)) return again;
        named.rejected.push_back({0, std::move(again.cause), row});
    }
    const bool some = !named.rejected.empty() && named.rejected.size() < rows_.size();
    return some ? std::move(named) : std::move(refusal);
}

}  // namespace quorate::broker::connector::postgres
