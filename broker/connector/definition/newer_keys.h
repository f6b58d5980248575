// The keys and values that a node at the floor of feature levels cannot read. Such a node would not
// run the connector although placement chooses it. Private to this folder.
//
// Pure. Thread: any.
#pragma once

#include <array>
#include <span>

#include "broker/connector/definition/element.h"

namespace quorate::broker::connector {

struct KeyPattern {
    uint32_t level = 0;     // the feature level that brings it
    std::string_view path;  // as "modbus.points.*.bit"; * stands for any key or item
    // Null: whatever it holds. Else what is new about it, in words and as a test.
    const char* when = nullptr;
    bool (*holds)(const Element& value) = nullptr;
};

// A row goes when the floor reaches its level.
inline constexpr std::array kNewerKeys{KeyPattern{
    18, "republish.topic", "with $delayed/", [](const Element& topic) {
        return topic.text.starts_with("$delayed/") || topic.text.starts_with("$$delayed/");
    }}};

// Of the `keys` that the connector has, the first one of the highest level. Requires: the
// definition has been read.
[[nodiscard]] NewerKey newest_key(const Element& connector, std::span<const KeyPattern> keys);

}  // namespace quorate::broker::connector
