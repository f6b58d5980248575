// What administrators are told of the certificates that a node shows.
//
// Thread: any. Errors: none; where there is no certificate nothing is added.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "broker/net/stages/tls_context.h"

namespace quorate::broker {

struct CertificateFacts {
    std::string use;      // the URL of a listener, cluster or admin
    std::string subject;  // RFC 2253, in ASCII
    std::string issuer;
    std::chrono::seconds not_after{0};  // since the Unix epoch
    std::string sha256;                 // lower case hex
};

// One for each name that clients may ask for.
void add_certificates(const std::string& use, const TlsContext& context,
                      std::vector<CertificateFacts>& out);
// The first of a PEM file.
void add_certificate(const std::string& use, const std::string& file,
                     std::vector<CertificateFacts>& out);

}  // namespace quorate::broker
