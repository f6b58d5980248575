// The certificate files of the links, looked at before gRPC reads them: gRPC itself would start
// with wrong ones and only fail each handshake.
#pragma once

#include "cluster/link/link.h"
#include "proto/base/result.h"
#include "proto/pem/pem_file.h"

namespace quorate::link {

// Whether the files can be read, the key belongs to the certificate, the certificate names a node
// of this cluster (this one, if `self` has a number and the URI gives one) and has not expired.
// Errors: InvalidArgument, with the file and what is wrong.
[[nodiscard]] Status check_tls_files(const LinkTlsFiles& files, const Self& self);

// Verifies the certificate against the node's own CA file, as a peer with the same file would,
// apart from its validity period. Answers the issuer that expires first. Errors: as above.
[[nodiscard]] Result<pem::Certificate> verify_own_chain(const LinkTlsFiles& files);

// Whether `next` may take the place of `in_use` on the node `name`. A node's number is not known
// here, so a certificate with one passes unless `in_use` has another.
[[nodiscard]] bool names_same_node(const x509_st& in_use, const x509_st& next,
                                   std::string_view name);

}  // namespace quorate::link
