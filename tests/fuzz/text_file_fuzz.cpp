// Any bytes as a line file and as JSON: decoding is stable, and lines are trimmed and in order.
#include <cstdint>
#include <cstdio>
#include <string>

#include "proto/base/json_text.h"
#include "proto/base/text_file.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace quorate;
    const std::string_view bytes(reinterpret_cast<const char*>(data), size);
    if (const auto text = decode_text(bytes, "f")) {
        ASSERT(text->find('\r') == std::string::npos, "a carriage return is left");
        ASSERT(text->find('\0') == std::string::npos, "a NUL is left");
    }
    std::size_t last = 0;
    for_each_line(bytes, "f", [&](const TextLine& line) {
        ASSERT(line.number > last, "lines are out of order");
        ASSERT(!line.text.empty() && trim_blanks(line.text) == line.text, "a line is not trimmed");
        last = line.number;
        split_words(line).ignore_because("only crashes count");
        return Status();
    }).ignore_because("only crashes count");
    check_json(bytes, "f").ignore_because("only crashes count");
    if (check_json(bytes, "f").ok()) {
        ASSERT(scan_json(bytes) != JsonScan::TooDeep, "the scan refuses what the check accepts");
    }
    std::string copy(bytes);
    if (std::FILE* in = ::fmemopen(copy.data(), copy.size(), "r")) {
        const auto secret = read_secret_line(*in, "f", 64);
        ASSERT(!secret || (secret->size() <= 64 && secret->find('\n') == std::string::npos),
               "a secret is more than one line within its limit");
        (void)std::fclose(in);
    }
    return 0;
}
