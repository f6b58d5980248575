#include "proto/base/url_text.h"

#include "tests/unit/catch.h"

namespace quorate {

TEST_CASE("A URL is shown with its scheme, host and port alone") {
    CHECK(shown_url("https://h:8/a/b?c=d") == "https://h:8/...");
    CHECK(shown_url("https://h?c=d") == "https://h/...");
    CHECK(shown_url("https://h#f") == "https://h/...");
    CHECK(shown_url("https://u:p@[::1]:8/a b") == "https://...@[::1]:8/...");
    CHECK(shown_url("https://u:pass/word@h/a") == "https://u/...");
    CHECK(shown_url("https://h/a", "X") == "https://h/X");
    for (const char* same : {"", "/etc/keys", "https://h", "http://h/", "ws://h:1/mqtt"})
        CHECK(shown_url(same) == same);
}

TEST_CASE("What may be a mistyped URL is shown with its first part alone") {
    CHECK(shown_file_or_url("h:8/a?k=1") == "h:8/...");
    CHECK(shown_file_or_url("h?k=1") == "h/...");
    CHECK(shown_file_or_url("http:/h/a") == "http:/...");
    CHECK(shown_file_or_url("//h/a") == "//h/...");
    CHECK(shown_file_or_url("u:pass/word@h/a") == "u/...");
    for (const char* same : {"", "//", "keys.json", "./a/keys", "../keys", "/etc/keys"})
        CHECK(shown_file_or_url(same) == same);
}

TEST_CASE("The URLs within a text lose their paths, and the rest stays") {
    CHECK(without_url_paths("HTTPS://a/k (redirected to http://b:1/k?x): refused") ==
          "HTTPS://a/... (redirected to http://b:1/...): refused");
    CHECK(without_url_paths(R"({"url":"opc.tcp://plc/k","n":1})") ==
          R"({"url":"opc.tcp://plc/...","n":1})");
    for (const char* same : {"://", "http://", "an http:// or https:// URL", "unix:///run/a.sock",
                             "spiffe://plant/pump", "[http://[::1]]", "https://h/..."})
        CHECK(without_url_paths(same) == same);
}

}  // namespace quorate
