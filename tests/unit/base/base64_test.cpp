#include "proto/base/base64.h"

#include "tests/unit/catch.h"

namespace quorate::test {

TEST_CASE("Base64 gives back what it was made from, in each form", "[base]") {
    std::string bytes;
    for (int i = 0; i < 300; ++i) {
        for (const Base64 form : {Base64::Padded, Base64::Unpadded, Base64::Url}) {
            CHECK(decode_base64(encode_base64(bytes, form), form) == bytes);
        }
        bytes.push_back(static_cast<char>(i * 7));
    }
    CHECK(encode_base64("fo", Base64::Padded) == "Zm8=");
    CHECK(encode_base64("fo", Base64::Unpadded) == "Zm8");
    CHECK(encode_base64("\xfb\xff", Base64::Url) == "-_8");
}

TEST_CASE("Base64 that is not the one text of its bytes is refused", "[base]") {
    for (const char* text : {"Zm8", "Zm8==", "Zm8=x", "Zm9=", "Z", "Zm 8", "====", "Zm8=\n"}) {
        INFO(text);
        CHECK_FALSE(decode_base64(text, Base64::Padded));
    }
    CHECK_FALSE(decode_base64("Zm8=", Base64::Url));
    CHECK_FALSE(decode_base64("+/8", Base64::Url));
    CHECK_FALSE(decode_base64("-_8", Base64::Unpadded));
    CHECK_FALSE(decode_base64("ZmZmZ", Base64::Unpadded));
}

}  // namespace quorate::test
