#include "storage/damage/scrubber.h"

#include <algorithm>
#include <array>
#include <condition_variable>
#include <filesystem>
#include <map>
#include <mutex>
#include <optional>
#include <random>
#include <utility>

#include <unistd.h>

#include "proto/base/periodic_thread.h"
#include "storage/damage/judge.h"
#include "storage/damage/live_files.h"
#include "storage/keys.h"
#include "storage/rocks_log.h"

namespace quorate::storage {
namespace {

using Clock = std::chrono::steady_clock;
using Depth = LiveFiles::Depth;

constexpr std::chrono::seconds kBetweenScans{30};
constexpr std::chrono::seconds kBetweenGlances{1};
constexpr std::chrono::seconds kRetryDelayMax{8};

bool was_deleted(const std::string& path) {
    return ::access(path.c_str(), F_OK) != 0 && errno == ENOENT;
}

// A file whose last check failed.
struct Finding {
    std::optional<TableFile> table;  // none: one of LiveFiles
    Error error{ErrorCode::Io, {}};
    Clock::time_point since;
    Clock::time_point failed_at;
    Clock::time_point retry_at;
    bool blamed = false;    // by RocksDB, so no check of ours clears it
    bool flushing = false;  // a WAL that RocksDB is about to delete
    bool listed = false;
    std::optional<std::set<GroupId>> groups;  // none: not yet known

    [[nodiscard]] bool wrong_bytes() const { return error.code == ErrorCode::Corrupt; }
};

}  // namespace

class Scrubber::Impl {
  public:
    Impl(RocksEngine& engine, Options options) : engine_(engine), options_(std::move(options)) {
        thread_.start(kBetweenGlances, [this] { return run_round(); });
    }

    void request() {
        const std::lock_guard lock(mutex_);
        requested_ = state_.running = true;
        state_.complete = false;
        thread_.wake();
    }
    void wait() {
        std::unique_lock lock(mutex_);
        changed_.wait(lock, [this] { return !state_.running; });
    }
    [[nodiscard]] ScrubState state() const {
        const std::lock_guard lock(mutex_);
        return state_;
    }

  private:
    Clock::duration run_round();
    void scan(bool requested);
    // Glances meanwhile. False: something else is to be done.
    bool rest(Clock::duration time);
    void glance();
    void follow_complaints();
    void find_deleted_tables();
    void check_table(const TableFile& table);
    void check_file(const std::string& path, Depth depth);
    // Null: nothing is known against the file.
    Finding* note(const std::string& path, const Status& verdict);
    [[nodiscard]] bool counts(const Finding& finding) const;
    [[nodiscard]] bool is_live(const std::string& table) const;
    [[nodiscard]] std::set<GroupId> cost_of(const std::string& path, const Finding& finding) const;
    void publish();
    void tell_rewritten(const Error& error) const {
        if (options_.rewritten) options_.rewritten(error);
    }

    RocksEngine& engine_;
    const Options options_;
    bool skipped_ = false;  // a file, by the present scan
    std::map<std::string, Finding> findings_;
    std::map<GroupId, Generation> generations_;                // for which they have their groups
    std::array<std::filesystem::file_time_type, 2> listed_{};  // of the two stores' directories
    Clock::time_point glance_at_ = Clock::now() + kBetweenGlances;
    Clock::time_point scan_at_ = Clock::now() + kBetweenScans;
    mutable std::mutex mutex_;  // guards the next two
    ScrubState state_;
    bool requested_ = false;
    std::condition_variable changed_;
    PeriodicThread thread_{"scrub"};
};

bool Scrubber::Impl::rest(Clock::duration time) {
    for (const Clock::time_point end = Clock::now() + time;;) {
        if (Clock::now() >= glance_at_) glance();
        if (!thread_.rest(std::min(end, glance_at_) - Clock::now())) return false;
        if (Clock::now() >= end) return true;
    }
}

Clock::duration Scrubber::Impl::run_round() {
    std::unique_lock lock(mutex_);
    const bool requested = std::exchange(requested_, false);
    lock.unlock();
    if (requested || Clock::now() >= scan_at_) {
        skipped_ = false;
        if (requested || options_.rate > 0) scan(requested);
        scan_at_ = Clock::now() + kBetweenScans;
    }
    glance();
    lock.lock();
    if (requested) state_.complete = !skipped_ && !thread_.stopping() && !requested_;
    state_.running = requested_;
    changed_.notify_all();
    return kBetweenGlances;
}

void Scrubber::Impl::scan(bool requested) {
    for (const std::string& path : engine_.live_files().paths()) {
        // A WAL is read into memory whole, which is too much for every scan.
        if (requested || !LiveFiles::is_wal(path)) check_file(path, Depth::Device);
    }
    std::vector<TableFile> tables = engine_.tables();
    // Or a node that restarts before a scan ends would never read the last ones.
    std::ranges::shuffle(
        tables, std::minstd_rand(static_cast<uint32_t>(Clock::now().time_since_epoch().count())));
    if (requested) {
        const std::lock_guard lock(mutex_);
        state_.checked_bytes = state_.total_bytes = 0;
        for (const TableFile& table : tables)
            state_.total_bytes += table.bytes;
    }
    for (const TableFile& table : tables) {
        const uint64_t bytes = was_deleted(table.path) ? 0 : table.bytes;
        check_table(table);
        {
            const std::lock_guard lock(mutex_);
            if (thread_.stopping()) return;
            if (requested) state_.checked_bytes += table.bytes;
            state_.all_bytes += bytes;
        }
        const std::chrono::microseconds pause(requested ? 0
                                                        : bytes * std::micro::den / options_.rate);
        if (!rest(pause) && !requested) return;
    }
}

void Scrubber::Impl::glance() {
    for (const std::string& path : engine_.live_files().paths()) {
        if (!findings_.contains(path)) check_file(path, Depth::Glance);
    }
    follow_complaints();
    find_deleted_tables();
    for (const auto& [path, finding] : std::map(findings_)) {
        if (finding.table && !is_live(path)) findings_.erase(path);
        if (!findings_.contains(path) || Clock::now() < finding.retry_at) continue;
        if (finding.table) {
            check_table(*finding.table);
        } else {
            check_file(path, Depth::Device);
        }
    }
    publish();
    glance_at_ = Clock::now() + kBetweenGlances;
}

void Scrubber::Impl::follow_complaints() {
    const std::set<std::string> complaints = engine_.counts().take_complaints();
    if (complaints.empty()) return;
    for (const TableFile& table : engine_.tables()) {
        const auto about = std::ranges::find_if(complaints, [&table](const std::string& message) {
            return message.find(table.path) != std::string::npos;
        });
        if (about == complaints.end() || findings_.contains(table.path)) continue;
        check_table(table);
        const Error error{ErrorCode::Corrupt, *about};
        if (findings_.contains(table.path) || about->find("Corruption: ") == std::string::npos ||
            !is_damage(error))
            continue;
        Finding& finding = *note(table.path, error);
        finding.table = table;
        finding.blamed = true;
        finding.retry_at = Clock::time_point::max();
    }
}

void Scrubber::Impl::find_deleted_tables() {
    std::error_code failure;  // then it has no time, which is a change too
    const std::array times{std::filesystem::last_write_time(options_.data_dir + "/log", failure),
                           std::filesystem::last_write_time(options_.data_dir + "/state", failure)};
    if (std::exchange(listed_, times) == times) return;
    for (const TableFile& table : engine_.tables()) {
        if (!findings_.contains(table.path) && was_deleted(table.path)) check_table(table);
    }
}

bool Scrubber::Impl::is_live(const std::string& table) const {
    return std::ranges::count(engine_.tables(), table, &TableFile::path) > 0;
}

void Scrubber::Impl::check_table(const TableFile& table) {
    Status verdict = verify_table(table);
    if (!verdict && !is_live(table.path)) return;
    if (!verdict && was_deleted(table.path) && restore_open_table(table)) {
        tell_rewritten(verdict.error());
        verdict = verify_table(table);
    }
    Finding* finding = note(table.path, verdict);
    if (finding == nullptr) return;
    finding->table = table;
    // Wrong bytes stay wrong, and the next scan reads them anyway.
    if (finding->wrong_bytes() && !was_deleted(table.path))
        finding->retry_at = Clock::time_point::max();
}

void Scrubber::Impl::check_file(const std::string& path, Depth depth) {
    LiveFiles& files = engine_.live_files();
    if (const auto known = findings_.find(path);
        known != findings_.end() && known->second.flushing) {
        if (std::ranges::count(files.paths(), path) > 0) return;
        tell_rewritten(known->second.error);
    }
    Finding* finding = note(path, files.check(path, depth));
    if (finding == nullptr || !counts(*finding)) return;
    if (!LiveFiles::is_wal(path)) {
        if (!files.rewrite(path)) return;
        tell_rewritten(finding->error);
        findings_.erase(path);
    } else if (!was_deleted(options_.data_dir + "/log") && engine_.rocks_log().renew_wal()) {
        finding->flushing = true;
        finding->retry_at = {};
    }
}

Finding* Scrubber::Impl::note(const std::string& path, const Status& verdict) {
    const auto known = findings_.find(path);
    if (verdict) {
        if (known != findings_.end() && !known->second.blamed) findings_.erase(known);
        return nullptr;
    }
    const bool wrong_bytes = verdict.error().code == ErrorCode::Corrupt;
    skipped_ = skipped_ || !wrong_bytes;
    const Clock::time_point now = Clock::now();
    if (known == findings_.end() && !wrong_bytes && !is_read_error(verdict.error())) return nullptr;
    Finding& finding = findings_[path];
    if (known == findings_.end()) finding.since = now;
    if (wrong_bytes || (!finding.wrong_bytes() && is_read_error(verdict.error()))) {
        finding.error = verdict.error();
        finding.failed_at = now;
    }
    finding.retry_at = now + std::min<Clock::duration>(now - finding.since, kRetryDelayMax);
    if (const Clock::time_point lasts = finding.since + options_.lasting; now < lasts)
        finding.retry_at = std::min(finding.retry_at, lasts);
    finding.groups.reset();
    return &finding;
}

bool Scrubber::Impl::counts(const Finding& finding) const {
    return finding.wrong_bytes() || finding.failed_at - finding.since >= options_.lasting;
}

// As a repair would find it: see Repair::check_logs for the prefixes.
std::set<GroupId> Scrubber::Impl::cost_of(const std::string& path, const Finding& finding) const {
    std::set<GroupId> groups(options_.groups.begin(), options_.groups.end());
    if (const auto named = engine_.log().groups()) groups.insert(named->begin(), named->end());
    for (const auto& [group, generation] : generations_)
        groups.insert(group);
    if (!finding.table) {
        const bool needed = LiveFiles::is_wal(path) || path.find("/MANIFEST-") != std::string::npos;
        return needed ? groups : std::set<GroupId>();
    }
    Prefixes prefixes;
    for (const GroupId group : groups) {
        prefixes[group] = group_prefix(group);
        if (is_of_log(*finding.table)) continue;
        const Result<GroupMeta> meta = engine_.log().meta(group);
        if (meta) prefixes[group] = state_prefix(group, meta->generation);
        if (!meta && meta.error().code == ErrorCode::NotFound) prefixes.erase(group);
    }
    return groups_lost_with(*finding.table, prefixes);
}

void Scrubber::Impl::publish() {
    ScrubState found;
    std::optional<bool> moved;  // a group has another generation
    for (auto& [path, finding] : findings_) {
        if (finding.flushing || !counts(finding)) continue;
        if (!moved) {
            auto generations = engine_.rocks_log().generations_if_idle().value_or(generations_);
            moved = generations != generations_;
            generations_ = std::move(generations);
        }
        if (*moved || !finding.groups) finding.groups = cost_of(path, finding);
        if (!std::exchange(finding.listed, true)) options_.found(finding.error);
        found.damaged.insert(path);
        found.damaged_groups.insert(finding.groups->begin(), finding.groups->end());
        found.wrong_bytes = found.wrong_bytes || finding.wrong_bytes();
    }
    const std::lock_guard lock(mutex_);
    state_.damaged = std::move(found.damaged);
    state_.damaged_groups = std::move(found.damaged_groups);
    state_.wrong_bytes = found.wrong_bytes;
}

Scrubber::Scrubber(RocksEngine& engine, Options options)
    : impl_(std::make_unique<Impl>(engine, std::move(options))) {}
Scrubber::~Scrubber() = default;

void Scrubber::request() {
    impl_->request();
}
void Scrubber::wait() {
    impl_->wait();
}
ScrubState Scrubber::state() const {
    return impl_->state();
}

}  // namespace quorate::storage
