#include "broker/connector/postgres/sql.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "proto/base/hash.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker::connector::postgres {
namespace {

// At READ COMMITTED, an UPDATE that has waited for the lock sees the row as it was committed.
// Of the values of synchronous_commit, only remote_apply promises more than `on`.
constexpr std::string_view kBegin =
    "BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL client_min_messages = error; "
    "SELECT pg_catalog.set_config('synchronous_commit', 'on', true) "
    "WHERE pg_catalog.current_setting('synchronous_commit') <> 'remote_apply'; ";

// A trigger may leave another search path behind, under which the table and the types of its
// columns have other names. So the check of the types gets the one that the batch began with.
constexpr std::string_view kSavePath =
    "pg_catalog.set_config('quorate.search_path', pg_catalog.current_setting('search_path'), true)";
constexpr const char* kRestorePath =
    "SELECT pg_catalog.set_config('search_path', "
    "pg_catalog.current_setting('quorate.search_path'), true)";

std::string quote_literal(std::string_view text) {
    std::string out = "E'";
    for (const char each : text) {
        if (each == '\'' || each == '\\') out += each;
        out += each;
    }
    return out + "'";
}

// The application name of an open batch. Those of one stream sort by epoch.
std::string batch_name(std::string_view stream, uint64_t epoch) {
    return fmt::format("'quorate {:016x} {:016x}'", hash64(stream), epoch);
}

std::string update_sql(const Tables& tables, const CursorUpdate& update) {
    return fmt::format(
        "UPDATE {} SET epoch = {}{} WHERE stream = {} AND epoch BETWEEN {} AND {}{} RETURNING last",
        tables.cursor.quoted(), update.epoch,
        update.last ? fmt::format(", last = {}", *update.last) : "", quote_literal(update.stream),
        update.epoch_min, update.epoch_max,
        update.last_was ? fmt::format(" AND last = {}", *update.last_was) : "");
}

// The expression is NULL if the timeout is off, or if the server's version lacks it.
std::string setting_ms(std::string_view name) {
    return fmt::format(
        "nullif(1000 * pg_catalog.date_part('epoch', "
        "pg_catalog.current_setting('{}', true)::interval), 0)",
        name);
}

std::string column_list(const std::vector<std::string>& names) {
    std::string out;
    for (const std::string& name : names)
        out += (out.empty() ? "" : ", ") + quote_identifier(name);
    return out;
}

}  // namespace

bool valid_identifier(std::string_view name) {
    constexpr std::size_t kBytesMax = 63;
    return !name.empty() && name.size() <= kBytesMax && mqtt::valid_utf8(name) &&
           !mqtt::has_control_character(name);
}

std::string quote_identifier(std::string_view name) {
    std::string out(1, '"');
    for (const char each : name) {
        if (each == '"') out += each;
        out += each;
    }
    return out + '"';
}

std::optional<TableName> TableName::parse(std::string_view text) {
    TableName table;
    if (const std::size_t dot = text.find('.'); dot != std::string_view::npos) {
        table.schema = text.substr(0, dot);
        text.remove_prefix(dot + 1);
        if (!valid_identifier(table.schema)) return std::nullopt;
    }
    if (!valid_identifier(text) || text.find('.') != std::string_view::npos) return std::nullopt;
    table.name = text;
    return table;
}

std::string TableName::text() const {
    return schema.empty() ? name : schema + "." + name;
}

std::string TableName::quoted() const {
    if (schema.empty()) return quote_identifier(name);
    return fmt::format("{}.{}", quote_identifier(schema), quote_identifier(name));
}

std::string create_cursor_table_sql(const Tables& tables) {
    return fmt::format(
        "CREATE TABLE IF NOT EXISTS {} "
        "(stream text PRIMARY KEY, epoch bigint NOT NULL, last bigint NOT NULL)",
        tables.cursor.quoted());
}

// No timeout of the server ends a transaction that waits for COPY data, so the successor does.
std::string terminate_sql(const CursorClaim& claim) {
    return fmt::format(
        "SELECT pg_catalog.pg_terminate_backend(pid) FROM pg_catalog.pg_stat_activity "
        "WHERE datname = pg_catalog.current_database() "
        "AND application_name COLLATE \"C\" BETWEEN {} AND {}",
        batch_name(claim.update.stream, 0),
        batch_name(claim.update.stream, claim.terminate_through));
}

// The lock timeout is for a batch that began after the termination: the next attempt ends it.
std::string claim_sql(const Tables& tables, const CursorClaim& claim) {
    return fmt::format(
        "{}SET LOCAL lock_timeout = '1s'; "
        "INSERT INTO {} (stream, epoch, last) VALUES ({}, 0, 0) ON CONFLICT (stream) DO NOTHING; "
        "{}; COMMIT",
        kBegin, tables.cursor.quoted(), quote_literal(claim.update.stream),
        update_sql(tables, claim.update));
}

std::string read_cursor_sql(const Tables& tables, std::string_view stream) {
    return fmt::format("SELECT last FROM {} WHERE stream = {}", tables.cursor.quoted(),
                       quote_literal(stream));
}

std::string begin_batch_sql(const Tables& tables, const CursorUpdate& update,
                            std::chrono::milliseconds timeout) {
    return fmt::format("{}; {}", begin_trial_sql(update, timeout), update_sql(tables, update));
}

// A timeout can be blamed on a message, so a wait for a lock must end before any of them. It gets a
// quarter, because one row can wait several times.
std::string begin_trial_sql(const CursorUpdate& claim, std::chrono::milliseconds timeout) {
    return fmt::format(
        "{}SELECT pg_catalog.set_config('lock_timeout', ceil(least({}, 4 * {}, {}, {}) / 4.0)"
        "::bigint::text, true) || {}; SET LOCAL application_name = {}",
        kBegin, timeout.count(), setting_ms("lock_timeout"), setting_ms("statement_timeout"),
        setting_ms("transaction_timeout"), kSavePath, batch_name(claim.stream, claim.epoch));
}

// Plain SQL cannot raise an error, so a cast does.
std::string check_types_sql(const Tables& tables, std::span<const std::string> declared) {
    std::vector<std::string> columns;
    columns.reserve(declared.size());
    for (std::size_t i = 0; i < declared.size(); ++i)
        columns.push_back(quote_literal(tables.columns[i] + "\t" + declared[i]));
    return fmt::format(
        "SELECT CAST(CASE count(*) WHEN {} THEN '0' ELSE 'quorate: a column has changed' END "
        "AS integer) FROM pg_catalog.pg_attribute WHERE attrelid = pg_catalog.to_regclass({}) "
        "AND attname || E'\\t' || pg_catalog.format_type(atttypid, atttypmod) IN ({})",
        columns.size(), quote_literal(tables.rows.quoted()), fmt::join(columns, ", "));
}

std::vector<std::string> commit_sql(std::string check) {
    return {kRestorePath, std::move(check), "COMMIT"};
}

std::vector<std::string> end_trial_sql(std::string check) {
    return {kRestorePath, std::move(check), "SET CONSTRAINTS ALL IMMEDIATE", "ROLLBACK"};
}

std::string copy_sql(const Tables& tables, std::string_view opening,
                     std::span<const std::string> closing) {
    return fmt::format("{}; COPY {} ({}) FROM STDIN; {}", opening, tables.rows.quoted(),
                       column_list(tables.columns), fmt::join(closing, "; "));
}

// Like COPY, it may set an identity column.
std::string insert_sql(const Tables& tables, std::span<const std::string> values) {
    std::string sql =
        fmt::format("INSERT INTO {} ({}) OVERRIDING SYSTEM VALUE VALUES ({})", tables.rows.quoted(),
                    column_list(tables.columns), fmt::join(values, ", "));
    if (tables.upsert_key.empty()) return sql;
    std::string updates;
    for (const std::string& name : tables.columns) {
        if (std::ranges::count(tables.upsert_key, name) != 0) continue;
        updates += fmt::format("{0} {1} = excluded.{1}", updates.empty() ? "UPDATE SET" : ",",
                               quote_identifier(name));
    }
    return fmt::format("{} ON CONFLICT ({}) DO {}", sql, column_list(tables.upsert_key),
                       updates.empty() ? "NOTHING" : updates);
}

// A statement for each row lets the index decide which keys are equal, so the last value wins.
std::string upsert_sql(const Tables& tables) {
    std::vector<std::string> values;
    while (values.size() < tables.columns.size())
        values.push_back(fmt::format("${}", values.size() + 1));
    return insert_sql(tables, values);
}

// The queue's order decides among other messages, since the clocks of nodes differ. Messages can
// share a receive time; redriven ones keep their order then, and any other stays.
std::string dated_upsert_sql(const Tables& tables) {
    const std::size_t columns = tables.columns.size();
    return fmt::format(
        "WITH quorate_newest AS (INSERT INTO {} AS known (stream, last, epoch) "
        "VALUES (${}, ${}, ${}) ON CONFLICT (stream) DO UPDATE "
        "SET last = excluded.last, epoch = excluded.epoch WHERE excluded.epoch = 0 "
        "OR known.last < excluded.last + known.epoch RETURNING 1) "
        "{} WHERE EXISTS (SELECT FROM quorate_newest)",
        tables.cursor.quoted(), columns + 1, columns + 2, columns + 3, upsert_sql(tables));
}

}  // namespace quorate::broker::connector::postgres
