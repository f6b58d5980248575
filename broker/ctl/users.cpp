#include "broker/ctl/users.h"

#include <cstdio>
#include <optional>
#include <string>

#include <fmt/format.h>

namespace quorate::ctl {
namespace {

// The next line of standard input; nothing at its end.
std::optional<std::string> next_line() {
    std::string line;
    int c = std::getchar();
    if (c == EOF) return std::nullopt;
    for (; c != EOF && c != '\n'; c = std::getchar())
        line.push_back(static_cast<char>(c));
    return line;
}

}  // namespace

ExitCode put_users(AdminClient& client, const Request& request) {
    std::size_t number = 0;
    std::size_t done = 0;
    while (auto line = next_line()) {
        ++number;
        if (line->ends_with('\r')) line->pop_back();
        if (line->empty() || line->starts_with('#')) continue;
        if (const auto refusal = client.put_user(request, *line)) {
            fmt::print(stderr, "quoratectl: line {}: {}\n", number, refusal->text);
            return refusal->code;
        }
        ++done;
    }
    if (done > 0) return ExitCode::Ok;
    fmt::print(stderr, "quoratectl: expected lines such as name:HASH\n");
    return ExitCode::Usage;
}

}  // namespace quorate::ctl
