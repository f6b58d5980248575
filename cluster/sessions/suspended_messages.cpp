#include "cluster/sessions/suspended_messages.h"

#include <utility>

#include "cluster/topics/state_key.h"
#include "proto/base/assert.h"
#include "proto/base/hash.h"
#include "proto/mqtt/topic.h"
#include "storage/keys.h"
#include "storage/state_store.h"

namespace quorate::cluster {
namespace {

constexpr uint8_t kBacklogVersion = 1;

// Part of the stored format.
enum class BacklogPart : uint8_t { Rights = 0, Progress = 1, Message = 2 };

StateKey backlog_key(SessionId session, BacklogPart part, MessageNumber number = {}) {
    return StateKey(Family::Suspended)
        .u64(session.value())
        .u8(static_cast<uint8_t>(part))
        .u64(number.value());
}

void write_backlog_progress(RecordWriter& out, const SuspendedMessages::Progress& progress) {
    out.u8(kBacklogVersion);
    out.id(progress.unsorted_end);
    out.u8(static_cast<uint8_t>(progress.release));
    out.id(progress.released_to);
}

void write_kept_message(RecordWriter& out, const EntryRecord& entry, std::string_view topic) {
    out.u8(kBacklogVersion);
    out.text(topic);
    write_entry_head(out, entry);
}

}  // namespace

void SuspendedMessages::set_rights(SessionId session, Suspensions rights,
                                   storage::StateBatch& batch) {
    batch.put_with(backlog_key(session, BacklogPart::Rights).view(), [&](RecordWriter& out) {
        out.u8(kBacklogVersion);
        rights.write(out);
    });
    all_[session].rights = std::move(rights);
}

void SuspendedMessages::set_progress(SessionId session, const Progress& progress,
                                     storage::StateBatch& batch) {
    all_.at(session).progress = progress;
    batch.put_with(backlog_key(session, BacklogPart::Progress).view(),
                   [&](RecordWriter& out) { write_backlog_progress(out, progress); });
}

void SuspendedMessages::count(Backlog& of, const Kept& message, bool enters) {
    const auto change = [enters](uint64_t& counter, uint64_t by) {
        counter = enters ? counter + by : counter - by;
    };
    auto& [topic, of_topic] = *message.topic;
    const bool alone = of_topic == (enters ? 0 : 1);
    const uint64_t index = kMessageIndexBytes + (alone ? kTopicIndexBytes + topic.size() : 0);
    change(of_topic, 1);
    change(of.bytes, message.entry.bytes);
    change(of.index_bytes, index);
    change(of.expiring, message.entry.expires_at != ClusterTime() ? 1 : 0);
    change(messages_, 1);
    change(bytes_, message.entry.bytes);
    change(index_bytes_, index);
}

void SuspendedMessages::insert(Backlog& to, MessageNumber number, EntryRecord entry,
                               std::string_view topic) {
    auto named = to.topics.find(topic);
    if (named == to.topics.end()) named = to.topics.emplace(topic, 0).first;
    entry.message = {};
    count(to, to.messages.emplace(number, Kept{std::move(entry), named}).first->second, true);
}

void SuspendedMessages::add(SessionId session, MessageNumber number, EntryRecord entry,
                            std::string_view topic, storage::StateBatch& batch) {
    batch.put_new_with(backlog_key(session, BacklogPart::Message, number).view(),
                       [&](RecordWriter& out) { write_kept_message(out, entry, topic); });
    insert(all_.at(session), number, std::move(entry), topic);
}

EntryRecord SuspendedMessages::take(SessionId session, MessageNumber number,
                                    storage::StateBatch& batch) {
    Backlog& from = all_.at(session);
    Kept message = std::move(from.messages.extract(number).mapped());
    count(from, message, false);
    if (message.topic->second == 0) from.topics.erase(message.topic);
    batch.remove(backlog_key(session, BacklogPart::Message, number).view());
    return std::move(message.entry);
}

void SuspendedMessages::erase(SessionId session, storage::StateBatch& batch) {
    ASSERT(all_.at(session).messages.empty(), "a backlog is erased with messages");
    all_.erase(session);
    batch.remove(backlog_key(session, BacklogPart::Rights).view());
    batch.remove(backlog_key(session, BacklogPart::Progress).view());
}

const char* SuspendedMessages::miscount() const {
    SuspendedMessages found;
    for (const auto& [session, backlog] : all_) {
        Backlog again;
        for (const auto& [number, message] : backlog.messages)
            found.insert(again, number, message.entry, message.topic->first);
        if (again.topics != backlog.topics) return "their topics are miscounted";
        if (again.bytes != backlog.bytes || again.index_bytes != backlog.index_bytes ||
            again.expiring != backlog.expiring)
            return "those of a session are miscounted";
    }
    const bool same = found.messages_ == messages_ && found.bytes_ == bytes_ &&
                      found.index_bytes_ == index_bytes_;
    return same ? nullptr : "they are miscounted";
}

uint64_t SuspendedMessages::digest() const {
    std::string bytes;
    RecordWriter out(bytes);
    for (const auto& [session, backlog] : all_) {
        out.id(session);
        backlog.rights.write(out);
        write_backlog_progress(out, backlog.progress);
        for (const auto& [number, message] : backlog.messages) {
            out.id(number);
            write_kept_message(out, message.entry, message.topic->first);
        }
        out.u64(hash64(std::exchange(bytes, {})));
    }
    return hash64(bytes);
}

bool SuspendedMessages::load_record(std::string_view key, std::string_view value,
                                    MessageStore& bodies) {
    storage::KeyReader at(key);
    at.u8();
    const SessionId session(at.u64());
    const auto part = static_cast<BacklogPart>(at.u8());
    const MessageNumber number(at.u64());
    RecordReader in(value);
    if (at.failed() || !at.rest().empty() || in.u8() != kBacklogVersion ||
        (part == BacklogPart::Message) == (number == MessageNumber()))
        return false;
    if (part == BacklogPart::Rights) {
        all_[session].rights = Suspensions::read(in);
        return in.finished();
    }
    const auto found = all_.find(session);
    if (found == all_.end()) return false;
    if (part == BacklogPart::Progress) {
        Progress& progress = found->second.progress;
        progress = {in.id<MessageNumber>(), static_cast<Release>(in.u8()), in.id<MessageNumber>()};
        return in.finished() && progress.release <= Release::Drop;
    }
    const std::string_view topic = in.text();
    EntryRecord entry;
    if (part != BacklogPart::Message || in.failed() || !mqtt::valid_topic_name(topic) ||
        !read_entry(in.rest(), entry) || entry.share != 0 || !bodies.restore_reference(entry.body))
        return false;
    insert(found->second, number, std::move(entry), topic);
    return true;
}

Status SuspendedMessages::load(const storage::StateStore& store, MessageStore& bodies) {
    Status result;
    const Status scanned =
        store.scan(StateKey(Family::Suspended).view(), family_end(Family::Suspended),
                   [&](std::string_view key, std::string_view value) {
                       if (!load_record(key, value, bodies))
                           result = corrupt_record("suspended message", key);
                       return result.ok();
                   });
    return scanned.ok() ? result : scanned;
}

}  // namespace quorate::cluster
