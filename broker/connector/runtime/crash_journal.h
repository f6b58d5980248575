// The deaths of this node's process while connectors ran. Each is an empty file in `crashes/` of
// the data directory, since a signal handler can make one, also on a full disk.
//
// A thread that crashes for a connector waits up to 3 s for its file to be marked as reported. The
// cluster thus knows the cause before it would move the connector to the next node.
//
// Thread: any. Owner: Quarantine; one at a time in a process. Errors: a death that cannot be
// recorded counts as none.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::broker::connector {

struct Crash {
    uint64_t at_ms = 0;     // since the Unix epoch
    std::string connector;  // empty: not known
    bool reported = false;
};

class CrashJournal {
  public:
    static constexpr uint64_t kKeptMs = 600'000;

    // Installs the handler of fatal signals.
    explicit CrashJournal(const std::string& data_dir);
    ~CrashJournal();
    CrashJournal(const CrashJournal&) = delete;
    CrashJournal& operator=(const CrashJournal&) = delete;

    // Oldest first. It removes those older than kKeptMs.
    [[nodiscard]] std::vector<Crash> read(uint64_t now_ms) const;
    void add(const Crash& crash) const;
    void remove(const Crash& crash) const;
    void mark_reported(const Crash& crash) const;

    // Whom to blame for a crash on any other thread. It outlives the journal; null: nobody.
    static void suspect(const std::string* connector);
    // A thread of this process has recorded its crash, and waits.
    [[nodiscard]] static bool dying();

  private:
    const std::string directory_;
};

}  // namespace quorate::broker::connector
