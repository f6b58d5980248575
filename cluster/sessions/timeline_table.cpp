#include "cluster/sessions/timeline_table.h"

#include "cluster/topics/state_key.h"
#include "storage/keys.h"

namespace quorate::cluster {
namespace {

constexpr uint8_t kTimelinesVersion = 1;

StateKey timelines_key(SessionId session) {
    return StateKey(Family::Timeline).u64(session.value());
}

}  // namespace

bool TimelineTable::begin(SessionId session, uint64_t token, Numbers numbers,
                          storage::StateBatch& batch) {
    if (of(session).token_of(UINT64_MAX) == token) return true;
    Timelines& list = lists_[session];
    if (!list.begin(token, numbers.next, numbers.kept)) return false;
    batch.put_with(timelines_key(session).view(), [&](RecordWriter& out) {
        out.u8(kTimelinesVersion);
        list.write(out);
    });
    return true;
}

void TimelineTable::erase(SessionId session, storage::StateBatch& batch) {
    if (lists_.erase(session) > 0) batch.remove(timelines_key(session).view());
}

const Timelines& TimelineTable::of(SessionId session) const {
    static const Timelines kNone;
    const auto found = lists_.find(session);
    return found == lists_.end() ? kNone : found->second;
}

void TimelineTable::digest(RecordWriter& out) const {
    for (const auto& [session, list] : lists_) {
        out.id(session);
        list.write(out);
    }
}

Status TimelineTable::load(const storage::StateStore& store) {
    Status result;
    const auto read = [&](std::string_view key, std::string_view value) {
        const SessionId session(storage::KeyReader(key.substr(1)).u64());
        RecordReader in(value);
        const uint8_t version = in.u8();
        lists_[session] = Timelines::read(in);
        if (version != kTimelinesVersion || !in.finished() || key != timelines_key(session).view())
            result = corrupt_record("timeline", key);
        return result.ok();
    };
    const Status scanned =
        store.scan(StateKey(Family::Timeline).view(), family_end(Family::Timeline), read);
    return scanned.ok() ? result : scanned;
}

}  // namespace quorate::cluster
