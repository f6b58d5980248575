#include "bench/load/visits.h"

#include <algorithm>

#include <fmt/format.h>

#include "bench/load/feed.h"

namespace quorate::bench {
namespace {

constexpr std::uint32_t kVisitTopics = 256;
constexpr std::uint32_t kVisitSlices = 100;
constexpr std::uint32_t kVisitExpirySeconds = 3600;
// A closed connection keeps its port in TIME_WAIT, so loopback devices change their address.
constexpr std::uint32_t kVisitsPerSource = 5000;
constexpr std::uint32_t kVisitSources = 250;

class Visits final : public Feed {
  public:
    Visits(const Options& options, const ProcessProbe& probe)
        : Feed(options), probe_(probe), with_message_(options.mode == Mode::visits) {}

    Result run() {
        if (Failure failure = run_steps()) result_.failure = *failure;
        result_.findings = findings_;
        return std::move(result_);
    }

  private:
    static double micros(Nanos time) {
        return std::chrono::duration<double, std::micro>(time).count();
    }

    [[nodiscard]] std::string topic(std::uint32_t device) const {
        return fmt::format("{}/v/{}", options_.topic_root(),
                           with_message_ ? device % kVisitTopics : device);
    }

    Failure run_steps() {
        if (!with_message_) return visit_all();
        if (Failure failure = connect_publisher()) return failure;
        // Never deleted: that would queue a message for every session left behind.
        if (Failure failure = write_retained()) return failure;
        return visit_all();
    }

    Failure write_retained() {
        return publish_all(std::min(options_.clients, kVisitTopics), [this](std::uint64_t number) {
            const auto index = static_cast<std::uint32_t>(number);
            return FeedMessage{topic(index), Stamp{index, 0, {}}, true, false};
        });
    }

    Failure visit_all() {
        result_.broker_rss_before = probe_.rss_bytes();
        const Nanos begin = monotonic_now();
        const Nanos own = own_cpu();
        const std::uint32_t slice = std::max(options_.clients / kVisitSlices, options_.window);
        while (first_ < options_.clients && findings_.lost == 0 &&
               monotonic_now() - begin < options_.measured) {
            if (Failure failure = visit_slice(std::min(slice, options_.clients - first_))) {
                return failure;
            }
        }
        result_.measured_s = micros(monotonic_now() - begin) / 1e6;
        result_.own_cpu_us = micros(own_cpu() - own);
        result_.broker_rss_after = probe_.rss_bytes();
        const auto devices = static_cast<double>(first_);
        result_.extra = {{"devices", devices}, {"devices_per_s", devices / result_.measured_s}};
        if (!probe_.empty()) {
            const double grown = static_cast<double>(result_.broker_rss_after) -
                                 static_cast<double>(result_.broker_rss_before);
            result_.extra.emplace_back("rss_bytes_per_session", grown / devices);
        }
        return std::nullopt;
    }

    Failure visit_slice(std::uint32_t count) {
        const Nanos cpu = probe_.cpu();
        const std::uint32_t from = first_;
        while (first_ - from < count && findings_.lost == 0) {
            const std::uint32_t left = count - (first_ - from);
            if (Failure failure = visit_batch(std::min(options_.window, left))) return failure;
        }
        const double used = micros(probe_.cpu() - cpu);
        result_.broker_cpu_us += used;
        result_.broker_cpu_us_by_slice.push_back(used / static_cast<double>(first_ - from));
        return std::nullopt;
    }

    Failure visit_batch(std::uint32_t count) {
        std::vector<DialPlan> plans;
        plans.reserve(count);
        for (std::uint32_t device = first_; device < first_ + count; ++device)
            plans.push_back(plan_device(device));
        served_.assign(count, false);
        waiting_ = with_message_ ? count : 0;
        batch_begin_ = monotonic_now();
        Dialer dialer(
            loop_, *this,
            DialLimits{.timeout = options_.timeout, .connects_per_s = options_.connects_per_s});
        if (Failure failure = dialer.run(plans)) return failure;
        const Nanos end = monotonic_now() + options_.drain;
        while (waiting_ > 0 && monotonic_now() < end)
            loop_.turn(std::chrono::milliseconds(10), *this);
        if (waiting_ > 0) {
            findings_.lost += waiting_;
            findings_.note(fmt::format("{} devices got no retained message", waiting_));
        }
        for (const Dialed& dialed : dialer.dialed())
            disconnect(*dialed.connection, false);
        first_ += count;
        return std::nullopt;
    }

    [[nodiscard]] DialPlan plan_device(std::uint32_t device) const {
        DialPlan made = plan("v", device);
        made.role = Role::subscriber;
        made.filters = {topic(device)};
        made.fields.clean = false;
        made.fields.session_expiry_s = kVisitExpirySeconds;
        if (made.endpoint->loopback_v4()) {
            made.source_host = 1 + device / kVisitsPerSource % kVisitSources;
        }
        return made;
    }

    void on_message(Connection& reader, const Publish& publish, Nanos now) override {
        const std::uint32_t slot = reader.index - first_;
        const std::optional<Stamp> stamp = read_stamp(publish.payload, options_.run_id);
        if (!stamp || publish.payload.size() != options_.payload_bytes) {
            ++findings_.corrupted;
            findings_.note(fmt::format("device {}: corrupted payload", reader.index));
        } else if (reader.role != Role::subscriber || slot >= served_.size() || !publish.retain ||
                   publish.qos != options_.qos || publish.topic != topic(reader.index) ||
                   stamp->publisher != reader.index % kVisitTopics) {
            ++findings_.misrouted;
            findings_.note(
                fmt::format("device {}: unexpected message on '{}'", reader.index, publish.topic));
        } else if (served_[slot]) {
            ++findings_.duplicated;
            findings_.note(fmt::format("device {}: duplicate message", reader.index));
        } else {
            served_[slot] = true;
            --waiting_;
            ++result_.delivered;
            result_.end_to_end.add(now - batch_begin_);
        }
    }

    const ProcessProbe& probe_;
    const bool with_message_;
    Result result_;
    std::uint32_t first_ = 0;  // the first device of the batch; those below have left
    std::vector<bool> served_;
    std::uint32_t waiting_ = 0;
    Nanos batch_begin_{0};
};

}  // namespace

Result run_visits(const Options& options, const ProcessProbe& probe) {
    return Visits(options, probe).run();
}

}  // namespace quorate::bench
