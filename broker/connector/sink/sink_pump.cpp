#include "broker/connector/sink/sink_pump.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "broker/connector/api/dead_letter.h"
#include "broker/connector/sink/mutants.h"

namespace quorate::broker::connector {
namespace {

constexpr SinkPump::Time kIdleWait = std::chrono::hours(1);
constexpr SinkPump::Time kDeadLetterRetry{1000};
constexpr SinkPump::Time kRetryAfterMax = std::chrono::minutes(10);
constexpr std::size_t kLiveBytesMax = std::size_t{8} << 20U;

std::size_t live_cost(const Message& message) {
    if (message.number != 0) return 0;
    // Without the documents, which only the messages of one batch have.
    const mqtt::Message& content = message.content;
    return sizeof(Message) + content.topic.size() + content.forward.size() +
           content.payload.size() + message.birth.size();
}

}  // namespace

SinkPump::SinkPump(Options options, Session& session, Reporter& reporter)
    : options_(std::move(options)),
      session_(session),
      reporter_(reporter),
      backoff_(options_.retry, options_.seed),
      batch_limit_(options_.batch.messages) {}

void SinkPump::on_event(Time now, SessionEvent event) {
    if (auto* delivered = std::get_if<Delivered>(&event)) {
        take(now, std::move(delivered->message));
    } else if (const auto* published = std::get_if<Published>(&event)) {
        on_published(now, *published);
    } else if (const auto* fenced = std::get_if<Fenced>(&event)) {
        if (state_ != State::Fencing || fenced->token != fence_) return;
        state_ = State::Ready;
        // After a failed write only a write shows that the far side works again.
        if (!failing_) reporter_.connected();
    }
}

bool SinkPump::select(Message& message) const {
    const auto wanted = [&](std::size_t record) {
        if (options_.where.empty()) return true;
        Fields fields(message, session_.info().stream, record);
        return options_.where.holds(fields);
    };
    if (options_.decode == Decode::None) return wanted(0);
    auto decoded = decode_sparkplug(message, options_.decode);
    std::string().swap(message.birth);
    if (!decoded.ok()) {
        message.decode_error = decoded.error().message;
        return true;
    }
    message.documents = std::move(decoded).value();
    std::vector<std::string> kept;
    for (std::size_t record = 0; record < message.documents.size(); ++record) {
        if (wanted(record)) kept.push_back(std::move(message.documents[record]));
    }
    message.documents = std::move(kept);
    return !message.documents.empty();
}

void SinkPump::take(Time now, Message message) {
    if (options_.decode == Decode::None && !select(message)) {
        reporter_.count(Counter::Filtered, 1);
        if (message.number != 0) session_.acknowledge(message.packet_id, Ack::Done);
        return;
    }
    if (message.number == 0 && live_bytes_ > kLiveBytesMax)
        return reporter_.count(Counter::Dropped, 1);
    if (mutated(SinkMutant::AckOnReceipt)) session_.acknowledge(message.packet_id, Ack::Done);
    if (queue_.empty()) first_queued_ = now;
    live_bytes_ += live_cost(message);
    queue_bytes_ += message.bytes();
    queue_.push_back(std::move(message));
}

SinkPump::Step SinkPump::next(Time now) {
    const Time resend = resend_dead_letters(now);
    switch (state_) {
        case State::Stopped:
            return {Step::Kind::Stop};
        case State::Disconnected:
            if (now >= connect_at_) return {Step::Kind::Connect};
            return {Step::Kind::Wait, std::min(resend, connect_at_ - now)};
        case State::Fencing:
            return {Step::Kind::Wait, resend};
        case State::Ready:
            break;
    }
    if (mutated(SinkMutant::WritePastDeadLetter)) return next_batch(now);
    return dead_letters_.empty() ? next_batch(now) : Step{Step::Kind::Wait, resend};
}

SinkPump::Step SinkPump::next_batch(Time now) {
    if (queue_.empty()) return {Step::Kind::Wait, kIdleWait};
    const bool full = queue_.size() >= batch_limit_ || queue_bytes_ >= options_.batch.bytes;
    const Time due = first_queued_ + options_.batch.delay;
    if (!full && now < due) return {Step::Kind::Wait, due - now};
    std::size_t bytes = 0;
    bool rejected = false;
    while (!queue_.empty() && batch_.size() < batch_limit_) {
        Message& first = queue_.front();
        // Decoding waits until here, because flow control counts the far smaller original.
        if (options_.decode != Decode::None && first.documents.empty() &&
            first.decode_error.empty()) {
            queue_bytes_ -= first.bytes();
            live_bytes_ -= live_cost(first);
            const bool selected = select(first);
            live_bytes_ += live_cost(first);
            if (!selected) {
                reporter_.count(Counter::Filtered, 1);
                settle(first, Ack::Done);
                queue_.pop_front();
                continue;
            }
            queue_bytes_ += first.bytes();
        }
        if (!batch_.empty() && bytes + first.bytes() > options_.batch.bytes) break;
        // A dead letter leaves in its turn, and is committed before anything behind it is written.
        const bool undecodable = !first.decode_error.empty();
        if (undecodable ? !batch_.empty() : rejected) break;
        queue_bytes_ -= first.bytes();
        if (first.number != 0 && first.number <= stored_) {
            settle(first, Ack::Done);  // an earlier write stored it and was not acknowledged
            if (failing_) on_progress();
        } else if (undecodable) {
            const std::string cause = first.decode_error;
            reject(std::move(first), cause);
            rejected = true;
        } else {
            bytes += first.bytes();
            batch_.push_back(std::move(first));
        }
        queue_.pop_front();
    }
    if (batch_.empty()) return {Step::Kind::Wait, Time(0)};
    if (mutated(SinkMutant::AckBeforeWrite)) {
        for (const Message& message : batch_)
            session_.acknowledge(message.packet_id, Ack::Done);
    }
    return {Step::Kind::Write, Time(0), batch_};
}

void SinkPump::on_connected(Time now, const Result<uint64_t>& stored) {
    if (!stored.ok()) {
        retry(now, stored.error().message, Time(0));
        failing_ = false;
        if (stored.error().code == ErrorCode::Stale) state_ = State::Stopped;
        return;
    }
    stored_ = mutated(SinkMutant::CursorIgnored) ? 0 : *stored;
    state_ = mutated(SinkMutant::NoFence) ? State::Ready : State::Fencing;
    fence_ = next_token_++;
    session_.fence(fence_);
}

void SinkPump::on_written(Time now, const WriteResult& result) {
    if (result.kind == WriteResult::Kind::Retry || result.kind == WriteResult::Kind::Superseded ||
        (mutated(SinkMutant::RejectionRetried) && result.kind == WriteResult::Kind::Rejected)) {
        if (result.drop_qos0 && !mutated(SinkMutant::UncertainQos0Resent)) drop_qos0_of_batch();
        unbatch();
        retry(now, result.cause, result.retry_after);
        if (result.kind == WriteResult::Kind::Superseded) state_ = State::Stopped;
        return;
    }
    const bool confirmed = result.kind == WriteResult::Kind::Confirmed;
    on_progress();
    std::vector<const std::string*> causes(batch_.size());
    bool named = false;
    for (const WriteResult::Rejection& each : result.rejected) {
        if (each.index >= causes.size()) continue;
        causes[each.index] = &each.cause;
        named = true;
    }
    if (confirmed) {
        batch_limit_ = std::min(options_.batch.messages, 2 * batch_limit_);
    } else if (!named && batch_.size() == 1) {
        causes[0] = &result.cause;
    } else if (!named) {
        batch_limit_ = batch_.size() / 2;
    }
    std::vector<Message> written;
    written.swap(batch_);
    uint64_t sent = 0;
    for (std::size_t i = 0; i < written.size(); ++i) {
        if (causes[i] != nullptr) {
            reject(std::move(written[i]), *causes[i]);
        } else if (confirmed) {
            settle(written[i], Ack::Done);
            ++sent;
        } else {
            batch_.push_back(std::move(written[i]));
        }
    }
    reporter_.count(Counter::Sent, sent);
    unbatch();
}

void SinkPump::on_progress() {
    backoff_.reset();
    if (std::exchange(failing_, false)) reporter_.connected();
}

void SinkPump::drop_qos0_of_batch() {
    for (const Message& message : batch_)
        live_bytes_ -= live_cost(message);
    reporter_.count(Counter::Dropped,
                    std::erase_if(batch_, [](const Message& each) { return each.number == 0; }));
}

void SinkPump::unbatch() {
    for (const Message& message : batch_)
        queue_bytes_ += message.bytes();
    queue_.insert(queue_.begin(), std::make_move_iterator(batch_.begin()),
                  std::make_move_iterator(batch_.end()));
    batch_.clear();
}

void SinkPump::retry(Time now, std::string_view cause, Time at_least) {
    reporter_.failed(cause);
    failing_ = true;
    state_ = State::Disconnected;
    connect_at_ = now + std::max(backoff_.next(), std::min(at_least, kRetryAfterMax));
}

void SinkPump::settle(const Message& message, Ack kind) {
    live_bytes_ -= live_cost(message);
    if (message.number != 0) session_.acknowledge(message.packet_id, kind);
}

void SinkPump::reject(Message message, const std::string& cause) {
    reporter_.warn("a message was rejected: " + cause);
    if (mutated(SinkMutant::AckBeforeDeadLetter))
        session_.acknowledge(message.packet_id, Ack::Discarded);
    const uint64_t token = next_token_++;
    send_dead_letter(token, dead_letters_[token] = {std::move(message), cause, std::nullopt});
}

void SinkPump::send_dead_letter(uint64_t token, const DeadLetter& letter) {
    Outgoing outgoing =
        dead_letter_of(letter.message, options_.dead_letter, session_.info().stream, letter.cause);
    outgoing.token = token;
    session_.publish(std::move(outgoing));
}

void SinkPump::on_published(Time now, const Published& answer) {
    const auto found = dead_letters_.find(answer.token);
    if (found == dead_letters_.end()) return;
    const bool refused = mqtt::is_failure(answer.reason);
    if (refused) {
        reporter_.warn(std::string("the broker refused a dead letter: ") +
                       mqtt::to_string(answer.reason));
    }
    if (refused && !is_permanent(answer.reason)) {
        found->second.resend_at = now + kDeadLetterRetry;
        return;
    }
    reporter_.count(refused ? Counter::Dropped : Counter::DeadLettered, 1);
    settle(found->second.message, Ack::Discarded);
    dead_letters_.erase(found);
}

SinkPump::Time SinkPump::resend_dead_letters(Time now) {
    Time wait = kIdleWait;
    for (auto& [token, letter] : dead_letters_) {
        if (!letter.resend_at) continue;
        if (now < *letter.resend_at) {
            wait = std::min(wait, *letter.resend_at - now);
            continue;
        }
        letter.resend_at.reset();
        send_dead_letter(token, letter);
    }
    return wait;
}

}  // namespace quorate::broker::connector
