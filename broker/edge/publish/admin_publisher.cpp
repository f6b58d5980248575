#include "broker/edge/publish/admin_publisher.h"

#include <atomic>
#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "broker/content/content_rules.h"
#include "broker/edge/publish/outcomes.h"
#include "broker/frontend/limit_events.h"
#include "broker/frontend/sessionless_publisher.h"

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

class AdminPublisher final : public SessionlessPublisher, public TurnTask {
  public:
    AdminPublisher(FrontEnd& front_end, TestMessage message, std::shared_ptr<AdminPublish> call)
        : SessionlessPublisher(front_end, nullptr),
          call_(std::move(call)),
          message_{.topic = std::move(message.topic),
                   .payload = std::move(message.payload),
                   .qos = message.qos,
                   .retain = message.retain} {
        // Without a name: an administrator is not an MQTT user.
        open(kInternalPolicy, std::make_unique<Proof>());
        begin_login(kAdminClientId);
    }

    PeerAddress peer() const override { return {}; }
    uint16_t listener() const override { return UINT16_MAX; }
    bool work(Client& client) override;

  private:
    void wake() override {
        front_end().post([] {});
    }
    PublishVerdict on_publish(const InboundPublish& publish) override;
    void on_ack(const mqtt::Ack& ack) override { finish(result_of(ack.reason)); }
    void finish(Result<TestMessageAck> result) {
        if (!result_) result_.emplace(std::move(result));
    }
    void encode_publish();
    [[nodiscard]] Result<TestMessageAck> result_of(mqtt::ReasonCode reason) const;

    const std::shared_ptr<AdminPublish> call_;
    const Message message_;
    std::optional<Error> content_error_;
    const char* tenant_fault_ = nullptr;  // why the topic's tenant takes no message
    std::optional<Result<TestMessageAck>> result_;
};

PublishVerdict AdminPublisher::on_publish(const InboundPublish& publish) {
    const PublishVerdict verdict = forward(publish);
    if (verdict.kind == PublishVerdict::Kind::Busy) return verdict;
    if (const char* const why = front_end().access().reserved(client(), publish.message);
        why != nullptr && std::string_view(why) != kReservedTopic)
        tenant_fault_ = why;
    if (const auto& rules = front_end().context().options.content; rules != nullptr) {
        if (const auto fault = rules->fault(publish.message))
            content_error_ = content_error(*fault);
    }
    if (publish.message.qos == mqtt::QoS::AtMostOnce) finish(result_of(verdict.reason));
    return verdict;
}

bool AdminPublisher::work(Client& /*client*/) {
    if (call_->abandoned.load()) finish(not_confirmed("the request has ended"));
    if (!result_ && finish_login()) encode_publish();
    if (!result_ && state() == State::Ready && !packet().empty()) feed();
    read_acks();
    if (state() == State::Ended) finish(not_confirmed(end_cause().text));
    if (!result_) return true;
    close();
    call_->result.set_value(std::move(*result_));
    return false;
}

// With the limits of ordinary clients, which are stricter than those of internal ones.
void AdminPublisher::encode_publish() {
    const LoopContext& loop = front_end().context();
    const PacketId id = message_.qos == mqtt::QoS::AtMostOnce ? PacketId() : PacketId(1);
    Outcome checked = encode_checked(message_, id, loop.channels.limits,
                                     loop.options.retained_bytes_max, packet());
    if (checked.status != StatusCode::Ok)
        finish(Error{ErrorCode::InvalidArgument, std::move(checked.error)});
}

Result<TestMessageAck> AdminPublisher::result_of(mqtt::ReasonCode reason) const {
    using enum mqtt::ReasonCode;
    if (reason == NotAuthorized && tenant_fault_ != nullptr)
        return Error{ErrorCode::InvalidArgument, tenant_fault_};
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
        const Client& client = publisher->client();
        loop.run_each_turn(client, std::move(publisher));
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
