// Creates a CA and issues certificates from it, as PEM files in one directory. Needs no broker.
//
//     kind      files               TLS use          subject alternative names
//     Ca        ca.crt, ca.key      -                -
//     Node      NAME.crt, NAME.key  server, client   quorate:///name/NAME, hosts, loopback
//     Listener  NAME.crt, NAME.key  server           hosts
//     Admin     NAME.crt, NAME.key  client           -
//     Opcua     NAME.crt, NAME.key  server, client   urn:quorate:NAME, hosts
//
// Opcua is a self-signed application instance certificate (OPC UA Part 6 §6.2.2), and needs no CA.
//
// Links accept only a certificate with the URI. The admin API accepts every client certificate of
// admin.tls.ca, so also a node's if one CA signs both.
//
// Thread: any. Errors: as values.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "proto/base/result.h"

namespace quorate::ctl {

enum class CertificateKind : uint8_t { Ca, Node, Listener, Admin, Opcua };

struct CertificateRequest {
    CertificateKind kind = CertificateKind::Ca;
    std::string name;                  // ignored for Ca
    std::vector<std::string> hosts;    // DNS names or IP addresses; not for Ca and Admin
    std::string directory = ".";       // Ca and Opcua create it if it is missing
    std::chrono::seconds validity{0};  // 0: ten years for Ca, five for Opcua, otherwise one
    bool force = false;                // replace existing files
};

struct CertificateFiles {
    std::string certificate;          // path
    std::string key;                  // path; mode 0600
    std::string expires;              // RFC 3339
    bool shortened = false;           // it expires with the CA, earlier than requested
    std::vector<std::string> kept{};  // the new paths of a replaced CA's files
    std::string sha1{};               // fingerprints, as upper-case hexadecimal digits
    std::string sha256{};
};

// InvalidArgument: a bad request. NotFound: the directory has no CA. AlreadyExists: a file exists
// and `force` is not set. Corrupt: the CA is unusable or has expired. Io: anything else.
[[nodiscard]] Result<CertificateFiles> create_certificate(const CertificateRequest& request);

}  // namespace quorate::ctl
