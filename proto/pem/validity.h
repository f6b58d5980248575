// Whether a certificate can be used: its validity period, and its chain up to a CA.
//
// Thread: any. Errors: InvalidArgument, with the file and what is wrong. Spec: RFC 5280 §6.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "proto/pem/pem_file.h"

namespace quorate::pem {

// Since the Unix epoch.
struct Period {
    std::chrono::seconds not_before{0};
    std::chrono::seconds not_after{0};

    [[nodiscard]] std::chrono::seconds lifetime() const { return not_after - not_before; }
    [[nodiscard]] bool expired() const;
    // "expired at TIME" or "is not valid before TIME"; empty while it is valid.
    [[nodiscard]] std::string fault() const;
};

// With less time left than these, a certificate should have been renewed. The usual renewal comes
// with a third of the lifetime left, so it raises no alarm.
struct ExpiryBounds {
    std::chrono::seconds warning = std::chrono::days(14);
    std::chrono::seconds critical = std::chrono::days(3);
};
enum class Ending : uint8_t { No = 0, Warning = 1, Critical = 2 };  // a metric has these numbers

// A quarter and a tenth of `lifetime`, and at most the defaults, which also apply if it is 0.
[[nodiscard]] ExpiryBounds expiry_bounds(std::chrono::seconds lifetime);
[[nodiscard]] Ending ending_of(std::chrono::seconds left, const ExpiryBounds& bounds);

[[nodiscard]] Period period_of(const x509_st& certificate);
// Requires: it names its next update.
[[nodiscard]] Period period_of(const X509_crl_st& list);
[[nodiscard]] Status check_period(const x509_st& certificate, const std::string& file);

// Verifies `chain` for a TLS client and server, apart from the period of its leaf. Answers the
// issuer that expires first; the leaf, if that is its own. Errors: only the cause.
[[nodiscard]] Result<Certificate> verify_chain(const Bundle& chain, const Bundle& authorities);

// The issuers of `leaf` among `authorities`, from the nearest up to the root or to the last that is
// there. The pointers are those of `authorities`.
[[nodiscard]] std::vector<x509_st*> issuers_of(x509_st& leaf, const Bundle& authorities);
[[nodiscard]] bool is_self_signed(x509_st& certificate);

// `quoratectl` begins the name of each CA with this, and all of its CAs are roots.
inline constexpr std::string_view kOwnCaName = "Quorate CA ";
[[nodiscard]] bool is_issued_by_own_ca(const x509_st& certificate);

}  // namespace quorate::pem
