#include "broker/auth/token_keys.h"

#include <algorithm>
#include <array>
#include <optional>

#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include <openssl/bio.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>

#include "broker/auth/base64.h"
#include "broker/auth/secret.h"
#include "proto/base/hash.h"

namespace quorate::broker {
namespace {

using nlohmann::json;
using Kind = TokenKey::Kind;
using KeyPtr = std::shared_ptr<EVP_PKEY>;

constexpr std::size_t kFileBytesMax = 1U << 20;
constexpr std::size_t kKeysMax = 256;
constexpr int kTriesMax = 4;
constexpr int kRsaBitsMin = 2048;
constexpr int kRsaBitsMax = 8192;
constexpr std::size_t kSecretBytesMin = 32;  // of HS256; RFC 7518 §3.2

struct Algorithm {
    std::string_view name;
    Kind kind;
    const EVP_MD* (*digest)();
    bool pss = false;
};

constexpr std::array<Algorithm, 12> kAlgorithms = {{
    {"HS256", Kind::Hmac, EVP_sha256},
    {"HS384", Kind::Hmac, EVP_sha384},
    {"HS512", Kind::Hmac, EVP_sha512},
    {"RS256", Kind::Rsa, EVP_sha256},
    {"RS384", Kind::Rsa, EVP_sha384},
    {"RS512", Kind::Rsa, EVP_sha512},
    {"PS256", Kind::Rsa, EVP_sha256, true},
    {"PS384", Kind::Rsa, EVP_sha384, true},
    {"PS512", Kind::Rsa, EVP_sha512, true},
    {"ES256", Kind::Ec256, EVP_sha256},
    {"ES384", Kind::Ec384, EVP_sha384},
    {"ES512", Kind::Ec521, EVP_sha512},
}};

const Algorithm* find_algorithm(std::string_view name) {
    const auto found = std::ranges::find(kAlgorithms, name, &Algorithm::name);
    return found == kAlgorithms.end() ? nullptr : &*found;
}

KeyPtr owned(EVP_PKEY* key) {
    return {key, EVP_PKEY_free};
}

// A text member of a JWK; empty when there is none, nothing when it is something else.
std::optional<std::string> text_of(const json& key, const char* name) {
    const auto found = key.find(name);
    if (found == key.end()) return std::string();
    if (!found->is_string()) return std::nullopt;
    return found->get<std::string>();
}

std::optional<std::string> bytes_of(const json& key, const char* name) {
    const auto text = text_of(key, name);
    if (!text || text->empty()) return std::nullopt;
    return decode_base64(*text, Base64::Url);
}

KeyPtr key_from(const char* type, OSSL_PARAM_BLD* builder) {
    OSSL_PARAM* const params = OSSL_PARAM_BLD_to_param(builder);
    EVP_PKEY_CTX* const context = EVP_PKEY_CTX_new_from_name(nullptr, type, nullptr);
    EVP_PKEY* key = nullptr;
    if (params != nullptr && context != nullptr && EVP_PKEY_fromdata_init(context) == 1) {
        EVP_PKEY_fromdata(context, &key, EVP_PKEY_PUBLIC_KEY, params);
    }
    EVP_PKEY_CTX_free(context);
    OSSL_PARAM_free(params);
    return key == nullptr ? KeyPtr() : owned(key);
}

KeyPtr rsa_key(std::string_view modulus, std::string_view exponent) {
    const auto number = [](std::string_view bytes) {
        return BN_bin2bn(reinterpret_cast<const unsigned char*>(bytes.data()),
                         static_cast<int>(bytes.size()), nullptr);
    };
    BIGNUM* const n = number(modulus);
    BIGNUM* const e = number(exponent);
    OSSL_PARAM_BLD* const builder = OSSL_PARAM_BLD_new();
    KeyPtr key;
    if (n != nullptr && e != nullptr && builder != nullptr &&
        OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_N, n) == 1 &&
        OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_E, e) == 1) {
        key = key_from("RSA", builder);
    }
    OSSL_PARAM_BLD_free(builder);
    BN_free(n);
    BN_free(e);
    return key;
}

KeyPtr ec_key(const char* curve, const std::string& point) {
    OSSL_PARAM_BLD* const builder = OSSL_PARAM_BLD_new();
    KeyPtr key;
    if (builder != nullptr &&
        OSSL_PARAM_BLD_push_utf8_string(builder, OSSL_PKEY_PARAM_GROUP_NAME, curve, 0) == 1 &&
        OSSL_PARAM_BLD_push_octet_string(builder, OSSL_PKEY_PARAM_PUB_KEY, point.data(),
                                         point.size()) == 1) {
        key = key_from("EC", builder);
    }
    OSSL_PARAM_BLD_free(builder);
    return key;
}

// What a public key may sign; nothing when it is weak, too large or of a kind that is not known.
std::optional<Kind> kind_of(EVP_PKEY* key) {
    const int bits = EVP_PKEY_get_bits(key);
    if (EVP_PKEY_is_a(key, "RSA") == 1) {
        return bits >= kRsaBitsMin && bits <= kRsaBitsMax ? std::optional(Kind::Rsa) : std::nullopt;
    }
    std::array<char, 64> curve{};
    if (EVP_PKEY_is_a(key, "EC") != 1 ||
        EVP_PKEY_get_group_name(key, curve.data(), curve.size(), nullptr) != 1) {
        return std::nullopt;
    }
    const std::string_view name = curve.data();
    if (name == "prime256v1" || name == "P-256") return Kind::Ec256;
    if (name == "secp384r1" || name == "P-384") return Kind::Ec384;
    if (name == "secp521r1" || name == "P-521") return Kind::Ec521;
    return std::nullopt;
}

// Half the signature of ES256 and its like: the length of a coordinate.
std::size_t coordinate_bytes(Kind kind) {
    return kind == Kind::Ec256 ? 32 : kind == Kind::Ec384 ? 48 : 66;
}

bool read_ec(const json& from, TokenKey& out) {
    const auto curve = text_of(from, "crv");
    const auto x = bytes_of(from, "x");
    const auto y = bytes_of(from, "y");
    if (!curve || !x || !y) return false;
    out.kind = *curve == "P-256" ? Kind::Ec256 : *curve == "P-384" ? Kind::Ec384 : Kind::Ec521;
    const std::size_t size = coordinate_bytes(out.kind);
    if (x->size() != size || y->size() != size) return false;
    out.key = ec_key(curve->c_str(), "\x04" + *x + *y);
    return out.key != nullptr && EVP_PKEY_get_bits(out.key.get()) > 0;
}

bool read_rsa(const json& from, TokenKey& out) {
    const auto modulus = bytes_of(from, "n");
    const auto exponent = bytes_of(from, "e");
    if (!modulus || !exponent || modulus->size() > kRsaBitsMax / 8 || exponent->size() > 8) {
        return false;
    }
    out.kind = Kind::Rsa;
    out.key = rsa_key(*modulus, *exponent);
    return out.key != nullptr && kind_of(out.key.get()) == Kind::Rsa;
}

bool read_secret(const json& from, TokenKey& out) {
    const auto secret = bytes_of(from, "k");
    if (!secret || secret->size() < kSecretBytesMin) return false;
    out.kind = Kind::Hmac;
    out.secret = *secret;
    return true;
}

enum class Read : uint8_t { Good, Other, Bad };

Read read_jwk(const json& from, TokenKey& out) {
    if (!from.is_object()) return Read::Bad;
    const auto type = text_of(from, "kty");
    const auto use = text_of(from, "use");
    const auto curve = text_of(from, "crv");
    const auto id = text_of(from, "kid");
    const auto algorithm = text_of(from, "alg");
    if (!type || type->empty() || !use || !curve || !id || !algorithm) return Read::Bad;
    if (!use->empty() && *use != "sig") return Read::Other;
    out.id = *id;
    out.algorithm = *algorithm;
    bool good = false;
    if (*type == "EC") {
        if (*curve != "P-256" && *curve != "P-384" && *curve != "P-521") return Read::Other;
        good = read_ec(from, out);
    } else if (*type == "RSA") {
        good = read_rsa(from, out);
    } else if (*type == "oct") {
        good = read_secret(from, out);
    } else {
        return Read::Other;
    }
    if (!good) return Read::Bad;
    if (algorithm->empty()) return Read::Good;
    const Algorithm* const known = find_algorithm(*algorithm);
    if (known == nullptr) return Read::Other;
    return known->kind == out.kind ? Read::Good : Read::Bad;
}

// Nothing when one of them is weak, malformed or of a kind that is not known.
std::vector<TokenKey> read_pem(std::string_view text) {
    constexpr std::string_view kBegin = "-----BEGIN ";
    std::vector<TokenKey> keys;
    BIO* const in = BIO_new_mem_buf(text.data(), static_cast<int>(text.size()));
    for (std::size_t at = text.find(kBegin); at != std::string_view::npos;
         at = text.find(kBegin, at + 1)) {
        const KeyPtr key = owned(PEM_read_bio_PUBKEY(in, nullptr, nullptr, nullptr));
        const auto kind = key != nullptr ? kind_of(key.get()) : std::nullopt;
        if (!kind || keys.size() == kKeysMax) {
            keys.clear();
            break;
        }
        unsigned char* bytes = nullptr;
        const int size = i2d_PUBKEY(key.get(), &bytes);
        TokenKey& read = keys.emplace_back();
        read.kind = *kind;
        read.key = key;
        read.mark = hash64(
            {reinterpret_cast<const char*>(bytes), static_cast<std::size_t>(std::max(size, 0))});
        OPENSSL_free(bytes);
    }
    BIO_free(in);
    ERR_clear_error();
    return keys;
}

bool verify_hmac(const Algorithm& algorithm, const TokenKey& key, const TokenKeys::Signed& token) {
    std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
    unsigned size = 0;
    const bool done =
        HMAC(algorithm.digest(), key.secret.data(), static_cast<int>(key.secret.size()),
             reinterpret_cast<const unsigned char*>(token.text.data()), token.text.size(),
             digest.data(), &size) != nullptr;
    return done &&
           same_secret({reinterpret_cast<const char*>(digest.data()), size}, token.signature);
}

// r and s side by side, as tokens have them, to what OpenSSL wants.
std::string der_signature(std::string_view raw) {
    const auto number = [](std::string_view bytes) {
        return BN_bin2bn(reinterpret_cast<const unsigned char*>(bytes.data()),
                         static_cast<int>(bytes.size()), nullptr);
    };
    ECDSA_SIG* const pair = ECDSA_SIG_new();
    if (pair == nullptr) return {};
    // Takes both over.
    ECDSA_SIG_set0(pair, number(raw.substr(0, raw.size() / 2)), number(raw.substr(raw.size() / 2)));
    unsigned char* bytes = nullptr;
    const int size = i2d_ECDSA_SIG(pair, &bytes);
    std::string der;
    if (size > 0) der.assign(reinterpret_cast<const char*>(bytes), static_cast<std::size_t>(size));
    OPENSSL_free(bytes);
    ECDSA_SIG_free(pair);
    return der;
}

bool verify_public(const Algorithm& algorithm, const TokenKey& key,
                   const TokenKeys::Signed& token) {
    std::string signature(token.signature);
    if (algorithm.kind != Kind::Rsa) {
        if (signature.size() != 2 * coordinate_bytes(algorithm.kind)) return false;
        signature = der_signature(token.signature);
    }
    EVP_MD_CTX* const context = EVP_MD_CTX_new();
    EVP_PKEY_CTX* options = nullptr;
    bool good = context != nullptr && EVP_DigestVerifyInit(context, &options, algorithm.digest(),
                                                           nullptr, key.key.get()) == 1;
    if (good && algorithm.pss) {
        good = EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) == 1 &&
               EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST) == 1;
    }
    good = good &&
           EVP_DigestVerify(
               context, reinterpret_cast<const unsigned char*>(signature.data()), signature.size(),
               reinterpret_cast<const unsigned char*>(token.text.data()), token.text.size()) == 1;
    EVP_MD_CTX_free(context);
    ERR_clear_error();
    return good;
}

}  // namespace

Result<TokenKeys> TokenKeys::parse(std::string_view text, const std::string& file) {
    const auto refused = [&file](const std::string& expected) {
        return Error{ErrorCode::InvalidArgument, fmt::format("{}: expected {}", file, expected)};
    };
    TokenKeys out;
    if (text.find("-----BEGIN ") != std::string_view::npos) {
        out.keys_ = read_pem(text);
        if (!out.keys_.empty()) return out;
        return refused("only PEM public keys: RSA (2048 to 8192 bits), P-256, P-384 or P-521");
    }
    const json document = json::parse(text, nullptr, false);
    const auto keys = document.is_object() ? document.find("keys") : document.end();
    if (keys == document.end() || !keys->is_array() || keys->size() > kKeysMax) {
        return refused("PEM public keys or a JWKS: {\"keys\": [...]}");
    }
    for (const json& each : *keys) {
        TokenKey key;
        const Read read = read_jwk(each, key);
        key.mark = hash64(each.dump(-1, ' ', false, json::error_handler_t::replace));
        ERR_clear_error();
        if (read == Read::Good) out.keys_.push_back(std::move(key));
        if (read != Read::Bad) continue;
        return refused(
            fmt::format("a valid key in JWKS entry {} (RSA keys need at least 2048 bits, secrets "
                        "at least 32 bytes)",
                        &each - &keys->front() + 1));
    }
    if (out.keys_.empty()) return refused("at least one signing key of a supported type");
    return out;
}

Result<TokenKeys> TokenKeys::load(const std::string& file) {
    const Result<std::string> text = read_secret_file(file, kFileBytesMax);
    if (!text) return text.error();
    return parse(*text, file);
}

const TokenKey* TokenKeys::verify(const Signed& token) const {
    const Algorithm* const algorithm = find_algorithm(token.algorithm);
    if (algorithm == nullptr) return nullptr;
    int tries = 0;
    const auto signer = std::ranges::find_if(keys_, [&](const TokenKey& key) {
        if (key.kind != algorithm->kind) return false;
        if (!key.algorithm.empty() && key.algorithm != token.algorithm) return false;
        if (!key.id.empty() && !token.key_id.empty() && key.id != token.key_id) return false;
        if (++tries > kTriesMax) return false;
        return key.kind == Kind::Hmac ? verify_hmac(*algorithm, key, token)
                                      : verify_public(*algorithm, key, token);
    });
    return signer == keys_.end() ? nullptr : &*signer;
}

}  // namespace quorate::broker
