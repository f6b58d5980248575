// Tells a client that ignores a request of the gateway from one that is out of reach.
//
// A transmission counts as ignored only with evidence that it could have arrived:
//   - proof: the client answers a probe that was sent right behind it, or
//   - a hint: the client has shown in this connection that it hears the gateway, and sends
//     something before the next transmission. Only the way back may have failed since, so one
//     connection's hints make up at most a third of the limit.
// Silence never counts. The counts pass to the next connection in the session's Notes. Pure.
#pragma once

#include <cstddef>
#include <cstdint>

#include "broker/edge/mqttsn/notes.h"

namespace quorate::broker::mqttsn {

class IgnoreWatch {
  public:
    // Ignored transmissions after which a request is given up; 0: never.
    explicit IgnoreWatch(uint32_t limit) : limit_(limit) {}

    void restore(const UnansweredByKind& earlier) { unanswered_ = earlier; }
    // For the end of this connection. `visit`: it is too short for the timer to find out more.
    [[nodiscard]] UnansweredByKind result(bool visit) const;

    // Before the first transmission of a request. All that follows is about this request.
    void begin(Asked kind, uint32_t subject, std::size_t size);
    // Whether a probe should follow a transmission that has `repeats` of `retries` before it.
    [[nodiscard]] bool wants_probe(uint32_t repeats, uint32_t retries) const;
    void on_hint() { hinted_ = true; }
    void on_proof() { proved_ = true; }
    // The last transmission got no answer in time. True: there is proof that it was ignored.
    bool on_timeout();
    // Any answer, also a refusal. The request may be sent again.
    void on_answered();
    // No answer is awaited any more.
    void end() { open_ = false; }
    void give_up();

    // It has been ignored, or left unanswered, more than once, or one like it was given up.
    [[nodiscard]] bool doubtful() const;
    [[nodiscard]] bool like_one_given_up() const;
    [[nodiscard]] bool exhausted() const;
    [[nodiscard]] uint16_t visits() const { return current().visits; }
    // Whether the client ignores every REGISTER, apart from the open request.
    void expect_no_regack();
    void expect_regack();

  private:
    [[nodiscard]] Unanswered& current() { return unanswered_.at(kind_); }
    [[nodiscard]] const Unanswered& current() const { return unanswered_.at(kind_); }

    UnansweredByKind unanswered_{};
    uint32_t limit_;
    uint32_t hints_ = 0;  // counted for this request in this connection
    uint16_t size_ = 0;
    uint8_t kind_ = 0;
    bool open_ = false;
    bool hinted_ = false;  // since the last transmission
    bool proved_ = false;  // the same
};

}  // namespace quorate::broker::mqttsn
