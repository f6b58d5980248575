#include "broker/edge/publish/api_connection.h"

#include <algorithm>
#include <utility>

#include "broker/edge/publish/outcomes.h"

namespace quorate::broker::publish {
namespace {

// Longer than the minute for which load balancers keep idle connections.
constexpr LoopTime kIdleTimeout{75'000};
// A body earns its request a millisecond for so many bytes.
constexpr std::size_t kBodyBytesPerMs = 16;

PublishStatus metric_label(StatusCode status) {
    const std::string code = std::to_string(static_cast<unsigned>(status));
    const auto& values = LabelInfo<PublishStatus>::values;
    return static_cast<PublishStatus>(std::ranges::find(values, code) - values.begin());
}

}  // namespace

ApiConnection::ApiConnection(FrontEnd& front_end, Connection& connection,
                             std::unique_ptr<Codec> codec)
    : front_end_(front_end), connection_(connection), codec_(std::move(codec)) {
    replace_caller();
}

void ApiConnection::replace_caller() {
    if (caller_ != nullptr) caller_->close();
    caller_ = std::make_unique<Caller>(front_end_, connection_, *codec_);
}

LoopTime ApiConnection::advance() {
    const std::size_t output_max = connection_.loop().options().output_low_water_bytes;
    bool yields = false;
    while (!connection_.closing() && !yields && step()) {
        write();
        front_end_.context().look_at_time();
        yields = front_end_.channel_context().enough || connection_.pending_output() > output_max;
    }
    if (!yields && !connection_.closing() && front_end_.now() >= deadline())
        codec_->shut_down({StatusCode::Timeout, "the request did not arrive in time"});
    write();
    if (connection_.closing()) return LoopTime::max();
    Client& client = caller_->client();
    if (client.rate.counted_unauthenticated)
        front_end_.admission().after_input(client, codec_->buffered_bytes());
    yields = yields || connection_.pending_output() > output_max;
    if (yields) connection_.notify_when_writable();
    if (yields || !codec_->wants_input()) {
        connection_.pause_reading();
    } else {
        connection_.resume_reading();
    }
    // A rate refills without an event.
    return caller_->feeding() ? front_end_.now() : deadline();
}

bool ApiConnection::step() {
    const Caller::Replies replies = caller_->run();
    if (!replies.empty()) awaited_since_.reset();
    if (caller_->state() == Caller::State::Ended) {
        const CloseCause& cause = caller_->end_cause();
        // The next request is judged anew; the peer is not sent away for these.
        const bool goes_on = cause.kind == CloseKind::ConnectRefused ||
                             cause.kind == CloseKind::KeepAliveTimeout ||
                             (cause.kind == CloseKind::ServerDisconnect &&
                              (cause.reason == mqtt::ReasonCode::NotAuthorized ||
                               cause.reason == mqtt::ReasonCode::MaximumConnectTime));
        if (!goes_on) codec_->shut_down(outcome_of_end(cause, true));
    }
    for (const auto& [id, outcomes] : replies)
        codec_->reply(id, outcomes);
    if (caller_->state() == Caller::State::Ended) return after_end();
    const Codec::Head* const head = codec_->head();
    return head != nullptr && !caller_->feeding() && start_request(*head);
}

bool ApiConnection::after_end() {
    const CloseCause& cause = caller_->end_cause();
    const Codec::Head* const head = codec_->head();
    if (cause.kind == CloseKind::ConnectRefused) {
        const Outcome why = outcome_of_end(cause, caller_->login().password.has_value());
        if (head == nullptr) {
            codec_->shut_down(why);
        } else if (head->login.same_as(caller_->login())) {
            codec_->refuse(why);
        }
    }
    write();
    if (connection_.closing()) return false;
    replace_caller();
    return true;
}

bool ApiConnection::start_request(const Codec::Head& head) {
    if (caller_->state() == Caller::State::Fresh) {
        caller_->log_in(head.login);
        return true;
    }
    if (!head.login.same_as(caller_->login())) {
        if (caller_->working()) return false;
        replace_caller();
        return true;
    }
    if (caller_->state() != Caller::State::Ready) return false;
    const RequestId id = head.id;
    if (auto messages = codec_->take_body()) caller_->submit(id, std::move(*messages));
    if (codec_->arrival().id == id) return false;
    awaited_since_.reset();
    return true;
}

void ApiConnection::write() {
    const Codec::Output output = codec_->take_output();
    if (!output.bytes.empty()) connection_.append(as_bytes(output.bytes));
    for (const StatusCode status : output.statuses)
        front_end_.context().metrics.add<Metric::PublishApiRequests>(metric_label(status));
    if (codec_->finished()) connection_.close_after_flush();
}

LoopTime ApiConnection::deadline() {
    if (caller_->working()) {
        awaited_since_.reset();
        return LoopTime::max();
    }
    const Codec::Arrival arrival = codec_->arrival();
    if (std::exchange(awaited_, arrival.id) != arrival.id || !awaited_since_)
        awaited_since_ = front_end_.now();
    if (arrival.id == 0) return *awaited_since_ + kIdleTimeout;
    return *awaited_since_ + front_end_.channel_context().limits.connect_timeout +
           LoopTime(arrival.body_bytes / kBodyBytesPerMs);
}

}  // namespace quorate::broker::publish
