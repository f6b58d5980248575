// What the leader of a connector's shard says of its dead letters, and does with them.
//
// Thread: the inspector's; it waits for the worker. Errors: as ShardLook. Bounded: a page has at
// most 500 dead letters, and reads about 4 MiB.
#include <algorithm>

#include <fmt/format.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/queues/message_selection.h"
#include "broker/inspect/inspected.h"
#include "broker/inspect/own_facts.h"
#include "proto/mqtt/origin.h"
#include "proto/mqtt/properties.h"

namespace quorate::broker {
namespace {

constexpr uint32_t kLetterPageEntries = 500;
constexpr uint32_t kLetterReadEntries = 2000;
constexpr std::size_t kLetterPageBytes = 512U << 10;
constexpr std::size_t kLetterReadBytes = 4U << 20;
constexpr std::size_t kLetterPayloadBytes = 3U << 20;  // what links and gRPC's clients take at once

std::string letter_id(uint32_t partition, uint64_t number) {
    return fmt::format("{}-{}", partition, number);
}

std::string letter_time(uint64_t ms) {
    return until_text(std::chrono::milliseconds(static_cast<int64_t>(ms)));
}

void describe_letter(const cluster::DeadLetterView& letter, uint32_t partition,
                     v1::DeadLetter& out) {
    using enum cluster::DeadLetterKind;
    out.set_id(letter_id(partition, letter.number));
    out.set_rejected_at(letter_time(letter.at_ms));
    out.set_topic(readable(std::string(letter.message.topic)));
    out.set_qos(static_cast<uint32_t>(letter.message.qos));
    out.set_retain(letter.message.retain);
    out.set_bytes(letter.message.payload.size());
    out.set_cause(std::string(letter.cause));
    out.set_kind("out");
    if (letter.kind == Inbound) out.set_kind("in");
    if (letter.kind == Partial) out.set_kind("partial");
    out.set_queue_number(letter.queued_as.value());
    const auto origin = mqtt::decode_origin(letter.message.origin);
    if (!origin) return;
    out.set_client_id(readable(std::string(origin->client_id)));
    out.set_user(readable(std::string(origin->user)));
    if (origin->received_us != 0) out.set_received_at(letter_time(origin->received_us / 1000));
}

void describe_content(const mqtt::MessageView& message, v1::DeadLetterShowReply& out) {
    constexpr std::size_t kPropertyBytesMax = 256U << 10;
    out.set_payload(std::string(message.payload.substr(0, kLetterPayloadBytes)));
    for (const mqtt::Property& each :
         mqtt::PropertyView(message.forward.substr(0, kPropertyBytesMax))) {
        if (each.id == mqtt::PropertyId::ContentType) out.set_content_type(std::string(each.text));
        if (each.id != mqtt::PropertyId::UserProperty) continue;
        v1::DeadLetterShowReply::Property& added = *out.add_user_properties();
        added.set_name(std::string(each.text));
        added.set_value(std::string(each.value));
    }
}

Status read_letters(const cluster::ShardState& state, const cluster::SessionView& session,
                    const v1::DeadLetterQuestion& question, v1::DeadLetterPart& out) {
    const v1::DeadLetterQuestion::Read& read = question.read();
    out.set_next_number(session.dead_letters.next);
    if (read.limit() == 0) return {};
    uint32_t room = std::min(read.limit(), kLetterPageEntries);
    std::size_t page_bytes = 0;
    std::size_t read_bytes = 0;
    uint32_t seen = 0;
    uint64_t last = 0;
    v1::DeadLetterListReply& page = *out.mutable_page();
    return state.read_dead_letters(session.id, read.from(), [&](const auto& letter) {
        if (read.payload()) {
            describe_letter(letter, question.partition(),
                            *out.mutable_shown()->mutable_dead_letter());
            describe_content(letter.message, *out.mutable_shown());
            return false;
        }
        if (read.before() != 0 && letter.number >= read.before()) return false;
        if (room == 0 || seen++ == kLetterReadEntries || page_bytes >= kLetterPageBytes ||
            read_bytes >= kLetterReadBytes) {
            page.set_next(letter_id(question.partition(), last));
            return false;
        }
        last = letter.number;
        read_bytes += letter.message.payload.size();
        if (!is_selected(read.only(), letter.message.topic, letter.at_ms)) return true;
        --room;
        v1::DeadLetter& added = *page.add_dead_letters();
        describe_letter(letter, question.partition(), added);
        page_bytes += added.ByteSizeLong();
        return true;
    });
}

Status read_head(const cluster::ShardRunner& shard, const cluster::SessionView& session,
                 const v1::DeadLetterQuestion& question, v1::DeadLetterPart& out) {
    const uint64_t through = question.head().through();
    const cluster::QueueHead head = shard.state().queue_head(
        session.id, question.head().count(), MessageNumber(through == 0 ? UINT64_MAX : through));
    out.set_window(head.window);
    out.set_more(head.more);
    out.set_queue_next(session.next.value());
    v1::ConnectorSkipReply& reply = *out.mutable_head();
    reply.set_skipped(head.messages);
    reply.set_through(head.last.value());
    if (const uint64_t letter = shard.state().dead_letter_of(session.id, MessageNumber(through)))
        reply.set_dead_letter(letter_id(question.partition(), letter));
    if (head.messages == 0) return {};
    return shard.state().read_queue(session.id, head.first, 1, kLetterReadBytes, shard.time(),
                                    [&reply](const cluster::QueueEntryView& entry) {
                                        reply.set_topic(readable(std::string(entry.message.topic)));
                                        return false;
                                    });
}

Status take_letters(const cluster::ShardLook& look, const v1::DeadLetterQuestion& question,
                    v1::DeadLetterPart& out) {
    const v1::DeadLetterQuestion::Take& take = question.take();
    const auto done = look.take_dead_letters(
        question.client_id(),
        {SessionId(),
         take.redrive() ? cluster::DeadLetterFate::Redrive : cluster::DeadLetterFate::Purge,
         take.before(),
         {take.numbers().begin(), take.numbers().end()}},
        take.dry_run() ? cluster::Effect::DryRun : cluster::Effect::Real);
    if (!done.ok()) return done.error().code == ErrorCode::NotFound ? Status() : done.error();
    out.set_taken(done->removed);
    out.set_left(done->kept);
    return {};
}

}  // namespace

// A partition without a session has nothing.
Result<v1::DeadLetterPart> requests::HandleDeadLetters::answer(const InspectedShard& led,
                                                               const Question& question) {
    v1::DeadLetterPart part;
    const auto read = [&](const cluster::ShardRunner& shard) -> Status {
        const auto session = shard.state().session(question.client_id());
        if (!session) return {};
        return question.has_head() ? read_head(shard, *session, question, part)
                                   : read_letters(shard.state(), *session, question, part);
    };
    const Status status =
        question.has_take() ? take_letters(led.look, question, part) : led.look.read(read);
    if (!status.ok()) return status.error();
    return part;
}

}  // namespace quorate::broker
