#include "cluster/sessions/job.h"

#include <array>
#include <charconv>
#include <chrono>
#include <span>

#include <fmt/chrono.h>

#include "cluster/mutants.h"
#include "cluster/sessions/denials.h"
#include "proto/mqtt/properties.h"

namespace quorate::cluster {
namespace {

constexpr std::array kJobProperties{kJobIdProperty, kJobAttemptProperty, kJobFailureProperty,
                                    kJobFailedAtProperty, kJobWorkerProperty};
constexpr std::span kJobFailureProperties = std::span(kJobProperties).subspan(2);
constexpr std::size_t kJobTimeDigits = 12;
constexpr std::size_t kJobIdDigits = 26;

std::string without_user_properties(std::string_view forward,
                                    std::span<const std::string_view> names) {
    constexpr std::size_t kAddedBytes = 80;
    std::string kept;
    kept.reserve(forward.size() + kAddedBytes);
    std::string_view rest = forward;
    for (mqtt::Property each; mqtt::next_property(rest, each); forward = rest) {
        if (each.id != mqtt::PropertyId::UserProperty || !std::ranges::contains(names, each.text))
            kept += forward.substr(0, forward.size() - rest.size());
    }
    return kept;
}

// Every job passes here, and a general formatter would take most of the time that a job may cost.
void add_job_id(std::string& forward, const JobId& id) {
    std::array<char, kJobIdDigits> text{};
    auto next = text.rbegin();
    const auto put = [&next](uint64_t number, std::size_t digits) {
        for (; digits > 0; --digits, number >>= 4U)
            *next++ = "0123456789abcdef"[number & 15U];
    };
    put(id.serial, 6);
    put(id.term.value(), 4);
    put(id.shard.value(), 4);
    put(id.wall_ms, kJobTimeDigits);
    mqtt::PropertyWriter(forward).user(kJobIdProperty, {text.data(), text.size()});
}

std::string flat_job(mqtt::MessageView message, std::string_view forward) {
    message.forward = forward;
    message.qos = mqtt::QoS::AtLeastOnce;
    std::string flat;
    mqtt::encode_message(flat, message);
    return flat;
}

std::string failure_text(const JobFailure& failure) {
    constexpr std::array<std::string_view, 4> kCauses{"", "refused", "crashed", "timed_out"};
    std::string text(kCauses.at(std::to_underlying(failure.cause)));
    if (!failure.detail.empty()) text.append(": ").append(failure.detail.text());
    return text;
}

}  // namespace

void JobFailure::write(RecordWriter& out) const {
    out.u8(std::to_underlying(cause));
    out.text(worker.text());
    out.text(detail.text());
}

JobFailure JobFailure::read(RecordReader& in) {
    constexpr std::size_t kDetailBytesMax = 1024;
    JobFailure failure{static_cast<Cause>(in.u8()), SharedBytes(as_bytes(in.text())),
                       SharedBytes(as_bytes(in.text()))};
    if (failure.empty() || failure.cause > Cause::Unsent || failure.worker.size() > UINT16_MAX ||
        failure.detail.size() > kDetailBytesMax)
        in.fail();
    return failure;
}

std::string new_job(mqtt::MessageView message, const JobId& id) {
    std::string forward = without_user_properties(message.forward, kJobProperties);
    add_job_id(forward, id);
    mqtt::PropertyWriter(forward).user(kJobAttemptProperty, "1");
    message.author = {};
    return flat_job(message, forward);
}

std::string returned_job(mqtt::MessageView message, const JobId& id, uint32_t deliveries_max) {
    std::string forward = without_user_properties(message.forward, {&kJobAttemptProperty, 1});
    if (job_property(message, kJobIdProperty).empty()) add_job_id(forward, id);
    // A job that is about to become a dead letter keeps the number of its last attempt.
    const uint32_t failed = Denials::attempts_of(message);
    const uint32_t attempt = deliveries_max != 0 && failed >= deliveries_max ? failed : failed + 1;
    mqtt::PropertyWriter(forward).user(kJobAttemptProperty, std::to_string(attempt));
    return flat_job(message, forward);
}

std::string failed_job(mqtt::MessageView message, const JobFailure& failure,
                       const Destination& worker, uint64_t wall_ms) {
    using enum JobFailure::Cause;
    std::string forward(message.forward);
    if (failure.counts()) {
        forward = without_user_properties(message.forward, kJobFailureProperties);
        mqtt::PropertyWriter writer(forward);
        writer.user(kJobFailureProperty, failure_text(failure));
        writer.user(kJobFailedAtProperty,
                    fmt::format("{:%FT%T}.{:03}Z", fmt::gmtime(static_cast<time_t>(wall_ms / 1000)),
                                wall_ms % 1000));
        if (!failure.worker.empty()) writer.user(kJobWorkerProperty, failure.worker.text());
    }
    // A worker that has answered has survived the job.
    const bool suspect = failure.cause == Crashed || failure.cause == Suspected ||
                         (failure.cause != Refused && Denials::is_suspect(message));
    const bool avoids = failure.cause == TimedOut || failure.cause == Stalled;
    const bool counted = failure.counts() && !mutated(RuleMutant::AttemptNotCounted);
    const std::string author =
        Denials::author_of(Denials::attempts_of(message) + (counted ? 1 : 0), suspect,
                           avoids ? Denials::avoiding(worker) : std::string());
    message.author = author;
    return flat_job(message, forward);
}

bool is_suspect_job(const mqtt::MessageView& message) {
    return Denials::is_suspect(message);
}

bool was_overdue(const mqtt::MessageView& message) {
    return Denials(message).only_avoids();
}

std::string_view job_property(const mqtt::MessageView& message, std::string_view name) {
    std::string_view rest = message.forward;
    for (mqtt::Property each; mqtt::next_property(rest, each);) {
        if (each.id == mqtt::PropertyId::UserProperty && each.text == name) return each.value;
    }
    return {};
}

std::optional<uint64_t> job_queued_at_ms(const mqtt::MessageView& message) {
    const std::string_view id = job_property(message, kJobIdProperty);
    uint64_t wall_ms = 0;
    if (id.size() != kJobIdDigits ||
        std::from_chars(id.data(), id.data() + kJobTimeDigits, wall_ms, 16).ec != std::errc())
        return std::nullopt;
    return wall_ms;
}

}  // namespace quorate::cluster
