// An issuer of tokens: makes keys, and signs with them whatever it is told.
#pragma once

#include <memory>
#include <string>
#include <string_view>

struct evp_pkey_st;

namespace quorate::broker::test {

class SigningKey {
  public:
    // "RSA" (2,048 bits), "RSA-1024", "P-256", "P-384", "P-521", "Ed25519", "Ed448" or "oct" (64
    // bytes).
    explicit SigningKey(const std::string& kind);

    // The public part, or the secret, as a JWK; `more` are further members: `,"kid":"a"`.
    [[nodiscard]] std::string jwk(const std::string& more = "") const;
    [[nodiscard]] std::string pem() const;
    // `algorithm` says how; the header says whatever it says.
    [[nodiscard]] std::string token(const std::string& algorithm, const std::string& header,
                                    const std::string& claims) const;
    // With a header that says the truth.
    [[nodiscard]] std::string token(const std::string& algorithm, const std::string& claims) const;

    [[nodiscard]] std::string signature(const std::string& algorithm,
                                        const std::string& text) const;
    [[nodiscard]] static SigningKey of_secret(const std::string& secret);

  private:
    std::string kind_;
    std::string secret_;
    std::shared_ptr<evp_pkey_st> key_;
};

}  // namespace quorate::broker::test
