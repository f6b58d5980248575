// The last retained message of each topic, if it has QoS 0 and the remote may not have got it. A
// replay cannot bring these: a deletion is not stored, and with `in` the remote's older value would
// arrive first. Pure. Bounded: 8 MiB; a message beyond that is not kept.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "broker/connector/bridge/core/outbound.h"

namespace quorate::broker::connector::bridge {

class UnconfirmedValues {
  public:
    explicit UnconfirmedValues(Outbound& outbound) : outbound_(outbound) {}

    [[nodiscard]] bool empty() const { return values_.empty(); }
    void forget(const std::string& topic);
    // Replaces the value of its topic, and gives it to Outbound now or with the next connection.
    // False: there is no room, and nothing was done with it.
    [[nodiscard]] bool keep(Time now, const Message& message);
    // The remote has read everything before that position of Outbound.
    void confirm(uint64_t position);
    void on_connected();
    void on_closed();

  private:
    struct Value {
        Message message;
        Time taken_at{0};
        uint64_t position = 0;  // 0: Outbound does not have it
        unsigned attempts = 0;
    };

    void send(Value& value);
    template <typename Test>
    void erase_if(const Test& test);

    Outbound& outbound_;
    std::map<std::string, Value> values_;
    std::size_t bytes_ = 0;
    bool down_ = false;
};

}  // namespace quorate::broker::connector::bridge
