#include "broker/frontend/sessionless_publisher.h"

#include <utility>

#include "broker/frontend/limit_events.h"
#include "proto/base/assert.h"
#include "proto/base/hash.h"

namespace quorate::broker {
namespace {

std::size_t rated_bytes(const mqtt::MessageView& message) {
    return message.topic.size() + message.forward.size() + message.payload.size();
}

ClientRates::Time bytes_cost(std::size_t bytes, uint64_t rate) {
    return ClientRates::Time(bytes * 1'000'000'000 / rate);
}

}  // namespace

// The client may outlive its publisher, but its channel is then closed and makes no more calls.
class SessionlessPublisher::SessionlessClient final : public Client {
  public:
    SessionlessClient(SessionlessPublisher& owner, ClientPolicy policy)
        : Client(owner.front_end_, owner.front_end_.take_slot(), policy), owner_(owner) {
        set_transport(&owner);
    }

    void attach(const AttachRequest&) override { owner_.wake(); }
    PublishVerdict publish(const InboundPublish& publish) override {
        return owner_.on_publish(publish);
    }
    void on_throttled(bool by_rate) override { owner_.on_throttled(by_rate); }
    void on_envelope(uint32_t ticket, PacketId /*packet_id*/,
                     const EnvelopeResult& result) override {
        if (!lifecycle.closed) owner_.on_envelope(ticket, result);
    }
    void close(const CloseCause& cause) override {
        owner_.state_ = State::Ended;
        owner_.end_cause_ = cause;
        if (policy().counted) return Client::close(cause);
        // The client was never counted or logged as a connection, so neither is its end.
        lifecycle.closed = true;
        owner_.wake();
    }

  private:
    SessionlessPublisher& owner_;
};

void SessionlessPublisher::open(ClientPolicy policy, std::unique_ptr<const Proof> proof) {
    policy.authenticates = proof == nullptr;
    policy.connection_rates = policy.has_history = policy.has_session = false;
    policy.relays = true;
    auto made = std::make_unique<SessionlessClient>(*this, policy);
    made->auth.proof = std::move(proof);
    client_ = &front_end_.add(std::move(made));
}

void SessionlessPublisher::close() {
    if (is_open()) front_end_.on_transport_closed(*std::exchange(client_, nullptr));
    state_ = State::Fresh;
    packet_.clear();
    output_size_ = 0;
}

void SessionlessPublisher::abort() {
    if (std::exchange(state_, State::Ended) != State::Ended)
        end_cause_.text = "the broker closed the connection";
    wake();
}

void SessionlessPublisher::begin_login(std::string_view client_id,
                                       std::optional<std::string_view> username,
                                       std::optional<std::string_view> password) {
    state_ = State::LoggingIn;
    mqtt::Connect connect;
    connect.version = mqtt::ProtocolVersion::V5;
    connect.client_id = client_id;
    connect.user_name = username;
    connect.password = password;
    if (mqtt::append_connect(packet_, connect)) return;
    client_->channel().disconnect(mqtt::ReasonCode::PacketTooLarge, "the credentials are too long");
}

bool SessionlessPublisher::finish_login() {
    if (state_ != State::LoggingIn || (!packet_.empty() && !feed())) return false;
    if (client_->channel().state() != Channel::State::Attaching) return false;
    state_ = State::Ready;
    client_->channel().on_attached(front_end_.now(), {});
    front_end_.attached(*client_, mqtt::ReasonCode::Success);
    return true;
}

bool SessionlessPublisher::feed() {
    if (front_end_.on_input(*client_, as_bytes(packet_)) == 0) return false;
    std::string().swap(packet_);
    return true;
}

void SessionlessPublisher::read_acks() {
    ByteView rest = as_bytes(output_).first(std::exchange(output_size_, 0));
    while (!rest.empty()) {
        const mqtt::FrameScan scan = mqtt::scan_frame(rest, mqtt::kPacketSizeMax);
        ASSERT(scan.state == mqtt::FrameScan::State::Complete, "a channel writes whole packets");
        const mqtt::Frame frame = mqtt::frame_of(rest, scan);
        rest = rest.subspan(scan.total_size);
        if (frame.type != mqtt::PacketType::Puback && frame.type != mqtt::PacketType::Pubrec)
            continue;
        mqtt::Ack ack;
        if (mqtt::decode_ack(mqtt::ProtocolVersion::V5, frame, {}, ack).ok()) on_ack(ack);
    }
}

bool SessionlessPublisher::take_rate(const mqtt::MessageView& message, bool report) {
    LoopContext& loop = front_end_.context();
    const uint64_t bytes_rate = loop.options.publish_bytes_rate;
    if (loop.options.publish_rate == 0 && bytes_rate == 0) return true;
    const Principal who = client_->principal();
    constexpr uint64_t kAddressSeed = 1;
    rate_key_ = who.anonymous() ? who.peer.network_hash(kAddressSeed) : hash64(who.username);
    LimitLabel limit = LimitLabel::PublishRate;
    if (rates_->take(rate_key_, loop.options.publish_rate, loop.options.publish_period, loop.now)) {
        // The burst is one second's worth of bytes plus one message. Without that extra message,
        // one that is larger than the rate would never pass.
        if (bytes_rate == 0 ||
            rates_->spend(~rate_key_, bytes_cost(rated_bytes(message), bytes_rate),
                          std::chrono::seconds(1), loop.now))
            return true;
        refund(0);
        limit = LimitLabel::PublishBytes;
    }
    if (report) {
        loop.metrics.add<Metric::Throttled>(limit);
        log_throttled(loop, *client_, limit, false);
    }
    return false;
}

PublishVerdict SessionlessPublisher::forward(const InboundPublish& publish) {
    const PublishVerdict verdict = client_->Client::publish(publish);
    if (verdict.kind == PublishVerdict::Kind::Busy && rates_ != nullptr)
        refund(rated_bytes(publish.message));
    return verdict;
}

void SessionlessPublisher::refund(std::size_t bytes) {
    const FrontEndOptions& options = front_end_.context().options;
    if (const uint32_t rate = options.publish_rate; rate != 0)
        rates_->give_back(rate_key_, ClientRates::Time(options.publish_period) / rate);
    if (const uint64_t rate = options.publish_bytes_rate; rate != 0)
        rates_->give_back(~rate_key_, bytes_cost(bytes, rate));
}

std::byte* SessionlessPublisher::prepare(std::size_t size) {
    output_.resize(output_size_ + size);
    return reinterpret_cast<std::byte*>(output_.data()) + output_size_;
}

void SessionlessPublisher::commit(std::size_t size) {
    output_size_ += size;
    wake();
}

void SessionlessPublisher::resume_reading(bool again) {
    if (again && !packet_.empty()) wake();
}

}  // namespace quorate::broker
