// A job is a message of a declared queue. It carries its ID, its attempt and its last failure as
// user properties, so that workers, dead letters and administrators all see the same.
//
// Pure. Thread: any; values. Errors: read() fails its reader on malformed bytes. Spec: G18, R-17.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "cluster/topics/destination.h"
#include "proto/base/bytes.h"
#include "proto/mqtt/message.h"

namespace quorate::cluster {

inline constexpr std::string_view kJobIdProperty = "quorate-job-id";
inline constexpr std::string_view kJobAttemptProperty = "quorate-attempt";
inline constexpr std::string_view kJobFailureProperty = "quorate-failure";
inline constexpr std::string_view kJobFailedAtProperty = "quorate-failed-at";  // RFC 3339
inline constexpr std::string_view kJobWorkerProperty = "quorate-worker";

// Says why a worker's event loop has taken a job back. Part of the stored format.
struct JobFailure {
    enum class Cause : uint8_t {
        None,
        // These three count as an attempt.
        Refused,
        Crashed,
        TimedOut,
        Suspected,  // Its worker left with several jobs open, so it is now tried alone.
        Stalled,    // It waited behind a job that timed out.
        Unsent,
    };

    Cause cause = Cause::None;
    SharedBytes worker{};  // the client ID, as its tenant knows it
    SharedBytes detail{};

    [[nodiscard]] bool empty() const { return cause == Cause::None; }
    [[nodiscard]] bool counts() const { return !empty() && cause <= Cause::TimedOut; }

    void write(RecordWriter& out) const;
    [[nodiscard]] static JobFailure read(RecordReader& in);
};

// How a worker keeps up, as its event loop sees it. Part of the link format.
struct WorkerLoad {
    static constexpr uint16_t kPrefetchMin = 20;
    // One job more than the one that hangs, so that the worker can show that it lives.
    static constexpr uint16_t kPrefetchStalled = 2;

    uint16_t earned = kPrefetchMin;  // about what it has acknowledged in the last 1.5 s
    uint16_t overdue = 0;            // jobs that were taken back, but still fill its window
    bool stalled = false;            // A job has timed out, or keeps a suspect waiting.

    // Returns how many jobs of one queue it may hold. `fixed` is JobSettings::prefetch.
    [[nodiscard]] uint16_t prefetch(uint16_t fixed, uint16_t window) const {
        const uint16_t wanted = fixed != 0 ? fixed : earned;
        const auto free = static_cast<uint16_t>(window - std::min(window, overdue));
        return std::min({wanted, free, stalled ? kPrefetchStalled : wanted});
    }

    bool operator==(const WorkerLoad&) const = default;
};

// The parts of a job's ID. The last three tell apart the jobs of one millisecond.
struct JobId {
    uint64_t wall_ms = 0;
    ShardId shard;
    Term term;
    uint32_t serial = 0;
};

// Returns the flat job for a message that enters a queue. A publisher's own job properties are
// removed, and the QoS is 1, since only that allows a second attempt.
[[nodiscard]] std::string new_job(mqtt::MessageView message, const JobId& id);
// The same for one that returns to its queue. It keeps its ID if it has one.
[[nodiscard]] std::string returned_job(mqtt::MessageView message, const JobId& id,
                                       uint32_t deliveries_max);
// Returns the flat job with what its next delivery has to know of the failure.
[[nodiscard]] std::string failed_job(mqtt::MessageView message, const JobFailure& failure,
                                     const Destination& worker, uint64_t wall_ms);

// A worker has left while it had this job and others.
[[nodiscard]] bool is_suspect_job(const mqtt::MessageView& message);
// Its last worker had not answered it in time.
[[nodiscard]] bool was_overdue(const mqtt::MessageView& message);
// Returns the value of one of the properties above, or an empty one.
[[nodiscard]] std::string_view job_property(const mqtt::MessageView& message,
                                            std::string_view name);
// Returns when the job entered its queue, in ms since the Unix epoch. A job that was stored below
// feature level 18 has no such time.
[[nodiscard]] std::optional<uint64_t> job_queued_at_ms(const mqtt::MessageView& message);

// A job that waits for its retry stays in its queue, under a number that sorts it behind all others
// and by the time at which it is due. So it needs no index of its own, and limits, expiry, purges
// and backups see it like any other. Part of the stored format.
inline constexpr MessageNumber kFirstRetry{uint64_t{1} << 62U};
inline constexpr unsigned kRetrySerialBits = 16;

// `due` includes the shard's downtime, like the time of a delayed message.
[[nodiscard]] constexpr MessageNumber retry_number(ClusterTime due) {
    return MessageNumber(kFirstRetry.value() + (due.value() << kRetrySerialBits));
}
[[nodiscard]] constexpr ClusterTime retry_due(MessageNumber number) {
    return ClusterTime((number.value() - kFirstRetry.value()) >> kRetrySerialBits);
}

}  // namespace quorate::cluster
