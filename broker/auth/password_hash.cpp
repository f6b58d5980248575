#include "broker/auth/password_hash.h"

#include <array>
#include <utility>

#include <argon2.h>

#include <fmt/format.h>
#include <openssl/evp.h>

#include "broker/auth/secret.h"
#include "proto/base/assert.h"
#include "proto/base/base64.h"
#include "proto/base/hash.h"
#include "proto/base/number.h"
#include "proto/base/user_line.h"

namespace quorate::broker {
namespace {

// OWASP Password Storage: m = 19 MiB, t = 2, p = 1.
constexpr uint32_t kOwnMemoryKib = 19'456;
constexpr uint32_t kOwnPasses = 2;
constexpr std::size_t kOwnSaltBytes = kScramSaltBytes;
constexpr std::size_t kOwnKeyBytes = 32;
// The salt of a renewed hash is this and the digest of the one before, whose own salt is gone.
constexpr std::string_view kRenewed = "renewed:";

constexpr uint64_t kProcessBits = ~uint64_t{UINT32_MAX};  // of a stored mark

constexpr uint32_t kPassesMax = 16;
constexpr uint32_t kLanesMax = 16;
constexpr uint32_t kIterationsMax = 2'000'000;
constexpr std::size_t kSaltBytesMax = 128;
constexpr std::size_t kSha512Bytes = 64;

std::string scram_head(ScramHash hash) {
    return hash == ScramHash::Sha256 ? "$scram-sha-256$" : "$scram-sha-512$";
}

std::optional<uint32_t> number(std::string_view text, uint32_t min, uint32_t max) {
    uint32_t value = 0;
    if (!read_number(text, value) || value < min || value > max) return std::nullopt;
    return value;
}

// Takes what stands before the first `mark`, and the mark; nothing when there is none.
std::optional<std::string_view> take(std::string_view& text, char mark) {
    const std::size_t at = text.find(mark);
    if (at == std::string_view::npos) return std::nullopt;
    const std::string_view taken = text.substr(0, at);
    text.remove_prefix(at + 1);
    return taken;
}

// The number of `m=19456` and its like, up to the mark that follows.
std::optional<uint32_t> take_cost(std::string_view& text, std::string_view name, char mark,
                                  uint32_t max) {
    const auto field = take(text, mark);
    if (!field || !field->starts_with(name)) return std::nullopt;
    return number(field->substr(name.size()), 1, max);
}

std::string sha512(std::string_view password, std::string_view salt) {
    std::string key(kSha512Bytes, '\0');
    EVP_MD_CTX* const context = EVP_MD_CTX_new();
    ASSERT(context != nullptr, "out of memory");
    const bool done =
        EVP_DigestInit_ex(context, EVP_sha512(), nullptr) == 1 &&
        EVP_DigestUpdate(context, password.data(), password.size()) == 1 &&
        EVP_DigestUpdate(context, salt.data(), salt.size()) == 1 &&
        EVP_DigestFinal_ex(context, reinterpret_cast<unsigned char*>(key.data()), nullptr) == 1;
    EVP_MD_CTX_free(context);
    return done ? key : std::string();
}

std::string pbkdf2(std::string_view password, std::string_view salt, uint32_t iterations) {
    std::string key(kSha512Bytes, '\0');
    const int done = PKCS5_PBKDF2_HMAC(password.data(), static_cast<int>(password.size()),
                                       reinterpret_cast<const unsigned char*>(salt.data()),
                                       static_cast<int>(salt.size()), static_cast<int>(iterations),
                                       EVP_sha512(), static_cast<int>(key.size()),
                                       reinterpret_cast<unsigned char*>(key.data()));
    return done == 1 ? key : std::string();
}

const std::string& process_salt() {
    static const std::string kSalt = random_bytes(kOwnKeyBytes);
    return kSalt;
}

}  // namespace

std::optional<PasswordHash> PasswordHash::parse(std::string_view text) {
    if (text.starts_with("$argon2id$")) return parse_argon2id(text);
    for (const ScramHash hash : kScramHashes) {
        if (text.starts_with(scram_head(hash))) return parse_scram(text, hash);
    }
    return parse_mosquitto(text);
}

std::optional<PasswordHash> PasswordHash::parse_scram(std::string_view text, ScramHash hash) {
    text.remove_prefix(scram_head(hash).size());
    const auto iterations = take_cost(text, "i=", '$', kIterationsMax);
    const auto salt = take(text, '$');
    const auto stored = take(text, '$');
    if (!iterations || !salt || !stored) return std::nullopt;
    auto salt_bytes = decode_base64(*salt, Base64::Unpadded);
    auto stored_key = decode_base64(*stored, Base64::Unpadded);
    auto server_key = decode_base64(text, Base64::Unpadded);
    if (!salt_bytes || salt_bytes->size() < 8 || salt_bytes->size() > kSaltBytesMax ||
        !stored_key || stored_key->size() != scram_key_bytes(hash) || !server_key ||
        server_key->size() != stored_key->size()) {
        return std::nullopt;
    }
    PasswordHash out;
    out.kind_ = Kind::Scram;
    out.scram_hash_ = hash;
    out.passes_ = *iterations;
    out.salt_ = std::move(*salt_bytes);
    out.key_ = std::move(*stored_key);
    out.server_key_ = std::move(*server_key);
    return out;
}

std::optional<PasswordHash> PasswordHash::parse_argon2id(std::string_view text) {
    constexpr std::string_view kHead = "$argon2id$v=19$";
    if (!text.starts_with(kHead)) return std::nullopt;
    text.remove_prefix(kHead.size());
    PasswordHash out;
    const auto memory = take_cost(text, "m=", ',', kMemoryKibMax);
    const auto passes = take_cost(text, "t=", ',', kPassesMax);
    const auto lanes = take_cost(text, "p=", '$', kLanesMax);
    const auto salt = take(text, '$');
    if (!memory || !passes || !lanes || !salt || *memory < 8 * *lanes) return std::nullopt;
    const auto salt_bytes = decode_base64(*salt, Base64::Unpadded);
    const auto key = decode_base64(text, Base64::Unpadded);
    if (!salt_bytes || salt_bytes->size() < 8 || salt_bytes->size() > kSaltBytesMax || !key ||
        key->size() < 16 || key->size() > kSha512Bytes) {
        return std::nullopt;
    }
    out.kind_ = Kind::Argon2id;
    out.memory_kib_ = *memory;
    out.passes_ = *passes;
    out.lanes_ = *lanes;
    out.salt_ = *salt_bytes;
    out.key_ = *key;
    return out;
}

std::optional<PasswordHash> PasswordHash::parse_mosquitto(std::string_view text) {
    PasswordHash out;
    if (text.starts_with("$7$")) {
        text.remove_prefix(3);
        const auto field = take(text, '$');
        const auto iterations = field ? number(*field, 1, kIterationsMax) : std::nullopt;
        if (!iterations) return std::nullopt;
        out.kind_ = Kind::Pbkdf2Sha512;
        out.passes_ = *iterations;
    } else if (text.starts_with("$6$")) {
        text.remove_prefix(3);
        out.kind_ = Kind::Sha512;
    } else {
        return std::nullopt;
    }
    const auto salt = take(text, '$');
    const auto salt_bytes = salt ? decode_base64(*salt, Base64::Padded) : std::nullopt;
    const auto key = decode_base64(text, Base64::Padded);
    if (!salt_bytes || salt_bytes->empty() || salt_bytes->size() > kSaltBytesMax || !key ||
        key->size() != kSha512Bytes) {
        return std::nullopt;
    }
    out.salt_ = *salt_bytes;
    out.key_ = *key;
    return out;
}

std::string PasswordHash::make(std::string_view password) {
    return make_salted(password, random_bytes(kOwnSaltBytes));
}

PasswordHash PasswordHash::in_memory(std::string_view user, std::string_view password) {
    PasswordHash out;
    out.kind_ = Kind::InMemory;
    out.salt_ = process_salt() + std::string(user);
    out.key_ = out.derive(password);
    ASSERT(!out.key_.empty(), "out of memory");
    return out;
}

bool PasswordHash::outdated() const {
    if (kind_ == Kind::Argon2id) return memory_kib_ * passes_ < kOwnMemoryKib * kOwnPasses;
    return kind_ != Kind::Scram && !salt_.starts_with(kGeneratedSalt);
}

std::string PasswordHash::renewed(std::string_view password) const {
    return make_salted(password, std::string(kRenewed) + digest());
}

std::string PasswordHash::make_salted(std::string_view password, std::string salt) {
    PasswordHash fresh;
    fresh.memory_kib_ = kOwnMemoryKib;
    fresh.passes_ = kOwnPasses;
    fresh.lanes_ = 1;
    fresh.salt_ = std::move(salt);
    fresh.key_.resize(kOwnKeyBytes);
    const std::string key = fresh.derive(password);
    ASSERT(!key.empty(), "out of memory");
    return fmt::format("$argon2id$v=19$m={},t={},p=1${}${}", kOwnMemoryKib, kOwnPasses,
                       encode_base64(fresh.salt_, Base64::Unpadded),
                       encode_base64(key, Base64::Unpadded));
}

std::string PasswordHash::make_scram(std::string_view password, ScramHash hash) {
    const ScramSecret secret =
        ScramSecret::of(hash, password, random_bytes(kOwnSaltBytes), kScramIterations);
    return fmt::format("{}i={}${}${}${}", scram_head(hash), secret.iterations,
                       encode_base64(secret.salt, Base64::Unpadded),
                       encode_base64(secret.stored_key, Base64::Unpadded),
                       encode_base64(secret.server_key, Base64::Unpadded));
}

std::optional<ScramSecret> PasswordHash::scram(ScramHash hash) const {
    if (kind_ != Kind::Scram || scram_hash_ != hash) return std::nullopt;
    return ScramSecret{hash, passes_, salt_, key_, server_key_};
}

bool PasswordHash::matches(std::string_view password) const {
    if (kind_ == Kind::GoAuthPbkdf2 || kind_ == Kind::Bcrypt) return matches_go_auth(password);
    return same_secret(derive(password), key_);
}

std::string PasswordHash::digest() const {
    if (salt_.starts_with(kRenewed)) return salt_.substr(kRenewed.size());
    const std::string costs = fmt::format("{},{},{},", passes_, memory_kib_, lanes_);
    return sha512(costs + key_ + server_key_, salt_).substr(0, kOwnSaltBytes);
}

uint64_t PasswordHash::mark() const {
    return hash64(digest());
}

uint64_t PasswordHash::stored_mark() const {
    if (kind_ != Kind::InMemory) return mark();
    return (hash64(sha512({}, process_salt())) & kProcessBits) | (mark() & ~kProcessBits);
}

bool PasswordHash::may_have(uint64_t stored) const {
    const uint64_t difference = stored ^ stored_mark();
    return difference == 0 || (kind_ == Kind::InMemory && (difference & kProcessBits) != 0);
}

std::string PasswordHash::derive(std::string_view password) const {
    switch (kind_) {
        case Kind::Argon2id:
            return derive_argon2id(password);
        case Kind::Scram:
            return ScramSecret::of(scram_hash_, password, salt_, passes_).stored_key;
        case Kind::Pbkdf2Sha512:
            return pbkdf2(password, salt_, passes_);
        case Kind::Sha512:
        case Kind::InMemory:
            return sha512(password, salt_);
        case Kind::GoAuthPbkdf2:
        case Kind::Bcrypt:
            break;  // see matches_go_auth()
    }
    return {};
}

std::string PasswordHash::derive_argon2id(std::string_view password) const {
    // The library's interface takes its input as if it might write to it; without flags it does
    // not.
    std::string key(key_.size(), '\0');
    argon2_context context{};
    context.out = reinterpret_cast<uint8_t*>(key.data());
    context.outlen = static_cast<uint32_t>(key.size());
    context.pwd = reinterpret_cast<uint8_t*>(const_cast<char*>(password.data()));
    context.pwdlen = static_cast<uint32_t>(password.size());
    context.salt = reinterpret_cast<uint8_t*>(const_cast<char*>(salt_.data()));
    context.saltlen = static_cast<uint32_t>(salt_.size());
    context.t_cost = passes_;
    context.m_cost = memory_kib_;
    context.lanes = lanes_;
    context.threads = 1;  // the pool has the threads
    context.version = ARGON2_VERSION_13;
    context.flags = ARGON2_DEFAULT_FLAGS;
    return argon2_ctx(&context, Argon2_id) == ARGON2_OK ? key : std::string();
}

}  // namespace quorate::broker
