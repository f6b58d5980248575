// The client's side of TLS. The server's certificate is always verified.
#pragma once

#include <memory>
#include <string>

#include "broker/connector/api/secrets.h"
#include "broker/connector/bridge/transport/stream.h"

namespace quorate::broker::connector::bridge {

struct TlsSettings {
    TlsFiles files;  // without `ca` and ca_dir: the system's CAs
    std::string ca_dir;
    bool system_cas = false;  // in addition to those two
    std::string server_name;  // for SNI and verification
    bool verify_name = true;
    std::string alpn;
    bool tls13_only = false;
    std::string ciphers;
    std::string ciphersuites;
    std::string psk_identity;
    std::string psk;  // in hex; a secret
};

// Reads the files. Requires: `tcp` is a socket's stream, and SIGPIPE is ignored.
[[nodiscard]] Result<std::unique_ptr<Stream>> start_tls(std::unique_ptr<Stream> tcp,
                                                        const TlsSettings& settings);

}  // namespace quorate::broker::connector::bridge
