#include "broker/ctl/certificates.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <filesystem>
#include <memory>
#include <random>
#include <string_view>

#include <arpa/inet.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "proto/base/ascii.h"
#include "proto/pem/pem_file.h"
#include "proto/pem/validity.h"

namespace quorate::ctl {
namespace {

constexpr std::chrono::seconds kCertificateYear = std::chrono::days(365);
constexpr long kClockSkew_s = 3600;  // a machine whose clock is behind accepts a new certificate
constexpr std::size_t kCommonNameMax = 64;  // RFC 5280
constexpr std::size_t kNodeNameMax = 128;   // as node.name

template <auto Free>
struct OpenSslFree {
    void operator()(auto* object) const { Free(object); }
};
template <typename T, auto Free>
using OpenSslPtr = std::unique_ptr<T, OpenSslFree<Free>>;

struct KeyPair {
    OpenSslPtr<X509, X509_free> certificate;
    OpenSslPtr<EVP_PKEY, EVP_PKEY_free> key;
};

// Neither a path separator nor a separator of OpenSSL's extension syntax is among these.
bool has_only_name_characters(std::string_view text) {
    return std::ranges::all_of(text, [](unsigned char c) {
        return std::isalnum(c) != 0 || c == '.' || c == '-' || c == '_';
    });
}

bool is_dns_name(std::string_view host) {
    if (host.size() > 253) return false;
    if (host.starts_with("*.")) host.remove_prefix(2);
    while (true) {
        const std::string_view label = host.substr(0, host.find('.'));
        if (label.empty() || label.size() > 63 || !has_only_name_characters(label)) return false;
        // A numeric last label is a mistyped IP address.
        if (label.size() == host.size()) return label.find_first_not_of("0123456789") != label.npos;
        host.remove_prefix(label.size() + 1);
    }
}

bool is_ip_address(const std::string& host) {
    in6_addr address{};
    const int family = host.find(':') == host.npos ? AF_INET : AF_INET6;
    return host.find('\0') == host.npos && ::inet_pton(family, host.c_str(), &address) == 1;
}

Status check_certificate_request(const CertificateRequest& request) {
    const auto invalid = [](std::string text) {
        return Error{ErrorCode::InvalidArgument, std::move(text)};
    };
    const bool node = request.kind == CertificateKind::Node;
    const bool listener = request.kind == CertificateKind::Listener;
    if (request.validity.count() < 0 || request.validity > 100 * kCertificateYear)
        return invalid("the validity must be positive and at most 100 years");
    if (listener && request.hosts.empty())
        return invalid("a listener certificate needs at least one host (--host)");
    if (!node && !listener && request.kind != CertificateKind::Opcua && !request.hosts.empty())
        return invalid("only node and listener certificates have hosts");
    for (const std::string& host : request.hosts) {
        if (is_ip_address(host) || is_dns_name(host)) continue;
        return invalid(fmt::format(
            "invalid host \"{}\": expected a DNS name or an IP address, without a port", host));
    }
    if (request.kind == CertificateKind::Ca) return {};
    const std::string& name = request.name;
    const std::size_t most = node ? kNodeNameMax : kCommonNameMax;
    if (name.empty() || name.size() > most || !has_only_name_characters(name) || name[0] == '.') {
        return invalid(
            fmt::format("invalid name \"{}\": expected 1 to {} letters, digits, dots, "
                        "hyphens and underscores, and no leading dot",
                        name, most));
    }
    // Some file systems ignore case.
    if (!equals_without_case(name, "ca")) return {};
    return invalid(fmt::format("the name \"{}\" is reserved for the files of the CA", name));
}

// In the syntax of x509v3_config(5); empty if the certificate has none.
std::string alternative_names(const CertificateRequest& request) {
    std::vector<std::string> names;
    const auto add = [&](const std::string& name) {
        if (std::ranges::find(names, name) == names.end()) names.push_back(name);
    };
    if (request.kind == CertificateKind::Opcua) add("URI:urn:quorate:" + request.name);
    for (const std::string& host : request.hosts)
        add((is_ip_address(host) ? "IP:" : "DNS:") + host);
    if (request.kind == CertificateKind::Node) {
        add("DNS:localhost");
        add("IP:127.0.0.1");
        add("URI:quorate:///name/" + request.name);
    }
    return fmt::format("{}", fmt::join(names, ","));
}

Result<KeyPair> read_ca(const std::filesystem::path& directory) {
    const std::string certificate = directory / "ca.crt";
    const std::string key = directory / "ca.key";
    const auto unreadable = [&](const std::string& path) {
        const bool missing = errno == ENOENT;
        const std::string text = fmt::format("cannot read {}: {}", path, std::strerror(errno));
        if (!missing) return Error{ErrorCode::Io, text};
        return Error{ErrorCode::NotFound, fmt::format("{}; create a CA with `quoratectl cert ca "
                                                      "--dir {}`",
                                                      text, directory.string())};
    };
    const auto unusable = [](const std::string& text) {
        ERR_clear_error();
        return Error{ErrorCode::Corrupt, text};
    };
    KeyPair ca;
    if (::access(certificate.c_str(), R_OK) != 0) return unreadable(certificate);
    Result<pem::Bundle> chain = pem::read_chain(certificate);
    if (!chain) return unusable(chain.error().message);
    ca.certificate.reset(chain->certificates.front().release());
    if (X509_check_ca(ca.certificate.get()) == 0)
        return unusable(certificate + " is not a CA certificate");
    if (X509_cmp_current_time(X509_get0_notAfter(ca.certificate.get())) <= 0)
        return unusable("the CA certificate " + certificate + " has expired");
    if (::access(key.c_str(), R_OK) != 0) return unreadable(key);
    Result<pem::PrivateKey> secret = pem::read_private_key(key, "", ca.certificate.get());
    if (!secret) return unusable(secret.error().message);
    ca.key.reset(secret->release());
    return ca;
}

bool add_extensions(const CertificateRequest& request, X509* certificate, X509* issuer) {
    X509V3_CTX context{};
    X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
    const auto add = [&](int nid, const char* value) {
        const OpenSslPtr<X509_EXTENSION, X509_EXTENSION_free> extension(
            X509V3_EXT_conf_nid(nullptr, &context, nid, value));
        return extension && X509_add_ext(certificate, extension.get(), -1) == 1;
    };
    if (!add(NID_subject_key_identifier, "hash")) return false;
    if (request.kind == CertificateKind::Ca) {
        return add(NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
               add(NID_key_usage, "critical,keyCertSign,cRLSign");
    }
    const char* use = "serverAuth,clientAuth";
    if (request.kind == CertificateKind::Listener) use = "serverAuth";
    if (request.kind == CertificateKind::Admin) use = "clientAuth";
    const char* key_use = "critical,digitalSignature";
    const char* authority = "keyid,issuer";
    if (request.kind == CertificateKind::Opcua) {
        // OPC UA asks for keyCertSign in a self-signed certificate, although it is no CA.
        key_use =
            "critical,digitalSignature,nonRepudiation,keyEncipherment,dataEncipherment,keyCertSign";
        authority = "keyid:always,issuer:always";
    }
    const std::string names = alternative_names(request);
    return add(NID_authority_key_identifier, authority) &&
           add(NID_basic_constraints, "critical,CA:FALSE") && add(NID_key_usage, key_use) &&
           add(NID_ext_key_usage, use) &&
           (names.empty() || add(NID_subject_alt_name, names.c_str()));
}

// Unique, so that people and TLS libraries can tell a CA from its successor.
std::string new_ca_name() {
    return fmt::format("{}{:08x}", pem::kOwnCaName, std::random_device()());
}

bool set_subject(const CertificateRequest& request, X509* certificate) {
    const auto add = [certificate](int nid, const std::string& text) {
        return X509_NAME_add_entry_by_NID(X509_get_subject_name(certificate), nid, MBSTRING_ASC,
                                          reinterpret_cast<const unsigned char*>(text.c_str()), -1,
                                          -1, 0) == 1;
    };
    if (request.kind == CertificateKind::Ca) return add(NID_commonName, new_ca_name());
    // OPC UA requires an organization.
    return (request.kind != CertificateKind::Opcua || add(NID_organizationName, "Quorate")) &&
           add(NID_commonName, request.name.substr(0, kCommonNameMax));
}

EVP_PKEY* new_private_key(CertificateKind kind) {
    if (kind != CertificateKind::Opcua) return EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256");
    // The three security policies take 2048 to 4096 bits, and small controllers only the least.
    return EVP_PKEY_Q_keygen(nullptr, nullptr, "RSA", std::size_t{2048});
}

std::chrono::seconds validity_of(const CertificateRequest& request) {
    if (request.validity.count() > 0) return request.validity;
    if (request.kind == CertificateKind::Ca) return 10 * kCertificateYear;
    // Each server has to be made to trust its successor.
    return (request.kind == CertificateKind::Opcua ? 5 : 1) * kCertificateYear;
}

bool set_fingerprint(const X509* certificate, const EVP_MD* hash, std::string& out) {
    std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
    unsigned size = 0;
    if (X509_digest(certificate, hash, digest.data(), &size) != 1) return false;
    out = fmt::format("{:02X}", fmt::join(digest.begin(), digest.begin() + size, ""));
    return true;
}

// Self-signed if `ca` is empty. Sets the expiry and the fingerprints in `files`.
Result<KeyPair> issue_key_pair(const CertificateRequest& request, const KeyPair& ca,
                               CertificateFiles& files) {
    KeyPair made;
    made.certificate.reset(X509_new());
    made.key.reset(new_private_key(request.kind));
    const OpenSslPtr<BIGNUM, BN_free> serial(BN_new());
    const KeyPair& signer = ca.certificate ? ca : made;
    X509* const certificate = made.certificate.get();
    X509* const issuer = signer.certificate.get();
    const long seconds = validity_of(request).count();
    bool ok = certificate != nullptr && made.key && serial &&
              X509_set_version(certificate, X509_VERSION_3) == 1 &&
              BN_rand(serial.get(), 127, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
              BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(certificate)) != nullptr &&
              set_subject(request, certificate) &&
              X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) == 1 &&
              X509_set_pubkey(certificate, made.key.get()) == 1 &&
              X509_gmtime_adj(X509_getm_notBefore(certificate), -kClockSkew_s) != nullptr &&
              X509_gmtime_adj(X509_getm_notAfter(certificate), seconds) != nullptr;
    files.shortened =
        ok && ASN1_TIME_compare(X509_get0_notAfter(certificate), X509_get0_notAfter(issuer)) > 0;
    if (files.shortened) ok = X509_set1_notAfter(certificate, X509_get0_notAfter(issuer)) == 1;
    std::tm expires{};
    ok = ok && ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &expires) == 1 &&
         add_extensions(request, certificate, issuer) &&
         X509_sign(certificate, signer.key.get(), EVP_sha256()) > 0 &&
         set_fingerprint(certificate, EVP_sha1(), files.sha1) &&
         set_fingerprint(certificate, EVP_sha256(), files.sha256);
    if (!ok) {
        const char* reason = ERR_reason_error_string(ERR_peek_last_error());
        ERR_clear_error();
        return Error{ErrorCode::Io, fmt::format("cannot create the certificate: {}",
                                                reason != nullptr ? reason : "OpenSSL failed")};
    }
    files.expires = fmt::format("{:%Y-%m-%dT%H:%M:%SZ}", expires);
    return made;
}

// A file that is written under a temporary name, and removed unless it is published.
class StagedFile {
  public:
    explicit StagedFile(const std::string& path) : path_(path), temporary_(path + ".XXXXXX") {
        descriptor_ = ::mkstemp(temporary_.data());
    }
    ~StagedFile() {
        if (descriptor_ < 0) return;
        ::close(descriptor_);
        ::unlink(temporary_.c_str());
    }
    StagedFile(const StagedFile&) = delete;
    StagedFile& operator=(const StagedFile&) = delete;

    [[nodiscard]] bool write(mode_t mode, const auto& encode) const {
        if (descriptor_ < 0) return false;
        const OpenSslPtr<BIO, BIO_free> out(BIO_new_fd(descriptor_, BIO_NOCLOSE));
        return out && encode(out.get()) == 1 && ::fchmod(descriptor_, mode) == 0 &&
               ::fsync(descriptor_) == 0;
    }
    // link(), unlike rename(), fails if another process has created the file meanwhile.
    [[nodiscard]] bool publish(bool replace) const {
        const char* from = temporary_.c_str();
        return (replace ? std::rename(from, path_.c_str()) : ::link(from, path_.c_str())) == 0;
    }

  private:
    const std::string path_;
    std::string temporary_;
    int descriptor_ = -1;
};

// Gives the files of a CA a second name with a number that neither has yet. No directory of CAs
// trusts a file of such a name.
Status keep_replaced_ca(CertificateFiles& files) {
    const auto exists = [](const std::string& path) {
        struct stat status {};
        return ::lstat(path.c_str(), &status) == 0;
    };
    std::string suffix = ".1";
    for (int next = 2; exists(files.certificate + suffix) || exists(files.key + suffix); ++next)
        suffix = fmt::format(".{}", next);
    for (const std::string& path : {files.certificate, files.key}) {
        if (!exists(path)) continue;
        const std::string kept = path + suffix;
        if (::link(path.c_str(), kept.c_str()) != 0) {
            return Error{ErrorCode::Io,
                         fmt::format("cannot keep {} as {}: {}", path, kept, std::strerror(errno))};
        }
        files.kept.push_back(kept);
    }
    return {};
}

// Neither file gets its name before both are complete.
Status write_key_pair(const KeyPair& pair, const CertificateRequest& request,
                      CertificateFiles& files) {
    const bool force = request.force;
    const auto unwritable = [](const std::string& path) {
        return Error{ErrorCode::Io, fmt::format("cannot write {}: {}", path, std::strerror(errno))};
    };
    for (const std::string& path : {files.certificate, files.key}) {
        struct stat status {};
        if (::lstat(path.c_str(), &status) != 0) continue;
        if (S_ISDIR(status.st_mode)) return Error{ErrorCode::Io, path + " is a directory"};
        if (force) continue;
        const char* const remedy = request.kind == CertificateKind::Opcua
                                       ? "servers may trust it, so choose another name or --dir"
                                       : "use --force to replace it";
        return Error{ErrorCode::AlreadyExists, path + " already exists; " + remedy};
    }
    const auto encode_key = [&](BIO* out) {
        return PEM_write_bio_PrivateKey(out, pair.key.get(), nullptr, nullptr, 0, nullptr, nullptr);
    };
    const auto encode = [&](BIO* out) { return PEM_write_bio_X509(out, pair.certificate.get()); };
    const StagedFile key(files.key);
    if (!key.write(0600, encode_key)) return unwritable(files.key);
    const StagedFile certificate(files.certificate);
    if (!certificate.write(0644, encode)) return unwritable(files.certificate);
    if (force && request.kind == CertificateKind::Ca) {
        if (Status kept = keep_replaced_ca(files); !kept) return kept;
    }
    if (!key.publish(force)) return unwritable(files.key);
    if (certificate.publish(force)) return {};
    Error error = unwritable(files.certificate);
    ::unlink(files.key.c_str());
    return error;
}

}  // namespace

Result<CertificateFiles> create_certificate(const CertificateRequest& request) {
    if (const Status valid = check_certificate_request(request); !valid) return valid.error();
    const std::filesystem::path directory = request.directory.empty() ? "." : request.directory;
    const bool root = request.kind == CertificateKind::Ca;
    const bool self_signed = root || request.kind == CertificateKind::Opcua;
    std::error_code error;
    if (self_signed) std::filesystem::create_directories(directory, error);
    if (error) {
        return Error{ErrorCode::Io, fmt::format("cannot create the directory {}: {}",
                                                directory.string(), error.message())};
    }
    const Result<KeyPair> ca = self_signed ? Result<KeyPair>(KeyPair()) : read_ca(directory);
    if (!ca) return ca.error();
    const std::string stem = directory / (root ? "ca" : request.name);
    CertificateFiles files{stem + ".crt", stem + ".key", "", false};
    const Result<KeyPair> made = issue_key_pair(request, *ca, files);
    if (!made) return made.error();
    if (const Status written = write_key_pair(*made, request, files); !written)
        return written.error();
    return files;
}

}  // namespace quorate::ctl
