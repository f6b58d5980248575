#include "broker/connector/postgres/setup_check.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include <fmt/format.h>

#include "broker/connector/definition/driver.h"
#include "broker/connector/postgres/catalog.h"
#include "broker/connector/postgres/partitions.h"

namespace quorate::broker::connector::postgres {
namespace {

// Columns whose default takes from a sequence that has reached its end.
constexpr const char* kExhaustedSql = R"sql(
SELECT a.attname, s.seqrelid::regclass FROM pg_catalog.pg_attrdef d
  JOIN pg_catalog.pg_attribute a ON a.attrelid = d.adrelid AND a.attnum = d.adnum
  JOIN pg_catalog.pg_depend p ON p.classid = d.tableoid AND p.objid = d.oid
  JOIN pg_catalog.pg_sequence s ON p.refclassid = 'pg_class'::regclass AND p.refobjid = s.seqrelid
WHERE d.adrelid = to_regclass($1) AND NOT s.seqcycle AND s.seqcache = 1
  AND CASE WHEN s.seqrelid = p.refobjid AND has_sequence_privilege(s.seqrelid, 'USAGE, SELECT')
    THEN pg_sequence_last_value(s.seqrelid)::numeric + s.seqincrement
      NOT BETWEEN s.seqmin AND s.seqmax END
)sql";

Status check_sequences(Connection& connection, const Tables& tables) {
    const Result<Rows> rows = connection.query(kExhaustedSql, 2, std::array{tables.rows.quoted()});
    if (!rows.ok()) return rows.error();
    for (const std::vector<std::string>& row : *rows) {
        if (std::ranges::count(tables.columns, row[0]) != 0) continue;
        return Error{ErrorCode::Unavailable,
                     fmt::format("table {}: sequence {} of column {} is exhausted",
                                 tables.rows.text(), row[1], row[0])};
    }
    return {};
}

Status check_writable(Connection& connection) {
    const Result<Rows> rows =
        connection.query("SELECT 1 WHERE current_setting('transaction_read_only')::boolean", 1);
    if (!rows.ok()) return rows.error();
    if (rows->empty()) return {};
    return Error{ErrorCode::Unavailable, "the server or the role is read-only"};
}

// Planning an INSERT parses the values that are known already, and checks the privileges that the
// defaults of other columns need.
Status check_plan(Connection& connection, const PostgresSettings& settings,
                  const TableDescription& table) {
    Message sample;
    sample.received_us = static_cast<uint64_t>(std::chrono::system_clock::now().time_since_epoch() /
                                               std::chrono::microseconds(1));
    Fields fields(sample, {});
    std::vector<std::string> parameters;
    std::vector<std::string> values;
    for (std::size_t i = 0; i < settings.columns.size(); ++i) {
        if (!settings.columns[i].predictable) {
            values.emplace_back("NULL");
            continue;
        }
        std::string line;
        if (Status row = append_row(line, fields, std::span(settings.columns).subspan(i, 1),
                                    std::span(table.types).subspan(i, 1));
            !row.ok())
            return row;
        parameters.push_back(split_row(line).front().value_or(""));
        values.push_back(fmt::format("${}", parameters.size()));
    }
    const Result<Rows> plan =
        connection.query("EXPLAIN " + insert_sql(settings.tables, values), 1, parameters);
    if (plan.ok()) return {};
    return Error{ErrorCode::Unavailable,
                 fmt::format("table {}: {}", settings.tables.rows.text(), plan.error().message)};
}

}  // namespace

Result<std::string> check_setup(Connection& connection, const PostgresSettings& settings) {
    const Tables& tables = settings.tables;
    if (const Status writable = check_writable(connection); !writable.ok()) return writable.error();
    const Result<TableDescription> table = describe_table(connection, tables);
    if (!table.ok()) return table.error();
    const Result<PartitionReport> partitions = check_partitions(connection, tables.rows);
    if (!partitions.ok()) return partitions.error();
    if (const Status plan = check_plan(connection, settings, *table); !plan.ok())
        return plan.error();
    if (const Status left = check_sequences(connection, tables); !left.ok()) return left.error();
    const Result<bool> exists = check_cursor_table(connection, tables);
    if (!exists.ok()) return exists.error();
    Result<std::vector<std::string>> unchecked = list_row_checks(connection, tables.rows);
    if (!unchecked.ok()) return unchecked.error();

    std::string found = fmt::format(
        "PostgreSQL {}: table {} is writable; cursor table {} {}", connection.server_version(),
        tables.rows.text(), tables.cursor.text(), *exists ? "is writable" : "will be created");
    for (const std::string& name : table->unfilled)
        found += fmt::format("; warning: column {} is NOT NULL, and a trigger must fill it", name);
    if (!partitions->warning.empty()) found += "; warning: " + partitions->warning;
    if (partitions->partitioned) unchecked->emplace_back("a partition for each row");
    unchecked->emplace_back("the values of messages");
    return with_unchecked(std::move(found), *unchecked);
}

}  // namespace quorate::broker::connector::postgres
