#include "cluster/link/system/tls_files.h"

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "cluster/link/wire/handshake.h"
#include "proto/pem/validity.h"

namespace quorate::link {

namespace {

Error wrong(const std::string& file, const std::string& what) {
    std::string text = "cluster.tls: " + file + ": " + what;
    if (const unsigned long code = ERR_peek_last_error(); code != 0) {
        const char* reason = ERR_reason_error_string(code);
        if (reason != nullptr) text += std::string(" (") + reason + ")";
    }
    ERR_clear_error();
    return {ErrorCode::InvalidArgument, std::move(text)};
}

Error unreadable(const Error& error) {
    return {ErrorCode::InvalidArgument, "cluster.tls: " + error.message};
}

std::vector<std::string> uris_of(const X509* certificate) {
    std::vector<std::string> out;
    const std::unique_ptr<GENERAL_NAMES, decltype(&GENERAL_NAMES_free)> names(
        static_cast<GENERAL_NAMES*>(
            X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)),
        &GENERAL_NAMES_free);
    if (names == nullptr) return out;
    for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
        const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
        if (name->type != GEN_URI) continue;
        const ASN1_IA5STRING* uri = name->d.uniformResourceIdentifier;
        out.emplace_back(reinterpret_cast<const char*>(ASN1_STRING_get0_data(uri)),
                         static_cast<std::size_t>(ASN1_STRING_length(uri)));
    }
    return out;
}

}  // namespace

bool certificate_names(const LinkTlsFiles& files, std::string_view cluster_id, NodeId node,
                       std::string_view name) {
    const auto chain = pem::read_chain(files.cert);
    return chain && certifies(uris_of(chain->certificates.front().get()), cluster_id, node, name);
}

Result<pem::Certificate> verify_own_chain(const LinkTlsFiles& files) {
    const auto chain = pem::read_chain(files.cert);
    if (!chain) return chain.error();
    const auto authorities = pem::read_authorities(files.ca);
    if (!authorities) return authorities.error();
    Result<pem::Certificate> issuer = pem::verify_chain(*chain, *authorities);
    if (issuer) return issuer;
    return Error{ErrorCode::InvalidArgument, "the CA file \"" + files.ca +
                                                 "\" does not verify the certificate in \"" +
                                                 files.cert + "\": " + issuer.error().message};
}

bool names_same_node(const X509& in_use, const X509& next, std::string_view name) {
    const std::vector<std::string> before = uris_of(&in_use);
    const auto is_number = [](const std::string& uri) {
        return uri.starts_with("quorate://") && uri.find("/node/") != std::string::npos;
    };
    return std::ranges::any_of(uris_of(&next), [&](const std::string& uri) {
        if (!certifies({uri}, "", NodeId(), "")) return false;
        if (std::ranges::count(before, uri) > 0) return true;
        return is_number(uri) ? std::ranges::none_of(before, is_number)
                              : certifies({uri}, "", NodeId(), name);
    });
}

Status check_tls_files(const LinkTlsFiles& files, const Self& self) {
    ERR_clear_error();
    const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> context(SSL_CTX_new(TLS_method()),
                                                                    &SSL_CTX_free);
    if (context == nullptr) return wrong(files.cert, "cannot create an OpenSSL context");
    const auto chain = pem::read_chain(files.cert);
    if (!chain) return unreadable(chain.error());
    X509* const certificate = chain->certificates.front().get();
    if (SSL_CTX_use_certificate(context.get(), certificate) != 1)
        return wrong(files.cert, "OpenSSL refuses the certificate");
    if (const auto key = pem::read_private_key(files.key, "", certificate); !key)
        return unreadable(key.error());
    if (const auto authorities = pem::read_authorities(files.ca); !authorities)
        return unreadable(authorities.error());
    if (X509_cmp_current_time(X509_get0_notAfter(certificate)) < 0) {
        return wrong(files.cert, "the certificate has expired");
    }
    const std::vector<std::string> uris = uris_of(certificate);
    // The own name is not known here; of a number it must be the right one.
    const bool by_number = certifies(uris, self.cluster_id, self.node, "");
    bool by_name = false;
    for (const std::string& uri : uris)
        by_name = by_name || uri.find("/name/") != std::string::npos;
    if (!by_number && !(by_name && certifies(uris, self.cluster_id, NodeId(), ""))) {
        return wrong(files.cert,
                     "expected a subject alternative name of type URI for this node, such as "
                     "quorate:///name/NODE_NAME");
    }
    return {};
}

}  // namespace quorate::link
