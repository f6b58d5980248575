// A connector as `meta` stores it. The format is in docs/formats.md.
//
// Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::broker::connector {

struct Record {
    enum class State : uint8_t { Active, Paused, Removing };

    State state = State::Active;
    // The node whose configuration file defined it; empty: `connector put` did.
    std::string source;
    bool withdrawn = false;  // that file has dropped it, so it is treated as paused
    uint64_t revision = 1;   // rises with each change
    uint32_t partitions = 1;
    std::string text;  // Definition::text
    std::vector<std::string> retired_filters;
    // Until this Unix time it subscribes, but its driver waits for the other connectors of its
    // file. Their `put` resets it within the same revision.
    uint64_t held_until_ms = 0;
    // Its last crash of a node, until `resume`; see Quarantine.
    uint64_t crashed_at_ms = 0;
    std::string crashed_node{};
    bool quarantined = false;  // which is why it is paused
    // When an apply has pruned it; it is removed once the others have subscribed.
    uint64_t pruned_at_ms = 0;
    bool discards = false;  // it is removed even if it holds messages
    // Otherwise it first gives up its subscriptions, so that it is still empty when it is removed.
    bool sealed = false;
    static constexpr uint64_t kHoldMaxMs = 60'000;
    static constexpr uint64_t kPinnedMs = 300'000;

    // Whether only `crashed_node` may run it. The clocks of nodes may differ either way.
    [[nodiscard]] bool pinned(uint64_t now_ms) const {
        return state == State::Active && !crashed_node.empty() &&
               now_ms < crashed_at_ms + kPinnedMs && crashed_at_ms < now_ms + kPinnedMs;
    }

    bool operator==(const Record&) const = default;
};

[[nodiscard]] std::string encode_record(const Record& record);
[[nodiscard]] std::optional<Record> decode_record(std::string_view bytes);

}  // namespace quorate::broker::connector
