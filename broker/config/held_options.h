// Options that an administrator has set on a running node: they count before file, environment and
// --set until they are unset or the process ends.
//
// Thread: the broker's main one. Owner: the broker. Errors: InvalidArgument, and nothing changes.
#pragma once

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/config/option_list.h"
#include "proto/base/result.h"

namespace quorate::broker {

struct OptionOrder {
    std::vector<std::string> set{};  // OPTION=VALUE
    std::vector<std::string> unset{};
    bool replace = false;    // unsets all
    std::string document{};  // YAML
    bool dry_run = false;
};

struct OptionChange {
    std::string option;
    std::string before;
    std::string after;
};

// Numbers and choices that a reload changes. Not files or URLs, by which a token would reach into
// the machine, nor who may connect.
[[nodiscard]] bool can_be_set(const OptionRow& row);

class HeldOptions {
  public:
    explicit HeldOptions(Config loaded) : loaded_(std::move(loaded)) {}

    // Changes `running`. An option that is set to what the sources say is held no longer.
    [[nodiscard]] Result<std::vector<OptionChange>> carry_out(const OptionOrder& order,
                                                              Config& running);
    // For a reload: what the sources say now, with the held options as they are in `running`.
    [[nodiscard]] Result<Config> over(const Config& loaded, const Config& running);
    [[nodiscard]] bool holds(const OptionRow& row) const { return held_.contains(row.path); }

  private:
    Config loaded_;                    // what the sources said last
    std::set<std::string_view> held_;  // paths, which are constants
};

}  // namespace quorate::broker
