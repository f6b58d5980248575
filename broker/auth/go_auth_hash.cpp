// The password hashes of mosquitto-go-auth's files; its Argon2id has the usual form.
//
// Whether the salt of PBKDF2 is Base64 or plain text is a setting of the plugin, and not part of
// the hash. So `salt_` keeps the text, and both readings are tried.
#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include <crypt.h>

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include "broker/auth/password_hash.h"
#include "broker/auth/secret.h"
#include "proto/base/base64.h"
#include "proto/base/number.h"
#include "proto/base/text_file.h"

namespace quorate::broker {
namespace {

constexpr uint32_t kGoAuthIterationsMax = 2'000'000;
constexpr std::size_t kGoAuthSaltBytesMax = 256;
constexpr uint32_t kBcryptCostMax = 15;  // some seconds

std::optional<std::string> any_base64(std::string_view text) {
    return decode_base64(text, text.ends_with('=') ? Base64::Padded : Base64::Unpadded);
}

// "$2a$10$" and 53 characters.
bool is_bcrypt(const std::vector<std::string_view>& fields) {
    constexpr std::string_view kDigits =
        "./ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
    uint32_t cost = 0;
    return fields.size() == 4 && fields[0].empty() &&
           (fields[1] == "2a" || fields[1] == "2b" || fields[1] == "2y") && fields[2].size() == 2 &&
           read_number(fields[2], cost) && cost >= 4 && cost <= kBcryptCostMax &&
           fields[3].size() == 53 && fields[3].find_first_not_of(kDigits) == std::string_view::npos;
}

bool matches_bcrypt(std::string_view password, const std::string& hash) {
    // crypt_r() would end the password there.
    if (password.find('\0') != std::string_view::npos) return false;
    constexpr std::size_t kUsedBytes = 72;
    std::string phrase(password.substr(0, kUsedBytes));
    const auto work = std::make_unique<crypt_data>();
    const char* const made = ::crypt_r(phrase.c_str(), hash.c_str(), work.get());
    const bool same = made != nullptr && same_secret(made, hash);
    OPENSSL_cleanse(phrase.data(), phrase.size());
    OPENSSL_cleanse(work.get(), sizeof(crypt_data));
    return same;
}

}  // namespace

std::optional<PasswordHash> PasswordHash::parse_go_auth(std::string_view text) {
    const std::vector<std::string_view> fields = split_fields(text, '$');
    PasswordHash out;
    if (is_bcrypt(fields)) {
        out.kind_ = Kind::Bcrypt;
        out.key_ = text;
        return out;
    }
    if (fields.size() != 5) return std::nullopt;
    std::string_view iterations = fields[2];
    // "$pbkdf2-sha512$i=100000,l=64$SALT$KEY", the form of the PHC.
    const bool phc =
        fields[0].empty() && fields[1] == "pbkdf2-sha512" && iterations.starts_with("i=");
    if (phc) {
        iterations = iterations.substr(2, iterations.find(",l=") - 2);
    } else if (fields[0] != "PBKDF2" || (fields[1] != "sha512" && fields[1] != "sha256")) {
        return std::nullopt;
    }
    std::optional<std::string> key = any_base64(fields[4]);
    if (!read_number(iterations, out.passes_) || out.passes_ == 0 ||
        out.passes_ > kGoAuthIterationsMax || fields[3].empty() ||
        fields[3].size() > kGoAuthSaltBytesMax || !key || key->size() < 16 || key->size() > 128) {
        return std::nullopt;
    }
    out.kind_ = Kind::GoAuthPbkdf2;
    out.scram_hash_ = fields[1] == "sha256" ? ScramHash::Sha256 : ScramHash::Sha512;
    out.salt_ = fields[3];
    out.key_ = std::move(*key);
    return out;
}

bool PasswordHash::matches_go_auth(std::string_view password) const {
    if (kind_ == Kind::Bcrypt) return matches_bcrypt(password, key_);
    const auto matches_with = [&](std::string_view salt) {
        std::string key(key_.size(), '\0');
        const int done = PKCS5_PBKDF2_HMAC(
            password.data(), static_cast<int>(password.size()),
            reinterpret_cast<const unsigned char*>(salt.data()), static_cast<int>(salt.size()),
            static_cast<int>(passes_),
            scram_hash_ == ScramHash::Sha256 ? EVP_sha256() : EVP_sha512(),
            static_cast<int>(key.size()), reinterpret_cast<unsigned char*>(key.data()));
        return done == 1 && same_secret(key, key_);
    };
    const std::optional<std::string> decoded = any_base64(salt_);
    return (decoded && matches_with(*decoded)) || matches_with(salt_);
}

}  // namespace quorate::broker
