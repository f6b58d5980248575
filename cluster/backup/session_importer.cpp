#include "cluster/backup/session_importer.h"

#include <map>
#include <tuple>
#include <utility>

namespace quorate::cluster {
namespace {

// Entries are enqueued through this temporary subscription, which passes on the QoS and retain flag
// of the message. The session's own subscriptions may have changed since the entry was queued.
constexpr std::string_view kLoadingFilter = "$import";

// Returns the lowest message number that gets this packet identifier. Requires: `id` != 0.
MessageNumber first_number_for(PacketId id) {
    return MessageNumber(id.value() == 1 ? 65'535U : id.value() - 1U);
}

bool yields(MessageNumber number, PacketId id) {
    return 1 + number.value() % 65'535 == id.value();
}

}  // namespace

SessionImporter::SessionImporter(OfflineShard& shard, const ImportData& data,
                                 std::function<void(uint64_t)> advance)
    : shard_(shard), data_(data), advance_(std::move(advance)) {}

void SessionImporter::run(std::span<const ImportedSession* const> sessions) {
    for (const ImportedSession* session : sessions)
        attach(*session);
    fill_queues();
    for (const Attached& session : attached_)
        detach(session);
}

std::string_view SessionImporter::flatten(const mqtt::MessageView& message) {
    flat_.clear();
    mqtt::encode_message(flat_, message);
    return flat_;
}

void SessionImporter::attach(const ImportedSession& source) {
    const PacketId first_id = source.queue.empty() ? PacketId() : source.queue.front().packet_id;
    shard_.state().set_first_number(first_id.value() != 0 ? first_number_for(first_id)
                                                          : MessageNumber(1));
    Attach body;
    body.client_id = source.client_id;
    body.identity = source.identity;
    body.protocol_version = source.version;
    body.session_expiry_s = source.expiry_s;
    body.connection.incarnation = kImporter;
    body.connection.slot = static_cast<uint32_t>(attached_.size());
    if (data_.limits.has(ShardRules::FlowControl)) body.queue_limits = source.queue_limits;
    const auto* result = std::get_if<AttachResult>(&shard_.apply(body));
    if (result == nullptr) return;
    Attached& session = attached_.emplace_back();
    session.source = &source;
    session.id = result->session;
    session.epoch = result->epoch;
    session.next = result->next;
    if (!source.queue.empty()) subscribe_for_loading(session);
}

void SessionImporter::subscribe_for_loading(const Attached& session) {
    SubscriptionRequest request;
    request.filter = kLoadingFilter;
    request.qos = mqtt::QoS::ExactlyOnce;
    request.retain_as_published = true;
    request.subscription_id = session.subscription_id;
    shard_.apply(Subscribe{session.id, session.epoch, {request}});
}

// Fills all queues together. Sessions whose next entry is the same message get it from one command,
// so that its body is stored once.
void SessionImporter::fill_queues() {
    std::map<std::tuple<uint32_t, mqtt::QoS, bool>, std::vector<Attached*>> heads;
    const auto line_up = [&heads](Attached& session) {
        if (session.queued == session.source->queue.size()) return;
        const ImportedDelivery& head = session.source->queue[session.queued];
        heads[{head.message, head.qos, head.retain}].push_back(&session);
    };
    for (Attached& session : attached_)
        line_up(session);
    while (!heads.empty() && shard_.status().ok()) {
        const auto oldest = heads.extract(heads.begin());
        Restriction only{{}, kLoadingFilter};
        for (Attached* session : oldest.mapped()) {
            prepare_entry(*session);
            only.sessions.push_back(session->id);
        }
        mqtt::MessageView message = data_.messages[std::get<0>(oldest.key())];
        message.qos = std::get<1>(oldest.key());
        message.retain = std::get<2>(oldest.key());
        shard_.apply(Enqueue{flatten(message), std::nullopt, std::move(only)});
        for (Attached* session : oldest.mapped()) {
            complete_entry(*session);
            line_up(*session);
        }
        advance_(oldest.mapped().size());
    }
}

// The number of an entry decides its packet identifier. Numbers between two entries that were sent
// are used up by placeholders, which are acknowledged at once.
void SessionImporter::prepare_entry(Attached& session) {
    const ImportedDelivery& entry = session.source->queue[session.queued];
    if (std::exchange(session.subscription_id, entry.subscription_id) != entry.subscription_id)
        subscribe_for_loading(session);
    if (entry.packet_id.value() == 0) return;
    mqtt::MessageView placeholder;
    placeholder.topic = "-";
    placeholder.qos = mqtt::QoS::AtLeastOnce;
    for (; !yields(session.next, entry.packet_id); ++session.next) {
        shard_.apply(
            Enqueue{flatten(placeholder), std::nullopt, Restriction{{session.id}, kLoadingFilter}});
        shard_.apply(Ack{session.id, session.epoch, {{session.next, AckKind::Puback}}});
    }
}

void SessionImporter::complete_entry(Attached& session) {
    const ImportedDelivery& entry = session.source->queue[session.queued];
    if (entry.packet_id.value() != 0) session.last_sent = session.next;
    if (entry.pubrec_known)
        shard_.apply(Ack{session.id, session.epoch, {{session.next, AckKind::PubrecOk}}});
    ++session.next;
    ++session.queued;
}

void SessionImporter::detach(const Attached& session) {
    const ImportedSession& source = *session.source;
    if (!source.queue.empty())
        shard_.apply(Unsubscribe{session.id, session.epoch, {kLoadingFilter}});
    if (!source.subscriptions.empty())
        shard_.apply(Subscribe{session.id, session.epoch, source.subscriptions});
    for (const ImportedReceipt& receipt : source.received) {
        shard_.apply(OutboxPut{session.id, session.epoch, receipt.packet_id,
                               flatten(data_.messages[receipt.message])});
    }
    shard_.apply(
        Detached{session.id, session.epoch, DetachHow::Normal, std::nullopt, session.last_sent});
    if (shard_.status().ok()) shard_.state().mark_never_connected(session.id);
    advance_(1);
}

}  // namespace quorate::cluster
