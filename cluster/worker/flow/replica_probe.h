// Proves that a replica is current, before its node drops messages because of what it holds.
//
// No heartbeat or commit index can prove that: after a pause, old ones wait in the sockets. So the
// node sends the shard a command without effect, the *probe*. A replica that applies the probe has
// applied everything that was committed when the probe was sent.
//
// Shards go on meanwhile, each at its own speed, so their peaks must not be added. But if all of a
// node's replicas are watched before any probe leaves, each one passes through the state that its
// shard had at that moment. A replica's *floor* is the least that it has used while it was watched,
// so the sum of the floors is at most what the shards held at once.
//
//   Unproven ──watch()──► Watched ──ask()──► Asked ──applied in time──► Proven
//      ▲                     │                 │                          │
//      └─────────────────────┴─────────────────┴──── late, or lapse() ────┘
//
// Pure. Thread: the shard's worker. Owner: the shard's runner. Errors: none. Bounded: one probe is
// under way for each state that was loaded. Spec: G17.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>

#include "cluster/shard/shard_state.h"

namespace quorate::cluster {

class ReplicaProbe {
  public:
    // A probe may take twice as long as the last one took, within these bounds.
    static constexpr std::chrono::milliseconds kPatienceMin{1'000};
    static constexpr std::chrono::milliseconds kPatienceMax{10'000};

    // Starts the floor at the replica's present use.
    void watch(const QueueUsage& usage);
    // Returns true if the caller is to send a probe in `lane` with `token`, which must be new to
    // that lane. Returns false if the replica is not watched, or an earlier probe is still open.
    [[nodiscard]] bool ask(const Lane& lane, uint64_t token, std::chrono::milliseconds now);
    // Returns true while the stage is Asked. Ends that stage if the probe was applied or is late.
    [[nodiscard]] bool awaited(std::chrono::milliseconds now);
    void lapse() { stage_ = Stage::Unproven; }

    // Returns false if applied() would do nothing.
    [[nodiscard]] bool attends() const { return stage_ != Stage::Unproven || sent_; }
    // Call it after each applied entry, with the answers of that entry.
    void applied(const QueueUsage& usage, std::span<const Answer> answers);
    // Call it when the state is replaced or unloaded. A snapshot hides the states before it, and
    // may hide the probe, so the proof starts again.
    void replaced();

    [[nodiscard]] bool proven() const { return stage_ == Stage::Proven; }
    // Returns whether the probe took at most kPatienceMin. Requires: proven().
    [[nodiscard]] bool prompt() const { return took_ <= kPatienceMin; }
    // Returns the least that the replica has used of the budget since watch(). Requires: proven().
    [[nodiscard]] uint64_t floor(QueueBudget budget) const {
        return budget == QueueBudget::Disk ? disk_floor_ : index_floor_;
    }

  private:
    enum class Stage : uint8_t { Unproven, Watched, Asked, Proven };
    struct Sent {
        Lane lane;
        uint64_t token = 0;
        std::chrono::milliseconds at{0};
        bool applied = false;
    };

    Stage stage_ = Stage::Unproven;
    std::optional<Sent> sent_;
    std::chrono::milliseconds took_{0};
    uint64_t disk_floor_ = 0;
    uint64_t index_floor_ = 0;
};

}  // namespace quorate::cluster
