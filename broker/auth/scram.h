// SCRAM-SHA-256 and SCRAM-SHA-512, the server's side: a client proves that it knows a password
// without sending it, and the server that it knows the user.
//
//   begin(client-first) ──challenge()──► server-first ──► client-final ──finish()──► server-final
//
// Thread: the client's loop; nothing here takes longer than some hashes. Owner: the client, for one
// exchange. Errors: nothing is returned for what is malformed, asks for channel binding, or is
// wrong. Names and passwords are compared as they are: whoever uses more than ASCII has to send
// them in the form in which they were hashed. Spec: RFC 5802, RFC 7677; MQTT 5 §4.12.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "broker/auth/principal.h"

namespace quorate::broker {

enum class ScramHash : uint8_t { Sha256, Sha512 };

inline constexpr std::array kScramHashes = {ScramHash::Sha256, ScramHash::Sha512};

// The name of the authentication method: "SCRAM-SHA-256".
[[nodiscard]] std::string_view scram_method(ScramHash hash);
// Nothing when it is another method.
[[nodiscard]] std::optional<ScramHash> scram_hash(std::string_view method);
[[nodiscard]] std::size_t scram_key_bytes(ScramHash hash);

// What passwords are hashed with here; RFC 7677 §4 wants no fewer, and the device has to do them at
// each connect.
inline constexpr uint32_t kScramIterations = 4096;
inline constexpr std::size_t kScramSaltBytes = 16;

// What the server keeps of a password: enough to recognise it, not to show it.
struct ScramSecret {
    ScramHash hash = ScramHash::Sha256;
    uint32_t iterations = 0;
    std::string salt;
    std::string stored_key;
    std::string server_key;

    [[nodiscard]] static ScramSecret of(ScramHash hash, std::string_view password, std::string salt,
                                        uint32_t iterations);
    // For a name that nobody has: always the same for the same `key`, which is secret, and of no
    // use for finding out that it is not real.
    [[nodiscard]] static ScramSecret stand_in(ScramHash hash, std::string_view name,
                                              std::string_view key);
};

class ScramExchange {
  public:
    [[nodiscard]] static std::optional<ScramExchange> begin(ScramHash hash,
                                                            std::string_view client_first);
    [[nodiscard]] const std::string& username() const { return username_; }
    [[nodiscard]] ScramHash hash() const { return hash_; }

    // Requires: a secret for hash(). `proof`: who it is if it answers rightly; null: nobody, and no
    // answer is right.
    [[nodiscard]] std::string challenge(ScramSecret secret, std::unique_ptr<const Proof> proof,
                                        std::string_view nonce);
    [[nodiscard]] static std::string make_nonce();

    // Requires: challenge(). Nothing when it is refused.
    [[nodiscard]] std::optional<std::string> finish(std::string_view client_final);
    // Who the client is if finish() gave something; null: there is no such user. Once.
    [[nodiscard]] std::unique_ptr<const Proof> take_proof() { return std::move(proof_); }

  private:
    ScramHash hash_ = ScramHash::Sha256;
    std::string username_;
    std::string header_;   // GS2, as the client repeats it
    std::string nonce_;    // the client's, then both
    std::string message_;  // what is signed, as far as it has gone
    ScramSecret secret_;
    std::unique_ptr<const Proof> proof_;
};

}  // namespace quorate::broker
