// The TLS files of one listener, the console, the links or the admin API, and what was last
// accepted of them.
//
// The first load accepts a certificate outside its validity period, because nothing else could be
// served. Later ones refuse it, unless it is the one in use: its CA or CRL may still be replaced.
//
// Thread: one at a time. Owner: CertificateWatch. Errors: InvalidArgument, naming the file.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "broker/inspect/certificates.h"
#include "broker/net/stages/tls_context.h"
#include "cluster/link/system/tls_files.h"
#include "proto/pem/memory_file.h"
#include "proto/pem/pem_file.h"

namespace quorate::broker {

class CertificateSource {
  public:
    CertificateSource() = default;
    virtual ~CertificateSource() = default;
    CertificateSource(const CertificateSource&) = delete;
    CertificateSource& operator=(const CertificateSource&) = delete;

    // Files and directories whose change is a renewal.
    [[nodiscard]] virtual std::vector<std::string> files() const = 0;
    // Reads and checks the files. What is in use stays.
    [[nodiscard]] virtual Status prepare() = 0;
    // Uses what prepare() has accepted, and describes it.
    [[nodiscard]] virtual Result<std::vector<CertificateFacts>> commit() = 0;
};

class ListenerCertificates final : public CertificateSource {
  public:
    ListenerCertificates(std::shared_ptr<TlsContextSlot> slot, TlsOptions options)
        : slot_(std::move(slot)), options_(std::move(options)) {}

    [[nodiscard]] std::vector<std::string> files() const override;
    [[nodiscard]] Status prepare() override;
    [[nodiscard]] Result<std::vector<CertificateFacts>> commit() override;

  private:
    void keep_shared_keys();

    const std::shared_ptr<TlsContextSlot> slot_;
    TlsOptions options_;
    pem::MemoryFile shared_keys_;  // psk_file as it was first loaded
    std::shared_ptr<const TlsContext> prepared_;
};

// gRPC uses whatever its files hold, so it is given copies of accepted ones. The key and the chain
// share one copy: gRPC can then never pair those of two versions.
class GrpcCertificates final : public CertificateSource {
  public:
    // `node_name`: for the links, whose certificate has to suit the other nodes; otherwise empty.
    GrpcCertificates(link::LinkTlsFiles files, std::string node_name)
        : files_(std::move(files)), node_name_(std::move(node_name)) {}

    [[nodiscard]] std::vector<std::string> files() const override;
    [[nodiscard]] Status prepare() override;
    [[nodiscard]] Result<std::vector<CertificateFacts>> commit() override;
    // What gRPC reads; the files themselves on a system without /proc. Requires: one commit().
    [[nodiscard]] link::LinkTlsFiles copies() const;

  private:
    struct Version {
        pem::Bundle chain;
        pem::PrivateKey key;
        std::string authorities;
        pem::Certificate issuer;  // of a link certificate, the one that expires first
        std::string untrusted;    // why the node's own CA file does not cover it
    };

    [[nodiscard]] Status check_link(Version& next) const;
    [[nodiscard]] Status write_copies();

    const link::LinkTlsFiles files_;
    const std::string node_name_;
    Version prepared_;
    pem::Certificate leaf_;    // in use
    pem::Certificate issuer_;  // of those in use that vouch for it, the first to expire; or null
    pem::MemoryFile identity_;
    pem::MemoryFile authorities_;
};

}  // namespace quorate::broker
