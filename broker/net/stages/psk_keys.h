// Keys that clients share with the server, in the place of certificates: for devices that have no
// room for these (TLS-PSK).
//
//   pump-7:7f3a...        identity:KEY in hexadecimal digits, as in mosquitto's psk_file
//
// Thread: any; immutable. Owner: TlsContext. Errors: InvalidArgument with file and line, and
// nothing of a key. Bounded: kBytesMax. Spec: RFC 8446 §4.2.11, RFC 5489, RFC 9257.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "proto/base/result.h"

struct ssl_ctx_st;
struct ssl_st;

namespace quorate {
struct TextLine;
}

namespace quorate::broker {

class PskKeys {
    struct Passkey {};  // only parse() makes one

  public:
    static constexpr std::size_t kBytesMax = 16U << 20;  // of the file
    static constexpr std::size_t kIdentityBytesMax = 128;
    static constexpr std::size_t kKeyBytesAdvised = 16;  // RFC 9257 §6
    static constexpr std::size_t kKeyBytesMax = 256;

    [[nodiscard]] static Result<std::unique_ptr<const PskKeys>> load(const std::string& file);
    // `file` is for messages.
    [[nodiscard]] static Result<std::unique_ptr<const PskKeys>> parse(std::string_view content,
                                                                      const std::string& file);
    explicit PskKeys(Passkey) {}
    ~PskKeys();
    PskKeys(const PskKeys&) = delete;
    PskKeys& operator=(const PskKeys&) = delete;

    // Has the context ask here; this object outlives it. There are no tickets then: who has a key
    // needs none, and a key that was taken away must not live on in one.
    void install(ssl_ctx_st* context) const;
    // Empty: unknown.
    [[nodiscard]] std::string_view find(std::string_view identity) const;
    // Names the first key that is short enough to be guessed; empty: there is none.
    [[nodiscard]] const std::string& warning() const { return warning_; }
    // Whose key the finished handshake has proved; empty: nobody's.
    [[nodiscard]] static std::string identity_of(ssl_st* ssl);

  private:
    [[nodiscard]] Status add(const TextLine& line);

    std::map<std::string, std::string, std::less<>> keys_;  // bytes by identity
    std::string warning_;
};

}  // namespace quorate::broker
