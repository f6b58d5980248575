#include "broker/access/client_id_rule.h"

#include <utility>

namespace quorate::broker {

Result<ClientIdRule> ClientIdRule::parse(std::string_view text) {
    constexpr std::string_view kUser = "${username}";
    ClientIdRule rule;
    if (text.empty() || text == "any") return rule;
    const std::size_t at = text.find(kUser);
    const std::string_view before = text.substr(0, at);
    std::string_view behind = at == std::string_view::npos ? "" : text.substr(at + kUser.size());
    const bool bare = behind.starts_with('[') && behind.ends_with("*]");
    if (bare) behind = behind.substr(1, behind.size() - 2);
    const bool many = behind.ends_with('*');
    if (many) behind.remove_suffix(1);
    const auto plain = [](std::string_view part) {
        return part.find_first_of("$*{}") == std::string_view::npos;
    };
    // Without anything between, "bob" could use the names of "bobby".
    const bool apart = !many || !behind.empty();
    if (at == std::string_view::npos || !plain(before) || !plain(behind) || !apart) {
        return Error{ErrorCode::InvalidArgument,
                     "expected ${username}, or a separator between it and *, as in ${username}:* "
                     "or ${username}[:*]; or any"};
    }
    rule.before_ = before;
    rule.behind_ = behind;
    rule.bound_ = true;
    rule.many_ = many;
    rule.bare_ = bare;
    return rule;
}

std::string ClientIdRule::own(std::string_view user) const {
    std::string out = before_;
    out += user;
    out += behind_;
    return out;
}

bool ClientIdRule::fits(std::string_view user, std::string_view client_id) const {
    if (!bound_) return true;
    if (user.empty()) return client_id.empty();
    // A user "a:b" would share names with "a".
    if (many_ && user.find(behind_.front()) != std::string_view::npos) return false;
    if (client_id.empty()) return true;
    if (bare_ && client_id.starts_with(before_) && client_id.substr(before_.size()) == user)
        return true;
    const std::string name = own(user);
    return many_ ? client_id.size() > name.size() && client_id.starts_with(name)
                 : client_id == name;
}

std::string ClientIdRule::make(std::string_view user, std::string unique) const {
    if (!bound_ || user.empty()) return unique;
    return many_ ? own(user) + unique : own(user);
}

}  // namespace quorate::broker
