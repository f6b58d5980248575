// Defines the settings that make a shared group a declared queue, as its shard stores them.
//
// Pure. Thread: any; a value. Errors: read() fails its reader on malformed bytes. Spec: G18, R-17.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "cluster/sessions/queue_limits.h"

namespace quorate::cluster {

// Says whether a queue outside tenants stores their messages. Part of the stored format.
enum class CrossTenant : uint8_t {
    Unmarked,  // It does: it was declared below level 18. A tenant's own queue has this value too.
    NotAsked,  // It does not, and its definition says nothing.
    No,
    Yes,
};

// How a queue treats its jobs. Other values than these need feature level 18.
struct JobSettings {
    uint32_t retry_delay_ms = 1'000;
    uint32_t retry_delay_max_ms = 300'000;
    uint32_t ack_timeout_ms = 300'000;  // 0: a job has no deadline
    uint16_t prefetch = 0;              // 0: by the worker's speed; see WorkerLoad
    bool persists_qos0 = true;

    // Returns how long a job waits after so many failed attempts. Requires: at least one.
    [[nodiscard]] uint64_t delay_after(uint32_t attempts) const {
        return std::min<uint64_t>(uint64_t{retry_delay_ms} << std::min(attempts - 1, 32U),
                                  std::max(retry_delay_ms, retry_delay_max_ms));
    }

    bool operator==(const JobSettings&) const = default;
};

struct QueueSettings {
    static constexpr uint32_t kDeliveriesMax = 1000;

    QueueLimits limits;
    uint32_t age_s = 0;           // 0: only a message's own expiry applies
    uint32_t deliveries_max = 0;  // 0: no message becomes a dead letter
    // The group holds the dead letters of a queue, and no route leads to it.
    bool dead_letters = false;
    // Names the cluster whose `meta` defined the queue. A restore starts another cluster, whose
    // `meta` may lack the definition; the queue must not be deleted for that.
    uint64_t cluster = 0;
    // The operator has named the policy since level 18.
    bool chosen = false;
    // Set by the shard alone, for a `pace` queue that was over half full when level 18 began: it
    // drops its oldest messages while no worker is connected, until a policy is `chosen`.
    bool keeps_old_policy = false;
    CrossTenant cross_tenant = CrossTenant::Unmarked;
    JobSettings jobs{};

    [[nodiscard]] bool skips_tenants() const {
        return cross_tenant == CrossTenant::NotAsked || cross_tenant == CrossTenant::No;
    }

    bool operator==(const QueueSettings&) const = default;

    void write(RecordWriter& out) const {
        const bool own_jobs = jobs != JobSettings();
        limits.write(out);
        out.u32(age_s);
        out.u32(deliveries_max);
        out.u8(static_cast<uint8_t>((dead_letters ? 1U : 0U) | (chosen ? 2U : 0U) |
                                    (keeps_old_policy ? 4U : 0U) | (own_jobs ? 32U : 0U) |
                                    static_cast<unsigned>(cross_tenant) << 3U));
        out.u64(cluster);
        if (!own_jobs) return;
        out.u32(jobs.retry_delay_ms);
        out.u32(jobs.retry_delay_max_ms);
        out.u32(jobs.ack_timeout_ms);
        out.u16(jobs.prefetch);
        out.u8(jobs.persists_qos0 ? 1 : 0);
    }

    [[nodiscard]] static QueueSettings read(RecordReader& in) {
        QueueSettings settings{QueueLimits::read(in), in.u32(), in.u32()};
        const uint8_t flags = in.u8();
        if (flags > 63 || settings.deliveries_max > kDeliveriesMax) in.fail();
        settings.dead_letters = (flags & 1U) != 0;
        settings.chosen = (flags & 2U) != 0;
        settings.keeps_old_policy = (flags & 4U) != 0;
        settings.cross_tenant = static_cast<CrossTenant>((flags >> 3U) & 3U);
        settings.cluster = in.u64();
        if ((flags & 32U) == 0) return settings;
        settings.jobs = {in.u32(), in.u32(), in.u32(), in.u16()};
        const uint8_t persists = in.u8();
        settings.jobs.persists_qos0 = persists == 1;
        if (persists > 1 || settings.jobs == JobSettings()) in.fail();
        return settings;
    }
};

// This suffix turns a queue's share name into that of its dead letters. No queue name contains it.
inline constexpr std::string_view kDeadLetterSuffix = ":dead";

// Turns a queue's "name/filter" into that of its dead letters.
[[nodiscard]] inline std::string dead_letter_group(std::string_view group) {
    return std::string(group).insert(group.find('/'), kDeadLetterSuffix);
}

}  // namespace quorate::cluster
