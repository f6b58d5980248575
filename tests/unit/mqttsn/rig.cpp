#include "tests/unit/mqttsn/rig.h"

#include <utility>

#include "proto/base/assert.h"

namespace quorate::broker::mqttsn::test {

class Rig::Peer final : public Link, public ChannelHost {
  public:
    Peer(Rig& rig, const Opening& opening)
        : translator(rig.settings, *this, opening),
          channel(*this, rig.channels, rig.now),
          rig_(rig),
          shard_(rig.shard) {}

    void send(const Message& message) override { encode(message, rig_.sent.emplace_back()); }
    void store_topic(const RegisteredTopic& topic) override {
        answers.emplace_back([this, topic] {
            ASSERT(!shard_.topics.contains(topic.id), "an ID is never used twice");
            if (shard_.store_result == StoreResult::Stored) shard_.topics[topic.id] = topic.name;
            translator.on_stored(rig_.now, topic.id, shard_.store_result);
        });
    }
    void store_will(const std::optional<GatewayWill>& will) override {
        answers.emplace_back([this, will] {
            if (shard_.store_result == StoreResult::Stored) shard_.will = will;
            translator.on_stored(rig_.now, kWillToken, shard_.store_result);
        });
    }
    void on_event(MqttSnEvent) override {}
    void on_refused(const Refusal& refusal, std::string_view) override {
        rig_.refused.emplace_back(refusal.message.event.view());
    }
    void on_discarded(Discard cause, const MessageSummary&) override {
        rig_.discarded.push_back(cause);
    }
    void on_exceeded(Exceeded limit) override { rig_.exceeded.push_back(limit); }

    std::byte* prepare(std::size_t size) override {
        room_.resize(size);
        return reinterpret_cast<std::byte*>(room_.data());
    }
    void commit(std::size_t size) override { output.append(room_, 0, size); }
    std::size_t output_bytes() const override { return output.size() + translator.queued_bytes(); }
    void answer_awaited() override {}
    void await_drain() override {}
    void window_open() override {}
    std::string make_client_id() override { return "assigned"; }
    AuthOutcome authenticate(const AuthenticateRequest&) override { return {}; }

    void close(const CloseCause& cause) override {
        if (cause.kind == CloseKind::ClientDisconnect) {
            answers.emplace_back([this] { closed = true; });
            return;
        }
        closed = true;
        if (cause.kind != CloseKind::TransportClosed && cause.kind != CloseKind::ConnectRefused &&
            cause.kind != CloseKind::KeepAliveTimeout)
            rig_.channel_error = cause.text;
    }

    void attach(const AttachRequest& request) override {
        std::optional<GatewayWill> will;
        if (request.will) {
            const mqtt::MessageView& given = request.will->message;
            will = {std::string(given.topic), std::string(given.payload), given.qos, given.retain};
        }
        answers.emplace_back([this, will] { finish_attach(will); });
    }

    void detach(DetachHow how, std::optional<uint32_t>, MessageNumber) override {
        shard_.notes = translator.notes();
        if (how == DetachHow::Disconnected) {
            shard_.sleep_s = translator.sleep_seconds();
        } else if (!translator.wakes()) {
            ++shard_.losses;
        }
    }

    PublishVerdict publish(const InboundPublish& publish) override {
        const mqtt::MessageView& given = publish.message;
        const Stored message{std::string(given.topic), std::string(given.payload), given.qos,
                             given.retain};
        if (given.qos == mqtt::QoS::AtMostOnce) {
            shard_.published.push_back(message);
            return {};
        }
        answers.emplace_back([this, message, id = publish.packet_id, ticket = publish.ticket] {
            const bool qos2 = message.qos == mqtt::QoS::ExactlyOnce;
            if (!mqtt::is_failure(shard_.verdict) &&
                (!qos2 || shard_.unreleased.insert(id.value()).second))
                shard_.published.push_back(message);
            channel.on_published(ticket, shard_.verdict);
        });
        return {PublishVerdict::Kind::Pending, {}};
    }
    void release(PacketId id) override {
        answers.emplace_back(
            [this, id] { channel.on_released(id, shard_.unreleased.erase(id.value()) != 0); });
    }
    void subscribe(SubscribeRequest&& request) override {
        answers.emplace_back([this, id = request.packet_id, entry = request.entries.front()] {
            const bool failed = mqtt::is_failure(shard_.verdict);
            if (!failed) shard_.filters.insert(entry.filter);
            const std::vector codes{failed ? shard_.verdict
                                           : static_cast<mqtt::ReasonCode>(entry.qos)};
            channel.on_subscribed(id, codes);
        });
    }
    void unsubscribe(UnsubscribeRequest&& request) override {
        answers.emplace_back([this, id = request.packet_id, entries = request.entries] {
            if (!mqtt::is_failure(shard_.verdict)) shard_.filters.erase(entries.front().filter);
            channel.on_unsubscribed(id, std::vector(entries.size(), shard_.verdict));
        });
    }

    void acknowledge(MessageNumber number, AckKind kind, uint64_t) override {
        ASSERT(number.value() == shard_.first_number, "one message is in flight");
        if (kind != AckKind::Pubrec) {
            shard_.queue.pop_front();
            ++shard_.first_number;
            return;
        }
        answers.emplace_back([this, number] {
            shard_.queue.front().received = true;
            channel.on_ack_committed(number);
        });
    }

    bool deliver() {
        if (channel.state() != Channel::State::Connected || channel.credit() == 0) return false;
        if (backlog_end_ && shard_.first_number >= *backlog_end_) {
            backlog_end_.reset();
            translator.on_caught_up(rig_.now);
            return true;
        }
        if (shard_.queue.empty()) return false;
        Stored& next = shard_.queue.front();
        mqtt::MessageView message;
        message.topic = next.topic;
        message.payload = next.payload;
        message.qos = next.qos;
        message.retain = next.retain;
        Delivery delivery;
        delivery.number = MessageNumber(shard_.first_number);
        delivery.message = &message;
        delivery.dup = std::exchange(next.written, true);
        delivery.pubrec_known = next.received;
        return channel.deliver(delivery) != DeliverResult::OutOfWindow;
    }

    Translator translator;
    Channel channel;
    std::deque<std::function<void()>> answers;
    std::string output;
    bool closed = false;

  private:
    void finish_attach(const std::optional<GatewayWill>& will) {
        AttachOutcome outcome;
        outcome.reason = translator.wakes() && !shard_.sleep_s
                             ? mqtt::ReasonCode::ClientIdentifierNotValid
                             : shard_.verdict;
        if (mqtt::is_failure(outcome.reason)) return channel.on_attached(rig_.now, outcome);
        ++shard_.attaches;
        if (translator.clean()) {
            shard_.topics.clear();
            shard_.filters.clear();
            shard_.unreleased.clear();
            shard_.will.reset();
            shard_.notes.clear();
        }
        if (will) shard_.will = will;
        GatewaySession session{
            {}, shard_.will, shard_.sleep_s.value_or(0), shard_.sleep_s.has_value(), shard_.notes};
        for (const auto& [id, name] : shard_.topics)
            session.topics.push_back({id, name});
        if (translator.wakes()) {
            backlog_end_ = shard_.first_number + shard_.queue.size();
        } else {
            shard_.sleep_s.reset();
        }
        translator.on_session(std::move(session));
        outcome.durable = true;
        outcome.first_unacked = MessageNumber(shard_.first_number);
        channel.on_attached(rig_.now, outcome);
    }

    Rig& rig_;
    Shard& shard_;
    std::string room_;
    std::optional<uint64_t> backlog_end_;
};

Rig::Rig() {
    settings.predefined.add(7, "pre/defined");
    settings.retry = LoopTime(1'000);
    settings.session_expiry_s = 3'600;
}

Rig::~Rig() = default;

void Rig::receive(const Message& message) {
    if (connection_ != nullptr) {
        const Translator::Verdict verdict = connection_->translator.on_message(now, message);
        if (verdict == Translator::Verdict::Defer) return encode(message, deferred_);
        if (verdict == Translator::Verdict::Taken) return run();
        close(Translator::Ending::Replaced);
    }
    const bool names_client =
        (message.type == Type::Connect && message.has(kCleanSession)) ||
        ((message.type == Type::Connect || message.type == Type::Pingreq) && !message.data.empty());
    if (!names_client && (message.type != Type::Disconnect || !shard.sleep_s)) {
        if (!shard.sleep_s) encode({.type = Type::Disconnect}, sent.emplace_back());
        return;
    }
    const Opening opening{message, names_client ? message.data : "c", random, address_proved,
                          path_bytes_max};
    random += 0x0100'0100;
    connection_ = std::make_unique<Peer>(*this, opening);
    Translator& translator = connection_->translator;
    if (!translator.clean()) translator.completed() = std::exchange(parked_, {});
    translator.start(now, message);
    run();
}

void Rig::run() {
    Peer& peer = *connection_;
    std::string& input = peer.translator.to_broker();
    for (bool progress = true; progress;) {
        const std::size_t consumed =
            input.empty() ? 0 : peer.channel.on_bytes(now, as_bytes(input));
        input.erase(0, consumed);
        const std::string output = std::exchange(peer.output, {});
        peer.translator.on_packets(now, as_bytes(output));
        progress = consumed != 0 || !output.empty();
    }
    const char* const cause = peer.translator.failure();
    if (cause == nullptr && !peer.closed) return;
    if (cause != nullptr) failure = cause;
    close(cause != nullptr ? Translator::Ending::Aborted : Translator::Ending::Orderly);
    const std::string deferred = std::exchange(deferred_, {});
    if (const auto message = decode(as_bytes(deferred))) receive(*message);
}

void Rig::close(Translator::Ending ending) {
    connection_->channel.on_transport_closed(now);
    connection_->translator.on_closed(now, ending);
    parked_ = std::move(connection_->translator.completed());
    connection_.reset();
}

bool Rig::commit_one() {
    if (connection_ == nullptr) return false;
    auto& answers = connection_->answers;
    if (!answers.empty()) {
        const std::function<void()> answer = std::move(answers.front());
        answers.pop_front();
        answer();
    } else if (!connection_->deliver()) {
        return false;
    }
    run();
    return true;
}

void Rig::commit() {
    while (commit_one()) {
    }
}

void Rig::offer(const std::string& topic, const std::string& payload) {
    if (connection_ == nullptr) return;
    mqtt::MessageView message;
    message.topic = topic;
    message.payload = payload;
    Offer live;
    live.message = &message;
    connection_->channel.offer(now, live);
    run();
}

void Rig::pass(LoopTime time) {
    now += time;
    if (connection_ == nullptr) return;
    if (connection_->translator.deadline().value_or(LoopTime::max()) <= now)
        connection_->translator.tick(now);
    if (connection_->channel.state() == Channel::State::Connected) connection_->channel.tick(now);
    run();
}

void Rig::crash() {
    connection_.reset();
    parked_ = {};
    deferred_.clear();
}

}  // namespace quorate::broker::mqttsn::test
