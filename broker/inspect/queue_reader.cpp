#include "broker/inspect/queue_reader.h"

#include <algorithm>

#include <quorate/v1/inspect.pb.h>

#include "broker/inspect/loop_visit.h"
#include "broker/inspect/queue_page.h"
#include "broker/mqtt/pending_queue.h"
#include "cluster/runtime/node_look.h"

namespace quorate::broker {
namespace {

const char* queued_state(const cluster::SessionView& session,
                         const cluster::QueueEntryView& entry) {
    if (entry.pubrec_known) return "received";
    const uint64_t window_end = session.first_unacked.value() + session.receive_maximum;
    if (entry.dup || entry.number.value() < window_end) return "sent";
    return entry.expired ? "expired" : "waiting";
}

Status read_session_queue(const cluster::ShardRunner& shard, const v1::QueueQuestion& question,
                          v1::QueuePart& out) {
    const cluster::ShardState& state = shard.state();
    const auto session = cluster::find_session(state, question.client_id());
    if (!session.ok()) return session.error();
    if (session->history) {
        return Error{
            ErrorCode::InvalidArgument,
            "this session holds a history and has no queue; use `quoratectl history read`"};
    }
    if (!session->durable && session->connection) {
        out.set_node(node_of(session->connection->incarnation).value());
        out.set_loop(session->connection->loop.value());
        out.set_slot(session->connection->slot);
        return {};
    }
    QueueSource source;
    source.end = session->next.value();
    source.read = [&](uint64_t from, uint32_t count, const QueueSource::Visit& visit) {
        // A page from the newest end is within the limit already, and has to be read whole.
        const uint64_t bytes = question.newest_first() ? UINT64_MAX : kQueueStepBytes;
        return state.read_queue(session->id, MessageNumber(from), count, bytes, shard.time(),
                                [&](const cluster::QueueEntryView& entry) {
                                    return visit(entry.number.value(), entry.message,
                                                 queued_state(*session, entry));
                                });
    };
    source.page_before = [&](uint64_t before, uint32_t count) {
        return state.queue_page_before(session->id, MessageNumber(before), count, kQueueStepBytes)
            .value();
    };
    return read_queue_page(source, question, out);
}

Status read_group_queue(const cluster::ShardRunner& shard, const v1::QueueQuestion& question,
                        v1::QueuePart& out) {
    const cluster::ShardState& state = shard.state();
    const std::string& name = question.group();
    const auto group = state.group(name);
    if (!group)
        return Error{ErrorCode::NotFound, "no shared subscription $share/" + name + " exists"};
    if (group->role == cluster::GroupRole::Home) {
        for (uint32_t other = 0; other < shard.services().layout().shards; ++other) {
            if (ShardId(other) != shard.shard() && state.has_part(name, ShardId(other)))
                out.add_parts(other);
        }
    }
    QueueSource source;
    const cluster::ShardState::GroupQueue queue = state.group_queue(name);
    const MessageNumber last =
        queue.retrying == 0
            ? queue.last
            : state.group_page_before(name, MessageNumber(UINT64_MAX), 1, kQueueStepBytes);
    source.end = last.value() + 1;
    source.jobs = queue.declared != nullptr;
    source.dead_letters = source.jobs && queue.declared->dead_letters;
    source.retry_epoch_ms =
        shard.shared().wall_ms() - (shard.time().value() + state.clock().downtime_ms);
    source.read = [&](uint64_t from, uint32_t count, const QueueSource::Visit& visit) {
        return state.read_group(name, MessageNumber(from), count, shard.time(),
                                [&](MessageNumber number, const mqtt::MessageView& message) {
                                    return visit(number.value(), message, "waiting");
                                });
    };
    source.page_before = [&](uint64_t before, uint32_t count) {
        return state.group_page_before(name, MessageNumber(before), count, kQueueStepBytes).value();
    };
    return read_queue_page(source, question, out);
}

// Its numbers have no gaps, and its payloads are not copied, so bytes need no limit.
QueueSource memory_source(const PendingQueue* queue, LoopTime now) {
    const uint64_t first = queue != nullptr ? queue->popped() + 1 : 1;
    QueueSource source;
    source.end = first + (queue != nullptr ? queue->size() : 0);
    source.read = [queue, now](uint64_t from, uint32_t count, const QueueSource::Visit& visit) {
        if (queue == nullptr) return Status();
        queue->read(from, count, [&](uint64_t number, PendingQueue::Entry& entry) {
            const bool alive = entry.age(now);
            if (!alive) entry.message.message_expiry_s = 0;
            return visit(number, entry.message, alive ? "waiting" : "expired");
        });
        return Status();
    };
    source.page_before = [first](uint64_t before, uint32_t count) {
        return before <= first ? before : before - std::min<uint64_t>(count, before - first);
    };
    return source;
}

}  // namespace

Status read_shard_queue(const cluster::ShardRunner& shard, const v1::QueueQuestion& question,
                        v1::QueuePart& out) {
    return question.group().empty() ? read_session_queue(shard, question, out)
                                    : read_group_queue(shard, question, out);
}

Result<v1::QueuePart> read_memory_queue(const std::vector<FrontEnd*>& loops,
                                        const v1::QueueQuestion& question,
                                        std::chrono::milliseconds within) {
    const Error gone{ErrorCode::NotFound, question.client_id() + " has no session"};
    if (question.loop() >= loops.size()) return gone;
    FrontEnd& loop = *loops[question.loop()];
    auto answer = on_loop(loop, within, [&loop, question, gone]() -> Result<v1::QueuePart> {
        const Client* client = loop.client(question.slot());
        if (client == nullptr || client->client_id() != question.client_id()) return gone;
        v1::QueuePart out;
        const QueueSource source = memory_source(client->channel().pending(), loop.now());
        if (const Status read = read_queue_page(source, question, out); !read.ok())
            return read.error();
        return out;
    });
    if (!answer) return loop_is_busy();
    return std::move(*answer);
}

}  // namespace quorate::broker
