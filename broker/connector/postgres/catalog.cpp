#include "broker/connector/postgres/catalog.h"

#include <algorithm>
#include <array>
#include <map>
#include <string_view>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace quorate::broker::connector::postgres {
namespace {

// A domain has the output function of its base type. A default surely needs the role's privilege on
// a sequence only if it always calls nextval itself; another function may have its owner's.
constexpr const char* kColumnsSql = R"sql(
SELECT a.attname, t.typoutput::text, e.typoutput::text, format_type(a.atttypid, a.atttypmod),
  has_column_privilege(c.oid, a.attnum, 'INSERT'), has_column_privilege(c.oid, a.attnum, 'SELECT'),
  has_column_privilege(c.oid, a.attnum, 'UPDATE'), a.attgenerated <> '',
  a.attnotnull AND NOT a.atthasdef AND a.attidentity = '' AND t.typdefault IS NULL,
  c.relkind IN ('r', 'p') AND NOT row_security_active(c.oid),
  (SELECT min(s.oid::regclass::text) FROM pg_catalog.pg_attrdef d
     JOIN pg_catalog.pg_depend p ON p.classid = d.tableoid AND p.objid = d.oid
     JOIN pg_catalog.pg_class s ON p.refclassid = s.tableoid AND p.refobjid = s.oid
   WHERE d.adrelid = c.oid AND d.adnum = a.attnum AND CASE WHEN s.relkind <> 'S' THEN false
     WHEN has_sequence_privilege(s.oid, 'USAGE, UPDATE') THEN false
     ELSE pg_get_expr(d.adbin, d.adrelid) !~ 'CASE|COALESCE|currval'
       AND pg_get_expr(d.adbin, d.adrelid) ~ '[[:<:]]nextval[(]' END)
FROM pg_catalog.pg_class c JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid
  JOIN pg_catalog.pg_type t ON t.oid = a.atttypid
  LEFT JOIN pg_catalog.pg_type b ON b.oid = t.typbasetype
  LEFT JOIN pg_catalog.pg_type e ON e.oid = coalesce(b.typelem, t.typelem)
WHERE c.oid = to_regclass($1) AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum
)sql";
// The columns of each index that ON CONFLICT can use.
constexpr const char* kUniqueKeysSql = R"sql(
SELECT i.indexrelid, a.attname FROM pg_catalog.pg_index i JOIN pg_catalog.pg_attribute a
  ON a.attrelid = i.indrelid AND a.attnum = ANY (i.indkey[0:i.indnkeyatts - 1])
WHERE i.indrelid = to_regclass($1) AND i.indisunique AND i.indisvalid AND i.indimmediate
  AND i.indpred IS NULL AND i.indexprs IS NULL
)sql";
// Of the table and its partitions. In tgtype, 1 is for each row, 2 before, 4 INSERT and 16 UPDATE.
constexpr const char* kRowChecksSql = R"sql(
WITH RECURSIVE tree (rel) AS (SELECT to_regclass($1)::oid UNION ALL
  SELECT i.inhrelid FROM tree JOIN pg_catalog.pg_inherits i ON i.inhparent = tree.rel
    JOIN pg_catalog.pg_class c ON c.oid = i.inhrelid AND c.relispartition)
SELECT 'triggers', bool_or(tgtype & 7 = 7) FROM pg_catalog.pg_trigger JOIN tree ON tgrelid = rel
  WHERE NOT tgisinternal AND tgenabled <> 'D' AND tgtype & 20 <> 0 HAVING count(*) > 0
UNION SELECT CASE contype WHEN 'c' THEN 'CHECK constraints' WHEN 'f' THEN 'foreign keys'
    ELSE 'exclusion constraints' END, false
  FROM pg_catalog.pg_constraint JOIN tree ON conrelid = rel WHERE contype IN ('c', 'f', 'x')
UNION SELECT 'duplicate keys', false FROM pg_catalog.pg_index JOIN tree ON indrelid = rel
  WHERE indisunique
ORDER BY 1
)sql";
constexpr const char* kMayCreateSql =
    "SELECT 1 FROM pg_catalog.pg_namespace "
    "WHERE nspname = coalesce(nullif($1, ''), current_schema()) "
    "AND has_schema_privilege(oid, 'CREATE')";

struct CatalogColumn {
    std::string name;
    ColumnType type;
    std::string declared;
    bool may_insert = false;
    bool may_select = false;
    bool may_update = false;
    bool generated = false;
    bool required = false;
    bool in_plain_table = false;
    std::string denied_sequence;  // that its default needs
};

ScalarType type_of(std::string_view output) {
    const auto among = [output](std::initializer_list<std::string_view> names) {
        return std::ranges::find(names, output) != names.end();
    };
    if (among({"int2out", "int4out", "int8out"})) return ScalarType::Integer;
    if (among({"float4out", "float8out", "numeric_out"})) return ScalarType::Number;
    if (among({"timestamptz_out", "timestamp_out", "date_out"})) return ScalarType::Time;
    if (among({"json_out", "jsonb_out"})) return ScalarType::Json;
    if (output == "boolout") return ScalarType::Boolean;
    return output == "byteaout" ? ScalarType::Bytea : ScalarType::Other;
}

// Empty if there is no such table.
Result<std::vector<CatalogColumn>> read_columns(Connection& connection, const TableName& table) {
    const Result<Rows> rows = connection.query(kColumnsSql, 11, std::array{table.quoted()});
    if (!rows.ok()) return rows.error();
    std::vector<CatalogColumn> columns;
    for (const std::vector<std::string>& row : *rows) {
        const bool array = row[1] == "array_out";
        columns.push_back({row[0], ColumnType{type_of(row[array ? 2 : 1]), array}, row[3],
                           row[4] == "t", row[5] == "t", row[6] == "t", row[7] == "t",
                           row[8] == "t", row[9] == "t", row[10]});
    }
    return columns;
}

Error table_error(const TableName& table, std::string_view cause) {
    return {ErrorCode::Unavailable, fmt::format("table {}: {}", table.text(), cause)};
}

Status check_unique_key(Connection& connection, const TableName& table,
                        const std::vector<std::string>& key) {
    const Result<Rows> rows = connection.query(kUniqueKeysSql, 2, std::array{table.quoted()});
    if (!rows.ok()) return rows.error();
    std::map<std::string, std::vector<std::string>> indexes;
    for (const std::vector<std::string>& row : *rows)
        indexes[row[0]].push_back(row[1]);
    for (const auto& [index, columns] : indexes) {
        if (std::ranges::is_permutation(columns, key)) return {};
    }
    return table_error(table, fmt::format("it needs a unique index on exactly ({}) that is neither "
                                          "partial nor deferrable",
                                          fmt::join(key, ", ")));
}

Status check_written_column(const Tables& tables, const CatalogColumn& column) {
    if (column.generated)
        return table_error(tables.rows, fmt::format("column {} is generated", column.name));
    if (!column.may_insert)
        return table_error(tables.rows, "the role lacks INSERT on column " + column.name);
    if (tables.upsert_key.empty()) return {};
    if (!column.may_select)
        return table_error(tables.rows, "the role lacks SELECT on column " + column.name);
    if (!column.may_update && std::ranges::count(tables.upsert_key, column.name) == 0)
        return table_error(tables.rows, "the role lacks UPDATE on column " + column.name);
    return {};
}

// Checks the columns that get no value, and returns those that a trigger must fill.
Result<std::vector<std::string>> check_other_columns(Connection& connection, const Tables& tables,
                                                     const std::vector<CatalogColumn>& columns) {
    std::vector<std::string> unfilled;
    for (const CatalogColumn& column : columns) {
        if (std::ranges::count(tables.columns, column.name) != 0) continue;
        if (!column.denied_sequence.empty()) {
            return table_error(
                tables.rows, fmt::format("for column {}, the role needs GRANT USAGE ON SEQUENCE {}",
                                         column.name, column.denied_sequence));
        }
        if (column.required) unfilled.push_back(column.name);
    }
    if (unfilled.empty()) return unfilled;
    const Result<Rows> checks =
        connection.query(kRowChecksSql, 2, std::array{tables.rows.quoted()});
    if (!checks.ok()) return checks.error();
    if (std::ranges::any_of(*checks, [](const auto& row) { return row[1] == "t"; }))
        return unfilled;
    return table_error(tables.rows,
                       fmt::format("column {} is NOT NULL, has no default and is not in columns",
                                   unfilled.front()));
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
        if (const Status usable = check_written_column(tables, *column); !usable.ok())
            return usable.error();
        description.types.push_back(column->type);
        description.declared.push_back(column->declared);
    }
    if (!tables.upsert_key.empty()) {
        const Status unique = check_unique_key(connection, tables.rows, tables.upsert_key);
        if (!unique.ok()) return unique.error();
    }
    Result<std::vector<std::string>> unfilled = check_other_columns(connection, tables, *columns);
    if (!unfilled.ok()) return unfilled.error();
    description.unfilled = std::move(unfilled).value();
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
        if (!column->may_insert || !column->may_select || !column->may_update)
            return table_error(tables.cursor, "the role needs SELECT, INSERT and UPDATE on it");
    }
    if (const Status unique = check_unique_key(connection, tables.cursor, {"stream"}); !unique.ok())
        return unique.error();
    return true;
}

Result<std::vector<std::string>> list_row_checks(Connection& connection, const TableName& table) {
    const Result<Rows> rows = connection.query(kRowChecksSql, 2, std::array{table.quoted()});
    if (!rows.ok()) return rows.error();
    std::vector<std::string> names;
    for (const std::vector<std::string>& row : *rows)
        names.push_back(row[0]);
    return names;
}

}  // namespace quorate::broker::connector::postgres
