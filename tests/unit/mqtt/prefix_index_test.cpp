#include "proto/mqtt/prefix_index.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "proto/base/environment.h"
#include "tests/unit/catch.h"

namespace quorate::mqtt {
namespace {

TEST_CASE("Pages of a prefix index miss nobody who has a name under the prefixes", "[tenants]") {
    Random random(7);
    const auto some_name = [&random] {
        std::string name = std::to_string(random.below(3));
        for (uint64_t more = random.below(5); more > 0; --more)
            name += "/" + std::to_string(random.below(3));
        return name;
    };
    PrefixIndex index;
    std::set<std::pair<std::string, uint64_t>> names;
    for (int step = 0; step < 600; ++step) {
        const std::pair changed(some_name(), 1 + random.below(40));
        const bool added = names.insert(changed).second;
        if (!added) names.erase(changed);
        index.change(changed.first, changed.second, added);
        const std::vector<std::string> prefixes{some_name() + "/", some_name() + "/"};
        std::set<uint64_t> wanted;
        for (const auto& [name, id] : names) {
            const std::string level = name + "/";
            if (level.starts_with(prefixes[0]) || level.starts_with(prefixes[1])) wanted.insert(id);
        }
        std::vector<uint64_t> found;
        for (bool more = true; more;) {
            const auto page = index.find(prefixes, found.empty() ? 0 : found.back(), 3);
            found.insert(found.end(), page.begin(), page.end());
            more = page.size() == 3;
        }
        REQUIRE(std::ranges::includes(found, wanted));
        const auto is_short = [](const auto& each) { return std::ranges::count(each, '/') <= 3; };
        if (std::ranges::all_of(prefixes, is_short)) REQUIRE(found.size() == wanted.size());
    }
}

TEST_CASE("A shared subscription lies under its filter and its group's tenant", "[tenants]") {
    const std::string filter = "$share/$tenant:acme:g/site/a/#";
    PrefixIndex index;
    const auto finds = [&index](const std::string& prefix) {
        return !index.find({&prefix, 1}, 0, 9).empty();
    };
    index.change_filter(filter, 1, true);
    CHECK((finds("site/a/") && finds("$tenant/acme/") && !finds("site/b/")));
    index.change_filter(filter, 1, false);
    CHECK(index == PrefixIndex());
}

}  // namespace
}  // namespace quorate::mqtt
