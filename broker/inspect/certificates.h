// What administrators are told of the certificates that a node shows.
//
// Thread: any. Errors: none.
#pragma once

#include <string>

#include "proto/pem/validity.h"

namespace quorate::broker {

struct CertificateFacts {
    std::string use;  // the URL of a listener, console, admin, cluster or "cluster CA"
    std::string file;
    std::string subject;  // RFC 2253, in ASCII
    std::string issuer;
    pem::Period period;
    std::string sha256;      // lower case hex
    bool authority = false;  // it is listed because it expires before what it has issued
    std::string problem;     // other than its expiry, such as a refused renewal; empty: none
};

// All but `use`.
[[nodiscard]] CertificateFacts facts_of(const x509_st& certificate, const std::string& file);

}  // namespace quorate::broker
