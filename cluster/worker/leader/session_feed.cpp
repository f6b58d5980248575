#include "cluster/worker/leader/session_feed.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "cluster/sessions/queue.h"
#include "cluster/worker/leader/read_retry.h"
#include "proto/base/hash.h"

namespace quorate::cluster {
namespace {

DeliveryView delivery_of(const QueueEntryView& entry) {
    DeliveryView delivery;
    delivery.number = entry.number;
    if (entry.packet_id != packet_id_of(entry.number)) delivery.packet_id = entry.packet_id;
    delivery.dup = entry.dup;
    delivery.pubrec_known = entry.pubrec_known;
    delivery.retain = entry.message.retain;
    delivery.qos = entry.message.qos;
    delivery.message = entry.message;
    delivery.message.message_expiry_s = entry.remaining_expiry_s;
    delivery.subscription_ids = entry.subscription_ids;
    return delivery;
}

}  // namespace

void SessionFeed::want(const Want& want) {
    Feed& feed = feeds_[want.session];
    if (want.epoch < feed.epoch) return;
    // The loop counts from what it has received; what is on its way to it is not asked for again.
    if (want.epoch > feed.epoch || want.again) {
        feed = {want.epoch,   want.next,      want.next,
                want.credit,  want.received,  want.received + want.room,
                feed.touched, feed.at_window, feed.at_gate};
    } else {
        feed.allowed = want.received + want.room;
        // What is still on its way to the loop takes its part of the credit. Numbers that had
        // expired do not: nobody acknowledges them, so nobody would ask again.
        const bool under_way = feed.told > want.next;
        const uint64_t end = want.next.value() + want.credit;
        feed.next = std::max(feed.next, want.next);
        const uint64_t left = end > feed.next.value() ? end - feed.next.value() : 0;
        feed.credit = under_way ? static_cast<uint32_t>(left) : want.credit;
    }
    feed.window = want.window;
    feed.load = want.load;
    touch(want.session);
}

void SessionFeed::touch(SessionId session) {
    const auto found = feeds_.find(session);
    if (found == feeds_.end() || found->second.touched) return;
    found->second.touched = true;
    touched_.push_back(session);
}

void SessionFeed::windows_moved() {
    std::vector<SessionId> waiting;
    waiting.swap(at_window_);
    for (const SessionId session : waiting) {
        const auto found = feeds_.find(session);
        if (found == feeds_.end()) continue;
        found->second.at_window = false;
        touch(session);
    }
}

void SessionFeed::retry_reads() {
    for (const SessionId session : std::exchange(unreadable_, {}))
        touch(session);
}

void SessionFeed::clear() {
    feeds_.clear();
    touched_.clear();
    at_window_.clear();
    at_gate_.clear();
    unreadable_.clear();
    batchers_.clear();
    batched_.clear();
}

void SessionFeed::await_window(SessionId session, Feed& feed) {
    if (!std::exchange(feed.at_window, true)) at_window_.push_back(session);
}

bool SessionFeed::admit_large(Page& page, ShardState::LargeEntry& entry) {
    Feed& feed = page.feed;
    if (feed.sent >= feed.allowed || feed.credit == 0) return false;  // the loop asks again
    if (entry.number > page.session.window_end) {
        await_window(page.session.session, feed);
        return false;
    }
    const BodyCache::Body* cached =
        entry.body != 0 ? services_.bodies().find({shard_, entry.body}) : nullptr;
    page.large = true;
    page.body_to_cache = cached == nullptr && entry.shared ? entry.body : 0;
    page.payload = cached != nullptr ? &cached->payload : nullptr;
    entry.known = cached != nullptr ? &cached->message : nullptr;
    if (cached != nullptr && page.batch.holds(cached->payload)) return true;  // it costs nothing
    const ConnectionRef& connection = *page.session.connection;
    const OtherNodes* others = services_.context().others;
    page.refused =
        !services_.feed_budget().admit(connection) ||
        (cached == nullptr && entry.bytes > kUnfragmentedPacketMax && others != nullptr &&
         !others->office.admit_large(LargeUse::Delivery, entry.bytes));
    if (!page.refused) services_.feed_budget().spend(entry.bytes);
    return !page.refused;
}

// Each attempt looks at all that wait.
std::chrono::milliseconds SessionFeed::retry_after() const {
    constexpr std::size_t kSessionsPerMillisecond = 16;
    constexpr std::size_t kLongest_ms = 50;
    return std::chrono::milliseconds(
        std::min(kLongest_ms, 1 + at_gate_.size() / kSessionsPerMillisecond));
}

std::optional<ClusterTime> SessionFeed::next_batch() const {
    std::optional<ClusterTime> first;
    for (const auto& [session, due] : batched_)
        first = std::min(due, first.value_or(due));
    return first;
}

// A queue that takes a good part of the window makes its own batches, and must not be slowed.
bool SessionFeed::batches(const QueueStatus& session, ClusterTime now) const {
    constexpr uint64_t kBytesMax = uint64_t{256} << 10U;
    const auto found = batchers_.find(session.session);
    return found != batchers_.end() && found->second.batches(now) && !session.is_long &&
           session.bytes < kBytesMax && session.messages < session.receive_maximum / 4U;
}

bool SessionFeed::await_batch(const QueueStatus& session, ClusterTime now) {
    const ConnectorBatcher& batcher = batchers_[session.session];
    if (!batches(session, now) || !batcher.holds(now)) return false;
    batched_[session.session] = batcher.next_batch();
    return true;
}

void SessionFeed::open_gate() {
    const std::vector<SessionId> others = std::exchange(touched_, {});
    for (const SessionId session : std::exchange(at_gate_, {})) {
        const auto found = feeds_.find(session);
        if (found == feeds_.end()) continue;
        found->second.at_gate = false;
        touch(session);
    }
    touched_.insert(touched_.end(), others.begin(), others.end());
}

Status SessionFeed::send(const ShardState& state, ClusterTime leader_now,
                         std::vector<Expired>& expired) {
    if (!at_gate_.empty() && leader_now >= gate_due_) {
        gate_due_ = ClusterTime(leader_now.value() + static_cast<uint64_t>(retry_after().count()));
        open_gate();
    }
    std::erase_if(batched_, [&](const auto& entry) {
        if (entry.second <= leader_now) touch(entry.first);
        return entry.second <= leader_now;
    });
    Status result;
    std::vector<SessionId> sessions;
    sessions.swap(touched_);
    for (const SessionId session : sessions) {
        const auto found = feeds_.find(session);
        if (found == feeds_.end()) continue;
        found->second.touched = false;
        if (unreadable_.contains(session)) continue;
        const Status sent = send_one(state, session, found->second, leader_now, expired);
        if (!sent.ok()) unreadable_.insert(session);
        keep_worse(result, sent);
    }
    return result;
}

void SessionFeed::deliver(Page& page, const QueueEntryView& entry) {
    Feed& feed = page.feed;
    DeliveryView delivery = delivery_of(entry);
    delivery.connection = *page.session.connection;
    delivery.session = page.session.session;
    delivery.epoch = feed.epoch;
    if (!entry.share_filter.empty() && services_.mode().has(Feature::KeptMessages))
        delivery.group_hash = hash64(*shared_group_of(entry.share_filter));
    delivery.from = std::exchange(feed.told, entry.number.next());
    feed.sent += delivery_bytes(delivery);
    --feed.credit;
    if (!page.large) [[likely]] {
        services_.feed_budget().spend(entry.message.payload.size() + sizeof(DeliveryView));
        return page.batch.add(delivery);
    }
    Outbound& outbound = services_.outbound();
    if (page.body_to_cache != 0 && outbound.is_large(entry.message.payload)) {
        const uint64_t most = services_.exchange().fan_out().body_cache_bytes;
        page.payload =
            &services_.bodies().add({shard_, page.body_to_cache}, entry.message, most).payload;
    }
    delivery.payload = page.payload;
    page.batch.add(delivery);
}

Status SessionFeed::send_one(const ShardState& state, SessionId id, Feed& feed,
                             ClusterTime leader_now, std::vector<Expired>& expired) {
    const auto session = state.queue_status(id);
    if (!session || !session->connection || session->epoch != feed.epoch ||
        !services_.mode().reachable(session->connection->incarnation)) {
        // The next connection has a higher epoch, and begins with a Want of its own.
        const bool over = !session || session->epoch > feed.epoch ||
                          (session->epoch == feed.epoch && !session->connection);
        if (over) feeds_.erase(id);
        return {};
    }
    if (session->evicted) return {};  // what follows may have gaps (G11)
    if (session->outdated) return {};
    // A window that counts messages is the connection's credit too: that has room for no less.
    if (session->counts_messages && feed.window == 0) feed.credit = UINT32_MAX;
    // Numbers that are settled, dropped or expired are passed over; they take nothing from the
    // credit.
    feed.next = std::max(feed.next, session->first_unacked);
    const uint64_t window_end = session->window_end.value() + 1;
    if (session->counts_messages && feed.next.value() >= window_end) {
        if (feed.next < session->next) await_window(id, feed);
        return {};
    }
    // Even an empty parcel would cost a message to another node.
    if (feed.next >= session->next) return {};
    if (session->of_connector && await_batch(*session, leader_now)) return {};
    return send_page(state, *session, feed, leader_now, expired);
}

Status SessionFeed::send_page(const ShardState& state, const QueueStatus& status, Feed& feed,
                              ClusterTime leader_now, std::vector<Expired>& expired) {
    const SessionId id = status.session;
    const uint64_t window_end = status.window_end.value() + 1;
    ConnectorBatcher* const batcher = status.of_connector ? &batchers_[id] : nullptr;
    const Outbound::Background background(services_.outbound(), batches(status, leader_now));
    Page page{status, feed, services_.outbound().at(*status.connection).deliveries};
    const FanOutLimits& limits = services_.exchange().fan_out();
    bool read = false;
    bool held = false;  // something waits that may not be sent yet
    const auto may_read = [&](ShardState::LargeEntry& entry) { return admit_large(page, entry); };
    const auto visit = [&](const QueueEntryView& entry) {
        if (feed.sent >= feed.allowed) return false;  // it asks again when it has room
        if (feed.credit == 0 || entry.number.value() >= window_end) {
            held = true;
            return false;
        }
        // Nothing is sent past expired entries until they are settled: the next leader would
        // not see them, and they would keep their places in the window.
        if (status.counts_messages && (entry.expired || held)) {
            held = true;
            if (entry.expired && entry.number > feed.expired_to) {
                expired.push_back({id, feed.epoch, entry.number});
                feed.expired_to = entry.number;
            }
            return entry.expired;
        }
        if (!read && !page.large && status.bytes > limits.backlog_from) {
            page.refused = !services_.feed_budget().admit(*status.connection);
            if (page.refused) return false;
        }
        if (entry.expired) {
            expired.push_back({id, feed.epoch, entry.number});
        } else {
            deliver(page, entry);
            if (batcher != nullptr) batcher->sent(entry.message.publisher, leader_now);
        }
        page.large = false;
        feed.next = entry.number.next();
        read = true;
        return true;
    };
    const Status result =
        state.read_queue(id, feed.next, kPageEntries, kPageBytes, leader_now, std::cref(visit),
                         std::cref(may_read), limits.shared_from);
    if (result.ok()) after_page(page, held, read);
    return result;
}

void SessionFeed::after_page(const Page& page, bool held, bool read) {
    const QueueStatus& session = page.session;
    Feed& feed = page.feed;
    if (page.refused) {
        if (!std::exchange(feed.at_gate, true)) at_gate_.push_back(session.session);
        return;
    }
    // With credit left nobody asks again: behind numbers that were dropped or have expired a
    // message may stand beyond the window although the window is not full.
    const bool in_window = feed.next <= session.window_end;
    const bool more_queued = !session.counts_messages || feed.next < session.next;
    if ((!in_window && more_queued) || (held && feed.credit > 0))
        await_window(session.session, feed);
    // A full page, by count or by bytes, may have more behind it.
    const bool open = feed.credit > 0 && in_window && feed.sent < feed.allowed;
    if (read && feed.next < session.next && open) touch(session.session);
}

}  // namespace quorate::cluster
