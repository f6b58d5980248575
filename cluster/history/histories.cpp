#include "cluster/history/histories.h"

#include <string>

#include "proto/base/hash.h"
#include "storage/keys.h"
#include "storage/state_store.h"

namespace quorate::cluster {

HistoryLog* Histories::find(SessionId session) {
    const auto found = logs_.find(session);
    return found == logs_.end() ? nullptr : &found->second;
}

const HistoryLog* Histories::find(SessionId session) const {
    const auto found = logs_.find(session);
    return found == logs_.end() ? nullptr : &found->second;
}

HistoryLog& Histories::open(SessionId session) {
    return logs_.try_emplace(session, session, HistoryHead()).first->second;
}

void Histories::erase(SessionId session, storage::StateBatch& batch) {
    const auto gone = logs_.extract(session);
    if (!gone) return;
    gone.mapped().erase(batch);
    ended_bytes_ += gone.mapped().deleted_bytes();
}

uint64_t Histories::wall_time(const HistoryLog& log) const {
    if (entry_wall_ms_) return *entry_wall_ms_;
    return log.segments().empty() ? 0 : log.segments().back().highest_ms;
}

void Histories::expire(ClusterTime now, storage::StateBatch& batch) {
    for (auto& [session, log] : logs_)
        log.expire(now, batch);
}

std::optional<ClusterTime> Histories::next_expiry() const {
    std::optional<ClusterTime> earliest;
    for (const auto& [session, log] : logs_) {
        const auto at = log.next_expiry();
        if (at && (!earliest || *at < *earliest)) earliest = at;
    }
    return earliest;
}

void Histories::end_entry(storage::StateBatch& batch) {
    entry_wall_ms_.reset();
    for (auto& [session, log] : logs_)
        log.end_entry(batch);
}

uint64_t Histories::deleted_bytes() const {
    uint64_t bytes = ended_bytes_;
    for (const auto& [session, log] : logs_)
        bytes += log.deleted_bytes();
    return bytes;
}

uint64_t Histories::digest() const {
    std::string bytes;
    RecordWriter out(bytes);
    for (const auto& [session, log] : logs_) {
        out.id(session);
        log.head().write(out);
        for (const HistorySegment& segment : log.segments()) {
            out.u64(segment.first);
            segment.write(out);
        }
    }
    return hash64(bytes);
}

bool Histories::load_record(std::string_view key, std::string_view value) {
    storage::KeyReader at(key);
    at.u8();
    const SessionId session(at.u64());
    const uint64_t first = at.u64();
    if (at.failed() || !at.rest().empty()) return false;
    if (first == 0) {
        const auto head = HistoryHead::read(value);
        return head && logs_.try_emplace(session, session, *head).second;
    }
    HistoryLog* const log = find(session);
    const auto segment = HistorySegment::read(first, value);
    return log != nullptr && segment && log->restore(*segment);
}

Status Histories::load(const storage::StateStore& store) {
    Status result;
    const Status scanned =
        store.scan(StateKey(Family::HistorySegment).view(), family_end(Family::HistorySegment),
                   [&](std::string_view key, std::string_view value) {
                       if (!load_record(key, value)) result = corrupt_record("history", key);
                       return result.ok();
                   });
    return scanned.ok() ? result : scanned;
}

}  // namespace quorate::cluster
