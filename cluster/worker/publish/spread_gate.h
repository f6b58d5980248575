// Decides when an owner may begin to send the messages of an ordered group to its parts.
//
// They would overtake those that the home still has. So the owner sends the home a barrier, and
// holds new messages until it has passed. If the barrier fails, the messages go to the home, and
// the owner sends another barrier later.
//
// Pure. Thread: the worker's. Owner: WorkerNodes. Errors: none. Bounded: kHeldMax and kHeldBytesMax
// over all groups. Spec: G15, R-13.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "cluster/exchange/traffic.h"

namespace quorate::cluster {

class SpreadGate {
  public:
    using Time = std::chrono::nanoseconds;
    // Sends a barrier or a message that was held. One that is meant for the home lists no parts.
    using Send = std::function<void(GroupPublish)>;

    static constexpr std::size_t kHeldMax = 32'768;
    static constexpr uint64_t kHeldBytesMax = uint64_t{16} << 20U;

    explicit SpreadGate(Send send) : send_(std::move(send)) {}

    [[nodiscard]] bool idle() const { return groups_.empty(); }
    // Returns false if the gate holds the message. Otherwise the caller sends it, and the gate may
    // have cleared its parts. `ordered` says that its group is spread and keeps order.
    [[nodiscard]] bool admit(GroupPublish& publish, bool ordered, Time now);
    void on_barrier(const std::string& name, bool passed, Time now);
    void forget_unused(Time now);

  private:
    enum class State : uint8_t { Closed, Holding, Open };
    struct Group {
        State state = State::Closed;
        bool asked = false;  // a barrier is unanswered
        Time ask_at{};
        Time pause = std::chrono::milliseconds(500);
        Time used_at{};
        std::vector<GroupPublish> held;
    };

    void release(Group& group, State next);

    Send send_;
    std::map<std::string, Group> groups_;
    std::size_t held_ = 0;
    uint64_t held_bytes_ = 0;
};

}  // namespace quorate::cluster
