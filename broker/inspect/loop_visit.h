// Goes from loop to loop and asks each for a slice of its clients a turn, so that nobody waits for
// the whole.
//
// Thread: one that may wait. Owner: the caller. Errors: Unavailable when a loop does not answer in
// time. Bounded: a visit takes `within`, or somewhat longer for its last turn.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "broker/frontend/front_end.h"
#include "proto/base/result.h"

namespace quorate::v1 {
class ClientPage;
}

namespace quorate::broker {

// What `read` answers on the loop; nothing when that does not come to it in time.
template <typename Read>
auto on_loop(FrontEnd& loop, std::chrono::milliseconds within, Read read)
    -> std::optional<decltype(read())> {
    auto done = std::make_unique<std::promise<decltype(read())>>();
    auto answer = done->get_future();
    loop.post(
        [read = std::move(read), done = std::move(done)]() mutable { done->set_value(read()); });
    if (answer.wait_for(within) != std::future_status::ready) return std::nullopt;
    return answer.get();
}

[[nodiscard]] Error loop_is_busy();

class LoopVisit {
  public:
    // Looks at some clients from slot `from` on; answers the slot to go on with, 0 after the last.
    using Turn = std::function<uint32_t(FrontEnd&, uint32_t from, v1::ClientPage& out)>;

    LoopVisit(std::vector<FrontEnd*> loops, std::chrono::milliseconds within)
        : loops_(std::move(loops)), within_(within) {}

    // From the page's place on, until all have been asked, `limit` clients were added or the time
    // is up. The page says where to go on.
    [[nodiscard]] Status read(uint32_t limit, const Turn& turn, v1::ClientPage& page) const;
    // The same for one client: nobody can say that it is not there before all have been asked.
    [[nodiscard]] Status find(const Turn& turn, v1::ClientPage& page) const;

  private:
    const std::vector<FrontEnd*> loops_;
    const std::chrono::milliseconds within_;
};

}  // namespace quorate::broker
