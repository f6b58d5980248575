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

void TimelineTable::set_restart(Restart restart, storage::StateBatch& batch) {
    restart_ = std::move(restart);
    batch.put_with(StateKey(Family::Restart).view(),
                   [this](RecordWriter& out) { write_restart(out); });
}

void TimelineTable::write_restart(RecordWriter& out) const {
    out.u8(kTimelinesVersion);
    out.u64(restart_.floor);
    for (const auto& [session, epoch] : restart_.holders) {
        out.id(session);
        out.id(epoch);
    }
}

Status TimelineTable::load_restart(const storage::StateStore& store) {
    const StateKey key(Family::Restart);
    std::string value;
    const Result<bool> found = store.get(key.view(), value);
    if (!found.ok()) return found.error();
    if (!*found) return {};
    RecordReader in(value);
    const uint8_t version = in.u8();
    restart_.floor = in.u64();
    while (!in.failed() && !in.rest().empty())
        restart_.holders.insert({in.id<SessionId>(), in.id<Epoch>()});
    if (version != kTimelinesVersion || in.failed()) return corrupt_record("restart", key.view());
    return {};
}

void TimelineTable::digest(RecordWriter& out) const {
    if (restart_.floor != 0) write_restart(out);
    for (const auto& [session, list] : lists_) {
        out.id(session);
        list.write(out);
    }
}

Status TimelineTable::load(const storage::StateStore& store) {
    Status result = load_restart(store);
    if (!result.ok()) return result;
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
