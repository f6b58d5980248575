// The expected bytes are fixed: every version of SQLite must give them.
#include <initializer_list>
#include <string>
#include <utility>

#include "broker/connector/sql/sql_statement.h"
#include "proto/mqtt/properties.h"
#include "tests/unit/catch.h"
#include "tests/unit/connector_sql/full_node_heap.h"

namespace quorate::broker::connector {
namespace {

using SqlCases = std::initializer_list<std::pair<std::string, std::string>>;

constexpr const char* kSample =
    R"({"f":212, "a":[1,2.50,{"x":"y"}], "d":1, "d":2, "big":9007199254740993, "t":true,)"
    R"( "n":null, "\u0073":"h\u00e9\"", "o":{"k":0.30000000000000004}, "a.b":7})";
constexpr std::size_t kLargestInput = 256 * 1024;

// The rows with a space between them, or the error.
std::string rows_of(SqlRunner& runner, const std::string& payload) {
    Message message;
    message.content.topic = "plant/press/state";
    message.content.qos = mqtt::QoS::AtLeastOnce;
    mqtt::PropertyWriter(message.content.forward).user("site", "north");
    message.client_id = "c";
    message.received_us = 1'700'000'000'123'456;
    const auto rows = runner.run(message, {&payload, 1});
    if (!rows.ok()) return rows.error().message;
    std::string text;
    for (const std::string& row : *rows)
        text += (text.empty() ? "" : " ") + row;
    return text;
}

std::string rows_of(const std::string& text, const std::string& payload = kSample) {
    Result<SqlStatement> statement = SqlStatement::compile(text);
    if (!statement.ok()) return "refused: " + statement.error().message;
    SqlRunner runner(std::move(statement).value());
    return rows_of(runner, payload);
}

void check_values(SqlCases cases) {
    for (const auto& [expression, json] : cases) {
        CAPTURE(expression);
        CHECK(rows_of("SELECT " + expression + " AS v FROM message") == "{\"v\":" + json + "}");
    }
}

std::string repeated(const std::string& part, std::size_t times) {
    std::string text;
    while (times-- > 0)
        text += part;
    return text;
}

std::string zeros(std::size_t count) {
    return "[" + repeated("0,", count - 1) + "0]";
}

bool mentions(const std::string& text, const std::string& part) {
    return text.find(part) != std::string::npos;
}

}  // namespace

TEST_CASE("The table message has one row, and data is the payload only if that is JSON") {
    CHECK(rows_of("SELECT * FROM message", R"({"d":1, "d":2})") ==
          R"({"topic":"plant/press/state","payload":"{\"d\":1, \"d\":2}","data":{"d":2},)"
          R"("client_id":"c","user":null,"qos":1,"retain":0,)"
          R"("received_at":"2023-11-14T22:13:20.123456Z"})");
    const std::string types = "SELECT typeof(payload) || typeof(data) AS payload FROM message";
    for (const char* text : {"", "on", "{a:1}", "[1,]", "0x10"})
        CHECK(rows_of(types, text) == "textnull");
    CHECK(rows_of(types, "\xFF") == "blobnull");
    CHECK(rows_of("SELECT topic FROM message WHERE data->>'f' < 0").empty());
}

TEST_CASE("A lone column named payload is the record itself") {
    const std::string bytes("\xFF\0a", 3);
    CHECK(rows_of("SELECT payload FROM message", bytes) == bytes);
    CHECK(rows_of("SELECT 0.1 + 0.2 AS payload") == "0.30000000000000004");
    CHECK(mentions(rows_of("SELECT NULL AS payload"), "payload is NULL"));
}

TEST_CASE("JSON keeps its digits, and the last of equal keys") {
    check_values({
        {"data->>'big'", "9007199254740993"},
        {"data->>'d'", "2"},
        {"data->>'t'", "1"},
        {"data->'t'", "true"},
        {"data->>'s'", R"("hé\"")"},
        {"data->>'a.b'", "7"},
        {"data->>'$.\"a.b\"'", "7"},
        {"data->'a'", R"([1,2.50,{"x":"y"}])"},
        {"data->'a'->>-1->>'x'", R"("y")"},
        {"data->>'$.a[#-2]'", "2.5"},
        {"data->>'missing'", "null"},
        {"payload->>'f'", "212"},
        {"json_extract(data, '$.a[3]')", "null"},
        {"json_type(data, '$.n') || json_array_length(data, '$.a')", R"("null3")"},
        {"json_object('k', data->>'$.o.k', 'j', json_array('[1]', json('[1]'), NULL))",
         R"({"k":0.30000000000000004,"j":["[1]",[1],null]})"},
        {"json_set(data->'o', '$.k', 1, '$.n.m[0]', 'x', '$.z[1]', 0)",
         R"({"k":1,"n":{"m":["x"]}})"},
        {"json_set('[1]', '$[#]', 2, '$[5]', 3)", "[1,2]"},
        {"json_remove(data->'a', '$[0]', '$[1].x', '$.none')", "[2.50,{}]"},
        {"json((SELECT json_group_array(value) FROM json_each(data, '$.a')))",
         R"([1,2.5,{"x":"y"}])"},
        {"json((SELECT json_group_object(key, type) FROM json_each(data, '$.o')))",
         R"({"k":"real"})"},
        {"json((SELECT json_group_array(key) FROM json_each(NULL)))", "[]"},
    });
    CHECK(rows_of("SELECT r.* FROM message, json_each(data, '$.a') AS r WHERE key > 0") ==
          R"({"key":1,"value":2.5,"type":"real"} {"key":2,"value":{"x":"y"},"type":"object"})");
    CHECK(rows_of("SELECT data->'t' AS a, json_array(key) b, data->'t' || '' AS c "
                  "FROM message, json_each('[0,0]') ORDER BY key DESC") ==
          R"({"a":true,"b":[1],"c":"true"} {"a":true,"b":[0],"c":"true"})");
}

TEST_CASE("Numbers are computed and printed alike by every version") {
    check_values({
        {"round((data->>'f' - 32) / 1.8, 1)", "100.0"},
        {"json_array(round(1.005, 2), round(-2.5), round(-0.4), round(1e300, 2))",
         "[1.01,-3.0,0.0,1e+300]"},
        {"json_array(7 / 2, 7 / 2.0, 1 / 0, 'a' > 9, '1' > 9)", "[3,3.5,null,1,1]"},
        {"json_array(number('1e3'), number(' 7'), number('7x'), number('true'), number(x'37'))",
         "[1000.0,7,null,null,null]"},
        {"json_array(log(1000), log2(8), log(0), sqrt(-1), floor(2.5))", "[3.0,3.0,null,null,2.0]"},
        {"(SELECT sum(value) FROM json_each('[0.1,0.2,null,0.3]'))", "0.6000000000000001"},
        {"(SELECT sum(value) + avg(value) FROM json_each('[1,2]'))", "4.5"},
        {"json_array(unpack(x'00ff38', 1, 'int16be'), unpack(x'010203', 0, 'uint24le'))",
         "[-200,197121]"},
        {"unpack(from_hex('6666AA41'), 0, 'float32le')", "21.3"},
        {"unpack(x'8000000000000000', 0, 'int64be')", "-9223372036854775808"},
        {"json_array(unpack(x'01', 1, 'uint8'), unpack(x'01', -1, 'int8'))", "[null,null]"},
    });
}

TEST_CASE("The functions of text count characters, and now is the receive time") {
    check_values({
        {"json_array(level(2), level(4), property('site'), property('x'))",
         R"(["press",null,"north",null])"},
        {"json_array(instr('héx', 'x'), instr('a', 'b'), length('hé'), length(x'c3a9'))",
         "[3,0,2,2]"},
        {"replace(topic, '/', '..') || replace('a', '', 'b')", R"("plant..press..statea")"},
        {"json_array(topic LIKE 'PL_nt%s%e', 'é' LIKE '_', 'ab' LIKE 'a!%' ESCAPE '!')", "[1,1,0]"},
        {"json_array(topic REGEXP '^p', regexp_extract(topic, '/(\\w+)/'))", R"([1,"press"])"},
        {"json_array(regexp_extract('a1', '\\d'), regexp_extract('a', '(b)?'))", R"(["1",null])"},
        {"hex(from_base64('AP8=')) || hex(from_base64('AP8')) || to_base64(x'00ff')",
         R"("00FF00FFAP8=")"},
        {"strftime('%Y-%m-%d %H:%M:%f')", R"("2023-11-14 22:13:20.123")"},
        {"unixepoch('now', '+1 day') - unixepoch(received_at)", "86400"},
    });
    for (const char* value : {"client_id", "user", "received_at", "unixepoch()"})
        CHECK(SqlStatement::compile(std::string("SELECT 1 AS v FROM message WHERE ") + value)
                  ->needs_origin());
    CHECK_FALSE(SqlStatement::compile("SELECT topic, data FROM message")->needs_origin());
}

TEST_CASE("A statement that is wrong or not allowed is refused with its cause") {
    std::string doubling = "WITH c0(x) AS (SELECT topic FROM message)";
    for (int n = 0; n < 60; ++n)
        doubling += ", c" + std::to_string(n + 1) + "(x) AS (SELECT x || x FROM c" +
                    std::to_string(n) + ")";
    for (const auto& [text, cause] : SqlCases{
             {"SELEC 1", "near \"SELEC\": syntax error"},
             {"SELECT \"nope\" FROM message", "no such column"},
             {"SELECT 1 + 1", "1 + 1 needs a name"},
             {"SELECT 1 AS a, 2 AS a", "two columns"},
             {"SELECT ? AS a", "parameters"},
             {"SELECT 1 AS a; SELECT 2 AS a", "one SELECT"},
             {"-- nothing", "one SELECT"},
             {"EXPLAIN SELECT 1 AS a", "one SELECT"},
             {"ATTACH ':memory:' AS b", "one SELECT"},
             {"PRAGMA page_size", "one SELECT"},
             {"VACUUM", "one SELECT"},
             {"SELECT count(*) AS n FROM pragma_function_list", "one SELECT"},
             {"SELECT name FROM sqlite_master", "one SELECT"},
             {"SELECT key FROM json_tree('1')", "no such table"},
             {"WITH c(x) AS (SELECT 1 UNION ALL SELECT x FROM c) SELECT x FROM c", "recursive"},
             {"SELECT random() AS a", "function: random"},
             {"SELECT 'a' GLOB 'b' AS a", "function: glob"},
             {"SELECT \"TRIM\"/* ) */('a', 'b') AS a", "trim: expected one argument"},
             {"SELECT json_extract('1', '$', '$') AS a", "one path"},
             {"SELECT json_set('1', 'a', 1) AS a", "bad JSON path"},
             {"SELECT 'a' REGEXP 'a' || topic AS a FROM message", "must be a literal"},
             {"SELECT regexp_extract('a', '(') AS a", "missing )"},
             {"SELECT unpack(x'00', 0, 'int16') AS a", "'int16be'"},
             {"SELECT unixepoch('now', 'localtime') AS a", "'localtime' is not allowed"},
             {"SELECT strftime('%F') AS a", "expected only %d"},
             {"SELECT 1" + repeated(", 1", 256), "too many columns"},
             {"SELECT 1 AS a" + repeated(" ", 16 * 1024), "16 KiB"},
             {doubling + " SELECT x FROM c60", "the compilation needs more than the limit"},
         }) {
        const std::string answer = rows_of(text);
        CAPTURE(text.substr(0, 100), answer);
        CHECK(answer.starts_with("refused: "));
        CHECK(mentions(answer, cause));
    }
}

TEST_CASE("A poison message names its limit, and the next one is not affected") {
    struct Poison {
        std::string statement;
        std::string payload;
        std::string cause;
    };
    const std::string large(kLargestInput, 'a');
    const std::string each = " FROM message, json_each(data)";
    const std::string slow = "(payload || payload LIKE '%" + repeated("a", 120) + "b')";
    for (const Poison& poison : std::initializer_list<Poison>{
             {"SELECT topic FROM message", large + "a", "limit of 256 KiB"},
             {"SELECT data FROM message", repeated("[", 65) + repeated("]", 65), "64 levels"},
             // Which of the two comes first depends on the processor.
             {"SELECT count(*) AS n" + each + ", json_each(data)", zeros(1000), "limit of 1"},
             {"SELECT " + repeated(slow + " + ", 30) + "0 AS n FROM message", large, "100 ms"},
             {"SELECT replace(payload, 'a', payload) AS n FROM message", large,
              "a value is larger"},
             {"SELECT hex(payload) || hex(payload) || 'a' AS n FROM message", large,
              "a value is larger"},
             {"SELECT x" + repeated(" + abs(x)", 300) +
                  " AS n FROM (SELECT payload AS x FROM message LIMIT 1), json_each('0')",
              std::string(kLargestInput, '1'), "so many operators"},
             {"SELECT key" + each, zeros(1001), "limit of 1,000 rows"},
             {"SELECT payload" + each, zeros(800), "rows are larger than the limit of 1 MiB"},
             {"SELECT payload || key AS n" + each + " ORDER BY 1",
              zeros(200) + repeated(" ", 200'000), "16 MiB of memory"},
             {"SELECT payload REGEXP 'a{1000}b' AS n FROM message", large, "regular expression"},
             {"SELECT json_set('[]', '$' || payload, 1) AS n FROM message", repeated("[0]", 80'000),
              "64 levels"},
             {"SELECT json(payload) AS n FROM message", "{a:1}", "malformed JSON"},
             {"SELECT payload AS n FROM message", "\xFF", "column n: JSON cannot hold a blob"},
             {"SELECT CAST(payload AS TEXT) AS n FROM message", "\xFF", "not UTF-8"},
             {"SELECT payload * 10 AS n FROM message", "1e308", "infinite"},
         }) {
        CAPTURE(poison.statement.substr(0, 100));
        SqlRunner runner(SqlStatement::compile(poison.statement).value());
        const std::string good = rows_of(runner, "[0]");
        CHECK_FALSE(good.starts_with("sql: "));
        const std::string answer = rows_of(runner, poison.payload).substr(0, 200);
        CAPTURE(answer);
        CHECK(mentions(answer, poison.cause));
        CHECK(rows_of(runner, "[0]") == good);
    }
}

TEST_CASE("A budget ends after 1,000,000 steps, and begins again with each message") {
    sqlite::Budget budget(sqlite::Budget::NodeLimit::Applies);
    for (int message = 0; message < 2; ++message) {
        budget.start(std::chrono::hours(1));
        CHECK(budget.take_steps(1'000'000));
        CHECK_FALSE(budget.take_steps(1));
        CHECK(budget.exceeded() == sqlite::Budget::Exceeded::Steps);
    }
}

TEST_CASE("The documents of one message share its limits") {
    SqlRunner runner(SqlStatement::compile("SELECT key FROM message, json_each(data)").value());
    std::vector<std::string> documents{zeros(500), zeros(500)};
    CHECK(runner.run(Message(), documents)->size() == 1000);
    documents.emplace_back("[0]");
    CHECK_FALSE(runner.run(Message(), documents).ok());
}

TEST_CASE("A node without memory blames neither the message nor the statement") {
    const std::string text = "SELECT data->>'f' AS f FROM message";
    SqlRunner runner(SqlStatement::compile(text).value());
    const std::string payload = kSample;
    CHECK(rows_of(runner, payload) == R"({"f":212})");
    {
        const FullNodeHeap others;
        CHECK(SqlStatement::compile(text).ok());
        // The first fails as it runs, and the second as it compiles again.
        CHECK(runner.run(Message(), {&payload, 1}).error().code == ErrorCode::Unavailable);
        CHECK(runner.run(Message(), {&payload, 1}).error().code == ErrorCode::Unavailable);
    }
    CHECK(rows_of(runner, payload) == R"({"f":212})");
}

}  // namespace quorate::broker::connector
