#include "proto/pem/validity.h"

#include <algorithm>
#include <array>
#include <ctime>
#include <memory>

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

namespace quorate::pem {
namespace {

std::chrono::seconds seconds_of(const ASN1_TIME* time) {
    std::tm parts{};
    ASN1_TIME_to_tm(time, &parts);
    return std::chrono::seconds(::timegm(&parts));
}

std::string utc_text(std::chrono::seconds time) {
    return fmt::format("{:%Y-%m-%dT%H:%M:%SZ}", fmt::gmtime(time.count()));
}

int ignore_leaf_period(int good, X509_STORE_CTX* context) noexcept {
    const int error = X509_STORE_CTX_get_error(context);
    const bool period =
        error == X509_V_ERR_CERT_HAS_EXPIRED || error == X509_V_ERR_CERT_NOT_YET_VALID;
    return good == 1 || (period && X509_STORE_CTX_get_error_depth(context) == 0) ? 1 : 0;
}

struct FreeStack {
    void operator()(STACK_OF(X509) * stack) const { sk_X509_free(stack); }
};

Result<Certificate> verify_for(int purpose, const Bundle& chain, X509_STORE* store) {
    const std::unique_ptr<STACK_OF(X509), FreeStack> others(sk_X509_new_null());
    for (const Certificate& each : chain.certificates)
        sk_X509_push(others.get(), each.get());
    const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> context(
        X509_STORE_CTX_new(), &X509_STORE_CTX_free);
    X509* const leaf = chain.certificates.front().get();
    if (!context || X509_STORE_CTX_init(context.get(), store, leaf, others.get()) != 1)
        return Error{ErrorCode::InvalidArgument, openssl_reason()};
    X509_STORE_CTX_set_purpose(context.get(), purpose);
    X509_STORE_CTX_set_verify_cb(context.get(), ignore_leaf_period);
    if (X509_verify_cert(context.get()) != 1) {
        ERR_clear_error();
        const X509* const at = X509_STORE_CTX_get_current_cert(context.get());
        const std::string fault = at != nullptr && at != leaf ? period_of(*at).fault() : "";
        return Error{ErrorCode::InvalidArgument,
                     fault.empty()
                         ? X509_verify_cert_error_string(X509_STORE_CTX_get_error(context.get()))
                         : "its CA " + fault};
    }
    const auto* const built = X509_STORE_CTX_get0_chain(context.get());
    X509* first = sk_X509_value(built, sk_X509_num(built) - 1);
    for (int i = 1; i < sk_X509_num(built); ++i) {
        X509* const each = sk_X509_value(built, i);
        if (period_of(*each).not_after < period_of(*first).not_after) first = each;
    }
    X509_up_ref(first);
    return Certificate(first);
}

}  // namespace

bool Period::expired() const {
    return std::time(nullptr) >= not_after.count();
}

std::string Period::fault() const {
    if (expired()) return "expired at " + utc_text(not_after);
    if (std::time(nullptr) >= not_before.count()) return {};
    return "is not valid before " + utc_text(not_before);
}

ExpiryBounds expiry_bounds(std::chrono::seconds lifetime) {
    const ExpiryBounds most;
    if (lifetime.count() <= 0) return most;
    return {std::min(lifetime / 4, most.warning), std::min(lifetime / 10, most.critical)};
}

Ending ending_of(std::chrono::seconds left, const ExpiryBounds& bounds) {
    if (left < bounds.critical) return Ending::Critical;
    return left < bounds.warning ? Ending::Warning : Ending::No;
}

Period period_of(const X509& certificate) {
    return {seconds_of(X509_get0_notBefore(&certificate)),
            seconds_of(X509_get0_notAfter(&certificate))};
}

Period period_of(const X509_CRL& list) {
    return {seconds_of(X509_CRL_get0_lastUpdate(&list)),
            seconds_of(X509_CRL_get0_nextUpdate(&list))};
}

Status check_period(const X509& certificate, const std::string& file) {
    const std::string fault = period_of(certificate).fault();
    if (fault.empty()) return {};
    return Error{ErrorCode::InvalidArgument,
                 fmt::format("the certificate in \"{}\" {}", file, fault)};
}

bool is_issued_by_own_ca(const X509& certificate) {
    std::array<char, 64> name{};
    return X509_NAME_get_text_by_NID(X509_get_issuer_name(&certificate), NID_commonName,
                                     name.data(), static_cast<int>(name.size())) > 0 &&
           std::string_view(name.data()).starts_with(kOwnCaName);
}

bool is_self_signed(X509& certificate) {
    const bool own = X509_self_signed(&certificate, 0) == 1;
    ERR_clear_error();
    return own;
}

std::vector<X509*> issuers_of(X509& leaf, const Bundle& authorities) {
    std::vector<X509*> issuers;
    for (X509* last = &leaf; !is_self_signed(*last);) {
        X509* best = nullptr;
        for (const Certificate& each : authorities.certificates) {
            // Cross-signed authorities can form a circle, and renewed ones share their name.
            if (X509_check_issued(each.get(), last) != X509_V_OK ||
                std::ranges::count(issuers, each.get()) != 0 ||
                X509_verify(last, X509_get0_pubkey(each.get())) != 1) {
                continue;
            }
            if (best == nullptr || !period_of(*best).fault().empty()) best = each.get();
        }
        if (best == nullptr) break;
        last = issuers.emplace_back(best);
    }
    ERR_clear_error();
    return issuers;
}

Result<Certificate> verify_chain(const Bundle& chain, const Bundle& authorities) {
    const std::unique_ptr<X509_STORE, decltype(&X509_STORE_free)> store(X509_STORE_new(),
                                                                        &X509_STORE_free);
    for (const Certificate& each : authorities.certificates) {
        if (!store || X509_STORE_add_cert(store.get(), each.get()) != 1)
            return Error{ErrorCode::InvalidArgument, openssl_reason()};
    }
    // As gRPC does: an intermediate CA is trusted without its root.
    X509_STORE_set_flags(store.get(), X509_V_FLAG_PARTIAL_CHAIN);
    if (auto as_client = verify_for(X509_PURPOSE_SSL_CLIENT, chain, store.get()); !as_client)
        return as_client.error();
    return verify_for(X509_PURPOSE_SSL_SERVER, chain, store.get());
}

}  // namespace quorate::pem
