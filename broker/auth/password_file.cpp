#include "broker/auth/password_file.h"

#include <algorithm>
#include <optional>

#include <fmt/format.h>

#include "broker/auth/secret.h"
#include "proto/base/hash.h"
#include "proto/base/text.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kFileBytesMax = 256U << 20;
constexpr std::size_t kLineBytesMax = 4096;
constexpr std::size_t kGroupsMax = 64;

std::optional<std::vector<std::string>> parse_groups(std::string_view text) {
    std::vector<std::string> groups;
    for (;;) {
        const std::size_t comma = std::min(text.find(','), text.size());
        const std::string_view name = text.substr(0, comma);
        if (!is_printable_name(name, kLineBytesMax) ||
            name.find_first_of(" :") != std::string_view::npos || groups.size() == kGroupsMax) {
            return std::nullopt;
        }
        groups.emplace_back(name);
        if (comma == text.size()) return groups;
        text.remove_prefix(comma + 1);
    }
}

// What was expected, when the line is not a user.
std::optional<std::string> parse_user(std::string_view line, PasswordUser& user) {
    if (line.size() > kLineBytesMax)
        return fmt::format("a line of at most {} bytes", kLineBytesMax);
    const std::size_t colon = line.find(':');
    const std::string_view name = line.substr(0, colon);
    if (colon == std::string_view::npos || !is_printable_name(name, kLineBytesMax)) {
        return "name:HASH or name:HASH:group,group";
    }
    std::string_view hash = line.substr(colon + 1);
    if (const std::size_t end = hash.find(':'); end != std::string_view::npos) {
        auto groups = parse_groups(hash.substr(end + 1));
        if (!groups) return fmt::format("at most {} comma-separated groups", kGroupsMax);
        user.groups = std::move(*groups);
        hash = hash.substr(0, end);
    }
    const auto parsed = PasswordHash::parse(hash);
    if (!parsed) {
        return "a hash made by quorate --hash-password ($argon2id$) or mosquitto_passwd ($7$, $6$)";
    }
    user.name = name;
    user.hash = *parsed;
    return std::nullopt;
}

}  // namespace

Result<PasswordFile> PasswordFile::parse(std::string_view text, const std::string& file,
                                         uint64_t seed) {
    const auto refused = [&file](std::size_t line, const std::string& expected) {
        return Error{ErrorCode::InvalidArgument,
                     fmt::format("{}:{}: expected {}", file, line, expected)};
    };
    PasswordFile out;
    out.seed_ = seed;
    std::size_t number = 0;
    while (!text.empty()) {
        ++number;
        const std::string_view line = take_line(text);
        if (line.empty() || line.starts_with('#')) continue;
        PasswordUser user;
        if (const auto expected = parse_user(line, user)) return refused(number, *expected);
        user.entry = hash64(user.name, seed ^ user.hash.mark());
        for (const std::string& group : user.groups)
            user.entry = hash64(group, user.entry);
        for (const ScramHash hash : kScramHashes)
            out.offers_[static_cast<size_t>(hash)] |= user.hash.scram(hash).has_value();
        out.users_.push_back(std::move(user));
    }
    if (out.users_.empty()) return refused(number + 1, "at least one user");
    std::ranges::sort(out.users_, {}, &PasswordUser::name);
    const auto twice = std::ranges::adjacent_find(out.users_, {}, &PasswordUser::name);
    if (twice != out.users_.end()) {
        return Error{ErrorCode::InvalidArgument,
                     fmt::format("{}: user \"{}\" is listed more than once", file, twice->name)};
    }
    return out;
}

Result<PasswordFile> PasswordFile::load(const std::string& file, uint64_t seed) {
    const Result<std::string> text = read_secret_file(file, kFileBytesMax);
    if (!text) return text.error();
    return parse(*text, file, seed);
}

const PasswordUser* PasswordFile::find(std::string_view name) const {
    const auto found = std::ranges::lower_bound(users_, name, {}, &PasswordUser::name);
    return found == users_.end() || found->name != name ? nullptr : &*found;
}

const PasswordUser& PasswordFile::stand_in(std::string_view name) const {
    return users_[hash64(name, seed_) % users_.size()];
}

}  // namespace quorate::broker
