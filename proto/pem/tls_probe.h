// Finds out why TLS to a gRPC server fails, by repeating the handshake. gRPC itself reports at most
// "certificate verify failed". Nothing but the handshake is sent, and host names are not checked.
//
// Thread: any that may block, for `within` and a name lookup. Errors: none; an unreachable server
// has no fault.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "proto/pem/validity.h"

namespace quorate::pem {

struct TlsProbe {
    std::string address;  // HOST:PORT
    // PEM texts. The last two may be empty.
    std::string authorities;
    std::string chain;
    std::string key;
    std::chrono::milliseconds within{1000};
};

struct HandshakeFault {
    bool own = false;  // of the client's certificate, which the server has rejected
    // Follows "the certificate", as in "expired at TIME". Empty: rejected for an unknown reason.
    std::string text;
    std::optional<Period> period{};  // if that is the fault
};

[[nodiscard]] std::optional<HandshakeFault> probe_tls(const TlsProbe& probe);

// Begins the reason for a node's missing answer if a link certificate is the cause.
inline constexpr std::string_view kLinkFaultPrefix = "TLS between nodes fails: ";

}  // namespace quorate::pem
