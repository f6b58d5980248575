// Which connectors feed which, and the loops and long chains that rules make among them.
//
// A connector feeds another if some topic matches both one of its outputs and one of the other's
// inputs. Cycles without a rule are left alone: dead letters and bridges end their own.
//
// Without a rule it compares no filters. With one, each output is compared with the inputs that
// share its literal first levels, which for an output that begins with a wildcard are all of them.
// A change is followed only as far as its edges lead.
//
// Pure. Thread: any but an event loop. Errors: as texts for operators.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::broker::connector {

inline constexpr std::size_t kRuleChainMax = 4;

// A connector as the graph sees it. All filters are valid.
struct Flow {
    std::string name;
    bool rule = false;
    std::vector<std::string> inputs{};
    std::vector<std::string> outputs{};
};

// Whether some topic matches both. Spec: MQTT 5 §4.7.
[[nodiscard]] bool filters_overlap(std::string_view one, std::string_view other);

class LoopGraph {
  public:
    struct Fault {
        std::size_t changed = 0;  // the index of a changed connector that has a part in it
        std::string cause;
    };

    // Each of `changed` replaces the one of its name in `stored`, if there is one.
    LoopGraph(std::vector<Flow> stored, std::vector<Flow> changed);

    // A loop with a rule, or a chain of too many rules, after all changes. One that passes no
    // changed connector is not reported, so it does not block other changes.
    [[nodiscard]] std::optional<Fault> fault() const;
    // The indexes of `changed`, in an order whose steps make no loop, if it finds one.
    [[nodiscard]] std::vector<std::size_t> safe_order() const;
    // The rules that are on a loop, by name, each with that loop. Requires: no change.
    [[nodiscard]] std::map<std::string, std::string> looping_rules() const;
    // How many pairs of connectors were compared.
    [[nodiscard]] std::size_t comparisons() const { return comparisons_; }

  private:
    using Members = std::vector<bool>;      // by index of flows_
    using Path = std::vector<std::size_t>;  // of such indexes

    void find_edges();
    // Element i is the predecessor of i on a shortest path from `start`, which is reached only by
    // a cycle.
    [[nodiscard]] Path search(std::size_t start, const Members& members) const;
    [[nodiscard]] std::vector<Path> search_all(const Members& members) const;
    [[nodiscard]] Members members_after() const;
    [[nodiscard]] bool loops_with_rule(std::size_t flow, const Members& members) const;
    [[nodiscard]] std::optional<Fault> long_chain(const std::vector<Path>& searches) const;
    [[nodiscard]] std::string names_of(const Path& path) const;
    [[nodiscard]] std::string describe_loop(const Path& path) const;

    std::vector<Flow> flows_;  // the stored ones, then the changed ones; inputs are sorted
    std::size_t first_changed_;
    Path replaced_;  // by index of `changed`
    std::vector<Path> feeds_;
    std::vector<Path> fed_by_;
    std::size_t comparisons_ = 0;
};

}  // namespace quorate::broker::connector
