// Commands to one device, and their receipts (G19, R-18).
#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "cluster/mutants.h"
#include "cluster/shard/shard_impl.h"
#include "proto/mqtt/envelope.h"
#include "proto/mqtt/origin.h"
#include "proto/mqtt/topic.h"

namespace quorate::cluster {
namespace {

constexpr std::string_view kExpiredReason = "expired";
// A clean session has no queue in the shard whose limits would apply, so this bounds its open
// commands. It is part of the stored format.
constexpr uint32_t kDeviceCommandsOfCleanMax = 1000;

// An entry for a connection that names no group is for that connection alone.
OutboxEntry direct_entry(BodyId body, std::string_view flat, mqtt::QoS qos,
                         const ConnectionRef& to) {
    OutboxEntry entry;
    entry.body = body;
    entry.bytes = mqtt::counted_size(flat);
    entry.qos = static_cast<uint8_t>(qos);
    entry.member = Destination::to_connection(to);
    entry.granted = qos;
    return entry;
}

OutboxTarget node_target(const ConnectionRef& to) {
    return {OutboxTargetKind::Node, ShardId(), to.incarnation};
}

std::optional<mqtt::QoS> subscribed_qos(const DurableState& device, std::string_view topic) {
    std::optional<mqtt::QoS> best;
    for (const auto& [filter, subscription] : device.subscriptions) {
        if (subscription.share == 0 && mqtt::filter_matches(filter, topic))
            best = std::max(best.value_or(subscription.qos), subscription.qos);
    }
    return best;
}

}  // namespace

bool ShardState::Impl::takes_device_commands(const Session* session, const SendToDevice& body) {
    return session != nullptr && session->of_tenant == body.of_tenant &&
           (session->durable || session->attached()) &&
           !body.client_id.starts_with(kConnectorIdPrefix);
}

void ShardState::Impl::on(const SendToDevice& body) {
    const auto view = decode(body.message);
    if (!view || view->qos == mqtt::QoS::AtMostOnce || !view->author.empty())
        return answer(AnswerCode::Malformed);
    Session* session = bring_up_to_now(sessions_.find(body.client_id));
    if (!takes_device_commands(session, body)) {
        // Record the refusal, so that a resent command is not answered as a duplicate of a success.
        producers_.note_refused(*header_);
        return answer(AnswerCode::NotFound);
    }
    // A receipt cannot be refused later, so the outbox must have room for it now.
    if ((!body.audience.receipt.empty() && outbox_.full(body.audience.receipt.size())) ||
        (!session->durable && device_commands_.size(session->id) >= kDeviceCommandsOfCleanMax))
        return answer(AnswerCode::LimitExceeded);
    const BodyId id = bodies_.add(body.message, *batch_);
    const ClusterTime expires_at = expiry_of(view->message_expiry_s);
    if (session->durable) {
        EntryRecord entry;
        entry.qos = view->qos;
        if (body.fits_qos) {
            entry.qos = mqtt::command_qos(view->qos, subscribed_qos(*session->durable, view->topic),
                                          !body.audience.empty());
        }
        entry.expires_at = expires_at;
        entry.queued_at_s = QueueAges::second_of(now_);
        entry.bytes = mqtt::counted_size(body.message);
        entry.body = id;
        EnqueueResult counted;
        const MessageNumber number =
            append(*session, entry,
                   {.flat = body.message, .view = *view, .expires_at = expires_at, .command = true},
                   counted);
        bodies_.release(id);
        if (number == MessageNumber()) return answer(AnswerCode::LimitExceeded);
    } else {
        const ConnectionRef& device = session->attachment->connection;
        OutboxEntry entry = direct_entry(id, body.message, view->qos, device);
        entry.expires_at = expires_at;
        entry.account = account_of(*session);
        put_outbox(node_target(device), std::move(entry));
    }
    device_commands_.add(id, {session->id, body.audience}, *batch_);
    answer(AnswerCode::Applied);
}

void ShardState::Impl::duplicate_to_device(const SendToDevice& body) {
    if (!producers_.was_refused(*header_)) return answer(AnswerCode::Duplicate);
    answer(takes_device_commands(sessions_.find(body.client_id), body) ? AnswerCode::LimitExceeded
                                                                       : AnswerCode::NotFound);
}

void ShardState::Impl::on(const CancelDeviceCommands& body) {
    std::map<SessionId, std::vector<BodyId>> by_session;
    for (const BodyId id : body.bodies) {
        if (const DeviceCommands::Open* command = device_commands_.find(id))
            by_session[command->session].push_back(id);
    }
    for (auto& [id, bodies] : by_session) {
        Session* const session = sessions_.find(id);
        // The commands of a clean session have left for its connection.
        if (session == nullptr || !session->durable) continue;
        std::ranges::sort(bodies);
        cancel_device_commands(*session, bodies);
    }
    tail_.trim(sessions_);
    answer(AnswerCode::Applied);
}

void ShardState::Impl::cancel_device_commands(Session& session, std::span<const BodyId> bodies) {
    const auto purged = [&] {
        return drop(DropReason::Purged, discarded(session.client_id.view()));
    };
    std::vector<MessageNumber> found;
    if (const SuspendedMessages::Backlog* backlog = suspended_.find(session.id)) {
        for (const auto& [number, kept] : backlog->messages) {
            if (std::ranges::binary_search(bodies, kept.entry.body)) found.push_back(number);
        }
    }
    for (const MessageNumber number : found)
        end_suspended(session, number, purged());
    found.clear();
    SessionQueue& queue = session.durable->queue;
    queue.for_each(MessageNumber(), [&](MessageNumber number, const QueuedMessage& entry) {
        if (std::ranges::binary_search(bodies, entry.body) && queue.droppable(number, entry))
            found.push_back(number);
        return found.size() < bodies.size();
    });
    for (const MessageNumber number : found) {
        settle(session, number, purged());
        holds_.dropped(session.id, number, *batch_);
    }
    queue.advance();
}

// Every path that removes a command from a queue or the outbox calls this in the same Raft entry,
// so the receipt is sent exactly once (R-18).
void ShardState::Impl::end_device_command(BodyId id, std::string_view reason) {
    const std::optional<DeviceCommands::Open> command = device_commands_.take(id, *batch_);
    if (!command || (mutated(RuleMutant::NoReceiptAtEnd) && reason == "session_ended")) return;
    std::string outcome = reason.empty() ? "delivered" : reason == kExpiredReason ? "expired" : "";
    ++(reason.empty() ? counters_.device_commands_delivered
                      : (outcome.empty() ? counters_.device_commands_dropped
                                         : counters_.device_commands_expired));
    if (outcome.empty()) outcome = std::string(R"(dropped","reason":")").append(reason);
    const ReceiptAudience& audience = command->audience;
    std::string flat;
    if (auto receipt = mqtt::decode_message(audience.receipt)) {
        const std::string payload =
            std::string(receipt->payload) + R"(,"outcome":")" + outcome + R"("})";
        receipt->payload = payload;
        mqtt::encode_message(flat, *receipt);
        OutboxEntry entry{bodies_.add(flat, *batch_), mqtt::counted_size(flat), {}, 2, {}, {}};
        entry.account = Account::of(*receipt);
        put_outbox({OutboxTargetKind::Topic, shard_of_topic(receipt->topic, identity_.layout), {}},
                   std::move(entry));
    }
    if (audience.ticket == 0 || producers_.down(audience.waiter.incarnation)) return;
    flat.clear();
    mqtt::encode_message(flat, mqtt::DeviceCommandEnd{audience.ticket, reason}.message());
    put_outbox(node_target(audience.waiter), direct_entry(bodies_.add(flat, *batch_), flat,
                                                          mqtt::QoS::AtLeastOnce, audience.waiter));
}

// Handles an entry for a single connection that has left the outbox without an acknowledgement.
void ShardState::Impl::return_direct(OutboxEntry entry, ReturnCause cause) {
    const DeviceCommands::Open* const command = device_commands_.find(entry.body);
    // An entry without a record reported an outcome to a waiting caller, and that caller is gone.
    if (command == nullptr) return bodies_.release(entry.body);
    const Session* const session = sessions_.find(command->session);
    const ConnectionRef device = entry.member.connection;
    // The command can reach the event loop before the answer to the device's Attach. Send it again.
    if (cause == ReturnCause::Unsent && session != nullptr && session->attached() &&
        session->attachment->connection == device && !producers_.down(device.incarnation))
        return put_outbox(node_target(device), std::move(entry));
    // An event loop does not say why its queue dropped a message, so expiry is inferred here. The
    // loop knows the expiry only in whole seconds, hence the extra second.
    const bool expired = entry.expires_at != ClusterTime() &&
                         entry.expires_at.value() <= message_now().value() + 1000;
    std::string_view reason;
    if (cause == ReturnCause::Rejected) {
        reason = Ending::reason_of(DropReason::Rejected);
    } else if (cause == ReturnCause::TooLarge) {
        reason = Ending::reason_of(DropReason::TooLarge);
    } else if (cause == ReturnCause::Dropped) {
        reason = Ending::reason_of(expired ? DropReason::Expired : DropReason::QueueMessages);
    } else {  // The event loop or the leader has counted the drops above, but not these two.
        const DropReason why =
            cause == ReturnCause::Denied ? DropReason::Denied : DropReason::SessionEnded;
        reason = drop(why, discarded(owner_name(identity_.shard))).reason();
    }
    end_device_command(entry.body, reason);
    bodies_.release(entry.body);
}

const DeviceCommands& ShardState::device_commands() const {
    return impl_->device_commands_;
}

Status ShardState::read_device_commands(BodyId after, const VisitDeviceCommand& visit) const {
    const auto& all = impl_->device_commands_.all();
    std::string scratch;
    for (auto at = all.upper_bound(after); at != all.end(); ++at) {
        const auto flat = impl_->bodies_.read(at->first, *impl_->store_, scratch);
        if (!flat.ok()) return flat.error();
        const auto message = mqtt::decode_message(*flat);
        if (!message) return corrupt_record("message", *flat);
        if (!visit(at->first, at->second, *message)) break;
    }
    return {};
}

}  // namespace quorate::cluster
