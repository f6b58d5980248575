// M14: what one plain subscription or one shared group is owed, judged from what its readers have
// received.
//
// It is owed each acknowledged message that was sent since it has had a subscriber without a gap.
// Such a message may be missing only if it has expired, exceeds the reader's Maximum Packet Size,
// or is of QoS 2 and fits into the window of a clean member that is gone. The caller compares these
// with the broker's counters. A subscription of QoS 0, or a group with one, is owed nothing.
//
// *Thread*: one. *Owner*: a story, which also owns the readers. *Errors*: returned in words.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/whole/clients/reader.h"
#include "tests/sim/whole/node/drops.h"

namespace quorate::sim::whole {

class Account {
  public:
    struct Balance {
        uint64_t delivered = 0;
        Drops excused;
        std::vector<std::size_t> expired_qos2;  // among those
        std::vector<std::size_t> missing;       // without an excuse
    };

    // `share` is the name of the group; empty: a plain subscription, with one reader.
    Account(const Stage& stage, const Journal& journal, std::string share, std::string filter)
        : stage_(stage), journal_(journal), share_(std::move(share)), filter_(std::move(filter)) {}

    // None of its other subscriptions may match the same topics.
    void add(const Reader& reader) { readers_.push_back(&reader); }
    // The cluster is whole, so whoever takes itself for subscribed is. One member that stays from
    // each checkpoint to the next keeps a group alive.
    void checkpoint();

    [[nodiscard]] bool shared() const { return !share_.empty(); }
    [[nodiscard]] std::string subscription() const {
        return shared() ? "$share/" + share_ + "/" + filter_ : filter_;
    }
    [[nodiscard]] const std::vector<const Reader*>& readers() const { return readers_; }
    [[nodiscard]] Balance balance() const;
    // Whether a subscriber takes messages, and how many the other readers may hold meanwhile.
    [[nodiscard]] bool has_healthy_reader() const;
    [[nodiscard]] std::size_t stuck_slots() const;
    [[nodiscard]] std::string describe_missing(const Balance& balance) const;

    // Violations of M2 and of M3; empty: none.
    [[nodiscard]] std::string duplicate() const;
    [[nodiscard]] std::string disorder() const;

  private:
    [[nodiscard]] Micros owed_since() const;
    [[nodiscard]] uint64_t qos2_at_risk() const;
    [[nodiscard]] std::vector<Receipt> live_receipts(const Reader& reader) const;

    const Stage& stage_;
    const Journal& journal_;
    const std::string share_;
    const std::string filter_;
    std::vector<const Reader*> readers_;
    Micros checkpoint_ = 0;
    Micros owed_since_ = Reader::kNever;  // as of the checkpoint
};

}  // namespace quorate::sim::whole
