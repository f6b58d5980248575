// Carries out Session::forward() for one attachment of a rule: checks the outputs, and then
// proposes a Forward or, for live inputs, publishes them.
//
// Thread: the loop's. Owner: the LoopClient. Bounded: one batch of each sort, which gets 5 ms of a
// turn.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "broker/connector/api/session.h"
#include "broker/frontend/front_end.h"

namespace quorate::broker::connector {

class Forwarder {
  public:
    explicit Forwarder(FrontEnd& front_end) : front_end_(front_end) {}

    void add(std::vector<RuleInput> inputs);
    // At the end of a turn. Appends the answers to `events`, and returns the inputs that it has
    // taken out of the channel's window.
    [[nodiscard]] std::vector<mqtt::Ack> work(Client& client, std::vector<SessionEvent>& events);

    // Whether SessionDesk::store() has returned that number for the Forward in flight.
    [[nodiscard]] bool awaits(uint64_t operation) const { return operation_ == operation; }
    // False: the session has another holder.
    [[nodiscard]] bool on_stored(const cluster::Answer& answer);

  private:
    struct Batch {
        std::vector<RuleInput> inputs;  // empty: there is none
        std::size_t next = 0;           // the input in work
        std::size_t checked = 0;        // of its outputs
        std::size_t taken = 0;          // the same; none before all are checked
    };

    // Each is false if the rest has to wait for another turn.
    [[nodiscard]] bool advance(Client& client, Batch& batch);
    [[nodiscard]] bool advance_input(Client& client, Batch& batch);
    [[nodiscard]] bool take(Client& client, const RuleInput& input, mqtt::Message& output);
    [[nodiscard]] bool has_time();

    void propose(Client& client);
    [[nodiscard]] Forwarded finish_queued(Client& client);

    FrontEnd& front_end_;
    Batch live_;
    Batch queued_;
    std::optional<uint64_t> operation_;  // of queued_, until it is answered
    std::optional<Forwarded> answer_;    // for queued_, without its inputs
    LoopTime propose_at_{0};
    std::vector<mqtt::Ack> admitted_;        // in this turn
    std::chrono::nanoseconds time_ends_{0};  // for one batch in this turn; 0: it has not begun
};

}  // namespace quorate::broker::connector
