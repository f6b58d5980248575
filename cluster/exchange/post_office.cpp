#include "cluster/exchange/post_office.h"

#include <iterator>
#include <utility>
#include <vector>

#include "cluster/exchange/announcements.h"
#include "cluster/exchange/parcel_address.h"
#include "cluster/steward/lease_items.h"

namespace quorate::cluster {
namespace {

uint8_t kind_of(std::string_view item) {
    return item.empty() ? 0 : static_cast<uint8_t>(item.front());
}

}  // namespace

bool PostOffice::offer(ItemDoor& door, NodeId to, std::string_view item) {
    return settled(door.offer(to, item), to, item.size());
}

bool PostOffice::offer_owned(ItemDoor& door, NodeId to, std::string& item) {
    const std::size_t bytes = item.size();
    if (bytes <= link::kItemBytesMax) return offer(door, to, item);
    link::LargeItem large{std::move(item)};
    const link::Offer offered = door.offer_large(to, large);
    if (offered == link::Offer::Full) item = std::move(large.head);
    return settled(offered, to, bytes);
}

// While there is no link an item is dropped: everybody sends again when one begins.
bool PostOffice::settled(link::Offer offered, NodeId to, std::size_t bytes) {
    if (offered == link::Offer::TooLarge) {
        // Sent again it is no smaller: whoever waits for its answer waits for ever.
        dropped_.fetch_add(1, std::memory_order_relaxed);
        if (context_.log != nullptr)
            context_.log->error({"link_batch_too_large",
                                 "batch dropped: it exceeds the size limit of cluster links"},
                                {{"to", to.value()}, {"node", to.value()}, {"bytes", bytes}});
    }
    return offered != link::Offer::Full;
}

void PostOffice::post(NodeId to, std::string_view item) {
    ItemDoor* door = door_.load(std::memory_order_acquire);
    if (door == nullptr) return;
    if (!any_waiting_.load(std::memory_order_acquire) && offer(*door, to, item)) return;
    const std::lock_guard lock(mutex_);
    const auto found = waiting_.find(to);
    if (found == waiting_.end() && offer(*door, to, item)) return;
    hold(to, std::string(item));
}

void PostOffice::post_deferred(NodeId to, std::string_view item) {
    ItemDoor* door = door_.load(std::memory_order_acquire);
    if (door == nullptr) return;
    const bool behind = any_waiting_.load(std::memory_order_acquire);
    if (behind || !settled(door->defer(to, item), to, item.size())) post(to, item);
}

void PostOffice::post_large(NodeId to, std::string&& item) {
    ItemDoor* door = door_.load(std::memory_order_acquire);
    if (door == nullptr) return;
    context_.groups.expect_pause(item.size());
    const std::lock_guard lock(mutex_);
    if (!waiting_.contains(to) && offer_owned(*door, to, item)) return;
    hold(to, std::move(item));
}

void PostOffice::hold(NodeId to, std::string item) {
    Waiting& waiting = waiting_[to];
    any_waiting_.store(true, std::memory_order_release);
    const bool large = item.size() > link::kItemBytesMax;
    std::size_t& bytes = large ? waiting.large_bytes : waiting.bytes;
    if (waiting.lost || bytes + item.size() > (large ? link::kLargeItemBytesMax : kWaitingMax)) {
        // From here on the order is broken: nothing more before what is lost is sent again.
        waiting.lost = true;
        dropped_.fetch_add(1, std::memory_order_relaxed);
        return;
    }
    bytes += item.size();
    waiting.items.push_back(std::move(item));
}

bool PostOffice::admit_large(LargeUse use, std::size_t bytes) {
    if (context_.free_memory &&
        !gate_.admit(use, bytes, context_.clock->now(), context_.free_memory()))
        return false;
    // No worker takes part in that step.
    if (use != LargeUse::Output) context_.groups.expect_pause(bytes);
    return true;
}

bool PostOffice::congested(NodeId to) {
    if (!any_waiting_.load(std::memory_order_acquire)) return false;
    const std::lock_guard lock(mutex_);
    return waiting_.contains(to);
}

void PostOffice::pump() {
    ItemDoor* door = door_.load(std::memory_order_acquire);
    if (door == nullptr) return;
    if (skipped_.any()) ask_for_skipped();
    if (any_waiting_.load(std::memory_order_acquire)) drain_all(*door);
    door->flush();
    Ingress* ingress = ingress_.load(std::memory_order_acquire);
    if (ingress != nullptr && ingress->payloads().any() && context_.clock != nullptr)
        ingress->payloads().expire(context_.clock->now());
}

void PostOffice::ask_for_skipped() {
    for (const NodeId node : skipped_.take_due(context_.clock->now())) {
        again(node);
        post(node, std::string(1, static_cast<char>(kSendAgain)));
    }
}

void PostOffice::drain_all(ItemDoor& door) {
    std::vector<NodeId> lost;
    {
        const std::lock_guard lock(mutex_);
        for (auto at = waiting_.begin(); at != waiting_.end();) {
            Waiting& waiting = at->second;
            drain(door, at->first, waiting);
            if (waiting.items.empty() && std::exchange(waiting.lost, false)) {
                lost.push_back(at->first);
                waiting.items.emplace_back(1, static_cast<char>(kSendAgain));
                waiting.bytes += 1;
                drain(door, at->first, waiting);
            }
            at = waiting.items.empty() ? waiting_.erase(at) : std::next(at);
        }
        any_waiting_.store(!waiting_.empty(), std::memory_order_release);
    }
    for (const NodeId node : lost)
        again(node);
}

void PostOffice::drain(ItemDoor& door, NodeId to, Waiting& waiting) {
    while (!waiting.items.empty()) {
        const std::size_t bytes = waiting.items.front().size();
        if (!offer_owned(door, to, waiting.items.front())) return;
        (bytes > link::kItemBytesMax ? waiting.large_bytes : waiting.bytes) -= bytes;
        waiting.items.pop_front();
    }
}

void PostOffice::again(NodeId node) {
    context_.leaders.again(node);
    context_.peers.link_began(node);
}

void PostOffice::on_up(const link::StreamId& stream) noexcept {
    if (stream.traffic != TrafficClass::Publishes) return;
    if (stream.direction == link::Direction::Out) {
        const std::lock_guard lock(mutex_);
        waiting_.erase(stream.peer.node);
        any_waiting_.store(!waiting_.empty(), std::memory_order_release);
        // The peer has heard of this stream before, and may have been answered while it was not up.
        if (ItemDoor* door = door_.load(std::memory_order_acquire)) {
            (void)offer(*door, stream.peer.node, std::string(1, static_cast<char>(kSendAgain)));
        }
    }
    again(stream.peer.node);
}

void PostOffice::on_down(const link::StreamId& stream, LinkEnd /*end*/) noexcept {
    const std::lock_guard lock(incoming_mutex_);
    const auto found = incoming_.find({stream.peer.node, stream.traffic});
    if (found != incoming_.end() && found->second.stream == stream) incoming_.erase(found);
}

void PostOffice::on_batch(const link::StreamId& from, link::ReceivedBatch batch) noexcept {
    bool raft = false;
    link::BatchReader items = batch.items();
    while (const auto bytes = items.next()) {
        const std::string_view item = as_text(*bytes);
        if (kind_of(item) == static_cast<uint8_t>(GroupPost::kRaftMessage)) {
            raft = true;
        } else {
            take(from, item);
        }
    }
    if (raft) context_.groups.arrived(from.peer.node, batch);
}

bool PostOffice::take_fragment(const link::StreamId& from, std::string_view fragment) {
    using Step = link::Reassembler::Step;
    if (from.traffic == TrafficClass::Consensus) return false;
    const NodeId node = from.peer.node;
    const bool raft = from.traffic == TrafficClass::Bulk;
    std::unique_lock lock(incoming_mutex_);
    Incoming& incoming = incoming_[{node, from.traffic}];
    if (incoming.stream != from) incoming = {from, {}};
    lock.unlock();
    const Step step = incoming.reassembler.add(fragment, [this, raft](std::size_t bytes) {
        return admit_large(raft ? LargeUse::Append : LargeUse::Parcel, bytes);
    });
    if (step == Step::Skipped) {
        dropped_.fetch_add(1, std::memory_order_relaxed);
        if (context_.log != nullptr) {
            context_.log->warn(
                {"large_message_deferred",
                 "large message from another node skipped: memory is short; it will be resent "
                 "unless it has QoS 0"},
                {{"from", node.value()},
                 {"node", node.value()},
                 {"limit", "limits.memory_high_water"}});
        }
        if (!raft) skipped_.skipped(node, context_.clock->now());  // Raft resends by itself
    } else if (!raft && skipped_.any()) {
        skipped_.fragment_arrived(node, context_.clock->now());
    }
    if (step != Step::Complete) return step != Step::Malformed;
    std::string item = incoming.reassembler.take();
    if (kind_of(item) == link::kFragment) return false;
    context_.groups.expect_pause(item.size());
    if (raft) {
        context_.groups.arrived_large(node, std::move(item));
    } else {
        take(from, item);
    }
    return true;
}

void PostOffice::take(const link::StreamId& from, std::string_view item) {
    const NodeId node = from.peer.node;
    switch (kind_of(item)) {
        case kPayloadItem:
        case ParcelAddress::kParcel: {
            Ingress* ingress = ingress_.load(std::memory_order_acquire);
            if (ingress == nullptr) return;
            // A node that is no member yet has nothing to say here.
            if (from.peer.incarnation == Incarnation()) break;
            if (context_.peers.down(from.peer.incarnation)) {
                // No warning is due, since an orderly stop leaves its last parcels on their way.
                refused_.fetch_add(1, std::memory_order_relaxed);
                return;
            }
            const Ingress::Outcome outcome = ingress->arrived(from.peer.incarnation, item);
            if (outcome == Ingress::Outcome::Refused) break;
            if (outcome == Ingress::Outcome::Taken) return;
            dropped_.fetch_add(1, std::memory_order_relaxed);
            if (context_.clock != nullptr) skipped_.skipped(node, context_.clock->now());
            return;
        }
        case static_cast<uint8_t>(kLeaseItem):
            context_.lease(node, std::string(item));
            return;
        case kSendAgain:
            again(node);
            return;
        case link::kFragment:
            if (take_fragment(from, item)) return;
            break;
        case GracePeriod::kNotice:
            if (const auto bytes = GracePeriod::decode_notice(item))
                return context_.groups.pause_announced(*bytes);
            break;
        case kAnnouncement:
            if (const auto led = decode_announcement(item)) {
                for (const auto& [group, term] : *led)
                    (void)context_.leaders.learn(group, term, node);
                return;
            }
            break;
        default:
            if (context_.other && context_.other(node, item)) return;
            break;
    }
    refused_.fetch_add(1, std::memory_order_relaxed);
    if (context_.log == nullptr) return;
    context_.log->warn(
        {"link_message_rejected",
         "link message rejected: it is malformed, or its sender is not a cluster member"},
        {{"from", node.value()},
         {"node", node.value()},
         {"kind", unsigned{kind_of(item)}},
         {"bytes", item.size()}});
}

void PostOffice::on_question(const link::QuestionView& question, link::AnswerDoor answer) noexcept {
    context_.question(question, std::move(answer));
}

}  // namespace quorate::cluster
