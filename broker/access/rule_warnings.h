// `RuleWarnings`: what is valid in an ACL but never matches, or is likely not what was meant.
//
// Thread: its owner's. Errors: none. Bounded: see Warnings; the search for shadowed rules ends
// after a fixed number of comparisons.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/access/access_rules.h"
#include "proto/base/warnings.h"

namespace quorate::broker {

class RuleWarnings {
  public:
    explicit RuleWarnings(std::string_view file) : file_(file) {}

    void add(std::size_t line, std::string_view text);
    // The value of `key`, which is compared whole. `several`: how to name more than one.
    void check_name(std::size_t line, std::string_view key, std::string_view name,
                    std::string_view several);
    void check_topic(std::size_t line, std::string_view topic, TopicPattern::Places places);
    // `used_by`: see AccessText.
    void check_conditions(const AccessRule& rule, std::span<const std::string> used_by);
    // Finds rules that deny only what one earlier rule allows.
    void check_order(std::span<const AccessRule> rules);

    // As "FILE:LINE: text".
    [[nodiscard]] std::vector<std::string> list() const { return texts_.list(); }

  private:
    std::string_view file_;
    Warnings texts_;
};

}  // namespace quorate::broker
