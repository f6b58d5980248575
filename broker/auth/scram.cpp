#include "broker/auth/scram.h"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "broker/auth/secret.h"
#include "proto/base/assert.h"
#include "proto/base/base64.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kNonceBytes = 18;
constexpr std::size_t kMessageBytesMax = 4096;

const EVP_MD* digest_of(ScramHash hash) {
    return hash == ScramHash::Sha256 ? EVP_sha256() : EVP_sha512();
}

std::string hmac(ScramHash hash, std::string_view key, std::string_view text) {
    std::string out(scram_key_bytes(hash), '\0');
    unsigned size = 0;
    const auto* const done = HMAC(digest_of(hash), key.data(), static_cast<int>(key.size()),
                                  reinterpret_cast<const unsigned char*>(text.data()), text.size(),
                                  reinterpret_cast<unsigned char*>(out.data()), &size);
    ASSERT(done != nullptr && size == out.size(), "out of memory");
    return out;
}

std::string plain_hash(ScramHash hash, std::string_view text) {
    std::string out(scram_key_bytes(hash), '\0');
    ASSERT(EVP_Digest(text.data(), text.size(), reinterpret_cast<unsigned char*>(out.data()),
                      nullptr, digest_of(hash), nullptr) == 1,
           "out of memory");
    return out;
}

// The value of `r=...`, up to the next comma or the end, and takes both.
std::optional<std::string_view> take_value(std::string_view& text, std::string_view name) {
    if (!text.starts_with(name)) return std::nullopt;
    const std::size_t end = std::min(text.find(','), text.size());
    const std::string_view value = text.substr(name.size(), end - name.size());
    text.remove_prefix(std::min(end + 1, text.size()));
    return value;
}

// A name in which =2C stands for a comma and =3D for an equals sign.
std::optional<std::string> plain_name(std::string_view text) {
    std::string out;
    while (!text.empty()) {
        const bool comma = text.starts_with("=2C");
        const bool equals = text.starts_with("=3D");
        const char c = comma ? ',' : text.front();
        if (c == '=' && !equals) return std::nullopt;
        if (static_cast<unsigned char>(c) < 0x20 || c == 0x7F) return std::nullopt;
        out.push_back(c);
        text.remove_prefix(comma || equals ? 3 : 1);
    }
    return out.empty() ? std::nullopt : std::optional(out);
}

bool is_nonce(std::string_view text) {
    return !text.empty() &&
           std::ranges::all_of(text, [](char c) { return c > 0x20 && c < 0x7F && c != ','; });
}

}  // namespace

std::string_view scram_method(ScramHash hash) {
    return hash == ScramHash::Sha256 ? "SCRAM-SHA-256" : "SCRAM-SHA-512";
}

std::optional<ScramHash> scram_hash(std::string_view method) {
    const auto found = std::ranges::find(kScramHashes, method, scram_method);
    return found == kScramHashes.end() ? std::nullopt : std::optional(*found);
}

std::size_t scram_key_bytes(ScramHash hash) {
    return hash == ScramHash::Sha256 ? 32 : 64;
}

ScramSecret ScramSecret::of(ScramHash hash, std::string_view password, std::string salt,
                            uint32_t iterations) {
    std::string salted(scram_key_bytes(hash), '\0');
    const int done = PKCS5_PBKDF2_HMAC(password.data(), static_cast<int>(password.size()),
                                       reinterpret_cast<const unsigned char*>(salt.data()),
                                       static_cast<int>(salt.size()), static_cast<int>(iterations),
                                       digest_of(hash), static_cast<int>(salted.size()),
                                       reinterpret_cast<unsigned char*>(salted.data()));
    ASSERT(done == 1, "out of memory");
    return {hash, iterations, std::move(salt), plain_hash(hash, hmac(hash, salted, "Client Key")),
            hmac(hash, salted, "Server Key")};
}

ScramSecret ScramSecret::stand_in(ScramHash hash, std::string_view name, std::string_view key) {
    // Another one for each hash, as the lines of a user have.
    const std::string asked = std::string(scram_method(hash)) + ' ' + std::string(name);
    std::string salt = hmac(ScramHash::Sha256, key, asked).substr(0, kScramSaltBytes);
    const std::string nobodys(scram_key_bytes(hash), '\0');
    return {hash, kScramIterations, std::move(salt), nobodys, nobodys};
}

std::string ScramExchange::make_nonce() {
    return encode_base64(random_bytes(kNonceBytes), Base64::Padded);
}

std::optional<ScramExchange> ScramExchange::begin(ScramHash hash, std::string_view client_first) {
    if (client_first.size() > kMessageBytesMax) return std::nullopt;
    // No channel binding, and nobody who acts for somebody else.
    ScramExchange out;
    out.hash_ = hash;
    out.header_ = client_first.substr(0, 3);
    if (out.header_ != "n,," && out.header_ != "y,,") return std::nullopt;
    client_first.remove_prefix(3);
    out.message_ = client_first;
    const auto name = take_value(client_first, "n=");
    const auto nonce = name ? take_value(client_first, "r=") : std::nullopt;
    auto username = name ? plain_name(*name) : std::nullopt;
    if (!username || !nonce || !is_nonce(*nonce)) return std::nullopt;
    out.username_ = std::move(*username);
    out.nonce_ = *nonce;
    return out;
}

std::string ScramExchange::challenge(ScramSecret secret, std::unique_ptr<const Proof> proof,
                                     std::string_view nonce) {
    secret_ = std::move(secret);
    proof_ = std::move(proof);
    nonce_ += nonce;
    std::string answer = fmt::format(
        "r={},s={},i={}", nonce_, encode_base64(secret_.salt, Base64::Padded), secret_.iterations);
    message_ += "," + answer;
    return answer;
}

std::optional<std::string> ScramExchange::finish(std::string_view client_final) {
    const std::size_t end = client_final.rfind(",p=");
    if (client_final.size() > kMessageBytesMax || end == std::string_view::npos)
        return std::nullopt;
    const std::string_view without_proof = client_final.substr(0, end);
    auto shown = decode_base64(client_final.substr(end + 3), Base64::Padded);
    std::string_view rest = without_proof;
    const auto header = take_value(rest, "c=");
    const auto nonce = header ? take_value(rest, "r=") : std::nullopt;
    if (!nonce || *header != encode_base64(header_, Base64::Padded) || *nonce != nonce_ || !shown ||
        shown->size() != scram_key_bytes(hash_)) {
        return std::nullopt;
    }
    message_ += ",";
    message_ += without_proof;
    const std::string signature = hmac(hash_, secret_.stored_key, message_);
    for (std::size_t i = 0; i < signature.size(); ++i)
        (*shown)[i] = static_cast<char>((*shown)[i] ^ signature[i]);
    const bool right = same_secret(plain_hash(hash_, *shown), secret_.stored_key);
    if (!right || proof_ == nullptr) return std::nullopt;
    return "v=" + encode_base64(hmac(hash_, secret_.server_key, message_), Base64::Padded);
}

}  // namespace quorate::broker
