#include "broker/connector/postgres/sql.h"

#include <fmt/format.h>

#include "proto/base/hash.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker::connector::postgres {
namespace {

// At READ COMMITTED, an UPDATE that has waited for the lock sees the row as it was committed.
constexpr std::string_view kBegin =
    "BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL synchronous_commit = on; "
    "SET LOCAL client_min_messages = error; ";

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

std::string batch_sql(const Tables& tables, const CursorUpdate& update) {
    std::string columns;
    for (const std::string& column : tables.columns) {
        if (!columns.empty()) columns += ", ";
        columns += quote_identifier(column);
    }
    return fmt::format("{}SET LOCAL application_name = {}; {}; COPY {} ({}) FROM STDIN; COMMIT",
                       kBegin, batch_name(update.stream, update.epoch), update_sql(tables, update),
                       tables.rows.quoted(), columns);
}

}  // namespace quorate::broker::connector::postgres
