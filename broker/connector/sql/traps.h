// What the author of a statement expects, judged by its text.
//
// Pure.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "broker/connector/sql/tokens.h"

namespace quorate::broker::connector::sqlite {

// The tests for NULL by which a statement says that it expects something unreadable.
struct NullTests {
    bool of_payload = false;      // json_valid(), or `data` as a whole
    bool of_member = false;       // a value in `data` IS NOT NULL
    std::set<std::string> calls;  // whose result is tested, by call_text()
};

[[nodiscard]] inline std::string call_text(const Token& name, const Token& arguments) {
    return name.text + std::string(arguments.source);
}
[[nodiscard]] NullTests null_tests_of(Tokens tokens);

// A warning for each place that does not do what it appears to do. `statement` is that of `text`.
[[nodiscard]] std::vector<std::string> traps_of(std::string_view text, const Tokenized& statement);

}  // namespace quorate::broker::connector::sqlite
