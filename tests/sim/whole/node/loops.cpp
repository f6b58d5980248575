#include "tests/sim/whole/node/loops.h"

#include <algorithm>
#include <utility>

#include "broker/net/connection_set.h"
#include "broker/net/stages/transport_stack.h"
#include "tests/sim/whole/checkers/flow.h"
#include "tests/sim/whole/edge/driven_loop.h"

namespace quorate::sim::whole {

Loops::Loops(const Place& place, const Log& log, const Random& random, const MakePort& port)
    : place_(place), random_(random) {
    broker::FrontEndOptions options;
    options.anonymous_at = {true};
    options.limits.delayed_publish = true;
    options.queue_rules = flow_rules(place_.stage.plan);
    const Plan& plan = place_.stage.plan;
    options.limits.max_inflight_out = plan.limits.max_inflight;
    options.limits.adaptive_window = plan.backlog && plan.seed % 2 == 0;
    if (plan.seed % 3 == 0) options.subscriptions.scans_max = 1;  // further reads are small pages
    if (plan.large) options.retained_bytes_max = options.limits.max_packet_size = 16U << 20U;
    if (plan.ordered && plan.mistake != Mistake::Unordered) options.ordered_topics = {"t/#", "r/#"};
    if (plan.mistake != Mistake::UnorderedQos0) options.ordered_topics.emplace_back("$order/#");
    for (uint32_t i = 0; i < place_.stage.plan.loops; ++i) {
        loops_.push_back(std::make_unique<One>(LoopId(static_cast<uint16_t>(i)), place_.clock));
        One& one = *loops_.back();
        drive(one.loop, [this, i] { tell(i); });
        one.front_end = std::make_unique<broker::FrontEnd>(
            one.loop, options, status_, metrics_.make_shard(), log.as("mqtt"), random_.next());
        one.front_end->set_port(
            port(one.loop.id(), *one.front_end,
                 [&loop = one.loop](std::optional<LoopId> /*sender*/) { loop.mail(); }));
        one.loop.set_hooks(one.front_end.get());
        tick(i);
    }
}

Loops::~Loops() = default;

void Loops::tell(uint32_t loop) {
    if (std::exchange(loops_[loop]->due, true)) return;
    place_.stage.after(1 + random_.below(place_.stage.plan.lazy_us), place_.node,
                       [this, loop] { turn(loop); });
}

void Loops::drain() {
    status_.draining.store(true);
    send_away(0);
}

void Loops::send_away(uint32_t will_delay_s) {
    status_.planned_will_delay_s.store(will_delay_s);
    for (const auto& one : loops_) {
        one->front_end->post([front_end = one->front_end.get()] {
            front_end->disconnect_all(mqtt::ReasonCode::ServerShuttingDown, "shutting down");
        });
    }
}

bool Loops::has_clients() const {
    return std::ranges::any_of(loops_,
                               [](const auto& one) { return one->front_end->clients() > 0; });
}

void Loops::stop() {
    stopped_ = true;
    for (uint32_t i = 0; i < count(); ++i) {
        loops_[i]->loop.stop();
        place_.turned(i);
    }
}

Drops Loops::drops() const {
    return {metrics_.value<Metric::PublishDropped>(DropReason::Expired),
            metrics_.value<Metric::PublishDropped>(DropReason::TooLarge),
            metrics_.value<Metric::PublishDropped>(DropReason::SessionEnded)};
}

void Loops::turn(uint32_t loop) {
    if (stopped_) return;
    loops_[loop]->due = false;
    loops_[loop]->loop.run_once({});
    const uint64_t timeouts = metrics_.value<Metric::PublishRefused>(RefusalReason::Timeout);
    if (std::exchange(timeouts_, timeouts) != timeouts) place_.stage.timed_out(place_.node);
    const uint64_t surveys = metrics_.value(Metric::RetainedSurveys);
    place_.stage.counts[Count::RetainedSurveys] += surveys - std::exchange(surveys_, surveys);
    place_.turned(loop);
}

void Loops::tick(uint32_t loop) {
    tell(loop);
    place_.stage.after(kTick_us, place_.node, [this, loop] { tick(loop); });
}

void Loops::connect(uint32_t loop, int fd) {
    broker::Connection::Origin origin;
    origin.socket = UniqueFd(fd);
    if (draining()) return tell(loop);
    // A Unix socket's input is not gathered: the kernel would not say when it is enough.
    origin.kind = broker::TransportKind::Unix;
    loops_[loop]->loop.connections().add(std::move(origin), *loops_[loop]->front_end);
    tell(loop);
}

}  // namespace quorate::sim::whole
