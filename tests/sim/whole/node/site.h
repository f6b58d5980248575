// One node: a disk and a clock, and on them one process after the other. A fenced one rejoins as
// broker/server does it: see Site::fenced.
//
// *Thread*: one. *Owner*: the simulation.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "tests/sim/whole/edge/disk.h"
#include "tests/sim/whole/edge/links.h"
#include "tests/sim/whole/edge/node_clock.h"
#include "tests/sim/whole/node/process.h"
#include "tests/sim/whole/stage.h"

namespace quorate::sim::whole {

class Site {
  public:
    struct World {
        Stage& stage;
        Links& links;
        Logger& logger;
        uint32_t node = 0;
        std::function<Process*(uint32_t)> process_of;
        std::function<void(uint32_t loop)> loop_turned;
        // The process has ended, with all its connections.
        std::function<void()> ended;
    };
    explicit Site(const World& world);
    ~Site();

    // Begins a process on what the disk holds.
    void start();
    // The node comes to be, with what a member has told it.
    void join(const cluster::Admission& admission);
    // It ends for good, with its disk.
    void remove();
    // Ends it, as a power loss would when `power`, else as SIGKILL; another begins `down` later.
    void crash(Micros down, bool power);
    // The same as SIGTERM would. Requires: serves().
    void stop(Micros down);

    // Of all its processes, each up to its last moment.
    [[nodiscard]] DropCounters drops() const;
    [[nodiscard]] NodeDisk& disk() { return disk_; }
    [[nodiscard]] NodeClock& clock() { return clock_; }
    // Null: none runs.
    [[nodiscard]] Process* process() { return process_.get(); }
    [[nodiscard]] bool serves() const {
        return process_ != nullptr && process_->loops() != nullptr && !process_->loops()->stopped();
    }

  private:
    void open(bool rejoins);
    void fenced(const link::Fencing& fencing);
    void rejoin();
    void end_process();

    const World world_;
    Random random_;
    NodeClock clock_;
    NodeDisk disk_;
    Process::Origin origin_;
    DropCounters earlier_drops_;
    std::unique_ptr<Process> process_;
};

}  // namespace quorate::sim::whole
