#include "broker/inspect/loop_visit.h"

#include <quorate/v1/inspect.pb.h>

namespace quorate::broker {

Error loop_is_busy() {
    return {ErrorCode::Unavailable,
            "an event loop of this node did not respond in time; the node may be overloaded"};
}

Status LoopVisit::read(uint32_t limit, const Turn& turn, v1::ClientPage& page) const {
    const auto deadline = std::chrono::steady_clock::now() + within_;
    while (page.loop() < loops_.size()) {
        const bool full = limit != 0 && static_cast<uint32_t>(page.clients_size()) >= limit;
        if (full || std::chrono::steady_clock::now() >= deadline) return {};
        FrontEnd& loop = *loops_[page.loop()];
        // The page goes there and back: who gives up waiting leaves nothing behind.
        auto moved = on_loop(loop, within_, [&loop, turn, page = std::move(page)]() mutable {
            page.set_slot(turn(loop, page.slot(), page));
            return std::move(page);
        });
        if (!moved) return loop_is_busy();
        page = std::move(*moved);
        if (page.slot() == 0) page.set_loop(page.loop() + 1);
    }
    page.set_end(true);
    return {};
}

Status LoopVisit::find(const Turn& turn, v1::ClientPage& page) const {
    if (Status visited = read(1, turn, page); !visited.ok()) return visited;
    return page.end() || page.clients_size() > 0 ? Status() : Status(loop_is_busy());
}

}  // namespace quorate::broker
