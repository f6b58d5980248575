// Keys that sign tokens: a JWK Set, or public keys in PEM.
//
// An algorithm is bound to the kind of its key, and to the key's `alg` where it has one: a public
// key never serves as the secret of an HMAC, and "none" is no algorithm.
//
// Thread: any; immutable. Owner: TokenVerifier. Errors: a malformed, weak or unsupported key is
// skipped, but one must remain. Bounded: kBytesMax, kKeysMax, kJsonNestingMax.
// Spec: RFC 7517 (JWK; §5 for skipping), RFC 7518 (algorithms), RFC 8037 (EdDSA).
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/result.h"

struct evp_pkey_st;

namespace quorate::broker {

struct TokenKey {
    enum class Kind : uint8_t { Hmac, Rsa, Ec256, Ec384, Ec521, Ed25519, Ed448 };

    Kind kind = Kind::Hmac;
    std::string id;                    // `kid`; empty: for any token
    std::string algorithm;             // `alg`; empty: each of its kind
    std::string secret;                // Hmac
    std::shared_ptr<evp_pkey_st> key;  // the others
    uint64_t mark = 0;                 // the same for the same key, `kid` and `alg` in another file
    uint64_t text_mark = 0;            // of all members of the JWK: in wills stored up to 0.5
};

class TokenKeys {
  public:
    static constexpr std::size_t kBytesMax = 1U << 20;
    static constexpr std::size_t kKeysMax = 256;

    [[nodiscard]] static Result<TokenKeys> parse(std::string_view bytes, const std::string& file);
    [[nodiscard]] static Result<TokenKeys> load(const std::string& file);

    struct Signed {
        std::string_view algorithm;  // `alg` of the token's header
        std::string_view key_id;     // `kid`; empty: it names none
        std::string_view text;       // header and claims, as they were sent
        std::string_view signature;
    };
    // The key that signed it; null when none did. A try takes up to a millisecond of the loop, so
    // that a token is tried with four keys at most, the first of those that `key_id` leaves.
    [[nodiscard]] const TokenKey* verify(const Signed& token) const;
    [[nodiscard]] const std::vector<TokenKey>& all() const { return keys_; }
    [[nodiscard]] bool has_id(std::string_view key_id) const;
    // One warning for each key that cannot be used. Keys for encryption are left out without one.
    [[nodiscard]] const std::vector<std::string>& skipped() const { return skipped_; }

  private:
    [[nodiscard]] Status read_pem(std::string_view text, const std::string& file);
    [[nodiscard]] Status read_jwks(std::string_view text, const std::string& file);

    std::vector<TokenKey> keys_;
    std::vector<std::string> skipped_;
};

}  // namespace quorate::broker
