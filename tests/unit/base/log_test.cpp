#include "proto/base/log.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <thread>
#include <vector>

#include <unistd.h>

#include <nlohmann/json.hpp>

#include "proto/base/log_names.h"
#include "tests/unit/catch.h"

namespace quorate {
namespace {

// A log file of one test, removed at its end.
class LogFile {
  public:
    LogFile() {
        std::string name = (std::filesystem::temp_directory_path() / "quorate-log-XXXXXX").string();
        descriptor_ = ::mkstemp(name.data());
        path_ = name;
    }
    ~LogFile() {
        ::close(descriptor_);
        std::filesystem::remove(path_);
    }
    LogFile(const LogFile&) = delete;
    LogFile& operator=(const LogFile&) = delete;

    [[nodiscard]] std::unique_ptr<Logger> open(LogOptions options = {}) const {
        options.file = path_;
        Result<std::unique_ptr<Logger>> logger = Logger::open(options);
        REQUIRE(logger.ok());
        return std::move(logger).value();
    }
    [[nodiscard]] std::vector<std::string> lines() const {
        std::ifstream in(path_);
        std::vector<std::string> out;
        for (std::string line; std::getline(in, line);)
            out.push_back(line);
        return out;
    }
    [[nodiscard]] std::string path() const { return path_; }

  private:
    int descriptor_ = -1;
    std::string path_;
};

// The line without its timestamp.
std::string tail(const std::string& line) {
    return line.substr(std::min<size_t>(25, line.size()));
}

}  // namespace

TEST_CASE("a text line has time, level, component, message and fields", "[log]") {
    const LogFile file;
    const auto logger = file.open();
    Log(*logger, "net")
        .info({"test_listening", "listening"}, {{"url", "tcp://127.0.0.1:1883"},
                                                {"connections", 7},
                                                {"bytes", uint64_t{8}},
                                                {"ratio", 0.5},
                                                {"secure", false},
                                                {"note", "two words"}});
    logger->flush();
    const auto lines = file.lines();
    REQUIRE(lines.size() == 1);
    CHECK(tail(lines[0]) ==
          "info  net: listening url=tcp://127.0.0.1:1883 connections=7 bytes=8 ratio=0.5 "
          "secure=false note=\"two words\" event=test_listening");
    CHECK(lines[0].substr(10, 1) == "T");
    CHECK(lines[0].substr(23, 1) == "Z");
}

TEST_CASE("a line of client text can neither start a line nor reach a terminal", "[log]") {
    const LogFile file;
    const auto logger = file.open();
    Log(*logger, "net")
        .warn({"test_bad", "bad"}, {{"id", "a\nb\x1b[31m\x7f\"\\"},
                                    {"not_utf8", "\xff\xc0\x80\xed\xa0\x80"},
                                    {"c1", "\xc2\x9b"},
                                    {"bidi", "\xe2\x80\xae"},
                                    {"good", "\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80"}});
    logger->flush();
    const auto lines = file.lines();
    REQUIRE(lines.size() == 1);
    CHECK(tail(lines[0]) ==
          "warn  net: bad id=\"a\\u000ab\\u001b[31m\\u007f\\\"\\\\\" "
          "not_utf8=\\xff\\xc0\\x80\\xed\\xa0\\x80 c1=\\u009b bidi=\\u202e "
          "good=\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80 event=test_bad");
}

TEST_CASE("every JSON line parses, whatever a client put into it", "[log]") {
    const LogFile file;
    const auto logger = file.open({.format = LogFormat::Json});
    std::string all;
    for (int c = 0; c < 256; ++c)
        all += static_cast<char>(c);
    const Log log(*logger, "net");
    log.error({"test_bytes", "bytes"}, {{"id", all}, {"n", -1}, {"nan", 0.0 / std::stod("0")}});
    const std::string large(5000, '"');
    log.error({"test_large", "large"},
              {{"a", large}, {"b", large}, {"c", large}, {"d", large}, {"e", large}, {"f", large}});
    logger->flush();
    const auto lines = file.lines();
    REQUIRE(lines.size() == 2);
    const auto first = nlohmann::json::parse(lines[0]);
    CHECK(first["level"] == "error");
    CHECK(first["component"] == "net");
    CHECK(first["message"] == "bytes");
    CHECK(first["n"] == -1);
    CHECK(first["nan"].is_null());
    CHECK(first["id"].get<std::string>().find("\\xff") != std::string::npos);
    const auto second = nlohmann::json::parse(lines[1]);
    CHECK(second["cut"] == true);
    CHECK(lines[1].size() <= 8192 + 16);
}

TEST_CASE("the event ends a text line and precedes the message in JSON", "[log]") {
    const LogLine line{LogLevel::Warn, "auth", "fetch failed", {{"tries", 3}}, "jwks_fetch_failed"};
    CHECK(tail(format_line(line, LogFormat::Text)) ==
          "warn  auth: fetch failed tries=3 event=jwks_fetch_failed");
    CHECK(format_line(line, LogFormat::Json)
              .ends_with(
                  R"("auth","event":"jwks_fetch_failed","message":"fetch failed","tries":3})"));
}

TEST_CASE("numbers of nodes, groups and shards are followed by their names", "[log]") {
    LogNames names;
    names.set_node(NodeId(4), "n2");
    names.set_group_namer([](GroupId group) { return "g" + std::to_string(group.value()); });
    const auto text = [&](std::initializer_list<LogField> fields, LogFormat format) {
        return format_line({LogLevel::Info, "raft", "x", fields, "x", &names}, format);
    };
    CHECK(tail(text({{"group", 58U}, {"to_node", 4U}, {"shard", 3U}}, LogFormat::Text)) ==
          "info  raft: x group=58 group_name=g58 to_node=4 to_node_name=n2 shard=3 "
          "shard_name=shard-3 event=x");
    CHECK(text({{"node", 4U}}, LogFormat::Json).ends_with(R"("node":4,"node_name":"n2"})"));
    // An unknown node, a shared subscription group, a count, and a line with its own name.
    CHECK(tail(text({{"node", 5U}, {"group", "workers"}, {"nodes", 4U}}, LogFormat::Text)) ==
          "info  raft: x node=5 group=workers nodes=4 event=x");
    CHECK(text({{"node", 4U}, {"node_name", ""}}, LogFormat::Json)
              .ends_with(R"("node":4,"node_name":""})"));
}

TEST_CASE("the event survives when a line is cut", "[log]") {
    const std::string large(5000, '\n');
    const LogLine line{LogLevel::Info,
                       "net",
                       "large",
                       {{"a", large},
                        {"b", large},
                        {"c", large},
                        {"d", large},
                        {"e", large},
                        {"f", large},
                        {"g", large},
                        {"h", large},
                        {"i", large}},
                       "test_large"};
    const std::string text = format_line(line, LogFormat::Text);
    CHECK(text.size() == 8192);
    CHECK(text.ends_with("... event=test_large"));
    const auto json = nlohmann::json::parse(format_line(line, LogFormat::Json));
    CHECK(json["cut"] == true);
    CHECK(json["event"] == "test_large");
}

TEST_CASE("a level below the limit is not written, and the limit may change", "[log]") {
    const LogFile file;
    const auto logger = file.open();
    const Log log(*logger, "net");
    log.debug({"test_one", "one"});
    logger->set_level(LogLevel::Debug);
    CHECK(log.debug_enabled());
    log.debug({"test_two", "two"});
    logger->set_level(LogLevel::Error);
    log.warn({"test_three", "three"});
    logger->flush();
    const auto lines = file.lines();
    REQUIRE(lines.size() == 1);
    CHECK(tail(lines[0]) == "debug net: two event=test_two");
    CHECK(logger->lines(LogLevel::Debug) == 1);
    CHECK(logger->lines(LogLevel::Warn) == 0);
}

TEST_CASE("one cause gets its lines a second, the rest is counted and told", "[log]") {
    const LogFile file;
    const auto logger = file.open({.lines_per_second = 5});
    const Log log(*logger, "net");
    // A second may end in between, so a little more than five may pass, but never thousands.
    for (int i = 0; i < 3000; ++i)
        log.warn({"test_flood", "flood"}, {{"i", i}});
    log.warn({"test_another_cause", "another cause"});
    logger->flush();
    const uint64_t held_back = logger->suppressed_lines();
    CHECK(held_back >= 2900);
    const auto lines = file.lines();
    CHECK(lines.size() <= 100);
    CHECK(tail(lines.back()) == "warn  net: another cause event=test_another_cause");

    // The rest is told once the second is over, even if the cause stays silent.
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(10);
    bool told = false;
    while (!told && std::chrono::steady_clock::now() < deadline) {
        logger->report_suppressed();
        logger->flush();
        const auto now = file.lines();
        told = std::ranges::any_of(now, [](const std::string& line) {
            return line.find("lines suppressed cause=flood lines=") != std::string::npos &&
                   line.ends_with(" event=log_lines_suppressed");
        });
        std::this_thread::yield();
    }
    CHECK(told);
}

TEST_CASE("records behind a stalled output are counted aloud, and displace no line", "[log]") {
    std::array<int, 2> ends{};
    REQUIRE(::pipe(ends.data()) == 0);
    auto logger =
        Logger::open({.level = LogLevel::Warn, .file = "/dev/fd/" + std::to_string(ends[1])})
            .value();
    ::close(ends[1]);
    const Log log(*logger, "test");
    constexpr uint64_t kRecords = 20'000;
    for (uint64_t i = 0; i < kRecords; ++i)
        log.record({"test_record", "record"}, {{"i", i}});
    log.warn({"test_warning", "warning"});
    const uint64_t suppressed = logger->suppressed_lines();
    CHECK(suppressed > 0);
    CHECK(logger->lines(LogLevel::Info) + suppressed == kRecords);
    logger->report_suppressed();
    CHECK(logger->lost_lines() == 0);
    std::string written;
    std::thread reader([&] {
        std::array<char, 4096> bytes{};
        for (ssize_t got = 0; (got = ::read(ends[0], bytes.data(), bytes.size())) > 0;)
            written.append(bytes.data(), static_cast<std::size_t>(got));
    });
    logger.reset();
    reader.join();
    ::close(ends[0]);
    CHECK(written.find("event=test_warning") != std::string::npos);
    CHECK(written.find("cause=record lines=" + std::to_string(suppressed)) != std::string::npos);
}

TEST_CASE("lines of several threads stay whole and in their order", "[log]") {
    const LogFile file;
    const auto logger = file.open({.lines_per_second = 0});
    constexpr int kLines = 500;
    std::vector<std::thread> threads;
    for (int t = 0; t < 4; ++t) {
        threads.emplace_back([&, t] {
            for (int i = 0; i < kLines; ++i) {
                Log(*logger, "test").info({"test_line", "line"}, {{"thread", t}, {"i", i}});
            }
        });
    }
    for (std::thread& thread : threads)
        thread.join();
    logger->flush();
    std::vector<int> next(4, 0);
    const auto lines = file.lines();
    for (const std::string& line : lines) {
        int thread = -1;
        int i = -1;
        REQUIRE(std::sscanf(tail(line).c_str(), "info  test: line thread=%d i=%d", &thread, &i) ==
                2);
        CHECK(i >= next[static_cast<size_t>(thread)]);
        next[static_cast<size_t>(thread)] = i + 1;
    }
    CHECK(lines.size() + logger->lost_lines() == 4 * kLines);
}

TEST_CASE("after reopen lines go to a new file under the old name", "[log]") {
    const LogFile file;
    const auto logger = file.open();
    const Log log(*logger, "net");
    log.info({"test_old", "old"});
    logger->flush();
    const std::string rotated = file.path() + ".1";
    std::filesystem::rename(file.path(), rotated);
    logger->reopen();
    log.info({"test_new", "new"});
    logger->flush();
    CHECK(tail(file.lines().at(0)) == "info  net: new event=test_new");
    std::filesystem::remove(rotated);
}

TEST_CASE("a log file that cannot be opened is an error", "[log]") {
    const auto logger = Logger::open({.file = "/nonexistent/quorate.log"});
    REQUIRE_FALSE(logger.ok());
    CHECK(logger.error().code == ErrorCode::Io);
}

}  // namespace quorate
