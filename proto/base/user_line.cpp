#include "proto/base/user_line.h"

#include <algorithm>

namespace quorate {

std::optional<UserLine> split_user_line(const TextLine& line) {
    const std::size_t colon = line.text.find(':');
    if (colon == std::string_view::npos) return std::nullopt;
    UserLine user;
    user.name.append(line.indent).append(line.text.substr(0, colon));
    if (user.name.find('\t') != std::string::npos) user.name = std::string(trim_blanks(user.name));

    std::string_view rest = line.text.substr(colon + 1);
    rest = rest.substr(0, std::min(rest.find(" #"), rest.find("\t#")));
    for (;;) {
        const std::size_t mark = rest.find_first_of(":,");
        user.entry += trim_blanks(rest.substr(0, mark));
        if (mark == std::string_view::npos) break;
        user.entry += rest[mark];
        rest.remove_prefix(mark + 1);
    }
    if (user.entry.ends_with(':')) user.entry.pop_back();
    return user;
}

}  // namespace quorate
