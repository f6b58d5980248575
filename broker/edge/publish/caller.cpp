#include "broker/edge/publish/caller.h"

#include <algorithm>

#include "broker/edge/publish/outcomes.h"

namespace quorate::broker::publish {

Caller::Caller(FrontEnd& front_end, Connection& connection, const Codec& codec)
    : SessionlessPublisher(front_end, &front_end.context().status.publish_api),
      connection_(connection),
      codec_(codec) {
    open();
    connection_.set_user(&client());
}

void Caller::log_in(const Login& login) {
    login_ = login;
    begin_login(login_.client_id, login_.username, login_.password);
}

void Caller::submit(RequestId id, std::vector<Message> messages) {
    requests_[id] = {std::vector<Outcome>(messages.size()), messages.size()};
    feeding_id_ = id;
    messages_ = std::move(messages);
    for (const Message& message : messages_)
        message_bytes_ += message.topic.size() + message.properties.size() + message.payload.size();
    deadline_ = front_end().now() + front_end().context().options.publish_timeout;
    waited_for_rate_ = false;
    // For each list, since a connection may outlast many sessions of its ID.
    const bool checks =
        !login_.client_id.empty() && front_end().context().status.ask_about_client_id;
    id_check_ = checks ? IdCheck::Due : IdCheck::Done;
    id_check_at_ = front_end().now();
}

bool Caller::awaits_client_id() {
    if (stopped_ || id_check_ == IdCheck::Done) return false;
    LoopContext& loop = front_end().context();
    if (id_check_ == IdCheck::Asked || loop.now < id_check_at_) return true;
    id_check_ = IdCheck::Asked;
    auto answer = [this, &loop, who = client().key(), id = feeding_id_](ClientIdUse use) {
        loop.post([this, &loop, who, id, use] {
            // This caller lives as long as it is the transport of that client.
            const Client* const found = loop.find(who);
            if (found != nullptr && found->transport() != nullptr) on_client_id(id, use);
        });
    };
    loop.status.ask_about_client_id(std::string(client().client_id()),
                                    std::string(client().principal().username), std::move(answer));
    return true;
}

void Caller::on_client_id(RequestId id, ClientIdUse use) {
    constexpr LoopTime kAskAgainAfter{50};
    if (!feeding() || id != feeding_id_) return;
    id_check_ = use == ClientIdUse::Unknown ? IdCheck::Due : IdCheck::Done;
    id_check_at_ = front_end().now() + kAskAgainAfter;
    if (use == ClientIdUse::Foreign) {
        stopped_ = {StatusCode::Forbidden,
                    "the session of this client ID belongs to another user; use another client ID"};
        front_end().context().log.info(
            {"publish_api_client_id_refused", "request names the client ID of another user"},
            {{"user", client().principal().username},
             {"client", client().client_id()},
             {"peer", peer().text()}});
    }
    wake();
}

Caller::Replies Caller::run() {
    running_ = true;
    if (state() == State::LoggingIn && !packet().empty())
        window_ = std::max<uint16_t>(1, front_end().channel_context().limits.receive_maximum);
    finish_login();
    read_acks();
    while (state() == State::Ready && feeding() && feed_message())
        read_acks();
    read_acks();
    if (state() == State::Ended) settle_all();
    running_ = false;
    // The loop's turn has been too long for the packet.
    if (!packet().empty() && client().channel().ready_for_bytes()) wake();
    return std::exchange(complete_, {});
}

void Caller::wake() {
    if (!running_) connection_.notify_when_writable();
}

bool Caller::feed_message() {
    LoopContext& loop = front_end().context();
    const Position position{feeding_id_, next_};
    Message& message = messages_[next_];
    const bool acknowledged = message.qos != mqtt::QoS::AtMostOnce;
    if (!stopped_ && loop.now >= deadline_) {
        stopped_ =
            waited_for_rate_
                ? over_rate()
                : Outcome{StatusCode::Unavailable,
                          "not published: the broker did not take it within mqtt.publish_timeout"};
    }
    if (awaits_client_id()) return false;
    if (packet().empty()) {
        if (!stopped_ && unacked_.size() >= window_) return false;
        // PUBREL frees the identifiers of QoS 2, and with them their part of the window.
        if (!releases_.empty())
            releases_.erase(0, front_end().on_input(client(), as_bytes(releases_)));
        if (!releases_.empty()) {
            connection_.notify_when_writable();
            return false;
        }
        packet_id_ = acknowledged && !stopped_ ? free_packet_id() : PacketId();
        Outcome checked = stopped_ ? *stopped_ : wrap_in_envelope(message, loop.channels.limits);
        if (checked.status == StatusCode::Ok) {
            requests_.at(feeding_id_).outcomes[next_].command_id = message.command_id.value_or("");
            checked = encode_checked(message, packet_id_, loop.channels.limits,
                                     loop.options.retained_bytes_max, packet());
        }
        if (checked.status != StatusCode::Ok) {
            packet().clear();
            settle(position, std::move(checked));
            next_message();
            return true;
        }
    }
    // A packet that has waited is judged again, whatever it has waited for.
    client().channel().resume(loop.now);
    verdict_.reset();
    settled_apart_ = false;
    if (!feed()) return false;
    if (acknowledged && !verdict_ && !settled_apart_) {
        unacked_[packet_id_.value()] = position;
    } else {
        if (!settled_apart_) settle(position, verdict_.value_or(unknown_outcome()));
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

PublishVerdict Caller::on_publish(const InboundPublish& publish) {
    if (!stopped_ && !take_rate(publish.message, !waited_for_rate_)) {
        waited_for_rate_ = true;
        if (!front_end().context().options.publish_rate_ends)
            return {PublishVerdict::Kind::Busy, {}};
        stopped_ = over_rate();
    }
    if (stopped_) {
        verdict_ = stopped_;
        return {PublishVerdict::Kind::Done, mqtt::ReasonCode::QuotaExceeded};
    }
    if (publish.envelope != nullptr) enveloped_[publish.ticket] = {feeding_id_, next_};
    const PublishVerdict verdict = forward(publish);
    if (publish.envelope != nullptr) {
        // A content rule may have stopped it or made it an ordinary message.
        const bool answered = !enveloped_.contains(publish.ticket);
        settled_apart_ = answered || front_end().envelopes().awaits(client(), publish.ticket);
        if (!settled_apart_) enveloped_.erase(publish.ticket);
    }
    if (verdict.kind != PublishVerdict::Kind::Busy && publish.message.qos == mqtt::QoS::AtMostOnce)
        verdict_ = outcome_of_ack(verdict.reason);
    return verdict;
}

void Caller::on_envelope(uint32_t ticket, const EnvelopeResult& result) {
    if (const auto entry = enveloped_.extract(ticket))
        settle(entry.mapped(), outcome_of_envelope(result));
    wake();
}

void Caller::on_ack(const mqtt::Ack& ack) {
    const auto entry = unacked_.extract(ack.packet_id.value());
    if (entry) settle(entry.mapped(), outcome_of_ack(ack.reason));
    if (ack.type != mqtt::PacketType::Pubrec || mqtt::is_failure(ack.reason)) return;
    mqtt::append_ack(releases_, mqtt::ProtocolVersion::V5,
                     {mqtt::PacketType::Pubrel, ack.packet_id, mqtt::ReasonCode::Success, {}});
}

void Caller::settle(Position position, Outcome outcome) {
    const auto found = requests_.find(position.request);
    if (found == requests_.end()) return;
    Request& request = found->second;
    // A command that may have been accepted can be recognized in its receipt.
    const bool refused = outcome.status > StatusCode::Ok &&
                         outcome.status < StatusCode::Unavailable &&
                         outcome.status != StatusCode::Gone;
    if (!refused) outcome.command_id = std::move(request.outcomes[position.index].command_id);
    request.outcomes[position.index] = std::move(outcome);
    if (--request.open > 0) return;
    complete_.emplace_back(position.request, std::move(request.outcomes));
    requests_.erase(found);
}

void Caller::settle_all() {
    for (const auto& [id, position] : std::exchange(unacked_, {}))
        settle(position, unknown_outcome());
    for (const auto& [ticket, position] : std::exchange(enveloped_, {}))
        settle(position, unknown_outcome());
    for (; feeding(); next_message())
        settle({feeding_id_, next_}, outcome_of_end(end_cause(), login_.password.has_value()));
    packet().clear();
}

std::size_t Caller::buffered_bytes() const {
    return connection_.buffered_bytes() + codec_.buffered_bytes() + message_bytes_ +
           packet().size();
}

}  // namespace quorate::broker::publish
