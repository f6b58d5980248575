// The user properties by which a connector's dead letter describes itself.
//
// Pure. Thread: any. Errors: none; `forward` is a checked block of properties.
#pragma once

#include <string>
#include <string_view>

#include "proto/mqtt/properties.h"
#include "proto/mqtt/topic.h"

namespace quorate::mqtt {

inline constexpr std::string_view kDeadLetterTopic = "quorate-topic";
inline constexpr std::string_view kDeadLetterError = "quorate-error";
inline constexpr std::string_view kDeadLetterId = "quorate-id";
// The rejected message had these properties already.
inline constexpr std::string_view kDeadLetterAgain = "quorate-rejected-again";

[[nodiscard]] inline bool describes_dead_letter(const Property& property) {
    return property.id == PropertyId::UserProperty &&
           (property.text == kDeadLetterTopic || property.text == kDeadLetterError ||
            property.text == kDeadLetterId || property.text == kDeadLetterAgain);
}

[[nodiscard]] inline bool has_dead_letter_properties(std::string_view forward) {
    for (Property each; next_property(forward, each);) {
        if (describes_dead_letter(each)) return true;
    }
    return false;
}

// Returns the topic of the message that a dead letter stands for, and an empty one for any other.
// It counts on any topic, since a letter outlives its connector. A forged one only loses readers,
// provided that the match and the delivery both ask here.
[[nodiscard]] inline std::string_view original_topic(std::string_view forward) {
    for (Property each; next_property(forward, each);) {
        if (each.id == PropertyId::UserProperty && each.text == kDeadLetterTopic &&
            valid_topic_name(each.value))
            return each.value;
    }
    return {};
}

[[nodiscard]] inline std::string without_dead_letter_properties(std::string_view forward) {
    std::string out;
    std::string_view rest = forward;
    for (Property each; next_property(rest, each); forward = rest) {
        if (!describes_dead_letter(each)) out += forward.substr(0, forward.size() - rest.size());
    }
    return out;
}

}  // namespace quorate::mqtt
