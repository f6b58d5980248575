// libFuzzer target: any bytes as the two messages of a SCRAM client, and as Base64.
// Oracle: nobody gets in without the password; Base64 that is read encodes to the same text.
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "broker/auth/scram.h"
#include "proto/base/assert.h"
#include "proto/base/base64.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace quorate;
    using namespace quorate::broker;
    static const ScramSecret secret =
        ScramSecret::of(ScramHash::Sha256, "pencil", "0123456789abcdef", 1);
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    for (const Base64 form : {Base64::Padded, Base64::Unpadded, Base64::Url}) {
        const auto bytes = decode_base64(text, form);
        ASSERT(!bytes || encode_base64(*bytes, form) == text, "one text for each byte string");
    }
    const std::string_view first = text.substr(0, text.find('\n'));
    const std::string_view second = text.substr(std::min(first.size() + 1, text.size()));
    auto exchange = ScramExchange::begin(ScramHash::Sha256, first);
    if (!exchange) return 0;
    ASSERT(!exchange->username().empty(), "a beginning names a user");
    static_cast<void>(exchange->challenge(secret, std::make_unique<Proof>(), "nonce"));
    ASSERT(!exchange->finish(second), "somebody got in without the password");
    return 0;
}
