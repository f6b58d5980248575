// Proves that a replica is current, before its node drops messages for what it holds.
//
// No heartbeat or commit index can: after a pause, old ones wait in the sockets. So the node sends
// the shard a command without effect, the *probe*. A replica that applies it has applied all that
// was committed when it left.
//
// Shards go on meanwhile, each at its own speed, so their peaks must not be added. But if all of a
// node's replicas are watched before any probe leaves, each one passes through the state that its
// shard had at that moment. The sum of their *floors* is thus at most what the shards held at once.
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
    // A probe has twice the time that the last one took, within these bounds.
    static constexpr std::chrono::milliseconds kPatienceMin{1'000};
    static constexpr std::chrono::milliseconds kPatienceMax{10'000};

    // Begins the floor at what the replica uses now.
    void watch(const QueueUsage& usage);
    // True: a probe is to be sent in `lane`, with a `token` that the lane has not had before.
    // False: the replica is not watched, or has not even applied the probe of an earlier round.
    [[nodiscard]] bool ask(const Lane& lane, uint64_t token, std::chrono::milliseconds now);
    // True while it is Asked.
    [[nodiscard]] bool awaited(std::chrono::milliseconds now);
    void lapse() { stage_ = Stage::Unproven; }

    // False: applied() would do nothing.
    [[nodiscard]] bool attends() const { return stage_ != Stage::Unproven || sent_; }
    // After each entry, with its answers.
    void applied(const QueueUsage& usage, std::span<const Answer> answers);
    // Another state was loaded, or none. A snapshot hides what came between, and perhaps the probe.
    void replaced();

    [[nodiscard]] bool proven() const { return stage_ == Stage::Proven; }
    // Requires, both: proven(). The probe took no longer than kPatienceMin.
    [[nodiscard]] bool prompt() const { return took_ <= kPatienceMin; }
    // The least that it has used of the budget since watch().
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
