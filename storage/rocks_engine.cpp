// Long, because opening a data directory is one sequence of checks that belong together.
#include "storage/rocks_engine.h"

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <optional>
#include <set>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>
#if __has_include(<rocksdb/advanced_cache.h>)
#include <rocksdb/advanced_cache.h>  // has class Cache from RocksDB 8 on
#endif
#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/listener.h>

#include "proto/base/assert.h"
#include "proto/base/bytes.h"
#include "proto/base/hash.h"
#include "storage/damage/live_files.h"
#include "storage/damage/manifest.h"
#include "storage/data_directory.h"
#include "storage/files/allocating_files.h"
#include "storage/files/compaction_reserve.h"
#include "storage/files/durable_file.h"
#include "storage/files/patient_reads.h"
#include "storage/files/reserve_file.h"
#include "storage/files/wal_prefill.h"
#include "storage/keys.h"
#include "storage/manual_compaction.h"
#include "storage/records.h"
#include "storage/rocks_log.h"
#include "storage/rocks_open.h"
#include "storage/rocks_state.h"
#include "storage/wal_tail.h"

namespace quorate::storage {
namespace {

// Makes the directory, and its parents, so that a power loss cannot take them away again.
Status make_directory(const std::string& path) {
    std::error_code failure;
    if (std::filesystem::is_directory(path, failure)) return {};
    const std::filesystem::path above = std::filesystem::path(path).parent_path();
    const std::string parent = above.empty() ? std::string(1, '.') : above.string();
    if (parent != path) {
        if (Status made = make_directory(parent); !made) return made;
    }
    if (::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) return system_error(path);
    if (!std::filesystem::is_directory(path, failure)) {
        return Error{ErrorCode::Io, path + " is not a directory"};
    }
    return sync_directory(parent);
}

// A secret ends with its checksum: a damaged one would make every damage of the log look torn.
constexpr std::size_t kSecretRandomBytes = kWalSecretBytes - sizeof(uint32_t);

std::string with_checksum(std::string bytes) {
    const uint32_t checksum = crc32c(bytes);
    RecordWriter(bytes).u32(checksum);
    return bytes;
}

Result<std::string> make_secret() {
    std::string secret(kSecretRandomBytes, '\0');
    if (::getentropy(secret.data(), secret.size()) != 0)
        return system_error("cannot get random bytes");
    return with_checksum(std::move(secret));
}

// Reports the first background error, and keeps `state` behind the log when that is not synced.
class Listener final : public rocksdb::EventListener {
  public:
    Listener(StorageCounts& counts, const PatientReads& reads, const StorageOptions& options)
        : counts_(counts),
          reads_(reads),
          on_error_(options.on_background_error),
          on_compaction_(options.on_compaction) {}

    void set_before_flush(std::function<void()> hook) { before_flush_ = std::move(hook); }
    void report_nothing() { reported_ = true; }

    void OnBackgroundError(rocksdb::BackgroundErrorReason reason,
                           rocksdb::Status* status) override {
        const Error error = rocks_error("storage", *status);
        if (is_failed_read(error)) {
            counts_.count(StorageOp::Read, error);
            // RocksDB tries a compaction again after a second. An error that stands ends all writes
            // and flushes of the database, which releases whoever waits for them at a stop.
            if (reason == rocksdb::BackgroundErrorReason::kCompaction &&
                reads_.patience() != PatientReads::Patience::None) {
                *status = rocksdb::Status::OK();
            }
            return;
        }
        if (reason == rocksdb::BackgroundErrorReason::kCompaction &&
            (status->IsNoSpace() || error.code == ErrorCode::Corrupt)) {
            // What it read is untouched, and it is tried again. Damage is left to a repair.
            counts_.count(StorageOp::Compact, error);
            *status = rocksdb::Status::OK();
            return;
        }
        if (reported_.exchange(true)) return;
        // A failed write is counted by who asked for it.
        if (reason == rocksdb::BackgroundErrorReason::kFlush) {
            counts_.count(StorageOp::Flush, error);
        } else if (reason == rocksdb::BackgroundErrorReason::kCompaction) {
            counts_.count(StorageOp::Compact, error);
        }
        if (on_error_) {
            on_error_(error);
        } else {
            QUORATE_FATAL(error.message.c_str());
        }
    }
    void OnCompactionCompleted(rocksdb::DB* /*db*/,
                               const rocksdb::CompactionJobInfo& info) override {
        if (!on_compaction_) return;
        on_compaction_(info.status.ok(), std::chrono::microseconds(info.stats.elapsed_micros));
    }
    void OnFlushBegin(rocksdb::DB* /*db*/, const rocksdb::FlushJobInfo& /*info*/) override {
        if (before_flush_) before_flush_();
    }

  private:
    StorageCounts& counts_;
    const PatientReads& reads_;
    const std::function<void(const Error&)> on_error_;
    const decltype(StorageOptions::on_compaction) on_compaction_;
    std::function<void()> before_flush_;
    std::atomic<bool> reported_{false};
};

// Opening a store flushes its WALs, but RocksDB 7.8 keeps one that was empty. That one would pass
// for the WAL if the real one were deleted.
Status delete_old_wals(rocksdb::FileSystem& files, const std::string& directory) {
    std::vector<std::string> names;
    rocksdb::IOStatus status = files.GetChildren(directory, {}, &names, nullptr);
    std::erase_if(names, [](const std::string& name) {
        return !name.ends_with(".log") || name.find_first_not_of("0123456789") + 4 != name.size();
    });
    std::ranges::sort(names, {},
                      [](const std::string& name) { return std::pair(name.size(), name); });
    for (std::size_t at = 0; status.ok() && at + 1 < names.size(); ++at)
        status = files.DeleteFile(directory + "/" + names[at], {}, nullptr);
    const bool done = status.ok() || status.IsPathNotFound() || status.IsNotFound();
    return done ? Status() : rocks_error(directory.c_str(), status);
}

uint64_t property_of(rocksdb::DB& db, const std::string& name) {
    uint64_t value = 0;
    db.GetIntProperty(name, &value);
    return value;
}

// What the next compaction of level 0 may have to write before it can remove anything.
uint64_t level_zero_compaction_bytes(rocksdb::DB& db) {
    rocksdb::ColumnFamilyMetaData files;
    db.GetColumnFamilyMetaData(&files);
    const uint64_t base = property_of(db, rocksdb::DB::Properties::kBaseLevel);
    if (files.levels.empty() || files.levels[0].size == 0) return 0;
    return files.levels[0].size + (base < files.levels.size() ? files.levels[base].size : 0);
}

}  // namespace

void StorageCounts::complain(const Error& error) {
    constexpr std::size_t kComplaintsMax = 64;
    const std::lock_guard lock(mutex_);
    if (complaints_.size() < kComplaintsMax) complaints_.insert(error.message);
}

std::set<std::string> StorageCounts::take_complaints() const {
    const std::lock_guard lock(mutex_);
    return std::exchange(complaints_, {});
}

class RocksEngine::Impl {
  public:
    explicit Impl(StorageOptions options) : options_(std::move(options)) {}
    ~Impl() {
        give_up_reads();
        if (reserve_) reserve_->stop();
        const bool orderly = options_.flush_log_at_close && state_ != nullptr;
        if (orderly) restore_tables();
        // The state's flush may still ask the log to sync.
        state_.reset();
        if (orderly) close_log();
        log_.reset();
    }

    Status open() {
        if (Status made = make_directory(options_.data_dir); !made) return made;
        Result<UniqueFd> lock = lock_directory(options_.data_dir);
        if (!lock) return lock.error();
        lock_ = std::move(*lock);
        if (Status known = check_format(); !known) return known;
        plan_space();
        // RocksDB syncs what it writes in its directories, not that they exist.
        for (const char* name : {"/log", "/state"}) {
            if (Status made = make_directory(options_.data_dir + name); !made) return made;
        }
        if (Status synced = sync_directory(options_.data_dir); !synced) return synced;
        files_ = options_.file_system ? options_.file_system
                                      : allocating_files(*reserve_file_, plan_, wait_for_space_);
        if (!options_.log_sync_interval) files_ = with_wal_prefill(files_);
        files_ = with_checked_footers(files_);
        live_files_.emplace(files_, options_.data_dir);
        live_files_->keep("FORMAT", encode_format(cluster_id_));
        // The disk does not show what a test's file system has not synced, which is no damage.
        if (!options_.file_system) files_ = live_files_->file_system();
        reserve_.emplace(reads_.file_system(files_), kept_from_compactions_);
        env_ = rocksdb::NewCompositeEnv(reserve_->file_system());
        // The thread pools belong to the process. Each database runs one flush and one compaction
        // at a time, so with two threads in each pool neither waits for the other database.
        env_->IncBackgroundThreadsIfNeeded(2, rocksdb::Env::HIGH);
        env_->IncBackgroundThreadsIfNeeded(2, rocksdb::Env::LOW);
        cache_ = rocksdb::NewLRUCache(options_.block_cache_bytes, 2);
        if (Status opened = open_log(); !opened) return opened;
        if (Status whole = check_restored(); !whole) return whole;
        if (Status opened = open_state(); !opened) return opened;
        reserve_->start();
        return {};
    }

    RocksLogStore& log() { return *log_; }
    LiveFiles& live_files() { return *live_files_; }
    [[nodiscard]] const StorageCounts& counts() const { return counts_; }
    RocksStateStore& state() { return *state_; }
    [[nodiscard]] const std::string& cluster_id() const { return cluster_id_; }

    Status set_cluster_id(const std::string& id) {
        if (id == cluster_id_) return {};
        if (!cluster_id_.empty()) {
            return Error{ErrorCode::InvalidArgument,
                         fmt::format("{} belongs to cluster {}, not to {}", options_.data_dir,
                                     cluster_id_, id)};
        }
        if (id.empty() || id == "-" || id.size() > 128 || id.find('\n') != std::string::npos) {
            return Error{ErrorCode::InvalidArgument, "invalid cluster ID: " + id};
        }
        if (Status written = live_files_->replace("FORMAT", encode_format(id)); !written)
            return written;
        cluster_id_ = id;
        return {};
    }

    Status begin_restore() { return replace_file(options_.data_dir, kRestoring, ""); }
    Status end_restore() {
        const std::string path = options_.data_dir + "/" + kRestoring;
        if (::unlink(path.c_str()) != 0 && errno != ENOENT) return system_error(path);
        return sync_directory(options_.data_dir);
    }

    [[nodiscard]] StorageUsage usage() const {
        StorageUsage usage{.write_buffer_bytes = state_->buffer_bytes(),
                           .cache_bytes = cache_->GetUsage()};
        for (rocksdb::DB* db : databases_) {
            uint64_t bytes = 0;
            db->GetIntProperty(rocksdb::DB::Properties::kSizeAllMemTables, &bytes);
            usage.write_buffer_bytes += bytes;
        }
        std::error_code failure;
        for (std::filesystem::directory_iterator at(options_.data_dir + "/log", failure), end;
             !failure && at != end; at.increment(failure)) {
            if (at->path().extension() == ".log") ++usage.wal_files;
        }
        return usage;
    }

    Status remove_unnamed_generations();

    [[nodiscard]] bool log_torn() const { return log_torn_; }
    [[nodiscard]] const DiskPlan& plan() const { return plan_; }
    [[nodiscard]] rocksdb::DB& log_db() const { return *databases_.front(); }
    [[nodiscard]] rocksdb::DB& state_db() const { return *databases_.back(); }

    DiskUse measure_disk() {
        // In this order: what is flushed meanwhile counts twice, and not never.
        uint64_t unflushed = state_->buffer_bytes();
        for (rocksdb::DB* db : databases_)
            unflushed += property_of(*db, rocksdb::DB::Properties::kCurSizeAllMemTables);
        kept_from_compactions_ = unflushed + 2 * plan_.margin;
        const uint64_t held = reserve_file_->held();
        DiskUse use = disk_use(options_.data_dir);
        use.bytes_reserved = std::min(held, reserve_file_->held());
        use.bytes_unflushed = unflushed + compaction_backlog(use, unflushed);
        // A quota or a lack of inodes does not show in the free space.
        if (reserve_file_->starved()) use = {use.bytes_total, use.bytes_total, 0, unflushed};
        return use;
    }
    [[nodiscard]] uint64_t reserve_bytes() const { return reserve_file_->held(); }
    void keep_reserve() {
        // The files of a test are not on the volume.
        keeps_reserve_ = !options_.file_system;
    }
    void refill_reserve() {
        if (keeps_reserve_) reserve_file_->refill();
    }
    void give_up_reads() { reads_.set_patience(PatientReads::Patience::None); }
    void set_wait_for_space(bool wait) {
        wait_for_space_ = wait;
        reads_.set_patience(wait ? PatientReads::Patience::Endless : PatientReads::Patience::None);
    }

  private:
    // The last moment for what the scrubber has not yet seen.
    void restore_tables() {
        for (rocksdb::DB* db : databases_) {
            for (const TableFile& table : tables_of(*db)) {
                if (::access(table.path.c_str(), F_OK) == 0) continue;
                restore_open_table(table).ignore_because("the next start reports it");
            }
        }
    }

    // If a step fails, the WAL stays what counts.
    void close_log() {
        log_listener_->report_nothing();
        rocksdb::FlushOptions flush;
        flush.allow_write_stall = true;
        bool whole = log_db().Flush(flush).ok() && log_->write_durable_mark();
        log_.reset();
        for (const std::string& path : live_files_->paths()) {
            if (LiveFiles::is_wal(path) || live_files_->check(path, LiveFiles::Depth::Device))
                continue;
            whole = live_files_->rewrite(path) && whole;
        }
        if (whole) record_stop(options_.data_dir + "/log").ignore_because("it is as after a crash");
    }

    // Growth must end while level 0 can still be compacted, or no removal would ever reach the
    // levels below. Counted only down to the reserve, so that it refuses growth and stops nothing.
    [[nodiscard]] uint64_t compaction_backlog(const DiskUse& use, uint64_t unflushed) const {
        const uint64_t available = use.bytes_total - use.bytes_used + use.bytes_reserved;
        if (available > 64 * plan_.unit || available <= unflushed + plan_.reserve) return 0;
        const uint64_t needed = level_zero_compaction_bytes(state_db()) + 2 * plan_.margin;
        return std::min(needed - std::min(needed, plan_.reserve),
                        available - unflushed - plan_.reserve);
    }

    void plan_space() {
        plan_ = plan_disk(disk_use(options_.data_dir).bytes_total, options_.log_memtable_bytes,
                          options_.state_memtable_bytes);
        kept_from_compactions_ = plan_.log_buffer + plan_.state_buffer + plan_.margin;
        reserve_file_.emplace(options_.data_dir, plan_);
        // For the small files that a start writes beside the stores.
        const uint64_t slack = plan_.margin / 16;
        if (reserve_file_->free_bytes() < slack) reserve_file_->release(slack);
    }

    static constexpr const char* kRestoring = "RESTORING";
    static constexpr const char* kSecret = "SECRET";

    Status check_restored() {
        std::error_code failure;
        if (!std::filesystem::exists(options_.data_dir + "/" + kRestoring, failure)) return {};
        const Result<std::vector<GroupId>> groups = log_->groups();
        if (!groups) return groups.error();
        if (!groups->empty()) return end_restore();
        if (options_.restoring) return {};
        return interrupted_restore(options_.data_dir);
    }

    Status check_format() {
        const Result<std::optional<std::string>> id = read_cluster_id(options_.data_dir);
        if (!id) return id.error();
        cluster_id_ = id->value_or("");
        if (id->has_value()) return {};
        return replace_file(options_.data_dir, "FORMAT", encode_format(""));
    }

    Result<std::unique_ptr<rocksdb::DB>> open_database(rocksdb::Options options,
                                                       const std::string& name) {
        const std::string path = options_.data_dir + "/" + name;
        options.listeners.push_back(reserve_->make_listener(options));
        options.listeners.push_back(PatientReads::make_listener());
        auto db = open_rocks(options, path);
        if (db) databases_.push_back(db->get());
        return db;
    }

    Status open_log() {
        // RocksDB would forgive a damaged middle or refuse a torn end: judge before it does.
        std::string secret = read_wal_secret(options_.data_dir);
        const Result<LastStop> stop = last_stop(options_.data_dir + "/log");
        if (!stop) return stop.error();
        const Result<bool> torn =
            repair_wal_tail(*files_, options_.data_dir + "/log", secret,
                            options_.log_sync_interval || *stop == LastStop::Flushed);
        if (!torn) return torn.error();
        log_torn_ = *torn;
        rocksdb::Options options = log_options(env_.get(), cache_, plan_);
        log_listener_ = std::make_shared<Listener>(counts_, reads_, options_);
        options.listeners.push_back(log_listener_);
        Result<std::unique_ptr<rocksdb::DB>> db = open_database(options, "log");
        if (!db) return db.error();
        if (Status deleted = delete_old_wals(*files_, options_.data_dir + "/log"); !deleted)
            return deleted;
        auto log =
            RocksLogStore::open(std::move(*db), *files_, options_.data_dir + "/DURABLE", counts_);
        if (!log) return log.error();
        log_ = std::move(*log);
        log_->set_patient_reads(reads_);
        if (!secret.empty()) {
            live_files_->keep(kSecret, secret);
            log_->set_secret(std::move(secret));
            return {};
        }
        // Only now: RocksDB has begun a new file, and what is in older ones has no secret.
        Result<std::string> fresh = make_secret();
        if (!fresh) return fresh.error();
        log_->set_secret(*fresh);
        return live_files_->replace(kSecret, *fresh);
    }

    Status open_state() {
        rocksdb::Options options = state_options(env_.get(), cache_, plan_);
        auto listener = std::make_shared<Listener>(counts_, reads_, options_);
        if (options_.log_sync_interval) {
            listener->set_before_flush([this] {
                const Status synced = log_->sync();
                if (synced) return;
                if (!options_.on_background_error) QUORATE_FATAL(synced.error().message.c_str());
                options_.on_background_error(synced.error());
            });
        }
        options.listeners.push_back(std::move(listener));
        Result<std::unique_ptr<rocksdb::DB>> db = open_database(options, "state");
        if (!db) return db.error();
        state_ =
            std::make_unique<RocksStateStore>(std::move(*db), counts_, options.write_buffer_size);
        return {};
    }

    const StorageOptions options_;
    StorageCounts counts_;
    PatientReads reads_{[this](const Error& error) { counts_.count(StorageOp::Read, error); }};
    std::optional<UniqueFd> lock_;
    std::string cluster_id_;
    DiskPlan plan_;
    std::optional<ReserveFile> reserve_file_;
    std::atomic<bool> keeps_reserve_{false};
    bool log_torn_ = false;
    std::atomic<bool> wait_for_space_{false};
    std::atomic<uint64_t> kept_from_compactions_{0};
    std::optional<LiveFiles> live_files_;
    std::shared_ptr<rocksdb::FileSystem> files_;
    std::shared_ptr<Listener> log_listener_;
    std::optional<CompactionReserve> reserve_;
    std::unique_ptr<rocksdb::Env> env_;
    std::shared_ptr<rocksdb::Cache> cache_;
    std::unique_ptr<RocksLogStore> log_;
    std::unique_ptr<RocksStateStore> state_;
    std::vector<rocksdb::DB*> databases_;  // of these two
};

Status RocksEngine::Impl::remove_unnamed_generations() {
    const Result<std::vector<GroupId>> groups = log_->groups();
    if (!groups) return groups.error();
    const std::set<GroupId> named(groups->begin(), groups->end());
    const std::map<GroupId, Generation> loaded = log_->generations();
    std::vector<std::string> unnamed;
    for (auto at = state_->cursor("", ""); at->valid();) {
        KeyReader reader(at->key());
        const GroupId group(reader.u32());
        const Generation generation(reader.u32());
        const auto kept = loaded.find(group);
        const bool wanted =
            named.contains(group) && (kept == loaded.end() || kept->second == generation);
        const std::string prefix = state_prefix(group, generation);
        const std::string next = prefix_end(prefix);
        if (next.empty()) break;
        if (!wanted) unnamed.push_back(prefix);
        at->seek(next);
    }
    if (unnamed.empty()) return {};
    for (const std::string& prefix : unnamed) {
        if (Status dropped = state_->drop(prefix); !dropped) return dropped;
    }
    // Or a crash would bring them back under the keys of a group that was made again meanwhile.
    return state_->flush();
}

RocksEngine::RocksEngine(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
RocksEngine::~RocksEngine() = default;

Result<std::unique_ptr<RocksEngine>> RocksEngine::open(const StorageOptions& options) {
    auto impl = std::make_unique<Impl>(options);
    if (const Status opened = impl->open(); !opened) return opened.error();
    return std::make_unique<RocksEngine>(std::move(impl));
}

bool RocksEngine::log_torn() const {
    return impl_->log_torn();
}
const StorageCounts& RocksEngine::counts() const {
    return impl_->counts();
}
StorageUsage RocksEngine::usage() const {
    return impl_->usage();
}
const DiskPlan& RocksEngine::plan() const {
    return impl_->plan();
}
DiskUse RocksEngine::measure_disk() {
    return impl_->measure_disk();
}
StoreSizes RocksEngine::sizes() const {
    const auto bytes_of = [](rocksdb::DB& db) {
        return property_of(db, rocksdb::DB::Properties::kLiveSstFilesSize) +
               property_of(db, rocksdb::DB::Properties::kCurSizeAllMemTables);
    };
    return {bytes_of(impl_->log_db()), bytes_of(impl_->state_db()), impl_->state().churn_bytes()};
}
std::vector<TableFile> RocksEngine::tables() const {
    std::vector<TableFile> all = tables_of(impl_->state_db());
    std::ranges::move(tables_of(impl_->log_db()), std::back_inserter(all));
    return all;
}

LiveFiles& RocksEngine::live_files() {
    return impl_->live_files();
}
RocksLogStore& RocksEngine::rocks_log() {
    return impl_->log();
}

uint64_t RocksEngine::reserve_bytes() const {
    return impl_->reserve_bytes();
}
void RocksEngine::keep_reserve() {
    impl_->keep_reserve();
}
void RocksEngine::refill_reserve() {
    impl_->refill_reserve();
}
void RocksEngine::set_wait_for_space(bool wait) {
    impl_->set_wait_for_space(wait);
}
void RocksEngine::give_up_reads() {
    impl_->give_up_reads();
}
Status RocksEngine::compact_log(std::atomic<bool>& cancel) {
    rocksdb::FlushOptions options;
    options.allow_write_stall = true;
    const rocksdb::Status flushed = impl_->log_db().Flush(options);
    if (!flushed.ok()) return rocks_error("flushing the log", flushed);
    return compact_range(impl_->log_db(), "", "", cancel);
}
Status RocksEngine::compact_state(const std::vector<GroupId>& groups, std::atomic<bool>& cancel) {
    if (groups.empty()) return compact_range(impl_->state_db(), "", "", cancel);
    for (const GroupId group : groups) {
        const std::string prefix = group_prefix(group);
        Status done = compact_range(impl_->state_db(), prefix, prefix_end(prefix), cancel);
        if (!done) return done;
    }
    return {};
}
LogStore& RocksEngine::log() {
    return impl_->log();
}
StateStore& RocksEngine::state() {
    return impl_->state();
}
const std::string& RocksEngine::cluster_id() const {
    return impl_->cluster_id();
}
Status RocksEngine::set_cluster_id(const std::string& id) {
    return impl_->set_cluster_id(id);
}
Status RocksEngine::compact_soon() {
    return impl_->state().compact_soon();
}
Status RocksEngine::begin_restore() {
    return impl_->begin_restore();
}
Status RocksEngine::end_restore() {
    return impl_->end_restore();
}
Status RocksEngine::remove_unnamed_generations() {
    return impl_->remove_unnamed_generations();
}

}  // namespace quorate::storage
