// Keeps a connector from ending this node's process again and again.
//
//   first crash ──► only this node runs it, for five minutes ──second crash──► paused until
//   `resume`
//
// Both steps are in the connector's record, and it is held here until they are. After two deaths
// that name no connector, all are held and then started one at a time, so that the next death names
// one.
//
// Thread: the manager's. Owner: the manager. Spec: G17.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "broker/connector/runtime/crash_journal.h"
#include "broker/connector/runtime/store.h"

namespace quorate::broker::connector {

class Quarantine {
  public:
    struct Report {
        Crash crash;
        bool repeated = false;
    };

    Quarantine(const std::string& data_dir, const StoredConnectors& all);
    ~Quarantine() {
        if (out_of_memory_) journal_.remove(*out_of_memory_);
    }
    Quarantine(const Quarantine&) = delete;
    Quarantine& operator=(const Quarantine&) = delete;

    // Returns the crashes that are to be stored, each once.
    [[nodiscard]] std::vector<Report> tick(
        bool memory_short, const std::function<bool(const std::string&)>& is_placed_here);
    // Thread: any.
    void reported(const Crash& crash) const { journal_.mark_reported(crash); }
    // Why the connector may not run here now; empty: it may.
    [[nodiscard]] std::string hold(const std::string& name) const;

  private:
    void note_memory(bool is_short, uint64_t now_ms);

    std::vector<std::string> suspects_;  // in the order of their starts; the journal points into it
    CrashJournal journal_;
    std::vector<Crash> crashes_;
    uint64_t handed_over_ms_ = 0;  // the last crash that tick() has returned
    std::size_t started_ = 0;      // of suspects_; above their number when the last has passed
    std::chrono::steady_clock::time_point started_at_;
    std::optional<Crash> out_of_memory_;  // recorded in advance, since no handler sees that kill
};

}  // namespace quorate::broker::connector
