// Texts from outside as Protobuf strings. Pure. Thread: any.
#pragma once

#include <algorithm>
#include <string>

#include "proto/mqtt/utf8.h"

namespace quorate::broker {

// An error may quote any bytes of a file, and no message can be read whose texts are not UTF-8.
[[nodiscard]] inline std::string readable(std::string text) {
    if (mqtt::valid_utf8(text)) return text;
    std::ranges::replace_if(
        text, [](char c) { return static_cast<unsigned char>(c) > 0x7F; }, '?');
    return text;
}

}  // namespace quorate::broker
