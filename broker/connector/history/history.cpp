#include "broker/connector/history/history.h"

#include <array>
#include <chrono>
#include <utility>

#include <poll.h>

#include <fmt/format.h>

#include "broker/config/units.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker::connector {
namespace {

class HistoryDriver final : public Driver {
  public:
    HistoryDriver(std::vector<std::string> from, HistoryReaders readers,
                  const cluster::QueueLimits& limits)
        : from_(std::move(from)), readers_(std::move(readers)), limits_(limits) {}

    [[nodiscard]] SessionPlan plan() const override {
        SessionPlan out;
        // At QoS 2, so that each message is recorded with its own QoS.
        for (const std::string& filter : from_)
            out.subscriptions.push_back({filter, mqtt::QoS::ExactlyOnce});
        out.needs_origin = true;
        return out;
    }
    [[nodiscard]] std::string target() const override {
        return fmt::format("{}, {}", duration_text(std::chrono::seconds(limits_.history_age_s)),
                           size_text({limits_.bytes_max}));
    }
    [[nodiscard]] const HistoryReaders* history_readers() const override { return &readers_; }

    void run(const RunContext& context) const override {
        context.reporter.connected();
        std::vector<SessionEvent> events;
        while (!context.interrupt.requested()) {
            // Only QoS 0 under `qos0: live` arrives here, which is not meant to be recorded.
            context.session.take(events);
            events.clear();
            context.session.flush();
            (void)context.interrupt.wait(context.session.fd(), POLLIN, std::chrono::hours(1));
        }
    }
    [[nodiscard]] Result<std::string> test(const Secrets& /*secrets*/,
                                           const Interrupt& /*interrupt*/) const override {
        return std::string("the definition is valid; a history has no remote system");
    }

  private:
    const std::vector<std::string> from_;
    const HistoryReaders readers_;
    const cluster::QueueLimits limits_;
};

void refuse_queue_keys(Section& connector, const Settings& settings) {
    constexpr std::string_view kAsPublished =
        "it records messages as they are published; put a rule before it to select or change them";
    constexpr std::array<std::pair<std::string_view, std::string_view>, 6> kRefused{{
        {"queue", "its limits are history.age and history.bytes"},
        {"where", kAsPublished},
        {"decode", kAsPublished},
        {"retained", "it records only what is published after it is created"},
        {"batch", "it records each message at once"},
        {"dead_letter", "it rejects no message"},
    }};
    for (const auto& [key, reason] : kRefused)
        connector.refuse(key, fmt::format("a history does not take {}: {}", key, reason));
    for (const std::string_view key : {"dead_letter_queue", "retry"}) {
        if (connector.has(key)) connector.warn(key, "it has no effect on a history");
    }
    if (settings.partitions > 1) {
        connector.fail("partitions",
                       "a history has one partition; split busy topics over several histories");
    }
}

std::vector<std::string> read_recorded_filters(Section& connector) {
    std::vector<std::string> from = connector.texts("from");
    if (from.empty()) connector.fail("from", "from needs at least one topic filter");
    for (const std::string& filter : from) {
        if (filter.starts_with("$share/") || filter.starts_with(mqtt::kQueuePrefix)) {
            connector.fail("from",
                           "from takes topic filters such as plant/+/state, and no shared "
                           "subscriptions");
        }
        if (filter == "#" || filter == "+/#") {
            connector.warn("from",
                           fmt::format("{} records every topic, so every QoS 1 and 2 publish waits "
                                       "for this history's shard",
                                       filter));
        }
    }
    return from;
}

HistoryReaders read_history_readers(Section history) {
    HistoryReaders out;
    const Section::Shape shape = history.shape("readers");
    if (shape == Section::Shape::Scalar || shape == Section::Shape::List) {
        out.anyone = shape == Section::Shape::Scalar && history.text("readers") == "anyone";
        if (!out.anyone) {
            history.fail("readers",
                         "history.readers: expected anyone, or a mapping such as {users: [ann], "
                         "groups: [support]}");
        }
        return out;
    }
    Section readers = history.section("readers");
    out.users = readers.texts("users");
    out.groups = readers.texts("groups");
    return out;
}

}  // namespace

std::unique_ptr<Driver> read_history(Section& connector, const Settings& settings) {
    refuse_queue_keys(connector, settings);
    std::vector<std::string> from = read_recorded_filters(connector);
    return std::make_unique<HistoryDriver>(
        std::move(from), read_history_readers(connector.section("history")), settings.queue);
}

}  // namespace quorate::broker::connector
