#include "broker/frontend/client.h"

#include <algorithm>

#include "broker/frontend/front_end.h"
#include "broker/frontend/limit_events.h"
#include "cluster/port/loop_port.h"
#include "proto/mqtt/encoder.h"

namespace quorate::broker {

Client::Client(FrontEnd& front_end, Connection& connection, uint32_t slot, uint32_t generation,
               LoopTime now)
    : front_end_(front_end),
      connection_(&connection),
      slot_(slot),
      generation_(generation),
      opened_at_(now),
      channel_(*this, front_end.channel_context(), now) {}

Client::~Client() = default;

ConnectionRef Client::ref() const {
    return {front_end_.port().incarnation(), front_end_.port().loop(), slot_, generation_};
}

Principal Client::principal() const {
    Principal who;
    who.client_id = channel_.client_id();
    if (connection_ != nullptr) {
        who.peer = connection_->peer();
        who.listener = front_end_.listener_url(connection_->listener());
        const TlsPeer* tls = connection_->tls();
        if (tls != nullptr && tls->verified) who.common_name = tls->common_name;
    }
    if (proof_ == nullptr) return who;
    who.username = proof_->username;
    who.groups = proof_->groups;
    who.access = proof_->access.get();
    return who;
}

const Client::SharedMembership* Client::membership(uint64_t group_hash) const {
    if (extras_ == nullptr) return nullptr;
    const auto& all = extras_->memberships;
    const auto found = std::ranges::find(all, group_hash, &SharedMembership::group_hash);
    return found == all.end() ? nullptr : &*found;
}

Client::Extras& Client::extras() {
    if (extras_ == nullptr) extras_ = std::make_unique<Extras>();
    return *extras_;
}

std::byte* Client::prepare(std::size_t size) {
    return connection_ != nullptr ? connection_->prepare(size) : front_end_.scratch(size);
}

void Client::commit(std::size_t size) {
    if (connection_ != nullptr) connection_->commit(size);
}

std::size_t Client::output_bytes() const {
    return connection_ != nullptr ? connection_->pending_output() : 0;
}

ByteView Client::unread() const {
    return connection_ != nullptr ? connection_->unread() : ByteView();
}

// A subscriber without publishes of its own mostly sends PUBACKs, and none of those is urgent: its
// window is far from full, and no one else waits for it. Not so for a durable session or a member
// of a shared group, where an acknowledgement that nobody has read is a repetition when the client
// or the broker dies; nor with a will, which a DISCONNECT that nobody has read would not take back.
void Client::weigh_input(ByteView input) {
    constexpr std::size_t kPubackBytes = 4;
    constexpr uint8_t kEnough = 8;
    constexpr uint32_t kCreditMin = 4;
    const bool pubacks = static_cast<uint8_t>(input[0]) == 0x40;
    if (!pubacks || connection_ == nullptr) {
        lone_pubacks_ = 0;
        if (connection_ != nullptr) connection_->gather_input(false);
        return;
    }
    if (connection_->gathers_input() || input.size() != kPubackBytes) return;
    if (lone_pubacks_ > kEnough) lone_pubacks_ = 0;  // was gathering until it fell silent
    if (++lone_pubacks_ <= kEnough || durable_ || has_will_ || channel_.credit() < kCreditMin)
        return;
    if (extras_ != nullptr && !extras_->memberships.empty()) return;
    connection_->gather_input(true);
}

void Client::answer_awaited() {
    if (connection_ != nullptr) connection_->gather_input(false);
}

void Client::await_drain() {
    if (connection_ != nullptr && !connection_->closing()) connection_->notify_when_writable();
}

void Client::close(const CloseCause& cause) {
    front_end_.close(*this, cause);
}

std::string Client::make_client_id() {
    return front_end_.make_client_id(*this);
}

AuthOutcome Client::authenticate(const AuthenticateRequest& request) {
    return front_end_.authenticate(*this, request);
}

void Client::attach(const AttachRequest& request) {
    has_will_ = request.will.has_value();
    if (request.keep_alive_seconds == 0 && connection_ != nullptr) {
        connection_->probe_when_idle(front_end_.channel_context().limits.tcp_keep_alive);
    }
    front_end_.sessions().attach(*this, request);
}

void Client::detach(DetachHow how, std::optional<uint32_t> new_expiry_seconds,
                    MessageNumber highest_written) {
    // Until it is attached, what is under way in its name is of the connection before.
    if (attached_) front_end_.publishes().gone(*this);
    front_end_.subscriptions().drop_all(*this);
    front_end_.sessions().detach(*this, how, new_expiry_seconds, highest_written);
}

PublishVerdict Client::publish(const InboundPublish& publish) {
    if (front_end_.time_next() || front_end_.traced()) [[unlikely]]
        return front_end_.publish_traced(*this, publish);
    return front_end_.publish(*this, publish);
}

void Client::release(PacketId packet_id) {
    front_end_.sessions().release(*this, packet_id);
}

bool Client::may_subscribe() {
    return front_end_.order().may_subscribe(*this);
}

void Client::subscribe(SubscribeRequest&& request) {
    if (front_end_.traced()) {
        for (const SubscribeEntry& entry : request.entries) {
            front_end_.trace(*this, {.what = "subscribe",
                                     .topic = entry.filter,
                                     .qos = entry.qos,
                                     .detail = entry.share_name});
        }
    }
    front_end_.subscriptions().subscribe(*this, std::move(request));
}

void Client::unsubscribe(UnsubscribeRequest&& request) {
    if (front_end_.traced()) {
        for (const UnsubscribeEntry& entry : request.entries) {
            front_end_.trace(
                *this, {.what = "unsubscribe", .topic = entry.filter, .detail = entry.share_name});
        }
    }
    front_end_.subscriptions().unsubscribe(*this, request);
}

void Client::acknowledge(MessageNumber number, AckKind kind, uint64_t shared_ticket) {
    if (shared_ticket != 0) {
        front_end_.shared_settled(shared_ticket, kind);
    } else if (durable_) {
        front_end_.sessions().acknowledge(*this, number, kind);
    }
}

void Client::window_open() {
    front_end_.sessions().window_open(*this);
}

PaceAccount& Client::pace_account() {
    std::unique_ptr<PaceAccount>& account = extras().pace;
    if (account == nullptr) account = std::make_unique<PaceAccount>();
    return *account;
}

// Output that was only just written cannot have been read yet: the socket tells of progress when it
// first refuses bytes, and again whenever it takes some.
bool Client::reads_output() const {
    constexpr LoopTime kStalledAfter{2'000};
    if (connection_ == nullptr) return false;
    return !connection_->write_blocked() ||
           front_end_.now() - connection_->last_write_progress() < kStalledAfter;
}

void Client::on_dropped(DropCause cause, uint64_t count) {
    front_end_.memory_queues().dropped(*this, cause, count);
}

void Client::on_backlog(DropCause cause) {
    front_end_.memory_queues().backlog(*this, cause);
}

void Client::on_evicted(DropCause cause, uint64_t lost) {
    front_end_.memory_queues().evicted(*this, cause, lost);
}

void Client::on_sent(const mqtt::PublishFields& publish) {
    front_end_.trace_delivery(*this, publish);
}

void Client::on_filter_refused(std::string_view filter) {
    log_filter_refused(front_end_, *this, filter);
}

bool Client::may_receive(std::string_view topic) {
    return front_end_.access().may_receive(*this, topic);
}

}  // namespace quorate::broker
