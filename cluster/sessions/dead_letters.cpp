#include "cluster/sessions/dead_letters.h"

#include "cluster/topics/state_key.h"
#include "proto/base/hash.h"
#include "storage/keys.h"
#include "storage/state_store.h"

namespace quorate::cluster {
namespace {

constexpr uint8_t kLetterVersion = 1;
constexpr uint64_t kCountersNumber = 0;  // in place of a letter's number

StateKey letter_key(SessionId session, uint64_t number) {
    return StateKey(Family::DeadLetter).u64(session.value()).u64(number);
}

void write_letter(RecordWriter& out, const DeadLetters::Letter& letter) {
    out.u8(kLetterVersion);
    out.id(letter.body);
    out.id(letter.place);
    out.u32(letter.message_bytes);
    out.u8(static_cast<uint8_t>(letter.kind));
    out.u8(static_cast<uint8_t>(letter.qos));
    out.u8(letter.retain ? 1 : 0);
}

bool read_letter(std::string_view value, DeadLetters::Letter& letter,
                 DeadLetters::Rejection& rejection) {
    RecordReader in(value);
    const uint8_t version = in.u8();
    letter.body = in.id<BodyId>();
    letter.place = in.id<MessageNumber>();
    letter.message_bytes = in.u32();
    const uint8_t kind = in.u8();
    const uint8_t qos = in.u8();
    const uint8_t retain = in.u8();
    rejection.at_ms = in.u64();
    rejection.cause = in.text();
    letter.cause_bytes = static_cast<uint32_t>(rejection.cause.size());
    letter.kind = static_cast<DeadLetterKind>(kind);
    letter.qos = static_cast<mqtt::QoS>(qos);
    letter.retain = retain == 1;
    return in.finished() && version == kLetterVersion && qos <= 2 && retain <= 1 &&
           letter.kind <= DeadLetterKind::Partial;
}

void put_letter_counters(SessionId session, const DeadLetters::Queue& queue,
                         storage::StateBatch& batch) {
    batch.put_with(letter_key(session, kCountersNumber).view(), [&queue](RecordWriter& out) {
        out.u8(kLetterVersion);
        out.u64(queue.next);
        out.u64(queue.dropped);
    });
}

}  // namespace

// Letters of other kinds may have the same place. They came before the message was queued, or stand
// for a part of it, so the message's own letter is the last one with that place.
uint64_t DeadLetters::Queue::letter_of(MessageNumber message) const {
    auto at = order.upper_bound({message, UINT64_MAX});
    if (at == order.begin() || (--at)->first != message) return 0;
    return letters.at(at->second).kind == DeadLetterKind::Queued ? at->second : 0;
}

const DeadLetters::Queue* DeadLetters::find(SessionId session) const {
    const auto found = queues_.find(session);
    return found == queues_.end() ? nullptr : &found->second;
}

Result<DeadLetters::Rejection> DeadLetters::read(SessionId session, uint64_t number,
                                                 const storage::StateStore& store) {
    const StateKey key = letter_key(session, number);
    std::string value;
    const Result<bool> found = store.get(key.view(), value);
    if (!found.ok()) return found.error();
    Letter letter;
    Rejection rejection;
    if (*found && read_letter(value, letter, rejection)) return rejection;
    return corrupt_record("dead letter", key.view());
}

void DeadLetters::insert(Queue& queue, uint64_t number, const Letter& letter) {
    ++size_;
    queue.bytes += letter.bytes();
    queue.letters.emplace_hint(queue.letters.end(), number, letter);
    if (letter.kind != DeadLetterKind::Partial) queue.order.emplace(letter.place, number);
}

void DeadLetters::add(SessionId session, Letter letter, const Rejection& rejection,
                      storage::StateBatch& batch) {
    Queue& queue = queues_[session];
    const uint64_t number = queue.next++;
    letter.cause_bytes = static_cast<uint32_t>(rejection.cause.size());
    insert(queue, number, letter);
    put_letter_counters(session, queue, batch);
    batch.put_new_with(letter_key(session, number).view(), [&](RecordWriter& out) {
        write_letter(out, letter);
        out.u64(rejection.at_ms);
        out.text(rejection.cause);
    });
}

DeadLetters::Letter DeadLetters::take(SessionId session, uint64_t number,
                                      storage::StateBatch& batch) {
    Queue& queue = queues_.at(session);
    const Letter letter = queue.letters.at(number);
    queue.letters.erase(number);
    queue.order.erase({letter.place, number});
    queue.bytes -= letter.bytes();
    --size_;
    batch.remove(letter_key(session, number).view());
    return letter;
}

void DeadLetters::count_dropped(SessionId session, uint64_t letters, storage::StateBatch& batch) {
    Queue& queue = queues_.at(session);
    queue.dropped += letters;
    put_letter_counters(session, queue, batch);
}

void DeadLetters::erase(SessionId session, MessageStore& bodies, storage::StateBatch& batch) {
    const auto gone = queues_.extract(session);
    if (!gone) return;
    size_ -= gone.mapped().letters.size();
    for (const auto& [number, letter] : gone.mapped().letters) {
        bodies.release(letter.body);
        batch.remove(letter_key(session, number).view());
    }
    batch.remove(letter_key(session, kCountersNumber).view());
}

uint64_t DeadLetters::digest() const {
    uint64_t sum = 0;
    std::string bytes;
    for (const auto& [session, queue] : queues_) {
        bytes.clear();
        RecordWriter out(bytes);
        out.id(session);
        out.u64(queue.next);
        out.u64(queue.dropped);
        out.u64(queue.bytes);
        for (const auto& [number, letter] : queue.letters) {
            out.u64(number);
            write_letter(out, letter);
        }
        sum = hash64(bytes, sum);
    }
    return sum;
}

bool DeadLetters::load_record(std::string_view key, std::string_view value, MessageStore& bodies) {
    storage::KeyReader at(key);
    at.u8();
    const SessionId session(at.u64());
    const uint64_t number = at.u64();
    if (at.failed() || !at.rest().empty()) return false;
    Queue& queue = queues_[session];
    if (number == kCountersNumber) {
        RecordReader in(value);
        const uint8_t version = in.u8();
        queue.next = in.u64();
        queue.dropped = in.u64();
        return in.finished() && version == kLetterVersion && queue.next != kCountersNumber;
    }
    Letter letter;
    Rejection rejection;
    if (number >= queue.next || !read_letter(value, letter, rejection) ||
        !bodies.restore_reference(letter.body))
        return false;
    insert(queue, number, letter);
    return true;
}

Status DeadLetters::load(const storage::StateStore& store, MessageStore& bodies) {
    Status result;
    const Status scanned =
        store.scan(StateKey(Family::DeadLetter).view(), family_end(Family::DeadLetter),
                   [&](std::string_view key, std::string_view value) {
                       if (!load_record(key, value, bodies))
                           result = corrupt_record("dead letter", key);
                       return result.ok();
                   });
    return scanned.ok() ? result : scanned;
}

}  // namespace quorate::cluster
