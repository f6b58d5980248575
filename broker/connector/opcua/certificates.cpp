#include "broker/connector/opcua/certificates.h"

#include <algorithm>
#include <array>
#include <memory>
#include <type_traits>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "broker/connector/api/dead_letter.h"
#include "proto/base/hex.h"
#include "proto/base/text_file.h"
#include "proto/pem/validity.h"

namespace quorate::broker::connector::opcua {
namespace {

template <typename T, void (*kFree)(T*)>
using Owned = std::unique_ptr<T, std::integral_constant<void (*)(T*), kFree>>;

// The stack does not own its certificates.
void free_stack(STACK_OF(X509) * stack) {
    sk_X509_free(stack);
}

Error refused(std::string cause) {
    ERR_clear_error();
    return {ErrorCode::NotAuthorized, std::move(cause)};
}

template <typename T>
std::string der_of(const T* object, int (*write)(const T*, unsigned char**)) {
    std::string out(static_cast<std::size_t>(std::max(write(object, nullptr), 0)), '\0');
    auto* at = reinterpret_cast<unsigned char*>(out.data());
    if (!out.empty()) write(object, &at);
    return out;
}

// As many as `bytes` begins with.
template <typename T>
std::vector<std::unique_ptr<T, pem::Free>> from_der(const std::string& bytes,
                                                    T* (*read)(T**, const unsigned char**, long)) {
    std::vector<std::unique_ptr<T, pem::Free>> out;
    const auto* at = reinterpret_cast<const unsigned char*>(bytes.data());
    const unsigned char* const end = at + bytes.size();
    while (at < end) {
        std::unique_ptr<T, pem::Free> object(read(nullptr, &at, end - at));
        if (!object) break;
        out.push_back(std::move(object));
    }
    ERR_clear_error();
    return out;
}

// Empty: the reader of PEM should say what is wrong with the file.
template <typename T>
auto read_der(const std::string& file, T* (*read)(T**, const unsigned char**, long)) {
    const Result<std::string> bytes = read_file_bytes(file, pem::kFileBytesMax);
    return from_der(bytes.ok() ? *bytes : std::string(), read);
}

Result<pem::Bundle> read_certificates(const std::string& file) {
    pem::Bundle bundle{read_der(file, d2i_X509), {}};
    if (!bundle.certificates.empty()) return bundle;
    return pem::read_chain(file);
}

Result<pem::Bundle> read_revocations(const std::string& file) {
    pem::Bundle bundle{{}, read_der(file, d2i_X509_CRL)};
    if (!bundle.crls.empty()) return bundle;
    return pem::read_crls(file);
}

Result<pem::PrivateKey> read_key(const std::string& file, X509* leaf) {
    std::vector<pem::PrivateKey> keys = read_der(file, d2i_AutoPrivateKey);
    if (keys.empty()) return pem::read_private_key(file, "", leaf);
    if (X509_check_private_key(leaf, keys[0].get()) == 1) return std::move(keys[0]);
    return refused(fmt::format("the key in \"{}\" is not that of the certificate", file));
}

// The library would use any other key as an RSA key, too.
bool has_usable_key(const X509* certificate) {
    const EVP_PKEY* key = X509_get0_pubkey(certificate);
    return key != nullptr && EVP_PKEY_get_base_id(key) == EVP_PKEY_RSA &&
           EVP_PKEY_get_bits(key) >= 2048 && EVP_PKEY_get_bits(key) <= 4096;
}

std::string uri_of(const X509* certificate) {
    const Owned<GENERAL_NAMES, GENERAL_NAMES_free> names(static_cast<GENERAL_NAMES*>(
        X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
    for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
        const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
        if (name->type != GEN_URI) continue;
        const ASN1_STRING* uri = name->d.uniformResourceIdentifier;
        return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(uri)),
                static_cast<std::size_t>(ASN1_STRING_length(uri))};
    }
    return {};
}

template <typename Print>
std::string printed(const Print& print) {
    const Owned<BIO, BIO_free_all> out(BIO_new(BIO_s_mem()));
    if (!out) return {};
    print(out.get());
    char* data = nullptr;
    const long size = BIO_get_mem_data(out.get(), &data);
    return size > 0 ? std::string(data, static_cast<std::size_t>(size)) : std::string();
}

std::string describe_certificate(const X509* certificate) {
    std::array<unsigned char, 32> digest{};
    X509_digest(certificate, EVP_sha256(), digest.data(), nullptr);
    std::string fingerprint;
    append_hex(fingerprint, {reinterpret_cast<const char*>(digest.data()), digest.size()},
               HexCase::Upper);
    const std::string subject = printed([certificate](BIO* out) {
        X509_NAME_print_ex(out, X509_get_subject_name(certificate), 0, XN_FLAG_RFC2253);
    });
    return fmt::format("subject {}, SHA-256 {}", printable(subject, 120), fingerprint);
}

// The remaining functions answer with the cause, which is empty if the check has passed.

// The file is the operator's, so its signatures are not checked.
std::string revocation_fault(X509* certificate, const pem::Bundle& lists, bool needs_list) {
    bool found = false;
    bool current = false;
    for (const pem::Crl& crl : lists.crls) {
        if (X509_NAME_cmp(X509_CRL_get_issuer(crl.get()), X509_get_issuer_name(certificate)) != 0)
            continue;
        X509_REVOKED* entry = nullptr;
        if (X509_CRL_get0_by_serial(crl.get(), &entry, X509_get0_serialNumber(certificate)) == 1)
            return "it or its issuer is revoked";
        const ASN1_TIME* next = X509_CRL_get0_nextUpdate(crl.get());
        found = true;
        current = current || next == nullptr || X509_cmp_current_time(next) > 0;
    }
    if (!found) return needs_list ? "security.crl has no list of its issuer" : "";
    return current ? "" : "the list in security.crl has expired";
}

std::string issuer_fault(const std::vector<pem::Certificate>& chain, const pem::Bundle& trusted,
                         const pem::Bundle& lists, bool& unknown) {
    const Owned<X509_STORE, X509_STORE_free> store(X509_STORE_new());
    const Owned<STACK_OF(X509), free_stack> issuers(sk_X509_new_null());
    const Owned<X509_STORE_CTX, X509_STORE_CTX_free> context(X509_STORE_CTX_new());
    if (!store || !issuers || !context) return "out of memory";
    for (const pem::Certificate& each : trusted.certificates)
        X509_STORE_add_cert(store.get(), each.get());
    for (std::size_t i = 1; i < chain.size(); ++i)
        sk_X509_push(issuers.get(), chain[i].get());
    X509_STORE_set_flags(store.get(), X509_V_FLAG_PARTIAL_CHAIN);
    if (X509_STORE_CTX_init(context.get(), store.get(), chain[0].get(), issuers.get()) != 1)
        return "out of memory";
    if (X509_verify_cert(context.get()) != 1) {
        const int code = X509_STORE_CTX_get_error(context.get());
        if (code == X509_V_ERR_CERT_HAS_EXPIRED) return "the certificate of its CA has expired";
        unknown = true;
        return fmt::format("security.trust has neither it nor its CA: {}",
                           X509_verify_cert_error_string(code));
    }
    const STACK_OF(X509)* built = X509_STORE_CTX_get0_chain(context.get());
    for (int i = 0; i < sk_X509_num(built); ++i) {
        std::string fault =
            revocation_fault(sk_X509_value(built, i), lists, i == 0 && !lists.crls.empty());
        if (!fault.empty()) return fault;
    }
    return {};
}

// Otherwise any machine with a certificate of the same CA could pose as this server.
std::string host_fault(X509* leaf, const std::string& host) {
    if (X509_check_ip_asc(leaf, host.c_str(), 0) == 1 ||
        X509_check_host(leaf, host.data(), host.size(), 0, nullptr) == 1)
        return {};
    return fmt::format("it is not for {}; change url, or trust the certificate itself", host);
}

}  // namespace

Result<Identity> read_identity(const SecuritySettings& security, const Secrets& secrets) {
    const std::string file = secrets.path(security.cert);
    const Result<pem::Bundle> chain = read_certificates(file);
    if (!chain.ok()) return chain.error();
    X509* leaf = chain->certificates[0].get();
    const auto unusable = [&file](const std::string& cause) {
        return refused(fmt::format("the connector's certificate in \"{}\" {}", file, cause));
    };
    if (const std::string fault = pem::period_of(*leaf).fault(); !fault.empty())
        return unusable(fault);
    if (!has_usable_key(leaf)) return unusable("needs an RSA key of 2048 to 4096 bits");
    std::string uri = uri_of(leaf);
    if (uri.empty()) return unusable("has no application URI; make one with quoratectl cert opcua");
    const Result<pem::PrivateKey> key = read_key(secrets.path(security.key), leaf);
    if (!key.ok()) return key.error();
    return Identity{der_of(leaf, i2d_X509), der_of(key->get(), i2d_PrivateKey), std::move(uri)};
}

Result<Identity> make_unused_identity() {
    const pem::PrivateKey key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"));
    const pem::Certificate made(X509_new());
    X509_NAME* name = made ? X509_get_subject_name(made.get()) : nullptr;
    if (!key || name == nullptr ||
        X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC,
                                   reinterpret_cast<const unsigned char*>("-"), 1, -1, 0) != 1 ||
        X509_set_issuer_name(made.get(), name) != 1 ||
        X509_gmtime_adj(X509_getm_notBefore(made.get()), 0) == nullptr ||
        X509_gmtime_adj(X509_getm_notAfter(made.get()), 0) == nullptr ||
        X509_set_pubkey(made.get(), key.get()) != 1 ||
        X509_sign(made.get(), key.get(), EVP_sha256()) <= 0)
        return refused("cannot encrypt the password: " + pem::openssl_reason());
    return Identity{der_of(made.get(), i2d_X509), der_of(key.get(), i2d_PrivateKey)};
}

Result<std::string> server_leaf(const std::string& chain) {
    const std::vector<pem::Certificate> parsed = from_der(chain, d2i_X509);
    if (parsed.empty()) return refused("the server has sent no valid certificate");
    if (!has_usable_key(parsed[0].get()))
        return refused("the server's certificate needs an RSA key of 2048 to 4096 bits");
    return der_of(parsed[0].get(), i2d_X509);
}

Status verify_server(const std::string& chain, const ServerSettings& settings,
                     const Secrets& secrets, std::string& untrusted) {
    const SecuritySettings& security = settings.security;
    const Result<pem::Bundle> trusted = read_certificates(secrets.path(security.trust));
    const Result<pem::Bundle> lists =
        security.crl.empty() ? pem::Bundle{} : read_revocations(secrets.path(security.crl));
    if (!lists.ok()) return lists.error();
    const std::vector<pem::Certificate> sent = from_der(chain, d2i_X509);
    if (sent.empty()) return refused("the server has sent no valid certificate");
    X509* leaf = sent[0].get();
    const auto is_leaf = [leaf](const pem::Certificate& each) {
        return X509_cmp(each.get(), leaf) == 0;
    };
    bool unknown = false;
    std::string fault = pem::period_of(*leaf).fault();
    if (!fault.empty()) {
        fault = "it " + fault;
    } else if (!trusted.ok()) {
        unknown = true;  // as at the first contact
        fault = trusted.error().message;
    } else if (std::ranges::any_of(trusted->certificates, is_leaf)) {
        fault = revocation_fault(leaf, *lists, false);
    } else {
        fault = issuer_fault(sent, *trusted, *lists, unknown);
        if (fault.empty()) {
            fault = host_fault(leaf, settings.url.host);
            unknown = !fault.empty();
        }
    }
    ERR_clear_error();
    if (fault.empty()) return {};
    if (unknown) untrusted = printed([leaf](BIO* out) { PEM_write_bio_X509(out, leaf); });
    return refused(fmt::format("the connector refused the server's certificate ({}): {}",
                               describe_certificate(leaf), fault));
}

}  // namespace quorate::broker::connector::opcua
