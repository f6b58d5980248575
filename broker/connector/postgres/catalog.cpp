#include "broker/connector/postgres/catalog.h"

#include <algorithm>
#include <array>
#include <string_view>

#include <fmt/format.h>

namespace quorate::broker::connector::postgres {
namespace {

// A domain has the output function of its base type.
constexpr const char* kColumnsSql =
    "SELECT a.attname, t.typoutput::text, has_column_privilege(c.oid, a.attnum, 'INSERT'), "
    "has_column_privilege(c.oid, a.attnum, 'SELECT') "
    "AND has_column_privilege(c.oid, a.attnum, 'UPDATE'), "
    "a.attgenerated <> '', "
    "a.attnotnull AND NOT a.atthasdef AND a.attidentity = '' AND t.typdefault IS NULL, "
    "c.relkind IN ('r', 'p') AND NOT row_security_active(c.oid) "
    "FROM pg_catalog.pg_class c JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid "
    "JOIN pg_catalog.pg_type t ON t.oid = a.atttypid "
    "WHERE c.oid = to_regclass($1) AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum";
constexpr const char* kMayCreateSql =
    "SELECT 1 FROM pg_catalog.pg_namespace "
    "WHERE nspname = coalesce(nullif($1, ''), current_schema()) "
    "AND has_schema_privilege(oid, 'CREATE')";

struct CatalogColumn {
    std::string name;
    ColumnType type = ColumnType::Other;
    bool may_insert = false;
    bool may_update = false;
    bool generated = false;
    bool required = false;
    bool in_plain_table = false;
};

ColumnType type_of(std::string_view output) {
    const auto among = [output](std::initializer_list<std::string_view> names) {
        return std::ranges::find(names, output) != names.end();
    };
    if (among({"int2out", "int4out", "int8out"})) return ColumnType::Integer;
    if (among({"float4out", "float8out", "numeric_out"})) return ColumnType::Number;
    if (among({"timestamptz_out", "timestamp_out", "date_out"})) return ColumnType::Time;
    if (among({"json_out", "jsonb_out"})) return ColumnType::Json;
    return output == "byteaout" ? ColumnType::Bytea : ColumnType::Other;
}

// Empty if there is no such table.
Result<std::vector<CatalogColumn>> read_columns(Connection& connection, const TableName& table) {
    const Result<Rows> rows = connection.query(kColumnsSql, 7, std::array{table.quoted()});
    if (!rows.ok()) return rows.error();
    std::vector<CatalogColumn> columns;
    for (const std::vector<std::string>& row : *rows) {
        columns.push_back({row[0], type_of(row[1]), row[2] == "t", row[3] == "t", row[4] == "t",
                           row[5] == "t", row[6] == "t"});
    }
    return columns;
}

Error table_error(const TableName& table, std::string_view cause) {
    return {ErrorCode::Unavailable, fmt::format("table {}: {}", table.text(), cause)};
}

}  // namespace

Result<TableDescription> describe_table(Connection& connection, const Tables& tables) {
    const auto columns = read_columns(connection, tables.rows);
    if (!columns.ok()) return columns.error();
    if (columns->empty()) return table_error(tables.rows, "it does not exist");
    if (!columns->front().in_plain_table)
        return table_error(tables.rows, "it is not a table, or has row-level security");
    TableDescription description;
    for (const std::string& name : tables.columns) {
        const auto column = std::ranges::find(*columns, name, &CatalogColumn::name);
        if (column == columns->end()) return table_error(tables.rows, "it has no column " + name);
        if (column->generated)
            return table_error(tables.rows, fmt::format("column {} is generated", name));
        if (!column->may_insert)
            return table_error(tables.rows, "the role lacks INSERT on column " + name);
        description.types.push_back(column->type);
    }
    for (const CatalogColumn& column : *columns) {
        if (column.required &&
            std::ranges::find(tables.columns, column.name) == tables.columns.end())
            description.unfilled.push_back(column.name);
    }
    return description;
}

Result<bool> check_cursor_table(Connection& connection, const Tables& tables) {
    const auto columns = read_columns(connection, tables.cursor);
    if (!columns.ok()) return columns.error();
    if (columns->empty()) {
        const auto allowed = connection.query(kMayCreateSql, 1, std::array{tables.cursor.schema});
        if (!allowed.ok()) return allowed.error();
        if (allowed->empty())
            return table_error(tables.cursor, "it does not exist, and the role may not create it");
        return false;
    }
    for (const std::string_view name : {"stream", "epoch", "last"}) {
        const auto column = std::ranges::find(*columns, name, &CatalogColumn::name);
        if (column == columns->end())
            return table_error(tables.cursor, fmt::format("it has no column {}", name));
        if (!column->may_insert || !column->may_update)
            return table_error(tables.cursor, "the role needs SELECT, INSERT and UPDATE on it");
    }
    return true;
}

}  // namespace quorate::broker::connector::postgres
