#include "cluster/worker/leader/shard_look.h"

#include <algorithm>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include "cluster/group/follower_space.h"

namespace quorate::cluster {
namespace {

constexpr std::chrono::milliseconds kLetGoPoll{5};

Error not_led() {
    return {ErrorCode::NotLeader,
            "the shard has no leader confirmed by a quorum (see docs/disaster-recovery.md)"};
}

Error undecided() {
    return {ErrorCode::Unavailable,
            "timed out waiting for a quorum; the change may still be applied. If a majority of the "
            "disks is lost, see docs/disaster-recovery.md"};
}

uint64_t taken_by_orders(const ShardRunner& shard) {
    return shard.state().counters().dropped[DropReason::Purged] +
           shard.state().counters().dead_letters_taken;
}

bool is_true_by(const std::shared_future<bool>& answer,
                std::chrono::steady_clock::time_point until) {
    return answer.valid() && answer.wait_until(until) == std::future_status::ready && answer.get();
}

// The message of a Retain command that deletes.
std::string empty_retained(std::string_view topic) {
    mqtt::MessageView empty;
    empty.topic = topic;
    empty.retain = true;
    std::string flat;
    mqtt::encode_message(flat, empty);
    return flat;
}

}  // namespace

std::chrono::seconds time_away(const SessionView& session, ClusterTime now) {
    const ClusterTime since = std::min(session.offline_since.value_or(now), now);
    return std::chrono::seconds(static_cast<int64_t>((now.value() - since.value()) / 1000));
}

Result<SessionView> find_session(const ShardState& state, std::string_view client_id) {
    if (auto found = state.session(client_id)) return std::move(*found);
    return Error{ErrorCode::NotFound, std::string(client_id) + " has no session"};
}

Result<SessionView> find_durable(const ShardState& state, std::string_view client_id) {
    auto found = find_session(state, client_id);
    if (!found.ok() || found->durable) return found;
    return Error{ErrorCode::NotFound,
                 found->client_id + " has no stored queue: its session ends with its connection"};
}

Status find_retained(const ShardRunner& shard, std::string_view topic,
                     const std::function<void(const RetainedView&)>& visit) {
    const auto found = shard.state().retained_get(topic, shard.time(), visit);
    if (!found.ok()) return found.error();
    if (*found) return {};
    return Error{ErrorCode::NotFound, "no retained message exists for topic " + std::string(topic)};
}

Status ShardLook::on_leader(const std::function<Status()>& work) const {
    auto done = std::make_unique<std::promise<Status>>();
    auto answer = done->get_future();
    worker_.post_reserved([this, &work, done = std::move(done)] {
        done->set_value(shard_.serving() ? work() : not_led());
    });
    return answer.get();
}

std::shared_future<bool> ShardLook::confirm() const {
    // style-exempt(shared_ptr): the answer may come when nobody waits any more.
    const auto confirmed = std::make_shared<std::promise<bool>>();
    auto answer = confirmed->get_future();
    const Status asked = on_leader([&] {
        const bool asks = shard_.confirm([confirmed](bool leads) { confirmed->set_value(leads); });
        return asks ? Status() : not_led();
    });
    return asked.ok() ? answer.share() : std::shared_future<bool>();
}

bool ShardLook::confirmed_by(std::chrono::steady_clock::time_point until) const {
    return is_true_by(ahead_, until);
}

Status ShardLook::read(const std::function<Status(const ShardRunner&)>& look) const {
    if (!is_true_by(ahead_.valid() ? ahead_ : confirm(), deadline_)) return not_led();
    return on_leader([&] { return look(shard_); });
}

Result<uint64_t> ShardLook::commit(std::span<const CommandBody> bodies) const {
    // style-exempt(shared_ptr): as in read().
    const auto applied = std::make_shared<std::promise<Result<uint64_t>>>();
    auto answer = applied->get_future();
    const Status asked = on_leader([&]() -> Status {
        if (shard_.disk_stopped()) {
            return Error{ErrorCode::LimitExceeded,
                         "the disk of the shard's leader is full and accepts no writes; remove "
                         "other files from its volume or enlarge it"};
        }
        // Orders go one at a time, so what the counter gains is this one's.
        const uint64_t before = taken_by_orders(shard_);
        const bool requeues = std::holds_alternative<Requeue>(bodies.back());
        const auto done = [applied, before, requeues,
                           &shard = shard_](std::optional<AnswerCode> code) {
            if (code == AnswerCode::Applied) {
                applied->set_value(taken_by_orders(shard) - before);
            } else if (code == AnswerCode::NotFound) {
                applied->set_value(Error{ErrorCode::NotFound, "the session has just ended"});
            } else if (code == AnswerCode::LimitExceeded && requeues) {
                applied->set_value(
                    Error{ErrorCode::LimitExceeded, "the queue or the disk has no room"});
            } else if (code == AnswerCode::StaleEpoch) {
                applied->set_value(Error{ErrorCode::NotFound, "the client has just connected"});
            } else {
                applied->set_value(undecided());
            }
        };
        if (shard_.order(bodies, done)) return {};
        return Error{ErrorCode::NotLeader,
                     "too many changes to the shard are in progress; try again"};
    });
    if (!asked.ok()) return asked.error();
    if (answer.wait_until(deadline_) != std::future_status::ready) return undecided();
    return answer.get();
}

Result<Removal> ShardLook::end_session(std::string_view client_id, Effect effect) const {
    Removal out;
    SessionId id;
    const Status found = read([&](const ShardRunner& shard) -> Status {
        const auto session = find_session(shard.state(), client_id);
        if (!session.ok()) return session.error();
        id = session->id;
        out.removed = session->queued + shard.kept_qos0().messages(id);
        return {};
    });
    if (!found.ok()) return found.error();
    if (effect == Effect::DryRun) return out;
    if (const auto done = commit(EndSession{client_id}); !done.ok()) return done.error();
    const Error held{
        ErrorCode::Unavailable,
        "timed out waiting for the client's connection to close; the session ends when it does"};
    while (!on_leader([&] { return shard_.state().session(id) ? held : Status(); }).ok()) {
        if (std::chrono::steady_clock::now() >= deadline_) return held;
        std::this_thread::sleep_for(kLetGoPoll);
    }
    return out;
}

Result<Removal> ShardLook::end_away_session(std::string_view client_id, std::chrono::seconds away,
                                            Effect effect,
                                            std::optional<std::string_view> owner) const {
    Removal out;
    EndSession command{client_id};
    const Status found = read([&](const ShardRunner& shard) -> Status {
        const auto session = find_session(shard.state(), client_id);
        if (!session.ok()) return session.error();
        if (session->connection || time_away(*session, shard.time()) < away) {
            return Error{ErrorCode::NotFound, session->client_id + " has not been offline for " +
                                                  std::to_string(away.count()) + " s"};
        }
        if (owner && session->identity != *owner)
            return Error{ErrorCode::NotFound, session->client_id + " has another owner now"};
        command.only_if = EndSession::Unchanged{session->id, session->epoch};
        out.removed = session->queued + shard.kept_qos0().messages(session->id);
        return {};
    });
    if (!found.ok()) return found.error();
    if (effect == Effect::DryRun) return out;
    if (const auto done = commit(command); !done.ok()) return done.error();
    return out;
}

Result<Removal> ShardLook::purge_queue(std::string_view client_id, Effect effect) const {
    Removal out;
    PurgeQueue purge;
    const Status found = read([&](const ShardRunner& shard) -> Status {
        const auto session = find_durable(shard.state(), client_id);
        if (!session.ok()) return session.error();
        purge = {session->id, session->next};
        const uint64_t purgeable = shard.state().purgeable(session->id);
        out = {purgeable + shard.kept_qos0().messages(session->id), session->queued - purgeable};
        return {};
    });
    if (!found.ok()) return found.error();
    if (effect == Effect::DryRun) return out;
    out.removed = 0;
    for (uint64_t last = PurgeQueue::kStep; last == PurgeQueue::kStep; out.removed += last) {
        const auto step = commit(purge);
        if (!step.ok() && out.removed == 0) return step.error();
        if (!step.ok()) {
            return Error{ErrorCode::Unavailable, "the purge stopped after " +
                                                     std::to_string(out.removed) +
                                                     " messages: " + step.error().message};
        }
        last = *step;
    }
    on_leader([&] {
        out.removed += shard_.kept_qos0().messages(purge.session);
        shard_.drop_kept_qos0(purge.session);
        if (const auto session = shard_.state().session(purge.session)) out.kept = session->queued;
        return Status();
    }).ignore_because("what a leader keeps of QoS 0 ends with it");
    return out;
}

Result<Removal> ShardLook::take_dead_letters(std::string_view client_id, TakeDeadLetters command,
                                             Effect effect) const {
    uint64_t chosen = 0;
    const Status found = read([&](const ShardRunner& shard) -> Status {
        const auto session = find_durable(shard.state(), client_id);
        if (!session.ok()) return session.error();
        command.session = session->id;
        chosen = shard.state().takeable(command);
        return {};
    });
    if (!found.ok()) return found.error();
    if (effect == Effect::DryRun || chosen == 0) return Removal{0, chosen};
    const auto taken = commit(command);
    if (!taken.ok()) return taken.error();
    return Removal{*taken, chosen - std::min(chosen, *taken)};
}

Result<Removal> ShardLook::purge_history(std::string_view client_id, SessionId session,
                                         uint64_t before, Effect effect) const {
    Removal out;
    const Status found = read([&](const ShardRunner& shard) -> Status {
        const auto history = shard.state().history(client_id, shard.time());
        if (!history || history->session != session)
            return Error{ErrorCode::NotFound, "the history has just been removed"};
        before = std::min(before, history->next);
        out.removed = before - std::min(before, history->first);
        out.kept = history->next - history->first - out.removed;
        return {};
    });
    if (!found.ok()) return found.error();
    if (effect == Effect::DryRun) return out;
    // Also if reads show none of them: a longer `age` would bring back what the present one hides.
    const auto done = commit(TrimHistory{session, before, HistoryTrim::Purge});
    if (!done.ok()) return done.error();
    return out;
}

Status ShardLook::requeue(const Requeue& command) const {
    const auto done = commit(command);
    if (done.ok()) return {};
    if (done.error().code != ErrorCode::LimitExceeded) return done.error();
    // A queue makes room by itself, and a disk does not.
    return on_leader([&]() -> Status {
        if (!shard_.disk_full() && !majority_lacks_space(*shard_.replica())) return done.error();
        return Error{ErrorCode::Io, "the disks of the target's shard are full"};
    });
}

Status ShardLook::add_jobs(std::string_view group,
                           std::span<const std::string_view> messages) const {
    std::vector<JobId> ids(messages.size());
    const Status named = on_leader([&]() -> Status {
        if (shard_.disk_full() || majority_lacks_space(*shard_.replica()))
            return Error{ErrorCode::Io, "the disks of the target's shard are full"};
        std::ranges::generate(ids, [this] { return shard_.next_job_id(); });
        return {};
    });
    if (!named.ok()) return named;
    std::vector<std::string> jobs;
    std::vector<CommandBody> commands;
    jobs.reserve(messages.size());  // the commands refer to them
    for (const std::string_view flat : messages) {
        mqtt::MessageView message = *mqtt::decode_message(flat);
        message.retain = false;
        message.publisher = 0;  // The original publisher must not be paced for this copy.
        message.stamp = 0;
        EnqueueGroup command;
        command.group = group;
        command.message = jobs.emplace_back(new_job(message, ids[commands.size()]));
        command.admitted = true;  // Only the last answer is seen, so no limit may refuse another.
        commands.emplace_back(command);
    }
    const auto done = commit(commands);
    return done.ok() ? Status() : done.error();
}

Result<Removal> ShardLook::remove_retained(std::string_view topic, Effect effect) const {
    bool presence = false;
    const Status found = read([&](const ShardRunner& shard) {
        return find_retained(shard, topic,
                             [&](const RetainedView& held) { presence = held.message.exempt; });
    });
    if (!found.ok()) return found.error();
    if (presence) {
        return Error{ErrorCode::InvalidArgument,
                     "the broker keeps this message until its client disconnects"};
    }
    if (effect == Effect::Real) {
        const std::string flat = empty_retained(topic);
        if (const auto done = commit(Retain{flat}); !done.ok()) return done.error();
    }
    return Removal{1, 0};
}

Result<RetainedStep> ShardLook::remove_matching(std::string_view filter, std::string_view after,
                                                Effect effect) const {
    constexpr uint32_t kLooksMax = 4 * RetainedStep::kTopicsMax;
    constexpr std::size_t kPayloadBytesMax = 4U << 20U;  // a scan reads each match from the store
    RetainedStep step;
    std::size_t topic_bytes = 0;
    std::size_t payload_bytes = 0;
    const auto add = [&](const RetainedView& retained) {
        if (retained.message.exempt) return true;  // it ends with its client's connection (G12)
        topic_bytes += step.topics.emplace_back(retained.message.topic).size();
        payload_bytes += retained.message.payload.size();
        return step.topics.size() < RetainedStep::kTopicsMax &&
               topic_bytes < RetainedStep::kTopicBytesMax && payload_bytes < kPayloadBytesMax;
    };
    const Status found = read([&](const ShardRunner& shard) -> Status {
        const auto next = shard.state().retained_scan(filter, after, kLooksMax, shard.time(), add);
        if (!next.ok()) return next.error();
        step.next = next->value_or("");
        return {};
    });
    if (!found.ok()) return found.error();
    if (effect == Effect::DryRun) return step;
    if (const Status done = remove_all({}, step.topics); !done.ok()) return done.error();
    return step;
}

Status ShardLook::remove_all(std::span<const std::string> client_ids,
                             std::span<const std::string> topics) const {
    std::vector<std::string> messages;
    std::vector<CommandBody> commands;
    messages.reserve(topics.size());  // the commands refer to them
    commands.reserve(client_ids.size() + topics.size());
    for (const std::string& client_id : client_ids)
        commands.emplace_back(EndSession{client_id});
    for (const std::string& topic : topics)
        commands.emplace_back(Retain{messages.emplace_back(empty_retained(topic))});
    if (commands.empty()) return {};
    const auto done = commit(commands);
    // The last session may have ended by itself.
    return done.ok() || done.error().code == ErrorCode::NotFound ? Status() : done.error();
}

}  // namespace quorate::cluster
