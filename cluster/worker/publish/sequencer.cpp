#include "cluster/worker/publish/sequencer.h"

#include "cluster/group/group_ids.h"
#include "proto/base/assert.h"

namespace quorate::cluster {

bool Sequencer::receive(PortRef from, Ticket ticket, uint8_t flags,
                        const mqtt::MessageView& message) {
    if ((flags & WorkerParcel::kInOrder) != 0) {
        publish({from, ticket}, message, (flags & WorkerParcel::kSkipLoops) != 0);
    } else if ((flags & WorkerParcel::kWrite) != 0) {
        owner_.write(from, ticket, message);
    } else if ((flags & WorkerParcel::kRelease) != 0) {
        owner_.release(message.topic);
    } else {
        return false;
    }
    return true;
}

void Sequencer::publish(const LoopAsker& asker, const mqtt::MessageView& message, bool skip_loops) {
    const bool first = queues_.empty() || !queues_.contains(message.publisher);
    // A message that is not retained waits for its topic only if it is its publisher's oldest. It
    // then follows what the client's earlier connection has retained there (G5).
    const bool writes = message.retain || (first && owner_.holds(message.topic));
    if (first && !writes) return distribute(asker, message, skip_loops);
    std::string flat;
    mqtt::encode_message(flat, message);
    Item& item = queues_[message.publisher].emplace_back();
    item.asker = asker;
    item.message = SharedBytes(as_bytes(flat));
    item.skip_loops = skip_loops;
    if (!writes) return;
    item.state = State::Writing;
    const Ticket ticket = kWriteBit | next_write_++;
    writes_[ticket] = {message.publisher, &item};
    const WorkerId worker = owner_of(message.topic);
    // A publisher's oldest message waits for no other message of that publisher. So it cannot close
    // a cycle of waits, and need not be posted atomically.
    if (first && is_self(worker))
        return owner_.write(local_port(outbound_.self()), ticket, message);
    outbound_.worker(worker).owned.add(ticket, WorkerParcel::kWrite, message);
    outbound_.post_atomically();
}

bool Sequencer::on_taken(const TakenBatch::Taken& taken) {
    if ((taken.ticket & kWriteBit) == 0) return false;
    const auto found = writes_.find(taken.ticket);
    ASSERT(found != writes_.end(), "a write is answered once");
    const Write write = found->second;
    writes_.erase(found);
    write.item->state = taken.code == mqtt::ReasonCode::Success ? State::Written : State::Refused;
    write.item->code = taken.code;
    advance(write.publisher);
    return true;
}

void Sequencer::advance(uint64_t publisher) {
    const auto found = queues_.find(publisher);
    std::deque<Item>& queue = found->second;
    for (; !queue.empty() && queue.front().state != State::Writing; queue.pop_front()) {
        const Item& item = queue.front();
        if (item.state == State::Refused) {
            answers_.push_back({item.asker.port, {item.asker.ticket, 0, item.code}});
            continue;
        }
        const auto message = mqtt::decode_message(item.message.text());
        ASSERT(message.has_value(), "a message kept by this process is well formed");
        distribute(item.asker, *message, item.skip_loops);
        if (item.state == State::Written) releases_.emplace_back(message->topic);
    }
    if (queue.empty()) queues_.erase(found);
}

void Sequencer::distribute(const LoopAsker& asker, const mqtt::MessageView& message,
                           bool skip_loops) {
    // The loop may still be posting the publisher's previous message to another worker.
    if (!skip_loops) outbound_.post_atomically();
    distributing_ = true;
    owner_.distribute_now(asker.port, asker.ticket, message, skip_loops);
    distributing_ = false;
}

bool Sequencer::defer(PortRef asker, const TakenBatch::Taken& taken, uint64_t next_replay) {
    if (distributing_) {
        answers_.push_back({asker, taken});
        return true;
    }
    if (outbound_.exchange().is_loop(asker.port) || (taken.ticket & kWriteBit) == 0) return false;
    written_.push_back({asker, taken, next_replay});
    return true;
}

void Sequencer::end_turn(uint64_t oldest_replay) {
    for (; !written_.empty() && written_.front().next_replay <= oldest_replay;
         written_.pop_front()) {
        const Reply& reply = written_.front();
        if (reply.to.port == outbound_.self()) {
            (void)on_taken(reply.taken);
        } else {
            answers_.push_back(reply);
        }
    }
}

bool Sequencer::after_flush(uint64_t oldest_replay) {
    if (answers_.empty() && releases_.empty()) return false;
    for (const std::string& topic : std::exchange(releases_, {})) {
        // The topic stays held until its message has left for all shards, so that the next value
        // cannot overtake it (G4).
        if (unsent_ && unsent_(topic)) {
            releases_.push_back(topic);
            continue;
        }
        const WorkerId worker = owner_of(topic);
        if (is_self(worker)) {
            owner_.release(topic);
            continue;
        }
        mqtt::MessageView message;
        message.topic = topic;
        outbound_.worker(worker).owned.add(0, WorkerParcel::kRelease, message);
    }
    // A release may have answered the next write at once, and no further iteration may come.
    for (; !written_.empty() && written_.front().next_replay <= oldest_replay; written_.pop_front())
        answers_.push_back(written_.front());
    for (const Reply& reply : answers_)
        outbound_.taken(reply.to).push_back(reply.taken);
    answers_.clear();
    return true;
}

WorkerId Sequencer::owner_of(std::string_view topic) const {
    return outbound_.exchange().worker_of(group_of(shard_of_topic(topic, layout_)));
}

bool Sequencer::is_self(WorkerId worker) const {
    return outbound_.exchange().port_of(worker) == outbound_.self();
}

}  // namespace quorate::cluster
