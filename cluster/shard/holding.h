// Describes how much of a node's budgets one queue or history of a shard uses. The holdings of a
// shard add up to its QueueUsage.
//
// Pure. Thread: any; values. Spec: G17.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proto/base/ids.h"

namespace quorate::cluster {

struct Holding {
    // Up to this many messages, `disk` and `index` are exact. Above it, they come from a sample.
    static constexpr uint64_t kExactMessages = 64;

    // Untrimmed is what an account has outside of queues: wills, delayed messages, live messages
    // that wait behind retained ones, and entries of the outbox.
    enum class Kind : uint8_t { Queue, Group, DeadLetters, History, Untrimmed };

    Kind kind = Kind::Queue;
    SessionId session{};
    std::string_view group{};  // valid until the next apply()
    uint64_t holder = 0;       // Holdings with the same value form one account; 0 stands alone.
    uint64_t messages = 0;
    uint64_t bytes = 0;    // counted in the same way as for the queue's limits
    uint64_t disk = 0;     // Includes the queue's share of bodies that several queues have.
    uint64_t index = 0;    // bytes of index in memory
    uint64_t account = 0;  // See QueueLimits for this field and the next.
    uint64_t total_bytes = 0;
    uint32_t cap = 0;           // see CapQueue
    bool of_tenant = false;     // `holder` identifies a tenant.
    uint64_t tenant_bytes = 0;  // that tenant's limit; see TrimRounds::add_tenant_totals
    bool sampled = false;
};

// Records where a walk over the holdings of a shard continues.
struct HoldingCursor {
    SessionId session{};
    std::optional<std::string> group{};  // Unset while the walk is still among the sessions.
    bool done = false;
};

}  // namespace quorate::cluster
