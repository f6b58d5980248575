// The one reader of certificates, revocation lists and private keys in PEM files.
//
// Thread: any. Errors: InvalidArgument as `expected WHAT in "FILE": cause`, with nothing of a key.
// Bounded: the constants below. Spec: RFC 7468.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/result.h"

struct x509_st;
struct X509_crl_st;
struct evp_pkey_st;

namespace quorate::pem {

inline constexpr std::size_t kFileBytesMax = 16U << 20U;
inline constexpr std::size_t kCrlFileBytesMax = 256U << 20U;  // also of a CA file: it may hold CRLs
inline constexpr std::size_t kPasswordFileBytesMax = 64U << 10U;
inline constexpr std::size_t kDirectoryEntriesMax = 4'096;
inline constexpr std::size_t kDirectoryBytesMax = 64U << 20U;

struct Free {
    void operator()(x509_st* certificate) const;
    void operator()(X509_crl_st* crl) const;
    void operator()(evp_pkey_st* key) const;
};
using Certificate = std::unique_ptr<x509_st, Free>;
using Crl = std::unique_ptr<X509_crl_st, Free>;
using PrivateKey = std::unique_ptr<evp_pkey_st, Free>;

// In the order of the file.
struct Bundle {
    std::vector<Certificate> certificates;
    std::vector<Crl> crls;
};

// The text as OpenSSL and gRPC need it: UTF-8, LF, no blanks around lines. Errors: only the cause.
[[nodiscard]] Result<std::string> decode(std::string_view bytes);
// Skips keys and text between the blocks. Errors: only the cause.
[[nodiscard]] Result<Bundle> parse_bundle(std::string_view text);

// The decoded text of a file.
[[nodiscard]] Result<std::string> read_text(const std::string& file);
// At least one certificate; the leaf is the first.
[[nodiscard]] Result<Bundle> read_chain(const std::string& file);
// At least one certificate.
[[nodiscard]] Result<Bundle> read_authorities(const std::string& file);
// Of the files named *.pem, *.crt, *.cer, *.crl or by `openssl rehash`; at least one certificate.
[[nodiscard]] Result<Bundle> read_authority_directory(const std::string& directory);
// Whether read_authority_directory() reads a file of this name.
[[nodiscard]] bool is_named_as_pem(const std::string& name);
// At least one revocation list.
[[nodiscard]] Result<Bundle> read_crls(const std::string& file);
// The first line of `password_file` decrypts an encrypted key. Never asks a terminal. Unless `leaf`
// is null, the key has to match it.
[[nodiscard]] Result<PrivateKey> read_private_key(const std::string& file,
                                                  const std::string& password_file,
                                                  const x509_st* leaf);

// What OpenSSL says of the last failure on this thread; empties its queue.
[[nodiscard]] std::string openssl_reason();

}  // namespace quorate::pem
