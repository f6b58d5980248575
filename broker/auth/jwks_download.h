// The HTTP side of a JWKS URL: which servers are trusted, which redirects are followed.
//
// Thread: any; download_jwks() blocks. Errors: Unavailable as "URL: cause", without the URL's
// path. Bounded: kJwksTimeout for all requests together, kJwksRedirectsMax, TokenKeys::kBytesMax.
#pragma once

#include <atomic>
#include <chrono>
#include <string>

#include "proto/base/result.h"

namespace quorate::broker {

inline constexpr std::chrono::seconds kJwksTimeout{5};
inline constexpr int kJwksRedirectsMax = 5;

struct JwksSource {
    std::string url{};
    // PEM, and then the only CAs. Empty: the system's, SSL_CERT_FILE and SSL_CERT_DIR.
    std::string ca{};
    // Read for each download. Its token goes to the scheme, host and port of `url` alone.
    std::string bearer_file{};
    std::string section = "auth.jwt";  // of the options that errors name
};

// For JwksSource::ca. The file must hold at least one certificate, and no damaged one.
[[nodiscard]] Result<std::string> read_jwks_ca(const std::string& file);

// The token in a JwksSource::bearer_file. An error never shows what the file holds.
[[nodiscard]] Result<std::string> read_jwks_bearer(const std::string& file);

// Why a redirect between these absolute URLs is not followed; null: it is.
[[nodiscard]] const char* redirect_fault(const std::string& from, const std::string& to);

// The body of the response. Gives up soon after `stops` is set.
[[nodiscard]] Result<std::string> download_jwks(const JwksSource& source,
                                                const std::atomic<bool>& stops);

}  // namespace quorate::broker
