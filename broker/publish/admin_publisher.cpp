#include "broker/publish/admin_publisher.h"

#include <atomic>
#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "broker/content/content_rules.h"
#include "broker/frontend/front_end.h"
#include "broker/publish/outcomes.h"
#include "proto/base/assert.h"

namespace quorate::broker::publish {
namespace {

constexpr std::string_view kAdminClientId = "$admin";
constexpr std::chrono::seconds kAdminAckWithin{8};  // below the default timeout of quoratectl
constexpr std::chrono::milliseconds kCancelCheckEvery{100};

// Shared by the waiting thread and the loop, since either may finish first.
struct AdminPublish {
    std::promise<Result<TestMessageAck>> result;
    std::atomic<bool> abandoned{false};
};

Error not_confirmed(std::string_view cause) {
    return {
        ErrorCode::Unavailable,
        fmt::format("the outcome is not known, and the message may still be published: {}", cause)};
}

Error reserved_topic(std::string_view topic) {
    return {ErrorCode::InvalidArgument, fmt::format("topics below {}/ are reserved for the broker",
                                                    topic.substr(0, topic.find('/')))};
}

// A device is not told that its message was dropped or quarantined, but an administrator is.
Error content_error(const ContentFault& fault) {
    std::string action = "rejects the message";
    if (fault.rule->action == ContentAction::Drop) action = "drops the message";
    if (fault.rule->action == ContentAction::Quarantine)
        action = fmt::format("quarantines the message below {}/", fault.rule->quarantine);
    return {ErrorCode::InvalidArgument,
            fmt::format("the content rule on line {} {}: {}", fault.rule->line, action, fault.why)};
}

class AdminPublisher final : public InternalClient {
  public:
    AdminPublisher(FrontEnd& front_end, TestMessage message, std::shared_ptr<AdminPublish> call)
        : front_end_(front_end), call_(std::move(call)) {
        message_.topic = std::move(message.topic);
        message_.payload = std::move(message.payload);
        message_.qos = message.qos;
        message_.retain = message.retain;
        mqtt::Connect connect;
        connect.version = mqtt::ProtocolVersion::V5;
        connect.client_id = kAdminClientId;
        mqtt::append_connect(packet_, connect);
    }

    // The front end has taken the PUBLISH.
    void on_verdict(const mqtt::MessageView& message, const PublishVerdict& verdict) {
        if (const auto& rules = front_end_.context().options.content; rules != nullptr) {
            if (const auto fault = rules->fault(message)) content_error_ = content_error(*fault);
        }
        if (message.qos == mqtt::QoS::AtMostOnce) finish(result_of(verdict.reason));
    }
    void finish(Result<TestMessageAck> result) {
        if (result_) return;
        result_.emplace(std::move(result));
        wake();
    }

    // Of ClientTransport:
    std::byte* prepare(std::size_t size) override {
        output_.resize(size);
        return reinterpret_cast<std::byte*>(output_.data());
    }
    void commit(std::size_t size) override;
    std::size_t output_bytes() const override { return 0; }
    ByteView unread() const override { return {}; }
    void await_drain() override {}
    void pause_reading() override { paused_ = true; }
    void resume_reading(bool again) override {
        const bool was_paused = std::exchange(paused_, false);
        if ((was_paused || again) && !packet_.empty()) wake();
    }
    void close_after_flush() override { abort(); }
    void abort() override { finish(not_confirmed("the broker closed the connection")); }
    PeerAddress peer() const override { return {}; }
    uint16_t listener() const override { return UINT16_MAX; }

    // Of InternalClient:
    const std::string& user() const override { return user_; }
    cluster::QueueLimits queue_limits() const override { return {}; }
    bool obeys_content_rules() const override { return true; }
    void on_attached(ShardId, const cluster::AttachResult&) override {}
    void on_message(const DirectMessage&) override {}
    void on_fenced(uint64_t, FenceResult) override {}
    bool work(Client& client) override;

  private:
    void wake() {
        front_end_.post([] {});
    }
    void feed(Client& client);
    void encode_publish();
    [[nodiscard]] Result<TestMessageAck> result_of(mqtt::ReasonCode reason) const;

    FrontEnd& front_end_;
    const std::shared_ptr<AdminPublish> call_;
    const std::string user_;  // none: an administrator is not an MQTT user
    Message message_;
    std::string packet_;  // that the front end has not taken yet
    std::string output_;
    std::optional<Error> content_error_;
    std::optional<Result<TestMessageAck>> result_;
    bool paused_ = false;
};

class AdminPublisherClient final : public Client {
  public:
    AdminPublisherClient(FrontEnd& front_end, AdminPublisher& publisher)
        : Client(front_end, front_end.take_slot(), true), publisher_(publisher) {
        set_sessionless();
    }

    // AdminPublisher::work() answers, without a command to a shard.
    void attach(const AttachRequest&) override {}
    PublishVerdict publish(const InboundPublish& inbound) override {
        const PublishVerdict verdict = Client::publish(inbound);
        if (verdict.kind != PublishVerdict::Kind::Busy)
            publisher_.on_verdict(inbound.message, verdict);
        return verdict;
    }
    // It was never counted or logged as a connection, so neither is its end.
    void close(const CloseCause& cause) override {
        lifecycle.closed = true;
        publisher_.finish(not_confirmed(cause.text));
    }

  private:
    AdminPublisher& publisher_;
};

void AdminPublisher::commit(std::size_t size) {
    for (ByteView rest = as_bytes(output_).first(size); !rest.empty();) {
        const mqtt::FrameScan scan = mqtt::scan_frame(rest, mqtt::kPacketSizeMax);
        ASSERT(scan.state == mqtt::FrameScan::State::Complete, "a channel commits whole packets");
        const mqtt::Frame frame = mqtt::frame_of(rest, scan);
        rest = rest.subspan(scan.total_size);
        if (frame.type != mqtt::PacketType::Puback && frame.type != mqtt::PacketType::Pubrec)
            continue;
        mqtt::Ack ack;
        if (mqtt::decode_ack(mqtt::ProtocolVersion::V5, frame, {}, ack).ok())
            finish(result_of(ack.reason));
    }
}

bool AdminPublisher::work(Client& client) {
    if (call_->abandoned.load()) finish(not_confirmed("the request has ended"));
    feed(client);
    if (!result_ && client.channel().state() == Channel::State::Attaching) {
        client.channel().on_attached(front_end_.now(), {});
        front_end_.after_event(client);
        encode_publish();
        feed(client);
    }
    if (!result_) return true;
    front_end_.on_transport_closed(client);
    call_->result.set_value(std::move(*result_));
    return false;
}

void AdminPublisher::feed(Client& client) {
    if (result_ || paused_ || packet_.empty()) return;
    packet_.erase(0, front_end_.on_input(client, as_bytes(packet_)));
}

// With the limits of ordinary clients, which are stricter than those of internal ones.
void AdminPublisher::encode_publish() {
    const LoopContext& loop = front_end_.context();
    const PacketId id = message_.qos == mqtt::QoS::AtMostOnce ? PacketId() : PacketId(1);
    Outcome checked = encode_checked(message_, id, loop.channels.limits,
                                     loop.options.retained_bytes_max, packet_);
    if (checked.status != StatusCode::Ok)
        finish(Error{ErrorCode::InvalidArgument, std::move(checked.error)});
}

Result<TestMessageAck> AdminPublisher::result_of(mqtt::ReasonCode reason) const {
    using enum mqtt::ReasonCode;
    if (reason == NotAuthorized) return reserved_topic(message_.topic);
    if (reason == QuotaExceeded) {
        return Error{ErrorCode::LimitExceeded,
                     message_.retain ? "the message was refused: the store of retained messages, "
                                       "a subscriber's queue or a disk is full"
                                     : "the message was refused: a subscriber's queue or a disk "
                                       "is full"};
    }
    if (mqtt::is_failure(reason) && reason != PayloadFormatInvalid)
        return not_confirmed("no quorum confirmed it; see `quoratectl cluster status`");
    if (content_error_) return *content_error_;
    if (reason == PayloadFormatInvalid)
        return Error{ErrorCode::InvalidArgument, "the payload is invalid"};
    return TestMessageAck{reason == NoMatchingSubscribers};
}

}  // namespace

Result<TestMessageAck> publish_as_admin(FrontEnd& loop, TestMessage message,
                                        const std::function<bool()>& cancelled) {
    // The front end would let an internal client write the state of a bridge there.
    if (message.topic.starts_with("$SYS/")) return reserved_topic(message.topic);
    const auto call = std::make_shared<AdminPublish>();
    auto result = call->result.get_future();
    loop.post([&loop, call, message = std::move(message)]() mutable {
        auto publisher = std::make_unique<AdminPublisher>(loop, std::move(message), call);
        auto client = std::make_unique<AdminPublisherClient>(loop, *publisher);
        loop.open_internal(std::move(publisher), std::move(client));
    });
    const auto deadline = std::chrono::steady_clock::now() + kAdminAckWithin;
    while (result.wait_for(kCancelCheckEvery) != std::future_status::ready) {
        const bool late = std::chrono::steady_clock::now() >= deadline;
        if (!late && !cancelled()) continue;
        call->abandoned.store(true);
        loop.post([] {});
        if (!late) return not_confirmed("the request was cancelled");
        return not_confirmed(
            fmt::format("no quorum confirmed it within {} seconds; see `quoratectl cluster status`",
                        kAdminAckWithin.count()));
    }
    return result.get();
}

}  // namespace quorate::broker::publish
