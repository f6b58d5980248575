#include "cluster/port/local_port.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "cluster/exchange/live_ticket.h"
#include "cluster/group/group_ids.h"

namespace quorate::cluster {

LocalPort::LocalPort(const Context& context, LoopSink& sink)
    : PortBase(context, sink),
      at_workers_({context.credit.publishes_max, context.credit.bytes_max}),
      at_loops_(context.exchange.loops(),
                Credit({context.credit.loop_publishes_max, context.credit.loop_bytes_max})) {}

bool LocalPort::take_credit(std::size_t bytes) {
    if (!at_workers_.take(bytes)) {
        refused_ = true;
        return false;
    }
    outstanding_.push_back(bytes);
    return true;
}

// Returns the credit of the oldest publish. Answers come roughly in the order of the publishes, and
// it does not matter whose bytes are returned first.
void LocalPort::return_credit() {
    if (outstanding_.empty()) return;
    at_workers_.answered({1, outstanding_.front()});
    outstanding_.pop_front();
}

bool LocalPort::publish_to_owner(Ticket ticket, const mqtt::MessageView& message, bool skip_loops) {
    if (!take_credit(message.payload.size() + message.topic.size())) return false;
    const GroupId group = group_of(shard_of_topic(message.topic, context_.layout));
    outbound_.leader(group).owned.add(ticket, skip_loops ? WorkerParcel::kSkipLoops : 0, message);
    return true;
}

bool LocalPort::publish_in_order(WorkerId via, Ticket ticket, const mqtt::MessageView& message,
                                 bool skip_loops) {
    if (!take_credit(message.payload.size() + message.topic.size())) return false;
    const uint8_t skip = skip_loops ? WorkerParcel::kSkipLoops : 0;
    outbound_.worker(via).owned.add(ticket, WorkerParcel::kInOrder | skip, message);
    // The publisher's previous message may be in this iteration's parcel for another worker.
    if (!skip_loops) outbound_.post_atomically();
    return true;
}

void LocalPort::publish_to_shard(ShardId shard, const mqtt::MessageView& message) {
    outbound_.pass_live(group_of(shard), live_ticket({shard, {}}), message);
}

bool LocalPort::publish_to_group(const GroupRoute& group, Ticket ticket,
                                 const mqtt::MessageView& message) {
    if (ticket != 0 && !take_credit(message.payload.size() + message.topic.size())) return false;
    const GroupId leads = group_of(group.shard);
    if (ticket == 0 && !outbound_.admit(leads, message.payload.size())) return true;
    outbound_.leader(leads).group_batch.add(group, ticket, message);
    return true;
}

void LocalPort::publish_to_loop(LoopId loop, Ticket ticket, const mqtt::MessageView& message,
                                const SharedBytes& payload) {
    if (ticket != 0) {
        at_loops_[loop.value()].use(message.payload.size() + message.topic.size());
    } else if (!outbound_.admit(loop, message.payload.size())) {
        return;
    }
    PublishBatch& batch = outbound_.loop(loop).publishes;
    if (payload.empty()) return batch.add(ticket, 0, message);
    batch.add(ticket, message, payload);
}

bool LocalPort::loops_ready(uint64_t loops) {
    for (; loops != 0; loops &= loops - 1) {
        if (!at_loops_[static_cast<std::size_t>(std::countr_zero(loops))].covers(1)) {
            refused_ = true;
            return false;
        }
    }
    return true;
}

void LocalPort::return_loop_credit(LoopId loop, std::size_t answers) {
    Credit& there = at_loops_[loop.value()];
    const CreditAmount used = there.used();
    if (used.items > 0) there.answered({answers, used.bytes / used.items * answers});
}

bool LocalPort::relaxed() const {
    return at_workers_.relaxed() && std::ranges::all_of(at_loops_, &Credit::relaxed);
}

void LocalPort::on_taken(const LoopParcel& parcel) {
    const std::size_t answers = parcel.taken.taken.size();
    const PortRef from = parcel.from;
    if (from.local() && context_.exchange.is_loop(from.port)) {
        return_loop_credit(context_.exchange.loop_at(from.port), answers);
    } else {
        for (std::size_t i = 0; i < answers; ++i)
            return_credit();
    }
    sink_.on_taken(parcel.taken);
}

void LocalPort::receive() {
    const auto now = take_mail(SystemClock());
    for (; !arrived_.empty() && give_messages(arrived_.front(), now); arrived_.pop_front()) {
        const LoopParcel& parcel = *arrived_.front().parcel;
        if (!parcel.taken.taken.empty()) on_taken(parcel);
        give_answers(parcel);
    }
    if (refused_ && relaxed()) {
        refused_ = false;
        sink_.on_credit();
    }
}

void LocalPort::send_routes() {
    if (route_ops_.empty()) return;
    Exchange& exchange = context_.exchange;
    auto parcel = std::make_unique<LoopParcel>();
    parcel->from = local_port(outbound_.self());
    std::erase(route_tokens_, uint64_t{0});  // token 0 asks for no answer
    parcel->shown = std::exchange(route_tokens_, {});
    context_.directory.change(std::exchange(route_ops_, {}), [&exchange, loop = context_.loop,
                                                              held = std::move(parcel)]() mutable {
        if (!held->shown.empty()) exchange.post(loop, std::move(held));
    });
}

void LocalPort::flush() {
    send_routes();
    outbound_.flush();
    reader_.unpin();
}

}  // namespace quorate::cluster
