#include "broker/console/http.h"

#include <string>

#include "broker/console/json_text.h"
#include "tests/unit/catch.h"

namespace quorate::broker::console {
namespace {

int refusal_of(const std::string& bytes) {
    RequestReader reader;
    REQUIRE(reader.append(bytes));
    const RequestReader::Next next = reader.next();
    const auto* failure = std::get_if<Failure>(&next);
    return failure != nullptr ? failure->status() : 0;
}

TEST_CASE("requests are read however their bytes are split", "[console]") {
    const std::string bytes =
        "POST /session HTTP/1.1\r\nhost: a:1\r\nx-csrf-token: c\r\nContent-Length: 2\r\n\r\n{}"
        "GET / HTTP/1.1\r\nConnection: close\r\n\r\n";
    for (const std::size_t step : {std::size_t{1}, std::size_t{7}, bytes.size()}) {
        RequestReader reader;
        std::vector<Request> requests;
        for (std::size_t at = 0; at < bytes.size(); at += step) {
            REQUIRE(reader.append(bytes.substr(at, step)));
            for (auto next = reader.next(); next.index() != 0; next = reader.next())
                requests.push_back(std::get<Request>(next));
        }
        REQUIRE(requests.size() == 2);
        CHECK(requests[0].host == "a:1");
        CHECK(requests[0].csrf == "c");
        CHECK(requests[0].body == "{}");
        CHECK(requests[0].keep_alive);
        CHECK(requests[1].method == "GET");
        CHECK_FALSE(requests[1].keep_alive);
        CHECK_FALSE(reader.begun());
    }
}

TEST_CASE("ambiguous and oversized requests are refused", "[console]") {
    const std::string post = "POST / HTTP/1.1\r\n";
    CHECK(refusal_of("hello\r\n\r\n") == 400);
    CHECK(refusal_of("\x16\x03\x01") == 400);
    CHECK(refusal_of("GET / HTTP/1.0\r\n\r\n") == 505);
    CHECK(refusal_of(post + "Host: a\r\nHost: b\r\n\r\n") == 400);
    CHECK(refusal_of(post + "Content-Length: 1\r\nContent-Length: 2\r\n\r\n") == 400);
    CHECK(refusal_of(post + "Transfer-Encoding: chunked\r\n\r\n") == 411);
    CHECK(refusal_of(post + "Content-Length: 524288\r\n\r\n") == 0);
    CHECK(refusal_of(post + "Content-Length: 524289\r\n\r\n") == 413);
    CHECK(refusal_of(post + "A: " + std::string(kHeaderBytesMax, 'a')) == 431);
}

TEST_CASE("unread input is bounded", "[console]") {
    RequestReader reader;
    CHECK(reader.append(std::string(kHeaderBytesMax + kBodyBytesMax + 1, 'a')));
    CHECK_FALSE(reader.append("a"));
}

TEST_CASE("JSON that is no small object is refused without being quoted", "[console]") {
    const std::string deep =
        R"({"a":)" + std::string(100'000, '[') + std::string(100'000, ']') + "}";
    CHECK(read_json_object(deep).error().message == "the JSON is nested deeper than 16 levels");
    CHECK(read_json_object(R"({"a": secret})").error().message ==
          "malformed JSON at byte 7 of the body");
    CHECK_FALSE(read_json_object("[]").ok());
    CHECK_FALSE(read_json_object(R"({"a": 1e999})").ok());
}

TEST_CASE("a failure is JSON whatever its message", "[console]") {
    CHECK(failure_json({Code::NotFound, "\"\n\xff"}) ==
          "{\"code\":\"NOT_FOUND\",\"message\":\"\\\"\\n\xef\xbf\xbd\"}");
}

}  // namespace
}  // namespace quorate::broker::console
