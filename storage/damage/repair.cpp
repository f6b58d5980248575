#include "storage/damage/repair.h"

#include <algorithm>
#include <filesystem>
#include <optional>

#include <unistd.h>

#include <fmt/format.h>
#include <rocksdb/db.h>
#include <rocksdb/file_system.h>

#include "storage/damage/judge.h"
#include "storage/damage/manifest.h"
#include "storage/damage/store_copy.h"
#include "storage/damage/store_rewrite.h"
#include "storage/data_directory.h"
#include "storage/files/durable_file.h"
#include "storage/files/reserve_file.h"
#include "storage/keys.h"
#include "storage/records.h"
#include "storage/rocks_log.h"
#include "storage/rocks_open.h"
#include "storage/rocks_state.h"
#include "storage/wal_tail.h"

namespace quorate::storage {
namespace {

constexpr std::size_t kDamagedCopiesMax = 8;

bool path_exists(const std::string& path) {
    return ::access(path.c_str(), F_OK) == 0;
}

Status delete_tree(const std::string& path) {
    std::error_code failure;
    std::filesystem::remove_all(path, failure);
    return failure ? Status(Error{ErrorCode::Io, path + ": " + failure.message()}) : Status();
}

Status move_durably(const std::string& from, const std::string& to) {
    if (std::rename(from.c_str(), to.c_str()) != 0) return system_error(to);
    return sync_directory(std::filesystem::path(to).parent_path());
}

Status flush_store(rocksdb::DB& db) {
    const rocksdb::Status status = db.Flush({});
    return status.ok() ? Status() : rocks_error(db.GetName().c_str(), status);
}

// Each store is valid with either version of the other.
Status install_repaired(const std::string& data_dir) {
    for (const char* name : {"/log", "/state"}) {
        const std::string store = data_dir + name;
        if (!path_exists(store + ".repaired")) continue;
        Status status = delete_tree(store);
        if (status) status = move_durably(store + ".repaired", store);
        if (!status) return status;
    }
    return delete_tree(data_dir + "/repair");
}

// Finds the entry at which a durable mark stands. All marks were then taken after that write.
class MarkedEntry final : public rocksdb::WriteBatch::Handler {
  public:
    explicit MarkedEntry(const std::vector<DurableMark>& marks) {
        for (const DurableMark& mark : marks)
            chains_[entry_key(mark.group, mark.last)] = mark.chain;
    }
    bool is_in(const std::string& write) {
        return rocksdb::WriteBatch(write).Iterate(this).ok() && found_;
    }

    void Put(const rocksdb::Slice& key, const rocksdb::Slice& value) override {
        const auto marked = chains_.find(key.ToString());
        if (marked == chains_.end()) return;
        const Result<std::string_view> body = open_frame(marked->first, value.ToStringView());
        const Result<StoredEntry> entry = body ? decode_entry({}, *body) : body.error();
        found_ = found_ || (entry && entry->chain == marked->second);
    }
    rocksdb::Status DeleteRangeCF(uint32_t /*family*/, const rocksdb::Slice& /*from*/,
                                  const rocksdb::Slice& /*to*/) override {
        return rocksdb::Status::OK();
    }

  private:
    std::map<std::string, uint64_t> chains_;
    bool found_ = false;
};

class Repair {
  public:
    explicit Repair(const RepairRequest& request)
        : request_(request),
          root_(request.storage.data_dir),
          work_(root_ + "/repair"),
          plan_(plan_disk(disk_use(root_).bytes_total, request.storage.log_memtable_bytes,
                          request.storage.state_memtable_bytes)) {
        for (const GroupId group : request.groups)
            prefixes_[group] = group_prefix(group);
    }

    Result<RepairReport> run();

  private:
    [[nodiscard]] bool is_lost(const Error& error) const {
        return counts_as_damage(error, request_.read_errors_are_damage);
    }
    // The directory of a copy of the store, with what can be put right in its manifest.
    Result<std::string> copy_mended(const std::string& store, RepairReport& found) const;
    Status read_marks();
    // The directory of a copy of the log whose WAL can be read; empty: the log is lost.
    Result<std::string> mend_wal();
    std::optional<std::string> skip_damage(std::string_view wal, const std::string& secret);
    Status rewrite_log();
    Status check_logs(std::unique_ptr<rocksdb::DB> owned);
    Status rewrite_state();
    Result<std::string> keep_originals() const;
    [[nodiscard]] std::string with_real_paths(std::string text) const;

    const RepairRequest& request_;
    const std::string root_;
    const std::string work_;
    const DiskPlan plan_;
    Prefixes prefixes_;
    std::vector<DurableMark> marks_;
    bool marks_damaged_ = false;
    bool writes_skipped_ = false;
    RepairReport log_;
    RepairReport state_;
};

Result<std::string> Repair::copy_mended(const std::string& store, RepairReport& found) const {
    const std::string copy = work_ + "/read" + store;
    Status status = copy_store(root_ + store, copy, request_.read_errors_are_damage);
    const Result<Manifest> manifest = status ? find_manifest(copy) : status.error();
    if (!manifest) return status && is_lost(manifest.error()) ? Result(copy) : manifest.error();
    found.damage.insert(found.damage.end(), manifest->mended.begin(), manifest->mended.end());
    status = write_manifest(copy, *manifest);
    return status ? Result(copy) : status.error();
}

Status Repair::read_marks() {
    if (::access((root_ + "/DURABLE").c_str(), F_OK) != 0 && errno == ENOENT) return {};
    const Result<std::string> file = whole_file(root_ + "/DURABLE");
    if (!file && !is_lost(file.error())) return file.error();
    const auto marks = file ? decode_marks(*file) : file.error();
    if (marks) marks_ = *marks;
    marks_damaged_ = !marks;
    if (marks_damaged_) log_.damage.push_back(root_ + "/DURABLE is damaged");
    return {};
}

Result<std::string> Repair::mend_wal() {
    const Result<std::string> copy = copy_mended("/log", log_);
    if (!copy) return copy;
    const Result<LastStop> stop = last_stop(*copy);
    if (!stop) return stop.error();
    Result<std::vector<std::string>> wals = files_in(*copy);
    if (!wals) return wals.error();
    std::erase_if(*wals, [](const std::string& name) { return !name.ends_with(".log"); });
    std::ranges::sort(*wals, {},
                      [](const std::string& name) { return std::pair(name.size(), name); });
    if (*stop == LastStop::ManifestCut) {
        log_.damage.push_back("the manifest in " + root_ + "/log has lost its end");
        writes_skipped_ = true;
        if (marks_.empty()) return std::string();
    }
    if (wals->empty() && *stop == LastStop::Unknown) {
        log_.damage.push_back("the write-ahead file in " + root_ + "/log is missing");
        return std::string();
    }
    if (const auto file = whole_file(root_ + "/SECRET"); !file && !is_lost(file.error()))
        return file.error();
    const std::string secret = read_wal_secret(root_);
    for (const std::string& name : *wals) {
        const std::string path = *copy + "/" + name;
        const Result<std::string> bytes = whole_file(path);
        if (!bytes && !is_lost(bytes.error())) return bytes.error();
        if (!bytes) log_.damage.push_back(bytes.error().message);
        if (*stop == LastStop::Flushed) {
            if (const Status deleted = delete_tree(path); !deleted) return deleted.error();
            continue;
        }
        if (!bytes) return std::string();
        const WalTail tail = inspect_wal(*bytes, secret);
        if (bytes->find_first_not_of('\0', tail.whole_bytes) == std::string::npos) continue;
        // An older one is still there while it is flushed, and cannot have a torn end.
        const bool newest = &name == &wals->back();
        std::optional<std::string> mended = bytes->substr(0, tail.whole_bytes);
        if (tail.end == WalEnd::Damaged || !newest) {
            log_.damage.push_back(fmt::format("{} is damaged at byte {}", path, tail.whole_bytes));
            mended = newest ? skip_damage(*bytes, secret) : std::nullopt;
        }
        if (!mended) return std::string();
        if (const Status written = replace_file(*copy, name, *mended); !written)
            return written.error();
    }
    return copy;
}

// Nothing tells whose the unreadable writes were. But durable marks of a later time show which
// groups lack something, and without such marks any may.
std::optional<std::string> Repair::skip_damage(std::string_view wal, const std::string& secret) {
    // Without the secret, a payload could pass for a write.
    if (secret.empty()) return std::nullopt;
    const WalWrites found = readable_writes(wal, secret);
    MarkedEntry marked(marks_);
    if (std::ranges::none_of(std::span(found.writes).subspan(found.before_damage),
                             [&marked](const std::string& write) { return marked.is_in(write); }))
        return std::nullopt;
    writes_skipped_ = true;
    std::string bytes;
    for (const std::string& write : found.writes)
        append_write(bytes, write);
    return bytes;
}

Status Repair::rewrite_log() {
    if (Status read = read_marks(); !read) return read;
    const Result<std::string> from = mend_wal();
    if (!from) return from.error();
    rocksdb::Options options = log_options(rocksdb::Env::Default(), nullptr, plan_);
    options.memtable_insert_with_hint_prefix_extractor = nullptr;
    auto db = StoreRewrite(request_, options, prefixes_).run(*from, work_ + "/log", log_);
    return db ? check_logs(std::move(*db)) : db.error();
}

Status Repair::check_logs(std::unique_ptr<rocksdb::DB> owned) {
    rocksdb::DB& db = *owned;
    StorageCounts counts;
    const auto store = RocksLogStore::open(std::move(owned), *rocksdb::FileSystem::Default(),
                                           marks_damaged_ ? "" : root_ + "/DURABLE", counts);
    if (!store) return store.error();
    std::array<LogBatch, 1> votes;
    rocksdb::WriteBatch losses;
    for (const GroupId group : request_.groups) {
        // An earlier repair has taken it.
        std::string record;
        if (db.Get({}, log_key(group, LogRecord::Meta), &record).ok() && record.empty()) continue;
        Result<GroupLog> log = (*store)->load(group);
        if (!log && !is_damage(log.error())) return log.error();
        const bool whole = log && log->amnesia.empty();
        // The manifest has lost its end.
        if (!whole && log && !log->exists && log_.damage.empty())
            log_.damage.push_back(log->amnesia);
        if (!whole && !log_.damage.empty()) log_.lost.insert(group);
        if (log_.lost.contains(group)) {
            // An unreadable record, so that no replica is ever made here under the old ID.
            delete_group(losses, group);
            losses.Put(log_key(group, LogRecord::Meta), "").PermitUncheckedError();
        } else if (whole && !log->exists) {
            prefixes_.erase(group);
        } else if (whole) {
            prefixes_[group] = state_prefix(group, log->meta.generation);
            // A mark has the term but not the vote, so it must count as given.
            if (writes_skipped_ && log->hard_state.voted_for == ReplicaId()) {
                log->hard_state.voted_for = log->meta.replica;
                votes[0].hard_state(group, log->hard_state);
            }
        }
    }
    Status status = (*store)->write(votes, Durability::Synced);
    if (status) status = write_unlogged(db, losses);
    return status ? flush_store(db) : status;
}

Status Repair::rewrite_state() {
    if (!has_store(root_ + "/state")) return {};
    const Result<std::string> from = copy_mended("/state", state_);
    if (!from) return from.error();
    const rocksdb::Options options = state_options(rocksdb::Env::Default(), nullptr, plan_);
    const auto db = StoreRewrite(request_, options, prefixes_).run(*from, work_ + "/state", state_);
    return db ? flush_store(**db) : db.error();
}

Result<std::string> Repair::keep_originals() const {
    const std::size_t number = damaged_copies(root_).size() + 1;
    if (number > kDamagedCopiesMax) {
        return Error{
            ErrorCode::Corrupt,
            fmt::format(
                "{} was damaged {} times before its replicas could be rebuilt; replace the disk",
                root_, number)};
    }
    const std::string copy = work_ + "/kept";
    Status status = copy_store(root_ + "/log", copy + "/log", request_.read_errors_are_damage);
    if (status)
        status = copy_store(root_ + "/state", copy + "/state", request_.read_errors_are_damage);
    for (const char* name : {"FORMAT", "SECRET", "DURABLE"}) {
        const Result<std::string> bytes = whole_file(root_ + "/" + name);
        if (status && bytes) status = replace_file(copy, name, *bytes);
        if (status && !bytes && !is_lost(bytes.error())) status = bytes.error();
    }
    std::string kept = fmt::format("{}/damaged/{}", root_, number);
    std::error_code failure;  // the move reports it
    std::filesystem::create_directory(root_ + "/damaged", failure);
    if (status) status = sync_directory(root_);
    if (status) status = delete_tree(kept);
    if (status) status = move_durably(copy, kept);
    if (!status) return status.error();
    return kept;
}

std::string Repair::with_real_paths(std::string text) const {
    const std::string copies = work_ + "/read";
    for (std::size_t at = 0; (at = text.find(copies)) != std::string::npos;)
        text.replace(at, copies.size(), root_);
    return text;
}

Result<RepairReport> Repair::run() {
    ReserveFile(root_, plan_).make_room(plan_.reserve);
    Status status = rewrite_log();
    if (status) status = rewrite_state();
    if (!status) return Error{status.error().code, with_real_paths(status.error().message)};
    RepairReport report = log_;
    report.lost_logs = log_.lost;
    report.damage.insert(report.damage.end(), state_.damage.begin(), state_.damage.end());
    report.lost.insert(state_.lost.begin(), state_.lost.end());
    if (report.damage.empty()) return report;
    for (std::string& text : report.damage)
        text = with_real_paths(std::move(text));
    if (!request_.replicated && !report.lost.empty()) {
        return Error{ErrorCode::Corrupt,
                     "the data directory is damaged, and no other node can rebuild it: " +
                         report.damage.front() +
                         "; run `quoratectl backup salvage`, or restore a backup"};
    }
    if (const Status may = request_.may_install ? request_.may_install(report) : Status(); !may)
        return may.error();
    Result<std::string> kept = keep_originals();
    if (!kept) return kept.error();
    report.kept_in = std::move(*kept);
    if (!state_.damage.empty()) status = move_durably(work_ + "/state", root_ + "/state.repaired");
    if (status && !log_.damage.empty())
        status = move_durably(work_ + "/log", root_ + "/log.repaired");
    if (status && marks_damaged_) status = delete_tree(root_ + "/DURABLE");
    if (!status) return status.error();
    return report;
}

}  // namespace

bool needs_repair(const std::string& data_dir, const Error& refusal) {
    const Result<std::optional<std::string>> id = read_cluster_id(data_dir);
    return is_damage(refusal) && id && id->has_value() && has_store(data_dir + "/log") &&
           refusal.message.find(data_dir + "/node") == std::string::npos;
}

Result<RepairReport> repair_stores(const RepairRequest& request) {
    const std::string& root = request.storage.data_dir;
    const Result<UniqueFd> lock = lock_directory(root);
    if (!lock) return lock.error();
    if (const Status clean = install_repaired(root); !clean) return clean.error();
    Result<RepairReport> report = Repair(request).run();
    if (const Status done = install_repaired(root); report && !done) return done.error();
    return report;
}

Status finish_repair(const std::string& data_dir) {
    if (!path_exists(data_dir + "/repair")) return {};
    const Result<UniqueFd> lock = lock_directory(data_dir);
    return lock ? install_repaired(data_dir) : lock.error();
}

std::vector<std::string> damaged_copies(const std::string& data_dir) {
    std::vector<std::string> copies;
    for (std::size_t number = 1;; ++number) {
        std::string path = fmt::format("{}/damaged/{}", data_dir, number);
        if (!path_exists(path + "/FORMAT")) return copies;
        copies.push_back(std::move(path));
    }
}

// By way of a name that the next start clears, so that no part of a copy is ever left.
Status delete_damaged_copies(const std::string& data_dir) {
    const Status moved = move_durably(data_dir + "/damaged", data_dir + "/repair");
    return moved ? delete_tree(data_dir + "/repair") : moved;
}

uint64_t damaged_copies_bytes(const std::string& data_dir) {
    uint64_t bytes = 0;
    std::error_code failure;
    for (std::filesystem::recursive_directory_iterator at(data_dir + "/damaged", failure), end;
         !failure && at != end; at.increment(failure)) {
        std::error_code unknown;
        const uintmax_t size = at->file_size(unknown);
        if (!unknown && at->hard_link_count(unknown) == 1) bytes += size;
    }
    return bytes;
}

Status give_up_damaged_copies(const std::string& data_dir) {
    if (Status deleted = delete_damaged_copies(data_dir); !deleted) return deleted;
    std::error_code failure;
    std::filesystem::create_directory(data_dir + "/damaged", failure);
    if (failure) return Error{ErrorCode::Io, data_dir + "/damaged: " + failure.message()};
    return {};
}

bool repair_is_open(const std::string& data_dir) {
    std::error_code absent;
    return !damaged_copies(data_dir).empty() ||
           std::filesystem::is_empty(data_dir + "/damaged", absent);
}

}  // namespace quorate::storage
