#include "broker/auth/token_keys.h"

#include <algorithm>
#include <array>
#include <filesystem>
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

#include "broker/auth/secret.h"
#include "proto/base/base64.h"
#include "proto/base/hash.h"
#include "proto/base/json_text.h"
#include "proto/base/text.h"
#include "proto/base/text_file.h"
#include "proto/base/url_text.h"

namespace quorate::broker {
namespace {

using nlohmann::json;
using Kind = TokenKey::Kind;
using KeyPtr = std::shared_ptr<EVP_PKEY>;

constexpr std::string_view kPemBegin = "-----BEGIN ";
constexpr std::size_t kQuotedBytesMax = 100;
constexpr int kTriesMax = 4;
constexpr int kRsaBitsMin = 2048;
constexpr int kRsaBitsMax = 8192;
constexpr std::size_t kSecretBytesMin = 32;  // of HS256; RFC 7518 §3.2

struct Algorithm {
    std::string_view name;
    Kind kind;
    const EVP_MD* (*digest)();  // null: the key has its own
    bool pss = false;
};

constexpr std::array<Algorithm, 16> kAlgorithms = {{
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
    {"EdDSA", Kind::Ed25519, nullptr},
    {"EdDSA", Kind::Ed448, nullptr},
    {"Ed25519", Kind::Ed25519, nullptr},
    {"Ed448", Kind::Ed448, nullptr},
}};

const Algorithm* find_algorithm(std::string_view name, Kind kind) {
    const auto found = std::ranges::find_if(
        kAlgorithms, [&](const Algorithm& each) { return each.name == name && each.kind == kind; });
    return found == kAlgorithms.end() ? nullptr : &*found;
}

Error unusable(std::string cause) {
    return {ErrorCode::InvalidArgument, std::move(cause)};
}

// Text of a key set for a message: short, and escaped for the terminal.
std::string quoted_member(const std::string& text) {
    return json(text.substr(0, kQuotedBytesMax))
        .dump(-1, ' ', true, json::error_handler_t::replace);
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

// Some issuers pad their numbers, or use the standard alphabet.
std::optional<std::string> bytes_of(const json& key, const char* name) {
    auto text = text_of(key, name);
    if (!text || text->empty()) return std::nullopt;
    text->erase(text->find_last_not_of('=') + 1);
    std::ranges::replace(*text, '+', '-');
    std::ranges::replace(*text, '/', '_');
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

// What a public key may sign.
Result<Kind> kind_of(EVP_PKEY* key) {
    if (EVP_PKEY_is_a(key, "RSA") == 1) {
        const int bits = EVP_PKEY_get_bits(key);
        if (bits >= kRsaBitsMin && bits <= kRsaBitsMax) return Kind::Rsa;
        return unusable(fmt::format("expected an RSA key of {} to {} bits, got {}", kRsaBitsMin,
                                    kRsaBitsMax, bits));
    }
    if (EVP_PKEY_is_a(key, "ED25519") == 1) return Kind::Ed25519;
    if (EVP_PKEY_is_a(key, "ED448") == 1) return Kind::Ed448;
    std::array<char, 64> curve{};
    if (EVP_PKEY_is_a(key, "EC") == 1 &&
        EVP_PKEY_get_group_name(key, curve.data(), curve.size(), nullptr) == 1) {
        const std::string_view name = curve.data();
        if (name == "prime256v1" || name == "P-256") return Kind::Ec256;
        if (name == "secp384r1" || name == "P-384") return Kind::Ec384;
        if (name == "secp521r1" || name == "P-521") return Kind::Ec521;
    }
    return unusable("expected an RSA, P-256, P-384, P-521, Ed25519 or Ed448 key");
}

// `expected`: the error if `key` is null.
Result<TokenKey> public_key(KeyPtr key, const char* expected) {
    ERR_clear_error();
    if (key == nullptr) return unusable(expected);
    const Result<Kind> kind = kind_of(key.get());
    if (!kind) return kind.error();
    TokenKey out;
    out.kind = *kind;
    out.key = std::move(key);
    return out;
}

// Half the signature of ES256 and its like: the length of a coordinate.
std::size_t coordinate_bytes(Kind kind) {
    return kind == Kind::Ec256 ? 32 : kind == Kind::Ec384 ? 48 : 66;
}

Result<TokenKey> read_ec(const json& from) {
    const std::string curve = text_of(from, "crv").value_or("");
    if (curve != "P-256" && curve != "P-384" && curve != "P-521")
        return unusable("expected the curve P-256, P-384 or P-521, got " + quoted_member(curve));
    const std::size_t size = coordinate_bytes(curve == "P-256"   ? Kind::Ec256
                                              : curve == "P-384" ? Kind::Ec384
                                                                 : Kind::Ec521);
    const auto x = bytes_of(from, "x");
    const auto y = bytes_of(from, "y");
    const bool whole = x && y && x->size() == size && y->size() == size;
    return public_key(whole ? ec_key(curve.c_str(), "\x04" + *x + *y) : nullptr,
                      "expected a point of the curve in x and y");
}

Result<TokenKey> read_okp(const json& from) {
    const std::string curve = text_of(from, "crv").value_or("");
    if (curve != "Ed25519" && curve != "Ed448")
        return unusable("expected the curve Ed25519 or Ed448, got " + quoted_member(curve));
    const std::string x = bytes_of(from, "x").value_or("");
    return public_key(owned(EVP_PKEY_new_raw_public_key(
                          curve == "Ed448" ? EVP_PKEY_ED448 : EVP_PKEY_ED25519, nullptr,
                          reinterpret_cast<const unsigned char*>(x.data()), x.size())),
                      "expected a public key of the curve in x");
}

Result<TokenKey> read_pem_key(std::string_view block) {
    BIO* const in = BIO_new_mem_buf(block.data(), static_cast<int>(block.size()));
    // Without a callback, OpenSSL asks the terminal for the password of an encrypted block.
    const auto no_password = [](char*, int, int, void*) { return -1; };
    KeyPtr key = owned(PEM_read_bio_PUBKEY(in, nullptr, no_password, nullptr));
    BIO_free(in);
    return public_key(std::move(key), block.starts_with("-----BEGIN CERTIFICATE")
                                          ? "expected a public key, not a certificate; extract it "
                                            "with `openssl x509 -pubkey -noout`"
                                          : "expected a valid PEM public key");
}

Result<TokenKey> read_rsa(const json& from) {
    // Cloud Foundry's UAA has the key as PEM in `value`.
    const std::string pem = text_of(from, "value").value_or("");
    if (!from.contains("n") && pem.starts_with(kPemBegin)) return read_pem_key(pem);
    const auto modulus = bytes_of(from, "n");
    const auto exponent = bytes_of(from, "e");
    const bool whole = modulus && exponent && exponent->size() <= 8;
    return public_key(whole ? rsa_key(*modulus, *exponent) : nullptr,
                      "expected Base64 numbers in n and e");
}

Result<TokenKey> read_secret(const json& from) {
    auto secret = bytes_of(from, "k");
    if (!secret || secret->size() < kSecretBytesMin) {
        return unusable(
            fmt::format("expected a Base64 secret of at least {} bytes in k", kSecretBytesMin));
    }
    TokenKey out;
    out.secret = std::move(*secret);
    return out;
}

Result<TokenKey> read_material(const json& from) {
    const std::string type = text_of(from, "kty").value_or("");
    if (type == "RSA") return read_rsa(from);
    if (type == "EC") return read_ec(from);
    if (type == "OKP") return read_okp(from);
    if (type == "oct") return read_secret(from);
    return unusable("expected the kty RSA, EC, OKP or oct, got " + quoted_member(type));
}

uint64_t der_mark(EVP_PKEY* key) {
    unsigned char* bytes = nullptr;
    const int size = i2d_PUBKEY(key, &bytes);
    const uint64_t mark =
        hash64({reinterpret_cast<const char*>(bytes), static_cast<std::size_t>(std::max(size, 0))});
    OPENSSL_free(bytes);
    return mark;
}

Result<TokenKey> read_jwk(const json& from) {
    if (!from.is_object()) return unusable("expected a JSON object");
    const auto use = text_of(from, "use");
    const auto id = text_of(from, "kid");
    const auto algorithm = text_of(from, "alg");
    if (!use || !id || !algorithm) return unusable("expected strings in kid, alg and use");
    if (!use->empty() && *use != "sig")
        return unusable("expected the use sig, got " + quoted_member(*use));
    Result<TokenKey> key = read_material(from);
    if (!key) return key;
    if (!algorithm->empty() && find_algorithm(*algorithm, key->kind) == nullptr) {
        return unusable("expected a signature algorithm for this type of key in alg, got " +
                        quoted_member(*algorithm));
    }
    key->id = *id;
    key->algorithm = *algorithm;
    const uint64_t material = key->key != nullptr ? der_mark(key->key.get()) : hash64(key->secret);
    key->mark = hash64(*algorithm, hash64(*id, material));
    key->text_mark = hash64(from.dump(-1, ' ', false, json::error_handler_t::replace));
    return key;
}

// No line of JSON begins so, whatever PEM its strings hold.
bool has_pem_block(std::string_view text) {
    while (!text.empty()) {
        if (trim_blanks(take_line(text)).starts_with(kPemBegin)) return true;
    }
    return false;
}

Error too_many_keys(const std::string& file) {
    return unusable(fmt::format("{}: more keys than the limit of {}", file, TokenKeys::kKeysMax));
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
    const EVP_MD* const digest = algorithm.digest != nullptr ? algorithm.digest() : nullptr;
    if (algorithm.kind != Kind::Rsa && digest != nullptr) {
        if (signature.size() != 2 * coordinate_bytes(algorithm.kind)) return false;
        signature = der_signature(token.signature);
    }
    EVP_MD_CTX* const context = EVP_MD_CTX_new();
    EVP_PKEY_CTX* options = nullptr;
    bool good = context != nullptr &&
                EVP_DigestVerifyInit(context, &options, digest, nullptr, key.key.get()) == 1;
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

Status TokenKeys::read_pem(std::string_view text, const std::string& file) {
    std::vector<std::pair<std::size_t, std::string>> blocks;  // each with its first line's number
    Status read = for_each_line(text, file, [&](const TextLine& line) -> Status {
        if (line.text.starts_with(kPemBegin)) blocks.emplace_back(line.number, std::string());
        if (blocks.size() > kKeysMax) return too_many_keys(file);
        if (!blocks.empty()) blocks.back().second.append(line.text).push_back('\n');
        return {};
    });
    if (!read.ok()) return read;
    for (const auto& [line, block] : blocks) {
        Result<TokenKey> key = read_pem_key(block);
        if (key) {
            key->mark = der_mark(key->key.get());
            key->text_mark = key->mark;
            keys_.push_back(std::move(key).value());
        } else {
            skipped_.push_back(
                fmt::format("{}:{}: skipped the key: {}", file, line, key.error().message));
        }
    }
    return {};
}

Status TokenKeys::read_jwks(std::string_view text, const std::string& file) {
    const Error no_set =
        unusable(fmt::format("{}: expected PEM public keys or a JWKS: {{\"keys\": [...]}}", file));
    if (text.find_first_of("{[") == std::string_view::npos) return no_set;
    if (Status checked = check_json(text, file); !checked.ok()) return checked;
    const json document = json::parse(text, nullptr, false);
    const auto keys = document.find("keys");
    if (keys == document.end() || !keys->is_array()) return no_set;
    if (keys->size() > kKeysMax) return too_many_keys(file);
    std::size_t number = 0;
    for (const json& each : *keys) {
        ++number;
        if (text_of(each, "use") == "enc") continue;
        Result<TokenKey> key = read_jwk(each);
        if (key) {
            keys_.push_back(std::move(key).value());
            continue;
        }
        const std::string id = text_of(each, "kid").value_or("");
        skipped_.push_back(fmt::format("{}: skipped key {}{}: {}", file, number,
                                       id.empty() ? "" : " (kid " + quoted_member(id) + ")",
                                       key.error().message));
    }
    return {};
}

Result<TokenKeys> TokenKeys::parse(std::string_view bytes, const std::string& file) {
    const Result<std::string> text = decode_text(bytes, file);
    if (!text) return text.error();
    TokenKeys out;
    const Status read =
        has_pem_block(*text) ? out.read_pem(*text, file) : out.read_jwks(*text, file);
    if (!read.ok()) return read.error();
    if (!out.keys_.empty()) return out;
    return unusable(fmt::format("{}: expected at least one usable signing key{}", file,
                                out.skipped_.empty() ? "" : "; " + out.skipped_.front()));
}

Result<TokenKeys> TokenKeys::load(const std::string& file) {
    std::error_code ignored;
    if (const std::string shown = shown_file_or_url(file);
        shown != file && !std::filesystem::exists(file, ignored)) {
        return Error{ErrorCode::Io,
                     fmt::format("cannot read \"{}\": No such file or directory; if it is a URL, "
                                 "it must begin with https://",
                                 shown)};
    }
    const Result<std::string> bytes = read_file_bytes(file, kBytesMax);
    if (!bytes) return bytes.error();
    return parse(*bytes, file);
}

bool TokenKeys::has_id(std::string_view key_id) const {
    return std::ranges::find(keys_, key_id, &TokenKey::id) != keys_.end();
}

const TokenKey* TokenKeys::verify(const Signed& token) const {
    int tries = 0;
    const auto signer = std::ranges::find_if(keys_, [&](const TokenKey& key) {
        if (!key.algorithm.empty() && key.algorithm != token.algorithm) return false;
        if (!key.id.empty() && !token.key_id.empty() && key.id != token.key_id) return false;
        const Algorithm* const algorithm = find_algorithm(token.algorithm, key.kind);
        if (algorithm == nullptr || ++tries > kTriesMax) return false;
        return key.kind == Kind::Hmac ? verify_hmac(*algorithm, key, token)
                                      : verify_public(*algorithm, key, token);
    });
    return signer == keys_.end() ? nullptr : &*signer;
}

}  // namespace quorate::broker
