#include "tests/sim/whole/node/site.h"

#include <fmt/format.h>

namespace quorate::sim::whole {

Site::Site(const World& world)
    : world_(world),
      random_(world.stage.random(fmt::format("site {}", world.node))),
      clock_(world.stage, random_),
      disk_(world.stage, world.node) {}

Site::~Site() {
    world_.links.set_ends(world_.node, nullptr);
}

void Site::start() {
    if (process_ != nullptr || !world_.stage.present(world_.node)) return;
    world_.stage.begin_life(world_.node);
    if (world_.stage.tracing()) world_.stage.note(fmt::format("node {} starts", world_.node + 1));
    const auto fenced = [this] {
        ++world_.stage.counts[Count::Fenced];
        // As a supervisor would.
        world_.stage.after(1, [this, life = world_.stage.life(world_.node)] {
            if (world_.stage.life(world_.node) == life) crash(around(random_, kSecond_us), false);
        });
    };
    process_ = std::make_unique<Process>(
        Process::World{world_.stage, world_.links, disk_, origin_, clock_, world_.logger,
                       world_.node, world_.process_of, fenced, world_.loop_turned});
    world_.links.set_ends(world_.node, process_.get());
}

void Site::join(const cluster::Admission& admission) {
    origin_.admission = admission;
    world_.stage.set_present(world_.node, true);
    start();
}

void Site::remove() {
    world_.stage.set_present(world_.node, false);
    crash(1, true);
}

void Site::crash(Micros down, bool power) {
    if (process_ == nullptr) return;
    ++world_.stage.counts[Count::Crashes];
    if (world_.stage.tracing()) {
        world_.stage.note(
            fmt::format("node {} {}", world_.node + 1, power ? "loses its power" : "is killed"));
    }
    disk_.crash(power);
    world_.links.set_ends(world_.node, nullptr);
    world_.stage.end_life(world_.node);
    process_.reset();
    world_.ended();
    world_.stage.after(down, [this] { start(); });
}

}  // namespace quorate::sim::whole
