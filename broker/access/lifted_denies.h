// What a change opens by taking a `deny` away, in words for the answer to the command.
//
// It may name more than really opens, since another rule can still deny it, but never less.
// Pure. Thread: any. Errors: none. Bounded: 100 lines, and one that counts the rest.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/access/access_rules.h"

namespace quorate::broker {

class LiftedDenies {
  public:
    // Both are in the order of evaluation. `others_allow`: a token or the auth hook may allow what
    // no rule decides.
    void compare(std::span<const AccessRule* const> before,
                 std::span<const AccessRule* const> after, bool others_allow);
    // `denies` are the rules that deny something to a group. The groups have commas between them.
    void compare_groups(std::span<const AccessRule* const> denies, std::string_view user,
                        std::string_view before, std::string_view after);

    [[nodiscard]] std::vector<std::string> lines() const;

  private:
    void add(const AccessRule& rule, std::string_view whom);

    std::vector<std::string> lines_;
    std::size_t left_out_ = 0;
};

// Whether both rules say the same, wherever they stand.
[[nodiscard]] bool same_rule(const AccessRule& one, const AccessRule& other);

}  // namespace quorate::broker
