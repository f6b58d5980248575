#include "broker/connector/postgres/postgres.h"

#include <array>

#include "broker/connector/definition/definition.h"
#include "broker/connector/postgres/copy_row.h"
#include "broker/connector/postgres/dsn.h"
#include "broker/connector/postgres/sql.h"
#include "tests/unit/catch.h"

namespace quorate::broker::connector::postgres {
namespace {

using Is = Value::Kind;

std::string field_of(Is kind, std::string text, ColumnType type, bool document = false) {
    std::string out;
    return append_field(out, {kind, std::move(text)}, type, document).ok() ? out : "rejected" + out;
}

TEST_CASE("text cannot end its field, its row or the COPY") {
    CHECK(field_of(Is::Text, "a\tb\r\n\\.\n", ColumnType::Other) == R"(a\tb\r\n\\.\n)");
    CHECK(field_of(Is::Text, "\\N", ColumnType::Other) == R"(\\N)");
    CHECK(field_of(Is::Null, "", ColumnType::Json) == R"(\N)");
    CHECK(field_of(Is::Text, std::string("a\0", 2), ColumnType::Other) == "rejected");
    CHECK(field_of(Is::Bytes, "\xff", ColumnType::Other) == "rejected");
    CHECK(field_of(Is::Bytes, std::string("\xff\0", 2), ColumnType::Bytea) == R"(\\xff00)");
}

TEST_CASE("only a document is parsed as JSON") {
    CHECK(field_of(Is::Text, "[1]", ColumnType::Json, true) == "[1]");
    CHECK(field_of(Is::Text, "[1]", ColumnType::Json) == "\"[1]\"");
    CHECK(field_of(Is::Text, "\"\n", ColumnType::Json) == R"("\\"\\u000a")");
    CHECK(field_of(Is::Text, "\t\x1f\x7f", ColumnType::Json) == "\"\\\\u0009\\\\u001f\x7f\"");
    CHECK(field_of(Is::Text, std::string(65, '['), ColumnType::Json, true) == "rejected");
}

TEST_CASE("a number in a time column is a Unix time in the unit that its size suggests") {
    const auto time = [](Is kind, const char* text) {
        return field_of(kind, text, ColumnType::Time);
    };
    CHECK(time(Is::Integer, "0") == "1970-01-01T00:00:00.000000Z");
    CHECK(time(Is::Real, "-0.25") == "1969-12-31T23:59:59.750000Z");
    CHECK(time(Is::Real, "1700000000.5") == "2023-11-14T22:13:20.500000Z");
    CHECK(time(Is::Integer, "1700000000123") == "2023-11-14T22:13:20.123000Z");
    CHECK(time(Is::Integer, "1700000000123456") == "2023-11-14T22:13:20.123456Z");
    CHECK(time(Is::Integer, "1700000000123456789") == "2023-11-14T22:13:20.123456Z");
    CHECK(time(Is::Real, "1e300") == "rejected");
    CHECK(time(Is::Integer, "-99999999999") == "rejected");
}

TEST_CASE("whole numbers and booleans fit integer columns") {
    CHECK(field_of(Is::Real, "2.1e1", ColumnType::Integer) == "21");
    CHECK(field_of(Is::Real, "21.5", ColumnType::Integer) == "21.5");
    CHECK(field_of(Is::Boolean, "true", ColumnType::Integer) == "1");
    CHECK(field_of(Is::Boolean, "false", ColumnType::Number) == "0");
    CHECK(field_of(Is::Boolean, "true", ColumnType::Other) == "true");
    CHECK(field_of(Is::Real, "9007199254740993.0", ColumnType::Integer) == "9007199254740993.0");
}

TEST_CASE("a payload that is a bare number or boolean fits a numeric column") {
    CHECK(field_of(Is::Text, "21.0", ColumnType::Integer) == "21");
    CHECK(field_of(Is::Text, "9007199254740993", ColumnType::Integer) == "9007199254740993");
    CHECK(field_of(Is::Text, "true", ColumnType::Integer) == "1");
    CHECK(field_of(Is::Text, "false", ColumnType::Number) == "0");
    CHECK(field_of(Is::Text, "on\t", ColumnType::Integer) == R"(on\t)");
}

TEST_CASE("names are quoted") {
    const Tables tables{*TableName::parse("s.a\"; --"), {"x\"y", "Z"}, *TableName::parse("c")};
    const std::string sql = batch_sql(tables, {"it's", 2, 2, 5, 2, 9});
    CHECK(sql.ends_with(
        R"(UPDATE "c" SET epoch = 2, last = 9 WHERE stream = E'it''s' AND epoch BETWEEN 2 AND 2 )"
        R"(AND last = 5 RETURNING last; COPY "s"."a""; --" ("x""y", "Z") FROM STDIN; COMMIT)"));
    for (const std::string& name : {std::string("a.b.c"), std::string(".a"), std::string("a\n"),
                                    std::string(), std::string(64, 'a')})
        CHECK_FALSE(TableName::parse(name));
}

TEST_CASE("only errors of a row reject a batch, and only once its rows are sent") {
    Cursor cursor({"c", "c-0-1", 3, 0});
    const Error error{ErrorCode::Unavailable, "no"};
    for (const char* sqlstate : {"22P05", "23505", "54000"})
        CHECK(cursor.on_finished(error, sqlstate).kind == WriteResult::Kind::Rejected);
    for (const char* sqlstate : {"", "42P01", "42501", "40001", "53100", "57P01"})
        CHECK(cursor.on_finished(error, sqlstate).kind == WriteResult::Kind::Retry);
    CHECK(cursor.on_advanced(error)->kind == WriteResult::Kind::Retry);
}

TEST_CASE("a value that its type's parser refuses with another SQLSTATE rejects the batch") {
    Cursor cursor({"c", "c-0-1", 3, 0});
    const auto rejects = [&cursor](const char* sqlstate, const char* context) {
        return cursor.on_finished(Error{ErrorCode::Unavailable, "no"}, sqlstate, context).kind ==
               WriteResult::Kind::Rejected;
    };
    const char* in_value = "COPY t, line 1, column v: \"a:\"";
    for (const char* sqlstate : {"42601", "XX000", "54001"})
        CHECK(rejects(sqlstate, in_value));
    CHECK_FALSE(rejects("57014", in_value));
    CHECK_FALSE(rejects("XX000", "COPY t, line 1: \"a, column b\""));
    CHECK_FALSE(rejects("42601", "PL/pgSQL function f() line 1 at EXECUTE\nCOPY t, line 1"));
}

TEST_CASE("a connection string is split by server") {
    const Result<Dsn> dsn = Dsn::parse("host=a,/run/pg port=7 password=x");
    REQUIRE(dsn.ok());
    REQUIRE(dsn->servers.size() == 2);
    CHECK(dsn->servers[0].needs_lookup());
    CHECK_FALSE(dsn->servers[1].needs_lookup());
    CHECK(dsn->servers[1].port == "7");
    for (const char* text : {"s3cret", "host=a s3cret=1", "password=s3cret", "host=a,b port=1,2,3",
                             "host=a,", "host=a service=s3cret", "postgresql://u:s3cret%@a"}) {
        const Result<Dsn> bad = Dsn::parse(text);
        REQUIRE_FALSE(bad.ok());
        CHECK(bad.error().message.find("s3cret") == std::string::npos);
    }
}

TEST_CASE("errors of libpq lose what they quote of the connection string") {
    const Dsn dsn = Dsn::parse("host=db password=s3cret").value();
    CHECK(dsn.redact("connection to server at \"db\" (127.0.0.1), port 1 failed: refused\n\tIs") ==
          "refused");
    CHECK(dsn.redact("invalid value \"pa\"ss\" for \"port\" here") == "invalid value \"...\" here");
    CHECK(dsn.redact("FATAL: s3cret is wrong") == "FATAL: *** is wrong");
}

TEST_CASE("a wrong definition is refused with its line and cause") {
    const auto error_of = [](const std::string& keys) {
        const std::array kinds{Kind{"postgres", Queues::Data, read_postgres, ""}};
        const std::string text =
            "connectors:\n  a:\n    from: t\n    queue: {bytes: 1MiB}\n    postgres: {" + keys +
            "}";
        const auto read = read_definitions({text, "f"}, kinds);
        return read.ok() ? std::string() : read.error().message;
    };
    CHECK(error_of("dsn_file: d, table: t, columns: {a: b}").empty());
    for (const auto& [keys, cause] : std::initializer_list<std::pair<const char*, const char*>>{
             {"dsn: s3cret, table: t, columns: {a: b}", "dsn_file"},
             {"dsn_file: d, table: a.b.c, columns: {a: b}", "SCHEMA.NAME"},
             {"dsn_file: d, table: quorate_cursor, columns: {a: b}", "must differ"},
             {"dsn_file: d, table: t", "at least one column"},
             {"dsn_file: d, table: t, columns: {\"a\\tb\": b}", "column name"},
             {"dsn_file: d, table: t, columns: {a: \"${b}\"}", "unknown placeholder"}}) {
        const std::string error = error_of(keys);
        INFO(error);
        CHECK(error.starts_with("f:5:"));
        CHECK(error.find(cause) != std::string::npos);
        CHECK(error.find("s3cret") == std::string::npos);
    }
}

}  // namespace
}  // namespace quorate::broker::connector::postgres
