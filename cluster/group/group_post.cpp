#include "cluster/group/group_post.h"

#include <numeric>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "cluster/group/group_host.h"
#include "cluster/raft/message_codec.h"
#include "proto/base/bytes.h"

namespace quorate::cluster {
namespace {

// In the place of a group: the heartbeats of many.
constexpr GroupId kBeats{0};

struct Item {
    GroupId group;
    std::string_view message;
};

std::optional<Item> read_item(ByteView bytes) {
    RecordReader in(as_text(bytes));
    if (in.u8() != static_cast<uint8_t>(GroupPost::kRaftMessage)) return std::nullopt;
    Item item;
    item.group = in.id<GroupId>();
    item.message = in.rest();
    if (in.failed()) return std::nullopt;
    return item;
}

std::string begin_item(GroupId group) {
    std::string bytes;
    RecordWriter head(bytes);
    head.u8(static_cast<uint8_t>(GroupPost::kRaftMessage));
    head.id(group);
    return bytes;
}

TrafficClass class_of(const raft::Message& message) {
    return std::holds_alternative<raft::InstallSnapshot>(message.body) ? TrafficClass::Bulk
                                                                       : TrafficClass::Consensus;
}

// Where GroupHost pins a group by default.
WorkerId worker_of(GroupId group, uint32_t workers) {
    return WorkerId(static_cast<uint16_t>(group.value() % workers));
}

// Whether a worker may have groups that are on that one of the sender's node.
bool concerns(const Beats& beats, uint32_t worker, uint32_t workers) {
    const uint32_t shared = std::gcd<uint32_t, uint32_t>(workers, beats.workers);
    return worker % shared == beats.worker.value() % shared;
}

}  // namespace

void GroupPost::connect(link::LinkHost& links, GroupHost& host) {
    host_.store(&host, std::memory_order_release);
    links_.store(&links, std::memory_order_release);
}

void GroupPost::disconnect() {
    links_.store(nullptr, std::memory_order_release);
    host_.store(nullptr, std::memory_order_release);
}

void GroupPost::offer(const link::Target& to, const std::string& item) {
    link::LinkHost* links = links_.load(std::memory_order_acquire);
    if (links == nullptr) return;
    if (links->gather(to, as_bytes(item)) != link::Offer::Taken) {
        dropped_.fetch_add(1, std::memory_order_relaxed);
    }
}

void GroupPost::send(GroupId group, raft::Message message) {
    std::string bytes = begin_item(group);
    raft::encode_message(bytes, message);
    offer({node_of_(message.to), class_of(message)}, bytes);
}

void GroupPost::send_beats(NodeId to, const Beats& beats) {
    std::string bytes = begin_item(kBeats);
    encode(bytes, beats);
    offer({to, TrafficClass::Consensus}, bytes);
}

void GroupPost::flush() {
    if (link::LinkHost* links = links_.load(std::memory_order_acquire)) links->flush();
}

void GroupPost::arrived(NodeId from, const link::ReceivedBatch& batch) {
    GroupHost* host = host_.load(std::memory_order_acquire);
    if (host == nullptr) return;
    const uint32_t workers = host->workers();
    std::vector<bool> told(workers, false);
    const auto tell = [&](WorkerId worker) {
        if (told[worker.value()]) return;
        told[worker.value()] = true;
        Task task([this, worker, from, batch] { step(worker, from, batch); });
        if (!host->worker(worker).post(task)) dropped_.fetch_add(1, std::memory_order_relaxed);
    };
    link::BatchReader items = batch.items();
    while (const auto bytes = items.next()) {
        // Items of other kinds are other layers'.
        if (bytes->empty() || static_cast<char>(bytes->front()) != kRaftMessage) continue;
        const auto item = read_item(*bytes);
        if (!item) {
            refuse();
        } else if (item->group != kBeats) {
            tell(worker_of(item->group, workers));
        } else if (const auto beats = decode_beats(item->message.substr(0, kBeatsHeadBytes))) {
            for (uint32_t worker = 0; worker < workers; ++worker) {
                if (concerns(*beats, worker, workers))
                    tell(WorkerId(static_cast<uint16_t>(worker)));
            }
        } else {
            refuse();
        }
    }
}

void GroupPost::step(WorkerId id, NodeId from, const link::ReceivedBatch& batch) {
    GroupHost* host = host_.load(std::memory_order_acquire);
    if (host == nullptr) return;
    Worker& worker = host->worker(id);
    link::BatchReader items = batch.items();
    while (const auto bytes = items.next()) {
        const auto item = read_item(*bytes);
        if (!item) continue;
        if (item->group == kBeats) {
            step_beats(worker, from, item->message);
            continue;
        }
        if (worker_of(item->group, host->workers()) != id) continue;
        if (worker.group(item->group) == nullptr) continue;
        const auto message = raft::decode_message(item->message);
        if (message.ok()) {
            step_one(worker, from, item->group, *message);
        } else {
            refuse();
        }
    }
}

void GroupPost::step_beats(Worker& worker, NodeId from, std::string_view bytes) {
    const auto beats = decode_beats(bytes);
    if (!beats) return refuse();
    worker.runner().heard(from, *beats);
    for (const GroupBeat& beat : beats->of_groups)
        step_one(worker, from, beat.group, beat.message);
}

void GroupPost::step_one(Worker& worker, NodeId from, GroupId id, const raft::Message& message) {
    Group* group = worker.group(id);
    if (group == nullptr) return;
    if (node_of_(message.from) != from) return refuse();
    group->step(message);
}

}  // namespace quorate::cluster
