// libFuzzer target: any bytes as connector definitions of the kinds that this build has.
// Oracle: refused with a message that names the file, or accepted; then the stored text of each
// definition reads as the same connector with the same text.
#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "broker/connector/definition/definition.h"
#include "broker/connector/kinds/kinds.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace quorate::broker::connector;
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    const auto definitions = read_definitions({text, "fuzz"}, all_kinds());
    if (!definitions) {
        if (!definitions.error().message.starts_with("fuzz:")) std::abort();
        return 0;
    }
    for (const Definition& first : *definitions) {
        const auto stored = read_definitions({first.text, "stored"}, all_kinds());
        if (!stored || stored->size() != 1) std::abort();
        const Definition& second = stored->front();
        if (second.text != first.text || second.settings.name != first.settings.name ||
            second.settings.queue != first.settings.queue ||
            second.driver->target() != first.driver->target() ||
            second.driver->remote_filters() != first.driver->remote_filters()) {
            std::abort();
        }
    }
    return 0;
}
