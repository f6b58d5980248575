#include "broker/history/history_properties.h"

#include "proto/mqtt/properties.h"

namespace quorate::broker {

std::string with_history_properties(std::string_view forward, const HistoryPosition& position,
                                    uint64_t time_ms) {
    constexpr std::string_view kPosition = "quorate-position";
    constexpr std::string_view kTime = "quorate-time";
    std::string out;
    std::string_view rest = forward;
    for (mqtt::Property each; mqtt::next_property(rest, each); forward = rest) {
        const bool replaced = each.id == mqtt::PropertyId::UserProperty &&
                              (each.text == kPosition || each.text == kTime);
        if (!replaced) out += forward.substr(0, forward.size() - rest.size());
    }
    mqtt::PropertyWriter writer(out);
    writer.user(kPosition, format_position(position));
    writer.user(kTime, format_history_time(time_ms));
    return out;
}

}  // namespace quorate::broker
