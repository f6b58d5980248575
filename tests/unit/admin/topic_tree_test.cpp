#include <map>
#include <random>
#include <set>
#include <string>
#include <vector>

#include <quorate/v1/inspect.pb.h>

#include "broker/admin/tree/level.h"
#include "broker/admin/tree/live_topics.h"
#include "broker/tracing/topic_tail.h"
#include "tests/unit/catch.h"
#include "tests/unit/sparkplug_payload/wire.h"

namespace quorate::broker {
namespace {

namespace spb = sparkplug::wire;

struct SortedTopics {
    std::set<std::string, std::less<>> topics;
    std::size_t seeks = 0;

    LevelWalk::Seek seek() {
        return [this](std::string_view from) -> std::pair<std::string_view, uint32_t> {
            ++seeks;
            const auto at = topics.lower_bound(from);
            if (at == topics.end()) return {};
            return {*at, 1};
        };
    }
};

// Each name with whether it has children and whether it is a topic.
using LevelNames = std::vector<std::pair<std::string, std::pair<bool, bool>>>;

LevelNames in_pages(std::vector<SortedTopics>& shards, const std::string& prefix,
                    std::size_t limit) {
    LevelNames out;
    for (std::optional<std::string> after;; after = out.back().first) {
        LevelPage page(limit);
        for (SortedTopics& shard : shards) {
            LevelWalk walk(shard.seek(), prefix, after);
            while (const auto child = walk.next()) {
                if (!page.add(child->name, {child->has_children, child->bytes, 0})) break;
            }
        }
        for (const auto& [name, entry] : page.entries())
            out.push_back({name, {entry.has_children, entry.retained_bytes > 0}});
        if (!page.more()) return out;
    }
}

TEST_CASE("pages of a level have each name once and in order", "[tree]") {
    std::mt19937 random(1);  // NOLINT: the same cases each time
    const std::string letters = "//a-$0\xC3";
    for (std::size_t round = 0; round < 500; ++round) {
        const std::string prefix = std::vector<std::string>{"", "/", "a/"}[round % 3];
        std::vector<SortedTopics> shards(1 + round % 4);
        std::map<std::string, std::pair<bool, bool>> expected;
        for (auto count = random() % 60; count > 0; --count) {
            std::string topic;
            for (auto size = 1 + random() % 6; size > 0; --size)
                topic += letters[random() % letters.size()];
            shards[random() % shards.size()].topics.insert(topic);
            if (!topic.starts_with(prefix)) continue;
            const std::size_t slash = topic.find('/', prefix.size());
            auto& [children, itself] = expected[topic.substr(0, slash).substr(prefix.size())];
            (slash == std::string::npos ? itself : children) = true;
        }
        REQUIRE(in_pages(shards, prefix, 1 + round % 5) ==
                LevelNames(expected.begin(), expected.end()));
    }
}

TEST_CASE("a page takes a few seeks for each name, however many topics there are", "[tree]") {
    SortedTopics shard{{"a/x"}};
    for (int at = 0; at < 10'000; ++at) {
        shard.topics.insert("a-" + std::to_string(at));
        shard.topics.insert("a-0/" + std::to_string(at));
    }
    LevelWalk walk(shard.seek(), "", std::nullopt);
    for (const char* name : {"a", "a-0", "a-1", "a-10"})
        CHECK(walk.next()->name == name);
    CHECK(shard.seeks <= 16);

    SortedTopics dashes{{std::string(60'000, '-'), "z"}};
    CHECK(LevelWalk(dashes.seek(), "", std::nullopt).next()->name.size() == 60'000);
    CHECK(dashes.seeks <= 4);
}

TEST_CASE("a page ends where one of its sets has stopped telling", "[tree]") {
    LevelPage page(10);
    CHECK((page.add("c", {}) && page.add("a", {}) && page.add("b", {})));
    page.end_at("b");
    CHECK_FALSE(page.add("bb", {}));
    CHECK((page.more() && page.entries().size() == 2));
}

struct WatchRig {
    explicit WatchRig(const std::string& prefix, bool exact = false, bool may_sample = false)
        : tail(prefix, exact, may_sample) {}

    void publish(const std::string& topic, const std::string& payload) {
        mqtt::MessageView message;
        message.topic = topic;
        message.payload = payload;
        if (TopicTail::may_want(tail.wanted(), topic)) tail.add(message);
    }
    // The metrics of the changed topics, as "TOPIC NAME=VALUE ...;".
    std::string poll() {
        v1::TopicTailPart part;
        tail.take(part);
        for (const v1::TopicMessage& message : part.messages())
            live.add(message);
        reply.Clear();
        reply.set_dropped(part.dropped());
        reply.set_sampled(part.sampled());
        while (live.take_changes(reply)) {
        }
        std::string out;
        for (const v1::TopicEntry& entry : reply.entries()) {
            out += entry.topic();
            for (const v1::SparkplugMetric& metric : entry.live().metrics())
                out += " " + metric.name() + "=" + metric.value();
            out += ";";
        }
        return out;
    }

    TopicTail tail;
    LiveTopics live;
    v1::TopicWatchReply reply;
};

std::string alias_of(const std::string& name, uint64_t alias) {
    return spb::metric(spb::named(name) + spb::aliased(alias));
}

std::string reading(uint64_t alias, uint64_t value, const std::string& more = "") {
    return spb::metric(spb::aliased(alias) + spb::integer(value) + more);
}

TEST_CASE("live metrics add up until a birth gives their aliases new meanings", "[tree]") {
    const std::string birth = "spBv1.0/g/NBIRTH/e";
    const std::string data = "spBv1.0/g/NDATA/e";
    WatchRig rig("spBv1.0/g/NDATA");
    rig.publish(birth, alias_of("a", 1) + alias_of("b", 2));
    rig.publish(data, reading(1, 10) + reading(2, 20));
    rig.publish(data, reading(1, 11) + reading(2, 5, spb::number(5, 1)));  // historical
    CHECK(rig.poll() == data + " a=11 b=20;");
    CHECK(rig.poll().empty());
    rig.publish(birth, alias_of("b", 1));
    rig.publish(data, reading(1, 21));
    CHECK(rig.poll() == data + " b=21;");

    // A birth that found no room leaves the aliases unknown.
    rig.publish(data, spb::bytes(5, std::string(TopicTail::kBytesMax, 'x')));
    rig.publish(birth, alias_of("c", 1));
    rig.poll();
    CHECK(rig.reply.dropped() == 1);
    rig.publish(data, reading(1, 30));
    CHECK(rig.poll() == data + " =30;");
}

TEST_CASE("a message that a birth at another node has overtaken is left out", "[tree]") {
    WatchRig rig("");
    const auto add = [&rig](const char* topic, const std::string& payload, uint64_t at_us) {
        v1::TopicMessage message;
        message.set_topic(topic);
        message.set_payload(payload);
        message.set_bytes(payload.size());
        message.set_at_us(at_us);
        rig.live.add(message);
    };
    add("spBv1.0/g/NBIRTH/e", alias_of("a", 1) + alias_of("b", 2), 20);
    add("spBv1.0/g/NDATA/e", reading(1, 7), 21);
    add("spBv1.0/g/NBIRTH/e", alias_of("old", 2), 18);
    add("spBv1.0/g/NDATA/e", reading(2, 8), 19);
    CHECK(rig.poll() == "spBv1.0/g/NBIRTH/e a= b=;spBv1.0/g/NDATA/e a=7;");
}

TEST_CASE("a watch keeps the last message of a bounded number of topics", "[tree]") {
    WatchRig rig("a");
    rig.publish("ab", "outside");
    for (int at = 0; at < 5000; ++at)
        rig.publish("a", std::to_string(at) + std::string(1000, 'x'));
    CHECK(rig.poll() == "a;");
    const v1::TopicValue value = rig.reply.entries(0).live();
    CHECK((value.messages() == 5000 && value.bytes() == 1004 && value.text().starts_with("4999")));
    CHECK(value.preview().size() == kPreviewBytes);
    uint64_t dropped = 0;
    for (std::size_t at = 1; at <= LiveTopics::kTopicsMax; ++at) {
        rig.publish("a/" + std::to_string(at), "x");
        if (at % 1000 != 0) continue;
        rig.poll();
        dropped += rig.reply.dropped();
    }
    CHECK(dropped == 1);
}

TEST_CASE("an exact watch has one topic with a long preview", "[tree]") {
    WatchRig rig("a/", true);
    for (const char* topic : {"a", "a/", "a/b", "a//"})
        rig.publish(topic, std::string(TopicTail::kExactPreviewBytes + 1, 'x'));
    REQUIRE(rig.poll() == "a/;");
    CHECK(rig.reply.entries(0).live().text().size() == TopicTail::kExactPreviewBytes);
}

TEST_CASE("a watch that may sample skips messages under load, but no birth", "[tree]") {
    WatchRig rig("", false, true);
    for (int at = 0; at < 200'000; ++at)
        rig.publish("a", "1");
    CHECK(!TopicTail::may_want(rig.tail.wanted(), "a"));
    rig.publish("b", "1");
    rig.publish("spBv1.0/g/NBIRTH/e", alias_of("m", 1));
    CHECK(rig.poll() == "a;spBv1.0/g/NBIRTH/e m=;");
    CHECK(rig.reply.sampled());
    rig.publish("spBv1.0/g/NDATA/e", reading(1, 7));
    CHECK(rig.poll() == "spBv1.0/g/NDATA/e m=7;");
    CHECK(!rig.reply.sampled());
}

}  // namespace
}  // namespace quorate::broker
