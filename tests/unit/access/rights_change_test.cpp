// What a change of rules is said to open and to change, against every topic of a small world.
#include "broker/access/rights_change.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/access/lifted_denies.h"
#include "broker/access/rules_text.h"
#include "proto/mqtt/topic.h"
#include "tests/unit/access/topic_world.h"
#include "tests/unit/catch.h"

namespace quorate::broker::test {
namespace {

using RuleLines = std::vector<std::string>;

AccessRules rules_of_lines(const RuleLines& lines) {
    if (lines.empty()) return {{}, AccessRules::Subscribing::Whole};
    const std::string text = fmt::format("rules:\n- {}\n", fmt::join(lines, "\n- "));
    return parse_yaml_rules({text, "plant", {}, true}).value();
}

std::vector<const AccessRule*> each_rule_of(const AccessRules& rules) {
    std::vector<const AccessRule*> all;
    for (const AccessRule& rule : rules.in_order())
        all.push_back(&rule);
    return all;
}

RuleLines lifted_between(const RuleLines& before, const RuleLines& after, bool others = false) {
    LiftedDenies lifted;
    lifted.compare(each_rule_of(rules_of_lines(before)), each_rule_of(rules_of_lines(after)),
                   others);
    return lifted.lines();
}

std::string any_rule_line(Random& random) {
    constexpr std::array kActions{"publish", "subscribe", "all", "publish, retain: true"};
    constexpr std::array kClients{"", "", ", user: ann", ", user: bob"};
    const char* const effect = random.chance(1, 2) ? "allow" : "deny";
    const char* const action = kActions.at(random.below(kActions.size()));
    const std::string filter = any_filter(random);
    return fmt::format("{{{}: {}, topic: \"{}\"{}}}", effect, action, filter,
                       kClients.at(random.below(kClients.size())));
}

TEST_CASE("Every changed right is named, and every right that a removal or move gives", "[G9]") {
    const std::vector<std::string> topics = all_topics();
    Principal ann;
    ann.username = "ann";
    for (uint64_t seed = 1; seed <= 300; ++seed) {
        Random random(seed);
        RuleLines lines(1 + random.below(5));
        std::ranges::generate(lines, [&random] { return any_rule_line(random); });
        RuleLines changed = lines;
        const auto at = static_cast<std::ptrdiff_t>(random.below(lines.size()));
        const bool adds = seed % 3 == 0;
        if (adds) {
            changed.insert(changed.begin() + at, any_rule_line(random));
        } else if (seed % 3 == 1) {
            changed.erase(changed.begin() + at);
        } else {
            std::iter_swap(changed.begin(), changed.begin() + at);
        }
        INFO(fmt::format("{} becomes {}", lines, changed));
        const AccessRules before = rules_of_lines(lines);
        const AccessRules after = rules_of_lines(changed);
        const RightsChange told = compare_rights({&before, ann}, {&after, ann});
        REQUIRE(told.complete);
        std::array<bool, 2> found{};  // lost, gained
        for (const std::string& topic : topics) {
            for (const AccessKinds kind : {publish_kind(mqtt::QoS::AtLeastOnce, false),
                                           publish_kind(mqtt::QoS::AtLeastOnce, true),
                                           subscribe_kind(mqtt::QoS::AtLeastOnce, false)}) {
                const bool may = after.decide(ann, topic, kind).allowed;
                if (may == before.decide(ann, topic, kind).allowed) continue;
                found.at(may ? 1 : 0) = true;
                const std::string action = (kind & kAllPublish) != 0 ? "publish " : "subscribe ";
                const RuleLines& list = may ? told.gains : told.loses;
                const auto names_it = [&](const std::string& entry) {
                    return entry.starts_with(action) &&
                           mqtt::filter_matches(entry.substr(action.size()), topic);
                };
                REQUIRE((list.size() == 8 || std::ranges::any_of(list, names_it)));
            }
        }
        CHECK(found == std::array{!told.loses.empty(), !told.gains.empty()});
        if (found[1] && !adds) CHECK_FALSE(lifted_between(lines, changed).empty());
    }
}

TEST_CASE("A deny that stays in effect, or only closes its list, opens nothing", "[G9]") {
    const std::string deny = "{deny: publish, user: ann, topic: a}";
    const std::string allow = "{allow: all, topic: \"#\"}";
    CHECK(lifted_between({deny, allow}, {allow, deny}) ==
          RuleLines{"publish a for user ann (was denied by plant:2)"});
    CHECK(lifted_between({deny, allow}, {"{deny: all, topic: b}", deny}).empty());
    CHECK(lifted_between({deny, allow, deny}, {deny, allow}).empty());
    CHECK(lifted_between({allow, "{deny: all}"}, {allow}).empty());
    CHECK(lifted_between({allow, "{deny: all}"}, {allow}, true).size() == 1);
    CHECK(lifted_between({"{deny: all, tenant: acme}"}, {}).size() == 1);

    RuleLines many;
    for (int number = 0; number < 150; ++number)
        many.push_back(fmt::format("{{deny: all, topic: t{}}}", number));
    CHECK(lifted_between(many, {}).back() == "and 50 more");
}

TEST_CASE("A user who leaves one of a rule's groups and keeps another stays denied", "[G9]") {
    const AccessRules rules =
        rules_of_lines({"{deny: publish, group: [x, y]}", "{deny: all, group: z, user: bob}"});
    const auto opened = [&rules](const char* before, const char* after) {
        LiftedDenies lifted;
        lifted.compare_groups(each_rule_of(rules), "ann", before, after);
        return lifted.lines();
    };
    CHECK(opened("x,y,z", "y").empty());
    CHECK(opened("", "x").empty());
    CHECK(opened("y,z", "z") == RuleLines{"publish every topic for user ann, who leaves the group "
                                          "y (was denied by plant:2)"});
}

}  // namespace
}  // namespace quorate::broker::test
