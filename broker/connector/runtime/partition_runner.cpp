#include "broker/connector/runtime/partition_runner.h"

#include <algorithm>
#include <utility>

#include <poll.h>
#include <pthread.h>

#include "broker/connector/api/crash_scope.h"
#include "broker/connector/definition/partition_limits.h"
#include "broker/connector/runtime/placement.h"
#include "proto/base/environment.h"

namespace quorate::broker::connector {

PartitionRunner::PartitionRunner(Job job) : job_(std::move(job)), thread_([this] { run(); }) {}

PartitionRunner::~PartitionRunner() {
    stop();
    thread_.join();
}

void PartitionRunner::stop() {
    const std::lock_guard lock(mutex_);
    stop_.request();
    if (pipe_ != nullptr) pipe_->interrupt().request();
}

void PartitionRunner::skip(const SkipRequest& request) {
    const std::lock_guard lock(mutex_);
    if (std::exchange(skipping_, request.through) == request.through) return;
    skip_ = request;
    if (pipe_ != nullptr) pipe_->interrupt().request();
}

bool PartitionRunner::subscribed() const {
    const std::lock_guard lock(mutex_);
    return pipe_ != nullptr && pipe_->subscribed() && !pipe_->interrupt().requested();
}

bool PartitionRunner::paused() const {
    return record().state == Record::State::Paused || record().withdrawn;
}

std::optional<Record> PartitionRunner::stored_record() const {
    const auto records = job_.records->connectors();
    const auto found = records->find(job_.name);
    return found != records->end() ? decode_record(found->second) : std::nullopt;
}

bool PartitionRunner::record_is_current() const {
    std::optional<Record> stored = stored_record();
    if (stored) stored->held_until_ms = 0;
    return stored == record();
}

bool PartitionRunner::await_release(SessionPipe& pipe) const {
    const SystemClock clock;
    const auto deadline = clock.now() + std::chrono::milliseconds(Record::kHoldMaxMs);
    while (!pipe.interrupt().requested()) {
        const std::optional<Record> stored = stored_record();
        if (!stored || stored->held_until_ms <= static_cast<uint64_t>(clock.wall().count()) ||
            clock.now() >= deadline)
            return true;
        (void)pipe.interrupt().wait(-1, 0, std::chrono::milliseconds(20));
    }
    return false;
}

AttachPlan PartitionRunner::attach_plan() const {
    AttachPlan plan;
    plan.client_id = client_id_of(job_.name, job_.partition);
    plan.user = "connector:" + job_.name;
    plan.cluster = job_.cluster;
    plan.memory = job_.memory;
    plan.reporter = job_.reporter;
    plan.queue = {1, 1, cluster::QueuePolicy::DropOldest};
    plan.remove = record().state == Record::State::Removing;
    const auto& definition = job_.connector.definition;
    if (plan.remove || !definition) return plan;
    const Settings& settings = definition->settings;
    plan.session = definition->driver->plan();
    plan.session.needs_origin = plan.session.needs_origin || settings.where.needs_origin();
    if (paused() || !cycle().empty() || !hold().empty()) plan.session.window = 1;
    if (record().sealed) plan.session.subscriptions.clear();
    const PartitionLimits limits = partition_limits(settings, job_.partition, job_.keeps);
    plan.queue = limits.queue;
    plan.dead_letter = settings.dead_letter;
    plan.dead_letter_queue = limits.dead_letters;
    if (settings.queue.policy == cluster::QueuePolicy::DropOldest && !definition->is_history()) {
        plan.flight = FlightLimit(plan.queue, plan.session.window);
        plan.session.window = std::min(plan.flight.window_max(), window_);
    }
    return plan;
}

void PartitionRunner::run() {
    using namespace std::chrono_literals;
    ::pthread_setname_np(::pthread_self(), "connector");
    const SystemClock clock;
    // Longer than the manager needs to see that another node is preferred.
    Backoff backoff({400ms, 2000ms}, system_seed());
    while (preferred_.load() && record_is_current()) {
        auto pipe = std::make_shared<SessionPipe>([loop = job_.loop] { loop->post([] {}); });
        std::optional<SkipRequest> skip;
        {
            const std::lock_guard lock(mutex_);
            if (stop_.requested()) break;
            pipe_ = pipe;
            skip = std::exchange(skip_, std::nullopt);
        }
        const auto began = clock.now();
        const bool attached = attach_and_run(pipe, skip);
        if (attached && clock.now() - began > 5s) backoff.reset();
        if (removed_.load() || stop_.requested() || !preferred_.load()) break;
        if (pipe->next_window() != 0) {
            window_ = pipe->next_window();
            continue;
        }
        {
            const std::lock_guard lock(mutex_);
            if (skip && !attached && !skip_) skipping_ = 0;
            if (skip_ || (skip && attached)) continue;
        }
        (void)stop_.wait(-1, 0, backoff.next());
        const std::string cause = pipe->end_cause();
        if (preferred_.load() && !cause.empty()) job_.reporter->session_ended(cause);
    }
    finished_.store(true);
}

bool PartitionRunner::attach_and_run(const std::shared_ptr<SessionPipe>& pipe,
                                     const std::optional<SkipRequest>& skip) {
    job_.reporter->set_state(RunState::Starting);
    if (!pipe->usable()) {
        pipe->on_ended("the process has no free file descriptors");
        return false;
    }
    AttachPlan plan = attach_plan();
    if (skip) {
        plan.session.window = skip->window;
        plan.flight = {};
    }
    job_.loop->post([loop = job_.loop, plan = std::move(plan), pipe]() mutable {
        loop->open_internal(std::make_unique<LoopClient>(*loop, std::move(plan), pipe));
    });
    const bool attached = pipe->await_attached();
    const auto& definition = job_.connector.definition;
    if (attached && record().state == Record::State::Removing) {
        removed_.store(true);
    } else if (attached && skip && definition) {
        run_skip(*pipe, definition->settings, skip->through);
    } else if (attached && paused()) {
        job_.reporter->set_state(record().quarantined ? RunState::Quarantined : RunState::Paused);
        if (record().quarantined)
            job_.reporter->warn("it has crashed node " + record().crashed_node +
                                " twice; remove the cause, then run `connector resume`");
        idle(*pipe);
    } else if (attached && !hold().empty()) {
        job_.reporter->set_state(RunState::Held);
        job_.reporter->warn(hold());
        idle(*pipe);
    } else if (attached && !cycle().empty()) {
        job_.reporter->failed(cycle());
        idle(*pipe);
    } else if (attached && definition && await_release(*pipe)) {
        job_.reporter->set_state(RunState::Connecting);
        run_driver(*definition, *pipe);
    }
    pipe->on_ended({});
    pipe->close();
    job_.reporter->set_state(RunState::Starting);
    return attached;
}

void PartitionRunner::run_driver(const Definition& definition, SessionPipe& pipe) {
    try {
        const CrashScope scope(definition.is_history() ? std::string() : job_.name);
        definition.driver->run({definition.settings, job_.partition, pipe, pipe.interrupt(),
                                *job_.secrets, *job_.reporter, record().retired_filters});
        return;
    } catch (const std::exception& error) {
        job_.reporter->failed(std::string("the connector has failed: ") + error.what());
    } catch (...) {
        job_.reporter->failed("the connector has failed with an unknown exception");
    }
    (void)pipe.interrupt().wait(-1, 0, std::chrono::seconds(5));
}

std::vector<SessionEvent> PartitionRunner::take_events(SessionPipe& pipe, bool& marked) const {
    std::vector<SessionEvent> events;
    pipe.take(events);
    for (const SessionEvent& event : events) {
        const auto* delivered = std::get_if<Delivered>(&event);
        if (delivered == nullptr || delivered->message.number != 0) continue;
        job_.reporter->count(Counter::Dropped, 1);
        if (delivered->message.content.retain && !std::exchange(marked, true)) pipe.mark(true);
    }
    return events;
}

void PartitionRunner::idle(SessionPipe& pipe) {
    bool marked = pipe.info().marked;
    while (!pipe.interrupt().requested()) {
        (void)take_events(pipe, marked);
        pipe.flush();
        (void)pipe.interrupt().wait(pipe.fd(), POLLIN, std::chrono::hours(1));
    }
}

void PartitionRunner::run_skip(SessionPipe& pipe, const Settings& settings, uint64_t through) {
    using namespace std::chrono_literals;
    // The messages may have left the queue meanwhile, and then none is delivered.
    constexpr auto kDeliveryWait = 3s;
    const SystemClock clock;
    const std::string error = job_.reporter->status().last_error;
    HeadSkipper skipper(
        {through, settings.dead_letter,
         "skipped by an operator" + (error.empty() ? "" : "; last error: " + error)},
        pipe, *job_.reporter);
    bool marked = pipe.info().marked;
    auto deadline = clock.now() + kDeliveryWait;
    while (!pipe.interrupt().requested() && !skipper.done() && clock.now() < deadline) {
        (void)pipe.interrupt().wait(pipe.fd(), POLLIN, 100ms);
        const bool was_busy = skipper.busy();
        for (const SessionEvent& event : take_events(pipe, marked))
            skipper.on_event(event);
        pipe.flush();
        if (was_busy || skipper.busy()) deadline = clock.now() + kDeliveryWait;
    }
    if (skipper.skipped() > 0) job_.reporter->skipped(skipper.skipped(), through);
    const std::lock_guard lock(mutex_);
    if ((!skipper.done() || skipper.skipped() == 0) && !skip_) skipping_ = 0;
}

}  // namespace quorate::broker::connector
