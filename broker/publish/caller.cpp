#include "broker/publish/caller.h"

#include <algorithm>

#include "broker/frontend/limit_events.h"
#include "broker/publish/caller_rate.h"
#include "broker/publish/outcomes.h"
#include "proto/base/assert.h"

namespace quorate::broker::publish {

// It may outlive its caller, but then its channel is closed and calls nothing.
class Caller::SessionlessClient final : public Client {
  public:
    SessionlessClient(FrontEnd& front_end, Caller& caller)
        : Client(front_end, front_end.take_slot()), caller_(caller) {
        set_sessionless();
        set_transport(&caller);
    }

    // finish_login() answers, without a command to a shard.
    void attach(const AttachRequest&) override { caller_.wake(); }
    PublishVerdict publish(const InboundPublish& publish) override {
        return caller_.publish(publish);
    }
    void on_throttled(bool by_rate) override { caller_.waited_for_rate_ = by_rate; }
    void close(const CloseCause& cause) override {
        caller_.state_ = Caller::State::Ended;
        caller_.end_cause_ = cause;
        Client::close(cause);
    }

  private:
    Caller& caller_;
};

Caller::Caller(const Parts& parts) : parts_(parts) {
    auto made = std::make_unique<SessionlessClient>(parts_.front_end, *this);
    client_ = made.get();
    parts_.connection.set_user(client_);
    parts_.front_end.add(std::move(made));
}

void Caller::log_in(const Login& login) {
    login_ = login;
    state_ = State::LoggingIn;
    mqtt::Connect connect;
    connect.version = mqtt::ProtocolVersion::V5;
    connect.client_id = login_.client_id;
    connect.user_name = login_.username;
    connect.password = login_.password;
    if (mqtt::append_connect(packet_, connect)) return;
    client_->channel().disconnect(mqtt::ReasonCode::PacketTooLarge, "the credentials are too long");
}

void Caller::submit(RequestId id, std::vector<Message> messages) {
    requests_[id] = {std::vector<Outcome>(messages.size()), messages.size()};
    feeding_id_ = id;
    messages_ = std::move(messages);
    for (const Message& message : messages_)
        message_bytes_ += message.topic.size() + message.properties.size() + message.payload.size();
    deadline_ = parts_.front_end.now() + parts_.front_end.context().options.publish_timeout;
    waited_for_rate_ = false;
}

Caller::Replies Caller::run() {
    running_ = true;
    if (state_ == State::LoggingIn) finish_login();
    read_acks();
    while (state_ == State::Ready && feeding() && feed_message())
        read_acks();
    read_acks();
    if (state_ == State::Ended) settle_all();
    running_ = false;
    // The loop's turn has been too long for the packet.
    if (!packet_.empty() && client_->channel().ready_for_bytes()) wake();
    return std::exchange(complete_, {});
}

void Caller::wake() {
    if (!running_) parts_.connection.notify_when_writable();
}

bool Caller::feed() {
    if (parts_.front_end.on_input(*client_, as_bytes(packet_)) == 0) return false;
    std::string().swap(packet_);
    return true;
}

void Caller::finish_login() {
    FrontEnd& front_end = parts_.front_end;
    if (!packet_.empty()) {
        window_ = std::max<uint16_t>(1, front_end.channel_context().limits.receive_maximum);
        if (!feed()) return;
    }
    if (client_->channel().state() != Channel::State::Attaching) return;
    state_ = State::Ready;
    client_->channel().on_attached(front_end.now(), {});
    front_end.attached(*client_, mqtt::ReasonCode::Success);
}

bool Caller::feed_message() {
    LoopContext& loop = parts_.front_end.context();
    const Position position{feeding_id_, next_};
    const Message& message = messages_[next_];
    const bool acknowledged = message.qos != mqtt::QoS::AtMostOnce;
    if (!stopped_ && loop.now >= deadline_) {
        stopped_ =
            waited_for_rate_
                ? over_rate()
                : Outcome{StatusCode::Unavailable,
                          "not published: the broker did not take it within mqtt.publish_timeout"};
    }
    if (packet_.empty()) {
        if (!stopped_ && unacked_.size() >= window_) return false;
        // PUBREL frees the identifiers of QoS 2, and with them their part of the window.
        if (!releases_.empty())
            releases_.erase(0, parts_.front_end.on_input(*client_, as_bytes(releases_)));
        if (!releases_.empty()) {
            parts_.connection.notify_when_writable();
            return false;
        }
        packet_id_ = acknowledged && !stopped_ ? free_packet_id() : PacketId();
        Outcome checked = stopped_ ? *stopped_
                                   : encode_checked(message, packet_id_, loop.channels.limits,
                                                    loop.options.retained_bytes_max, packet_);
        if (checked.status != StatusCode::Ok) {
            packet_.clear();
            settle(position, std::move(checked));
            next_message();
            return true;
        }
    }
    // A packet that has waited is judged again, whatever it has waited for.
    client_->channel().resume(loop.now);
    verdict_.reset();
    if (!feed()) return false;
    if (acknowledged && !verdict_) {
        unacked_[packet_id_.value()] = position;
    } else {
        settle(position, verdict_.value_or(unknown_outcome()));
        // It keeps its place in the window until the channel has answered it in turn.
        if (acknowledged) unacked_[packet_id_.value()] = {};
    }
    next_message();
    return true;
}

PacketId Caller::free_packet_id() {
    do {
        ++last_id_;
    } while (last_id_ == 0 || unacked_.contains(last_id_));
    return PacketId(last_id_);
}

void Caller::next_message() {
    if (++next_ < messages_.size()) return;
    messages_ = std::vector<Message>();
    next_ = 0;
    message_bytes_ = 0;
    stopped_.reset();
}

PublishVerdict Caller::publish(const InboundPublish& publish) {
    LoopContext& loop = parts_.front_end.context();
    const mqtt::MessageView& message = publish.message;
    const std::size_t bytes =
        message.topic.size() + message.forward.size() + message.payload.size();
    CallerRate rate(parts_.rates, loop, *client_);
    if (const auto limit = stopped_ ? std::nullopt : rate.take(bytes)) {
        if (!std::exchange(waited_for_rate_, true)) {
            loop.metrics.add<Metric::Throttled>(*limit);
            log_throttled(loop, *client_, *limit, false);
        }
        if (!loop.options.publish_rate_ends) return {PublishVerdict::Kind::Busy, {}};
        stopped_ = over_rate();
    }
    if (stopped_) {
        verdict_ = stopped_;
        return {PublishVerdict::Kind::Done, mqtt::ReasonCode::QuotaExceeded};
    }
    const PublishVerdict verdict = client_->Client::publish(publish);
    if (verdict.kind == PublishVerdict::Kind::Busy) {
        rate.give_back(bytes);
    } else if (message.qos == mqtt::QoS::AtMostOnce) {
        verdict_ = outcome_of_ack(verdict.reason);
    }
    return verdict;
}

void Caller::read_acks() {
    constexpr auto kVersion = mqtt::ProtocolVersion::V5;
    ByteView rest = as_bytes(acks_).first(std::exchange(acks_size_, 0));
    while (!rest.empty()) {
        const mqtt::FrameScan scan = mqtt::scan_frame(rest, mqtt::kPacketSizeMax);
        ASSERT(scan.state == mqtt::FrameScan::State::Complete, "a channel writes whole packets");
        const mqtt::Frame frame = mqtt::frame_of(rest, scan);
        rest = rest.subspan(scan.total_size);
        const bool received = frame.type == mqtt::PacketType::Pubrec;
        if (!received && frame.type != mqtt::PacketType::Puback) continue;
        mqtt::Ack ack;
        if (!mqtt::decode_ack(kVersion, frame, {}, ack).ok()) continue;
        const auto entry = unacked_.extract(ack.packet_id.value());
        if (entry) settle(entry.mapped(), outcome_of_ack(ack.reason));
        if (received && !mqtt::is_failure(ack.reason)) {
            mqtt::append_ack(
                releases_, kVersion,
                {mqtt::PacketType::Pubrel, ack.packet_id, mqtt::ReasonCode::Success, {}});
        }
    }
}

void Caller::settle(Position position, Outcome outcome) {
    const auto found = requests_.find(position.request);
    if (found == requests_.end()) return;
    Request& request = found->second;
    request.outcomes[position.index] = std::move(outcome);
    if (--request.open > 0) return;
    complete_.emplace_back(position.request, std::move(request.outcomes));
    requests_.erase(found);
}

void Caller::settle_all() {
    for (const auto& [id, position] : std::exchange(unacked_, {}))
        settle(position, unknown_outcome());
    for (; feeding(); next_message())
        settle({feeding_id_, next_}, outcome_of_end(end_cause_, login_.password.has_value()));
    packet_.clear();
}

std::byte* Caller::prepare(std::size_t size) {
    acks_.resize(acks_size_ + size);
    return reinterpret_cast<std::byte*>(acks_.data()) + acks_size_;
}

void Caller::commit(std::size_t size) {
    acks_size_ += size;
    wake();
}

void Caller::resume_reading(bool again) {
    if (again && !packet_.empty()) wake();
}

std::size_t Caller::buffered_bytes() const {
    return parts_.connection.buffered_bytes() + parts_.codec.buffered_bytes() + message_bytes_ +
           packet_.size();
}

}  // namespace quorate::broker::publish
