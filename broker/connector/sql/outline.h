// What SQLite does not tell about a statement, read from its tokens.
//
// Pure. Errors: InvalidArgument with a cause for operators.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "broker/connector/sql/traps.h"
#include "proto/base/result.h"

namespace quorate::broker::connector::sqlite {

struct Outline {
    // Its words and strings, in lower case. SQLite names a column without AS by the text of its
    // expression, which is none of these.
    std::set<std::string> names;
    std::vector<std::string> patterns;  // regular expressions
    // For each column of the result, whether its expression always gives JSON; sorting drops the
    // mark that says so on a value. Empty if there is a `*`.
    std::vector<bool> json_columns;
    std::string text;  // to run in its place
    NullTests null_tests;
    std::vector<std::string> warnings;
};

// Requires: SQLite has compiled `text`. Fails for a call that could only fail or mislead.
[[nodiscard]] Result<Outline> outline_of(std::string_view text);

}  // namespace quorate::broker::connector::sqlite
