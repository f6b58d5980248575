// Tells a message that the far side will never take from a far side that takes nothing.
//
// The head of the queue is at fault only after three events, in this order:
//
//   1. it fails alone,
//   2. the far side accepts a later message, the witness,
//   3. it fails again in the same way.
//
// Without 2 the set-up may be broken. Without 3 it may have been corrected between 1 and 2. An
// earlier message is no witness: the set-up may have broken since, or only for newer data, as when
// today's partition is missing.
//
// Witnesses are tried in the order of the queue, so all that an accepted one passes have failed
// alone, and it is their witness too. They are rationed, because one that is stored just after a
// correction overtakes good messages.
//
// Messages are named by Message::ordinal, which is not 0. Pure.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <optional>

namespace quorate::broker::connector {

class Inquiry {
  public:
    using Time = std::chrono::milliseconds;
    enum class Failure : uint8_t {
        None,
        Refused,
        Unroutable,  // gets time for its destination to be made
        Unanswered,  // happens to good messages too, so it must happen several times
    };

    explicit Inquiry(bool probes_store) : probes_store_(probes_store) {}

    // The head has failed alone; `before` is how it did so the last time. True: it is at fault.
    [[nodiscard]] bool on_head_failed(Time now, uint64_t head, Failure failure, Failure before);
    // The far side took the head after all, so earlier failures prove nothing.
    void on_head_stored() { case_ = {}; }

    // After a failure: the next witness is the first message behind this one. None: the head is
    // tried again after a pause. `newest` is the end of the queue.
    [[nodiscard]] std::optional<uint64_t> witness_behind(Time now, uint64_t newest) const;
    // None: it could not serve as one.
    void on_witness_failed(Time now, uint64_t witness, Failure failure);
    void on_witness_accepted(uint64_t witness);
    // The far side was away when a witness was due. True: it stays due, because the head may be
    // what brings the far side down.
    [[nodiscard]] bool on_outage();

    [[nodiscard]] bool is_about(uint64_t head) const { return case_.head == head; }
    // A witness is wanted, and none is left that has not been tried.
    [[nodiscard]] bool lacks_witness(uint64_t newest) const {
        return case_.searching && case_.tried >= newest;
    }
    // Its next failure may convict it, so it is written alone.
    [[nodiscard]] bool is_witnessed(uint64_t message) const { return message < case_.witness; }
    // Nothing is decided before this time.
    [[nodiscard]] Time patient_until() const;

  private:
    // Lasts while the messages ahead of a witness are convicted.
    struct Case {
        uint64_t head = 0;
        Time opened{0};
        Failure failure = Failure::None;  // the head's latest
        unsigned failures = 0;            // of the head, since the witness if there is one
        unsigned outages = 0;
        uint64_t witness = 0;  // that was accepted

        bool searching = false;
        uint64_t tried = 0;    // all up to this one have failed alone
        uint64_t retried = 0;  // the same, for later passes
        uint64_t spent = 0;    // of the ration
        Time retry_at{0};      // for the next witness of a later pass
        Time round_began{0};   // with the head's latest failure
    };

    [[nodiscard]] bool convicted_lately(Failure failure) const;
    [[nodiscard]] uint64_t ration(Time now) const;

    const bool probes_store_;
    Case case_;
    // A steady share of bad messages must not slow the others down, so recent convictions lift the
    // delays and widen the ration.
    std::array<std::optional<Time>, 4> convicted_at_;  // by Failure
    uint64_t longest_search_ = 0;
};

}  // namespace quorate::broker::connector
