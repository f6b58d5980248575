#include <algorithm>
#include <map>
#include <string>

#include "proto/base/compact_string.h"
#include "proto/base/environment.h"
#include "proto/base/sorted_blocks.h"
#include "tests/unit/catch.h"

namespace quorate {
namespace {

using BlockMap = SortedMap<uint64_t, std::string>;
using TreeMap = std::map<uint64_t, std::string>;

bool same_elements(const BlockMap& map, const TreeMap& model) {
    const auto same = [](const auto& a, const auto& b) {
        return a.first == b.first && a.second == b.second;
    };
    return map.size() == model.size() && map.empty() == model.empty() &&
           std::equal(map.begin(), map.end(), model.begin(), model.end(), same);
}

bool same_bounds(const BlockMap& map, const TreeMap& model, uint64_t key) {
    const auto key_at = [](const auto& in, auto at) {
        return at == in.end() ? UINT64_MAX : at->first;
    };
    return key_at(map, map.find(key)) == key_at(model, model.find(key)) &&
           key_at(map, map.lower_bound(key)) == key_at(model, model.lower_bound(key)) &&
           key_at(map, map.upper_bound(key)) == key_at(model, model.upper_bound(key));
}

TEST_CASE("A sorted map agrees with std::map while it grows and empties") {
    constexpr uint64_t kKeys = 1500;
    Random random(1);
    BlockMap map;
    TreeMap model;
    for (int round = 0; round < 2; ++round) {
        for (int i = 0; i < 3000; ++i) {
            const uint64_t key = random.below(kKeys);
            const std::string value = "longer than a string holds inline " + std::to_string(i);
            if (random.below(4) == 0) {
                REQUIRE(map.erase(key) == (model.erase(key) == 1));
            } else {
                const auto [at, fresh] = map.emplace(key, value);
                REQUIRE(fresh == model.emplace(key, value).second);
                REQUIRE(at->second == model.at(key));
            }
            REQUIRE(same_bounds(map, model, random.below(kKeys)));
        }
        REQUIRE(same_elements(map, model));
        const auto odd = [](const auto& element) { return element.first % 2 == 1; };
        map.erase_if(odd);
        std::erase_if(model, odd);
        while (!model.empty()) {
            auto at = model.lower_bound(random.below(kKeys));
            if (at == model.end()) at = model.begin();
            REQUIRE(map.erase(at->first));
            model.erase(at);
            REQUIRE(same_elements(map, model));
        }
    }
}

TEST_CASE("Blocks stay small and at least half full, whichever way the keys run") {
    constexpr uint64_t kKeys = 5000;
    for (const bool rising : {true, false}) {
        BlockMap map;
        for (uint64_t i = 0; i < kKeys; ++i)
            map[rising ? i : kKeys - i] = "v";
        CHECK(map.size() == kKeys);
        CHECK(map.blocks().size() <= kKeys / (rising ? 127 : 63) + 1);
        for (const auto& block : map.blocks())
            CHECK(block.size() <= 127);
    }
}

TEST_CASE("A compact string holds any bytes, and its views outlive a move") {
    CompactString text;
    CHECK(text.empty());
    CHECK(text.view().empty());
    const std::string bytes = std::string(70'000, 'x') + '\0' + "y";
    text = bytes;
    text = text.view().substr(1);
    const std::string_view view = text;
    const CompactString moved = std::move(text);
    CHECK(view == std::string_view(bytes).substr(1));
    CHECK(moved.view().data() == view.data());
}

}  // namespace
}  // namespace quorate
