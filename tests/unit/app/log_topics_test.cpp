#include "broker/frontend/log_topics.h"

#include <string>

#include "tests/unit/catch.h"

namespace quorate::broker {

TEST_CASE("The log's topics leave out what their own delivery would log") {
    const auto logger = Logger::open({.level = LogLevel::Debug, .file = "/dev/null"}).value();
    LogTopics topics;
    topics.follow(logger.get(), "n2");
    const Log log(*logger, "mqtt");
    log.debug({"test_debug", "per packet"});
    log.warn({"test_own", "dropped"}, {{"topic", "$SYS/broker/log/W"}});
    log.error({"test_error", "broken"}, {{"client", "a\nb"}});
    topics.follow(logger.get(), "n2");
    const LogTopics::Batch batch = topics.take();
    REQUIRE(batch.lines.size() == 1);
    CHECK(batch.lines[0].topic == "$SYS/broker/log/E");
    CHECK(batch.lines[0].payload.ends_with(
        R"(: broken client=a\u000ab event=test_error logged_by=n2)"));
    topics.follow(nullptr, {});
    log.error({"test_error", "broken"});
    CHECK(topics.take().lines.empty());
}

TEST_CASE("Lines that the log's topics have no room for are counted") {
    LogTopics topics;
    for (int i = 0; i < 1000; ++i)
        topics.add("N", std::string(1000, 'x'));
    const LogTopics::Batch batch = topics.take();
    CHECK(batch.lines.size() * 1000 <= LogTopics::kBytesMax + 1000);
    CHECK(batch.lines.size() + batch.dropped == 1000);
}

}  // namespace quorate::broker
