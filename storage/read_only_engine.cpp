#include "storage/read_only_engine.h"

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <optional>
#include <utility>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <fmt/format.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include "storage/damage/damaged_store.h"
#include "storage/damage/judge.h"
#include "storage/damage/rebuilt_manifest.h"
#include "storage/data_directory.h"
#include "storage/files/durable_file.h"
#include "storage/files/read_only_files.h"
#include "storage/memory_stores.h"
#include "storage/records.h"
#include "storage/rocks_log.h"
#include "storage/rocks_open.h"
#include "storage/rocks_state.h"
#include "storage/wal_tail.h"

namespace quorate::storage {
namespace {

// Also true for a path that cannot be examined: opening it gives the reason.
bool may_exist(const std::string& path) {
    struct stat status {};
    return ::stat(path.c_str(), &status) == 0 || (errno != ENOENT && errno != ENOTDIR);
}

Error part_is_missing(const std::string& data_dir, const std::string& part) {
    return {ErrorCode::Corrupt,
            fmt::format("{0} is damaged: {0}/{1} is missing; put it back, restore a backup, or "
                        "start with an empty data directory",
                        data_dir, part)};
}

bool any_may_hold(const std::vector<TableFile>& tables, const std::string& prefix) {
    return std::ranges::any_of(
        tables, [&prefix](const TableFile& table) { return may_hold(table, prefix); });
}

}  // namespace

Status check_stores_present(const std::string& data_dir, bool named) {
    // A directory is named, and has a state, only after its log was made.
    const bool had_log = named || !newest_file(data_dir + "/state", ".sst").empty();
    return !had_log || has_store(data_dir + "/log") ? Status() : part_is_missing(data_dir, "log");
}

class ReadOnlyEngine::Impl {
  public:
    Impl(StorageOptions options, OnDamage on_damage)
        : options_(std::move(options)), skips_(on_damage == OnDamage::Skip) {}

    Status open() {
        const std::string& directory = options_.data_dir;
        if (Status locked = take_lock(); !locked) return locked;
        const Result<std::optional<std::string>> id = read_cluster_id(directory);
        // Nothing can be read from a directory of another version.
        if (!id && (!skips_ || id.error().message.find(" has format ") != std::string::npos))
            return id.error();
        if (id && !id->has_value()) return Error{ErrorCode::NotFound, directory + " holds no data"};
        if (id) cluster_id = **id;
        if (!id) damage.push_back(id.error().message);
        if (Status present = check_stores_present(directory, !cluster_id.empty());
            !present && !skips_) {
            return present;
        }
        files_ = options_.file_system ? options_.file_system : rocksdb::FileSystem::Default();
        if (Status opened = skip(open_log(), "the Raft log"); !opened) return opened;
        if (log == nullptr) {
            log_whole = false;
            log = std::make_unique<MemoryLogStore>();
        }
        if (Status whole = check_restored(); !whole) return whole;
        if (Status opened = skip(open_state(), "the state"); !opened) return opened;
        if (state == nullptr) state = std::make_unique<MemoryStateStore>();
        return {};
    }

  private:
    Status take_lock() {
        const std::string path = options_.data_dir + "/LOCK";
        lock = UniqueFd(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
        if (!lock) return errno == ENOENT || errno == ENOTDIR ? Status() : system_error(path);
        // Shared: NFS grants no other on a descriptor for reading. A node's lock is exclusive.
        if (::flock(lock.get(), LOCK_SH | LOCK_NB) == 0) return {};
        return Error{ErrorCode::Locked, options_.data_dir + " is used by another process"};
    }

    Status skip(Status status, const char* what) {
        if (status || !skips_) return status;
        damage.push_back(fmt::format("{} in {} cannot be read: {}", what, options_.data_dir,
                                     status.error().message));
        return {};
    }

    [[nodiscard]] Status check_restored() const {
        if (options_.restoring || !may_exist(options_.data_dir + "/RESTORING")) return {};
        const Result<std::vector<GroupId>> groups = log->groups();
        if (!groups) return groups.error();
        return groups->empty() ? Status(interrupted_restore(options_.data_dir)) : Status();
    }

    // The log opens but lacks writes. A start refuses it, and a salvage reports it and goes on.
    Status note_lost_writes(Error error) {
        if (!skips_) return error;
        log_whole = false;
        damage.push_back(std::move(error.message));
        return {};
    }

    // Where RocksEngine would cut the newest write-ahead file.
    Result<FileEnd> find_log_end() {
        const std::string directory = options_.data_dir + "/log";
        const Result<LastStop> stop = last_stop(directory);
        if (!stop && !skips_) return stop.error();
        if (const auto listed = files_in(directory); !listed) return listed.error();
        const std::string path = newest_file(directory, ".log");
        if (stop && *stop == LastStop::Flushed) return FileEnd{path, 0};
        Status whole;
        if (stop && *stop == LastStop::ManifestCut) {
            whole =
                note_lost_writes({ErrorCode::Corrupt, "the manifest in " + directory +
                                                          " has changed since the node stopped"});
        } else if (path.empty() && !cluster_id.empty()) {
            // The durable marks cannot tell: they have no votes, and lack the last second.
            whole = note_lost_writes(part_is_missing(options_.data_dir, "log/*.log"));
        }
        if (!whole) return whole.error();
        if (path.empty()) return FileEnd();
        std::string content;
        const rocksdb::Status read = rocksdb::ReadFileToString(files_.get(), path, &content);
        if (!read.ok()) return rocks_error(path.c_str(), read);
        const std::string secret = read_wal_secret(options_.data_dir);
        const WalTail tail = inspect_wal(content, secret);
        if (tail.end == WalEnd::Damaged && skips_) {
            log_whole = false;
            damage.push_back(fmt::format("{} is damaged at byte {}; the writes after it are lost",
                                         path, tail.whole_bytes));
        } else if (tail.end == WalEnd::Damaged && !options_.log_sync_interval) {
            const Result<bool> refused =
                repair_wal_tail(*read_only_files(files_, {}), directory, secret, false);
            if (!refused) return refused.error();
        }
        return FileEnd{path, tail.whole_bytes};
    }

    Result<std::unique_ptr<rocksdb::DB>> open_around_damage(DamagedStore::Request request,
                                                            const Manifest& manifest,
                                                            std::vector<TableFile>& left_out) {
        Result<DamagedStore> store = DamagedStore::open(request, manifest);
        // Slower, but a table with a damaged part of its index opens.
        request.tables = TableUse::Bare;
        const bool whole = !store || store->left_out.empty();
        Result<DamagedStore> best =
            whole ? std::move(store) : DamagedStore::open(request, manifest);
        if (!best) return best.error();
        damage.insert(damage.end(), best->damage.begin(), best->damage.end());
        left_out = std::move(best->left_out);
        envs_.push_back(std::move(best->env));
        return std::move(best->db);
    }

    // No key is then known to be current, as if a table with all of them were left out.
    Result<std::unique_ptr<rocksdb::DB>> open_without_manifest(const DamagedStore::Request& request,
                                                               const Error& cause,
                                                               std::vector<TableFile>& left_out) {
        if (newest_file(request.path, ".sst").empty()) return cause;
        const Result<Manifest> rebuilt = rebuild_manifest(request.path, request.files);
        if (!rebuilt) return cause;
        auto db = open_around_damage(request, *rebuilt, left_out);
        if (!db) return cause;
        damage.push_back(cause.message + "; the table files were read without it");
        left_out.emplace_back().to = "\xff";
        return db;
    }

    Result<std::unique_ptr<rocksdb::DB>> open_database(rocksdb::Options options, TableUse store,
                                                       FileEnd end) {
        const std::string name = store == TableUse::Log ? "log" : "state";
        const std::string path = options_.data_dir + "/" + name;
        const SharedFiles files = read_only_files(files_, std::move(end));
        // Without them a damaged file fails only the reads that need it.
        options.paranoid_checks = !skips_;
        options.max_open_files = 512;
        options.skip_stats_update_on_db_open = true;
        options.stats_dump_period_sec = 0;
        options.stats_persist_period_sec = 0;
        const Result<Manifest> manifest = find_manifest(path);
        if (skips_) {
            options.force_consistency_checks = false;
            const DamagedStore::Request request{path, files, options, TableUse::Unfiltered, true};
            auto& left_out = store == TableUse::Log ? log_left_out : state_left_out;
            if (!manifest) return open_without_manifest(request, manifest.error(), left_out);
            // RocksDB would pass over an unreadable end, and with it over the newest tables.
            if (inspect_wal(manifest->bytes, {}).whole_bytes < manifest->bytes.size()) {
                const Error cause{ErrorCode::Corrupt, path + "/" + manifest->name + " is damaged"};
                if (auto db = open_without_manifest(request, cause, left_out)) return db;
            }
            auto db = open_around_damage(request, *manifest, left_out);
            if (db) return db;
            return open_without_manifest(request, db.error(), left_out);
        }
        if (!manifest) return manifest.error();
        // RocksDB would pass over a damaged last record, and without CURRENT delete everything.
        if (!manifest->mended.empty()) return Error{ErrorCode::Corrupt, manifest->mended.front()};
        envs_.push_back(rocksdb::NewCompositeEnv(with_checked_footers(files)));
        options.env = envs_.back().get();
        read_tables_as(options, store);
        auto db = open_rocks(options, path, RocksAccess::ReadOnly);
        if (db) return db;
        Error error = db.error();
        // RocksDB reports a missing table under LevelDB's name for it, which it tries last.
        if (const auto at = error.message.find(".ldb:"); at != std::string::npos)
            error.message.replace(at, 4, ".sst");
        return error;
    }

    Status open_log() {
        if (!skips_ && !has_store(options_.data_dir + "/log")) return {};
        Result<FileEnd> end = find_log_end();
        if (!end) return end.error();
        rocksdb::Options options;
        options.wal_recovery_mode = skips_
                                        ? rocksdb::WALRecoveryMode::kPointInTimeRecovery
                                        : rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords;
        options.track_and_verify_wals_in_manifest = true;
        Result<std::unique_ptr<rocksdb::DB>> db =
            open_database(options, TableUse::Log, std::move(*end));
        if (!db) return db.error();
        auto store = RocksLogStore::open(std::move(*db), *files_, marks_path(), counts_);
        if (!store) return store.error();
        log = std::move(*store);
        return {};
    }

    // Empty, which no file is called, to do without a damaged one.
    std::string marks_path() {
        std::string path = options_.data_dir + "/DURABLE";
        std::string content;
        if (!skips_ || !may_exist(path) ||
            (rocksdb::ReadFileToString(files_.get(), path, &content).ok() &&
             decode_marks(content))) {
            return path;
        }
        damage.push_back(path + " is damaged, so the Raft log cannot be checked for lost entries");
        return {};
    }

    Status open_state() {
        if (!skips_ && !has_store(options_.data_dir + "/state")) return {};
        Result<std::unique_ptr<rocksdb::DB>> db = open_database({}, TableUse::State, {});
        if (!db) return db.error();
        state = std::make_unique<RocksStateStore>(std::move(*db), counts_, 0);
        return {};
    }

    const StorageOptions options_;
    const bool skips_;
    StorageCounts counts_;
    std::shared_ptr<rocksdb::FileSystem> files_;
    std::vector<std::unique_ptr<rocksdb::Env>> envs_;

  public:  // last, so that the stores go before what they use
    UniqueFd lock;
    std::string cluster_id;
    std::vector<std::string> damage;
    bool log_whole = true;
    std::vector<TableFile> log_left_out;
    std::vector<TableFile> state_left_out;
    std::unique_ptr<LogStore> log;
    std::unique_ptr<StateStore> state;
};

ReadOnlyEngine::ReadOnlyEngine(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
ReadOnlyEngine::~ReadOnlyEngine() = default;

Result<std::unique_ptr<ReadOnlyEngine>> ReadOnlyEngine::open(const StorageOptions& options,
                                                             OnDamage on_damage) {
    auto impl = std::make_unique<Impl>(options, on_damage);
    if (const Status opened = impl->open(); !opened) return opened.error();
    return std::make_unique<ReadOnlyEngine>(std::move(impl));
}

LogStore& ReadOnlyEngine::log() {
    return *impl_->log;
}
StateStore& ReadOnlyEngine::state() {
    return *impl_->state;
}
void ReadOnlyEngine::scan_unverified(std::string_view from, std::string_view to,
                                     const StateStore::ScanCallback& callback) const {
    if (const auto* rocks = dynamic_cast<const RocksStateStore*>(impl_->state.get()))
        rocks->scan_unverified(from, to, callback);
}

const std::string& ReadOnlyEngine::cluster_id() const {
    return impl_->cluster_id;
}
const std::vector<std::string>& ReadOnlyEngine::damage() const {
    return impl_->damage;
}
bool ReadOnlyEngine::log_whole() const {
    return impl_->log_whole;
}
bool ReadOnlyEngine::log_lacks_table(const std::string& prefix) const {
    return any_may_hold(impl_->log_left_out, prefix);
}
bool ReadOnlyEngine::state_lacks_table(const std::string& prefix) const {
    return any_may_hold(impl_->state_left_out, prefix);
}
UniqueFd ReadOnlyEngine::take_lock() {
    return std::move(impl_->lock);
}

}  // namespace quorate::storage
