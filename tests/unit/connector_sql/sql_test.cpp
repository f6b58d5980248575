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

TEST_CASE("An unreadable payload fails the message, unless the statement tests for that") {
    const std::string alarm = "SELECT data->>'f' AS f FROM message WHERE number(f) > 176";
    CHECK(rows_of(alarm, std::string("\xEF\xBB\xBF{\"f\":212}") + '\0') == R"({"f":212})");
    CHECK(rows_of("SELECT 1 AS v FROM message WHERE payload = 'ON' AND payload LIKE '%N'",
                  std::string("ON") + '\0') == R"({"v":1})");
    for (const auto& [payload, cause] :
         SqlCases{{"", "it is empty"},
                  {"{\"f\":212", "it ends early"},
                  {"{\"f\":212,\"h\":nan}", "it has an error at byte 15"},
                  {"{\"u\":\"\xB0\"}", "it is not UTF-8"}}) {
        CHECK(rows_of(alarm, payload) == "sql: the payload is not JSON: " + cause);
        CHECK(mentions(rows_of(alarm + " AND data->>'error' IS NULL", payload), cause));
        CHECK(mentions(rows_of(alarm + " OR f IS NOT NULL OR qos = 1", payload), cause));
        for (const char* test : {"json_valid(payload)", "data IS NOT NULL", "message.data NOTNULL",
                                 "data->>'f' IS NOT NULL", "f NOT NULL"})
            CHECK(rows_of(alarm + " AND " + test, payload).empty());
        CHECK(rows_of("SELECT qos FROM message WHERE data IS NULL", payload) == R"({"qos":1})");
    }
    CHECK(rows_of(alarm, R"({"f":"212,5"})") == "sql: number: the value is not a number");
    CHECK(rows_of(alarm + " AND number(f) IS NOT NULL", R"({"f":"212,5"})").empty());
    for (const std::string value :
         {"round('21,5')", "floor('21,5')", "number('ovf')",
          "json_array(number('x') IS NULL, number('21,5'))", "sum('5 kg')",
          "unixepoch('10.01.2023')", "datetime(86400)", "datetime(1700000000000, 'unixepoch')",
          "printf('%d', 1.5)", "date(1700000000, 'julianday')", "date('2023-01-10 10:00 PST')",
          "date('2023-02-31')"})
        CHECK(mentions(rows_of("SELECT " + value + " AS v"), "the value is not a"));
}

TEST_CASE("Arithmetic and CAST read a device's text as number() does") {
    const std::string marked =
        "\xEF\xBB\xBF"
        "212";
    for (const std::string value :
         {"payload * 1", "CAST(payload AS INTEGER)", "0 + (message.payload)", "-(-payload)",
          "json_array(payload)->>-1 - 0", "CASE WHEN(payload) + 0 > 0 THEN payload / 1 END"}) {
        CAPTURE(value);
        const std::string statement = "SELECT " + value + " AS v FROM message";
        CHECK(rows_of(statement, marked) == R"({"v":212})");
        CHECK(rows_of(statement, "212,5") == "sql: number: the value is not a number");
        CHECK(rows_of(statement, "n/a") == R"({"v":null})");
    }
    for (const std::string test : {"number(payload)", "round(payload)"})
        CHECK(rows_of("SELECT qos FROM message WHERE " + test + " IS NOT NULL", "x").empty());
    CHECK(rows_of("SELECT coalesce(number(payload), -1) AS v, payload || 1 + 1 AS w FROM message",
                  "x") == R"({"v":-1,"w":1})");
    CHECK(rows_of("SELECT payload + 1 AS v FROM message WHERE number(payload) IS NULL", "x") ==
          R"({"v":null})");
}

TEST_CASE("Wherever SQL needs a truth value, it reads a device's boolean") {
    for (const std::string value :
         {"boolean(payload)", "iif(payload, 1, 0)", "CASE WHEN payload THEN 1 ELSE 0 END",
          "NOT NOT payload", "payload AND 1", "0 OR (message.payload)", "payload IS TRUE",
          "payload IS NOT FALSE", "payload = TRUE", "payload != false", "CAST(payload AS BOOLEAN)",
          "1 BETWEEN 0 AND 2 AND upper(payload) || ''", "1 = NOT NOT (SELECT payload)",
          "CASE 1 WHEN 1 THEN payload END AND 1", "json_object('a', payload)->'a' AND 1",
          "(SELECT count(*) FROM json_each('1') JOIN json_each('2') ON payload)",
          "EXISTS (SELECT payload AS p FROM json_each('1') GROUP BY 1 HAVING p)",
          "(SELECT count(*) FILTER (WHERE payload) FROM json_each('1') WHERE key IS NULL)"}) {
        CAPTURE(value);
        const std::string statement = "SELECT " + value + " AS v FROM message";
        CHECK(SqlStatement::compile(statement)->warnings().empty());
        for (const char* on : {"ON", "TRUE", "y", "1"})
            CHECK(rows_of(statement, on) == R"({"v":1})");
        for (const char* off : {"off", "False", "0.0"})
            CHECK(rows_of(statement, off) == R"({"v":0})");
    }
    const std::string select = "SELECT qos FROM message WHERE ";
    CHECK(rows_of(select + "payload", "-2.5") == R"({"qos":1})");
    CHECK(rows_of(select + "NOT payload", "n/a").empty());
    CHECK(rows_of(select + "payload", "open") == "sql: boolean: the value is not a boolean");
    CHECK(rows_of(select + "boolean(payload)", "2") == "sql: boolean: the value is not a boolean");
    CHECK(rows_of(select + "payload AND boolean(payload) IS NOT NULL", "open").empty());
    CHECK(rows_of(select + "boolean(payload, 'if')").starts_with("refused: "));
}

TEST_CASE("An operand that is no truth value keeps its text") {
    for (const std::string condition :
         {"payload BETWEEN 'a' AND payload AND 1", "1 AND payload NOT IN ('a')", "payload != FALSE",
          "payload IS NOT 'a' AND payload NOT LIKE 'a'", "CASE payload WHEN payload THEN 1 END",
          "NOT payload IS NULL", "payload IS DISTINCT FROM topic AND 1", "x'00' != payload",
          "payload COLLATE nocase = 'OPEN' OR payload ISNULL", "(payload, 1) = (payload, 1)",
          "'p' BETWEEN CASE WHEN 1 AND 1 THEN 'a' END AND topic"}) {
        CAPTURE(condition);
        const std::string statement = "SELECT qos FROM message WHERE " + condition;
        CHECK(SqlStatement::compile(statement)->warnings().empty());
        CHECK(rows_of(statement, "open") == R"({"qos":1})");
    }
}

TEST_CASE("Bit operators read a device's text as arithmetic does") {
    for (const std::string value :
         {"payload & 4", "(0 | payload) - 16", "(payload >> 2) - 1", "(payload << 1) / 10",
          "coalesce(payload, 0) & 4", "4 & upper(payload)", "CASE WHEN 1 THEN payload END & 4",
          "25 + ~payload", "(SELECT word & 4 FROM (SELECT payload AS word))"}) {
        CAPTURE(value);
        const std::string statement = "SELECT " + value + " AS v FROM message";
        for (const char* twenty : {"16#0014", "2#0001_0100", "2e1"})
            CHECK(rows_of(statement, twenty) == R"({"v":4})");
        CHECK(rows_of(statement, "0x14") == "sql: number: the value is not a number");
    }
}

TEST_CASE("The readers make no statement too deep to be accepted") {
    for (const std::string call : {"sqrt(0+", "abs(", "abs(min(1,"}) {
        const std::size_t depth = call == "abs(min(1," ? 8 : 13;
        const std::string value =
            repeated(call, depth) + "1" + repeated(call == "abs(min(1," ? "))" : ")", depth);
        CHECK(rows_of("SELECT " + value + " = 1 AS v") == R"({"v":1})");
    }
}

TEST_CASE("A test for null among the results hides no unreadable payload") {
    CHECK(mentions(rows_of("SELECT data->>'err' IS NOT NULL AS failed FROM message WHERE "
                           "number(data->>'f') > 176",
                           R"({"f":212,"h":nan})"),
                   "not JSON"));
}

TEST_CASE("The zeros of a binary payload are not the end of a text") {
    const std::string statement =
        "SELECT unpack(payload, 0, 'int16be') AS v FROM message WHERE payload != ''";
    CHECK(rows_of(statement, std::string(2, '\0')) == R"({"v":0})");
    CHECK(rows_of(statement + " AND payload REGEXP '^\\x01.'", std::string("\x01\0", 2)) ==
          R"({"v":256})");
}

TEST_CASE("SQL reads numbers, times and paths as devices and people write them") {
    check_values({
        {"number('00204.7512')", "204.7512"},
        {"lower(trim(CAST(x'204f4e00' AS TEXT))) || floor(CAST(x'3700' AS TEXT))", R"("on7")"},
        {"date(to_time('x', 's')) IS NULL AND abs('x') IS NULL", "1"},
        {"json_array(abs('-5') / 2, abs(-5) / 2, abs(-0.5), abs(NULL))", "[2.5,2,0.5,null]"},
        {"number('21,5', 'comma')", "21.5"},
        {"'[12123760812345678901]'->>0", "12123760812345678901"},
        {"unpack(x'ffffffffffffffff', 0, 'uint64be')", "18446744073709551615"},
        {"data->>'a[2].x'", R"("y")"},
        {"data->>'o.k'", "0.30000000000000004"},
        {"unixepoch('2023-01-10T22:55:31+0100')", "1673387731"},
        {"unixepoch(datetime(/* , */ '20230110T215531Z' -- )\n), '+1 second')", "1673387732"},
        {"datetime(1673387731000) || date(2459955.0)", R"("2023-01-10 21:55:312023-01-10")"},
        {"datetime(0, 'unixepoch') || strftime(' %H', '08:15')", R"("1970-01-01 00:00:00 08")"},
        {"datetime(to_time('10.01.2023 10 PST', '%d.%m.%Y %H %z'))", R"("2023-01-10 18:00:00")"},
        {"to_time((638089845310000000 - 621355968000000000) / 10, 'us')",
         R"("2023-01-10T21:55:31.000000Z")"},
        {"date(to_time('10.01.2023', '%d.%m.%Y'))", R"("2023-01-10")"},
        {"json_array(received_ms(), unixepoch_ms(1700000000.25), unixepoch(NULL))",
         "[1700000000123,1700000000250,null]"},
        {"printf('%05.2f%%|%-3s|%04X|%d', 1.005, 'a', 255, '9007199254740993')",
         R"("01.01%|a  |00FF|9007199254740993")"},
        {"printf('%d', NULL)", "null"},
        {"(SELECT group_concat(value) || group_concat(key, '') FROM json_each('[\"\",null,0.5]'))",
         R"(",0.5012")"},
        {"(SELECT avg(value) FROM json_each('[1,\"n/a\",\"+3\"]'))", "2.0"},
    });
    for (const std::string call :
         {"printf('%999999999d', 1)", "printf('%*d', 1, 1)", "printf('%n', 1)", "printf(topic)",
          "printf('%d')", "datetime('now', 'localtime')", "to_time(1, '%d')"})
        CHECK(rows_of("SELECT " + call + " AS v FROM message").starts_with("refused: "));
}

TEST_CASE("A statement that misleads gets a warning, and its correction none") {
    const std::string each =
        "SELECT number(r.value->>'v') AS value FROM message, json_each(data) AS r WHERE ";
    const std::string all = "SELECT payload FROM message ";
    for (const auto& [wrong, right] : SqlCases{
             {all + "-- hot WHERE qos > 0\n", all + "-- hot and dry\nWHERE qos > 0\n"},
             {"\n" + all + "\n-- hot where qos > 0\n", all + "\n-- WHERE qos > 0\n"},
             {each + "value > 100", each + "number(r.value->>'v') > 100 AND value->>'ok'"},
             {"SELECT data->>'s' AS payload FROM message WHERE payload = 'ON'",
              "SELECT data->>'s' AS payload FROM message WHERE json_valid(payload)"},
             {all + "WHERE payload > 30", all + "WHERE number(payload) > 30 AND payload + 0 < 40"},
             {all + "WHERE (-1.5 <= message.payload)", all + "WHERE length(payload) > 1"},
             {"SELECT datetime(payload) AS t FROM message",
              "SELECT datetime(payload) || 'Z' AS t FROM message WHERE datetime() IS NOT NULL"},
             {"SELECT json_array(strftime('%Y-%m-%dT%H:%M:%S')) AS t",
              "SELECT strftime('%Y-%m-%dT%H:%M:%SZ') AS t, unixepoch(datetime()) AS u"},
             {all + "WHERE level(2) IN (7, 8)", all + "WHERE level(2) IN ('7')"},
             {"SELECT data->'t' AS t FROM message WHERE t NOT BETWEEN 1 AND 2",
              all + "WHERE data->'a'->>0 = 1"},
             {all + "WHERE data->>'id' = 12123760812345678901",
              all + "WHERE data->>'id' = '12123760812345678901'"},
             {R"(SELECT '{"a":"' || topic || '"}' AS payload FROM message)",
              "SELECT json_object('a', topic) AS payload FROM message"}}) {
        CAPTURE(wrong);
        CHECK(SqlStatement::compile(wrong)->warnings().size() == 1);
        CHECK(SqlStatement::compile(right)->warnings().empty());
    }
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
        {"json_array(number('1e3'), number(' 7'), number('+007'), number(''), number('n/a'))",
         "[1000.0,7,7,null,null]"},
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
#ifdef QUORATE_SANITIZED
    const std::string memory = "limit of 1";  // A sanitizer can take the 100 ms to fill 16 MiB.
#else
    const std::string memory = "16 MiB of memory";
#endif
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
             {"SELECT x" + repeated(" + (x / x)", 300) +
                  " AS n FROM (SELECT payload AS x FROM message LIMIT 1), json_each('0')",
              std::string(kLargestInput, '1'), "so many operators"},
             {"SELECT key" + each, zeros(1001), "limit of 1,000 rows"},
             {"SELECT payload" + each, zeros(800), "rows are larger than the limit of 1 MiB"},
             {"SELECT payload || key AS n" + each + " ORDER BY 1",
              zeros(200) + repeated(" ", 200'000), memory},
             {"SELECT payload REGEXP 'a{1000}b' AS n FROM message", large, "regular expression"},
             {"SELECT json_set('[]', '$' || payload, 1) AS n FROM message", repeated("[0]", 80'000),
              "64 levels"},
             {"SELECT json(payload) AS n FROM message", "{a:1}", "malformed JSON"},
             {"SELECT payload AS n FROM message", "\xFF", "column n: JSON cannot hold a blob"},
             {"SELECT CAST(payload AS TEXT) AS n FROM message", "\xFF", "not UTF-8"},
             {"SELECT (data->>0) * 10 AS n FROM message", "[1e308]", "infinite"},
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
