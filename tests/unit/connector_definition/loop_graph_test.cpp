#include "broker/connector/definition/loop_graph.h"

#include <algorithm>

#include "proto/mqtt/topic.h"
#include "tests/unit/catch.h"

namespace quorate::broker::connector {
namespace {

Flow rule_flow(std::string name, std::string from, std::string to) {
    return {std::move(name), true, {std::move(from)}, {std::move(to)}};
}

Flow sink_flow(std::string name, std::string from, std::string to) {
    return {std::move(name), false, {std::move(from)}, {std::move(to)}};
}

// Up to the advice.
std::string fault_of(std::vector<Flow> stored, std::vector<Flow> changed) {
    const auto fault = LoopGraph(std::move(stored), std::move(changed)).fault();
    return fault ? fault->cause.substr(0, fault->cause.find(';')) : "none";
}

// r1 takes t1 and publishes to t2, and so on.
std::vector<Flow> rule_chain(int rules) {
    std::vector<Flow> flows;
    for (int i = 1; i <= rules; ++i) {
        const std::string number = std::to_string(i);
        flows.push_back(rule_flow("r" + number, "t" + number, "t" + std::to_string(i + 1)));
    }
    return flows;
}

std::vector<std::string> all_paths(const std::vector<std::string>& levels, int depth) {
    std::vector<std::string> paths = levels;
    if (depth == 1) return paths;
    for (const std::string& rest : all_paths(levels, depth - 1)) {
        for (const std::string& level : levels)
            paths.push_back(std::string(level).append("/").append(rest));
    }
    return paths;
}

TEST_CASE("A connector feeds another exactly if a topic matches both filters") {
    std::vector<std::string> filters = all_paths({"a", "$a", "", "+", "#"}, 3);
    std::erase_if(filters, [](const std::string& each) { return !mqtt::valid_topic_filter(each); });
    // With the empty topic, which makes + and /# overlap and errs on the safe side.
    const std::vector<std::string> topics = all_paths({"a", "$a", ""}, 3);
    std::string wrong;
    for (const std::string& output : filters) {
        for (const std::string& input : filters) {
            const bool shared = std::ranges::any_of(topics, [&](const std::string& topic) {
                return mqtt::filter_matches(output, topic) && mqtt::filter_matches(input, topic);
            });
            const Flow rule{"r", true, {input, "$b/0", "$0/b"}, {output}};
            if (filters_overlap(output, input) != shared ||
                LoopGraph({rule}, {}).looping_rules().contains("r") != shared)
                wrong.append(output).append(" and ").append(input).append("\n");
        }
    }
    INFO(wrong);
    CHECK(wrong.empty());
}

TEST_CASE("A loop is refused with its names and topics if it has a rule") {
    CHECK(fault_of({}, {rule_flow("a", "x/#", "x/+")}) == "loop: a -> a, through x/+");
    CHECK(fault_of({rule_flow("a", "$dead/s", "x")}, {sink_flow("s", "#", "$dead/s")}) ==
          "loop: s -> a -> s, through $dead/s and x");
    CHECK(fault_of({sink_flow("s", "x", "y"), rule_flow("a", "y", "z")},
                   {sink_flow("t", "y", "x")}) == "none");
}

TEST_CASE("A change is judged by its result, and not by loops that it has no part in") {
    const std::vector<Flow> looping{rule_flow("a", "x", "y"), rule_flow("b", "y", "x")};
    CHECK(fault_of(looping, {rule_flow("c", "y", "z")}) == "none");
    CHECK(fault_of(looping, {rule_flow("b", "y", "z")}) == "none");
    CHECK(fault_of(looping, {looping[1]}) == "loop: b -> a -> b, through x and y");
}

TEST_CASE("Only the rules on a loop are stopped") {
    const auto stopped = LoopGraph({rule_flow("before", "w", "x"), rule_flow("a", "x", "y"),
                                    sink_flow("s", "y", "x"), rule_flow("behind", "y", "z")},
                                   {})
                             .looping_rules();
    REQUIRE(stopped.size() == 1);
    CHECK(stopped.at("a").starts_with("loop: a -> s -> a"));
}

TEST_CASE("A chain has at most four rules, whichever connector completes it") {
    CHECK(fault_of({}, rule_chain(4)) == "none");
    for (std::ptrdiff_t last = 0; last < 5; ++last) {
        std::vector<Flow> stored = rule_chain(5);
        const Flow changed = *(stored.begin() + last);
        stored.erase(stored.begin() + last);
        CHECK(fault_of(stored, {changed}) ==
              "chain of more than 4 rules: r1 -> r2 -> r3 -> r4 -> r5");
    }
    std::vector<Flow> stored = rule_chain(4);
    stored.push_back(rule_flow("late", "u", "v"));
    CHECK(fault_of(stored, {sink_flow("s", "t5", "u")}) ==
          "chain of more than 4 rules: r1 -> r2 -> r3 -> r4 -> s -> late");
    CHECK(fault_of(rule_chain(9), {sink_flow("s", "t10", "u")}).starts_with("chain"));
    CHECK(fault_of(rule_chain(9), {rule_flow("apart", "u", "v")}) == "none");
}

TEST_CASE("Changes are ordered so that no step makes a loop, and none is left out") {
    using Order = std::vector<std::size_t>;
    const Flow a = rule_flow("a", "x", "y");
    CHECK(LoopGraph({a}, {rule_flow("b", "y", "x"), rule_flow("a", "x", "z")}).safe_order() ==
          Order{1, 0});
    const LoopGraph swap({a, rule_flow("b", "u", "v")},
                         {rule_flow("a", "v", "u"), rule_flow("b", "y", "x")});
    CHECK_FALSE(swap.fault());
    CHECK(swap.safe_order() == Order{0, 1});
}

TEST_CASE("The check of a change does not compare unrelated connectors with each other") {
    std::vector<Flow> stored;
    for (int i = 0; i < 200; ++i) {
        const std::string number = std::to_string(i);
        stored.push_back(rule_flow("r" + number, "in/" + number, "out/" + number));
    }
    const LoopGraph graph(std::move(stored), {rule_flow("new", "out/7", "in/7")});
    CHECK(graph.fault().has_value());
    // The new rule and r7, each with all the others in both directions.
    CHECK(graph.comparisons() == 2 * 2 * 200);
}

TEST_CASE("A loop is found among 256 connectors with 1,000 filters each") {
    std::vector<Flow> stored;
    for (int i = 0; i < 255; ++i) {
        const std::string name = std::to_string(i);
        Flow& flow = stored.emplace_back(Flow{name, true, {}, {"out/" + name + "/+"}});
        for (int k = 0; k < 1000; ++k)
            flow.inputs.push_back("in/" + name + "/" + std::to_string(k));
    }
    CHECK(fault_of(stored, {rule_flow("n", "out/77/#", "in/77/999")}) ==
          "loop: n -> 77 -> n, through in/77/999 and out/77/+");
}

}  // namespace
}  // namespace quorate::broker::connector
