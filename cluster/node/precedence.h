// Decides which of two clusters continues when a node of one is a seed of the other. Only a cluster
// with a single member ever yields.
//
// Pure. Thread: any. Errors: decode() returns nothing for invalid bytes. Spec: docs/membership.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>

#include "proto/base/bytes.h"

namespace quorate::cluster {

// What a cluster would lose by yielding, in ascending order. The values are sent between nodes.
enum class Stake : uint8_t {
    Nothing = 0,  // a sole member without client data, users, ACL lists or connectors
    Data = 1,     // a sole member that has any of those
    Settled = 2,  // a cluster that never yields: it has more members, or no seeds
};

struct Precedence {
    Stake stake = Stake::Settled;
    bool serving = true;
    uint64_t cluster_id = 0;
    bool waiting = false;  // it does not serve, only because it waits for its first peer

    [[nodiscard]] bool below(const Precedence& other) const {
        return std::tie(stake, serving, waiting, cluster_id) <
               std::tie(other.stake, other.serving, other.waiting, other.cluster_id);
    }

    [[nodiscard]] std::string encode() const {
        std::string bytes;
        RecordWriter out(bytes);
        out.u8(static_cast<uint8_t>(stake));
        out.u8(waiting ? 2 : static_cast<uint8_t>(serving));
        return bytes;
    }
    [[nodiscard]] static std::optional<Precedence> decode(std::string_view bytes,
                                                          uint64_t cluster_id) {
        RecordReader in(bytes);
        const uint8_t stake = in.u8();
        const uint8_t serving = in.u8();
        if (!in.finished() || stake > static_cast<uint8_t>(Stake::Settled) || serving > 2)
            return std::nullopt;
        return Precedence{static_cast<Stake>(stake), serving == 1, cluster_id, serving == 2};
    }
};

}  // namespace quorate::cluster
