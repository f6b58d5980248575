// What a password file holds in the place of a password, in the forms that are known:
//
//   $argon2id$v=19$m=19456,t=2,p=1$SALT$KEY   ours, and that of the argon2 command
//   $scram-sha-256$i=4096$SALT$KEY$KEY        ours, for SCRAM, also with sha-512; a plain password
//                                             can be compared with it as well
//   $7$ITERATIONS$SALT$KEY                    mosquitto_passwd: PBKDF2 with HMAC-SHA-512
//   $6$SALT$KEY                               mosquitto_passwd of old: SHA-512, once
//   PBKDF2$sha512$ITERATIONS$SALT$KEY         mosquitto-go-auth, also with sha256; in files only
//   $2a$COST$SALTKEY                          bcrypt, also $2b$ and $2y$; in files only
//
// Thread: any; a value. Errors: parse() gives nothing for what is malformed or costs too much to
// check. Spec: RFC 9106 (Argon2), RFC 8018 §5.2 (PBKDF2).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/auth/scram.h"

namespace quorate::broker {

class PasswordHash {
  public:
    // Most memory that a check takes; a text that asks for more is refused.
    static constexpr uint32_t kMemoryKibMax = 64 << 10;

    [[nodiscard]] static std::optional<PasswordHash> parse(std::string_view text);
    // The forms that the cluster does not store, because 0.6.0 cannot read them there.
    [[nodiscard]] static std::optional<PasswordHash> parse_go_auth(std::string_view text);
    // A new one with a salt of its own: some 20 ms and 19 MiB, as OWASP recommends.
    [[nodiscard]] static std::string make(std::string_view password);

    // For a password that the node reads in plain text. It is fast, so its salt is a secret of this
    // process, and nothing that leaves the process helps to guess the password.
    [[nodiscard]] static PasswordHash in_memory(std::string_view user, std::string_view password);

    // For SCRAM: whoever steals it guesses a thousand times faster than with the other.
    [[nodiscard]] static std::string make_scram(std::string_view password, ScramHash hash);

    // Nothing when it is of another kind, or for another hash.
    [[nodiscard]] std::optional<ScramSecret> scram(ScramHash hash) const;
    // Computes as long as its costs say: not for a front-end loop.
    [[nodiscard]] bool matches(std::string_view password) const;
    // Tells it from other hashes, in every process alike; no help in guessing without the salt.
    [[nodiscard]] uint64_t mark() const;
    // The mark that a will keeps. That of in_memory() also names the process, which alone can check
    // it.
    [[nodiscard]] uint64_t stored_mark() const;
    [[nodiscard]] bool may_have(uint64_t stored) const;
    // Cheaper to guess than what make() gives, not needed for SCRAM, and not of a generated secret.
    [[nodiscard]] bool outdated() const;
    // As make(), with the mark of this one: who is connected stays. Requires: matches(password).
    [[nodiscard]] std::string renewed(std::string_view password) const;

  private:
    enum class Kind : uint8_t {
        Argon2id,
        Scram,
        Pbkdf2Sha512,
        Sha512,
        GoAuthPbkdf2,
        Bcrypt,
        InMemory
    };

    [[nodiscard]] static std::optional<PasswordHash> parse_argon2id(std::string_view text);
    [[nodiscard]] static std::optional<PasswordHash> parse_scram(std::string_view text,
                                                                 ScramHash hash);
    [[nodiscard]] static std::optional<PasswordHash> parse_mosquitto(std::string_view text);
    [[nodiscard]] static std::string make_salted(std::string_view password, std::string salt);
    [[nodiscard]] std::string digest() const;
    // Empty when the library fails: for want of memory.
    [[nodiscard]] std::string derive(std::string_view password) const;
    [[nodiscard]] std::string derive_argon2id(std::string_view password) const;
    [[nodiscard]] bool matches_go_auth(std::string_view password) const;

    Kind kind_ = Kind::Argon2id;
    uint32_t passes_ = 0;      // Argon2id: t; others: iterations
    uint32_t memory_kib_ = 0;  // Argon2id
    uint32_t lanes_ = 0;       // Argon2id
    std::string salt_;
    std::string key_;
    ScramHash scram_hash_ = ScramHash::Sha256;  // Scram, GoAuthPbkdf2
    std::string server_key_;                    // Scram
};

}  // namespace quorate::broker
