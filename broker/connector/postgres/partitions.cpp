#include "broker/connector/postgres/partitions.h"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "broker/connector/postgres/copy_row.h"

namespace quorate::broker::connector::postgres {
namespace {

// `keys` has a row for each partitioned table, and `parts` one for each partition. A partition that
// is not bounded by time spans all times. Times without a zone count as UTC, as they are written.
constexpr std::string_view kPartitionViews = R"sql(
WITH RECURSIVE keys AS NOT MATERIALIZED (
  SELECT p.partrelid AS rel, p.partstrat = 'h' AS hashed, a.attname AS name,
    a.atttypid = 'timestamptz'::regtype AS zoned,
    coalesce(p.partstrat = 'r' AND p.partnatts = 1
      AND a.atttypid = ANY ('{timestamptz,timestamp,date}'::regtype[]), false) AS timed
  FROM pg_catalog.pg_partitioned_table p LEFT JOIN pg_catalog.pg_attribute a
    ON a.attrelid = p.partrelid AND a.attnum = p.partattrs[0] AND p.partnatts = 1),
parts AS NOT MATERIALIZED (
  SELECT k.rel AS parent, c.oid AS rel, c.relkind <> 'p' AS leaf,
    CASE WHEN k.hashed THEN substring(bound FROM 'modulus ([0-9]+)')::int END AS modulus,
    coalesce(CASE WHEN NOT k.timed THEN NULL WHEN k.zoned THEN low::timestamptz
      ELSE low::timestamp AT TIME ZONE 'UTC' END, '-infinity') AS since,
    coalesce(CASE WHEN NOT k.timed THEN NULL WHEN k.zoned THEN high::timestamptz
      ELSE high::timestamp AT TIME ZONE 'UTC' END, 'infinity') AS until
  FROM keys k JOIN pg_catalog.pg_inherits i ON i.inhparent = k.rel
    JOIN pg_catalog.pg_class c ON c.oid = i.inhrelid,
    pg_get_expr(c.relpartbound, 0) bound, substring(bound FROM 'FROM [(]''([^'']*)') low,
    substring(bound FROM 'TO [(]''([^'']*)') high)
)sql";

// Servers before version 13 do not name the table, so $1 stands in.
constexpr std::string_view kPartitionKeySql = R"sql(
SELECT rel, name, timed, zoned FROM keys WHERE rel = coalesce((
  SELECT c.oid FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
  WHERE n.nspname = $2 AND c.relname = $3), to_regclass($1))
)sql";

// The five minutes are for a clock that runs fast. A branch whose own time has ended can get no
// partition for the present.
constexpr std::string_view kGapSql = R"sql(,
mine AS MATERIALIZED (SELECT since, until FROM parts WHERE parent = $1::oid),
edges AS (SELECT edge FROM mine, unnest(ARRAY[since, until]) edge WHERE isfinite(edge)
  UNION SELECT now())
SELECT t <= now() + interval '5 minutes'
    AND NOT EXISTS (SELECT FROM mine WHERE until > t AND since <= greatest(t, now()))
    AND NOT EXISTS (SELECT FROM parts WHERE until <= now()
      AND rel IN (SELECT relid::oid FROM pg_catalog.pg_partition_ancestors($1::oid::regclass))),
  t BETWEEN (SELECT min(edge) FROM edges) - interval '3 months'
    AND (SELECT max(edge) FROM edges) + interval '3 months'
FROM (SELECT CASE WHEN $3::boolean THEN $2::text::timestamptz
  ELSE $2::text::timestamp AT TIME ZONE 'UTC' END AS t) given
)sql";

// A row for each partitioned table that a row of the present time can reach.
constexpr std::string_view kBranchesSql = R"sql(,
reached (rel) AS (SELECT to_regclass($1)::oid UNION ALL
  SELECT p.rel FROM reached r JOIN parts p ON p.parent = r.rel
  WHERE p.since <= now() AND now() < p.until)
SELECT k.rel::regclass, count(p.rel) > 0, bool_or(p.since <= now() AND now() < p.until),
  bool_or(p.since <= now() AND now() < p.until AND p.leaf), sum(1.0 / p.modulus) < 0.999999
FROM reached r JOIN keys k ON k.rel = r.rel LEFT JOIN parts p ON p.parent = k.rel
GROUP BY k.rel ORDER BY k.rel
)sql";

Result<Rows> query_partitions(Connection& connection, std::string_view sql, std::size_t width,
                              std::span<const std::string> parameters) {
    return connection.query(fmt::format("{}{}", kPartitionViews, sql), width, parameters);
}

// One branch that lacks the present must not stop the other branches for good.
PartitionGap gap_at_present(Connection& connection, const TableName& table) {
    return check_partitions(connection, table).ok() ? PartitionGap::Plausible
                                                    : PartitionGap::Present;
}

}  // namespace

Result<PartitionGap> find_gap(Connection& connection, const Tables& tables, const Failure& failure,
                              std::string_view line) {
    const Result<Rows> keys =
        query_partitions(connection, kPartitionKeySql, 4,
                         std::array{tables.rows.quoted(), failure.schema, failure.table});
    if (!keys.ok()) return keys.error();
    if (keys->empty()) return PartitionGap::Plausible;
    const std::vector<std::string>& key = keys->front();
    const bool timed = key[2] == "t";
    const auto column = std::ranges::find(tables.columns, key[1]);
    // No message has a say in a default such as now().
    if (column == tables.columns.end())
        return timed ? gap_at_present(connection, tables.rows) : PartitionGap::Plausible;
    const std::optional<std::string> value =
        split_row(line)[static_cast<std::size_t>(column - tables.columns.begin())];
    if (!value) return PartitionGap::Absurd;
    if (!timed) return PartitionGap::Plausible;
    const Result<Rows> gap =
        query_partitions(connection, kGapSql, 2, std::array{key[0], *value, key[3]});
    // A date can lie beyond the last timestamp.
    if (!gap.ok() && connection.failure().sqlstate.starts_with("22")) return PartitionGap::Absurd;
    if (!gap.ok()) return gap.error();
    if (gap->empty()) return PartitionGap::Plausible;
    if (gap->front()[0] == "t") return gap_at_present(connection, tables.rows);
    return gap->front()[1] == "t" ? PartitionGap::Plausible : PartitionGap::Absurd;
}

Result<PartitionReport> check_partitions(Connection& connection, const TableName& table) {
    const Result<Rows> branches =
        query_partitions(connection, kBranchesSql, 5, std::array{table.quoted()});
    if (!branches.ok()) return branches.error();
    PartitionReport report{!branches->empty(), {}};
    bool takes_rows = branches->empty();
    for (const std::vector<std::string>& branch : *branches) {
        if (branch[4] == "t") {
            return Error{ErrorCode::Unavailable,
                         fmt::format("table {}: it lacks some of its hash partitions", branch[0])};
        }
        takes_rows = takes_rows || branch[3] == "t";
        if (branch[2] == "t" || !report.warning.empty()) continue;
        report.warning = fmt::format("table {}: it has no partition{}", branch[0],
                                     branch[1] == "t" ? " for the present time" : "");
    }
    if (!takes_rows) return Error{ErrorCode::Unavailable, std::move(report.warning)};
    return report;
}

}  // namespace quorate::broker::connector::postgres
