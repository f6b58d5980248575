#include "tests/sim/whole/node/site.h"

#include <fmt/format.h>

namespace quorate::sim::whole {
namespace {

constexpr Micros kStopStepMax_us = 50'000;
constexpr Micros kReopen_us = 100'000;  // the stores

}  // namespace

Site::Site(const World& world)
    : world_(world),
      random_(world.stage.random(fmt::format("site {}", world.node))),
      clock_(world.stage, random_),
      disk_(world.stage, world.node) {}

Site::~Site() {
    world_.links.set_ends(world_.node, nullptr);
}

void Site::start() {
    open(false);
}

void Site::open(bool rejoins) {
    if (process_ != nullptr || !world_.stage.present(world_.node)) return;
    world_.stage.begin_life(world_.node);
    if (world_.stage.tracing())
        world_.stage.note(
            fmt::format("node {} {}", world_.node + 1, rejoins ? "rejoins" : "starts"));
    process_ = std::make_unique<Process>(Process::World{
        world_.stage, world_.links, disk_, origin_, clock_, world_.logger, world_.node,
        world_.process_of, std::bind_front(&Site::fenced, this), world_.loop_turned,
        [this] { crash(1 + random_.below(3 * kSecond_us), random_.chance(1, 2)); }, rejoins});
    world_.links.set_ends(world_.node, process_.get());
}

// As Broker::on_fenced and Broker::stop. The node goes on until its main thread wakes, and its
// workers and links outlast its loops, so what the closed connections lead to still leaves it.
void Site::fenced(const link::Fencing& fencing) {
    Stage& stage = world_.stage;
    ++stage.counts[Count::Fenced];
    stage.fenced(world_.node);
    if (stage.tracing())
        stage.note(fmt::format("node {} is fenced: {}", world_.node + 1, fencing.why));
    // It exits, and its supervisor starts it again.
    if (fencing.superseded)
        return stage.after(1, world_.node, [this] { crash(around(random_, kSecond_us), false); });
    stage.after(1 + random_.below(kStopStepMax_us), world_.node, [this] {
        process_->stop_loops();
        world_.stage.after(1 + random_.below(kStopStepMax_us), world_.node, [this] { rejoin(); });
    });
}

// Of the CarryOver nothing is simulated: options are the plan's, and there are no files or ports.
void Site::rejoin() {
    disk_.close();
    end_process();
    world_.stage.after(around(random_, kReopen_us), [this] { open(true); });
}

void Site::stop(Micros down) {
    world_.stage.note(fmt::format("node {} stops", world_.node + 1));
    process_->leave([this, down] {
        disk_.close();
        end_process();
        world_.stage.after(down, [this] { start(); });
    });
}

DropCounters Site::drops() const {
    DropCounters sum = earlier_drops_;
    if (process_ != nullptr) sum += process_->drops();
    return sum;
}

void Site::end_process() {
    earlier_drops_ = drops();
    world_.links.set_ends(world_.node, nullptr);
    world_.stage.end_life(world_.node);
    process_.reset();
    world_.ended();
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
    end_process();
    world_.stage.after(down, [this] { start(); });
}

}  // namespace quorate::sim::whole
