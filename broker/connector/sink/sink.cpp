#include "broker/connector/sink/sink.h"

#include <algorithm>
#include <utility>

#include <poll.h>

#include "broker/connector/sink/sink_pump.h"
#include "proto/base/environment.h"
#include "proto/base/hash.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker::connector {

SinkSettings read_sink_settings(Section& connector) {
    using namespace std::chrono_literals;
    SinkSettings out;
    out.from = connector.texts("from");
    if (out.from.empty()) connector.fail("from", "from needs at least one topic filter");
    for (const std::string& filter : out.from) {
        if (!mqtt::valid_topic_filter(filter) || filter.starts_with("$share/") ||
            filter.starts_with(mqtt::kQueuePrefix)) {
            connector.fail("from",
                           "from takes topic filters such as plant/+/state, and no "
                           "shared subscriptions");
        }
    }
    out.retained = connector.flag("retained", false);
    out.decode = static_cast<Decode>(
        connector.choice("decode", {"none", "sparkplug", "sparkplug_metrics"}, 0));
    Section batch = connector.section("batch");
    out.batch.messages = batch.number("messages", {1, 30'000}, out.batch.messages);
    out.batch.bytes = batch.size("bytes", {1024, uint64_t{8} << 20U}, out.batch.bytes);
    out.batch.delay = batch.duration("delay", {0ms, 60'000ms}, out.batch.delay);
    return out;
}

SessionPlan SinkDriver::plan() const {
    // The next batch arrives while one is written and another's acknowledgement is committed.
    constexpr std::size_t kBatches = 4;
    SessionPlan plan;
    for (const std::string& filter : settings_.from) {
        plan.subscriptions.push_back({filter, mqtt::QoS::AtLeastOnce,
                                      settings_.retained ? mqtt::RetainHandling::SendIfNew
                                                         : mqtt::RetainHandling::DoNotSend});
    }
    plan.window = static_cast<uint16_t>(
        std::clamp<std::size_t>(kBatches * settings_.batch.messages, 256, 60'000));
    plan.needs_origin = needs_origin();
    plan.decodes_sparkplug = settings_.decode != Decode::None;
    return plan;
}

void SinkDriver::run(const RunContext& context) const {
    const SystemClock clock;
    const auto now = [&] { return std::chrono::duration_cast<SinkPump::Time>(clock.now()); };
    const std::unique_ptr<Sink> sink = make_sink(context);
    SinkPump pump({context.settings.where, context.settings.dead_letter, context.settings.retry,
                   settings_.batch, system_seed(), settings_.decode, sink->probes_store()},
                  context.session, context.reporter);
    std::vector<SessionEvent> events;
    while (!context.interrupt.requested()) {
        context.session.take(events);
        for (SessionEvent& event : events)
            pump.on_event(now(), std::move(event));
        events.clear();
        const SinkPump::Step step = pump.next(now());
        context.session.flush();
        switch (step.kind) {
            case SinkPump::Step::Kind::Wait:
                (void)context.interrupt.wait(context.session.fd(), POLLIN, step.wait);
                break;
            case SinkPump::Step::Kind::Connect: {
                const Result<uint64_t> stored = sink->connect();
                if (!context.interrupt.requested()) pump.on_connected(now(), stored);
                break;
            }
            case SinkPump::Step::Kind::Write:
            case SinkPump::Step::Kind::Probe: {
                const WriteResult result = step.kind == SinkPump::Step::Kind::Write
                                               ? sink->write(step.batch)
                                               : sink->probe(step.batch);
                // A confirmation still counts; a failure may be the interrupt's doing.
                if (!context.interrupt.requested() || result.kind == WriteResult::Kind::Confirmed)
                    pump.on_written(now(), result);
                break;
            }
            case SinkPump::Step::Kind::Stop:
                return;
        }
    }
}

}  // namespace quorate::broker::connector
