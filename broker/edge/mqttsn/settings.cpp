#include "broker/edge/mqttsn/settings.h"

#include <algorithm>

#include "proto/mqtt/topic.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker::mqttsn {

void PredefinedTopics::add(uint16_t id, const std::string& name) {
    names_[id] = name;
    ids_[name] = id;
}

std::string_view PredefinedTopics::name_of(uint16_t id) const {
    const auto found = names_.find(id);
    return found != names_.end() ? std::string_view(found->second) : std::string_view();
}

uint16_t PredefinedTopics::id_of(std::string_view name) const {
    const auto found = ids_.find(name);
    return found != ids_.end() ? found->second : uint16_t{0};
}

bool Settings::allows_topic(std::string_view name) const {
    return mqtt::valid_topic_name(name) && mqtt::within_limits(name, limits.decode.topics) &&
           (limits.decode.allow_control_characters || !mqtt::has_control_character(name));
}

bool Settings::allows_filter(std::string_view filter) const {
    const auto parsed = mqtt::parse_client_filter(filter);
    return parsed && mqtt::valid_utf8(filter) &&
           mqtt::within_limits(parsed->filter, limits.decode.topics) &&
           (limits.shared_available || !parsed->shared()) &&
           (limits.wildcard_available || !mqtt::has_wildcard(parsed->filter)) &&
           (limits.decode.allow_control_characters || !mqtt::has_control_character(filter));
}

bool Settings::allows_publish(mqtt::QoS qos, bool retain, std::size_t bytes) const {
    constexpr std::size_t kHeaderBytesMax = 9;  // of the MQTT PUBLISH, around topic and payload
    return qos <= limits.max_qos && (limits.retain_available || !retain) &&
           bytes + kHeaderBytesMax <= limits.max_packet_size;
}

uint32_t Settings::sleep_with_tolerance(uint16_t duration_s) const {
    const uint32_t seconds = std::clamp<uint32_t>(duration_s, 1, std::max(sleep_max_s, 1U));
    return seconds + (seconds < 60 ? (seconds + 1) / 2 : (seconds + 9) / 10);
}

}  // namespace quorate::broker::mqttsn
