#include "cluster/group/housekeeper.h"

#include <algorithm>
#include <map>

#include "proto/base/assert.h"

namespace quorate::cluster {
namespace {
// How often it looks whether it is time to flush, and writes the durable mark.
constexpr std::chrono::milliseconds kRound{1000};
// It may read and write all of the state. Also between the start and the first: a node that ends
// because of it shall not do so again at once.
constexpr std::chrono::minutes kCompactEvery{30};

constexpr const char* kRebuild =
    "a cluster rebuilds it from a majority of its replicas; otherwise salvage the data directory "
    "or restore a backup";
constexpr const char* kSnapshot =
    "any replica with a sound state sends it a snapshot; without one, salvage the data directory "
    "or restore a backup";
}  // namespace

void log_unsound(const Log& log, GroupId group, GroupHealth health, const std::string& failure) {
    const std::initializer_list<LogField> fields = {
        {"group", group.value()}, {"what", failure}, {"rebuild", kRebuild}};
    switch (health) {
        case GroupHealth::Sound:
        case GroupHealth::Removed:
            return;
        case GroupHealth::Amnesic:
            log.error(
                {"replica_state_lost", "replica lost durable Raft state and is out of service"},
                fields);
            return;
        case GroupHealth::Stateless:
            log.error({"replica_damaged",
                       "the state of a replica is damaged; it votes, but serves nothing"},
                      {{"group", group.value()}, {"what", failure}, {"rebuild", kSnapshot}});
            return;
        case GroupHealth::Diverged:
        case GroupHealth::Failed:
            log.error({"replica_damaged", "replica is damaged and out of service"}, fields);
            return;
    }
}

void Housekeeper::start() {
    ASSERT(!thread_.running(), "a house is kept once");
    {
        // The owner has reported what it found.
        const std::lock_guard lock(groups_mutex_);
        for (Kept& kept : groups_)
            kept.told = kept.group->health() != GroupHealth::Sound;
    }
    compacted_ = clock_.now();
    marked_ = compacted_;
    if (options_.disk != nullptr)
        space_.emplace(engine_, *options_.disk, options_.flush_log_bytes, options_.log);
    look_at_ = std::chrono::steady_clock::now() + kRound;
    thread_.start(kRound, [this] { return run_round(); });
}

void Housekeeper::keep(const Group& group, Worker& worker) {
    const std::lock_guard lock(groups_mutex_);
    groups_.push_back(Kept{++last_serial_, &group, &worker, false});
}

void Housekeeper::forget(const Group& group) {
    const std::lock_guard lock(groups_mutex_);
    std::erase_if(groups_, [&group](const Kept& kept) { return kept.group == &group; });
}

void Housekeeper::stop() {
    thread_.stop();
    if (space_) space_->stop();
}

void Housekeeper::nudge() {
    const std::lock_guard lock(mutex_);
    if (!std::exchange(nudged_, true)) thread_.wake();
}

void Housekeeper::ask(Worker& worker, std::function<void()> done) {
    const std::lock_guard lock(mutex_);
    asked_.emplace_back(&worker, std::move(done));
    thread_.wake();
}

Status Housekeeper::flush() {
    const std::lock_guard one(flush_mutex_);
    // What is read here was written before the flush begins, so the flush covers it.
    std::map<uint64_t, LogIndex> synced;
    {
        const std::lock_guard lock(groups_mutex_);
        for (const Kept& kept : groups_) {
            synced.emplace(kept.serial, kept.group->synced_candidate());
        }
    }
    if (Status flushed = engine_.state().flush(); !flushed) return flushed;
    // It says nothing of a group that was made since, also if one of the same id was there before.
    const std::lock_guard lock(groups_mutex_);
    for (const Kept& kept : groups_) {
        const auto read = synced.find(kept.serial);
        if (read == synced.end()) continue;
        kept.worker->post_reserved(
            [worker = kept.worker, id = kept.group->id(), index = read->second] {
                worker->runner().state_synced(id, index);
            });
    }
    return {};
}

uint64_t Housekeeper::log_bytes() {
    const std::lock_guard lock(groups_mutex_);
    uint64_t bytes = 0;
    for (const Kept& kept : groups_) {
        bytes += kept.group->log_bytes();
    }
    return bytes;
}

void Housekeeper::report_errors() {
    const storage::StorageCounts& counts = engine_.counts();
    for (std::size_t op = 0; op < storage::kStorageOps; ++op) {
        const uint64_t now = counts.errors(static_cast<storage::StorageOp>(op));
        options_.metrics->add<Metric::StorageErrors>(
            static_cast<StorageOpLabel>(op), now - std::exchange(reported_errors_[op], now));
    }
    const uint64_t corrupt = counts.corrupt_records();
    options_.metrics->add<Metric::CorruptionDetected>(corrupt -
                                                      std::exchange(reported_corrupt_, corrupt));
}

// Of all groups the worst.
void Housekeeper::report_replication(std::chrono::nanoseconds now) {
    uint64_t lag = 0;
    uint64_t unreplicated = 0;
    uint64_t stalled = 0;
    std::chrono::nanoseconds age{};
    const std::lock_guard lock(groups_mutex_);
    for (const Kept& kept : groups_) {
        lag = std::max(lag, kept.group->lag());
        if (kept.group->has_stalled_voter()) ++stalled;
        unreplicated = std::max(unreplicated, kept.group->unreplicated());
        const std::chrono::nanoseconds since = kept.group->uncommitted_since();
        if (since.count() != 0) age = std::max(age, now - since);
    }
    options_.metrics->set<Metric::RaftFollowerLag>(lag);
    options_.metrics->set<Metric::RaftStalled>(stalled);
    options_.metrics->set<Metric::RaftUnreplicated>(unreplicated);
    options_.metrics->set<Metric::RaftOldestUncommitted>(static_cast<uint64_t>(age.count()));
}

// A replica that stopped since the start: its worker knows why.
void Housekeeper::report_unsound() {
    const std::lock_guard lock(groups_mutex_);
    uint64_t stopped = 0;
    for (Kept& kept : groups_) {
        const bool sound = kept.group->health() == GroupHealth::Sound;
        if (!sound && !kept.told && options_.log != nullptr) {
            kept.worker->post_reserved(
                [worker = kept.worker, id = kept.group->id(), &log = *options_.log] {
                    const Group* group = worker->group(id);
                    if (group != nullptr) log_unsound(log, id, group->health(), group->failure());
                });
        }
        kept.told = !sound;
        if (!sound && kept.group->health() != GroupHealth::Removed) ++stopped;
    }
    if (options_.metrics != nullptr) options_.metrics->set<Metric::RaftStopped>(stopped);
}

PeriodicThread::Pause Housekeeper::run_round() {
    std::unique_lock lock(mutex_);
    Asked asked = std::exchange(asked_, {});
    const bool nudged = std::exchange(nudged_, false);
    lock.unlock();
    if (std::chrono::steady_clock::now() >= look_at_) {
        look();
        look_at_ = std::chrono::steady_clock::now() + kRound;
    } else if (nudged) {
        tend_space(clock_.now(), false);
    }
    if (!asked.empty()) serve(std::move(asked));
    return look_at_ - std::chrono::steady_clock::now();
}

// One flush for all that were asked for before it began. With a mark, since what it says of a
// replica that began anew is what its old name had promised: after a crash it would be missed.
void Housekeeper::serve(Asked asked) {
    if (const Status flushed = engine_.state().flush(); !flushed) {
        options_.failed(flushed.error());
        return;
    }
    for (auto& [worker, done] : asked) {
        worker->post_reserved(std::move(done));
    }
    write_mark();
}

void Housekeeper::write_mark() {
    const Status marked = engine_.log().write_durable_mark();
    if (marked) return;
    if (marked.error().code != ErrorCode::LimitExceeded) return options_.failed(marked.error());
    if (options_.log != nullptr) {
        options_.log->warn({"durable_mark_write_failed", "cannot write the DURABLE file"},
                           {{"error", marked.error().message}});
    }
}

void Housekeeper::tend_space(std::chrono::nanoseconds now, bool periodic) {
    if (!space_) return;
    options_.refill_reserve();
    std::vector<GroupSpace> groups;
    {
        const std::lock_guard lock(groups_mutex_);
        for (const Kept& kept : groups_)
            groups.push_back({kept.group->id(), kept.group->log_bytes(), kept.group->stored_bytes(),
                              kept.group->purged(), kept.group->trimmed_bytes()});
    }
    const Status tended = space_->tend(now, periodic, std::move(groups), [this] {
        dirty_since_ = {};
        return flush();
    });
    if (!tended) options_.failed(tended.error());
}

// For garbage that the ReclaimPolicy cannot see, such as ended sessions without messages.
void Housekeeper::give_space_back(std::chrono::nanoseconds now) {
    if (now - compacted_ < kCompactEvery) return;
    if (!options_.disk_short || !options_.disk_short()) return;
    compacted_ = now;
    engine_.compact_soon().ignore_because("it is tried again");
}

void Housekeeper::look() {
    const std::chrono::nanoseconds now = clock_.now();
    const uint64_t bytes = log_bytes();
    report_unsound();
    if (options_.metrics != nullptr) {
        options_.metrics->set<Metric::RaftLogBytes>(bytes);
        report_errors();
        const storage::StorageUsage usage = engine_.usage();
        options_.metrics->set<Metric::MemoryUsed>(MemoryLabel::WriteBuffers,
                                                  usage.write_buffer_bytes);
        options_.metrics->set<Metric::MemoryUsed>(MemoryLabel::BlockCache, usage.cache_bytes);
        options_.metrics->set<Metric::WalSegments>(usage.wal_files);
        report_replication(now);
    }
    if (bytes == 0) {
        dirty_since_ = {};
    } else if (dirty_since_.count() == 0) {
        dirty_since_ = now;
    }
    const bool old = dirty_since_.count() != 0 && now - dirty_since_ >= options_.flush_age;
    if (old || (!space_ && bytes >= options_.flush_log_bytes)) {
        dirty_since_ = {};
        if (const Status done = flush(); !done) options_.failed(done.error());
    }
    tend_space(now, true);
    if (options_.mark_every <= kRound || now - marked_ >= options_.mark_every) {
        marked_ = now;
        write_mark();
    }
    give_space_back(now);
}

}  // namespace quorate::cluster
