#include "proto/pem/pem_file.h"

#include <filesystem>
#include <fstream>

#include <openssl/x509.h>

#include "proto/base/text_file.h"
#include "tests/unit/catch.h"
#include "tests/unit/net/certificates.h"
#include "tests/unit/net/tls_pair.h"

namespace quorate::broker::test {
namespace {

std::string content_of(const std::string& file) {
    return *read_file_bytes(file, pem::kFileBytesMax);
}

std::string saved(const std::string& file, const std::string& content) {
    std::ofstream(file, std::ios::binary) << content;
    return file;
}

std::string with_line_ends(const std::string& text, const std::string& end) {
    std::string out;
    for (const char each : text)
        out += each == '\n' ? end : std::string(1, each);
    return out;
}

std::string as_utf16(const std::string& text) {
    std::string out = "\xFF\xFE";
    for (const char each : with_line_ends(text, "\r\n"))
        out += {each, '\0'};
    return out;
}

std::string der_of(const std::string& file) {
    unsigned char* der = nullptr;
    const int size = i2d_X509(pem::read_chain(file)->certificates.front().get(), &der);
    std::string out(reinterpret_cast<const char*>(der), static_cast<std::size_t>(size));
    OPENSSL_free(der);
    return out;
}

template <typename T>
void check_refused(const Result<T>& result, const std::string& cause) {
    REQUIRE_FALSE(result.ok());
    INFO(result.error().message);
    CHECK(result.error().message.find(cause) != std::string::npos);
}

}  // namespace

TEST_CASE("a chain is read however it was saved", "[tls][pem]") {
    Certificates certificates;
    const std::string leaf = content_of(certificates.file("server.crt"));
    const std::string ca = content_of(certificates.file("ca.crt"));
    const std::string mark = "\xEF\xBB\xBF";
    for (const std::string& content :
         {as_utf16(leaf + ca), mark + leaf + mark + ca, with_line_ends(leaf + ca, "\r"),
          with_line_ends(leaf + ca, " \n\t"), leaf.substr(0, leaf.size() - 1) + ca,
          leaf + '\0' + ca + '\0', content_of(certificates.file("server.key")) + leaf + ca}) {
        const std::string file = saved(certificates.file("chain"), content);
        const auto chain = pem::read_chain(file);
        REQUIRE(chain.ok());
        CHECK(chain->certificates.size() == 2);
        CHECK(der_of(file) == der_of(certificates.file("server.crt")));
    }
}

TEST_CASE("a file that is not PEM is refused with the cause", "[tls][pem]") {
    Certificates certificates;
    const std::string file = certificates.file("wrong");
    const std::string good = certificates.file("server.crt");
    check_refused(pem::read_chain(saved(file, der_of(good))), "DER");
    check_refused(pem::read_chain(saved(file, "")), "empty");
    check_refused(pem::read_chain(saved(file, content_of(good).substr(0, 200))), "damaged");
    check_refused(pem::read_chain(certificates.file("server.csr")), "certificate request");
    std::filesystem::resize_file(file, pem::kFileBytesMax + 1);
    check_refused(pem::read_chain(file), "limit of 16 MiB");
}

TEST_CASE("a key's password is read however it was saved", "[tls][pem]") {
    Certificates certificates;
    const std::string password = certificates.encrypt_key("open sesame");
    const std::string key = certificates.file("server.key");
    for (const std::string& content :
         {as_utf16("open sesame\n"), std::string("\xEF\xBB\xBFopen sesame \r\n")}) {
        CHECK(pem::read_private_key(key, saved(password, content), nullptr).ok());
    }
    check_refused(pem::read_private_key(key, "", nullptr), "encrypted; set key_password_file");
    check_refused(pem::read_private_key(key, saved(password, "no"), nullptr), "not its password");
    check_refused(pem::read_private_key(key, password + "x", nullptr), "cannot read");
}

TEST_CASE("the PEM files of a CA directory are trusted, but not their backups", "[tls][pem]") {
    Certificates certificates;
    certificates.make_client("device", "/CN=device");
    certificates.make_stranger();
    TlsOptions options = certificates.options(ClientCertificate::Require);
    const std::string ca = std::exchange(options.ca_file, "");
    options.ca_dir = certificates.file("cas");
    check_refused(TlsContext::create(options), "No such file");
    std::filesystem::create_directories(options.ca_dir + "/below");
    saved(options.ca_dir + "/README", "Put CAs here.");
    for (const std::string name : {"ca.crt.old", "ca.crt.1", "ca.pem~", "0123abcd.0.bak"})
        saved(options.ca_dir + "/" + name, content_of(ca));
    check_refused(TlsContext::create(options), "file in the directory holds one");
    saved(options.ca_dir + "/plant.der", der_of(ca));
    check_refused(TlsContext::create(options), "plant.der");
    saved(options.ca_dir + "/plant", as_utf16(content_of(ca)));
    std::filesystem::create_symlink("plant", options.ca_dir + "/0123abcd.0");
    std::filesystem::create_symlink("removed", options.ca_dir + "/4567abcd.0");
    for (const std::string name : {"device", "stranger"}) {
        TlsClientOptions client;
        client.certificate_file = certificates.file(name + ".crt");
        client.key_file = certificates.file(name + ".key");
        Pair pair(context_of(options), client);
        pair.carry();
        CHECK((pair.server.state() == TlsStream::State::Open) == (name == "device"));
    }
    for (std::size_t i = 0; i < pem::kDirectoryEntriesMax; ++i)
        saved(options.ca_dir + "/" + std::to_string(i), "");
    check_refused(TlsContext::create(options), "limit of 4096 entries");
}

}  // namespace quorate::broker::test
