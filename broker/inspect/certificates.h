// What administrators are told of the certificates that a node shows.
//
// Thread: any. Errors: none.
#pragma once

#include <string>
#include <vector>

#include "proto/pem/validity.h"

struct x509_store_st;

namespace quorate::broker {

struct CertificateFacts {
    std::string use;  // the URL of a listener, console, admin, cluster or "cluster CA"
    std::string file;
    std::string subject;  // RFC 2253, in ASCII
    std::string issuer;
    pem::Period period;
    std::string sha256;            // lower case hex
    bool authority = false;        // it is listed because it expires before what it has issued
    std::string problem;           // other than its expiry, such as a refused renewal; empty: none
    bool revocation_list = false;  // and no certificate

    // Of a list: it should have been renewed by now. Lists live for hours or for months, so no
    // fixed number of days fits.
    [[nodiscard]] bool overdue(std::chrono::seconds now) const;
};

// All but `use`.
[[nodiscard]] CertificateFacts facts_of(const x509_st& certificate, const std::string& file);
// Of the list that lasts longest, for each issuer in the store.
[[nodiscard]] std::vector<CertificateFacts> revocation_lists_of(x509_store_st& store,
                                                                const std::string& file);

}  // namespace quorate::broker
