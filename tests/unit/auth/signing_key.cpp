#include "tests/unit/auth/signing_key.h"

#include <array>
#include <vector>

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>

#include "proto/base/base64.h"
#include "tests/unit/catch.h"

namespace quorate::broker::test {
namespace {

std::string number_of(EVP_PKEY* key, const char* name, int size) {
    BIGNUM* number = nullptr;
    REQUIRE(EVP_PKEY_get_bn_param(key, name, &number) == 1);
    std::string bytes(static_cast<std::size_t>(size != 0 ? size : BN_num_bytes(number)), '\0');
    BN_bn2binpad(number, reinterpret_cast<unsigned char*>(bytes.data()),
                 static_cast<int>(bytes.size()));
    BN_free(number);
    return encode_base64(bytes, Base64::Url);
}

int coordinate_bytes(const std::string& curve) {
    return curve == "P-256" ? 32 : curve == "P-384" ? 48 : 66;
}

const EVP_MD* digest_of(const std::string& algorithm) {
    if (algorithm.starts_with("Ed")) return nullptr;
    if (algorithm.ends_with("256")) return EVP_sha256();
    return algorithm.ends_with("384") ? EVP_sha384() : EVP_sha512();
}

std::string raw_signature(const std::string& der, int size) {
    const auto* at = reinterpret_cast<const unsigned char*>(der.data());
    ECDSA_SIG* const pair = d2i_ECDSA_SIG(nullptr, &at, static_cast<long>(der.size()));
    REQUIRE(pair != nullptr);
    std::vector<unsigned char> raw(static_cast<std::size_t>(2 * size));
    BN_bn2binpad(ECDSA_SIG_get0_r(pair), raw.data(), size);
    BN_bn2binpad(ECDSA_SIG_get0_s(pair), raw.data() + size, size);
    ECDSA_SIG_free(pair);
    return {raw.begin(), raw.end()};
}

}  // namespace

SigningKey::SigningKey(const std::string& kind) : kind_(kind) {
    if (kind == "oct") {
        for (int i = 0; i < 64; ++i)
            secret_.push_back(static_cast<char>(i * 37));
        return;
    }
    EVP_PKEY* key = nullptr;
    if (kind.starts_with("RSA")) {
        key = EVP_RSA_gen(kind == "RSA" ? 2048U : 1024U);
    } else if (kind.starts_with("Ed")) {
        key = EVP_PKEY_Q_keygen(nullptr, nullptr, kind == "Ed448" ? "ED448" : "ED25519");
    } else {
        key = EVP_EC_gen(kind.c_str());
    }
    REQUIRE(key != nullptr);
    key_ = {key, EVP_PKEY_free};
}

SigningKey SigningKey::of_secret(const std::string& secret) {
    SigningKey key("oct");
    key.secret_ = secret;
    return key;
}

std::string SigningKey::jwk(const std::string& more) const {
    std::string members;
    if (kind_ == "oct") {
        members = R"("kty":"oct","k":")" + encode_base64(secret_, Base64::Url) + '"';
    } else if (kind_.starts_with("RSA")) {
        members = R"("kty":"RSA","n":")" + number_of(key_.get(), OSSL_PKEY_PARAM_RSA_N, 0) +
                  R"(","e":")" + number_of(key_.get(), OSSL_PKEY_PARAM_RSA_E, 0) + '"';
    } else if (kind_.starts_with("Ed")) {
        std::string x(57, '\0');
        std::size_t size = x.size();
        REQUIRE(EVP_PKEY_get_raw_public_key(key_.get(), reinterpret_cast<unsigned char*>(x.data()),
                                            &size) == 1);
        members = R"("kty":"OKP","crv":")" + kind_ + R"(","x":")" +
                  encode_base64(x.substr(0, size), Base64::Url) + '"';
    } else {
        const int size = coordinate_bytes(kind_);
        members = R"("kty":"EC","crv":")" + kind_ + R"(","x":")" +
                  number_of(key_.get(), OSSL_PKEY_PARAM_EC_PUB_X, size) + R"(","y":")" +
                  number_of(key_.get(), OSSL_PKEY_PARAM_EC_PUB_Y, size) + '"';
    }
    return "{" + members + more + "}";
}

std::string SigningKey::pem() const {
    BIO* const out = BIO_new(BIO_s_mem());
    REQUIRE(PEM_write_bio_PUBKEY(out, key_.get()) == 1);
    char* data = nullptr;
    const long size = BIO_get_mem_data(out, &data);
    std::string text(data, static_cast<std::size_t>(size));
    BIO_free(out);
    return text;
}

std::string SigningKey::token(const std::string& algorithm, const std::string& claims) const {
    return token(algorithm, R"({"alg":")" + algorithm + R"("})", claims);
}

std::string SigningKey::token(const std::string& algorithm, const std::string& header,
                              const std::string& claims) const {
    const std::string text =
        encode_base64(header, Base64::Url) + "." + encode_base64(claims, Base64::Url);
    return text + "." + encode_base64(signature(algorithm, text), Base64::Url);
}

std::string SigningKey::signature(const std::string& algorithm, const std::string& text) const {
    const auto* const bytes = reinterpret_cast<const unsigned char*>(text.data());
    std::string out(1024, '\0');
    auto* const into = reinterpret_cast<unsigned char*>(out.data());
    if (kind_ == "oct") {
        unsigned size = 0;
        HMAC(digest_of(algorithm), secret_.data(), static_cast<int>(secret_.size()), bytes,
             text.size(), into, &size);
        out.resize(size);
        return out;
    }
    EVP_MD_CTX* const context = EVP_MD_CTX_new();
    EVP_PKEY_CTX* options = nullptr;
    REQUIRE(EVP_DigestSignInit(context, &options, digest_of(algorithm), nullptr, key_.get()) == 1);
    if (algorithm.starts_with("PS")) {
        EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING);
        EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST);
    }
    std::size_t size = out.size();
    REQUIRE(EVP_DigestSign(context, into, &size, bytes, text.size()) == 1);
    EVP_MD_CTX_free(context);
    out.resize(size);
    return kind_.starts_with("P-") ? raw_signature(out, coordinate_bytes(kind_)) : out;
}

}  // namespace quorate::broker::test
