// Tracks the password checks of one event loop that wait for the work pool or the auth hook, and
// flags those that can be skipped.
//
// A fleet that reconnects at once can queue more checks than its clients will wait for. If the
// checks of clients that gave up were computed, the retries would keep the queue full and nobody
// would get in. The check of a client that leaves within kGaveUpAfter is still computed, so that a
// wrong guess counts against that client.
//
// Thread: the event loop's; the work pool reads the Abandoned flags.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <unordered_map>

namespace quorate::broker {

class PasswordChecks {
  public:
    using Abandoned = std::shared_ptr<std::atomic<bool>>;

    [[nodiscard]] Abandoned begin(uint32_t slot, std::chrono::milliseconds now) {
        auto flag = std::make_shared<std::atomic<bool>>(false);
        pending_[slot] = {flag, now};
        return flag;
    }
    void end(uint32_t slot) { pending_.erase(slot); }
    void on_closed(uint32_t slot, std::chrono::milliseconds now) {
        const auto check = pending_.extract(slot);
        if (check && now - check.mapped().since >= kGaveUpAfter) check.mapped().flag->store(true);
    }

  private:
    static constexpr std::chrono::seconds kGaveUpAfter{1};
    struct Pending {
        Abandoned flag;
        std::chrono::milliseconds since{};
    };
    std::unordered_map<uint32_t, Pending> pending_;  // by the client's slot
};

}  // namespace quorate::broker
