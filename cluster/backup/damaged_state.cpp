#include "cluster/backup/damaged_state.h"

#include <algorithm>

#include "cluster/history/history_records.h"
#include "cluster/sessions/job.h"
#include "cluster/sessions/session.h"
#include "cluster/topics/state_key.h"
#include "storage/keys.h"

namespace quorate::cluster {
namespace {

constexpr std::size_t kQueuePrefixBytes = 9;  // the family byte, then the session or group ID

uint64_t number_in(std::string_view key) {
    return storage::KeyReader(key.substr(std::min(key.size(), kQueuePrefixBytes))).u64();
}

// Estimates the queue entries lost in the hole, from the gaps in each queue's message numbers.
uint64_t missing_in(const storage::StateStore& state, const storage::ReadableState::Hole& hole) {
    uint64_t missing = 0;
    std::string last;
    for (const auto at = state.cursor(hole.before, {}); at->valid() && last < hole.end;
         at->next()) {
        const auto family = static_cast<Family>(at->key().front());
        if ((family == Family::Entry || family == Family::GroupEntry) &&
            last.starts_with(at->key().substr(0, kQueuePrefixBytes)) && number_in(last) != 0 &&
            number_in(at->key()) < kFirstRetry.value())
            missing += number_in(at->key()) - number_in(last) - 1;
        last = at->key();
    }
    return missing;
}

bool has_record(const storage::StateStore& state, const StateKey& key) {
    std::string value;
    const Result<bool> found = state.get(key.view(), value);
    return found.ok() && *found;
}

// Returns the session's first unacknowledged number, or 0 if the session is unreadable. Entries
// below that number are acknowledged, so their bodies may rightly be gone.
uint64_t first_open_of(const storage::StateStore& state, uint64_t id) {
    std::string value;
    const auto read = [&](Family family) {
        const Result<bool> found = state.get(StateKey(family).u64(id).view(), value);
        return found.ok() && *found;
    };
    const auto session = read(Family::Session) ? read_session(SessionId(id), value) : nullptr;
    if (session == nullptr || !read(Family::Cursor) || !read_cursor(value, *session)) return 0;
    return session->durable->queue.first_unacked().value();
}

// Removes the queue entries that are corrupt, or whose session or body is lost. A failed load names
// only one bad record, and a lost body or session can have more entries than kLoadsMax.
uint64_t remove_orphaned_entries(const storage::StateStore& state, storage::StateBatch& batch) {
    uint64_t removed = 0;
    uint64_t session = 0;
    uint64_t first_open = 0;
    for (const auto at = state.cursor(StateKey(Family::Entry).view(), family_end(Family::Entry));
         at->valid(); at->next()) {
        const uint64_t owner = storage::KeyReader(at->key().substr(1)).u64();
        if (std::exchange(session, owner) != owner) first_open = first_open_of(state, owner);
        EntryRecord entry;
        const bool sound = first_open != 0 && read_entry(at->value(), entry) &&
                           (entry.body == BodyId() || number_in(at->key()) < first_open ||
                            has_record(state, StateKey(Family::Body).u64(entry.body.value())));
        if (sound) continue;
        batch.remove(at->key());
        ++removed;
    }
    return removed;
}

// A history must have no holes (M17), so each lost message is replaced by a filler with a time that
// no read selects. Returns the number of fillers.
uint64_t fill_histories(const storage::StateStore& state, storage::StateBatch& batch) {
    mqtt::MessageView message;
    message.topic = "$unreadable";
    std::string flat;
    mqtt::encode_message(flat, message);
    uint64_t filled = 0;
    for (const auto at = state.cursor(StateKey(Family::HistorySegment).view(),
                                      family_end(Family::HistorySegment));
         at->valid(); at->next()) {
        const SessionId session(storage::KeyReader(at->key().substr(1)).u64());
        const auto segment = HistorySegment::read(number_in(at->key()), at->value());
        if (!segment || segment->first == 0) continue;
        HistoryRecord filler{UINT64_MAX, segment->first_at, {}, flat};
        const auto stored = state.cursor(history_message_key(session, segment->first).view(),
                                         history_message_key(session, segment->end()).view());
        for (uint64_t number = segment->first; number < segment->end(); ++number) {
            if (stored->valid() && number_in(stored->key()) == number) {
                filler.at = HistoryRecord::read(stored->value()).value_or(filler).at;
                stored->next();
                continue;
            }
            batch.put_with(history_message_key(session, number).view(),
                           [&filler](RecordWriter& out) { filler.write(out); });
            ++filled;
        }
    }
    return filled;
}

}  // namespace

Result<uint64_t> prune_damaged_state(storage::StateStore& state,
                                     std::span<const storage::ReadableState::Hole> holes,
                                     OfflineMachine& machine) {
    constexpr int kLoadsMax = 1000;
    uint64_t lost = 0;
    for (const auto& hole : holes)
        lost += missing_in(state, hole);
    storage::StateBatch batch;
    lost += remove_orphaned_entries(state, batch);
    lost += fill_histories(state, batch);
    // A failed load names the corrupt record. Remove it and load again, until the state loads.
    for (int loads = 0;; ++loads) {
        Status status = state.write(batch);
        if (status.ok()) status = machine.load(state, {}, {});
        if (status.ok()) return std::max<uint64_t>(lost, holes.size());
        const std::string key = key_of_corrupt_record(status.error());
        if (key.empty() || loads == kLoadsMax) return status.error();
        batch.clear();
        batch.remove(key);
        if (static_cast<Family>(key.front()) != Family::Body) ++lost;  // a body's entry is counted
    }
}

}  // namespace quorate::cluster
