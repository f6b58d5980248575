#include "broker/net/stages/tls_protocol.h"

#include <algorithm>
#include <array>
#include <memory>
#include <string>
#include <string_view>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include "proto/base/text.h"

namespace quorate::broker {
namespace {

// TLS 1.2 with certificates: forward secrecy and authenticated encryption only.
constexpr std::string_view kDefaultCiphers = "ECDHE+AESGCM:ECDHE+CHACHA20";
// RFC 7925 §4.4 prescribes CCM for devices with certificates, and many have nothing else.
constexpr std::string_view kDefaultDtlsCiphers =
    "ECDHE-ECDSA-AES128-CCM:ECDHE-ECDSA-AES256-CCM:ECDHE-ECDSA-AES128-CCM8:ECDHE-ECDSA-AES256-CCM8";
// The only suites of other devices. They are chosen last.
constexpr std::string_view kLastDtlsCiphers =
    "ECDHE-ECDSA-AES128-SHA256:ECDHE-ECDSA-AES256-SHA384:ECDHE-RSA-AES128-SHA256:"
    "ECDHE-RSA-AES256-SHA384";
// Those with forward secrecy first; many devices that use a PSK cannot compute a key exchange.
constexpr std::string_view kDefaultPskCiphers =
    "ECDHE-PSK-CHACHA20-POLY1305:ECDHE-PSK-AES128-CBC-SHA256:ECDHE-PSK-AES256-CBC-SHA384:"
    "ECDHE-PSK-AES128-CBC-SHA:ECDHE-PSK-AES256-CBC-SHA:"
    "PSK-AES128-GCM-SHA256:PSK-AES256-GCM-SHA384:PSK-AES128-CCM:PSK-AES256-CCM:"
    "PSK-AES128-CCM8:PSK-AES256-CCM8:PSK-AES128-CBC-SHA256:PSK-AES256-CBC-SHA384:"
    "PSK-AES128-CBC-SHA:PSK-AES256-CBC-SHA";
// In TLS 1.3 a PSK goes with suites of SHA-256 alone, so these come first.
constexpr std::string_view kDefaultPskSuites =
    "TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256:TLS_AES_256_GCM_SHA384";
// In TLS 1.2 the groups also limit the curve of a client's certificate.
constexpr std::string_view kDefaultGroups = "X25519:P-256:P-384:P-521";
constexpr const char* kFastGroups = "X25519:P-256";
constexpr std::string_view kNeverEnabled = ":!aNULL:!eNULL";
constexpr std::size_t kListBytesMax = 8'192;

constexpr std::array<std::string_view, 5> kTls13Suites = {
    "TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256",
    "TLS_AES_128_CCM_SHA256", "TLS_AES_128_CCM_8_SHA256"};
// Published cipher lists exclude these, which OpenSSL is usually built without.
constexpr std::array<std::string_view, 22> kRetiredAlgorithms = {
    "3DES", "DES",  "EXP",  "EXPORT", "EXPORT40", "EXPORT56", "IDEA", "KRB5",
    "LOW",  "MD5",  "RC2",  "RC4",    "SEED",     "SSLv2",    "aDH",  "aECDH",
    "kDH",  "kDHd", "kDHr", "kECDH",  "MEDIUM",   "aGOST"};
// The same of key exchanges that some builds lack.
constexpr std::array<std::string_view, 9> kOptionalAlgorithms = {
    "ADH", "DH", "DHE", "DSS", "EDH", "aDSS", "kDHE", "kDHEPSK", "kEDH"};

std::vector<std::string> names_in(std::string_view list, std::string_view separators = ":,; \t\n") {
    std::vector<std::string> names;
    while (!list.empty()) {
        const std::string_view name = list.substr(0, list.find_first_of(separators));
        if (!name.empty()) names.emplace_back(name);
        list.remove_prefix(std::min(list.size(), name.size() + 1));
    }
    return names;
}

std::string colon_list(std::string_view list) {
    return fmt::format("{}", fmt::join(names_in(list), ":"));
}

std::string quoted_name(const std::string& name) {
    return is_printable_name(name, kListBytesMax) ? fmt::format("\"{:.64}\"", name)
                                                  : "unprintable text";
}

bool is_tls13_suite(std::string_view name) {
    return std::ranges::find(kTls13Suites, name) != kTls13Suites.end();
}

bool may_be_absent(std::string_view name) {
    if (std::ranges::find(kOptionalAlgorithms, name) != kOptionalAlgorithms.end()) return true;
    return std::ranges::any_of(names_in(name, "-+"), [](const std::string& part) {
        return std::ranges::find(kRetiredAlgorithms, part) != kRetiredAlgorithms.end();
    });
}

bool selects_any(SSL_CTX* scratch, const std::string& list) {
    return SSL_CTX_set_cipher_list(scratch, list.c_str()) == 1;
}

// Each of these returns "expected ...", or nothing when all is well.

std::string check_cipher(SSL_CTX* scratch, const std::string& word, bool first) {
    if (word.starts_with('@')) {
        if (selects_any(scratch, "ALL:" + word)) return {};
        return "expected @STRENGTH or @SECLEVEL=N, got " + quoted_name(word);
    }
    const bool adds = word.find_first_of("!-+") != 0;
    const std::string name = adds ? word : word.substr(1);
    if (name.starts_with("DEFAULT") && !(first && adds))
        return "expected DEFAULT only at the start of the list";
    if (is_tls13_suite(name))
        return fmt::format("expected suites of TLS 1.2, got {}; set it in ciphersuites", name);
    if (selects_any(scratch, name)) {
        if (!adds || selects_any(scratch, name + std::string(kNeverEnabled))) return {};
        return "expected suites that authenticate and encrypt, got " + quoted_name(word);
    }
    if (!adds && may_be_absent(name)) return {};
    const std::string_view own_name = OPENSSL_cipher_name(name.c_str());
    return fmt::format("expected names that `openssl ciphers` knows, got {}{}", quoted_name(word),
                       own_name == "(NONE)" ? "" : fmt::format("; write {}", own_name));
}

std::string check_ciphers(SSL_CTX* scratch, const std::string& list) {
    bool first = true;
    for (const std::string& word : names_in(list)) {
        if (std::string fault = check_cipher(scratch, word, first); !fault.empty()) return fault;
        first = false;
    }
    if (selects_any(scratch, colon_list(list) + std::string(kNeverEnabled))) return {};
    return "expected a list that leaves at least one cipher suite";
}

std::string check_ciphersuites(SSL_CTX*, const std::string& list) {
    const std::vector<std::string> names = names_in(list);
    const auto unknown = std::ranges::find_if_not(names, is_tls13_suite);
    if (!names.empty() && unknown == names.end()) return {};
    return fmt::format("expected suites of TLS 1.3 ({}), got {}", fmt::join(kTls13Suites, ", "),
                       names.empty() ? "none" : quoted_name(*unknown));
}

std::string check_groups(SSL_CTX* scratch, const std::string& list) {
    for (const std::string& name : names_in(list)) {
        if (SSL_CTX_set1_groups_list(scratch, name.c_str()) == 1) continue;
        return "expected groups that OpenSSL knows, such as X25519 or P-256, got " +
               quoted_name(name);
    }
    const std::string all = colon_list(list);
    if (!all.empty() && SSL_CTX_set1_groups_list(scratch, all.c_str()) == 1) return {};
    return "expected at least one group, and none twice";
}

int version_number(TlsVersion version, bool datagram) {
    if (datagram) return DTLS1_2_VERSION;
    return version == TlsVersion::Tls12 ? TLS1_2_VERSION : TLS1_3_VERSION;
}

// Whether an extension of the ClientHello, a list of 16-bit values behind its length, has `value`.
bool offers(SSL* ssl, unsigned extension, std::size_t length_bytes, int value) {
    const unsigned char* list = nullptr;
    std::size_t size = 0;
    if (SSL_client_hello_get0_ext(ssl, extension, &list, &size) != 1) return false;
    for (std::size_t at = length_bytes; at + 1 < size; at += 2) {
        if (list[at] * 256 + list[at + 1] == value) return true;
    }
    return false;
}

// In TLS 1.3 OpenSSL takes whichever key share a client sends first, and P-384 costs many times as
// much as X25519. Certificates do not depend on the groups there.
int prefer_fast_groups(SSL* ssl, int*, void*) noexcept {
    constexpr int kP256 = 23;  // RFC 8446 §4.2.7
    constexpr int kX25519 = 29;
    if (offers(ssl, TLSEXT_TYPE_supported_versions, 1, TLS1_3_VERSION) &&
        (offers(ssl, TLSEXT_TYPE_supported_groups, 2, kX25519) ||
         offers(ssl, TLSEXT_TYPE_supported_groups, 2, kP256))) {
        SSL_set1_groups_list(ssl, kFastGroups);
    }
    return SSL_CLIENT_HELLO_SUCCESS;
}

// From 3.2 on, OpenSSL rates the CCM8 suites below every security level, although RFC 7925
// prescribes them for devices. The cipher list alone decides about them here.
int allow_ccm8(const SSL* ssl, const SSL_CTX* context, int operation, int bits, int nid,
               void* subject, void* data) noexcept {
    if (operation == SSL_SECOP_CIPHER_SUPPORTED || operation == SSL_SECOP_CIPHER_SHARED ||
        operation == SSL_SECOP_CIPHER_CHECK) {
        const std::string_view name = SSL_CIPHER_get_name(static_cast<SSL_CIPHER*>(subject));
        if (name.ends_with("CCM8") || name.ends_with("CCM_8_SHA256")) bits = 128;
    }
    const auto standard = reinterpret_cast<decltype(SSL_CTX_get_security_callback(nullptr))>(data);
    return standard(ssl, context, operation, bits, nid, subject, nullptr);
}

// The DTLS server checks a cookie itself, before it gives a peer any state in OpenSSL.
int accept_cookie(SSL*, const unsigned char*, unsigned) noexcept {
    return 1;
}

// For the requests of DtlsConnection::skip_hellos(), which are never sent.
int make_unused_cookie(SSL*, unsigned char* cookie, unsigned* size) noexcept {
    *cookie = 0;
    *size = 1;
    return 1;
}

}  // namespace

std::vector<TlsFault> check_tls_protocol(const TlsOptions& options) {
    using Option = TlsFault::Option;
    std::vector<TlsFault> faults;
    const auto check_list = [&faults](Option option, const std::string& list, auto check) {
        if (list.empty()) return;
        const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> scratch(
            SSL_CTX_new(TLS_server_method()), &SSL_CTX_free);
        ASSERT(scratch != nullptr, "out of memory");
        std::string fault = list.size() <= kListBytesMax
                                ? check(scratch.get(), list)
                                : fmt::format("expected at most {} bytes", kListBytesMax);
        ERR_clear_error();
        if (!fault.empty()) faults.push_back({option, std::move(fault)});
    };
    check_list(Option::Ciphers, options.ciphers, check_ciphers);
    check_list(Option::Ciphersuites, options.ciphersuites, check_ciphersuites);
    check_list(Option::Groups, options.groups, check_groups);
    if (options.min_version > options.max_version)
        faults.push_back({Option::MinVersion, "expected a version that is not above max_version"});
    if (options.datagram && options.min_version != TlsVersion::Tls12)
        faults.push_back({Option::MinVersion, "expected 1.2, the only version of DTLS offered"});
    if (options.psk_hint.empty()) return faults;
    if (options.psk_file.empty()) {
        faults.push_back({Option::PskHint, "expected psk_file, because psk_hint is set"});
    } else if (!is_printable_name(options.psk_hint, PSK_MAX_IDENTITY_LEN)) {
        faults.push_back(
            {Option::PskHint,
             fmt::format("expected at most {} bytes of printable text", PSK_MAX_IDENTITY_LEN)});
    }
    return faults;
}

bool set_tls_protocol(SSL_CTX* context, const TlsOptions& options) {
    const bool psk = !options.psk_file.empty();
    std::string ciphers = colon_list(options.ciphers);
    if (ciphers.empty())
        ciphers =
            fmt::format("{}:{}:{}:{}", kDefaultCiphers, options.datagram ? kDefaultDtlsCiphers : "",
                        psk ? kDefaultPskCiphers : "", options.datagram ? kLastDtlsCiphers : "");
    ciphers += kNeverEnabled;
    std::string suites = colon_list(options.ciphersuites);
    if (suites.empty() && psk) suites = kDefaultPskSuites;
    const std::string groups = colon_list(options.groups.empty() ? kDefaultGroups : options.groups);
    if (options.groups.empty() && options.max_version == TlsVersion::Tls13 && !options.datagram)
        SSL_CTX_set_client_hello_cb(context, prefer_fast_groups, nullptr);
    if (options.datagram) {
        SSL_CTX_set_cookie_verify_cb(context, accept_cookie);
        SSL_CTX_set_cookie_generate_cb(context, make_unused_cookie);
    }
    SSL_CTX_set0_security_ex_data(context,
                                  reinterpret_cast<void*>(SSL_CTX_get_security_callback(context)));
    SSL_CTX_set_security_callback(context, allow_ccm8);
    return SSL_CTX_set_min_proto_version(
               context, version_number(options.min_version, options.datagram)) == 1 &&
           SSL_CTX_set_max_proto_version(
               context, version_number(options.max_version, options.datagram)) == 1 &&
           SSL_CTX_set_cipher_list(context, ciphers.c_str()) == 1 &&
           (suites.empty() || SSL_CTX_set_ciphersuites(context, suites.c_str()) == 1) &&
           SSL_CTX_set1_groups_list(context, groups.c_str()) == 1 &&
           SSL_CTX_set_dh_auto(context, 1) == 1 &&  // for DHE suites that `ciphers` names
           (options.psk_hint.empty() ||
            SSL_CTX_use_psk_identity_hint(context, options.psk_hint.c_str()) == 1);
}

}  // namespace quorate::broker
