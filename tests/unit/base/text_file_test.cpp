#include "proto/base/text_file.h"

#include <cstdio>
#include <string>
#include <vector>

#include "proto/base/json_text.h"
#include "tests/unit/catch.h"

namespace quorate {
namespace {

// "NUMBER:TEXT|" for each line, or the error.
std::string lines_of(std::string_view bytes) {
    std::string out;
    const Status status = for_each_line(bytes, "f", [&](const TextLine& line) {
        out += std::to_string(line.number) + ":" + std::string(line.text) + "|";
        return Status();
    });
    return status ? out : status.error().message;
}

std::string utf16(std::u16string_view text, bool big_endian) {
    std::string out;
    for (const char16_t unit : text) {
        const auto high = static_cast<char>(unit >> 8U);
        const auto low = static_cast<char>(unit & 0xFFU);
        out += big_endian ? std::string{high, low} : std::string{low, high};
    }
    return out;
}

std::string words_of(std::string_view text) {
    const auto words = split_words({"f", 3, text});
    if (!words) return words.error().message;
    std::string out;
    for (const Word& word : *words)
        out += (word.quoted ? "<" + word.text + ">" : word.text) + "|";
    return out;
}

std::string json_error(std::string_view text) {
    const Status status = check_json(text, "f");
    return status ? "" : status.error().message;
}

TEST_CASE("every encoding and line end gives the same lines") {
    const std::string clean = "1:a b|4:\xC3\xA4\xF0\x9F\x98\x80|";
    CHECK(lines_of("a b\n\n# c\n\xC3\xA4\xF0\x9F\x98\x80\n") == clean);
    CHECK(lines_of("\xEF\xBB\xBF a b\t\r\n \r\n\t# c\r\n\xC3\xA4\xF0\x9F\x98\x80") == clean);
    CHECK(lines_of("a b\r\r# c\r\xC3\xA4\xF0\x9F\x98\x80\r") == clean);
    CHECK(lines_of("a b\r\r\n\n\xEF\xBB\xBF# c\n\xC3\xA4\xF0\x9F\x98\x80\n") == clean);
    for (const bool big_endian : {false, true}) {
        CHECK(lines_of(utf16(u"\uFEFFa b\r\n\r\n# c\r\n\u00E4\U0001F600", big_endian)) == clean);
        CHECK(lines_of(utf16(u"a b\n\n# c\n\u00E4\U0001F600\n", big_endian)) == clean);
    }
    CHECK(lines_of("").empty());
    CHECK(lines_of("# caf\xE9\nx") == "2:x|");
}

TEST_CASE("text that cannot be decoded is refused with its line") {
    CHECK(lines_of(utf16(u"\uFEFFa\nb", false) + "c") ==
          "f:2: invalid UTF-16; save the file as UTF-8");
    CHECK(lines_of(std::string("abc\nd\0e", 7)).starts_with("f:2: the line contains a NUL byte"));
    CHECK(lines_of("a\n" + std::string(kLineBytesMax + 1, 'x')) ==
          "f:2: the line is longer than the limit of 128 KiB");
}

TEST_CASE("words are split at blanks, outside quotes and before a comment") {
    CHECK(words_of("a\t b#c  # d") == "a|b#c|");
    CHECK(words_of(R"("a # b" 'it''s' "" o'k)") == "<a # b>|<it's>|<>|o'k|");
    CHECK(words_of("a \"b") == "f:3: the closing quote (\") is missing");
    CHECK(words_of("\"a\"b") == "f:3: expected a space after the closing quote");
}

TEST_CASE("a file above its limit or a missing one is named") {
    CHECK(read_file_bytes("/dev/zero", 1U << 20U).error().message ==
          "\"/dev/zero\" is larger than the limit of 1 MiB");
    CHECK(read_text_file("/no/such", 1).error().message ==
          "cannot read \"/no/such\": No such file or directory");
}

TEST_CASE("JSON errors name the place and the cause, and never the text") {
    CHECK(json_error(R"({"a": [1, {"b": null}]})").empty());
    CHECK(json_error("{\"a\":\n [1,]}") ==
          "f:2: invalid JSON at column 5: a comma before the closing bracket");
    CHECK(json_error(R"({"k": "secret)").find("secret") == std::string::npos);
    CHECK(json_error("").starts_with("f:1: invalid JSON at column 1: "));
    CHECK(json_error(std::string(64, '[') + std::string(64, ']')).empty());
    CHECK(json_error(std::string(100'000, '[')) ==
          "f: JSON is nested deeper than the limit of 64 levels");
}

// The secret, or the error.
std::string secret_in(std::string bytes) {
    std::FILE* in = ::fmemopen(bytes.data(), bytes.size(), "r");
    REQUIRE(in != nullptr);
    const Result<std::string> line = read_secret_line(*in, "f", 16);
    (void)std::fclose(in);
    return line ? *line : line.error().message;
}

}  // namespace

TEST_CASE("A secret is the first line in any encoding, with its blanks") {
    // U+4E0A and U+0A05 each have the byte of LF.
    const std::string secret = " #\xE4\xB8\x8A\xE0\xA8\x85 x\t";
    for (const char* end : {"", "\n", "\r\n", "\r", "\r\r\n", "\nmore\n", "\rmore\r"}) {
        CHECK(secret_in(secret + end) == secret);
        CHECK(secret_in("\xEF\xBB\xBF" + secret + end) == secret);
    }
    for (const bool big_endian : {false, true}) {
        CHECK(secret_in(utf16(u"\uFEFF #\u4E0A\u0A05 x\t\r\nmore", big_endian)) == secret);
        CHECK(secret_in(utf16(u" #\u4E0A\u0A05 x\t", big_endian)) == secret);
    }
    CHECK(secret_in("a\rb\xFF\n") == "a\rb\xFF");
    CHECK(secret_in(std::string(16, 'x') + "\r\n") == std::string(16, 'x'));
    for (const std::size_t size : {17U, 1000U}) {
        CHECK(secret_in(std::string(size, 'x')) ==
              "f:1: the line is longer than the limit of 16 bytes");
    }
}
}  // namespace quorate
