#include "broker/connector/runtime/loop_client.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include <fmt/format.h>

#include "cluster/sessions/redriven_mark.h"
#include "proto/mqtt/origin.h"
#include "proto/mqtt/publisher.h"

namespace quorate::broker::connector {
namespace {

using mqtt::PacketType;
using mqtt::QoS;
using mqtt::ReasonCode;

constexpr auto kVersion = mqtt::ProtocolVersion::V5;
constexpr std::size_t kUnansweredMax = 4096;
constexpr std::size_t kPacketsPerTurn = 1024;
constexpr uint64_t kReleaseAllFence = UINT64_MAX;
constexpr LoopTime kFenceRetry{20};
// Longer than an election, and about as long as the others take to start a successor.
constexpr LoopTime kLeasePatience{2000};
// Session::mark() is this subscription.
constexpr std::string_view kMarkFilter = "$connector/resend-retained";
// Session::note() is a subscription to this and the text.
constexpr std::string_view kNotePrefix = "$connector/note/";
constexpr LoopTime kNotePeriod{2000};
constexpr uint16_t kOpeningRequests = 2;  // they have the first packet IDs

std::string connect_packet(const AttachPlan& plan) {
    std::string properties;
    mqtt::PropertyWriter writer(properties);
    if (!plan.remove) writer.four_byte(mqtt::PropertyId::SessionExpiryInterval, kExpiryNever);
    writer.two_byte(mqtt::PropertyId::ReceiveMaximum, plan.session.window);
    mqtt::Connect connect;
    connect.version = kVersion;
    connect.clean_start = plan.remove;
    connect.client_id = plan.client_id;
    connect.properties = mqtt::PropertyView(properties);
    if (const auto& will = plan.session.will) {
        connect.will.emplace();
        connect.will->topic = will->topic;
        connect.will->payload = will->payload;
        connect.will->qos = will->qos;
        connect.will->retain = will->retain;
    }
    std::string packet;
    mqtt::append_connect(packet, connect);
    return packet;
}

mqtt::DecodeLimits own_packet_limits() {
    mqtt::DecodeLimits limits;
    limits.sender = mqtt::Sender::Server;
    limits.filters_per_packet_max = UINT16_MAX;
    return limits;
}

void encode_mark(std::string& out, PacketId id, std::string_view filter, bool marked) {
    if (marked) {
        mqtt::Subscribe subscribe;
        subscribe.packet_id = id;
        subscribe.requests.push_back(
            {filter, 0, QoS::AtMostOnce, true, true, mqtt::RetainHandling::DoNotSend});
        mqtt::append_subscribe(out, kVersion, subscribe);
    } else {
        mqtt::Unsubscribe unsubscribe;
        unsubscribe.packet_id = id;
        unsubscribe.filters.emplace_back(filter);
        mqtt::append_unsubscribe(out, kVersion, unsubscribe);
    }
}

// The channel would end the session for such a packet, and the next holder would send it again.
ReasonCode check_publish(std::string_view packet, const mqtt::DecodeLimits& limits) {
    const mqtt::FrameScan scan = mqtt::scan_frame(as_bytes(packet), mqtt::kPacketSizeMax);
    if (scan.state != mqtt::FrameScan::State::Complete) return ReasonCode::PayloadFormatInvalid;
    std::string scratch;
    mqtt::PublishView view;
    const mqtt::DecodeResult result = mqtt::decode_publish(
        kVersion, mqtt::frame_of(as_bytes(packet), scan), limits, scratch, view);
    if (result.ok()) return ReasonCode::Success;
    return is_permanent(result.reason) ? result.reason : ReasonCode::PayloadFormatInvalid;
}

}  // namespace

LoopClient::LoopClient(FrontEnd& front_end, AttachPlan plan, std::shared_ptr<SessionPipe> pipe)
    : front_end_(front_end),
      plan_(std::move(plan)),
      pipe_(std::move(pipe)),
      input_(connect_packet(plan_)) {
    count_memory();
}

LoopClient::~LoopClient() {
    report_letters({});
    pipe_->on_ended("the event loop has stopped");
}

void LoopClient::wake() {
    if (!std::exchange(woken_, true)) front_end_.post([] {});
}

void LoopClient::end(std::string cause) {
    pipe_->on_ended(std::move(cause));
    ending_ = true;
    wake();
}

void LoopClient::emit(SessionEvent event) {
    events_.push_back(std::move(event));
    wake();
}

std::byte* LoopClient::prepare(std::size_t size) {
    output_.resize(size);
    return reinterpret_cast<std::byte*>(output_.data());
}

void LoopClient::commit(std::size_t size) {
    for (ByteView rest = as_bytes(output_).first(size); !rest.empty();) {
        const mqtt::FrameScan scan = mqtt::scan_frame(rest, mqtt::kPacketSizeMax);
        ASSERT(scan.state == mqtt::FrameScan::State::Complete, "a channel commits whole packets");
        on_packet(mqtt::frame_of(rest, scan));
        rest = rest.subspan(scan.total_size);
    }
}

// A full output pauses retained messages of QoS 0.
std::size_t LoopClient::output_bytes() const {
    const bool full = live_bytes_ + pipe_->live_bytes() >= memory_.allowance();
    return full ? front_end_.internal_context().limits.max_output_bytes : 0;
}

void LoopClient::count_memory() {
    memory_.update(live_bytes_ + pipe_->live_bytes() + pipe_->publish_backlog(), front_end_.now());
    pipe_->set_allowance(memory_.allowance());
}

uint64_t LoopClient::grant(uint64_t bytes) {
    count_memory();
    awaits_room_ = room() == 0;
    return std::min(bytes, room());
}

FlightLimit::Held LoopClient::in_flight() const {
    return {memory_.messages(), memory_.bytes() - memory_.messages() * sizeof(Message),
            memory_.room() == 0, plan_.session.window,
            std::chrono::duration_cast<std::chrono::milliseconds>(front_end_.now() - began_)};
}

uint64_t LoopClient::room() const {
    return std::min(memory_.room(), plan_.flight.room(in_flight()));
}

// The driver is only interrupted, so that its last acknowledgements still count.
void LoopClient::fit_window() {
    if (pipe_->interrupt().requested()) return;
    if (const std::optional<uint16_t> window = plan_.flight.better_window(in_flight())) {
        pipe_->set_next_window(*window);
        pipe_->interrupt().request();
    }
}

void LoopClient::report_letters(const std::string& obstacle) {
    if (pipe_->letters_wait() == !obstacle.empty()) return;
    pipe_->set_letters_wait(!obstacle.empty());
    plan_.reporter->set_obstacle(obstacle);
}

// The old one goes only after the new one has come.
bool LoopClient::encode_note() {
    if (!old_notes_.empty()) {
        encode_mark(input_, next_request_id(), old_notes_.back(), false);
        old_notes_.pop_back();
        return true;
    }
    if (!commands_.note || front_end_.now() < note_at_) return false;
    std::string filter = std::string(kNotePrefix) + *std::exchange(commands_.note, std::nullopt);
    if (filter == note_) return false;
    if (!note_.empty()) old_notes_.push_back(note_);
    note_ = std::move(filter);
    note_at_ = front_end_.now() + kNotePeriod;
    encode_mark(input_, next_request_id(), note_, true);
    return true;
}

// A driver that waits for its far side takes nothing from the pipe.
bool LoopClient::has_live_room(bool retained) const {
    constexpr std::size_t kPagesUnderWayBytes = std::size_t{4} << 20U;
    const bool replayed =
        retained && std::ranges::any_of(plan_.session.subscriptions, [](const Subscription& each) {
            return each.retained != mqtt::RetainHandling::DoNotSend;
        });
    return live_bytes_ + pipe_->untaken_live_bytes() <
           memory_.allowance() + (replayed ? kPagesUnderWayBytes : 0);
}

void LoopClient::resume_reading(bool again) {
    const bool paused = !std::exchange(reads_, true);
    if (!paused && !again) return;
    input_due_ = true;
    wake();
}

void LoopClient::on_attached(ShardId shard, const cluster::AttachResult& result) {
    const std::vector<Subscription>& wanted = plan_.session.subscriptions;
    mqtt::Subscribe subscribe;
    subscribe.packet_id = PacketId(1);
    for (const Subscription& each : wanted)
        subscribe.requests.push_back({each.filter, 0, each.qos, true, true, each.retained});
    mqtt::Unsubscribe unsubscribe;
    unsubscribe.packet_id = PacketId(2);
    bool marked = false;
    for (const cluster::HeldSubscription& held : result.subscriptions) {
        if (held.filter == kMarkFilter) {
            marked = true;
        } else if (held.filter.starts_with(kNotePrefix) && note_.empty()) {
            note_ = held.filter;
        } else if (std::ranges::find(wanted, held.filter, &Subscription::filter) == wanted.end())
            unsubscribe.filters.emplace_back(held.filter);
    }
    has_subscriptions_ = std::ranges::all_of(wanted, [&result](const Subscription& each) {
        const auto held = std::ranges::find(result.subscriptions, each.filter,
                                            &cluster::HeldSubscription::filter);
        return held != result.subscriptions.end() && held->qos == each.qos;
    });
    if (!wanted.empty()) mqtt::append_subscribe(opening_.emplace_back(), kVersion, subscribe);
    if (!unsubscribe.filters.empty())
        mqtt::append_unsubscribe(opening_.emplace_back(), kVersion, unsubscribe);
    subscription_answers_ = opening_.size();
    if (opening_.empty()) pipe_->on_subscribed();
    connected_ = true;
    if (result.timelines) timelines_ = *result.timelines;
    timeline_ = timelines_.token_of(result.first_unacked.value());
    pipe_->on_attached(
        {plan_.cluster,
         fmt::format("{}-{}-{}", plan_.cluster, shard.value(), result.session.value()),
         result.epoch.value(), front_end_.channel_context().limits.max_packet_size,
         mqtt::publisher_of(plan_.client_id, plan_.user), result.subscriptions.empty(), marked,
         timelines_.spans_from(result.first_unacked.value()), plan_.session.window,
         plan_.flight.bytes_max(), note_.substr(std::min(note_.size(), kNotePrefix.size()))});
    wake();
}

void LoopClient::on_message(const DirectMessage& direct) {
    const std::string_view topic = direct.message->topic;
    if (direct.number.value() == 0 && (topic == kMarkFilter || topic.starts_with(kNotePrefix)))
        return;
    if (direct.number.value() == 0 && !has_live_room(direct.retain))
        return plan_.reporter->count(Counter::Dropped, 1);
    // The shard settles a rule's input with its dead letter, and may use the packet ID again before
    // the rule has acknowledged it. That acknowledgement would then discard this message.
    if (plan_.session.forwards && direct.number.value() != 0 &&
        memory_.holds(direct.packet_id.value()))
        return end("a packet ID was used again before its acknowledgement");
    Message message;
    message.number = direct.number.value();
    if (message.number != 0) timeline_ = timelines_.token_of(message.number);
    message.timeline = timeline_;
    message.packet_id = direct.packet_id.value();
    message.dup = direct.dup;
    message.outbound = true;
    message.redriven = std::ranges::count(direct.subscription_ids, cluster::kRedrivenLetterId) > 0;
    mqtt::MessageView content = *direct.message;
    const auto origin = mqtt::decode_origin(content.origin);
    // A sink drops `birth` once it has decoded the message, and a dead letter still needs it.
    if (!origin || origin->birth.empty()) content.origin = {};
    content.qos = direct.qos;
    content.retain = direct.retain;
    message.content = mqtt::Message(content);
    if (origin) {
        message.received_us = origin->received_us;
        message.client_id = origin->client_id;
        message.user = origin->user;
        message.brief_origin = origin->brief;
        if (plan_.session.decodes_sparkplug) message.birth = origin->birth;
    }
    if (message.received_us == 0 && plan_.session.needs_origin) {
        message.received_us = static_cast<uint64_t>(
            std::chrono::system_clock::now().time_since_epoch() / std::chrono::microseconds(1));
    }
    const auto bytes = static_cast<uint32_t>(message.bytes() + content.origin.size());
    if (message.number == 0) {
        live_bytes_ += sizeof(Message) + bytes;
    } else {
        memory_.add(message.packet_id, sizeof(Message) + bytes, direct.qos);
    }
    if (std::ranges::count(direct.subscription_ids, cluster::kInboundLetterId) == 0)
        return emit(Delivered{std::move(message)});
    redrive_.add(std::move(message));
    wake();
}

void LoopClient::on_stored(uint64_t token, const cluster::Answer& stored) {
    if (forwarder_.awaits(token)) {
        if (!forwarder_.on_stored(stored)) return end("another node has taken the session");
        return wake();
    }
    const DeadLetterWriter::Stored letter = letters_.on_stored(token, stored.code);
    if (letter.superseded) return end("another node has taken the session");
    if (letter.answer) answer(*letter.answer);
}

void LoopClient::on_published(Unanswered publish, std::optional<ReasonCode> reason) {
    if (publish.dead_letter == nullptr)
        return answer({publish.token, reason.value_or(ReasonCode::Success)});
    if (const auto published = letters_.keep(std::move(*publish.dead_letter), reason))
        return answer(*published);
    wake();
}

void LoopClient::answer(const Published& published) {
    if (published.token != InboundRedrive::kToken) return emit(published);
    const auto now = std::chrono::duration_cast<InboundRedrive::Time>(front_end_.now());
    if (const auto packet_id = redrive_.on_published(now, published.reason))
        commands_.acks.push_back({*packet_id, Ack::Done});
    front_end_.post([] {});
}

void LoopClient::on_fenced(uint64_t token, FenceResult result) {
    if (result == FenceResult::Superseded) return end("another node has taken the session");
    if (result == FenceResult::Unknown) {
        commands_.fences.push_back(token);
        fence_at_ = front_end_.now() + kFenceRetry;
    } else if (token == kReleaseAllFence) {
        emit(Released{Session::kAllPacketIds});
    } else {
        emit(Fenced{token});
    }
}

void LoopClient::on_packet(const mqtt::Frame& frame) {
    const mqtt::DecodeLimits limits = own_packet_limits();
    mqtt::Connack connack;
    mqtt::Disconnect disconnect;
    mqtt::Ack ack;
    switch (frame.type) {
        case PacketType::Connack:
            if (mqtt::decode_connack(kVersion, frame, limits, connack).ok() &&
                mqtt::is_failure(connack.reason))
                end(fmt::format("cannot open the session: {}", mqtt::to_string(connack.reason)));
            return;
        case PacketType::Disconnect:
            (void)mqtt::decode_disconnect(kVersion, frame, limits, disconnect);
            return end(fmt::format("the session ended: {}", mqtt::to_string(disconnect.reason)));
        case PacketType::Suback:
        case PacketType::Unsuback:
            return on_suback(frame);
        default:
            if (mqtt::decode_ack(kVersion, frame, limits, ack).ok()) on_ack(ack);
    }
}

void LoopClient::on_suback(const mqtt::Frame& frame) {
    mqtt::Suback suback;
    mqtt::Unsuback unsuback;
    const bool subscribes = frame.type == PacketType::Suback;
    (void)(subscribes ? mqtt::decode_suback(kVersion, frame, own_packet_limits(), suback)
                      : mqtt::decode_unsuback(kVersion, frame, own_packet_limits(), unsuback));
    // If it is refused, as on a full disk, the subscription stays as it was and still works.
    if ((subscribes ? suback.packet_id : unsuback.packet_id).value() > kOpeningRequests) return;
    for (const ReasonCode reason : subscribes ? suback.reasons : unsuback.reasons) {
        // A full disk must not keep the connector from draining the queue that fills it.
        if (subscribes && has_subscriptions_ && reason == ReasonCode::QuotaExceeded) continue;
        if (mqtt::is_failure(reason))
            return end(fmt::format("cannot change subscriptions: {}", mqtt::to_string(reason)));
    }
    if (--subscription_answers_ == 0) pipe_->on_subscribed();
    if (!opening_.empty()) front_end_.post([] {});
}

void LoopClient::on_ack(const mqtt::Ack& ack) {
    if (ack.type == PacketType::Pubrel) return emit(Releasable{ack.packet_id.value()});
    if (ack.type == PacketType::Pubcomp) return emit(Released{ack.packet_id.value()});
    // Answers of one QoS come in the order of their publishes.
    std::deque<Unanswered>& publishes = unanswered_[ack.type == PacketType::Puback ? 0 : 1];
    if (publishes.empty()) return;
    on_published(std::move(publishes.front()), ack.reason);
    publishes.pop_front();
}

bool LoopClient::work(Client& client) {
    woken_ = true;  // what happens from here on is seen below
    pipe_->take_commands(commands_);
    for (SessionCommands::Input& input : std::exchange(commands_.inputs, {}))
        inputs_.push_back(std::move(input));
    if (plan_.session.forwards && ending_) commands_.acks.clear();  // see on_message()
    if (plan_.session.needs_lease && !ending_) watch_lease();
    if (!commands_.acks.empty()) apply_acks(client);
    if (plan_.session.forwards && !ending_ && !commands_.close) run_forwarder(client);
    count_memory();
    fit_window();
    report_letters(letters_.obstacle());
    if ((awaits_drain_ && output_bytes() == 0) || (awaits_room_ && room() > 0)) {
        awaits_drain_ = awaits_room_ = false;
        front_end_.on_drained(client);
    }
    if (!ending_ && !commands_.close) {
        feed(client);
        letters_.send(client);
        if (!commands_.fences.empty()) send_fences(client);
    }
    if (!events_.empty()) pipe_->deliver(events_, std::exchange(live_bytes_, 0));
    if (ending_ || commands_.close) {
        front_end_.on_transport_closed(client);
        return false;
    }
    woken_ = false;
    return true;
}

void LoopClient::watch_lease() {
    if (front_end_.context().port->may_accept()) return unleased_since_.reset();
    if (!unleased_since_) unleased_since_ = front_end_.now();
    if (front_end_.now() - *unleased_since_ >= kLeasePatience)
        end("this node cannot reach a quorum of the cluster");
}

void LoopClient::apply_acks(Client& client) {
    std::vector<mqtt::Ack> acks;
    acks.reserve(commands_.acks.size());
    for (const auto& [packet_id, kind] : commands_.acks) {
        const QoS qos = memory_.settle(packet_id, front_end_.now());
        mqtt::Ack& ack = acks.emplace_back();
        ack.packet_id = PacketId(packet_id);
        if (kind == Ack::Discarded) ack.reason = ReasonCode::UnspecifiedError;
        if (kind == Ack::Completed) {
            ack.type = PacketType::Pubcomp;
        } else if (kind == Ack::Received || qos == QoS::ExactlyOnce) {
            ack.type = PacketType::Pubrec;
        }
    }
    commands_.acks.clear();
    client.channel().on_direct_acks(front_end_.now(), acks);
    front_end_.after_event(client);
}

void LoopClient::run_forwarder(Client& client) {
    for (std::vector<RuleInput>& inputs : commands_.forwards)
        forwarder_.add(std::move(inputs));
    commands_.forwards.clear();
    for (const mqtt::Ack& admitted : forwarder_.work(client, events_))
        memory_.settle(admitted.packet_id.value(), front_end_.now());
}

void LoopClient::send_fences(Client& client) {
    if (!client.session.attached || front_end_.now() < fence_at_) return;
    std::erase_if(commands_.fences,
                  [&](uint64_t token) { return front_end_.sessions().fence(client, token); });
}

void LoopClient::feed(Client& client) {
    for (std::size_t packets = 0; packets < kPacketsPerTurn; ++packets) {
        if (!reads_ || ending_) return;
        if (input_.empty() ? !next_packet(client) : !input_due_) return;
        if (input_.empty()) continue;
        input_due_ = false;
        input_.erase(0, front_end_.on_input(client, as_bytes(input_)));
    }
    front_end_.post([] {});
}

bool LoopClient::next_packet(Client& client) {
    if (!connected_ || !client.session.attached) return false;
    if (!opening_.empty()) {
        // The old filters stay until the new ones are granted.
        if (opening_.size() < subscription_answers_) return false;
        input_ = std::move(opening_.front());
        opening_.pop_front();
        return true;
    }
    if (encode_note()) return true;
    if (unanswered_[0].size() + unanswered_[1].size() + letters_.size() >= kUnansweredMax)
        return false;
    const auto now = std::chrono::duration_cast<InboundRedrive::Time>(front_end_.now());
    if (std::optional<Outgoing> redriven = redrive_.next(now)) {
        publish(std::move(*redriven));
        return true;
    }
    if (inputs_.empty()) return false;
    SessionCommands::Input input = std::move(inputs_.front());
    inputs_.pop_front();
    if (auto* outgoing = std::get_if<Outgoing>(&input)) {
        const std::size_t cost = backlog_cost(*outgoing);
        publish(std::move(*outgoing));
        pipe_->on_input_taken(cost);
        return true;
    }
    if (const auto* request = std::get_if<Resubscription>(&input)) {
        encode_resubscribe(*request);
        return true;
    }
    if (const auto* mark = std::get_if<SessionCommands::Mark>(&input)) {
        encode_mark(input_, next_request_id(), kMarkFilter, mark->marked);
        return true;
    }
    const PacketId id(std::get<SessionCommands::Release>(input).packet_id);
    if (id.value() == Session::kAllPacketIds) {
        front_end_.sessions().forget(client, id);
        commands_.fences.push_back(kReleaseAllFence);
    } else {
        mqtt::append_ack(input_, kVersion, {PacketType::Pubrel, id, ReasonCode::Success, {}});
    }
    pipe_->on_input_taken(sizeof(Outgoing));
    return true;
}

// The channel takes only a few requests at a time.
PacketId LoopClient::next_request_id() {
    return PacketId(static_cast<uint16_t>(kOpeningRequests + 1 + later_requests_++));
}

void LoopClient::encode_resubscribe(const Resubscription& request) {
    const std::vector<Subscription>& planned = plan_.session.subscriptions;
    const auto found = std::ranges::find(planned, request.filter, &Subscription::filter);
    if (found == planned.end()) return;
    mqtt::Subscribe subscribe;
    subscribe.packet_id = next_request_id();
    subscribe.requests.push_back(
        {found->filter, 0, found->qos, !request.own, true,
         request.retained ? mqtt::RetainHandling::Send : mqtt::RetainHandling::DoNotSend});
    mqtt::append_subscribe(input_, kVersion, subscribe);
}

void LoopClient::publish(Outgoing outgoing) {
    if (letters_.publishes_itself(outgoing)) return letters_.keep_and_publish(std::move(outgoing));
    std::optional<ReasonCode> reason;
    if (!outgoing.dead_letter || letters_.may_publish(outgoing)) reason = encode_publish(outgoing);
    const QoS qos = outgoing.message.qos;
    if (qos == QoS::AtMostOnce) return;
    Unanswered publish{outgoing.token, nullptr};
    if (outgoing.dead_letter) publish.dead_letter = std::make_unique<Outgoing>(std::move(outgoing));
    if (input_.empty()) return on_published(std::move(publish), reason);
    unanswered_[qos == QoS::ExactlyOnce ? 1 : 0].push_back(std::move(publish));
}

ReasonCode LoopClient::encode_publish(const Outgoing& outgoing) {
    const mqtt::Message& message = outgoing.message;
    const bool answered = message.qos != QoS::AtMostOnce;
    const bool twice = message.qos == QoS::ExactlyOnce;
    mqtt::PublishFields fields;
    fields.topic = message.topic;
    fields.payload = message.payload;
    fields.forward = message.forward;
    fields.message_expiry_s = message.message_expiry_s;
    fields.qos = message.qos;
    fields.retain = message.retain;
    fields.dup = twice && outgoing.dup;
    // At QoS 1 the channel only echoes it.
    if (answered) fields.packet_id = PacketId(twice ? outgoing.packet_id : uint16_t{1});
    dead_letter_ = outgoing.dead_letter;
    const uint32_t limit =
        dead_letter_
            ? letters_.packet_size_max()
            : std::min(front_end_.channel_context().limits.max_packet_size, mqtt::kPacketSizeMax);
    ReasonCode reason = ReasonCode::TopicNameInvalid;
    if (mqtt::valid_topic_name(message.topic)) {
        reason = mqtt::append_publish(input_, kVersion, fields, limit)
                     ? check_publish(input_, front_end_.internal_context().limits.decode)
                     : ReasonCode::PacketTooLarge;
    }
    // The front-end would answer 0x97, which reads as temporary.
    if (message.retain && message.payload.size() > front_end_.context().options.retained_bytes_max)
        reason = ReasonCode::PacketTooLarge;
    if (mqtt::is_failure(reason)) input_.clear();
    return reason;
}

}  // namespace quorate::broker::connector
