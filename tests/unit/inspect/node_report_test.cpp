#include "broker/inspect/node_report.h"

#include <cstdio>
#include <fstream>
#include <string>

#include "broker/tracing/patterns.h"
#include "tests/unit/catch.h"

namespace quorate::broker {

TEST_CASE("A star stands for any characters, and an empty pattern for everything") {
    CHECK(fits("", "pump"));
    CHECK(fits("*", ""));
    CHECK(fits("pump*", "pump-7"));
    CHECK(fits("*-7", "pump-7-7"));
    CHECK(fits("p*p*7", "pump-7"));
    CHECK_FALSE(fits("pump", "pump-7"));
    CHECK_FALSE(fits("*8", "pump-7"));
    // Who tried every way to share out the stars would never come to an end.
    CHECK_FALSE(fits("*a*a*a*a*a*a*a*a*a*b", std::string(4096, 'a')));
}

TEST_CASE("The configuration is told without the user, path and query of a URL") {
    Config config;
    config.auth.jwt.keys = "https://reader:canary@keys.example/canary?canary";
    config.auth.hook.url = "https://hook.example/canary";
    config.admin.jwt.keys = "https://keys.example?canary";
    config.node.name = "n1";
    const std::string text = config_text(config);
    CHECK(text.find("canary") == std::string::npos);
    CHECK(text.find("https://(secret)@keys.example/(secret)") != std::string::npos);
    CHECK(text.find("node.name: \"n1\"") != std::string::npos);
}

TEST_CASE("The end of a long log begins with a whole line") {
    const std::string path = "node_report_test.log";
    {
        std::ofstream out(path);
        for (int i = 0; i < 40'000; ++i)
            out << "line " << i << "\n";
    }
    const std::string end = end_of_log(path);
    std::remove(path.c_str());
    CHECK(end.size() <= 256 << 10);
    CHECK(end.starts_with("line "));
    CHECK(end.ends_with("line 39999\n"));
    CHECK(end_of_log("absent.log").find("cannot be read") != std::string::npos);
}

}  // namespace quorate::broker
