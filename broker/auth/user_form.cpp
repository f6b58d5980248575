#include "broker/auth/user_form.h"

#include <algorithm>
#include <mutex>
#include <utility>

#include "broker/auth/password_hash.h"
#include "proto/base/text.h"
#include "proto/base/text_file.h"
#include "proto/base/user_line.h"

namespace quorate::broker {
namespace {

// The cluster stores names and entries of up to 1024 bytes, and a hash takes part of an entry.
constexpr std::size_t kFormNameBytesMax = 1024;
constexpr std::size_t kFormGroupBytesMax = 768;
constexpr std::size_t kFormGroupsMax = 64;
constexpr std::size_t kFormPasswordBytesMax = 65'535;

Error invalid_field(std::string text) {
    return {ErrorCode::InvalidArgument, std::move(text)};
}

Result<std::string> stored_groups(std::string_view text) {
    std::string out;
    if (trim_blanks(text).empty()) return out;
    if (std::string fault = missing_value_text(text); !fault.empty())
        return invalid_field(std::move(fault));
    for (std::size_t count = 1;; ++count) {
        const std::size_t comma = std::min(text.find(','), text.size());
        const std::string_view group = trim_blanks(text.substr(0, comma));
        if (!is_group_name(group)) {
            return invalid_field(
                "expected group names separated by commas, each without spaces, colons or control "
                "characters" +
                std::string(login_group_hint(group)));
        }
        out += group;
        if (count > kFormGroupsMax || out.size() > kFormGroupBytesMax)
            return invalid_field("expected at most 64 groups, of at most 768 bytes together");
        if (comma == text.size()) return out;
        out += ',';
        text.remove_prefix(comma + 1);
    }
}

std::string hash_like(std::string_view existing, std::string_view password) {
    if (const auto before = PasswordHash::parse(existing)) {
        for (const ScramHash kind : {ScramHash::Sha256, ScramHash::Sha512}) {
            if (before->scram(kind)) return PasswordHash::make_scram(password, kind);
        }
    }
    return PasswordHash::make(password);
}

}  // namespace

Result<std::string> check_user_form(std::string_view name, std::string_view password,
                                    std::string_view groups) {
    if (!is_printable_name(name, kFormNameBytesMax) || name.find(':') != std::string_view::npos) {
        return invalid_field(
            "expected a user name of 1 to 1024 bytes, without colons or control characters");
    }
    if (trim_blanks(name).starts_with('#'))
        return invalid_field("a user name must not start with \"#\"");
    if (password.size() > kFormPasswordBytesMax)
        return invalid_field("expected a password of at most 65535 bytes");
    return stored_groups(groups);
}

bool is_hash_form(std::string_view form) {
    return form.empty() || form == "argon2id" || form == "scram-sha-256" || form == "scram-sha-512";
}

std::string new_hash(std::string_view form, std::string_view existing, std::string_view password) {
    // Admin calls take turns, since each hash takes many megabytes.
    static std::mutex one_at_a_time;
    const std::lock_guard lock(one_at_a_time);
    if (form.empty()) return hash_like(existing.substr(0, existing.find(':')), password);
    if (form == "scram-sha-256") return PasswordHash::make_scram(password, ScramHash::Sha256);
    if (form == "scram-sha-512") return PasswordHash::make_scram(password, ScramHash::Sha512);
    return PasswordHash::make(password);
}

std::string with_hash(std::string_view existing, std::string_view hash) {
    return std::string(hash).append(existing.substr(std::min(existing.find(':'), existing.size())));
}

std::string user_entry(std::string_view existing, std::string_view password,
                       std::string_view groups) {
    const std::string_view hash = existing.substr(0, existing.find(':'));
    std::string entry = password.empty() ? std::string(hash) : hash_like(hash, password);
    if (!groups.empty()) entry.append(":").append(groups);
    return entry;
}

}  // namespace quorate::broker
