#include "cluster/worker/standalone_worker.h"

#include <utility>

#include "cluster/exchange/live_ticket.h"

namespace quorate::cluster {

void StandaloneWorker::receive_owned(const WorkerParcel& parcel) {
    parcel.owned.for_each([&](Ticket ticket, uint8_t flags, const mqtt::MessageView& message) {
        if (sequencer_.receive(parcel.from, ticket, flags, message)) return;
        owner_.publish(parcel.from, ticket, message, (flags & WorkerParcel::kSkipLoops) != 0);
    });
}

void StandaloneWorker::receive(const WorkerParcel& parcel) {
    for (const TakenBatch::Taken& taken : parcel.taken.taken) {
        if (!sequencer_.on_taken(taken)) owner_.on_taken(taken);
    }
}

void StandaloneWorker::to_group(const GroupRoute& group, Ticket ticket, const SharedBytes& flat,
                                const OutboxSource* source) {
    GroupPublish publish{local_port(outbound_.self()), group, ticket, flat, std::nullopt};
    if (source != nullptr) publish.source = *source;
    if (ticket == 0 && !outbound_.admit(group_of(group.shard), flat.size())) return;
    outbound_.leader(group_of(group.shard)).groups.push_back(std::move(publish));
}

void StandaloneWorker::send_live(ShardId shard, Term owner, const mqtt::MessageView& message) {
    outbound_.pass_live(group_of(shard), live_ticket({shard, owner}), message);
}

// Once a retained publish is answered, its loop distributes the publisher's next messages itself.
// So a message that waits behind a page of retained messages is answered only when it has left.
bool StandaloneWorker::to_live(ShardId shard, uint64_t token, const mqtt::MessageView& message) {
    // The sequencer's retained messages have waited for older pages already.
    auto* replay = sequencer_.distributing() ? nullptr : replayer_.replay_to(shard);
    if (replay != nullptr) return replayer_.wait_for(*replay, token, Term(), message) && token != 0;
    send_live(shard, Term(), message);
    return false;
}

void StandaloneWorker::answer(PortRef asker, const TakenBatch::Taken& taken) {
    if (sequencer_.defer(asker, taken, replayer_.next_replay())) return;
    outbound_.taken(asker).push_back(taken);
}

}  // namespace quorate::cluster
