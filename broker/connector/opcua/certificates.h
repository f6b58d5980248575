// The certificates of both sides, on OpenSSL. open62541's own check is not used: it trusts a
// certificate only together with its whole chain, ignores the host name, and names no cause.
//
// Thread: any but a loop. Errors: name the file or the side at fault.
#pragma once

#include <string>

#include "broker/connector/api/secrets.h"
#include "broker/connector/opcua/server_settings.h"

namespace quorate::broker::connector::opcua {

struct Identity {
    std::string certificate{};  // DER
    std::string key{};          // DER
    std::string uri{};
};

[[nodiscard]] Result<Identity> read_identity(const SecuritySettings& security,
                                             const Secrets& secrets);
// The library needs one to encrypt a password on a channel without security, and never sends it.
[[nodiscard]] Result<Identity> make_unused_identity();

// The first certificate of `chain`, which is DER. Fails unless the policies can use its key.
[[nodiscard]] Result<std::string> server_leaf(const std::string& chain);
// Sets `untrusted` to the PEM of the server's certificate if `trust` lacks it.
[[nodiscard]] Status verify_server(const std::string& chain, const ServerSettings& settings,
                                   const Secrets& secrets, std::string& untrusted);

}  // namespace quorate::broker::connector::opcua
