// The subscriptions at the remote broker. They are made again on every connection, because Session
// Present does not say that an earlier holder got as far as SUBSCRIBE. Pure.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "broker/connector/bridge/core/parts.h"

namespace quorate::broker::connector::bridge {

class Subscriber {
  public:
    explicit Subscriber(Parts& parts) : parts_(parts) {}

    void on_connected(bool session_present);
    // Whether the next requests also want the retained messages of filters that the remote has.
    void ask_for_retained(bool again) { retained_again_ = again; }
    // Requires: done().
    void subscribe_again();
    // False: it answers no request of ours.
    [[nodiscard]] bool on_suback(Time now, const mqtt::Suback& suback);
    [[nodiscard]] bool on_unsuback(const mqtt::Unsuback& unsuback);

    // Whether send() has a request to make, and when.
    [[nodiscard]] Time due() const;
    void send(Time now, uint16_t packet_id);

    [[nodiscard]] bool awaits_answer() const { return request_id_ != 0; }
    // Every filter has had an answer. Refused ones are asked for again later.
    [[nodiscard]] bool done() const {
        return !awaits_answer() && retired_.empty() && todo_.empty();
    }

  private:
    Parts& parts_;
    std::deque<std::string> retired_;
    std::deque<Rule> todo_;
    std::deque<Rule> refused_;
    std::vector<Rule> asked_;
    uint16_t request_id_ = 0;
    bool retained_again_ = false;
    Time next_at_{0};
    Time retry_at_{0};
};

}  // namespace quorate::broker::connector::bridge
