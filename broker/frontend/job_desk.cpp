#include "broker/frontend/job_desk.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "broker/frontend/end_reason.h"
#include "broker/frontend/front_end.h"
#include "broker/frontend/limit_events.h"
#include "broker/mqtt/pending_queue.h"
#include "broker/mqtt/subscriber_flow.h"

namespace quorate::broker {
namespace {

using FailureCause = cluster::JobFailure::Cause;

// The shard of a durable session has forgotten an overdue job, and gives its packet ID to another
// message after 65,535 numbers.
constexpr uint64_t kOverdueNumbersMax = 32'768;

uint64_t held_bytes(const HeldJob& held) {
    return sizeof(HeldJob) + mqtt::encoded_message_size(held.message.view());
}

OpenJobs::Job job_of(uint64_t name, uint64_t group, const cluster::JobSettings& settings,
                     const mqtt::MessageView& message) {
    if (message.author.empty()) return {name, group, settings.ack_timeout_ms};
    return {name, group, settings.ack_timeout_ms, cluster::is_suspect_job(message),
            cluster::was_overdue(message)};
}

// A worker with room to spare shows that the queue is empty, so another worker may be idle.
bool is_better_elsewhere(const WorkerState& worker, LoopTime now) {
    constexpr LoopTime kHeldMax{2'000};
    if (worker.held.size() != 1 || now < worker.held.front().taken_at + kHeldMax) return false;
    const cluster::WorkerLoad& load = worker.open.load();
    return (load.stalled && load.overdue > 0) ||
           worker.open.size() + 1 < load.prefetch(worker.fixed_max, UINT16_MAX);
}

// The channel keeps a clean session's jobs while their right is unknown.
bool awaits_rights(const Channel& channel) {
    return channel.checks_deliveries() && !channel.durable() &&
           ((channel.queued_messages() > 0 && channel.credit() > 0) ||
            (channel.flow() != nullptr && channel.flow()->parked != nullptr));
}

// A worker that disconnects may be handling an exception, so that counts as well.
bool left_by_own_fault(const Client& client) {
    using enum cluster::DisconnectCause;
    const cluster::DisconnectCause cause = client.lifecycle.end_cause.value_or(ConnectionLost);
    return !client.lifecycle.sent_away &&
           (cause == Disconnect || cause == ConnectionLost || cause == KeepAlive ||
            cause == TakenOver || cause == ProtocolError);
}

}  // namespace

void JobDesk::follow_queues() {
    const cluster::QueueTable none;
    const cluster::QueueTable::Shared before = std::exchange(followed_, loop_.options.queues);
    (followed_ ? *followed_ : none)
        .all()
        .changes_since((before ? *before : none).all(),
                       [this](const cluster::QueueRecord* was, const cluster::QueueRecord* is) {
                           if (was != nullptr) queues_.erase(hash64(was->group()));
                           if (is != nullptr) queues_[hash64(is->group())] = is->settings.jobs;
                       });
}

// A bridge and a sleeping device answer when their own links allow.
bool JobDesk::judges(const Client& client) const {
    return !client.policy().trusted && !client.policy().may_sleep &&
           loop_.port->has(cluster::Feature::KeptMessages);
}

const cluster::JobSettings* JobDesk::settings_of(const Client& client, uint64_t group) {
    if (followed_ != loop_.options.queues) [[unlikely]]
        follow_queues();
    const auto found = queues_.find(group);
    return found != queues_.end() && judges(client) ? &found->second : nullptr;
}

void JobDesk::join(Client& client, uint64_t group) {
    const cluster::JobSettings* const settings = settings_of(client, group);
    if (settings == nullptr) return;
    std::unique_ptr<WorkerState>& worker = client.extras().worker;
    if (worker == nullptr) {
        worker = std::make_unique<WorkerState>();
        workers_.insert(client.key());
        client.window_open();
    }
    if (settings->prefetch == 0) return;
    worker->prefetch_min = std::min(worker->prefetch_min, settings->prefetch);
    if (settings->prefetch <= worker->fixed_max) return;
    worker->fixed_max = settings->prefetch;
    client.channel().widen_window();
}

uint16_t JobDesk::window_of(const Client& client, uint64_t group) {
    const uint16_t window = client.channel().window();
    const cluster::JobSettings* const settings = settings_of(client, group);
    if (settings == nullptr) return window;
    const WorkerState* const worker = client.worker();
    const cluster::WorkerLoad load =
        worker != nullptr ? worker->open.load() : cluster::WorkerLoad();
    // A route cannot say 0. The one job is returned for lack of room.
    return std::max<uint16_t>(1, load.prefetch(settings->prefetch, window));
}

JobDesk::Turn JobDesk::begin(Client& client, uint64_t name, uint64_t group,
                             const mqtt::MessageView& message) {
    const cluster::JobSettings& settings = *settings_of(client, group);
    if (client.worker() == nullptr || settings.prefetch != 0) join(client, group);
    WorkerState& worker = *client.worker();
    const OpenJobs::Job job = job_of(name, group, settings, message);
    if (!worker.held.empty() || !worker.open.admits(job, settings.prefetch)) [[unlikely]]
        return client.channel().may_park(message) ? Turn::Later : Turn::NoRoom;
    worker.open.sent(job, loop_.now);
    return Turn::Now;
}

void JobDesk::hold(Client& client, uint64_t name, uint64_t group, const Offer& offer, bool dup) {
    HeldJob held{job_of(name, group, *settings_of(client, group), *offer.message),
                 mqtt::Message(*offer.message),
                 {offer.subscription_ids.begin(), offer.subscription_ids.end()},
                 loop_.now,
                 dup};
    held.message.qos = offer.qos;
    held.message.retain = offer.retain;
    loop_.channels.counters.parked_bytes += held_bytes(held);
    client.worker()->held.push_back(std::move(held));
}

HeldJob JobDesk::take_held(WorkerState& worker) {
    HeldJob held = std::move(worker.held.front());
    worker.held.pop_front();
    loop_.channels.counters.parked_bytes -= held_bytes(held);
    return held;
}

bool JobDesk::settle(Client& client, uint64_t name, AckKind kind) {
    WorkerState& worker = *client.worker();
    // The connection is ending, and end() judges all open jobs together.
    if (kind == AckKind::UnackedQos1) return worker.open.has(name);
    const bool refused = kind == AckKind::Refused;
    const OpenJobs::Found found =
        worker.open.settle(name, refused || kind == AckKind::Puback, loop_.now);
    if (found == OpenJobs::Found::No) return false;
    ++worker.unhurried_acks;
    if (worker.open.load() != worker.told) tell_load(client);
    if (!worker.held.empty() && !std::exchange(worker.releases, true))
        releasing_.push_back(client.key());
    if (found == OpenJobs::Found::Overdue) return true;  // The job has a new attempt by now.
    if (refused) give_back(client, {name, FailureCause::Refused}, worker.refusal);
    return refused;
}

bool JobDesk::needs_acks_now(const Client& client) {
    WorkerState* const worker = client.worker();
    if (worker == nullptr) return false;
    const uint16_t prefetch = worker->prefetch_min < cluster::WorkerLoad::kPrefetchMin
                                  ? worker->prefetch_min
                                  : worker->told.prefetch(worker->fixed_max, UINT16_MAX);
    if ((worker->unhurried_acks + worker->open.size() + worker->held.size()) * 2 < prefetch)
        return false;
    worker->unhurried_acks = 0;
    return true;
}

void JobDesk::give_back(Client& client, OpenJobs::Failed job, std::string_view detail) {
    cluster::JobFailure failure{job.cause};
    if (failure.counts()) {
        failure.worker = SharedBytes(as_bytes(client.channel().own_client_id()));
        failure.detail = SharedBytes(as_bytes(detail));
    }
    if (client.session.durable) {
        front_end_.sessions().return_job(client, {MessageNumber(job.name), std::move(failure)});
    } else {
        front_end_.shared().return_job(job.name, std::move(failure));
    }
}

void JobDesk::return_held(Client& client, std::size_t kept) {
    std::deque<HeldJob>& held = client.worker()->held;
    for (const HeldJob& each : held | std::views::drop(kept)) {
        const uint64_t name = each.job.name;
        loop_.channels.counters.parked_bytes -= held_bytes(each);
        if (client.session.durable) client.channel().cancel_reserved(MessageNumber(name));
        give_back(client, {name, FailureCause::Unsent});
    }
    held.resize(std::min(kept, held.size()));
}

void JobDesk::tell_load(Client& client) {
    client.worker()->told = client.worker()->open.load();
    front_end_.subscriptions().tell_window(client);
    client.window_open();
}

void JobDesk::end(Client& client) {
    WorkerState* const worker = client.worker();
    if (worker == nullptr) return;
    for (const OpenJobs::Failed& job : worker->open.take_all(left_by_own_fault(client)))
        give_back(client, job, end_reason_text(client));
    return_held(client, 0);
    workers_.erase(client.key());
    client.extras().worker.reset();
}

bool JobDesk::is_member(const Client& client, uint64_t group) const {
    return std::ranges::any_of(front_end_.subscriptions().groups_of(client),
                               [group](const std::string& filter) {
                                   return hash64(*cluster::shared_group_of(filter)) == group;
                               });
}

void JobDesk::send_held(Client& client, HeldJob held) {
    PendingQueue::Entry entry{
        held.message.view(), 0, held.taken_at, held.message.message_expiry_s, {}};
    // The queue deals with a job that has expired, or that this client may no longer get.
    if (!is_member(client, held.job.queue) || !entry.age(loop_.now) ||
        !client.may_receive(entry.message)) {
        if (client.session.durable) client.channel().cancel_reserved(MessageNumber(held.job.name));
        client.window_open();
        return give_back(client, {held.job.name, FailureCause::Unsent});
    }
    client.worker()->open.sent(held.job, loop_.now);
    if (client.session.durable) {
        client.channel().deliver_reserved({.number = MessageNumber(held.job.name),
                                           .message = &entry.message,
                                           .dup = held.dup,
                                           .subscription_ids = held.subscription_ids});
    } else {
        client.channel().offer(loop_.now, {&entry.message, held.message.qos, held.message.retain,
                                           held.subscription_ids, held.job.name});
    }
}

// Sending a job can end the connection, and with it the worker's state.
void JobDesk::release(Client& client) {
    for (WorkerState* worker = nullptr; (worker = client.worker()) != nullptr &&
                                        !worker->held.empty() &&
                                        client.channel().state() == Channel::State::Connected;) {
        const OpenJobs::Job& next = worker->held.front().job;
        const cluster::JobSettings* const settings = settings_of(client, next.queue);
        if (!worker->open.admits(next, settings != nullptr ? settings->prefetch : 0)) break;
        send_held(client, take_held(*worker));
    }
    loop_.after_event(client);
}

void JobDesk::end_turn() {
    while (!releasing_.empty()) {
        for (const ClientKey& key : std::exchange(releasing_, {})) {
            Client* const client = loop_.find(key);
            if (client == nullptr || client->worker() == nullptr) continue;
            client->worker()->releases = false;
            release(*client);
        }
    }
}

void JobDesk::watch(Client& client) {
    WorkerState& worker = *client.worker();
    if (awaits_rights(client.channel())) worker.open.restart_clocks(loop_.now);
    const std::vector<OpenJobs::Failed> overdue = worker.open.take_overdue(loop_.now);
    // Other workers get the held jobs. The first stays, or a suspect might never find one idle.
    const bool stalls = worker.held.size() > 1 &&
                        worker.open.stalls_behind(worker.held.front().taken_at, loop_.now);
    front_end_.subscriptions().tell_window(client);  // A queue's prefetch may have changed.
    if (worker.open.load() != worker.told) tell_load(client);
    for (const OpenJobs::Failed& job : overdue)
        give_back(client, job);
    if (!overdue.empty()) {
        log_limit_on(loop_, client, {"job_timed_out", "a worker has not answered a job in time"},
                     "the queue's --ack-timeout");
    }
    if (stalls) return_held(client, 1);
    if (is_better_elsewhere(worker, loop_.now)) {
        const uint64_t name = take_held(worker).job.name;
        if (client.session.durable) client.channel().cancel_reserved(MessageNumber(name));
        give_back(client, {name, FailureCause::Stalled});
        client.window_open();
    }
    Channel& channel = client.channel();
    const uint16_t unanswered = worker.open.load().overdue;
    const bool fills_window = unanswered >= channel.window() && !channel.window_reduced() &&
                              worker.open.is_long_overdue(loop_.now);
    const bool keeps_id = unanswered > 0 && client.session.durable &&
                          channel.next_number().value() > worker.open.oldest() + kOverdueNumbersMax;
    if (fills_window || keeps_id) {
        channel.disconnect(mqtt::ReasonCode::QuotaExceeded,
                           "jobs that were never answered leave no room for new ones");
    }
    if (fills_window || keeps_id || !worker.held.empty()) release(client);
}

void JobDesk::tick() {
    // A worker may leave the set while it is watched.
    for (auto next = workers_.begin(); next != workers_.end();) {
        const ClientKey key = *next;
        if (Client* const client = loop_.find(key)) watch(*client);
        next = workers_.upper_bound(key);
    }
}

}  // namespace quorate::broker
