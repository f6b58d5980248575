#include <algorithm>
#include <iterator>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "broker/admin/tree/search.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

using SearchedSet = std::set<std::string, std::less<>>;

LevelWalk::Seek seek_in(const SearchedSet& topics, std::size_t& seeks) {
    return [&topics, &seeks](std::string_view from) -> std::pair<std::string_view, uint32_t> {
        ++seeks;
        const auto at = topics.lower_bound(from);
        if (at == topics.end()) return {};
        return {*at, 1};
    };
}

bool search_finds(std::string_view text, std::string_view topic) {
    auto pattern = TopicSearchPattern::parse(text);
    REQUIRE(pattern.ok());
    return pattern->matches(topic) && topic.starts_with(pattern->prefix());
}

// Each shard gets one slice a page, as on a node that is out of time.
std::vector<std::string> search_all_pages(const std::vector<SearchedSet>& shards,
                                          TopicSearchPattern pattern, std::size_t limit) {
    std::vector<std::string> out;
    std::size_t seeks = 0;
    for (std::optional<std::string> after = ""; after;) {
        TopicSearchPage page(limit);
        for (const SearchedSet& shard : shards) {
            if (const auto reached = scan_slice(seek_in(shard, seeks), 0, *after, pattern, page))
                page.end_at(*reached);
        }
        REQUIRE(page.entries().size() <= limit);
        REQUIRE((!page.end() || *page.end() > *after));
        for (const auto& [topic, entry] : page.entries())
            out.push_back(topic);
        after = page.end();
    }
    return out;
}

TEST_CASE("topic search: a text matches a part of the topic in any case") {
    CHECK(search_finds("", "a"));
    CHECK(search_finds("oVEN/t", "plant/Oven/Temp"));
    CHECK(search_finds("cert", "$sparkplug/certificates/x"));
    CHECK(search_finds("KÜHL", "halle/kühlung"));
    CHECK(search_finds("ΟΔΟΣ", "οδος/1"));
    CHECK(search_finds("😀", "a😀b"));
    CHECK_FALSE(search_finds("ü", "ö"));
    CHECK_FALSE(search_finds("a*c", "abc"));
    CHECK_FALSE(search_finds("[", "{"));
}

TEST_CASE("topic search: a text with a wildcard is a topic filter") {
    CHECK(search_finds("a/#", "a"));
    CHECK(search_finds("a/+/c", "a//c"));
    CHECK(search_finds("/+", "/a"));
    CHECK_FALSE(search_finds("A/#", "a/b"));
    CHECK_FALSE(search_finds("#", "$SYS/x"));
    for (const std::string& text :
         {std::string("c++"), std::string("#/a"), std::string("a\0b", 3), std::string("\xff")})
        CHECK_FALSE(TopicSearchPattern::parse(text).ok());
}

TEST_CASE("topic search: pages have every match once and in order, also when they end early") {
    std::mt19937 random(7);  // NOLINT(cert-msc*): the same topics in each run
    std::vector<SearchedSet> shards(3);
    SearchedSet all;
    for (int count = 0; count < 12'000; ++count) {
        const std::string topic =
            "t/" + std::to_string(random() % 30) + "/" + std::to_string(count);
        shards[random() % shards.size()].insert(topic);
        all.insert(topic);
    }
    for (const char* text : {"", "777", "nothing", "t/2/#", "+/+/11999"}) {
        TopicSearchPattern pattern = *TopicSearchPattern::parse(text);
        std::vector<std::string> expected;
        std::ranges::copy_if(all, std::back_inserter(expected),
                             [&](const std::string& topic) { return pattern.matches(topic); });
        CHECK(search_all_pages(shards, pattern, 7) == expected);
        CHECK(search_all_pages(shards, pattern, 500) == expected);
    }
}

TEST_CASE("topic search: a slice is bounded, and a filter skips to its prefix") {
    SearchedSet many;
    SearchedSet long_names;
    for (std::size_t count = 0; count < 2 * kScanSliceTopics; ++count)
        many.insert("a/" + std::to_string(count));
    for (char first = 'a'; first <= 'z'; ++first)
        long_names.insert(std::string(kScanSliceBytes / 4, first));
    const auto seeks_of = [](const SearchedSet& topics, const char* text) {
        std::size_t seeks = 0;
        TopicSearchPattern pattern = *TopicSearchPattern::parse(text);
        TopicSearchPage page(0);
        (void)scan_slice(seek_in(topics, seeks), 0, "", pattern, page);
        return seeks;
    };
    CHECK(seeks_of(many, "?") == kScanSliceTopics);
    CHECK(seeks_of(long_names, "?") == 4);
    CHECK(seeks_of(many, "a/999/#") == 2);
}

TEST_CASE("topic search: a page ends at its limits, and only if a match is left out") {
    TopicSearchPage exact(2);
    exact.add("b", {});
    exact.add("a", {});
    exact.add("a", {});
    CHECK_FALSE(exact.end());

    TopicSearchPage large(10);
    large.add("b", {0, TopicSearchPage::kStoredBytesMax + 1});
    CHECK(large.entries().size() == 1);
    large.add("a", {0, 1});
    CHECK(large.end() == "a");

    TopicSearchPage capped(100'000);
    for (int count = 0; count < 600; ++count)
        capped.add(std::to_string(count), {});
    CHECK(capped.entries().size() == TopicSearchPage::kEntriesMax);
}

TEST_CASE("topic search: a cursor holds a topic, and nothing else is a cursor") {
    CHECK(*topic_of_cursor(cursor_of_topic("é/$(x) '")) == "é/$(x) '");
    CHECK(topic_of_cursor("")->empty());
    for (const char* cursor : {"6", "zz", "6z", "-1", "00", "ff", "23"})
        CHECK_FALSE(topic_of_cursor(cursor).ok());
}

}  // namespace
}  // namespace quorate::broker
