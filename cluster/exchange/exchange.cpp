#include "cluster/exchange/exchange.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "cluster/group/group_ids.h"
#include "cluster/stream/flat_run.h"
#include "proto/base/assert.h"

namespace quorate::cluster {

void Exchange::set_loop(LoopId loop, Tell tell) {
    ASSERT(loop.value() < loops_, "no such loop");
    Door& door = doors_[loop.value()];
    door.tell = std::move(tell);
    door.open.store(true);
    if (door.mailbox.size() > 0) door.tell(std::nullopt);
}

void Exchange::post(LoopId loop, std::unique_ptr<LoopParcel> parcel, std::optional<LoopId> on) {
    // What a loop sends itself comes back by way of the directory's thread.
    const PortRef from = parcel->from;
    unread_[loop.value()].bytes.fetch_add(parcel->message_bytes(), std::memory_order_relaxed);
    std::optional<LoopId> sender = on == loop ? std::nullopt : on;
    if (from.local() && is_loop(from.port) && from.port != port_of(loop)) {
        sender = loop_at(from.port);
    }
    Door& door = doors_[loop.value()];
    door.mailbox.push_reserved(std::move(parcel));
    if (door.open.load()) door.tell(sender);
}

void Exchange::post(WorkerId worker, std::unique_ptr<WorkerParcel> parcel) {
    unread_[port_of(worker).value()].bytes.fetch_add(parcel->message_bytes(),
                                                     std::memory_order_relaxed);
    post_to_worker_(worker, std::move(parcel));
}

void Exchange::broadcast(const PortRef& from, const TransferNotice& notice) {
    for (uint16_t at = 0; notice.for_loops() && !loops_stopped() && at < loops_; ++at) {
        auto parcel = std::make_unique<LoopParcel>();
        parcel->from = from;
        parcel->transfer_notices.push_back(notice);
        post(LoopId(at), std::move(parcel));
    }
    for (uint16_t at = 0; notice.for_workers() && at < workers_; ++at) {
        auto parcel = std::make_unique<WorkerParcel>();
        parcel->from = from;
        parcel->transfer_notices.push_back(notice);
        post(WorkerId(at), std::move(parcel));
    }
}

uint64_t Exchange::unread() const {
    uint64_t sum = 0;
    for (const Unread& port : unread_)
        sum += port.bytes.load(std::memory_order_relaxed);
    return sum;
}

Outbound::Outbound(Exchange& exchange, PortId self, const OtherNodes* others)
    : exchange_(exchange),
      self_(self),
      others_(others),
      loops_(exchange.loops()),
      workers_(exchange.workers()) {
    if (others == nullptr) return;
    remote_.emplace(others->office, self);
    remote_->share_payloads(others->peers, others->clock, exchange.fan_out().link_window_bytes);
    remote_->witnesses().emplace(others->self, others->leaders.own_terms());
}

std::optional<NodeId> Outbound::elsewhere(GroupId group) const {
    if (others_ == nullptr) return std::nullopt;
    const NodeId node = others_->leaders.at(group).node;
    if (node == others_->self) return std::nullopt;
    return node;
}

// The ports of all nodes are numbered alike: loops first.
PortRef Outbound::remote_port(const ConnectionRef& connection) const {
    return {connection.incarnation, exchange_.port_of(connection.loop)};
}

WorkerParcel& Outbound::leader(GroupId group) {
    const auto node = elsewhere(group);
    if (!node) return worker(exchange_.worker_of(group));
    if (*node != NodeId()) return remote_->leaders(*node);
    nowhere_used_ = true;
    return nowhere_;
}

LoopParcel& Outbound::at(const ConnectionRef& connection) {
    if (here(connection.incarnation)) return loop(connection.loop);
    return remote_->loop(remote_port(connection));
}

LoopParcel& Outbound::at(const PortRef& loop_port) {
    if (here(loop_port.node)) return loop(exchange_.loop_at(loop_port.port));
    return remote_->loop(loop_port);
}

WorkerParcel& Outbound::shard_on(Incarnation start, ShardId shard) {
    if (here(start)) return worker(exchange_.worker_of(group_of(shard)));
    return remote_->leaders(node_of(start));
}

LoopParcel& Outbound::loop(LoopId loop) {
    auto& parcel = loops_[loop.value()];
    if (parcel == nullptr) {
        parcel = std::make_unique<LoopParcel>();
        parcel->from = local_port(self_);
        parcel->publishes.from = local_port(self_);
        dirty_loops_.push_back(loop.value());
    }
    return *parcel;
}

WorkerParcel& Outbound::worker(WorkerId worker) {
    auto& parcel = workers_[worker.value()];
    if (parcel == nullptr) {
        parcel = std::make_unique<WorkerParcel>();
        parcel->from = local_port(self_);
        parcel->owned.from = local_port(self_);
        parcel->live.from = local_port(self_);
        dirty_workers_.push_back(worker.value());
    }
    ++parcel->additions;
    return *parcel;
}

// Of this node a port is a loop's or a worker's by its number; of another, only the asker knows.
std::vector<TakenBatch::Taken>& Outbound::taken(const PortRef& asker) {
    if (!here(asker.node)) return remote_->worker(asker).taken.taken;
    if (exchange_.is_loop(asker.port)) return loop(exchange_.loop_at(asker.port)).taken.taken;
    return worker(exchange_.worker_at(asker.port)).taken.taken;
}

std::vector<GroupAnswer>& Outbound::answers(const PortRef& asker) {
    if (!here(asker.node)) return remote_->worker(asker).answers;
    if (exchange_.is_loop(asker.port)) return loop(exchange_.loop_at(asker.port)).answers;
    return worker(exchange_.worker_at(asker.port)).answers;
}

std::vector<HistoryReply>& Outbound::history_replies(const PortRef& asker) {
    if (!here(asker.node)) return remote_->worker(asker).history_replies;
    if (exchange_.is_loop(asker.port)) return loop(exchange_.loop_at(asker.port)).history_replies;
    return worker(exchange_.worker_at(asker.port)).history_replies;
}

std::vector<RetainedPage>& Outbound::pages(const PortRef& asker) {
    if (!here(asker.node)) return remote_->loop(asker).retained;
    return loop(exchange_.loop_at(asker.port)).retained;
}

std::vector<RetainedPage>& Outbound::later_pages(LoopId id) {
    if (loop(id).publishes.count > 0) {
        exchange_.post(id, std::move(loops_[id.value()]));
        std::erase(dirty_loops_, id.value());
    }
    return loop(id).retained;
}

std::vector<StreamAnswer>& Outbound::stream_answers(const PortRef& asker) {
    if (!here(asker.node)) return remote_->loop(asker).stream_answers;
    return loop(exchange_.loop_at(asker.port)).stream_answers;
}

std::vector<NodeCopyAnswer>& Outbound::copy_answers(const PortRef& asker) {
    if (!here(asker.node)) return remote_->worker(asker).copy_answers;
    return worker(exchange_.worker_at(asker.port)).copy_answers;
}

bool Outbound::admit(PortId port, uint64_t staged, uint64_t bytes) {
    uint64_t& admitted = admitted_[port.value()];
    const uint64_t waits = exchange_.unread(port) + std::max(staged, admitted);
    if (waits > 0 && waits + bytes > exchange_.unread_bytes_max()) {
        exchange_.count_drop();
        return false;
    }
    admitted += bytes;
    return true;
}

bool Outbound::admit(LoopId loop, uint64_t bytes) {
    const auto& parcel = loops_[loop.value()];
    const uint64_t staged =
        parcel == nullptr ? 0 : parcel->publishes.bytes.size() + parcel->deliveries.bytes.size();
    return admit(exchange_.port_of(loop), staged, bytes);
}

bool Outbound::admit(WorkerId worker, uint64_t bytes) {
    const auto& parcel = workers_[worker.value()];
    const uint64_t staged =
        parcel == nullptr ? 0 : parcel->live.bytes.size() + parcel->group_batch.bytes.size();
    return admit(exchange_.port_of(worker), staged, bytes);
}

bool Outbound::admit(GroupId group, uint64_t bytes) {
    return elsewhere(group) || admit(exchange_.worker_of(group), bytes);
}

bool Outbound::admit(const ConnectionRef& connection, uint64_t bytes) {
    return !here(connection.incarnation) || admit(connection.loop, bytes);
}

// Every worker sends a loop its own copy of a broadcast, and all of them have to fit.
bool Outbound::admit_shared(PortId port, const SharedBytes& payload, uint64_t added) {
    uint64_t& admitted = admitted_[port.value()];
    const uint64_t copies = exchange_.is_loop(port) ? exchange_.workers() : 1;
    if (exchange_.unread(port) + admitted + added >
        exchange_.unread_bytes_max() + copies * payload.size()) {
        exchange_.count_drop();
        return false;
    }
    admitted += added;
    return true;
}

void Outbound::pass_live(GroupId group, Ticket ticket, const mqtt::MessageView& message) {
    const bool remote = elsewhere(group).has_value();
    if (!is_large(message.payload)) [[likely]] {
        if (remote || admit(exchange_.worker_of(group), message.payload.size()))
            leader(group).live.add(ticket, 0, message);
        return;
    }
    WorkerParcel& parcel = leader(group);
    // The message has usually just gone to another shard, and comparing costs less than hashing.
    const bool again =
        !parcel.live_payloads.empty() && parcel.live_payloads.back().text() == message.payload;
    const SharedBytes payload =
        again ? parcel.live_payloads.back() : payloads_.share(message.payload);
    const uint64_t added = mqtt::encoded_message_size(message) - (again ? payload.size() : 0);
    if (remote || admit_shared(exchange_.port_of(exchange_.worker_of(group)), payload, added))
        parcel.add_live(ticket, message, payload);
}

void Outbound::pass_live(DeliveryView& delivery) {
    const ConnectionRef& connection = delivery.connection;
    if (delivery.payload == nullptr) [[likely]] {
        if (admit(connection, delivery.message.payload.size()))
            at(connection).deliveries.add(delivery);
        return;
    }
    DeliveryBatch& batch = at(connection).deliveries;
    const SharedBytes& payload = *delivery.payload;
    const uint64_t added =
        mqtt::encoded_message_size(delivery.message) - (batch.holds(payload) ? payload.size() : 0);
    if (!here(connection.incarnation) ||
        admit_shared(exchange_.port_of(connection.loop), payload, added)) {
        batch.add(delivery);
    }
}

bool Outbound::congested(const ConnectionRef& connection) const {
    if (!here(connection.incarnation))
        return others_->office.congested(node_of(connection.incarnation));
    return exchange_.unread(exchange_.port_of(connection.loop)) >
           2 * exchange_.fan_out().turn_bytes;
}

void Outbound::pass_to_loops(uint64_t loops, const Series& series) {
    for (; loops != 0; loops &= loops - 1) {
        const LoopId id(static_cast<uint16_t>(std::countr_zero(loops)));
        if (admit(id, series.bytes.size())) {
            loop(id).publishes.add(series);
        } else {
            exchange_.count_drop(messages_in(series.bytes) - 1);  // admit() has counted one
        }
    }
}

// What is for other nodes is queued first, so that nothing this turn causes in other threads can
// overtake it (G5), and written last, so that those do not wait for a system call.
void Outbound::flush(std::optional<LoopId> on) {
    std::ranges::fill(admitted_, uint64_t{0});
    if (remote_) {
        if (std::exchange(nowhere_used_, false)) nowhere_ = {};
        remote_->flush();
    }
    for (const uint16_t loop : dirty_loops_) {
        exchange_.post(LoopId(loop), std::move(loops_[loop]), on);
    }
    dirty_loops_.clear();
    std::unique_lock lock(exchange_.posting(), std::defer_lock);
    if (std::exchange(atomic_, false)) lock.lock();
    for (const uint16_t worker : dirty_workers_) {
        exchange_.post(WorkerId(worker), std::move(workers_[worker]));
    }
    dirty_workers_.clear();
    if (lock.owns_lock()) lock.unlock();
    if (remote_) others_->office.pump();
    payloads_.tidy();
}

}  // namespace quorate::cluster
