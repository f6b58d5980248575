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

#include "broker/admin/console_channel.h"
#include "broker/admin/local_peer.h"
#include "proto/base/ascii.h"
#include "proto/base/environment.h"
#include "proto/base/hex.h"
#include "proto/base/text_file.h"

namespace quorate::broker {
namespace {

using Verdict = AdminLogin::Verdict;

constexpr std::size_t kFileBytesMax = 1U << 20U;
constexpr std::size_t kTokenBytesMax = 4096;
constexpr std::array<std::string_view, 4> kRoles{"read", "inspect", "operate", "admin"};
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

// False for anything but 64 hexadecimal digits.
bool read_hash(std::string_view text, std::array<unsigned char, 32>& out) {
    const auto bytes = decode_hex(text);
    if (!bytes || bytes->size() != out.size()) return false;
    std::ranges::copy(*bytes, out.begin());
    return true;
}

// Removes what stands before the first colon, and the colon.
std::string_view take_token_field(std::string_view& rest) {
    const std::string_view field = rest.substr(0, rest.find(':'));
    rest.remove_prefix(std::min(rest.size(), field.size() + 1));
    return trim_blanks(field);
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
    if (role == AdminRole::InspectAndOperate) return "inspect+operate";
    return kRoles[static_cast<std::size_t>(role)];
}

Result<std::string> make_token(IssuedToken& record) {
    if (!is_name(record.name) || !role_of(record.role)) {
        return Error{ErrorCode::InvalidArgument,
                     "a token needs a name without colons or spaces, and the role read, "
                     "inspect, operate or admin"};
    }
    std::array<unsigned char, 32> random{};
    if (::RAND_bytes(random.data(), static_cast<int>(random.size())) != 1)
        return Error{ErrorCode::Io, "cannot generate a token: the random number generator failed"};
    std::string token = encode_hex(random);
    record.hash = encode_hex(hash_of(token));
    return token;
}

Result<AdminTokens> AdminTokens::parse(std::string_view text, const std::string& file) {
    AdminTokens out;
    const Status read = for_each_line(text, file, [&out](const TextLine& line) -> Status {
        std::string_view rest =
            line.text.substr(0, std::min(line.text.find(" #"), line.text.find("\t#")));
        if (std::ranges::count(rest, ':') != 2)
            return line.error("expected NAME:ROLE:HASH, as `quorate --hash-token` prints it");
        const std::string_view name = take_token_field(rest);
        if (!is_name(name))
            return line.error("expected a name of 1 to 128 ASCII characters without spaces");
        const auto role = role_of(lower_case(take_token_field(rest)));
        if (!role) return line.error("expected the role read, inspect, operate or admin");
        Line made{{std::string(name), *role}, {}};
        if (!read_hash(take_token_field(rest), made.hash)) {
            return line.error(
                "expected a hash of 64 hexadecimal digits from `quorate --hash-token`");
        }
        if (out.lines_.size() == kTokensMax)
            return line.error(fmt::format("more tokens than the limit of {}", kTokensMax));
        out.add(std::move(made), line);
        return {};
    });
    if (!read.ok()) return read.error();
    return out;
}

void AdminTokens::add(Line made, const TextLine& at) {
    made.number = at.number;
    for (const Line& earlier : lines_) {
        if (earlier.hash == made.hash) {
            warnings_.add(
                at
                    .error(fmt::format(
                        "this line replaces line {0}, which has the same token; remove line {0}",
                        earlier.number))
                    .message);
        } else if (earlier.holder.name == made.holder.name) {
            warnings_.add(at.error(fmt::format("line {0} has the same name, and both tokens are "
                                               "valid; remove line {0} to revoke its token",
                                               earlier.number))
                              .message);
        }
    }
    lines_.push_back(std::move(made));
}

Result<AdminTokens> AdminTokens::read(const std::string& file) {
    auto text = read_file_bytes(file, kFileBytesMax);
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
    Result<std::string> line = read_secret_line(*stdin, "standard input", kTokenBytesMax);
    if (!line) {
        fmt::print(stderr, "quorate: {}\n", line.error().message);
        return 2;
    }
    const std::string_view token = trim_blanks(*line);
    // gRPC metadata carries nothing else.
    const bool ascii = std::ranges::all_of(token, [](char c) { return c >= ' ' && c <= '~'; });
    const bool known = is_name(name) && !name.starts_with('#') && role_of(role);
    if (!known || !ascii || token.size() < AdminTokens::kTokenBytesMin) {
        fmt::print(stderr,
                   "quorate: --hash-token needs a name without colons, spaces or a leading #, and "
                   "a random token of {} to {} ASCII characters on standard input; generate "
                   "one with `openssl rand -hex 32`\n",
                   AdminTokens::kTokenBytesMin, kTokenBytesMax);
        return 2;
    }
    const std::string hash = encode_hex(hash_of(token));
    OPENSSL_cleanse(line->data(), line->size());
    fmt::print("{}:{}:{}\n", name, role, hash);
    return 0;
}

void AdminAccess::use(AdminTokens tokens) {
    const std::lock_guard lock(mutex_);
    tokens_ = std::move(tokens);
}

std::optional<AdminTokens::Holder> AdminAccess::holder_of(std::string_view token) const {
    const std::string hash = encode_hex(hash_of(token));
    if (const std::optional<IssuedToken> issued = issued_ ? issued_(hash) : std::nullopt) {
        const auto role = role_of(issued->role);
        if (role && SystemClock().wall() < issued->until)
            return AdminTokens::Holder{issued->name, *role};
    }
    const std::lock_guard lock(mutex_);
    const AdminTokens::Holder* found = tokens_ ? tokens_->find(token) : nullptr;
    return found != nullptr ? std::optional(*found) : std::nullopt;
}

std::string AdminAccess::random_key() {
    std::array<unsigned char, 32> random{};
    if (::RAND_bytes(random.data(), static_cast<int>(random.size())) != 1)
        QUORATE_FATAL("the random number generator failed");
    return encode_hex(random);
}

std::optional<std::string> AdminAccess::browser_of(const grpc::ServerContext& context) const {
    const auto& metadata = context.client_metadata();
    const auto given = metadata.find(kConsoleMetadata);
    if (given == metadata.end()) return std::nullopt;
    const std::string_view text(given->second.data(), given->second.size());
    const std::size_t size = console_key_.size();
    if (text.size() < size || CRYPTO_memcmp(text.data(), console_key_.data(), size) != 0)
        return std::nullopt;
    return std::string(text.substr(size));
}

AdminLogin AdminAccess::log_in(std::string_view token, bool may_wait) const {
    if (token.size() > kBearerBytesMax)
        return {.refusal = "the token is longer than the limit of 16 KiB"};
    // As sent first: an existing hash may include the blanks around its token.
    const std::string_view trimmed = trim_blanks(token);
    auto holder = holder_of(token);
    if (!holder && trimmed != token) holder = holder_of(trimmed);
    if (holder) return {Verdict::Accepted, "token " + holder->name, holder->role};
    if (std::ranges::count(trimmed, '.') != 2) {
        return {.refusal =
                    "the token is unknown, expired or revoked; check admin.tokens_file "
                    "and `quoratectl token list`"};
    }
    if (jwt_ != nullptr) return jwt_(trimmed, may_wait);
    return {.refusal = "the token is a JWT, but admin.jwt.keys is not set on this node"};
}

AdminLogin AdminAccess::log_in(const grpc::ServerContext& context) const {
    const auto& metadata = context.client_metadata();
    const auto given = metadata.find("authorization");
    if (given != metadata.end()) {
        const std::string_view text(given->second.data(), given->second.size());
        if (text.starts_with(kBearer)) return log_in(text.substr(kBearer.size()), true);
        return {.refusal = "invalid authorization header: expected `Bearer TOKEN`"};
    }
    if (metadata.count(kConsoleMetadata) != 0) return {.refusal = "the console requires a token"};
    if (context.peer().starts_with("unix:")) return {Verdict::Accepted, "socket", AdminRole::Admin};
    if (auto certificate = certificate_of(context))
        return {Verdict::Accepted, std::move(*certificate), AdminRole::Admin};
    return log_in_locally(context);
}

AdminLogin AdminAccess::log_in_locally(const grpc::ServerContext& context) const {
    const auto refused = [](std::string_view why) {
        return AdminLogin{.refusal = fmt::format("authentication required{}: pass a token with "
                                                 "--token-file or QUORATECTL_TOKEN",
                                                 why)};
    };
    if (const std::lock_guard lock(mutex_); tokens_ || jwt_ != nullptr) return refused("");
    if (has_logins_.load()) {
        // The account of a proxy says nothing about its client.
        for (const char* header : {"forwarded", "x-forwarded-for", "x-real-ip", "via"}) {
            if (context.client_metadata().contains(header)) return refused(" behind a proxy");
        }
        const auto account = tcp_peer_account(context.peer(), address_);
        if (!account) return refused(", because the caller's account is unknown");
        if (!is_own_account(*account)) {
            return refused(fmt::format(
                ", because user {} is neither root nor the broker's own account", *account));
        }
    }
    return {Verdict::Accepted, "loopback", AdminRole::Admin};
}

grpc::Status check_role(const AdminLogin& login, AdminRole needed) {
    switch (login.verdict) {
        case Verdict::Unauthenticated:
            return {grpc::StatusCode::UNAUTHENTICATED, login.refusal};
        case Verdict::NoRole:
            return {grpc::StatusCode::PERMISSION_DENIED, login.refusal};
        case Verdict::Unavailable:
            return {grpc::StatusCode::UNAVAILABLE, login.refusal};
        case Verdict::Accepted:
            break;
    }
    if (includes(login.role, needed)) return grpc::Status::OK;
    return {grpc::StatusCode::PERMISSION_DENIED,
            fmt::format("{} has the role {}, but this request requires the role {}", login.who,
                        to_string(login.role),
                        needed == AdminRole::Inspect ? "admin or inspect" : to_string(needed))};
}

}  // namespace quorate::broker
