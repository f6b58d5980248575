#include "broker/auth/password_file.h"

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <iterator>
#include <map>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "broker/config/mosquitto/dynamic_security.h"
#include "proto/base/hash.h"
#include "proto/base/text.h"
#include "proto/base/user_line.h"
#include "proto/base/warnings.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kUserBytesMax = 4096;
constexpr std::size_t kGroupsMax = 64;
constexpr std::size_t kDirectoryUsersMax = 100'000;

std::optional<std::vector<std::string>> parse_groups(std::string_view text) {
    std::vector<std::string> groups;
    for (;;) {
        const std::size_t comma = std::min(text.find(','), text.size());
        const std::string_view name = text.substr(0, comma);
        if (!is_group_name(name) || groups.size() == kGroupsMax) return std::nullopt;
        groups.emplace_back(name);
        if (comma == text.size()) return groups;
        text.remove_prefix(comma + 1);
    }
}

// Why `text` is no hash, without showing it.
std::string hash_problem(std::string_view text) {
    const char* cause = "the hash is damaged, of another kind, or too costly to check";
    if (text.empty()) {
        cause = "the user has no password";
    } else if (text == kNoPassword) {
        cause = "only a cluster user can be without a password";
    } else if (text.find_first_of("\"'") != std::string_view::npos && text.find('$') != text.npos) {
        cause = "remove the quotes";
    } else if (PasswordHash::parse_go_auth(text)) {
        cause = "the hashes of mosquitto-go-auth work in auth.password_file only";
    } else if (!text.starts_with('$') && !text.starts_with("PBKDF2$")) {
        cause =
            "this looks like a plain-text password; `mosquitto_passwd -U FILE` hashes a file of "
            "them";
    }
    return fmt::format(
        "expected a hash made by quorate --hash-password ($argon2id$) or "
        "mosquitto_passwd ($7$, $6$): {}",
        cause);
}

enum class UserSource : uint8_t { Cluster, File };

// `entry` is "HASH" or "HASH:group,group".
Result<PasswordUser> parse_user(std::string_view name, std::string_view entry, const TextLine& at,
                                UserSource source) {
    if (name.size() + 1 + entry.size() > kUserBytesMax)
        return at.error(fmt::format("expected a line of at most {} bytes", kUserBytesMax));
    if (!is_printable_name(name, kUserBytesMax))
        return at.error("expected a user name without control characters before the colon");
    const std::size_t colon = entry.find(':');
    auto hash = PasswordHash::parse(entry.substr(0, colon));
    if (!hash && source == UserSource::File)
        hash = PasswordHash::parse_go_auth(entry.substr(0, colon));
    if (!hash) return at.error(hash_problem(entry.substr(0, colon)));
    PasswordUser user{std::string(name), std::move(*hash), {}};
    if (colon == std::string_view::npos) return user;
    auto groups = parse_groups(entry.substr(colon + 1));
    if (!groups) {
        return at.error(fmt::format(
            "expected at most {} comma-separated groups, without spaces or colons in their names{}",
            kGroupsMax, login_group_hint(entry)));
    }
    user.groups = std::move(*groups);
    return user;
}

// A later line for the same name takes the user out of its tenant only if it says so.
void inherit_tenant(const PasswordUser& earlier, PasswordUser& later) {
    const auto places = [](const std::string& group) {
        return group.starts_with(kTenantGroup) || group == kNoTenantGroup;
    };
    if (std::ranges::none_of(later.groups, places))
        std::ranges::copy_if(earlier.groups, std::back_inserter(later.groups), places);
}

constexpr std::string_view kUserForm = "expected name:HASH or name:HASH:group,group";

// Collects the users of a file that people edit.
class SavedUsers {
  public:
    Status take(const TextLine& line) {
        const std::optional<UserLine> written = split_user_line(line);
        if (!written) {
            // As in mosquitto. Such a line grants nothing, so skipping it is safe.
            if (first_skipped_ == 0) first_skipped_ = line.number;
            warn(line, fmt::format("the line has no colon and is skipped; {}", kUserForm));
            return {};
        }
        Result<PasswordUser> user =
            parse_user(written->name, written->entry, line, UserSource::File);
        if (!user) return user.error();
        review_name(*user, written->entry, line);
        // One such line must not keep a node from serving all other users.
        if (const auto fault = missing_value_text(groups_of_entry(written->entry)); !fault.empty())
            warn(line, "the user cannot log in: " + fault);
        return add(std::move(*user), line);
    }

    // Sorted by name.
    Result<std::vector<PasswordUser>> finish(std::string_view file) {
        // Not a password file at all.
        if (by_name_.empty() && first_skipped_ != 0)
            return TextLine{file, first_skipped_, {}}.error(kUserForm);
        if (by_name_.empty())
            warn({file, 1, {}}, "the file has no users, so nobody can log in with it");
        by_name_.merge(trimmed_);  // never in place of a user who is written so
        std::vector<PasswordUser> users;
        users.reserve(by_name_.size());
        for (auto& [name, listed] : by_name_)
            users.push_back(std::move(listed.user));
        return users;
    }

    [[nodiscard]] std::vector<std::string> warnings() const { return warnings_.list(); }

  private:
    struct Listed {
        PasswordUser user;
        std::size_t line = 0;
    };

    void warn(const TextLine& line, std::string_view cause) {
        warnings_.add(line.error(cause).message);
    }

    void review_name(const PasswordUser& user, std::string_view entry, const TextLine& line) {
        const std::string& name = user.name;
        const std::string_view bare = trim_blanks(name);
        if (!mqtt::valid_utf8(name)) {
            warn(line,
                 "the user name is not UTF-8, so no client can send it; save the file as UTF-8");
        } else if (name.size() > 1 && name.front() == name.back() &&
                   (name.front() == '"' || name.front() == '\'')) {
            warn(line,
                 "the quotes are part of the user name; remove them unless the client sends them");
        } else if (bare != name && !bare.empty() &&
                   (entry.starts_with("$6$") || entry.starts_with("$7$"))) {
            // mosquitto trims the name, so its clients send it without the spaces.
            warn(line,
                 "the user name is accepted with and without the spaces around it; remove them");
            PasswordUser same = user;
            same.name = bare;
            trimmed_.insert_or_assign(std::string(bare), Listed{std::move(same), line.number});
        } else if (bare != name) {
            warn(line,
                 "the spaces around the user name are part of it; remove them unless the client "
                 "sends them");
        }
    }

    // Appending a line is the usual way to change a password.
    Status add(PasswordUser user, const TextLine& line) {
        Listed& listed = by_name_[user.name];
        // Losing a group by accident could lift a deny rule.
        if (!listed.user.groups.empty() && user.groups.empty()) {
            return line.error(fmt::format(
                "the same user has groups on line {0} and none here; copy the groups to this line, "
                "or remove line {0}",
                listed.line));
        }
        if (listed.line != 0) {
            warn(line, fmt::format(
                           "this line replaces line {0}, which has the same user; remove line {0}",
                           listed.line));
        }
        inherit_tenant(listed.user, user);
        listed = {std::move(user), line.number};
        return {};
    }

    std::map<std::string, Listed> by_name_;
    std::map<std::string, Listed> trimmed_;
    std::size_t first_skipped_ = 0;
    Warnings warnings_;
};

// Sorted by name.
Result<std::vector<PasswordUser>> dynamic_security_users(std::string_view bytes,
                                                         const std::string& file) {
    const auto read =
        mosquitto_conf::read_dynamic_security(bytes, file, mosquitto_conf::RulesBy::User);
    if (!read) return read.error();
    std::vector<PasswordUser> users;
    for (const UserLine& line : read->users) {
        auto user = parse_user(line.name, line.entry, {file, read->lines.at(line.name), {}},
                               UserSource::Cluster);
        if (!user)
            return Error{ErrorCode::InvalidArgument,
                         fmt::format("{} (client \"{}\")", user.error().message, line.name)};
        users.push_back(std::move(*user));
    }
    return users;
}

// Sorted. Hidden files are left out, such as those of Kubernetes and of editors.
Result<std::vector<std::string>> password_entries(const std::string& directory) {
    std::vector<std::string> names;
    std::error_code failure;
    for (std::filesystem::directory_iterator at(directory, failure), end; !failure && at != end;
         at.increment(failure)) {
        std::string name = at->path().filename();
        // Kubernetes leaves the link of a removed key dangling for a moment.
        std::error_code unknown;
        const auto type = at->status(unknown).type();
        if (name.starts_with('.') || (type != std::filesystem::file_type::regular &&
                                      type != std::filesystem::file_type::none))
            continue;
        if (names.size() == kDirectoryUsersMax)
            return Error{ErrorCode::InvalidArgument, fmt::format("\"{}\" has more than {} files",
                                                                 directory, kDirectoryUsersMax)};
        names.push_back(std::move(name));
    }
    if (failure)
        return Error{ErrorCode::Io, fmt::format("cannot read the directory \"{}\": {}", directory,
                                                failure.message())};
    std::ranges::sort(names);
    return names;
}

Result<PasswordUser> read_plain_user(const std::string& directory, const std::string& name) {
    if (!is_printable_name(name, kUserBytesMax) || !mqtt::valid_utf8(name))
        return Error{ErrorCode::InvalidArgument,
                     directory + ": a file name is not UTF-8 or has control characters"};
    const std::string file = directory + "/" + name;
    Result<std::string> password = read_secret_line(file, UINT16_MAX);
    if (!password) return password.error();
    if (password->empty()) return TextLine{file, 1, {}}.error("the password is empty");
    PasswordUser user{name, PasswordHash::in_memory(name, *password), {}};
    ::explicit_bzero(password->data(), password->size());
    return user;
}

}  // namespace

PasswordFile::PasswordFile(std::vector<PasswordUser> users, uint64_t seed)
    : users_(std::move(users)), seed_(seed) {
    for (PasswordUser& user : users_) {
        user.entry = hash64(user.name, seed ^ user.hash.mark());
        for (const std::string& group : user.groups)
            user.entry = hash64(group, user.entry);
        for (const ScramHash hash : kScramHashes)
            offers_[static_cast<size_t>(hash)] |= user.hash.scram(hash).has_value();
    }
}

Result<PasswordFile> PasswordFile::parse(std::string_view text, const std::string& file,
                                         uint64_t seed, std::size_t first_line) {
    std::vector<PasswordUser> users;
    TextLine line{file, first_line, {}};
    for (; !text.empty(); ++line.number) {
        line.text = take_line(text);
        if (line.text.empty() || line.text.starts_with('#')) continue;
        const std::size_t colon = line.text.find(':');
        if (colon == std::string_view::npos) return line.error(kUserForm);
        auto user = parse_user(line.text.substr(0, colon), line.text.substr(colon + 1), line,
                               UserSource::Cluster);
        if (!user) return user.error();
        users.push_back(std::move(*user));
    }
    if (users.empty()) return line.error("expected at least one user");
    std::ranges::sort(users, {}, &PasswordUser::name);
    const auto twice = std::ranges::adjacent_find(users, {}, &PasswordUser::name);
    if (twice != users.end()) {
        return Error{ErrorCode::InvalidArgument,
                     fmt::format("{}: user \"{}\" is listed more than once", file, twice->name)};
    }
    return PasswordFile(std::move(users), seed);
}

Result<PasswordFile> PasswordFile::parse_saved(std::string_view bytes, const std::string& file,
                                               uint64_t seed) {
    if (mosquitto_conf::is_dynamic_security(bytes)) {
        auto users = dynamic_security_users(bytes, file);
        if (!users) return users.error();
        return PasswordFile(std::move(*users), seed);
    }
    SavedUsers saved;
    const Status read =
        for_each_line(bytes, file, [&saved](const TextLine& line) { return saved.take(line); });
    if (!read.ok()) return read.error();
    Result<std::vector<PasswordUser>> users = saved.finish(file);
    if (!users) return users.error();
    PasswordFile out(std::move(*users), seed);
    out.warnings_ = saved.warnings();
    return out;
}

Result<PasswordFile> PasswordFile::load(const std::string& file, uint64_t seed) {
    const Result<std::string> bytes = read_file_bytes(file, kPasswordFileBytesMax);
    if (!bytes) return bytes.error();
    return parse_saved(*bytes, file, seed);
}

Result<PasswordFile> PasswordFile::load_directory(const std::string& directory,
                                                  const PasswordFile* base, uint64_t seed) {
    const auto names = password_entries(directory);
    if (!names) return names.error();
    Warnings warnings;
    std::map<std::string, PasswordUser> by_name;
    const auto add = [&](PasswordUser user) {
        PasswordUser& listed = by_name[user.name];
        if (!listed.name.empty())
            warnings.add(
                fmt::format("{}: user \"{}\" has two passwords; only the last one read counts",
                            directory, user.name));
        // Losing a group by accident could lift a deny rule.
        if (user.groups.empty()) user.groups = listed.groups;
        inherit_tenant(listed, user);
        listed = std::move(user);
    };
    if (base != nullptr) std::ranges::for_each(base->users_, add);
    for (const std::string& name : *names) {
        if (name == "password_file") {
            const auto hashed = load(std::filesystem::path(directory) / name, seed);
            if (!hashed) return hashed.error();
            for (const std::string& each : hashed->warnings_)
                warnings.add(each);
            std::ranges::for_each(hashed->users_, add);
        } else if (auto user = read_plain_user(directory, name)) {
            add(std::move(*user));
        } else if (user.error().code == ErrorCode::InvalidArgument) {
            warnings.add(user.error().message + "; the user is skipped");
        } else {
            return user.error();
        }
    }
    if (names->empty()) warnings.add(directory + ": the directory has no users");
    std::vector<PasswordUser> users;
    users.reserve(by_name.size());
    for (auto& [name, user] : by_name)
        users.push_back(std::move(user));
    PasswordFile out(std::move(users), seed);
    out.warnings_ = warnings.list();
    return out;
}

const PasswordUser* PasswordFile::find(std::string_view name) const {
    const auto found = std::ranges::lower_bound(users_, name, {}, &PasswordUser::name);
    return found == users_.end() || found->name != name ? nullptr : &*found;
}

std::optional<PasswordUser> PasswordFile::lookup(std::string_view name) const {
    const PasswordUser* const user = find(name);
    return user != nullptr ? std::optional(*user) : std::nullopt;
}

std::optional<std::vector<std::string>> PasswordFile::groups_of(std::string_view name) const {
    const PasswordUser* const user = find(name);
    return user != nullptr ? std::optional(user->groups) : std::nullopt;
}

std::optional<bool> PasswordFile::holds(const Proof& proof) const {
    const PasswordUser* const user = find(proof.username);
    return user != nullptr ? std::optional(user->entry == proof.entry) : std::nullopt;
}

PasswordUser PasswordFile::stand_in(std::string_view name) const {
    return users_[hash64(name, seed_) % users_.size()];
}

}  // namespace quorate::broker
