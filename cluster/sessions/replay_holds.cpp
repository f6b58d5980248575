#include "cluster/sessions/replay_holds.h"

#include <string>
#include <utility>

#include "cluster/topics/state_key.h"
#include "proto/base/assert.h"
#include "proto/base/hash.h"
#include "storage/keys.h"
#include "storage/state_store.h"

namespace quorate::cluster {
namespace {

constexpr uint8_t kVersion = 1;

// Part of the stored format.
enum class Part : uint8_t { Progress = 0, Held = 1, Mark = 2 };

StateKey key_of(SessionId session, Part part, uint64_t id = 0) {
    return StateKey(Family::ReplayHold).u64(session.value()).u8(static_cast<uint8_t>(part)).u64(id);
}

void write(RecordWriter& out, const ReplayHolds::Held& message) {
    out.u8(kVersion);
    out.id(message.after.epoch);
    out.id(message.after.number);
    out.u64(message.topic);
    write_entry_head(out, message.entry);
}

void write(RecordWriter& out, const ReplayHolds::Mark& mark) {
    out.u8(kVersion);
    out.id(mark.after.epoch);
    out.id(mark.after.number);
    out.u64(mark.payload);
    out.id(mark.held);
    out.id(mark.number);
}

}  // namespace

const ReplayHolds::Hold* ReplayHolds::find(SessionId session) const {
    const auto found = holds_.find(session);
    return found == holds_.end() ? nullptr : &found->second;
}

void ReplayHolds::note_progress(SessionId session, ClusterTime now, storage::StateBatch& batch) {
    holds_[session].progress_at = now;
    batch.put_with(key_of(session, Part::Progress).view(), [now](RecordWriter& out) {
        out.u8(kVersion);
        out.id(now);
    });
}

void ReplayHolds::add(Hold& to, Held message) {
    ++held_;
    to.bytes += message.entry.bytes;
    const BodyId body = message.entry.body;
    to.held.emplace_hint(to.held.end(), body, std::move(message));
}

void ReplayHolds::add(Hold& to, uint64_t topic, const Mark& mark) {
    ++marks_;
    to.marks.emplace(topic, mark);
    if (mark.number != MessageNumber()) to.topics.emplace(mark.number, topic);
}

void ReplayHolds::hold(SessionId session, Held message, storage::StateBatch& batch) {
    batch.put_new_with(key_of(session, Part::Held, message.entry.body.value()).view(),
                       [&](RecordWriter& out) { write(out, message); });
    add(holds_.at(session), std::move(message));
}

ReplayHolds::Held ReplayHolds::take_first(SessionId session, storage::StateBatch& batch) {
    Hold& from = holds_.at(session);
    Held message = std::move(from.held.extract(from.held.begin()).mapped());
    --held_;
    from.bytes -= message.entry.bytes;
    batch.remove(key_of(session, Part::Held, message.entry.body.value()).view());
    return message;
}

void ReplayHolds::set_mark(SessionId session, uint64_t topic, const std::optional<Mark>& mark,
                           storage::StateBatch& batch) {
    Hold& of = holds_.at(session);
    if (const auto old = of.marks.extract(topic)) {
        --marks_;
        of.topics.erase(old.mapped().number);
    }
    const StateKey key = key_of(session, Part::Mark, topic);
    if (!mark) return batch.remove(key.view());
    const Mark& stored = *mark;
    add(of, topic, stored);
    batch.put_with(key.view(), [&](RecordWriter& out) { write(out, stored); });
}

void ReplayHolds::dropped(SessionId session, MessageNumber number, storage::StateBatch& batch) {
    const Hold* of = find(session);
    if (of == nullptr) return;
    const auto found = of->topics.find(number);
    if (found != of->topics.end()) set_mark(session, found->second, std::nullopt, batch);
}

void ReplayHolds::erase(SessionId session, storage::StateBatch& batch) {
    const auto gone = holds_.extract(session);
    if (!gone) return;
    ASSERT(gone.mapped().held.empty(), "a hold is erased with messages");
    marks_ -= gone.mapped().marks.size();
    for (const auto& [topic, mark] : gone.mapped().marks)
        batch.remove(key_of(session, Part::Mark, topic).view());
    batch.remove(key_of(session, Part::Progress).view());
}

uint64_t ReplayHolds::digest() const {
    std::string bytes;
    RecordWriter out(bytes);
    for (const auto& [session, each] : holds_) {
        out.id(session);
        out.id(each.progress_at);
        for (const auto& [body, message] : each.held)
            write(out, message);
        for (const auto& [topic, mark] : each.marks) {
            out.u64(topic);
            write(out, mark);
        }
    }
    return hash64(bytes);
}

bool ReplayHolds::load_record(std::string_view key, std::string_view value, MessageStore& bodies) {
    storage::KeyReader at(key);
    at.u8();
    const SessionId session(at.u64());
    const auto part = static_cast<Part>(at.u8());
    const uint64_t id = at.u64();
    RecordReader in(value);
    if (at.failed() || !at.rest().empty() || in.u8() != kVersion) return false;
    if (part == Part::Progress) {
        holds_[session].progress_at = in.id<ClusterTime>();
        return id == 0 && in.finished();
    }
    const auto found = holds_.find(session);
    if (found == holds_.end()) return false;
    const ReplayId after{in.id<Epoch>(), in.id<CommandNumber>()};
    if (part == Part::Mark) {
        add(found->second, id, {after, in.u64(), in.id<BodyId>(), in.id<MessageNumber>()});
        return in.finished();
    }
    Held message{after, in.u64(), {}};
    if (part != Part::Held || in.failed() || !read_entry(in.rest(), message.entry) ||
        message.entry.body != BodyId(id) || !bodies.restore_reference(message.entry.body)) {
        return false;
    }
    message.entry.message = {};
    add(found->second, std::move(message));
    return true;
}

Status ReplayHolds::load(const storage::StateStore& store, MessageStore& bodies) {
    Status result;
    const Status scanned =
        store.scan(StateKey(Family::ReplayHold).view(), family_end(Family::ReplayHold),
                   [&](std::string_view key, std::string_view value) {
                       if (!load_record(key, value, bodies))
                           result = corrupt_record("replay hold", key);
                       return result.ok();
                   });
    return scanned.ok() ? result : scanned;
}

}  // namespace quorate::cluster
