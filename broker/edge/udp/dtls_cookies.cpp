#include "broker/edge/udp/dtls_cookies.h"

#include <cstring>
#include <string>

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include "proto/base/assert.h"

namespace quorate::broker {
namespace {

void fill_secret(std::span<unsigned char> secret) {
    const int result = RAND_priv_bytes(secret.data(), static_cast<int>(secret.size()));
    ASSERT(result == 1, "no random bytes");
}

DtlsCookie compute_cookie(std::span<const unsigned char> secret, const UdpPath& path,
                          const DtlsClientHello& hello) {
    std::string input;
    RecordWriter out(input);
    out.raw(as_text(std::as_bytes(std::span(path.peer.bytes))));
    out.u8(static_cast<uint8_t>(path.peer.family));
    out.u16(path.peer.port);
    out.u32(path.interface);
    out.raw(as_text(hello.random));
    std::array<unsigned char, EVP_MAX_MD_SIZE> mac{};
    const unsigned char* const result = HMAC(
        EVP_sha256(), secret.data(), static_cast<int>(secret.size()),
        reinterpret_cast<const unsigned char*>(input.data()), input.size(), mac.data(), nullptr);
    ASSERT(result != nullptr, "out of memory");
    DtlsCookie cookie{};
    std::memcpy(cookie.data(), mac.data(), cookie.size());
    return cookie;
}

uint64_t tag_of(ByteView cookie) {
    uint64_t tag = 0;
    std::memcpy(&tag, cookie.data(), sizeof(tag));
    return tag;
}

}  // namespace

void DtlsCookies::rotate(std::chrono::nanoseconds now) {
    const int64_t period = now / kPeriod;
    if (period_ == period) return;
    if (period_ == period - 1) {
        previous_ = current_;
    } else {
        fill_secret(previous_);
    }
    fill_secret(current_);
    period_ = period;
}

DtlsCookie DtlsCookies::make(std::chrono::nanoseconds now, const UdpPath& path,
                             const DtlsClientHello& hello) {
    rotate(now);
    const DtlsCookie cookie = compute_cookie(current_, path, hello);
    const uint64_t tag = tag_of(cookie);
    if (Made& made = made_[tag % made_.size()]; made.tag != tag) made = {tag, now};
    return cookie;
}

std::chrono::nanoseconds DtlsCookies::age(std::chrono::nanoseconds now,
                                          const DtlsClientHello& hello) const {
    const uint64_t tag = tag_of(hello.cookie);
    const Made& made = made_[tag % made_.size()];
    return made.tag == tag ? now - made.at : std::chrono::nanoseconds(0);
}

bool DtlsCookies::accepts(std::chrono::nanoseconds now, const UdpPath& path,
                          const DtlsClientHello& hello) {
    if (hello.cookie.size() != std::tuple_size_v<DtlsCookie>) return false;
    rotate(now);
    const auto made_with = [&](const Secret& secret) {
        const DtlsCookie expected = compute_cookie(secret, path, hello);
        return CRYPTO_memcmp(expected.data(), hello.cookie.data(), expected.size()) == 0;
    };
    return made_with(current_) || made_with(previous_);
}

}  // namespace quorate::broker
