// libFuzzer target: any bytes as a ban file.
// Oracle: refused with a message that names the file, or accepted; then empty names are not banned,
// and no message carries an escape character to the terminal.
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "broker/access/ban_list.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using quorate::broker::BanList;
    const auto check = [](const std::string& message) {
        const bool named = message.starts_with("fuzz:") || message.ends_with("are not shown");
        if (!named || message.find('\x1B') != message.npos) std::abort();
    };
    const auto bans = BanList::parse({reinterpret_cast<const char*>(data), size}, "fuzz");
    if (!bans) {
        check(bans.error().message);
        return 0;
    }
    if (bans->holds("", "", {}, BanList::Time(0))) std::abort();
    for (const std::string& warning : bans->warnings(BanList::Time::max()))
        check(warning);
    return 0;
}
