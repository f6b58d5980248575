// libFuzzer target: any bytes as a file of keys, as a token, and as the claims of a token that is
// signed well.
// Oracle: nobody forges a token; one that is accepted names a user and ends later than now.
#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "broker/auth/token_verifier.h"
#include "proto/base/assert.h"
#include "proto/base/base64.h"

namespace {

using namespace quorate;
using namespace quorate::broker;

const std::string kSecret(32, 's');

TokenVerifier make_verifier() {
    TokenOptions options;
    options.keys_file = "keys";
    options.username_claim = "sub";
    options.groups_claim = "realm_access.roles";
    return TokenVerifier::make(options, R"({"keys":[{"kty":"oct","k":")" +
                                            encode_base64(kSecret, Base64::Url) + R"("}]})")
        .value();
}

std::string sign(std::string_view claims) {
    std::string token =
        encode_base64(R"({"alg":"HS256"})", Base64::Url) + "." + encode_base64(claims, Base64::Url);
    std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
    unsigned size = 0;
    HMAC(EVP_sha256(), kSecret.data(), static_cast<int>(kSecret.size()),
         reinterpret_cast<const unsigned char*>(token.data()), token.size(), digest.data(), &size);
    const std::string_view signature(reinterpret_cast<const char*>(digest.data()), size);
    return token + "." + encode_base64(signature, Base64::Url);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    static const TokenVerifier verifier = make_verifier();
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    const TokenVerifier::Moment now{std::chrono::seconds(1'000'000), std::chrono::seconds(5)};
    const char* why = "";
    const auto keys = TokenKeys::parse(text, "keys");
    ASSERT(!keys.ok() || !keys->all().empty(), "never without keys");
    ASSERT(verifier.verify(text, "c", now, why) == nullptr, "a token was forged");
    ASSERT(verifier.unknown_key_id(text).size() <= text.size(), "a key ID comes from the token");
    const auto proof = verifier.verify(sign(text), "c", now, why);
    ASSERT(proof == nullptr || (!proof->username.empty() && proof->ends_at >= now.loop),
           "an accepted token has a user and time left");
    return 0;
}
