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
#include "proto/base/hash.h"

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

bool needs_fragments(const raft::Message& message) {
    constexpr std::size_t kHeadBytesMax = 128;
    constexpr std::size_t kEntryHeadBytesMax = 16;
    const auto* append = std::get_if<raft::AppendEntries>(&message.body);
    if (append == nullptr) return false;
    std::size_t bytes = kHeadBytesMax;
    for (const raft::Entry& entry : append->entries)
        bytes += kEntryHeadBytesMax + entry.data.size();
    return bytes > link::kItemBytesMax;
}

// Without the commit index, which is all that differs in a retransmission.
uint64_t retransmission_key(GroupId group, const raft::Message& message) {
    const auto& append = std::get<raft::AppendEntries>(message.body);
    std::string fields = begin_item(group);
    RecordWriter out(fields);
    out.id(message.to);
    out.id(message.term);
    out.id(append.previous.index);
    out.u64(append.entries.size());
    return hash64(fields);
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
    if (needs_fragments(message)) return send_large(group, std::move(message));
    std::string bytes = begin_item(group);
    raft::encode_message(bytes, message);
    offer({node_of_(message.to), class_of(message)}, bytes);
}

void GroupPost::send_large(GroupId group, raft::Message message) {
    link::LinkHost* links = links_.load(std::memory_order_acquire);
    if (links == nullptr) return;
    const link::Target to{node_of_(message.to), TrafficClass::Bulk};
    link::LargeItem item{begin_item(group), {}, retransmission_key(group, message)};
    item.tail = raft::encode_append_head(item.head, std::move(message));
    const std::size_t bytes = item.size();
    if (links->offer_large(to, item) == link::Offer::Taken) return expect_pause(bytes);
    dropped_.fetch_add(1, std::memory_order_relaxed);
}

void GroupPost::expect_pause(std::size_t bytes) {
    link::LinkHost* links = links_.load(std::memory_order_acquire);
    if (links == nullptr || !grace_.extend(clock_.now(), bytes)) return;
    const std::string notice = GracePeriod::encode_notice(bytes);
    // Not gathered: the caller's turn is about to take long. A lost one risks only an election.
    for (const NodeId node : running_())
        (void)links->offer({node, TrafficClass::Consensus}, as_bytes(notice));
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

void GroupPost::arrived_large(NodeId from, std::string item) {
    GroupHost* host = host_.load(std::memory_order_acquire);
    if (host == nullptr) return;
    const auto head = read_item(as_bytes(item));
    if (!head || head->group == kBeats) return refuse();
    Worker& worker = host->worker(worker_of(head->group, host->workers()));
    Task task([this, &worker, from, held = std::move(item)] {
        if (const auto read = read_item(as_bytes(held)))
            step_encoded(worker, from, read->group, read->message);
    });
    if (!worker.post(task)) dropped_.fetch_add(1, std::memory_order_relaxed);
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
        step_encoded(worker, from, item->group, item->message);
    }
}

void GroupPost::step_encoded(Worker& worker, NodeId from, GroupId group, std::string_view bytes) {
    if (worker.group(group) == nullptr) return;
    const auto message = raft::decode_message(bytes);
    if (!message.ok()) return refuse();
    step_one(worker, from, group, *message);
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
