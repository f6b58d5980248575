#include "broker/connector/postgres/postgres.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "broker/connector/postgres/postgres_sink.h"
#include "broker/connector/postgres/setup_check.h"

namespace quorate::broker::connector {
namespace postgres {
namespace {

class PostgresDriver final : public SinkDriver {
  public:
    PostgresDriver(SinkSettings sink, PostgresSettings settings)
        : SinkDriver(std::move(sink)), postgres_(std::move(settings)) {}

    std::string target() const override { return "table " + postgres_.tables.rows.text(); }

    Result<std::string> test(const Secrets& secrets, const Interrupt& interrupt) const override {
        Connection connection(interrupt, postgres_.timeout);
        if (const Status opened = open_from_file(connection, secrets, postgres_.dsn_file);
            !opened.ok())
            return opened.error();
        return check_setup(connection, postgres_);
    }

  private:
    std::unique_ptr<Sink> make_sink(const RunContext& context) const override {
        return std::make_unique<PostgresSink>(postgres_, context);
    }
    // An upsert orders a redriven message by its own receive time, which a brief origin lacks.
    bool needs_origin() const override {
        return !postgres_.tables.upsert_key.empty() ||
               std::ranges::any_of(postgres_.columns,
                                   [](const Column& each) { return each.value.needs_origin(); });
    }
    Status check_records(const Message& message, std::string_view stream) const override {
        for (std::size_t record = 0; record < message.records(); ++record) {
            Fields fields(message, stream, record);
            for (const Column& column : postgres_.columns) {
                const Result<Value> value = column.value.evaluate(fields);
                if (value.ok()) continue;
                return Error{ErrorCode::InvalidArgument,
                             fmt::format("column {}: {}", column.name, value.error().message)};
            }
        }
        return {};
    }

    const PostgresSettings postgres_;
};

TableName read_table_name(Section& section, std::string_view key,
                          std::optional<std::string_view> fallback) {
    const std::optional<TableName> table = TableName::parse(section.text(key, fallback));
    if (!table) {
        section.fail(key,
                     fmt::format("{} must be NAME or SCHEMA.NAME, each of 1 to 63 bytes", key));
    }
    return table.value_or(TableName());
}

std::vector<std::string> read_upsert_key(Section& section,
                                         const std::vector<std::string>& columns) {
    std::vector<std::string> key = section.texts("upsert_key");
    if (key.empty() && section.has("upsert_key"))
        section.fail("upsert_key", "upsert_key needs at least one column");
    for (const std::string& name : key) {
        if (std::ranges::count(columns, name) == 0 || std::ranges::count(key, name) > 1)
            section.fail("upsert_key", "upsert_key takes names from columns, each of them once");
    }
    return key;
}

PostgresSettings read_postgres_settings(Section section) {
    using namespace std::chrono_literals;
    PostgresSettings out;
    section.refuse_secret("dsn", "dsn_file");
    section.refuse_secret("password", "dsn_file");
    out.dsn_file = section.text("dsn_file");
    out.tables.rows = read_table_name(section, "table", std::nullopt);
    out.tables.cursor = read_table_name(section, "cursor_table", "quorate_cursor");
    if (out.tables.cursor.text() == out.tables.rows.text())
        section.fail("table", "table and cursor_table must differ");
    out.timeout = section.duration("timeout", {100ms, 1h}, out.timeout);
    out.partition_wait = section.duration("partition_wait", {0ms, 720h}, out.partition_wait);
    Section columns = section.section("columns");
    out.tables.columns = columns.keys();
    if (out.tables.columns.empty()) section.fail("columns", "columns needs at least one column");
    for (const std::string& name : out.tables.columns) {
        if (!valid_identifier(name))
            columns.fail(name, "a column name has 1 to 63 bytes and no control characters");
        Template value = columns.templated(name);
        const bool document = value.constant() || columns.text(name) == "${payload}";
        const bool predictable = value.constant() || columns.text(name) == "${received_at}";
        out.columns.push_back({name, std::move(value), document, predictable});
    }
    out.tables.upsert_key = read_upsert_key(section, out.tables.columns);
    return out;
}

}  // namespace
}  // namespace postgres

std::unique_ptr<Driver> read_postgres(Section& connector, const Settings& /*settings*/) {
    SinkSettings sink = read_sink_settings(connector);
    return std::make_unique<postgres::PostgresDriver>(
        std::move(sink), postgres::read_postgres_settings(connector.section("postgres")));
}

}  // namespace quorate::broker::connector
