#include "proto/pem/pem_file.h"

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <iterator>
#include <utility>

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

#include "proto/base/ascii.h"
#include "proto/base/text.h"
#include "proto/base/text_file.h"

namespace quorate::pem {
namespace {

using Bio = std::unique_ptr<BIO, decltype(&BIO_free)>;

constexpr std::string_view kBegin = "-----BEGIN ";
constexpr std::string_view kJoined = "----------BEGIN ";  // the first file had no final newline
constexpr std::string_view kAuthorities = "PEM CA certificates";
constexpr std::string_view kDerCause =
    "the file is binary (DER or PKCS #12); convert it to PEM with openssl x509, crl or pkey "
    "-inform DER, or with openssl pkcs12";

// Wipes a text that may hold a key when the scope ends.
class Wipe {
  public:
    explicit Wipe(std::string& text) : text_(text) {}
    ~Wipe() { OPENSSL_cleanse(text_.data(), text_.size()); }
    Wipe(const Wipe&) = delete;
    Wipe& operator=(const Wipe&) = delete;

  private:
    std::string& text_;
};

Error because(std::string_view cause) {
    return {ErrorCode::InvalidArgument, std::string(cause)};
}

Error expected(std::string_view what, const std::string& file, std::string_view cause) {
    return because(fmt::format("expected {} in \"{}\": {}", what, file, cause));
}

Bio bio_of(std::string_view text) {
    return {BIO_new_mem_buf(text.empty() ? "" : text.data(), static_cast<int>(text.size())),
            &BIO_free};
}

// An ASN.1 SEQUENCE with a long length, or with a short one that is that of the file.
bool is_der(std::string_view bytes) {
    if (bytes.size() < 2 || bytes[0] != 0x30) return false;
    const auto length = static_cast<unsigned char>(bytes[1]);
    return (length >= 0x80 && length <= 0x84) || length == bytes.size() - 2;
}

// Errors: only the cause.
Result<std::string> bytes_of(const std::string& file, std::size_t bytes_max) {
    Result<std::string> bytes = read_file_bytes(file, bytes_max);
    if (bytes) return bytes;
    std::string cause = bytes.error().message;
    if (bytes.error().code == ErrorCode::Io) {
        cause.erase(0, cause.rfind(": ") + 2);
        cause[0] = to_lower(cause[0]);
    } else {
        cause.replace(0, cause.rfind('"') + 1, "the file");
    }
    return because(cause);
}

Result<std::string> text_of(const std::string& file, std::size_t bytes_max, std::string_view what) {
    Result<std::string> bytes = bytes_of(file, bytes_max);
    if (!bytes) return expected(what, file, bytes.error().message);
    const Wipe wipe(*bytes);
    Result<std::string> text = decode(*bytes);
    if (!text) return expected(what, file, text.error().message);
    return text;
}

// Why a text has no block of the kind that was asked for.
std::string_view lacking(std::string_view text) {
    if (text.find_first_not_of('\n') == std::string_view::npos) return "the file is empty";
    if (text.find(kBegin) == std::string_view::npos) return "the file has no -----BEGIN line";
    if (text.find("-----BEGIN PKCS7") != std::string_view::npos)
        return "the file is PKCS #7; convert it with openssl pkcs7 -print_certs";
    if (text.find("CERTIFICATE REQUEST-----") != std::string_view::npos)
        return "the file holds a certificate request";
    return "the file holds only other kinds of PEM block";
}

enum class Need : uint8_t { Certificate, Crl };

Result<Bundle> read_bundle(const std::string& file, std::size_t bytes_max, std::string_view what,
                           Need need) {
    Result<std::string> text = text_of(file, bytes_max, what);
    if (!text) return text.error();
    const Wipe wipe(*text);
    Result<Bundle> bundle = parse_bundle(*text);
    if (!bundle) return expected(what, file, bundle.error().message);
    if (need == Need::Crl ? bundle->crls.empty() : bundle->certificates.empty())
        return expected(what, file, lacking(*text));
    return bundle;
}

// Collects the files of a CA directory, which may also hold keys, notes and serial numbers.
class DirectoryReader {
  public:
    Status add(const std::filesystem::path& path) {
        const std::string file = path.string();
        const bool named_as_pem = is_named_as_pem(file);
        if (!named_as_pem && path.extension() != ".der") return {};
        Result<std::string> bytes = bytes_of(file, kFileBytesMax);
        if (!bytes) return expected(kAuthorities, file, bytes.error().message);
        const Wipe wipe_bytes(*bytes);
        bytes_read_ += bytes->size();
        if (bytes_read_ > kDirectoryBytesMax) {
            return expected(kAuthorities, path.parent_path().string(),
                            fmt::format("the files are larger than the limit of {} MiB in total",
                                        kDirectoryBytesMax >> 20U));
        }
        if (is_der(*bytes)) {
            const auto* at = reinterpret_cast<const unsigned char*>(bytes->data());
            Certificate certificate(d2i_X509(nullptr, &at, static_cast<long>(bytes->size())));
            ERR_clear_error();
            if (certificate) in_der_.emplace_back(file, std::move(certificate));
            return {};
        }
        if (!named_as_pem) return {};
        Result<std::string> text = decode(*bytes);
        if (!text) return expected(kAuthorities, file, text.error().message);
        const Wipe wipe_text(*text);
        Result<Bundle> bundle = parse_bundle(*text);
        if (!bundle) return expected(kAuthorities, file, bundle.error().message);
        std::ranges::move(bundle->certificates, std::back_inserter(all_.certificates));
        std::ranges::move(bundle->crls, std::back_inserter(all_.crls));
        return {};
    }

    // A certificate that is only there in DER would be left out without a word.
    Result<Bundle> finish(const std::string& directory) {
        for (const auto& found : in_der_) {
            const auto same = [&found](const Certificate& each) {
                return X509_cmp(each.get(), found.second.get()) == 0;
            };
            if (std::ranges::none_of(all_.certificates, same))
                return expected(kAuthorities, found.first, kDerCause);
        }
        if (all_.certificates.empty())
            return expected(kAuthorities, directory,
                            "no .pem, .crt or .cer file in the directory holds one");
        return std::move(all_);
    }

  private:
    Bundle all_;
    std::vector<std::pair<std::string, Certificate>> in_der_;  // with their files
    std::size_t bytes_read_ = 0;
};

struct Password {
    std::string_view text;
    bool asked = false;  // the key is encrypted
};

int give_password(char* into, int room, int, void* data) noexcept {
    Password& password = *static_cast<Password*>(data);
    password.asked = true;
    if (password.text.size() > static_cast<std::size_t>(room)) return -1;
    std::ranges::copy(password.text, into);
    return static_cast<int>(password.text.size());
}

PrivateKey parse_key(std::string_view text, Password& password) {
    const Bio in = bio_of(text);
    return PrivateKey(in ? PEM_read_bio_PrivateKey(in.get(), nullptr, give_password, &password)
                         : nullptr);
}

// Errors: only the cause.
Result<PrivateKey> decrypt_key(std::string_view text, const std::string& password_file) {
    if (password_file.empty()) {
        return because(
            "the key is encrypted; set key_password_file (listeners only), or decrypt it with "
            "openssl pkey");
    }
    Result<std::string> lines = read_text_file(password_file, kPasswordFileBytesMax);
    if (!lines) return because("key_password_file: " + lines.error().message);
    const Wipe wipe(*lines);
    std::string_view rest = *lines;
    const std::string_view line = take_line(rest);
    // Blanks at the ends may be part of the password, or left by an editor.
    for (const std::string_view each : {line, trim_blanks(line)}) {
        Password password{each};
        PrivateKey key = parse_key(text, password);
        ERR_clear_error();
        if (key) return key;
    }
    return because(fmt::format("the first line of \"{}\" is not its password", password_file));
}

}  // namespace

// The names that `openssl rehash` reads, and those that it makes: "5ed36f99.0" and "5ed36f99.r0".
// A CA that was retired by renaming it to "ca.crt.old" or "ca.crt.1" must not stay trusted.
bool is_named_as_pem(const std::string& name) {
    const std::filesystem::path file(name);
    const std::string ending = lower_case(file.extension().string());
    if (ending == ".pem" || ending == ".crt" || ending == ".cer" || ending == ".crl") return true;
    const std::string hash = file.stem().string();
    const std::size_t number = ending.starts_with(".r") ? 2 : 1;
    return hash.size() == 8 && hash.find_first_not_of("0123456789abcdef") == std::string::npos &&
           ending.size() > number &&
           ending.find_first_not_of("0123456789", number) == std::string::npos;
}

void Free::operator()(X509* certificate) const {
    X509_free(certificate);
}

void Free::operator()(X509_CRL* crl) const {
    X509_CRL_free(crl);
}

void Free::operator()(EVP_PKEY* key) const {
    EVP_PKEY_free(key);
}

std::string openssl_reason() {
    const char* reason = ERR_reason_error_string(ERR_peek_last_error());
    ERR_clear_error();
    return reason != nullptr ? reason : "unknown reason";
}

Result<std::string> decode(std::string_view bytes) {
    const bool narrow = bytes.find(kBegin) != std::string_view::npos;
    if (!narrow && is_der(bytes)) return because(kDerCause);
    std::string copy(bytes);
    const Wipe wipe_copy(copy);
    // Tools for embedded devices write the NUL that ends their string.
    for (std::size_t at = 1; narrow && at < copy.size(); ++at) {
        if (copy[at] == '\0' && (copy[at - 1] == '\n' || copy[at - 1] == '-')) copy[at] = '\n';
    }
    Result<std::string> text = decode_text(copy, "");
    if (!text) return because("line " + text.error().message.substr(1));
    const Wipe wipe_text(*text);
    std::string out;
    out.reserve(text->size() + text->size() / 8 + 1);  // growing would leave a copy behind
    for (std::string_view rest = *text; !rest.empty();) {
        std::string_view line = trim_blanks(take_line(rest));
        if (const std::size_t joint = line.find(kJoined); joint != std::string_view::npos) {
            const std::size_t first = joint + kJoined.size() - kBegin.size();
            out.append(line.substr(0, first)).push_back('\n');
            line.remove_prefix(first);
        }
        out.append(line).push_back('\n');
    }
    return out;
}

Result<Bundle> parse_bundle(std::string_view text) {
    ERR_clear_error();
    const Bio in = bio_of(text);
    Password none;
    auto* const items =
        in ? PEM_X509_INFO_read_bio(in.get(), nullptr, give_password, &none) : nullptr;
    if (items == nullptr) return because("a PEM block is damaged (" + openssl_reason() + ")");
    Bundle bundle;
    for (int i = 0; i < sk_X509_INFO_num(items); ++i) {
        X509_INFO& item = *sk_X509_INFO_value(items, i);
        if (item.x509 != nullptr)
            bundle.certificates.emplace_back(std::exchange(item.x509, nullptr));
        if (item.crl != nullptr) bundle.crls.emplace_back(std::exchange(item.crl, nullptr));
    }
    sk_X509_INFO_pop_free(items, X509_INFO_free);
    ERR_clear_error();
    return bundle;
}

Result<std::string> read_text(const std::string& file) {
    constexpr std::string_view kWhat = "PEM text";
    Result<std::string> text = text_of(file, kFileBytesMax, kWhat);
    if (text && text->find(kBegin) == std::string::npos)
        return expected(kWhat, file, lacking(*text));
    return text;
}

Result<Bundle> read_chain(const std::string& file) {
    return read_bundle(file, kFileBytesMax, "a PEM certificate", Need::Certificate);
}

Result<Bundle> read_authorities(const std::string& file) {
    return read_bundle(file, kCrlFileBytesMax, kAuthorities, Need::Certificate);
}

Result<Bundle> read_crls(const std::string& file) {
    return read_bundle(file, kCrlFileBytesMax, "a PEM revocation list (CRL)", Need::Crl);
}

Result<Bundle> read_authority_directory(const std::string& directory) {
    DirectoryReader reader;
    std::error_code failure;
    std::size_t entries = 0;
    for (std::filesystem::directory_iterator at(directory, failure), end; !failure && at != end;
         at.increment(failure)) {
        if (++entries > kDirectoryEntriesMax) {
            return expected(kAuthorities, directory,
                            fmt::format("the directory has more than the limit of {} entries",
                                        kDirectoryEntriesMax));
        }
        std::error_code dangling;  // a link whose certificate was removed
        if (!at->is_regular_file(dangling)) continue;
        if (const Status added = reader.add(at->path()); !added) return added.error();
    }
    if (failure) return expected(kAuthorities, directory, failure.message());
    return reader.finish(directory);
}

Result<PrivateKey> read_private_key(const std::string& file, const std::string& password_file,
                                    const X509* leaf) {
    const std::string_view what = password_file.empty()
                                      ? "an unencrypted PEM private key"
                                      : "a PEM private key that key_password_file decrypts";
    Result<std::string> text = text_of(file, kFileBytesMax, what);
    if (!text) return text.error();
    const Wipe wipe(*text);
    Password none;
    PrivateKey key = parse_key(*text, none);
    const std::string reason = openssl_reason();
    if (!key && none.asked) {
        Result<PrivateKey> decrypted = decrypt_key(*text, password_file);
        if (!decrypted) return expected(what, file, decrypted.error().message);
        key = std::move(*decrypted);
    }
    if (!key && text->find("PRIVATE KEY-----") == std::string::npos)
        return expected(what, file, lacking(*text));
    if (!key)
        return expected(what, file, "the key is damaged or of another format (" + reason + ")");
    if (leaf != nullptr && X509_check_private_key(leaf, key.get()) != 1)
        return expected("the private key that matches the certificate", file, openssl_reason());
    return key;
}

}  // namespace quorate::pem
