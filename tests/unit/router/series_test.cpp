// Runs of QoS 0, and their series in the batches that loops read.
#include <functional>
#include <string>
#include <vector>

#include "cluster/exchange/traffic.h"
#include "cluster/stream/flat_run.h"
#include "tests/unit/catch.h"

namespace quorate::cluster {
namespace {

using Messages = std::vector<mqtt::Message>;

Messages burst(std::initializer_list<const char*> payloads, const std::string& topic = "t") {
    Messages all;
    for (const char* payload : payloads) {
        all.emplace_back().topic = topic;
        all.back().payload = payload;
    }
    return all;
}

std::string run_of(const Messages& messages) {
    RunWriter run;
    for (const mqtt::Message& message : messages)
        run.add(message.view());
    return std::string(run.bytes());
}

// In how many series they travel, and come out as they were.
int series_of(const Messages& messages) {
    const std::string run = run_of(messages);
    CHECK(is_run(run, false));
    CHECK(messages_in(run) == messages.size());
    int count = 0;
    Messages read;
    for_each_series(run, [&](const Series& series) {
        ++count;
        series.for_each([&](const mqtt::MessageView& message) { read.emplace_back(message); });
    });
    CHECK(read == messages);
    return count;
}

TEST_CASE("Messages are one series only if they differ in nothing but their payloads", "[R-2]") {
    CHECK(series_of(burst({"a", "", "ccc", ""})) == 1);
    const std::function<void(mqtt::Message&)> changes[] = {
        [](auto& one) { one.topic += 'u'; },
        [](auto& one) { one.forward += 'p'; },
        [](auto& one) { one.message_expiry_s = 0; },
        [](auto& one) { one.publisher = 7; },
        [](auto& one) { one.stamp = 7; },
        [](auto& one) { one.origin += 'o'; }};
    for (const auto& change : changes) {
        Messages messages = burst({"a", "b", "c", "d", "e"});
        change(messages[2]);
        CHECK(series_of(messages) == 3);
    }
}

TEST_CASE("Long topics form no series", "[R-9]") {
    CHECK(series_of(burst({"a", "b"}, std::string(257, 't'))) == 2);
}

TEST_CASE("A series that is cut short, or whose payload runs over its end, is no run") {
    std::string run = run_of(burst({"a", "b", "c"}));
    for (std::size_t size = 1; size < run.size(); ++size)
        CHECK_FALSE(is_run(run.substr(0, size), true));
    ++run[run.size() - 1 - sizeof(uint32_t)];
    CHECK_FALSE(is_run(run, true));
}

TEST_CASE("More payloads than any node puts together are no run", "[R-9]") {
    RunWriter run;
    while (run.bytes().size() < kRunBytes)
        run.add({});
    const std::string full(run.bytes());
    CHECK(is_run(full + full, false));
    CHECK_FALSE(is_run(full + full + full, false));
}

TEST_CASE("A loop may stop anywhere in a series, and goes on with the next message") {
    const std::string all = "abcdef";
    for (std::size_t step = 1; step <= all.size(); ++step) {
        PublishBatch batch;
        const auto add = [&batch](const Series& series) { batch.add(series); };
        for_each_series(run_of(burst({"a", "b", "c"})), add);
        batch.add(9, 0, burst({"d"})[0].view());
        for_each_series(run_of(burst({"e", "f"})), add);
        std::string read;
        const auto take = [&](Ticket ticket, uint8_t, const mqtt::MessageView& message) {
            CHECK(ticket == (message.payload == "d" ? 9 : 0));
            return read.append(message.payload).size() % step != 0;
        };
        while (!batch.read_on(take)) {
            CHECK(read.size() % step == 0);
            std::string left;
            batch.for_each([&](Ticket, uint8_t, const auto& message) { left += message.payload; });
            REQUIRE(read + left == all);
        }
        CHECK(read == all);
    }
}

}  // namespace
}  // namespace quorate::cluster
