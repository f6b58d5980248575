#include "tests/sim/whole/node/rights.h"

#include <utility>

#include <fmt/format.h>

#include "broker/security/access_file.h"
#include "proto/base/assert.h"

namespace quorate::sim::whole {
namespace {

// The main thread of a server has other things to do.
constexpr Micros kWakeMax_us = 300'000;

}  // namespace

Rights::Rights(Stage& stage, uint32_t node, cluster::MetaRunner& meta, const Log& log)
    : stage_(stage),
      node_(node),
      meta_(meta),
      random_(stage.random(fmt::format("rights {}", stage.life(node)))),
      wills_(log),
      judge_([this](const mqtt::MessageView& will) { return wills_.judge(will); }) {}

void Rights::begin(Loops& loops, cluster::Worker& worker, Work queues_changed) {
    queues_changed_ = std::move(queues_changed);
    loops_ = &loops;
    worker_ = &worker;
    following_ = true;
    follow();
}

void Rights::wake() {
    if (stage_.plan.mistake == Mistake::RulesAnsweredEarly) obey(meta_.view());
    if (std::exchange(following_, true)) return;
    stage_.after(1 + random_.below(kWakeMax_us), node_, [this] { follow(); });
}

void Rights::follow() {
    const cluster::MetaView view = meta_.view();
    const auto rules = broker::join_access_rules(nullptr, *view.state->rules(), {});
    ASSERT(rules.ok(), "the simulation writes rules that can be read");
    broker::WillRights::Known known;
    known.rules = *rules;
    wills_.set(std::move(known));
    ++version_;
    const auto queues = view.state->users()->queues();
    // Runs without a queue keep the schedules that their seeds had before queues existed.
    if ((queues_.get().table != nullptr || !queues->all().empty()) &&
        queues_.set({queues, view.state->cluster_id(), version_}))
        queues_changed_();
    loops_behind_ = loops_->count();
    for (uint32_t loop = 0; loop < loops_->count(); ++loop) {
        auto take = [this, loop, view, held = *rules] {
            loops_->front_end(loop).context().options.queues = queues_.get().table;
            loops_->front_end(loop).set_rules(held, version_);
            if (--loops_behind_ > 0) return;
            following_ = false;
            obey(view);
        };
        // The first are there before a loop runs.
        version_ == 1 ? take() : loops_->front_end(loop).post(std::move(take));
    }
}

void Rights::obey(const cluster::MetaView& view) {
    worker_->post_reserved([this, view] {
        meta_.obey(view.state->users(), view.state->rules(), view.state->connectors());
    });
}

}  // namespace quorate::sim::whole
