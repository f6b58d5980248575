// One TCP connection, on which connectors and tests take turns in the order of their calls.
//
// Thread: any but a loop. Calls block, and return soon after the interrupt. Times are steady.
#pragma once

#include <array>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>
#include <string_view>

#include "broker/connector/api/interrupt.h"
#include "broker/connector/modbus/device_settings.h"
#include "broker/connector/modbus/pacer.h"
#include "broker/connector/modbus/transactions.h"
#include "proto/base/unique_fd.h"

namespace quorate::broker::connector::modbus {

class Connection {
  public:
    struct Caller {
        const DeviceAddress& address;
        const Interrupt& interrupt;
        Milliseconds start_by;  // for its turn
        Milliseconds end_by;    // if that is before the timeout
    };
    struct Opened {
        uint64_t generation = 0;
        Milliseconds at{0};
    };

    explicit Connection(Framing framing);

    // Connects, unless it is open.
    [[nodiscard]] Result<Opened> open(const Caller& caller);
    // Never repeats a write. NotSent, unless the connection is still that of `generation`.
    [[nodiscard]] Reply exchange(const Caller& caller, uint64_t generation, const Request& request);

  private:
    class Turn;

    [[nodiscard]] Status dial(const Caller& caller);
    [[nodiscard]] Reply ask(const Caller& caller, const Request& request);
    // Discards what arrives, until the unit of the last request is silent. False: it was not.
    [[nodiscard]] bool await_silence(const Caller& caller);
    // Takes what came without a request, and closes a connection that cannot be used.
    void discard_input();
    // Reads once. False: nothing was there.
    bool read_input(std::optional<Reply>& reply);
    // For the open request. Nothing: `limit` or the interrupt came first, and it stays open.
    [[nodiscard]] std::optional<Reply> await_reply(const Interrupt& interrupt, Milliseconds limit);
    // The device has ended it.
    [[nodiscard]] Reply on_broken(int number);
    void close(std::string_view cause);

    std::mutex mutex_;
    std::condition_variable turn_ended_;
    std::deque<const Turn*> turns_;  // the first one owns all that follows

    UniqueFd socket_;
    uint64_t generation_ = 0;
    std::string end_cause_;  // of the last connection
    Milliseconds dial_at_{0};
    Transactions transactions_;
    Pacer pacer_;
    std::array<uint8_t, kUnits> owed_{};  // by unit: late answers that may still come
    bool unit_spoke_ = false;             // `unit_`, as opposed to noise
    // Of the open request.
    uint8_t unit_ = 0;
    Milliseconds sent_at_{0};
    Milliseconds deadline_{0};
};

}  // namespace quorate::broker::connector::modbus
