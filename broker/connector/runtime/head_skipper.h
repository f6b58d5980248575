// Stands in for the driver during one attachment, and makes dead letters of the first messages of
// the queue. A request names the last of them by its number, so a repeat finds nothing to do.
//
// Pure. Thread: the connector's.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <utility>

#include "broker/connector/api/reporter.h"
#include "broker/connector/api/session.h"

namespace quorate::broker::connector {

struct SkipRequest {
    uint64_t through = 0;
    uint16_t window = 1;  // that reaches that message
};

class HeadSkipper {
  public:
    struct Options {
        uint64_t through = 0;
        std::string dead_letter;  // the topic
        std::string cause;
    };

    HeadSkipper(Options options, Session& session, Reporter& reporter)
        : options_(std::move(options)), session_(session), reporter_(reporter) {}

    void on_event(const SessionEvent& event);
    // Some dead letter is not committed yet.
    [[nodiscard]] bool busy() const { return !unanswered_.empty(); }
    [[nodiscard]] bool done() const { return reached_ && !busy(); }
    [[nodiscard]] uint64_t skipped() const { return skipped_; }

  private:
    const Options options_;
    Session& session_;
    Reporter& reporter_;
    std::set<uint64_t> unanswered_;  // packet IDs, which are also the tokens
    uint64_t skipped_ = 0;
    bool reached_ = false;
};

}  // namespace quorate::broker::connector
