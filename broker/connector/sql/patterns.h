// The regular expressions of a statement, compiled once.
//
// Thread: the connection's. Errors: InvalidArgument.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "proto/base/result.h"

namespace quorate::broker::connector::sqlite {

class Patterns {
  public:
    Patterns();
    ~Patterns();

    [[nodiscard]] Status add(const std::string& pattern);

    // These two fail for a pattern that was not added, and for a search that could outlast the time
    // of a message, since RE2 cannot be interrupted.
    [[nodiscard]] Result<bool> matches(std::string_view pattern, std::string_view text) const;
    // The first group of the first match, or all of the match if the pattern has no group.
    [[nodiscard]] Result<std::optional<std::string_view>> extract(std::string_view pattern,
                                                                  std::string_view text) const;

  private:
    struct Programs;

    std::unique_ptr<Programs> programs_;
};

}  // namespace quorate::broker::connector::sqlite
