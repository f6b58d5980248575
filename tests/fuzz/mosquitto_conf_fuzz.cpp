// libFuzzer target: any bytes as a mosquitto.conf, and as the file that it includes.
// Oracle: valid YAML is never taken for one; it is refused with a message, or gives well-formed
// YAML with known options and a place for each line.
#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "broker/config/mosquitto/conf_file.h"
#include "broker/config/mosquitto/convert.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace quorate;
    using namespace quorate::broker;
    using namespace quorate::broker::mosquitto_conf;
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    if (is_mosquitto_conf(text, "fuzz.conf") && parse_config(text, "fuzz.conf")) std::abort();
    const Machine machine{
        [&](const std::string&) -> Result<std::string> { return std::string(text); },
        [](const std::string&) -> Result<Names> { return Names{"a.conf"}; },
        [](const std::string&) -> Result<Names> { return Names{"192.0.2.1"}; },
        [](const std::string&) {
            return Names{"127.0.0.1", "::1"};
        },
        "/"};
    const Result<Conversion> made = convert(text, "fuzz.conf", {}, machine);
    if (!made) {
        if (made.error().message.empty()) std::abort();
        return 0;
    }
    const ConvertedConfig& converted = made->config;
    if (std::ranges::count(converted.yaml, '\n') != std::ssize(converted.places)) std::abort();
    const Result<Config> loaded = parse_config(converted.yaml, "fuzz.yaml");
    if (loaded) return 0;
    const std::string& message = loaded.error().message;
    for (const std::string_view fault :
         {"invalid YAML", "unknown option", "unknown key", "twice"}) {
        if (message.find(fault) != std::string::npos && text.find(fault) == std::string_view::npos)
            std::abort();
    }
    return 0;
}
