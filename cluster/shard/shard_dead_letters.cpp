// Stores the dead letters of connectors, and redrives or purges them.
#include <algorithm>
#include <utility>

#include "cluster/mutants.h"
#include "cluster/sessions/redriven_mark.h"
#include "cluster/shard/shard_impl.h"
#include "cluster/topics/state_key.h"
#include "proto/mqtt/origin.h"

namespace quorate::cluster {
namespace {

// Returns the numbers of the letters that the command takes, in the order in which it takes them.
std::vector<uint64_t> chosen_letters(const DeadLetters::Queue& queue, const TakeDeadLetters& body,
                                     std::size_t max) {
    const bool redrives = body.fate == DeadLetterFate::Redrive;
    std::vector<uint64_t> out;
    if (!body.numbers.empty()) {
        std::set<std::pair<MessageNumber, uint64_t>> named;
        for (const uint64_t number : body.numbers) {
            const auto found = queue.letters.find(number);
            if (found == queue.letters.end() || number >= body.before) continue;
            if (!redrives || found->second.kind != DeadLetterKind::Partial)
                named.emplace(found->second.place, number);
        }
        for (auto at = named.begin(); at != named.end() && out.size() < max; ++at)
            out.push_back(at->second);
    } else if (redrives && !mutated(RuleMutant::RedriveByRejection)) {
        for (auto at = queue.order.begin(); at != queue.order.end() && out.size() < max; ++at) {
            if (at->second < body.before) out.push_back(at->second);
        }
    } else {
        const auto end = queue.letters.lower_bound(body.before);
        for (auto at = queue.letters.begin(); at != end && out.size() < max; ++at)
            out.push_back(at->first);
    }
    return out;
}

}  // namespace

void ShardState::Impl::on(const KeepDeadLetter& body) {
    Session* session = attached_session(body.session, body.epoch);
    if (session == nullptr) return;
    const auto view = decode(body.message);
    const SessionQueue& queue = session->durable->queue;
    const bool queued = body.kind == DeadLetterKind::Queued;
    if (!view || body.number >= queue.next()) return answer(AnswerCode::Malformed);
    const DeadLetters::Queue* kept = dead_letters_.find(session->id);
    if (queued && kept != nullptr && kept->letter_of(body.number) != 0)
        return answer(AnswerCode::Applied);
    // Only a rule sends a notice. It enters the outbox in the same step as the letter.
    if (!body.notice.empty()) {
        auto notice = decode(body.notice);
        if (!notice) return answer(AnswerCode::Malformed);
        if (queued && queue.find(body.number) == nullptr) return answer(AnswerCode::Applied);
        if (!outbox_.takes_outputs()) return answer(AnswerCode::LimitExceeded);
        notice->payload = view->payload;
        std::string flat;
        mqtt::encode_message(flat, *notice);
        put_output(*session, flat, 0);
        // Settle the input now: the letter could be dropped before the rule's acknowledgement is
        // committed, and the next connection would then handle the input again.
        if (queued) settle_inputs(*session, std::span(&body.number, 1));
    }

    DeadLetters::Letter letter;
    letter.body = bodies_.add(body.message, *batch_);
    letter.place = body.number != MessageNumber() ? body.number : queue.next();
    letter.message_bytes = mqtt::counted_size(body.message);
    letter.kind = body.kind;
    letter.qos = view->qos;
    letter.retain = view->retain;
    dead_letters_.add(session->id, letter, {body.at_ms, std::string(body.cause)}, *batch_);

    if (keeps_messages() && limits_of(*session).policy == QueuePolicy::Reject)
        return answer(AnswerCode::Applied);
    // The newest letter always stays. Far above a lowered limit, one command drops only kStep
    // letters, or as many more as keep the bytes from growing.
    kept = dead_letters_.find(session->id);
    const uint64_t bytes_before = kept->bytes - std::prev(kept->letters.end())->second.bytes();
    // Today's rules let a lowered limit only stop the growth.
    const uint32_t step = keeps_messages() ? 1 : TakeDeadLetters::kStep;
    uint32_t dropped = 0;
    while (kept->letters.size() > 1 &&
           (kept->letters.size() > body.messages_max || kept->bytes > body.bytes_max) &&
           (dropped < step || kept->bytes > bytes_before)) {
        const uint64_t oldest = kept->letters.begin()->first;
        bodies_.release(dead_letters_.take(session->id, oldest, *batch_).body);
        ++dropped;
    }
    count_dropped_letters(*session, dropped, QueueLimit::DeadLetters);
    answer(AnswerCode::Applied);
}

void ShardState::Impl::duplicate_keep(const KeepDeadLetter& body) {
    if (attached_session(body.session, body.epoch) == nullptr) return;
    answer(producers_.was_refused(*header_) ? AnswerCode::LimitExceeded : AnswerCode::Duplicate);
}

void ShardState::Impl::count_dropped_letters(const Session& session, uint32_t letters,
                                             QueueLimit limit) {
    if (letters == 0) return;
    dead_letters_.count_dropped(session.id, letters, *batch_);
    actions_->limited.push_back(
        {LimitAction::Kind::LettersDropped, limit, session.id, session.client_id, letters});
}

// A redrive fills at most half of the queue, or a live message would push a redriven one out.
bool ShardState::Impl::may_redrive(const Session& session,
                                   const DeadLetters::Letter& letter) const {
    const SessionQueue& queue = session.durable->queue;
    const bool unacknowledged =
        letter.kind == DeadLetterKind::Queued && queue.find(letter.place) != nullptr;
    if (unacknowledged && !mutated(RuleMutant::RedriveBesideQueued)) return false;
    const QueueLimits limits = limits_of(session);
    if (letter.message_bytes > limits.bytes_max || queue.span() >= span_max(limits)) return false;
    if (queue.messages() == 0) return true;
    return session.durable->flow.cap == 0 && queue.messages() < limits.messages_max / 2 &&
           queue.bytes() + letter.message_bytes <= limits.bytes_max / 2;
}

void ShardState::Impl::redrive(Session& session, const DeadLetters::Letter& letter) {
    EntryRecord entry;
    entry.qos = std::max(letter.qos, mqtt::QoS::AtLeastOnce);
    entry.retain = letter.retain;
    entry.queued_at_s = QueueAges::second_of(now_);
    entry.bytes = letter.message_bytes;
    entry.body = letter.body;
    if (letter.kind == DeadLetterKind::Inbound) {
        entry.qos = mqtt::QoS::AtLeastOnce;
        entry.subscription_ids = {kInboundLetterId};
    } else if (options_.has(ShardRules::KeptMessages)) {
        entry.subscription_ids = {kRedrivenLetterId};
    }
    EnqueueResult result;
    (void)append(session, entry, {}, result);
}

void ShardState::Impl::on(const TakeDeadLetters& body) {
    Session* session = sessions_.find(body.session);
    if (session == nullptr || !session->durable) return answer(AnswerCode::NotFound);
    const DeadLetters::Queue* kept = dead_letters_.find(session->id);
    if (kept == nullptr) return answer(AnswerCode::Applied);
    const bool redrives = body.fate == DeadLetterFate::Redrive;
    if (!redrives && body.fate != DeadLetterFate::Purge && keeps_messages() &&
        limits_of(*session).policy == QueuePolicy::Reject) {
        actions_->letters_over_budget.push_back(session->id);
        return answer(AnswerCode::Applied);
    }
    uint32_t taken = 0;
    for (const uint64_t number : chosen_letters(*kept, body, TakeDeadLetters::kStep)) {
        if (redrives && !may_redrive(*session, kept->letters.at(number))) break;
        const DeadLetters::Letter letter = dead_letters_.take(session->id, number, *batch_);
        if (redrives) redrive(*session, letter);
        bodies_.release(letter.body);
        ++taken;
    }
    if (body.fate == DeadLetterFate::OverDiskBudget) {
        count_dropped_letters(*session, taken, QueueLimit::DiskBudget);
    } else if (body.fate == DeadLetterFate::OverIndexBudget) {
        count_dropped_letters(*session, taken, QueueLimit::IndexBudget);
    } else {
        counters_.dead_letters_taken += taken;
    }
    answer(AnswerCode::Applied);
}

// This must wait until the connection has ended, because it has the messages' packet IDs in flight.
void ShardState::Impl::settle_dead_letters(Session& session) {
    const DeadLetters::Queue* kept = dead_letters_.find(session.id);
    if (kept == nullptr || mutated(RuleMutant::LetterRedelivered)) return;
    SessionQueue& queue = session.durable->queue;
    for (auto at = kept->order.lower_bound({queue.first_unacked(), 0}); at != kept->order.end();
         ++at) {
        const bool queued = kept->letters.at(at->second).kind == DeadLetterKind::Queued;
        if (queued && queue.find(at->first) != nullptr) settle(session, at->first, Ending::moved());
    }
    queue.advance();
    tail_.trim(sessions_);
}

// Reads.

DeadLetterCounts ShardState::Impl::dead_letter_counts(SessionId session) const {
    const DeadLetters::Queue* kept = dead_letters_.find(session);
    if (kept == nullptr) return {};
    return {kept->letters.size(), kept->bytes, kept->dropped, kept->next};
}

DeadLetterCounts ShardState::dead_letter_counts(SessionId session) const {
    return impl_->dead_letter_counts(session);
}

Status ShardState::read_dead_letters(
    SessionId session, uint64_t from,
    const std::function<bool(const DeadLetterView&)>& visit) const {
    const DeadLetters::Queue* kept = impl_->dead_letters_.find(session);
    if (kept == nullptr) return {};
    std::string scratch;
    for (auto at = kept->letters.lower_bound(from); at != kept->letters.end(); ++at) {
        const auto rejection = DeadLetters::read(session, at->first, *impl_->store_);
        if (!rejection.ok()) return rejection.error();
        const auto flat = impl_->bodies_.read(at->second.body, *impl_->store_, scratch);
        if (!flat.ok()) return flat.error();
        const auto message = mqtt::decode_message(*flat);
        if (!message) return corrupt_record("dead letter", std::to_string(at->first));
        const DeadLetterKind kind = at->second.kind;
        const MessageNumber place =
            kind == DeadLetterKind::Queued ? at->second.place : MessageNumber();
        if (!visit({at->first, kind, place, rejection->at_ms, rejection->cause, *message})) break;
    }
    return {};
}

uint64_t ShardState::dead_letter_of(SessionId session, MessageNumber message) const {
    const DeadLetters::Queue* kept = impl_->dead_letters_.find(session);
    return kept == nullptr ? 0 : kept->letter_of(message);
}

uint64_t ShardState::takeable(const TakeDeadLetters& command) const {
    const DeadLetters::Queue* kept = impl_->dead_letters_.find(command.session);
    return kept == nullptr ? 0 : chosen_letters(*kept, command, SIZE_MAX).size();
}

uint64_t ShardState::dead_letter_trim_point(SessionId session, uint64_t drop) const {
    const DeadLetters::Queue* kept = impl_->dead_letters_.find(session);
    if (kept == nullptr) return 0;
    if (drop >= kept->letters.size()) return kept->next;
    return std::next(kept->letters.begin(), static_cast<std::ptrdiff_t>(drop))->first;
}

QueueHead ShardState::queue_head(SessionId id, uint32_t count, MessageNumber through) const {
    QueueHead head;
    const Session* session = impl_->sessions_.find(id);
    if (session == nullptr || !session->durable) return head;
    session->durable->queue.for_each({}, [&](MessageNumber number, const QueuedMessage& entry) {
        if (number > through) return false;
        const bool open = entry.state == QueuedState::Open;
        head.more = open && head.messages == count;
        if (head.more) return false;
        ++head.window;
        if (!open) return true;
        if (head.messages++ == 0) head.first = number;
        head.last = number;
        return true;
    });
    return head;
}

}  // namespace quorate::cluster
