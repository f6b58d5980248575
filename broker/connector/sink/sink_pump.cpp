#include "broker/connector/sink/sink_pump.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "broker/connector/sink/mutants.h"

namespace quorate::broker::connector {
namespace {

constexpr SinkPump::Time kIdleWait = std::chrono::hours(1);
constexpr SinkPump::Time kRetryAfterMax = std::chrono::minutes(10);
// A connection can stay with a server that will never take a write, such as a former primary.
constexpr SinkPump::Time kStuckMax = std::chrono::minutes(1);
constexpr const char* kStuck = "nothing was confirmed for a minute, so the sink connects anew: ";
// A step ends after this much `sql`, so that the driver sees its interrupt and its session.
constexpr SinkPump::Time kSqlTimeEnough{100};
constexpr std::size_t kLiveBytesMax = std::size_t{8} << 20U;
constexpr std::size_t kCauseBytesEnough = 512;
constexpr const char* kNoWitness =
    "; no later message was accepted, so this one waits: correct the remote system, or run "
    "`connector skip`";

std::size_t live_cost(const Message& message) {
    if (message.number != 0) return 0;
    // Without the documents, which only the messages of one batch have.
    const mqtt::Message& content = message.content;
    return sizeof(Message) + content.topic.size() + content.forward.size() +
           content.payload.size() + message.birth.size();
}

Inquiry::Failure failure_of(WriteResult::Kind kind) {
    using enum WriteResult::Kind;
    switch (kind) {
        case Refused:
        case TooLarge:
            return Inquiry::Failure::Refused;
        case Unroutable:
            return Inquiry::Failure::Unroutable;
        case Failed:
        case TimedOut:
            return Inquiry::Failure::Unanswered;
        case Confirmed:
        case Rejected:
        case Deferred:
        case Retry:
        case Superseded:
            break;
    }
    return Inquiry::Failure::None;
}

std::vector<bool> flags_at(std::size_t size, std::span<const std::size_t> indexes, bool if_none) {
    std::vector<bool> flags(size, indexes.empty() && if_none);
    for (const std::size_t index : indexes)
        flags.at(index) = true;
    return flags;
}

}  // namespace

SinkPump::SinkPump(Options options, Session& session, Reporter& reporter)
    : options_(std::move(options)),
      session_(session),
      reporter_(reporter),
      maker_({options_.decode, options_.sql, options_.where, options_.one_record},
             session.info().stream, &reporter),
      backoff_(options_.retry, options_.seed),
      limit_(options_.batch),
      inquiry_(options_.probes_store),
      dead_letters_(options_.dead_letter, session, reporter) {}

void SinkPump::on_event(Time now, SessionEvent event) {
    if (auto* delivered = std::get_if<Delivered>(&event)) {
        take(now, std::move(delivered->message));
    } else if (const auto* published = std::get_if<Published>(&event)) {
        if (const auto message = dead_letters_.on_published(now, *published))
            settle(*message, Ack::Discarded);
    } else if (const auto* fenced = std::get_if<Fenced>(&event)) {
        if (state_ != State::Fencing || fenced->token != fence_) return;
        state_ = State::Ready;
        // After a failed write only a write shows that the far side works again.
        if (!failing_) reporter_.connected();
        if (queue_.empty()) stuck_since_.reset();
    }
}

void SinkPump::take(Time now, Message message) {
    RecordMaker::Result made = maker_.reshapes() ? RecordMaker::Result{} : maker_.make(message);
    message.decode_error = std::move(made.cause);
    if (made.kind == RecordMaker::Result::Kind::Filtered) {
        reporter_.count(Counter::Filtered, 1);
        if (message.number != 0) session_.acknowledge(message.packet_id, Ack::Done);
        return;
    }
    if (message.number == 0 && live_bytes_ > std::min(kLiveBytesMax, session_.allowance()))
        return reporter_.count(Counter::Dropped, 1);
    if (mutated(SinkMutant::AckOnReceipt)) session_.acknowledge(message.packet_id, Ack::Done);
    if (queue_.empty()) batch_due_ = now + options_.batch.delay;
    if (std::exchange(lone_head_, false)) connect_at_ = retry_after_;
    live_bytes_ += live_cost(message);
    message.ordinal = ++taken_;
    queue_.insert({std::move(message)});
}

// They are made just before a write, because flow control counts the far smaller original.
bool SinkPump::lacks_records(const Message& message) const {
    return maker_.reshapes() && message.documents.empty() && message.decode_error.empty();
}

bool SinkPump::on_made(Time now, Entry& entry, RecordMaker::Result made) {
    const bool retries = made.kind == RecordMaker::Result::Kind::Retry;
    if (std::exchange(making_fails_, retries) && !retries && !failing_) reporter_.connected();
    switch (made.kind) {
        case RecordMaker::Result::Kind::Records:
            return true;
        case RecordMaker::Result::Kind::Rejected:
            entry.message.decode_error = std::move(made.cause);
            return true;
        case RecordMaker::Result::Kind::Filtered:
            reporter_.count(Counter::Filtered, 1);
            settle(entry.message, Ack::Done);
            break;
        case RecordMaker::Result::Kind::Retry:
            reporter_.failed(made.cause);
            make_at_ = now + backoff_.next();
            queue_.insert(std::move(entry));
            break;
    }
    return false;
}

std::size_t SinkPump::weight_of(const Message& message) const {
    if (!options_.sql) return message.bytes();
    // A row can be a single byte, and templates can repeat the topic and properties with each.
    const mqtt::Message& content = message.content;
    return message.bytes() +
           (message.records() - 1) * (content.topic.size() + content.forward.size());
}

bool SinkPump::is_stored(const Message& message) const {
    return message.number != 0 && message.number <= stored_;
}

SinkPump::Step SinkPump::next(Time now) {
    session_.hold_live(live_bytes_);
    const Time resend = dead_letters_.resend(now, kIdleWait);
    switch (state_) {
        case State::Stopped:
            return {Step::Kind::Stop};
        case State::Disconnected:
            if (now >= connect_at_)
                return {Step::Kind::Connect, Time(0), {}, std::exchange(connects_anew_, false)};
            return {Step::Kind::Wait, std::min(resend, connect_at_ - now)};
        case State::Fencing:
            return {Step::Kind::Wait, resend};
        case State::Ready:
            break;
    }
    if (!dead_letters_.empty() && !mutated(SinkMutant::WritePastDeadLetter))
        return {Step::Kind::Wait, resend};
    if (queue_.empty()) return {Step::Kind::Wait, kIdleWait};
    if (now < make_at_) return {Step::Kind::Wait, make_at_ - now};
    write_began_ = now;
    lone_head_ = false;
    if (is_stored(queue_.message(0))) witness_behind_.reset();  // only its confirmation was lost
    return witness_behind_ ? next_probe(now) : next_batch(now);
}

SinkPump::Step SinkPump::next_batch(Time now) {
    const SessionInfo& info = session_.info();
    const bool full = queue_.size() >= std::min(limit_.messages(), info.window / 2) ||
                      queue_.bytes() >= std::min({limit_.bytes(), session_.allowance() / 2,
                                                  info.window_bytes / 2});
    if (!full && now < batch_due_) return {Step::Kind::Wait, batch_due_ - now};
    std::size_t bytes = 0;
    const std::chrono::nanoseconds sql_until = maker_.sql_time() + kSqlTimeEnough;
    while (!queue_.empty() && batch_.size() < limit_.messages()) {
        if (now < make_at_ || maker_.sql_time() >= sql_until) break;
        if (!batch_.empty() &&
            (histories_.back().ends_batch || queue_.message(0).timeline != batch_.back().timeline ||
             inquiry_.is_witnessed(batch_.back().ordinal)))
            break;
        Entry entry = queue_.take(0);
        if (lacks_records(entry.message) && !on_made(now, entry, maker_.make(entry.message)))
            continue;
        if (add_to_batch(entry, bytes)) continue;
        queue_.insert(std::move(entry));
        break;
    }
    if (batch_.empty()) return {Step::Kind::Wait, Time(0)};
    if (mutated(SinkMutant::AckBeforeWrite)) {
        for (const Message& message : batch_)
            session_.acknowledge(message.packet_id, Ack::Done);
    }
    return {Step::Kind::Write, Time(0), batch_};
}

bool SinkPump::add_to_batch(Entry& entry, std::size_t& bytes) {
    Message& message = entry.message;
    WriteHistory& history = entry.history;
    if (is_stored(message)) {
        settle(message, Ack::Done);  // an earlier write stored it and was not acknowledged
        inquiry_.on_head_stored();
        if (failing_) on_progress();
        return true;
    }
    if (!message.decode_error.empty()) history.verdict = message.decode_error;
    if ((history.stored || history.verdict) && !batch_.empty()) return false;
    if (history.stored) {
        --overtakers_;
        reporter_.count(Counter::Sent, 1);
        settle(message, Ack::Done);
        return true;
    }
    if (history.verdict) {
        if (history.failure != Inquiry::Failure::None) on_progress();
        dead_letters_.send(std::move(message), *history.verdict);
        return true;
    }
    // A dead letter is committed before anything behind it is written.
    if (!dead_letters_.empty() && !mutated(SinkMutant::WritePastDeadLetter)) return false;
    if (!batch_.empty() && bytes + weight_of(message) > limit_.bytes()) return false;
    bytes += weight_of(message);
    batch_.push_back(std::move(message));
    histories_.push_back(std::move(history));
    return true;
}

SinkPump::Step SinkPump::next_probe(Time now) {
    const std::size_t at = queue_.behind(witness_behind_.value_or(0));
    if (at == queue_.size()) {
        seek_witness(now);
        return {Step::Kind::Wait, Time(0)};
    }
    // A copy, so that the queue does not keep the documents of every witness.
    Message witness = queue_.message(at);
    if (is_stored(witness)) {
        settle(queue_.take(at).message, Ack::Done);
    } else if (queue_.history(at).stored) {
        inquiry_.on_witness_failed(now, witness.ordinal, Inquiry::Failure::None);
        seek_witness(now);
    } else {
        using enum RecordMaker::Result::Kind;
        RecordMaker::Result made;
        if (lacks_records(witness)) made = maker_.preview(witness);
        if (!witness.decode_error.empty()) made = {Rejected, witness.decode_error};
        if (made.kind == Records) {
            batch_.push_back(std::move(witness));
            return {Step::Kind::Probe, Time(0), batch_};
        }
        // It leaves out of turn, or such messages could fill the window.
        if (Entry useless = queue_.take(at); on_made(now, useless, std::move(made))) {
            std::string cause = useless.message.decode_error;
            dead_letters_.send(std::move(useless.message), std::move(cause));
        }
    }
    return {Step::Kind::Wait, Time(0)};
}

void SinkPump::on_connected(Time now, const Result<uint64_t>& stored) {
    if (!stored.ok()) {
        stuck_since_.reset();
        on_outage(now, stored.error().message);
        failing_ = !queue_.empty() && inquiry_.is_about(queue_.message(0).ordinal);
        if (stored.error().code == ErrorCode::Stale) state_ = State::Stopped;
        return;
    }
    stored_ = mutated(SinkMutant::CursorIgnored) ? 0 : *stored;
    state_ = mutated(SinkMutant::NoFence) ? State::Ready : State::Fencing;
    session_.fence(++fence_);
}

void SinkPump::on_written(Time now, const WriteResult& result) {
    using enum WriteResult::Kind;
    ASSERT(result.kind != Rejected || !result.rejected.empty(), "a rejection names its message");
    retry_after_ = now + std::min(result.retry_after, kRetryAfterMax);
    // What is left of a batch does not wait to become full again.
    if (result.kind != Confirmed) batch_due_ = now;
    const bool ambiguous = failure_of(result.kind) != Inquiry::Failure::None;
    if (witness_behind_) {
        on_probed(now, result);
    } else {
        if (result.kind == Confirmed) limit_.on_stored(batch_.size(), now - write_began_);
        if (result.kind == Deferred) limit_.on_deferred(batch_.front().ordinal, batch_.size());
        const Suspects suspects = close_batch(result);
        if (result.kind == Confirmed || result.kind == Rejected) on_progress();
        if (ambiguous) on_ambiguous(now, result, suspects);
    }
    if (result.kind == Deferred || result.kind == Retry || result.kind == Superseded)
        on_outage(now, result.cause);
    if (result.kind == Superseded) state_ = State::Stopped;
}

SinkPump::Suspects SinkPump::close_batch(const WriteResult& result) {
    const bool confirmed = result.kind == WriteResult::Kind::Confirmed;
    const bool answered = failure_of(result.kind) != Inquiry::Failure::Unanswered;
    const bool drops = result.drop_qos0 && !mutated(SinkMutant::UncertainQos0Resent);
    const std::vector<bool> stored = flags_at(batch_.size(), result.stored, false);
    const std::vector<bool> suspected = flags_at(batch_.size(), result.suspects, true);
    const std::size_t last_stored = result.stored.empty() ? 0 : std::ranges::max(result.stored);
    std::map<std::size_t, std::vector<WriteResult::Rejection>> rejections;
    for (const WriteResult::Rejection& each : result.rejected)
        rejections[each.index].push_back(each);
    Suspects suspects;
    std::size_t kept = 0;
    uint64_t sent = 0;
    for (std::size_t i = 0; i < batch_.size(); ++i) {
        Message& message = batch_[i];
        const auto found = rejections.find(i);
        if (found != rejections.end() && !survives(message, result.kind, found->second)) continue;
        if (confirmed || stored[i]) {
            on_stored(message);
            ++sent;
            continue;
        }
        if (suspected[i]) ++suspects.sent;
        if (drops && message.number == 0) {
            reporter_.count(Counter::Dropped, 1);
            settle(message, Ack::Discarded);
            continue;
        }
        if (suspected[i] && failure_of(result.kind) != Inquiry::Failure::None) {
            suspects.positions.push_back(kept);
            suspects.bytes += weight_of(message);
            if (answered && i < last_stored) histories_[i].passed = true;
        }
        if (kept != i) {
            batch_[kept] = std::move(message);
            histories_[kept] = std::move(histories_[i]);
        }
        ++kept;
    }
    while (kept-- > 0)
        queue_.insert({std::move(batch_[kept]), std::move(histories_[kept])});
    batch_.clear();
    histories_.clear();
    if (sent != 0) reporter_.count(Counter::Sent, sent);
    return suspects;
}

bool SinkPump::survives(Message& message, WriteResult::Kind kind,
                        std::span<const WriteResult::Rejection> rejections) {
    if (mutated(SinkMutant::RejectionRetried)) return true;
    std::string cause;
    std::set<std::size_t> records;
    // No payload stands for some rows of `sql`, so a redrive would repeat the others.
    bool whole = kind != WriteResult::Kind::Rejected || options_.sql.has_value();
    for (const WriteResult::Rejection& each : rejections) {
        if (cause.size() < kCauseBytesEnough) cause += (cause.empty() ? "" : "; ") + each.cause;
        whole = whole || !each.record;
        if (each.record) records.insert(*each.record);
    }
    if (whole || records.size() >= message.records()) {
        dead_letters_.send(std::move(message), std::move(cause));
        return false;
    }
    Message part = with_only_records(message, std::vector(records.begin(), records.end()));
    part.outbound = message.outbound;
    const bool reduced = part.content.payload != message.content.payload;
    dead_letters_.send(
        std::move(part), std::move(cause),
        reduced ? PendingLetters::Scope::Records : PendingLetters::Scope::RecordsInWhole);
    std::vector<std::size_t> rest;
    for (std::size_t record = 0; record < message.records(); ++record) {
        if (!records.contains(record)) rest.push_back(record);
    }
    // Or a later dead letter of the rest would hold these records a second time.
    if (reduced) {
        live_bytes_ -= live_cost(message);
        message.content.payload = with_only_records(message, rest).content.payload;
        live_bytes_ += live_cost(message);
    }
    std::vector<std::string> documents = std::exchange(message.documents, {});
    for (const std::size_t record : rest)
        message.documents.push_back(std::move(documents[record]));
    return true;
}

void SinkPump::on_ambiguous(Time now, const WriteResult& result, const Suspects& suspects) {
    const Inquiry::Failure failure = failure_of(result.kind);
    const bool unanswered = failure == Inquiry::Failure::Unanswered;
    const std::vector<std::size_t>& at = suspects.positions;
    if (suspects.sent > 1 && result.kind == WriteResult::Kind::TimedOut)
        limit_.on_timed_out(suspects.sent, now - write_began_);
    if (suspects.sent > 1 && result.kind == WriteResult::Kind::TooLarge)
        limit_.on_too_large(suspects.bytes);
    if (at.empty()) return on_outage(now, result.cause);
    if (at.front() > 0) queue_.history(at.front() - 1).ends_batch = true;
    queue_.history(at[(at.size() - 1) / 2]).ends_batch = true;
    queue_.history(at.back()).ends_batch = true;
    if (suspects.sent > 1 || at.front() > 0) {
        // No back-off: the next attempt is smaller, and there are few of them.
        if (unanswered) pause(now, now + options_.retry.min, result.cause);
        return;
    }
    WriteHistory& head = queue_.history(0);
    head_cause_ = result.cause;
    // A verdict waits for the next connect, whose cursor may show that the message was stored.
    if (unanswered) disconnect(now);
    if (inquiry_.on_head_failed(now, queue_.message(0).ordinal, failure,
                                std::exchange(head.failure, failure))) {
        if (!mutated(SinkMutant::RejectionRetried)) head.verdict = result.cause;
    } else {
        seek_witness(now);
    }
}

void SinkPump::seek_witness(Time now) {
    const std::size_t last = queue_.size() - 1;
    const uint64_t newest = queue_.message(last).ordinal;
    if (inquiry_.lacks_witness(newest) && std::exchange(queue_.history(last).passed, false)) {
        // Only the last resort, since the set-up may have broken in the middle of that batch.
        witness_behind_.reset();
        return inquiry_.on_witness_accepted(newest + 1);
    }
    witness_behind_ = inquiry_.witness_behind(now, newest);
    if (witness_behind_) return;
    const Time patient_until = inquiry_.patient_until();
    const Time until = now + backoff_.next();
    lone_head_ = last == 0 && inquiry_.lacks_witness(newest);
    pause(now, now < patient_until ? std::min(until, patient_until) : until,
          head_cause_ + (inquiry_.lacks_witness(newest) ? kNoWitness : ""));
}

void SinkPump::on_probed(Time now, const WriteResult& result) {
    Message witness = std::move(batch_.front());
    batch_.clear();
    const uint64_t ordinal = witness.ordinal;
    const std::size_t at = queue_.behind(ordinal - 1);
    const Inquiry::Failure failure = failure_of(result.kind);
    if (failure == Inquiry::Failure::Unanswered) disconnect(now);
    if (!result.rejected.empty()) {
        const Entry entry = queue_.take(at);
        if (survives(witness, result.kind, result.rejected))
            queue_.insert({std::move(witness), entry.history});
    } else if (failure != Inquiry::Failure::None) {
        queue_.history(at).failure = failure;
        inquiry_.on_witness_failed(now, ordinal, failure);
        seek_witness(now);
    } else if (result.kind == WriteResult::Kind::Confirmed) {
        if (options_.probes_store || mutated(SinkMutant::ProbeCountsAsStored)) {
            resend_overtakers(witness);
            queue_.history(at).stored = true;
            ++overtakers_;
        }
        if (mutated(SinkMutant::BlameAtWitness)) queue_.history(0).verdict = head_cause_;
        inquiry_.on_witness_accepted(ordinal);
        witness_behind_.reset();
        backoff_.reset();
    }
}

void SinkPump::on_stored(const Message& message) {
    stuck_since_.reset();
    inquiry_.on_head_stored();
    backoff_.reset();
    resend_overtakers(message);
    settle(message, Ack::Done);
}

// So that the far side ends with the newest message of the topic.
void SinkPump::resend_overtakers(const Message& message) {
    if (overtakers_ == 0 || mutated(SinkMutant::OvertakerNotResent)) return;
    std::size_t left = overtakers_;
    for (std::size_t at = queue_.behind(message.ordinal); at < queue_.size() && left > 0; ++at) {
        if (!queue_.history(at).stored) continue;
        --left;
        if (queue_.message(at).content.topic != message.content.topic) continue;
        queue_.history(at).stored = false;
        --overtakers_;
    }
}

void SinkPump::on_progress() {
    stuck_since_.reset();
    backoff_.reset();
    if (std::exchange(failing_, false)) reporter_.connected();
}

void SinkPump::on_outage(Time now, std::string_view cause) {
    if (witness_behind_ && !inquiry_.on_outage()) witness_behind_.reset();
    lone_head_ = false;
    pause(now, now + backoff_.next(), cause);
}

void SinkPump::pause(Time now, Time until, std::string_view cause) {
    const bool stuck = stuck_since_ && now - *stuck_since_ >= kStuckMax;
    if (stuck || !stuck_since_) stuck_since_ = now;
    connects_anew_ = connects_anew_ || stuck;
    reporter_.failed(stuck ? kStuck + std::string(cause) : cause);
    failing_ = true;
    disconnect(until);
}

void SinkPump::disconnect(Time until) {
    state_ = State::Disconnected;
    connect_at_ = std::max(until, retry_after_);
}

void SinkPump::settle(const Message& message, Ack kind) {
    live_bytes_ -= live_cost(message);
    if (message.number != 0) session_.acknowledge(message.packet_id, kind);
}

}  // namespace quorate::broker::connector
