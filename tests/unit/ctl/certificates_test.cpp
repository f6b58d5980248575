#include "broker/ctl/certificates.h"

#include <filesystem>
#include <fstream>
#include <memory>
#include <set>

#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "tests/unit/catch.h"
#include "tests/unit/storage/temp_dir.h"

namespace quorate::ctl {
namespace {

using Certificate = std::unique_ptr<X509, decltype(&X509_free)>;
using PemFile = std::unique_ptr<BIO, decltype(&BIO_free)>;
using FileNames = std::set<std::string>;

Certificate read_certificate(const std::string& path) {
    const PemFile file(BIO_new_file(path.c_str(), "r"), &BIO_free);
    REQUIRE(file != nullptr);
    Certificate out(PEM_read_bio_X509(file.get(), nullptr, nullptr, nullptr), &X509_free);
    REQUIRE(out != nullptr);
    return out;
}

bool key_matches(const CertificateFiles& files) {
    const PemFile file(BIO_new_file(files.key.c_str(), "r"), &BIO_free);
    const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(
        PEM_read_bio_PrivateKey(file.get(), nullptr, nullptr, nullptr), &EVP_PKEY_free);
    return key && X509_check_private_key(read_certificate(files.certificate).get(), key.get()) == 1;
}

std::vector<std::string> uris_in(const Certificate& certificate) {
    const std::unique_ptr<GENERAL_NAMES, decltype(&GENERAL_NAMES_free)> names(
        static_cast<GENERAL_NAMES*>(
            X509_get_ext_d2i(certificate.get(), NID_subject_alt_name, nullptr, nullptr)),
        &GENERAL_NAMES_free);
    std::vector<std::string> out;
    for (int at = 0; names && at < sk_GENERAL_NAME_num(names.get()); ++at) {
        const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), at);
        if (name->type != GEN_URI) continue;
        out.emplace_back(reinterpret_cast<const char*>(
            ASN1_STRING_get0_data(name->d.uniformResourceIdentifier)));
    }
    return out;
}

bool has_host(const Certificate& certificate, const char* host) {
    return X509_check_ip_asc(certificate.get(), host, 0) == 1 ||
           X509_check_host(certificate.get(), host, 0, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT,
                           nullptr) == 1;
}

std::string pem_text(const std::string& path) {
    std::ifstream file(path);
    std::string text;
    std::getline(file, text, '\0');
    return text;
}

// A directory with a CA.
struct TestCa {
    explicit TestCa(std::chrono::seconds validity = {})
        : files(issue({CertificateKind::Ca, "", {}, "", validity, false})) {}

    [[nodiscard]] Result<CertificateFiles> create(CertificateRequest request) const {
        request.directory = directory;
        return create_certificate(request);
    }
    [[nodiscard]] CertificateFiles issue(const CertificateRequest& request) const {
        const auto made = create(request);
        INFO((made.ok() ? "" : made.error().message));
        REQUIRE(made.ok());
        return *made;
    }
    [[nodiscard]] ErrorCode refusal(const CertificateRequest& request) const {
        const auto made = create(request);
        REQUIRE_FALSE(made.ok());
        return made.error().code;
    }
    [[nodiscard]] bool accepts(const Certificate& certificate, int purpose) const {
        const std::unique_ptr<X509_STORE, decltype(&X509_STORE_free)> store(X509_STORE_new(),
                                                                            &X509_STORE_free);
        REQUIRE(X509_STORE_load_file(store.get(), files.certificate.c_str()) == 1);
        const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> context(
            X509_STORE_CTX_new(), &X509_STORE_CTX_free);
        REQUIRE(X509_STORE_CTX_init(context.get(), store.get(), certificate.get(), nullptr) == 1);
        REQUIRE(X509_STORE_CTX_set_purpose(context.get(), purpose) == 1);
        X509_STORE_CTX_set_flags(context.get(), X509_V_FLAG_X509_STRICT);
        return X509_verify_cert(context.get()) == 1;
    }
    [[nodiscard]] FileNames listing() const {
        FileNames out;
        for (const auto& entry : std::filesystem::directory_iterator(directory))
            out.insert(entry.path().filename());
        return out;
    }

    const test::TempDir parent;
    const std::string directory = parent.path() + "/not/yet";
    const CertificateFiles files;
};

CertificateRequest request_for(CertificateKind kind, const std::string& name,
                               const std::vector<std::string>& hosts = {}) {
    return {kind, name, hosts, "", {}, false};
}

TEST_CASE("an OPC UA certificate is a self-signed application instance certificate", "[ctl]") {
    const test::TempDir parent;
    const CertificateRequest request{CertificateKind::Opcua, "press", {"n1.example.com"},
                                     parent.path() + "/new", {},      false};
    const auto files = create_certificate(request);
    REQUIRE(files.ok());
    CHECK(key_matches(*files));
    const Certificate made = read_certificate(files->certificate);
    CHECK(X509_self_signed(made.get(), 1) == 1);
    CHECK((X509_get_extension_flags(made.get()) & EXFLAG_CA) == 0);
    CHECK(EVP_PKEY_is_a(X509_get0_pubkey(made.get()), "RSA") == 1);
    CHECK(EVP_PKEY_get_bits(X509_get0_pubkey(made.get())) == 2048);
    CHECK(X509_get_key_usage(made.get()) ==
          (KU_DIGITAL_SIGNATURE | KU_NON_REPUDIATION | KU_KEY_ENCIPHERMENT | KU_DATA_ENCIPHERMENT |
           KU_KEY_CERT_SIGN));
    CHECK(X509_get_extended_key_usage(made.get()) == (XKU_SSL_SERVER | XKU_SSL_CLIENT));
    CHECK(uris_in(made) == std::vector<std::string>{"urn:quorate:press"});
    CHECK(has_host(made, "n1.example.com"));
}

TEST_CASE("a node certificate serves links in both directions and the admin port", "[ctl]") {
    const TestCa ca;
    const CertificateFiles files =
        ca.issue(request_for(CertificateKind::Node, "n1", {"n1.example.com", "10.0.0.1", "::1"}));
    CHECK(ca.listing() == FileNames{"ca.crt", "ca.key", "n1.crt", "n1.key"});
    CHECK(key_matches(files));
    const Certificate node = read_certificate(files.certificate);
    CHECK(ca.accepts(node, X509_PURPOSE_SSL_SERVER));
    CHECK(ca.accepts(node, X509_PURPOSE_SSL_CLIENT));
    CHECK_FALSE(TestCa().accepts(node, X509_PURPOSE_SSL_SERVER));
    CHECK(X509_check_ca(node.get()) == 0);
    CHECK(uris_in(node) == std::vector<std::string>{"quorate:///name/n1"});
    for (const char* host : {"n1.example.com", "10.0.0.1", "::1", "localhost", "127.0.0.1"})
        CHECK(has_host(node, host));
    CHECK_FALSE(has_host(node, "10.0.0.2"));
    using std::filesystem::perms;
    for (const std::string& key : {files.key, ca.files.key}) {
        CHECK(std::filesystem::status(key).permissions() ==
              (perms::owner_read | perms::owner_write));
    }

    const std::string longest(128, 'n');
    const auto other = ca.issue(request_for(CertificateKind::Node, longest));
    const Certificate second = read_certificate(other.certificate);
    CHECK(uris_in(second) == std::vector<std::string>{"quorate:///name/" + longest});
    CHECK(ASN1_INTEGER_cmp(X509_get0_serialNumber(node.get()),
                           X509_get0_serialNumber(second.get())) != 0);
}

TEST_CASE("listener and admin certificates have one use and no node URI", "[ctl]") {
    const TestCa ca;
    const Certificate listener = read_certificate(
        ca.issue(request_for(CertificateKind::Listener, "mqtt", {"*.example.com"})).certificate);
    CHECK(ca.accepts(listener, X509_PURPOSE_SSL_SERVER));
    CHECK_FALSE(ca.accepts(listener, X509_PURPOSE_SSL_CLIENT));
    CHECK(uris_in(listener).empty());
    CHECK(has_host(listener, "a.example.com"));
    CHECK_FALSE(has_host(listener, "localhost"));

    const Certificate admin =
        read_certificate(ca.issue(request_for(CertificateKind::Admin, "alice")).certificate);
    CHECK(ca.accepts(admin, X509_PURPOSE_SSL_CLIENT));
    CHECK_FALSE(ca.accepts(admin, X509_PURPOSE_SSL_SERVER));
    CHECK(uris_in(admin).empty());
    char name[16] = {};
    X509_NAME_get_text_by_NID(X509_get_subject_name(admin.get()), NID_commonName, name, 16);
    CHECK(std::string(name) == "alice");
}

TEST_CASE("a certificate starts in the past and does not outlive its CA", "[ctl]") {
    const TestCa ca(std::chrono::days(30));
    CHECK_FALSE(ca.files.shortened);
    CertificateRequest request = request_for(CertificateKind::Admin, "year");
    const CertificateFiles year = ca.issue(request);
    CHECK(year.shortened);
    CHECK(year.expires == ca.files.expires);

    request.name = "day";
    request.validity = std::chrono::days(1);
    const CertificateFiles day = ca.issue(request);
    CHECK_FALSE(day.shortened);
    const Certificate certificate = read_certificate(day.certificate);
    int days = 0;
    int seconds = 0;
    REQUIRE(ASN1_TIME_diff(&days, &seconds, X509_get0_notBefore(certificate.get()),
                           X509_get0_notAfter(certificate.get())) == 1);
    CHECK(days == 1);
    CHECK(seconds >= 3600);

    for (const int count : {-1, 101 * 365}) {
        request.validity = std::chrono::days(count);
        CHECK(ca.refusal(request) == ErrorCode::InvalidArgument);
    }
}

TEST_CASE("certificate files are replaced only with force, and only as a pair", "[ctl]") {
    const TestCa ca;
    CHECK(ca.refusal(request_for(CertificateKind::Ca, "")) == ErrorCode::AlreadyExists);
    CertificateRequest request = request_for(CertificateKind::Node, "n1");
    const CertificateFiles files = ca.issue(request);
    const std::string first = pem_text(files.key);
    std::filesystem::remove(files.certificate);
    CHECK(ca.refusal(request) == ErrorCode::AlreadyExists);
    CHECK(ca.listing() == FileNames{"ca.crt", "ca.key", "n1.key"});

    request.force = true;
    std::filesystem::create_directory(files.certificate);
    CHECK(ca.refusal(request) == ErrorCode::Io);
    CHECK(pem_text(files.key) == first);

    std::filesystem::remove(files.certificate);
    CHECK(key_matches(ca.issue(request)));
    CHECK(pem_text(files.key) != first);
    CHECK(ca.listing() == FileNames{"ca.crt", "ca.key", "n1.crt", "n1.key"});
}

TEST_CASE("invalid certificate names and hosts are refused before a file is written", "[ctl]") {
    const TestCa ca;
    const auto invalid = [&](CertificateRequest request) {
        request.force = true;
        return ca.refusal(request) == ErrorCode::InvalidArgument;
    };
    const std::vector<std::string> names{
        "", "ca", "CA", "..", "../n1", "a/b", "a b", "a,DNS:b", {"a\0b", 3}, std::string(129, 'n')};
    for (const std::string& name : names) {
        CAPTURE(name);
        CHECK(invalid(request_for(CertificateKind::Node, name)));
    }
    const std::vector<std::string> hosts{
        "",      "a,URI:quorate:///name/n1", "a:8883", "a..b",
        "a.*.b", {"10.0.0.1\0x", 10},        "[::1]",  "10.0.0.256"};
    for (const std::string& host : hosts) {
        CAPTURE(host);
        CHECK(invalid(request_for(CertificateKind::Listener, "mqtt", {host})));
    }
    CHECK(invalid(request_for(CertificateKind::Listener, "mqtt")));
    CHECK(invalid(request_for(CertificateKind::Admin, "alice", {"example.com"})));
    CHECK(invalid(request_for(CertificateKind::Admin, std::string(65, 'a'))));
    CHECK(ca.listing() == FileNames{"ca.crt", "ca.key"});
}

TEST_CASE("a missing or unusable CA is reported", "[ctl]") {
    const TestCa ca;
    const CertificateFiles leaf = ca.issue(request_for(CertificateKind::Admin, "alice"));
    const CertificateRequest request = request_for(CertificateKind::Admin, "bob");
    std::filesystem::rename(leaf.key, ca.files.key);
    CHECK(ca.refusal(request) == ErrorCode::Corrupt);
    std::filesystem::rename(leaf.certificate, ca.files.certificate);
    CHECK(ca.refusal(request) == ErrorCode::Corrupt);
    std::filesystem::remove(ca.files.certificate);
    const auto missing = ca.create(request);
    REQUIRE_FALSE(missing.ok());
    CHECK(missing.error().code == ErrorCode::NotFound);
    CHECK(missing.error().message.find("quoratectl cert ca --dir") != std::string::npos);
}

}  // namespace
}  // namespace quorate::ctl
