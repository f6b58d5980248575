#include "broker/frontend/client.h"

#include <fmt/format.h>

#include "broker/frontend/end_reason.h"
#include "broker/frontend/front_end.h"
#include "broker/frontend/limit_events.h"
#include "proto/base/assert.h"
#include "proto/mqtt/encoder.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker {

Client::Client(FrontEnd& front_end, ClientKey key, ClientPolicy policy)
    : policy_(policy),
      front_end_(front_end),
      key_(key),
      opened_at_(front_end.now()),
      channel_(*this, policy.trusted ? front_end.internal_context() : front_end.channel_context(),
               opened_at_) {}

void Client::on_direct(const DirectMessage& message) {
    if (InternalClient* receiver = internal_transport()) receiver->on_message(message);
}

ConnectionRef Client::ref() const {
    const cluster::LoopPort& port = *front_end_.context().port;
    return {port.incarnation(), port.loop(), key_.slot, key_.generation};
}

Principal Client::principal() const {
    Principal who;
    who.client_id = channel_.client_id();
    who.tenant = tenant();
    if (!policy_.trusted) who.tenants = front_end_.context().options.tenants.get();
    if (transport_ != nullptr) {
        who.peer = transport_->peer();
        who.listener = front_end_.context().listener_url(transport_->listener());
        const TlsPeer* tls = transport_->tls();
        if (tls != nullptr && tls->verified) who.common_name = tls->common_name;
    }
    // An open tenant must not answer in the auth hook's place, and rights of a login prevent that.
    if (who.tenant != nullptr && front_end_.access().asks_hook(*this)) {
        static const ClientRules kLeftToHook;
        who.access = &kLeftToHook;
    }
    if (auth.proof == nullptr) return who;
    who.username = auth.proof->username;
    who.groups = auth.proof->groups;
    who.stored = auth.proof->stored;
    if (auth.proof->access != nullptr) who.access = auth.proof->access.get();
    return who;
}

Client::Extras& Client::extras() {
    if (extras_ == nullptr) extras_ = std::make_unique<Extras>();
    return *extras_;
}

std::byte* Client::prepare(std::size_t size) {
    ASSERT(transport_ != nullptr, "a channel writes nothing after its end");
    return transport_->prepare(size);
}

void Client::commit(std::size_t size) {
    transport_->commit(size);
}

bool Client::takes_shared() const {
    return transport_ != nullptr && transport_->takes_shared();
}

void Client::append_shared(const SharedBytes& bytes) {
    transport_->append_shared(bytes);
}

OutputLoad Client::output_load() const {
    return transport_ != nullptr ? transport_->output_load() : OutputLoad();
}

std::size_t Client::output_bytes() const {
    return transport_ != nullptr ? transport_->output_bytes() : 0;
}

ByteView Client::unread() const {
    return transport_ != nullptr ? transport_->unread() : ByteView();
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
    if (!pubacks || transport_ == nullptr) {
        lone_pubacks_ = 0;
        if (transport_ != nullptr) transport_->gather_input(false);
        return;
    }
    if (transport_->gathers_input() || input.size() != kPubackBytes) return;
    if (lone_pubacks_ > kEnough) lone_pubacks_ = 0;  // was gathering until it fell silent
    if (++lone_pubacks_ <= kEnough || session.durable || has_will_ ||
        channel_.credit() < kCreditMin)
        return;
    if (!memberships().empty()) return;
    transport_->gather_input(true);
}

// A subscriber's acknowledgements come often, but hold nothing up while its window has room.
void Client::note_patient_input(ByteView input) {
    constexpr std::size_t kAckBytes = 4;
    constexpr uint32_t kCreditMin = 16;
    if (transport_ == nullptr || channel_.credit() < kCreditMin) return;
    for (std::size_t at = 0; at < input.size(); at += kAckBytes) {
        const auto type = static_cast<uint8_t>(input[at]);
        const bool ack = type == 0x40 || type == 0x50 || type == 0x70;  // PUBACK, PUBREC, PUBCOMP
        if (!ack || input.size() - at < kAckBytes || input[at + 1] != std::byte{2}) return;
    }
    transport_->input_may_wait();
}

void Client::answer_awaited() {
    if (transport_ != nullptr) transport_->gather_input(false);
}

void Client::await_drain() {
    if (transport_ != nullptr) transport_->await_drain();
}

void Client::on_ending(const CloseCause& cause, DetachHow how) {
    lifecycle.end_cause = cause_of_end(*this, cause, how);
}

void Client::close(const CloseCause& cause) {
    front_end_.close(*this, cause);
}

std::string Client::make_client_id() {
    return front_end_.authenticator().make_client_id(*this);
}

AuthOutcome Client::authenticate(const AuthenticateRequest& request) {
    AuthOutcome outcome = front_end_.authenticator().authenticate(*this, request);
    if (outcome.kind != AuthOutcome::Kind::Accepted)
        front_end_.client_events().not_yet_accepted(*this, request);
    return outcome;
}

uint32_t Client::planned_will_delay_s() const {
    const LoopContext& loop = front_end_.context();
    // It comes back under another client ID, which would cancel nothing.
    if (channel_.assigned_id() && !session.durable) return 0;
    return loop.status.planned_will_delay_s.load(std::memory_order_relaxed);
}

void Client::attach(const AttachRequest& request) {
    has_will_ = request.will.has_value();
    // A session that expires so soon could end while its client is turned away.
    const std::chrono::seconds expiry(request.session_expiry_seconds);
    lifecycle.stays =
        (expiry.count() > 0 && expiry < 6 * MovedClients::kTurnedAwayFor) ||
        front_end_.context().status.moved.came_back(request.client_id, front_end_.now());
    if (request.keep_alive_seconds == 0 && transport_ != nullptr) {
        transport_->probe_when_idle(front_end_.channel_context().limits.tcp_keep_alive);
    }
    front_end_.connection_log().attaching(*this, request);
    if (front_end_.access().asks_hook(*this)) channel_.check_deliveries();
    front_end_.sessions().attach(*this, request);
}

void Client::detach(DetachHow how, std::optional<uint32_t> new_expiry_seconds,
                    MessageNumber highest_written) {
    // Until it is attached, what is under way in its name is of the connection before.
    if (session.attached) front_end_.publishes().gone(*this);
    std::vector<std::string> recalls = front_end_.subscriptions().recalled_queues(*this);
    front_end_.jobs().end(*this);
    front_end_.subscriptions().drop_all(*this);
    front_end_.sessions().detach(*this, how, new_expiry_seconds, highest_written,
                                 std::move(recalls));
}

PublishVerdict Client::publish(const InboundPublish& publish) {
    MessageTracer& tracer = front_end_.tracer();
    if (tracer.time_next() || tracer.traced() || tracer.watched(publish.message.topic)) [[unlikely]]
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
    if (front_end_.context().tracing()) front_end_.outcomes().subscribing(*this, request);
    front_end_.subscriptions().subscribe(*this, std::move(request));
}

void Client::unsubscribe(UnsubscribeRequest&& request) {
    if (front_end_.context().tracing()) front_end_.outcomes().unsubscribing(*this, request);
    front_end_.subscriptions().unsubscribe(*this, std::move(request));
}

void Client::acknowledge(MessageNumber number, AckKind kind, uint64_t shared_ticket) {
    if (shared_ticket != 0) front_end_.shared().note_progress(*this);
    if (worker() != nullptr &&
        front_end_.jobs().settle(*this, session.durable ? number.value() : shared_ticket, kind))
        return;
    if (shared_ticket != 0) {
        front_end_.shared().shared_settled(shared_ticket, kind);
    } else if (session.durable) {
        front_end_.sessions().acknowledge(*this, number, kind);
    }
}

void Client::window_open() {
    front_end_.sessions().window_open(*this);
}

void Client::watch_window() {
    front_end_.windows().add(*this);
}

void Client::on_window_resized() {
    front_end_.subscriptions().tell_window(*this);
}

uint16_t Client::window_min() const {
    return worker() != nullptr ? worker()->fixed_max : uint16_t{0};
}

void Client::on_refusal(mqtt::ReasonCode reason, std::string_view reason_string) {
    constexpr std::size_t kReasonBytesMax = 256;  // It is stored with the job.
    if (worker() == nullptr) return;
    worker()->refusal = fmt::format("0x{:02X}", mqtt::number(reason));
    std::string text(reason_string.substr(0, kReasonBytesMax));
    while (!mqtt::valid_utf8(text))
        text.pop_back();
    // The text of an exception often has several lines.
    std::ranges::replace_if(
        text, [](char each) { return static_cast<unsigned char>(each) < ' '; }, ' ');
    if (!text.empty() && !mqtt::has_control_character(text))
        worker()->refusal.append(" ").append(text);
}

PaceAccount& Client::pace_account() {
    std::unique_ptr<PaceAccount>& account = extras().pace;
    if (account == nullptr) account = std::make_unique<PaceAccount>();
    return *account;
}

bool Client::reads_output() const {
    return transport_ != nullptr && transport_->reads_output(front_end_.now());
}

void Client::on_dropped(DropCause cause, uint64_t count) {
    front_end_.memory_queues().dropped(*this, cause, count);
}

void Client::on_queue_refused(DropCause cause) {
    front_end_.memory_queues().refused(*this, cause);
}

void Client::on_backlog(DropCause cause) {
    front_end_.memory_queues().backlog(*this, cause);
}

void Client::on_evicted(DropCause cause, uint64_t lost) {
    front_end_.memory_queues().evicted(*this, cause, lost);
}

void Client::on_sent(const mqtt::PublishFields& publish) {
    front_end_.tracer().trace_delivery(*this, publish);
}

uint32_t Client::on_sampled(const mqtt::MessageView& message) {
    return front_end_.sampler().take(front_end_.now(), key_, message.topic, message.payload.size());
}

void Client::on_filter_refused(std::string_view filter, mqtt::ReasonCode reason) {
    log_filter_refused(front_end_.context(), *this, filter);
    if (front_end_.context().tracing())
        front_end_.outcomes().filter_refused(*this, "subscribe", filter, reason);
}

void Client::on_filter_invalid(std::string_view filter) {
    if (!front_end_.context().tracing()) return;
    front_end_.outcomes().filter_refused(*this, "unsubscribe", filter,
                                         mqtt::ReasonCode::TopicFilterInvalid);
}

void Client::on_publish_skipped(const mqtt::MessageView& message, mqtt::ReasonCode reason,
                                const char* why) {
    if (front_end_.context().tracing()) front_end_.outcomes().skipped(*this, message, reason, why);
}

void Client::on_connect_unfit(const AuthenticateRequest& request) {
    front_end_.client_events().not_yet_accepted(*this, request);
}

const char* Client::quota_cause() {
    return front_end_.context().status.disk_full() ? kDiskIsFull : nullptr;
}

void Client::on_envelope(uint32_t /*ticket*/, PacketId packet_id, const EnvelopeResult& result) {
    if (packet_id == PacketId() || result.text.empty()) return;
    auto& texts = extras().answer_texts;
    if (texts == nullptr) texts = std::make_unique<std::map<PacketId, std::string>>();
    (*texts)[packet_id] = result.text;
}

std::string Client::take_answer_text(PacketId packet_id) {
    if (extras_ == nullptr || extras_->answer_texts == nullptr) return {};
    const auto found = extras_->answer_texts->extract(packet_id);
    return found ? found.mapped() : std::string();
}

bool Client::delays_wills() const {
    const LoopContext& loop = front_end_.context();
    return loop.channels.limits.delayed_publish && loop.port->has(cluster::Feature::KeptMessages);
}

QueueMatch Client::quota() {
    const auto& rules = front_end_.context().options.queue_rules;
    if (rules == nullptr) return {};
    std::unique_ptr<Quota>& known = extras().quota;
    if (known == nullptr || known->rules != rules)
        known = std::make_unique<Quota>(Quota{rules, rules->match(principal())});
    return known->match;
}

void Client::on_crowded(ShardId rule_shard, uint64_t publisher) {
    front_end_.memory_queues().hold_rule(*this, rule_shard, publisher);
}

bool Client::check_fails(std::string_view topic) {
    return front_end_.access().check_fails(*this, topic);
}

Clearance Client::clear(const mqtt::MessageView& message, bool next) {
    return front_end_.access().clear(*this, message, next);
}

Clearance Client::clear_parked(const mqtt::MessageView& message) {
    if (!session.durable || message.qos == mqtt::QoS::AtMostOnce) return clear(message, true);
    SuspensionDesk& suspensions = front_end_.suspensions();
    if (suspensions.withholds(*this, message.topic)) return Clearance::Unknown;
    const Clearance clearance = clear(message, true);
    const bool stays =
        clearance == Clearance::Denied &&
        suspensions.judge_denied(*this, message.topic, true) != SuspensionDesk::Verdict::Passes;
    return stays ? Clearance::Unknown : clearance;
}

bool Client::awaits_will(const mqtt::MessageView& will) {
    AccessDesk& access = front_end_.access();
    return access.asks_hook(*this) && access.awaits_publish(*this, will);
}

bool Client::may_receive(const mqtt::MessageView& message) {
    return front_end_.access().may_receive(*this, message);
}

}  // namespace quorate::broker
