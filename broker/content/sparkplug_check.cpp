// Sparkplug B 3.0, as far as one message alone shows whether it is kept: names of topics (chapter
// 4) and what a payload of each kind must have (chapter 6.4).
#include <algorithm>
#include <array>

#include <sparkplug_b.pb.h>

#include "broker/content/json_schema.h"
#include "broker/content/payload_checks.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

using quorate::sparkplug::Metric;
using quorate::sparkplug::Payload;

struct Kind {
    std::string_view name;
    bool device = false;   // the topic ends with a device
    bool counted = false;  // it has a sequence number
    bool birth = false;    // it says what each metric is
};
constexpr std::array<Kind, 8> kKinds = {{{"NBIRTH", false, true, true},
                                         {"NDATA", false, true, false},
                                         {"NDEATH", false, false, false},
                                         {"NCMD", false, false, false},
                                         {"DBIRTH", true, true, true},
                                         {"DDATA", true, true, false},
                                         {"DDEATH", true, true, false},
                                         {"DCMD", true, false, false}}};

const char* fault_of(const Kind& kind, const Payload& payload) {
    constexpr uint64_t kSequenceMax = 255;
    if (kind.counted && (!payload.has_seq() || payload.seq() > kSequenceMax))
        return "payload has no Sparkplug sequence number from 0 to 255";
    const bool named = std::ranges::all_of(payload.metrics(), [&](const Metric& metric) {
        return kind.birth ? metric.has_name() && metric.has_datatype()
                          : metric.has_name() || metric.has_alias();
    });
    if (!named) return "a Sparkplug metric lacks its name or type";
    const bool of_birth = std::ranges::any_of(
        payload.metrics(), [](const Metric& metric) { return metric.name() == "bdSeq"; });
    const bool tells = kind.name == "NBIRTH" || kind.name == "NDEATH";
    return tells && !of_birth ? "payload lacks the Sparkplug metric bdSeq" : nullptr;
}

const char* fault_of(const mqtt::MessageView& message) {
    constexpr const char* kNoTopic = "topic is not a Sparkplug B topic";
    // namespace / group / kind / edge node / device, or namespace / STATE / host
    std::array<std::string_view, 5> levels;
    std::size_t count = 0;
    for (mqtt::Levels each(message.topic); !each.done(); each.next()) {
        if (count == levels.size() || (*each).empty()) return kNoTopic;
        levels[count++] = *each;
    }
    if (levels[0] != "spBv1.0") return kNoTopic;
    if (levels[1] == "STATE" && count == 3) return json_fault(message.payload);
    const auto* const kind = std::ranges::find(kKinds, levels[2], &Kind::name);
    if (kind == kKinds.end() || count != (kind->device ? 5U : 4U)) return kNoTopic;
    Payload payload;
    if (!payload.ParseFromArray(message.payload.data(), static_cast<int>(message.payload.size())))
        return "payload is not a Sparkplug B payload";
    return fault_of(*kind, payload);
}

}  // namespace

PayloadCheck sparkplug_check() {
    return {ContentCheck::Sparkplug,
            [](const mqtt::MessageView& message) { return fault_of(message); }};
}

}  // namespace quorate::broker
