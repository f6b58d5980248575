#include "broker/admin/admin_access.h"

#include <algorithm>
#include <cctype>
#include <cstdio>
#include <utility>

#include <grpcpp/grpcpp.h>

#include <fmt/format.h>
#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <openssl/sha.h>

#include "broker/auth/secret.h"
#include "proto/base/environment.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kFileBytesMax = 1U << 20U;
constexpr std::size_t kTokenBytesMax = 4096;
constexpr std::array<std::string_view, 3> kRoles{"read", "operate", "admin"};
constexpr std::string_view kBearer = "Bearer ";

std::optional<AdminRole> role_of(std::string_view text) {
    const auto* const found = std::ranges::find(kRoles, text);
    if (found == kRoles.end()) return std::nullopt;
    return static_cast<AdminRole>(found - kRoles.begin());
}

bool is_name(std::string_view text) {
    return !text.empty() && text.size() <= 128 && std::ranges::all_of(text, [](unsigned char c) {
        return std::isgraph(c) != 0 && c != ':';
    });
}

std::array<unsigned char, 32> hash_of(std::string_view token) {
    std::array<unsigned char, 32> out{};
    ::SHA256(reinterpret_cast<const unsigned char*>(token.data()), token.size(), out.data());
    return out;
}

std::string in_hex(const std::array<unsigned char, 32>& bytes) {
    return fmt::format("{:02x}", fmt::join(bytes, ""));
}

// False for anything but 64 hexadecimal digits.
bool read_hash(std::string_view text, std::array<unsigned char, 32>& out) {
    const auto digit = [](char c) {
        if (c >= '0' && c <= '9') return c - '0';
        return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
    };
    if (text.size() != 2 * out.size()) return false;
    for (std::size_t at = 0; at < out.size(); ++at) {
        const int high = digit(text[2 * at]);
        const int low = digit(text[2 * at + 1]);
        if (high < 0 || low < 0) return false;
        out[at] = static_cast<unsigned char>(high * 16 + low);
    }
    return true;
}

grpc::Status unknown(const char* text) {
    return {grpc::StatusCode::UNAUTHENTICATED, text};
}

// The name in the certificate that was checked against admin.tls.ca; nothing: there is none.
std::optional<std::string> certificate_of(const grpc::ServerContext& context) {
    const auto proof = context.auth_context();
    if (proof == nullptr || !proof->IsPeerAuthenticated()) return std::nullopt;
    const auto names = proof->FindPropertyValues(GRPC_X509_CN_PROPERTY_NAME);
    if (names.empty()) return "certificate";
    return "certificate " + std::string(names.front().data(), names.front().size());
}

}  // namespace

std::string_view to_string(AdminRole role) {
    return kRoles[static_cast<std::size_t>(role)];
}

Result<std::string> make_token(IssuedToken& record) {
    if (!is_name(record.name) || !role_of(record.role)) {
        return Error{ErrorCode::InvalidArgument,
                     "a token needs a name without colons or spaces, and the role read, "
                     "operate or admin"};
    }
    std::array<unsigned char, 32> random{};
    if (::RAND_bytes(random.data(), static_cast<int>(random.size())) != 1)
        return Error{ErrorCode::Io, "cannot generate a token: the random number generator failed"};
    std::string token = in_hex(random);
    record.hash = in_hex(hash_of(token));
    return token;
}

Result<AdminTokens> AdminTokens::parse(std::string_view text, const std::string& file) {
    AdminTokens out;
    std::size_t number = 0;
    while (!text.empty()) {
        const std::size_t end = std::min(text.find('\n'), text.size());
        std::string_view line = text.substr(0, end);
        text.remove_prefix(std::min(end + 1, text.size()));
        ++number;
        if (line.ends_with('\r')) line.remove_suffix(1);
        if (line.empty() || line.starts_with('#')) continue;
        const std::size_t first = std::min(line.find(':'), line.size());
        const std::size_t second = std::min(line.find(':', first + 1), line.size());
        const auto role = role_of(line.substr(0, second).substr(std::min(first + 1, second)));
        Line made{{std::string(line.substr(0, first)), role.value_or(AdminRole::Read)}, {}};
        const bool good = is_name(made.holder.name) && role &&
                          read_hash(line.substr(std::min(second + 1, line.size())), made.hash);
        if (!good || out.lines_.size() == kTokensMax) {
            return Error{
                ErrorCode::InvalidArgument,
                fmt::format("invalid admin tokens file: expected at most {} lines of the form "
                            "NAME:ROLE:HASH, with the role read, operate or admin; see {}:{}",
                            kTokensMax, file, number)};
        }
        out.lines_.push_back(std::move(made));
    }
    return out;
}

Result<AdminTokens> AdminTokens::read(const std::string& file) {
    auto text = read_secret_file(file, kFileBytesMax);
    if (!text.ok()) return text.error();
    return parse(*text, file);
}

const AdminTokens::Holder* AdminTokens::find(std::string_view token) const {
    const Hash hash = hash_of(token);
    const Holder* found = nullptr;
    for (const Line& line : lines_) {
        if (CRYPTO_memcmp(line.hash.data(), hash.data(), hash.size()) == 0) found = &line.holder;
    }
    return found;
}

int hash_token(const std::string& name, const std::string& role) {
    std::string token;
    for (int c = std::getchar(); c != EOF && c != '\n' && token.size() <= kTokenBytesMax;
         c = std::getchar()) {
        token.push_back(static_cast<char>(c));
    }
    const bool known = is_name(name) && role_of(role);
    if (!known || token.size() < AdminTokens::kTokenBytesMin || token.size() > kTokenBytesMax) {
        fmt::print(stderr,
                   "quorate: --hash-token needs a name without colons or spaces, and "
                   "a random token of {} to {} characters on standard input; generate "
                   "one with `openssl rand -hex 32`\n",
                   AdminTokens::kTokenBytesMin, kTokenBytesMax);
        return 2;
    }
    const std::string hash = in_hex(hash_of(token));
    OPENSSL_cleanse(token.data(), token.size());
    fmt::print("{}:{}:{}\n", name, role, hash);
    return 0;
}

void AdminAccess::use(AdminTokens tokens) {
    const std::lock_guard lock(mutex_);
    tokens_ = std::move(tokens);
}

std::optional<AdminTokens::Holder> AdminAccess::holder_of(std::string_view token) const {
    const std::string hash = in_hex(hash_of(token));
    for (const IssuedToken& each : issued_ ? issued_() : std::vector<IssuedToken>()) {
        const bool same = each.hash.size() == hash.size() &&
                          CRYPTO_memcmp(each.hash.data(), hash.data(), hash.size()) == 0;
        const auto role = role_of(each.role);
        if (same && role && SystemClock().wall() < each.until)
            return AdminTokens::Holder{each.name, *role};
    }
    const std::lock_guard lock(mutex_);
    const AdminTokens::Holder* found = tokens_ ? tokens_->find(token) : nullptr;
    return found != nullptr ? std::optional(*found) : std::nullopt;
}

grpc::Status AdminAccess::admit(const grpc::ServerContext& context, AdminRole needed,
                                std::string& who) const {
    const auto& metadata = context.client_metadata();
    const auto given = metadata.find("authorization");
    if (given != metadata.end()) {
        const std::string_view text(given->second.data(), given->second.size());
        if (!text.starts_with(kBearer))
            return unknown("invalid authorization header: expected `Bearer TOKEN`");
        const auto holder = holder_of(text.substr(kBearer.size()));
        if (!holder)
            return unknown(
                "the token is unknown, expired or revoked; check admin.tokens_file "
                "and `quoratectl token list`");
        who = "token " + holder->name;
        if (holder->role >= needed) return grpc::Status::OK;
        return {grpc::StatusCode::PERMISSION_DENIED,
                fmt::format("token {} has the role {}, but this request requires the role {}",
                            holder->name, to_string(holder->role), to_string(needed))};
    }
    if (context.peer().starts_with("unix:")) {
        who = "socket";
        return grpc::Status::OK;
    }
    if (auto certificate = certificate_of(context)) {
        who = std::move(*certificate);
        return grpc::Status::OK;
    }
    const std::lock_guard lock(mutex_);
    if (tokens_)
        return unknown(
            "authentication required: pass a token with --token-file or QUORATECTL_TOKEN");
    who = "loopback";
    return grpc::Status::OK;
}

}  // namespace quorate::broker
