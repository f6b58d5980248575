// This node's busiest publishers and topics, from the samples of its event loops.
//
// Thread: one that may wait, for at most kWithin. Owner: the inspector. Errors: none; the part of a
// loop that is late is left out. Bounded: each loop has at most one question open.
#pragma once

#include <chrono>
#include <future>
#include <mutex>
#include <vector>

#include <quorate/v1/inspect.pb.h>

#include "broker/frontend/front_end.h"

namespace quorate::broker {

// Thread: the loop's.
void read_loop_top(FrontEnd& loop, v1::TopPart& out);

class TopReader {
  public:
    static constexpr std::chrono::milliseconds kWithin{200};
    // Several nodes may be asking, and a late loop is to delay only one of them.
    static constexpr std::chrono::milliseconds kReusedFor{500};

    explicit TopReader(const std::vector<FrontEnd*>& loops);

    [[nodiscard]] v1::TopPart read();

  private:
    struct Asked {
        FrontEnd* loop = nullptr;
        std::future<v1::TopPart> answer{};  // valid: it was late
    };

    void gather(v1::TopPart& out);

    std::mutex mutex_;  // guards what follows
    std::vector<Asked> loops_;
    v1::TopPart latest_;
    std::chrono::steady_clock::time_point valid_until_;
};

}  // namespace quorate::broker
