#include <array>

#include "proto/base/ascii.h"
#include "proto/base/base64.h"
#include "proto/base/hex.h"
#include "proto/base/json_string.h"
#include "proto/base/number.h"
#include "proto/base/text_file.h"
#include "tests/unit/catch.h"

namespace quorate {

TEST_CASE("only ASCII letters have a case", "[base]") {
    CHECK(lower_case("@AZ[`az{\xC3\x84") == "@az[`az{\xC3\x84");
    CHECK(equals_without_case("Bearer", "bEARER"));
    CHECK_FALSE(equals_without_case("a", "ab"));
    CHECK_FALSE(equals_without_case("@[", "`{"));
    CHECK_FALSE(equals_without_case("\xC3\x84", "\xC3\xA4"));
}

TEST_CASE("Base64 gives the test vectors of RFC 4648", "[base]") {
    const std::array<std::string_view, 7> texts{"",         "Zg==",     "Zm8=",    "Zm9v",
                                                "Zm9vYg==", "Zm9vYmE=", "Zm9vYmFy"};
    for (std::size_t size = 0; size < texts.size(); ++size) {
        const std::string_view bytes = std::string_view("foobar").substr(0, size);
        const std::string_view text = texts[size];
        CHECK(encode_base64(bytes, Base64::Padded) == text);
        CHECK(encode_base64(bytes, Base64::Unpadded) == text.substr(0, text.find('=')));
    }
    CHECK(encode_base64("\xfb\xff", Base64::Padded) == "+/8=");
}

TEST_CASE("hex is written in one case and read in either", "[base]") {
    const std::string bytes("\0\x1f\xab", 3);
    CHECK(encode_hex(bytes) == "001fab");
    CHECK(encode_hex(std::array<unsigned char, 2>{0x00, 0xFE}) == "00fe");
    std::string out = "%";
    append_hex(out, bytes, HexCase::Upper);
    CHECK(out == "%001FAB");
    CHECK(decode_hex("001fAB") == bytes);
    CHECK(decode_hex("") == std::string());
}

TEST_CASE("hex with a stray character or half a byte is refused", "[base]") {
    for (const char* text : {"0", "abc", "0g", "g0", "-1", "+1", " 1", "1 ", "0x", "0x10"}) {
        INFO(text);
        CHECK_FALSE(decode_hex(text));
    }
}

TEST_CASE("percent-encoding keeps what a URL may have, and a stray % is text", "[base]") {
    std::string out;
    append_percent_encoded(out, "aZ9-._~ /%\xC3");
    CHECK(out == "aZ9-._~%20%2F%25%C3");
    CHECK(percent_decoded(out) == "aZ9-._~ /%\xC3");
    CHECK(percent_decoded("%2f%-1%zz%4") == "/%-1%zz%4");
}

TEST_CASE("a number is all of its text, and fits its type", "[base]") {
    CHECK(parse_number<uint16_t>("65535") == 65535);
    CHECK(parse_number<uint16_t>("ff", 16) == 255);
    CHECK(parse_number<double>("-1.5e1") == -15.0);
    for (const char* text : {"", "65536", "-1", "+1", " 1", "1 ", "1.0"})
        CHECK_FALSE(parse_number<uint16_t>(text));
}

TEST_CASE("empty fields count", "[base]") {
    using Fields = std::vector<std::string_view>;
    CHECK(split_fields("", ',') == Fields{""});
    CHECK(split_fields(",a,,bc,", ',') == Fields{"", "a", "", "bc", ""});
}

TEST_CASE("the styles of a JSON string differ only in control characters", "[base]") {
    const std::string plain = " /\x7f\xC3\xA9\xE2\x80\xA8";
    const std::string text = std::string("a\0\b\f\n\r\t\x1f\"\\", 10) + plain;
    const auto written = [&text](JsonEscapes escapes) {
        std::string out = "[";
        append_json_string(out, text, escapes);
        return out;
    };
    const std::string rest = R"(\"\\)" + plain + '"';
    CHECK(written(JsonEscapes::Short) == R"(["a\u0000\u0008\u000c\n\r\t\u001f)" + rest);
    CHECK(written(JsonEscapes::LowerHex) ==
          R"(["a\u0000\u0008\u000c\u000a\u000d\u0009\u001f)" + rest);
    CHECK(written(JsonEscapes::UpperHex) ==
          R"(["a\u0000\u0008\u000C\u000A\u000D\u0009\u001F)" + rest);
    CHECK(json_string(text) == R"("a\u0000\b\f\n\r\t\u001f)" + rest);
    CHECK(json_string("a\xFF\xC3") == "\"a\xEF\xBF\xBD\xEF\xBF\xBD\"");
}

}  // namespace quorate
