#include "storage/damage/repair.h"

#include <algorithm>
#include <filesystem>

#include <unistd.h>

#include <fmt/format.h>
#include <rocksdb/db.h>
#include <rocksdb/file_system.h>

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

Result<std::string> whole_file(const std::string& path) {
    std::string bytes;
    const rocksdb::Status read = rocksdb::ReadFileToString(rocksdb::Env::Default(), path, &bytes);
    if (!read.ok()) return rocks_error(path.c_str(), read);
    return bytes;
}

Status flush_store(rocksdb::DB& db) {
    const rocksdb::Status status = db.Flush({});
    return status.ok() ? Status() : rocks_error(db.GetName().c_str(), status);
}

// All groups need the manifest, so a flipped bit in it would cost every replica of the node.
Status copy_corrected(const std::string& store, const std::string& copy, RepairReport& found) {
    if (Status copied = copy_store(store, copy); !copied) return copied;
    const std::filesystem::path path = manifest_of(store);
    Result<std::string> manifest = whole_file(path);
    if (!manifest || !correct_flipped_bit(*manifest)) return {};
    found.damage.push_back(path.string() + " had a flipped bit");
    return replace_file(copy, path.filename(), *manifest);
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
    void read_marks();
    // The directory of a copy of the log whose WAL can be read; empty: the log is lost.
    Result<std::string> mend_wal();
    Status rewrite_log();
    Status check_logs(std::unique_ptr<rocksdb::DB> owned);
    Status rewrite_state();
    Result<std::string> keep_originals() const;

    const RepairRequest& request_;
    const std::string root_;
    const std::string work_;
    const DiskPlan plan_;
    StoreRewrite::Prefixes prefixes_;
    std::vector<DurableMark> marks_;
    bool marks_damaged_ = false;
    bool writes_skipped_ = false;
    RepairReport log_;
    RepairReport state_;
};

void Repair::read_marks() {
    if (!path_exists(root_ + "/DURABLE")) return;
    const Result<std::string> file = whole_file(root_ + "/DURABLE");
    const auto marks = file ? decode_marks(*file) : file.error();
    if (marks) marks_ = *marks;
    marks_damaged_ = !marks && is_damage(marks.error());
    if (marks_damaged_) log_.damage.push_back(root_ + "/DURABLE is damaged");
}

// Nothing tells whose the unreadable writes were. But durable marks of a later time show which
// groups lack something, and without such marks any may.
Result<std::string> Repair::mend_wal() {
    const std::string copy = work_ + "/wal";
    if (const Status copied = copy_corrected(root_ + "/log", copy, log_); !copied)
        return copied.error();
    const std::filesystem::path wal = newest_file(root_ + "/log", ".log");
    const std::string secret = read_wal_secret(root_);
    // An older one is still there while it is flushed, and RocksDB would pass over damage in it.
    std::error_code failure;
    for (std::filesystem::directory_iterator at(root_ + "/log", failure), end;
         !failure && at != end; at.increment(failure)) {
        if (at->path().extension() != ".log" || at->path() == wal) continue;
        const Result<std::string> older = whole_file(at->path());
        if (older && older->find_first_not_of('\0', inspect_wal(*older, secret).whole_bytes) ==
                         std::string::npos)
            continue;
        log_.damage.push_back(at->path().string() + " is damaged");
        return std::string();
    }
    if (wal.empty()) return copy;
    Result<std::string> bytes = whole_file(wal);
    const WalTail tail = bytes ? inspect_wal(*bytes, secret) : WalTail{WalEnd::Damaged, 0};
    if (tail.end == WalEnd::Damaged) {
        log_.damage.push_back(
            fmt::format("{} is damaged at byte {}", wal.string(), tail.whole_bytes));
        // Without the secret, a payload could pass for a write.
        if (!bytes || secret.empty()) return std::string();
        const WalWrites found = readable_writes(*bytes, secret);
        MarkedEntry marked(marks_);
        if (std::ranges::none_of(
                std::span(found.writes).subspan(found.before_damage),
                [&marked](const std::string& write) { return marked.is_in(write); }))
            return std::string();
        writes_skipped_ = true;
        bytes->clear();
        for (const std::string& write : found.writes)
            append_write(*bytes, write);
    } else {
        if (bytes->find_first_not_of('\0', tail.whole_bytes) == std::string::npos) return copy;
        bytes->resize(tail.whole_bytes);
    }
    if (const Status written = replace_file(copy, wal.filename(), *bytes); !written)
        return written.error();
    return copy;
}

Status Repair::rewrite_log() {
    read_marks();
    const Result<std::string> from = mend_wal();
    if (!from) return from.error();
    rocksdb::Options options = log_options(rocksdb::Env::Default(), nullptr, plan_);
    options.memtable_insert_with_hint_prefix_extractor = nullptr;
    auto db = StoreRewrite(options, prefixes_).run(*from, work_ + "/log", log_);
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
        } else if (whole && log->exists) {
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
    if (Status copied = copy_corrected(root_ + "/state", work_ + "/tables", state_); !copied)
        return copied;
    const auto db = StoreRewrite(state_options(rocksdb::Env::Default(), nullptr, plan_), prefixes_)
                        .run(work_ + "/tables", work_ + "/state", state_);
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
    Status status = copy_store(root_ + "/log", copy + "/log");
    if (status) status = copy_store(root_ + "/state", copy + "/state");
    for (const char* name : {"FORMAT", "SECRET", "DURABLE"}) {
        const Result<std::string> bytes = whole_file(root_ + "/" + name);
        if (status && bytes) status = replace_file(copy, name, *bytes);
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

Result<RepairReport> Repair::run() {
    ReserveFile(root_, plan_).make_room(plan_.reserve);
    Status status = rewrite_log();
    if (status) status = rewrite_state();
    if (!status) return status.error();
    RepairReport report = log_;
    report.lost_logs = log_.lost;
    report.damage.insert(report.damage.end(), state_.damage.begin(), state_.damage.end());
    report.lost.insert(state_.lost.begin(), state_.lost.end());
    if (report.damage.empty()) return report;
    for (std::string& text : report.damage) {
        for (const auto& [copy, store] :
             {std::pair("/wal", "/log"), std::pair("/tables", "/state")}) {
            for (std::size_t at = 0; (at = text.find(work_ + copy)) != std::string::npos;)
                text.replace(at, (work_ + copy).size(), root_ + store);
        }
    }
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
    if (refusal.message.find(std::generic_category().message(ENOENT)) == std::string::npos)
        return is_damage(refusal);
    // A manifest without its end names files that are long deleted.
    return std::ranges::any_of(std::array{"/log", "/state"}, [&data_dir](const char* store) {
        const Result<std::string> manifest = whole_file(manifest_of(data_dir + store));
        return manifest && inspect_wal(*manifest, {}).end != WalEnd::Whole;
    });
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

}  // namespace quorate::storage
