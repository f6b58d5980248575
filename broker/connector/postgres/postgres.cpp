#include "broker/connector/postgres/postgres.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "broker/connector/postgres/catalog.h"
#include "broker/connector/sink/sink.h"
#include "proto/base/number.h"

namespace quorate::broker::connector {
namespace postgres {
namespace {

struct PostgresSettings {
    std::string dsn_file;
    Tables tables;
    std::vector<Column> columns;
    std::chrono::milliseconds timeout{30'000};
};

Status open_from_file(Connection& connection, const Secrets& secrets, const std::string& file) {
    const Result<std::string> line = secrets.line(file);
    if (!line.ok()) return line.error();
    const Result<Dsn> dsn = Dsn::parse(*line);
    if (!dsn.ok()) return Error{dsn.error().code, file + ": " + dsn.error().message};
    return connection.open(*dsn);
}

class PostgresSink final : public Sink {
  public:
    PostgresSink(const PostgresSettings& settings, const RunContext& context)
        : settings_(settings),
          context_(context),
          connection_(context.interrupt, settings.timeout),
          cursor_(context.session.info()) {}

    Result<uint64_t> connect() override {
        const Status prepared = prepare();
        Result<uint64_t> last = prepared.ok() ? claim() : prepared.error();
        if (!last.ok()) connection_.close();
        return last;
    }

    WriteResult write(std::span<const Message> batch) override {
        WriteResult result = render(batch);
        if (result.rejected.empty()) result = commit(batch);
        if (result.kind == WriteResult::Kind::Rejected) result = confirm_types(std::move(result));
        if (result.kind == WriteResult::Kind::Retry) connection_.close();
        if (data_.capacity() > kKeptBytesMax) std::string().swap(data_);
        return result;
    }

  private:
    static constexpr std::size_t kKeptBytesMax = std::size_t{32} << 20U;

    Status prepare() {
        if (Status opened = open_from_file(connection_, context_.secrets, settings_.dsn_file);
            !opened.ok())
            return opened;
        Result<TableDescription> table = describe_table(connection_, settings_.tables);
        if (!table.ok()) return table.error();
        types_ = std::move(table->types);
        const Result<bool> exists = check_cursor_table(connection_, settings_.tables);
        if (!exists.ok()) return exists.error();
        if (*exists) return {};
        const Result<Rows> created =
            connection_.query(create_cursor_table_sql(settings_.tables), 0);
        if (created.ok()) return {};
        // Another partition may have created it at the same moment.
        const Result<bool> raced = check_cursor_table(connection_, settings_.tables);
        return raced.ok() && *raced ? Status() : created.error();
    }

    Result<uint64_t> claim() {
        const CursorClaim wanted = cursor_.claim();
        // Without the right to terminate, the claim still succeeds when the other batch ends.
        const Result<Rows> ended = connection_.query(terminate_sql(wanted), 1);
        if (!ended.ok() && connection_.sqlstate().empty()) return ended.error();
        const Result<Rows> rows = connection_.query(claim_sql(settings_.tables, wanted), 1);
        if (!rows.ok()) {
            std::string cause = "cannot claim the cursor: " + rows.error().message;
            if (!ended.ok()) cause += "; cannot end an earlier batch: " + ended.error().message;
            return Error{ErrorCode::Unavailable, std::move(cause)};
        }
        if (rows->empty()) return cursor_.on_claimed(std::nullopt);
        const auto last = parse_number<uint64_t>(rows->front().front());
        if (!last) return Error{ErrorCode::Unavailable, "the cursor is not a message number"};
        return cursor_.on_claimed(last);
    }

    // Fills data_, and names the messages that make no row.
    WriteResult render(std::span<const Message> batch) {
        WriteResult result{WriteResult::Kind::Rejected};
        data_.clear();
        for (std::size_t i = 0; i < batch.size(); ++i) {
            for (std::size_t record = 0; record < batch[i].records(); ++record) {
                Fields fields(batch[i], context_.session.info().stream, record);
                const Status row = append_row(data_, fields, settings_.columns, types_);
                if (row.ok()) continue;
                result.rejected.push_back({i, row.error().message});
                break;
            }
        }
        return result;
    }

    // Two round trips.
    WriteResult commit(std::span<const Message> batch) {
        const Result<Rows> moved =
            connection_.begin_copy(batch_sql(settings_.tables, cursor_.advance(batch)));
        if (auto refused = cursor_.on_advanced(moved.ok() ? Result<std::size_t>(moved->size())
                                                          : moved.error()))
            return std::move(*refused);
        const Status finished = connection_.finish_copy(data_);
        return cursor_.on_finished(finished, connection_.sqlstate(), connection_.error_context());
    }

    // A message is not at fault if it was rendered for a type that ALTER TABLE has replaced.
    WriteResult confirm_types(WriteResult rejection) {
        const Result<TableDescription> table = describe_table(connection_, settings_.tables);
        if (!table.ok()) return {WriteResult::Kind::Retry, table.error().message};
        if (table->types == types_) return rejection;
        return {WriteResult::Kind::Retry, "the type of a column has changed"};
    }

    const PostgresSettings& settings_;
    const RunContext& context_;
    Connection connection_;
    Cursor cursor_;
    std::vector<ColumnType> types_;
    std::string data_;
};

class PostgresDriver final : public SinkDriver {
  public:
    PostgresDriver(SinkSettings sink, PostgresSettings settings)
        : SinkDriver(std::move(sink)), postgres_(std::move(settings)) {}

    std::string target() const override { return "table " + postgres_.tables.rows.text(); }

    Result<std::string> test(const Secrets& secrets, const Interrupt& interrupt) const override {
        const Tables& tables = postgres_.tables;
        Connection connection(interrupt, postgres_.timeout);
        if (const Status opened = open_from_file(connection, secrets, postgres_.dsn_file);
            !opened.ok())
            return opened.error();
        const Result<TableDescription> table = describe_table(connection, tables);
        if (!table.ok()) return table.error();
        const Result<bool> exists = check_cursor_table(connection, tables);
        if (!exists.ok()) return exists.error();
        std::string found = fmt::format(
            "PostgreSQL {}: table {} is writable; cursor table {} {}", connection.server_version(),
            tables.rows.text(), tables.cursor.text(), *exists ? "is writable" : "will be created");
        for (const std::string& name : table->unfilled)
            found += fmt::format("; warning: column {} is NOT NULL and gets no value", name);
        return found;
    }

  private:
    std::unique_ptr<Sink> make_sink(const RunContext& context) const override {
        return std::make_unique<PostgresSink>(postgres_, context);
    }
    bool needs_origin() const override {
        return std::ranges::any_of(postgres_.columns,
                                   [](const Column& each) { return each.value.needs_origin(); });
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
    Section columns = section.section("columns");
    out.tables.columns = columns.keys();
    if (out.tables.columns.empty()) section.fail("columns", "columns needs at least one column");
    for (const std::string& name : out.tables.columns) {
        if (!valid_identifier(name))
            columns.fail(name, "a column name has 1 to 63 bytes and no control characters");
        Template value = columns.templated(name);
        const bool document = value.constant() || columns.text(name) == "${payload}";
        out.columns.push_back({name, std::move(value), document});
    }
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
