// One line of a ban file: KIND VALUE [until TIME] [# comment].
//
// Thread: any; a pure function. Errors: InvalidArgument with file, line, cause and remedy.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "broker/access/access_rules.h"
#include "proto/base/text_file.h"

namespace quorate::broker {

struct BanLine {
    enum class Kind : uint8_t { User, Client, Address };

    Kind kind = Kind::User;
    // Each reading of an ambiguous name: a ban must not miss whom it was meant for.
    std::vector<std::string> names;
    std::vector<AddressRange> addresses;
    std::chrono::milliseconds until = std::chrono::milliseconds::max();  // since the Unix epoch
    std::string warning;  // without file and line; empty: none
};

[[nodiscard]] Result<BanLine> parse_ban_line(const TextLine& line);

}  // namespace quorate::broker
