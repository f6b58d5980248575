// What the requests without an answer mean for a connection that several units share: when it is
// closed, and when requests that will probably get none have to wait.
//
// Pure. Times are steady.
#pragma once

#include <algorithm>
#include <bitset>
#include <cstdint>
#include <vector>

#include "broker/connector/modbus/request.h"

namespace quorate::broker::connector::modbus {

class Pacer {
  public:
    // After a miss, the units that answer get the connection for as long as the miss took. The
    // postponed ones follow in the order of their first attempts, if they keep asking.
    [[nodiscard]] bool postpones(Milliseconds now, const Request& request) {
        if (!request.doubtful) return false;
        auto own = std::ranges::find(waiting_, request.unit, &Waiting::unit);
        if (own == waiting_.end()) own = waiting_.insert(own, {request.unit, now});
        own->asked_at = now;
        if (now < rest_until_) return true;
        std::erase_if(waiting_, [&](const Waiting& each) {
            return now - std::max(each.asked_at, rest_until_) > kPlaceKept;
        });
        if (waiting_.front().unit != request.unit) return true;
        waiting_.erase(waiting_.begin());
        return false;
    }
    void on_reply(Milliseconds sent, Milliseconds now, uint8_t unit, const Reply& reply) {
        answering_[unit] = !reply.missed();
        if (reply.missed() && answering_.any()) rest_until_ = now + (now - sent);
        timeouts_ = reply.answered() ? 0 : timeouts_ + 1;
        if (!reply.answered()) return;
        heard_ = true;
        patience_ = kPatienceMin;
    }

    void on_opened(Milliseconds now) {
        opened_ = now;
        heard_ = false;
        timeouts_ = 0;
    }
    [[nodiscard]] Milliseconds opened() const { return opened_; }
    // Whether this connection has had an answer.
    [[nodiscard]] bool heard() const { return heard_; }
    // True: the connection may be dead, and has to be closed. One timeout says more about a unit
    // or a register. A new connection gets time, and the next one more, because some devices
    // ignore their first requests.
    [[nodiscard]] bool gives_up(Milliseconds now) {
        if (timeouts_ < 2) return false;
        if (heard_) return true;
        if (now - opened_ < patience_) return false;
        patience_ = std::min(2 * patience_, kPatienceMax);
        return true;
    }

  private:
    struct Waiting {
        uint8_t unit = 0;
        Milliseconds asked_at{0};
    };

    static constexpr Milliseconds kPlaceKept{200};
    static constexpr Milliseconds kPatienceMin{1500};
    static constexpr Milliseconds kPatienceMax{12'000};

    std::bitset<kUnits> answering_;
    std::vector<Waiting> waiting_;  // each unit once
    Milliseconds rest_until_{0};
    Milliseconds opened_{0};
    Milliseconds patience_ = kPatienceMin;
    uint32_t timeouts_ = 0;  // in a row, or invalid answers
    bool heard_ = false;
};

}  // namespace quorate::broker::connector::modbus
