// libFuzzer target: any bytes as a user's name and, after the first '|', its groups.
// Oracle: what is accepted reads back from a line of a password file as that name and entry.
#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "broker/auth/user_form.h"
#include "proto/base/user_line.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace quorate;
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    const std::string name(text.substr(0, text.find('|')));
    const auto groups =
        broker::check_user_form(name, "", text.substr(std::min(name.size() + 1, size)));
    if (!groups.ok()) return 0;
    const std::string entry = broker::user_entry("HASH:old", "", *groups);
    const std::string line = name + ":" + entry;
    const auto user = split_user_line({"fuzz", 1, line});
    if (line.find_first_of("\r\n") != line.npos || !user || user->name != name ||
        user->entry != entry)
        std::abort();
    return 0;
}
