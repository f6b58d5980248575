#include "cluster/exchange/remote_outbound.h"

#include <utility>

#include "cluster/exchange/parcel_codec.h"

namespace quorate::cluster {

template <typename Parcel>
void RemoteOutbound::encode_and_post(NodeId node, const ParcelAddress& address,
                                     const Parcel& parcel) {
    item_.clear();
    RecordWriter out(item_);
    write_address(out, address);
    encode_parcel(item_, parcel);
    if (item_.size() <= kUnfragmentedPacketMax) return office_.post(node, item_);
    office_.post_large(node, std::exchange(item_, {}));
}

void RemoteOutbound::send(NodeId node, WorkerParcel& parcel) {
    if (witnesses_) witnesses_->add_for_publishes(parcel);
    encode_and_post(node, {ParcelAddress::Kind::Leaders, {}, {}, self_}, parcel);
}

void RemoteOutbound::send(const PortRef& port, WorkerParcel& parcel) {
    if (witnesses_) witnesses_->add_answers(port, parcel);
    encode_and_post(node_of(port.node), {ParcelAddress::Kind::Worker, port.node, port.port, self_},
                    parcel);
}

void RemoteOutbound::send(const PortRef& port, const LoopParcel& parcel) {
    encode_and_post(node_of(port.node), {ParcelAddress::Kind::Loop, port.node, port.port, self_},
                    parcel);
}

WorkerParcel& RemoteOutbound::leaders(NodeId node) {
    auto& gathered = leaders_[node];
    if (gathered.large()) {
        send(node, gathered.parcel);
        gathered = {};
    }
    return gathered.parcel;
}

LoopParcel& RemoteOutbound::loop(const PortRef& port) {
    auto& gathered = loops_[port];
    if (gathered.large()) {
        send(port, gathered.parcel);
        gathered = {};
    }
    return gathered.parcel;
}

WorkerParcel& RemoteOutbound::worker(const PortRef& port) {
    auto& gathered = workers_[port];
    if (gathered.large()) {
        if (const auto before = loops_.find(port); before != loops_.end()) {
            send(port, before->second.parcel);
            loops_.erase(before);
        }
        send(port, gathered.parcel);
        gathered = {};
    }
    return gathered.parcel;
}

void RemoteOutbound::flush() {
    for (const auto& [port, gathered] : loops_)
        send(port, gathered.parcel);
    // Answers last, as within a node: a shared group that is told that a message has reached its
    // member must know by then how much room the member has left.
    for (auto& [node, gathered] : leaders_)
        send(node, gathered.parcel);
    for (auto& [port, gathered] : workers_)
        send(port, gathered.parcel);
    loops_.clear();
    workers_.clear();
    leaders_.clear();
}

}  // namespace quorate::cluster
