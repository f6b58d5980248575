// Who breaks things in the first phase of a run, and heals them for the second.
//
// *Thread*: one. *Owner*: the simulation.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "tests/sim/whole/edge/links.h"
#include "tests/sim/whole/node/site.h"
#include "tests/sim/whole/stage.h"

namespace quorate::sim::whole {

using Sites = std::vector<std::unique_ptr<Site>>;

class Faults {
  public:
    Faults(Stage& stage, Links& links, Sites& sites);

    // Plans the first fault of each kind that the seed has.
    void begin();
    // No faults from now on; every process runs, or will, and every link is whole.
    void heal();

  private:
    void plan(Micros every, void (Faults::*fault)());
    void crash();
    void pause();
    void slow_disk();
    void partition();
    void break_link();
    [[nodiscard]] uint32_t any_node() {
        return stage_.present_from(random_below(stage_.plan.nodes));
    }
    [[nodiscard]] uint32_t random_below(uint32_t end) {
        return static_cast<uint32_t>(random_.below(end));
    }

    Stage& stage_;
    Links& links_;
    Sites& sites_;
    Random random_;
    bool over_ = false;
    uint32_t partition_ = 0;  // number of the one in force
};

}  // namespace quorate::sim::whole
