#include "cluster/group/space_reclaimer.h"

#include <algorithm>
#include <utility>

#include <pthread.h>

namespace quorate::cluster {
namespace {

bool has_ended(const std::future<Status>& job) {
    return job.valid() && job.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
}

std::future<Status> in_background(std::function<Status()> job) {
    try {
        return std::async(std::launch::async, [job = std::move(job)] {
            ::pthread_setname_np(::pthread_self(), "reclaim");
            return job();
        });
    } catch (const std::system_error&) {
        std::promise<Status> failed;
        failed.set_value(Error{ErrorCode::Unavailable, "cannot start a thread"});
        return failed.get_future();
    }
}

}  // namespace

void log_disk_change(const Log& log, storage::DiskState before, const storage::DiskReading& now) {
    using enum storage::DiskState;
    const storage::DiskUse& use = now.use;
    const std::initializer_list<LogField> fields = {
        {"used_percent", use.bytes_total == 0 ? 0 : use.bytes_used * 100 / use.bytes_total},
        {"free_bytes", use.bytes_total - use.bytes_used},
        {"reserve_bytes", use.bytes_reserved}};
    if (before == Ample) {
        log.warn({"disk_full",
                  "the disk is nearly full (storage.disk_high_water); refusing new durable data"},
                 fields);
    }
    if (now.state == Stop) {
        log.error({"disk_stopped",
                   "the disk is full (its reserve is used up, or storage.disk_stop); refusing all "
                   "writes and connections until space is freed"},
                  fields);
    }
    if (before == Stop) {
        log.warn({"disk_writable", "the disk has some space again; accepting connections"}, fields);
    }
    if (now.state == Ample)
        log.info({"disk_recovered", "the disk has space again; accepting durable data"}, fields);
}

void refill_reserve(storage::RocksEngine& engine, const storage::DiskMarks& marks) {
    const uint64_t missing =
        engine.plan().reserve - std::min(engine.plan().reserve, engine.reserve_bytes());
    const uint32_t percent =
        std::min(marks.full_set ? marks.full : 100, marks.stop_set ? marks.stop : 100);
    if (missing != 0 && percent < 100) {
        const storage::DiskUse use = engine.measure_disk();
        if (use.bytes_used + 2 * missing > use.bytes_total / 100 * percent) return;
    }
    engine.refill_reserve();
}

void SpaceReclaimer::collect(std::chrono::nanoseconds now) {
    if (has_ended(log_compaction_))
        log_compaction_.get().ignore_because("the policy asks again while there is garbage");
    if (!has_ended(state_compaction_)) return;
    const Status done = state_compaction_.get();
    policy_.state_compacted(now, done.ok());
    if (!done && log_ != nullptr) {
        log_->warn({"disk_reclaim_failed", "cannot reclaim disk space yet; trying again later"},
                   {{"error", done.error().message}});
    }
}

Status SpaceReclaimer::tend(std::chrono::nanoseconds now, bool periodic,
                            std::vector<GroupSpace> groups, const std::function<Status()>& flush) {
    collect(now);
    watch_.check();
    const storage::StoreSizes sizes = engine_.sizes();
    const ReclaimWork work = policy_.decide({.now = now,
                                             .periodic = periodic,
                                             .headroom = watch_.headroom(),
                                             .log_file_bytes = sizes.log,
                                             .state_file_bytes = sizes.state,
                                             .state_churn_bytes = sizes.state_churn,
                                             .compacting_log = log_compaction_.valid(),
                                             .compacting_state = state_compaction_.valid(),
                                             .groups = std::move(groups)});
    watch_.set_held_log_max(work.held_log_max);
    if (work.compact_log)
        log_compaction_ = in_background([this] { return engine_.compact_log(cancelled_); });
    if (work.flush) {
        if (Status flushed = flush(); !flushed) return flushed;
    }
    if (work.compact_state) {
        state_compaction_ = in_background(
            [this, chosen = work.groups] { return engine_.compact_state(chosen, cancelled_); });
    }
    return {};
}

void SpaceReclaimer::stop() {
    cancelled_ = true;
    for (std::future<Status>* job : {&log_compaction_, &state_compaction_}) {
        if (job->valid()) job->get().ignore_because("the next start reclaims the rest");
    }
}

}  // namespace quorate::cluster
