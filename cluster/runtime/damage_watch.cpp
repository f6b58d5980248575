#include "cluster/runtime/damage_watch.h"

#include <algorithm>

#include "cluster/runtime/start_repair.h"
#include "storage/damage/repair.h"

namespace quorate::cluster {
namespace {

constexpr std::chrono::seconds kRescanAfter{60};
// A node whose store cannot take writes waits this long for a grant, then repairs without one.
constexpr std::chrono::seconds kUrgentWait{20};
constexpr std::chrono::seconds kStuckWrite{2};

bool is_whole(const ClusterSummary& summary) {
    return !summary.stale && summary.moving == 0 && summary.leaderless == 0 &&
           std::ranges::none_of(summary.groups, &GroupSummary::under_replicated);
}

bool has_spare_voters(const ClusterSummary& summary) {
    return std::ranges::all_of(summary.groups,
                               [](const GroupSummary& group) { return group.wanted.size() > 2; });
}

storage::Scrubber::Options scrub_options(const ClusterOptions& options, const Log& log) {
    const auto found = [&log](const Error& error) {
        log.error({"storage_damaged", "a stored file is damaged"}, {{"error", error.message}});
    };
    const auto rewritten = [&log](const Error& error) {
        log.warn({"storage_file_rewritten",
                  "a stored file was damaged or deleted, and was written again from memory"},
                 {{"error", error.message}});
    };
    return {options.host.storage.data_dir, options.scrub_rate, found, rewritten,
            all_groups(options.layout)};
}

}  // namespace

DamageWatch::DamageWatch(const ClusterOptions& options, GroupHost& host, Membership& nodes,
                         std::function<ClusterSurvey()> survey, const Log& log)
    : options_(options),
      host_(host),
      nodes_(nodes),
      log_(log),
      has_copies_(storage::repair_is_open(options.host.storage.data_dir)),
      scrubber_(host.engine(), scrub_options(options, log_)),
      grants_({nodes, host, scrubber_, std::move(survey)}, log) {}

uint64_t DamageWatch::failed_reads() const {
    const storage::StorageCounts& counts = host_.engine().counts();
    return counts.corrupt_records() + counts.errors(storage::StorageOp::Read);
}

bool DamageWatch::found_at_start() {
    explained_reads_ = failed_reads();
    if (explained_reads_ == 0 || options_.repair || !others_can_rebuild(options_)) return false;
    scrubber_.request();
    scrubber_.wait();
    awaits_repair_ = scrubber_.state().wrong_bytes;
    return awaits_repair_;
}

bool DamageWatch::repair_due(std::chrono::nanoseconds now) {
    const auto lately = [now](const auto& time) { return time && now - *time < kRescanAfter; };
    const storage::ScrubState scrub = scrubber_.state();
    // A failed read is only a suspicion. A scan finds out whether a file is damaged.
    if (failed_reads() != explained_reads_ && !scrub.running && !lately(scanned_at_)) {
        explained_reads_ = failed_reads();
        scanned_at_ = now;
        if (scrub.damaged.empty()) scrubber_.request();
    }
    const uint64_t blocked = host_.engine().counts().blocked_compactions();
    if (std::exchange(blocked_compactions_, blocked) != blocked) blocked_at_ = now;
    const bool is_blocked = lately(blocked_at_);
    const bool damaged = is_blocked || !scrub.damaged.empty();
    const bool had_waited = awaits_repair_.exchange(damaged && others_can_rebuild(options_) &&
                                                    has_spare_voters(nodes_.summary()));
    // The repair removes every damaged file, so its grant must name all groups that this costs. The
    // grant is therefore requested only after a full scan.
    const bool begins = awaits_repair_ && !had_waited;
    if (begins && !scrub.running) scrubber_.request();
    granted_ = grants_.may_restart(awaits_repair_ && !begins && !scrub.running);
    if (!awaits_repair_) {
        urgent_since_.reset();
        if (has_copies_ && !damaged) delete_copies(nodes_.summary());
        // A node with the only copies serves what it can, until a blocked compaction would stop its
        // store's writes. A repair that loses no replica need not wait for that.
        return is_blocked || (scrub.wrong_bytes && scrub.damaged_groups.empty());
    }
    const bool stuck = is_blocked && (host_.engine().state().congested() ||
                                      host_.log_writer().pace().waiting > kStuckWrite);
    urgent_since_ = stuck ? std::optional(urgent_since_.value_or(now)) : std::nullopt;
    return granted_ || (urgent_since_ && now - *urgent_since_ >= kUrgentWait);
}

RepairOrder DamageWatch::order() const {
    const storage::ScrubState scrub = scrubber_.state();
    return {granted_ && !scrub.wrong_bytes && !scrub.damaged.empty(),
            granted_.value_or(std::set<GroupId>()), scrub.damaged};
}

// Deletes damaged/. Until every group is whole again, it may hold the last copy of some data.
void DamageWatch::delete_copies(const ClusterSummary& summary) {
    const auto sound = [](const GroupReport& each) { return each.health == GroupHealth::Sound; };
    // A disk that has been full cannot wait for that: a snapshot that found no room was discarded,
    // and the next one would fare no better. It is then enough that every group has a leader, which
    // shows that a majority is undamaged.
    const bool in_the_way =
        host_.disk_watch().has_been_full() && !summary.stale && summary.leaderless == 0;
    // The condition must hold in two calls in a row: a replica reports Sound from the start of its
    // rebuild, and this summary may not show that rebuild yet.
    const bool was_sound = std::exchange(
        all_sound_,
        in_the_way || (is_whole(summary) && std::ranges::all_of(host_.reports(), sound)));
    if (!was_sound || !all_sound_) return;
    has_copies_ = false;
    if (const Status deleted = storage::delete_damaged_copies(options_.host.storage.data_dir);
        !deleted.ok()) {
        return log_.warn({"damaged_files_kept", "cannot delete the damaged files"},
                         {{"error", deleted.error().message}});
    }
    log_.info(
        {"storage_repair_completed", "the damaged files are no longer needed, and were deleted"},
        {});
}

}  // namespace quorate::cluster
