// Long, because every kind of Action of the state machine is carried out here.
#include "cluster/worker/leader/shard_runner.h"

#include <algorithm>
#include <utility>

#include "cluster/group/follower_space.h"
#include "cluster/group/group_ids.h"
#include "cluster/history/histories.h"
#include "cluster/mutants.h"
#include "cluster/worker/flow/queue_budgets.h"
#include "cluster/worker/leader/count_sums.h"
#include "proto/base/assert.h"
#include "proto/mqtt/event_format.h"
#include "proto/mqtt/topic.h"

namespace quorate::cluster {
namespace {

// A timer fires this much after the deadline, so that the leader's clock is past it for certain.
constexpr std::chrono::milliseconds kTimerSlack{1};
constexpr std::chrono::milliseconds kOutboxPause{100};
constexpr std::chrono::milliseconds kOutboxDoneDelay{100};
constexpr std::chrono::milliseconds kMadeDelay{100};
constexpr std::chrono::milliseconds kLastReplayDelay{100};
constexpr uint64_t kStampEvery_ms = 10'000;
constexpr uint64_t kStampOften_ms = 500;

// All shards of a node stamp the time when a period of its clock begins, so that they share a sync.
uint64_t into_period_ms(const Clock& clock, uint64_t period_ms) {
    return static_cast<uint64_t>(clock.now() / std::chrono::milliseconds(1)) % period_ms;
}

uint64_t wall_ms_of(const Clock& clock) {
    return static_cast<uint64_t>(clock.wall() / std::chrono::milliseconds(1));
}

constexpr uint64_t kRetainedPageBytes = 256U << 10;
constexpr uint32_t kRetainedSteps = 256;  // topics looked at for one page of this shard
// Picks of shared groups count from 1. One is enough: a leader has applied all orders of earlier
// terms before it serves.
constexpr uint64_t kOrderToken = UINT64_MAX;

// A retained message that a client stored before its topic was reserved for events (G12).
bool poses_as_event(const mqtt::MessageView& message) {
    return !message.exempt && (message.topic.starts_with(mqtt::kOnlineEventPrefix) ||
                               message.topic.starts_with(mqtt::kClientEventPrefix));
}

bool waits(const CommandResult& result) {
    if (const auto* subscribe = std::get_if<SubscribeResult>(&result)) {
        return std::ranges::any_of(subscribe->filters, [](const RequestedSubscription& filter) {
            return filter.wait_for.value() != 0;
        });
    }
    const auto* route = std::get_if<RouteResult>(&result);
    return route != nullptr && route->wait_for.value() != 0;
}

bool will_replay(const ShardState& state, SessionId session, std::string_view topic) {
    return std::ranges::any_of(state.subscriptions(session), [topic](const SubscriptionView& each) {
        return each.replay && each.qos != mqtt::QoS::AtMostOnce &&
               mqtt::filter_matches(each.filter, topic);
    });
}

bool passes_gate(std::string_view command) {
    return lane_class_of(command) == LaneClass::Publish || is_enqueue(command) ||
           is_enqueue_group(command);
}

// Adds what `state` has counted `since` to `sum`, and counts no further.
void stop_counting(ShardCounters& sum, std::optional<ShardCounters>& since,
                   const ShardState* state) {
    if (since) add(sum, state->counters(), *since);
    since.reset();
}

void describe_offline(const ShardState& state, AttachResult& refused) {
    const std::optional<SessionView> found = state.session(refused.foreign);
    if (!found || found->connection) return;
    // style-exempt(shared_ptr): see AttachResult::offline
    refused.offline = std::make_shared<const OfflineSession>(
        OfflineSession{found->identity, found->id, found->epoch, found->queued});
}

}  // namespace

ShardRunner::ShardRunner(ShardId shard, const ShardOptions& options,
                         const SharedLeaderOptions& shared, WorkerServices& services,
                         const Log& log)
    : GroupRunnerBase(group_of(shard), services, log),
      shard_(shard),
      options_(options),
      routes_(shard, services),
      feed_(services, shard),
      let_gos_(shard, services),
      shared_(
          shard, services, shared,
          [this](const CommandBody& body, uint64_t token) { propose_own(body, token); },
          [this](const OutboxTarget& target, OutboxNumber number, HandedOver how) {
              outbox_.finished(target, number, how);
          },
          [this] { return group_->time(); }),
      kept_qos0_({options.kept_qos0_max, options.kept_qos0_bytes_max}),
      kept_memory_(services.budgets() != nullptr ? &services.budgets()->kept_qos0() : nullptr),
      promoted_memory_(services.budgets() != nullptr ? &services.budgets()->promotions() : nullptr),
      supervisor_(services, log, options.pace_delay_max) {
    shared_.set_supervisor(supervisor_);
    shared_.set_holds(holds_);
}

ShardRunner::~ShardRunner() = default;

class ShardRunner::Staged final : public StagedState {
  public:
    Staged(ShardRunner& runner, const ShardOptions& options)
        : runner_(runner),
          state_(std::make_unique<ShardState>(
              ShardState::Identity{runner.shard_, runner.services_.layout()}, options)) {}

    void read(const storage::StateStore& store) override { status_ = state_->load(store); }

    Status install(storage::StateStore& store) override {
        stop_counting(runner_.counted_, runner_.before_term_, runner_.state_.get());
        // What a replica that stopped in the middle of a turn had not told yet.
        runner_.actions_.clear();
        runner_.waiting_.clear();
        runner_.state_ = std::move(state_);
        runner_.state_->set_usage_role(UsageRole::Follower);
        runner_.store_ = &store;
        runner_.report_usage(runner_.state_->usage());
        runner_.probe_.replaced();
        if (QueueBudgets* budgets = runner_.services_.budgets()) budgets->rounds().catching_up();
        return status_;
    }

  private:
    ShardRunner& runner_;
    std::unique_ptr<ShardState> state_;
    Status status_;
};

std::unique_ptr<StagedState> ShardRunner::stage() {
    return std::make_unique<Staged>(*this, with_initial_limits(options_));
}

Status ShardRunner::load(storage::StateStore& store, LogIndex, ClusterTime) {
    const std::unique_ptr<StagedState> staged = stage();
    staged->read(store);
    return staged->install(store);
}

void ShardRunner::report_qos0() {
    constexpr uint64_t kStepBytes = 16U << 10U;  // all workers share the sums
    kept_memory_.hold(kept_qos0_.bytes() / kStepBytes * kStepBytes);
    promoted_memory_.hold(promotions_.bytes() / kStepBytes * kStepBytes);
}

void ShardRunner::unloaded() {
    set_group(nullptr);
    stop_counting(counted_, before_term_, state_.get());
    state_.reset();
    store_ = nullptr;
    report_usage({});
    probe_.replaced();
    services_.retained_changed(shard_, std::exchange(retained_count_, 0), 0);
    services_.sessions_changed(-static_cast<int64_t>(std::exchange(session_count_, 0)));
}

Status ShardRunner::apply(const CommandEntry& entry, storage::StateBatch& batch) {
    // A drop is counted by the node that proposed its entry, also if it no longer leads by now.
    if (entry.id.term > term()) stop_counting(counted_, before_term_, state_.get());
    CommandReader reader = entry.commands;
    state_->begin_entry(reader.wall_ms());
    if (mutated(RuleMutant::EventsByOwnClock) && services_.clock() != nullptr)
        state_->begin_entry(wall_ms_of(*services_.clock()));
    const std::size_t answered = actions_.answers.size();
    while (const auto command = reader.next()) {
        const std::size_t first = actions_.answers.size();
        if (Status status = state_->apply(entry.time, *command, batch, actions_); !status.ok()) {
            return status;
        }
        note_member_changes(*command, first);
        note_waiting_answers(*command, first);
    }
    state_->end_entry(batch);
    if (probe_.attends())
        probe_.applied(state_->usage(), std::span(actions_.answers).subspan(answered));
    if (!reader.finished())
        return Error{ErrorCode::Corrupt, "a Raft log entry contains corrupt commands"};
    return {};
}

void ShardRunner::note_member_changes(std::string_view command, std::size_t first) {
    if (!leading()) return;  // a new leader reads all routes and groups
    for (std::size_t at = first; at < actions_.answers.size(); ++at) {
        if (!std::holds_alternative<RouteResult>(actions_.answers[at].result)) continue;
        const auto decoded = decode_command(command);
        ASSERT(decoded.ok(), "an applied command can be decoded");
        const auto* route = std::get_if<Route>(&decoded->body);
        if (route == nullptr) continue;
        if (const auto group = shared_group_of(route->filter)) shared_.touch(*group);
    }
}

void ShardRunner::note_waiting_answers(std::string_view command, std::size_t first) {
    for (std::size_t at = first; at < actions_.answers.size(); ++at) {
        const CommandResult& result = actions_.answers[at].result;
        if (!waits(result)) continue;
        const auto decoded = decode_command(command);
        ASSERT(decoded.ok(), "an applied command can be decoded");
        std::vector<std::pair<RouteName, RouteSerial>> keys;
        if (const auto* subscribe = std::get_if<Subscribe>(&decoded->body)) {
            const auto& filters = std::get<SubscribeResult>(result).filters;
            const bool of_groups = subscribe->requests.empty();
            const auto groups = of_groups ? state_->shared_filters(subscribe->session)
                                          : std::vector<std::string_view>();
            for (std::size_t i = 0; i < filters.size(); ++i) {
                if (filters[i].wait_for.value() == 0) continue;
                const std::string_view filter =
                    of_groups ? groups[i] : subscribe->requests[i].filter;
                keys.push_back({{std::string(filter), filters[i].member}, filters[i].wait_for});
            }
        } else if (const auto* route = std::get_if<Route>(&decoded->body)) {
            keys.push_back({{std::string(route->filter), SessionId()},
                            std::get<RouteResult>(result).wait_for});
        }
        waiting_[at] = std::move(keys);
    }
}

void ShardRunner::applied(LogIndex) {
    if (std::exchange(replay_deferred_, false)) end_deferral();
    if (leading()) {
        schedule_work();
        count_expired_jobs(actions_.limited);
        if (!actions_.long_queues.empty() || !actions_.limited.empty() || supervisor_.active())
            supervisor_.applied(*state_, actions_, group_->time());
        follow_holds();
        gate_.acknowledged(actions_.acknowledged);
        if (actions_.acknowledged > 0) feed_.windows_moved();  // also by a Forward
        if (forwards_.in_use() && !disk_full() && !majority_lacks_space(*group_)) forwards_.reset();
        announcer_.log_skipped(*state_);
        for (const mqtt::Sighting& sighting : actions_.sightings)
            services_.report(sighting);
        send_answers();
        if (actions_.routes_repeated) {
            routes_.rewind();
            routes_dirty_ = true;
        }
        for (const LetGo& request : actions_.let_go)
            let_gos_.ask(request);
        for (const SessionId session : actions_.new_messages)
            feed_.touch(session);
        for (const SessionId session : actions_.went_offline)
            feed_.touch(session);  // which drops its feed
        for (const LiveCopy& copy : actions_.live)
            send_live(copy);
        for (const std::string& group : actions_.group_messages)
            shared_.touch(group);
        tell_members();
        for (const SessionEnded& ended : actions_.ended) {
            feed_.ended(ended.session);
            rooms_.forget(ended.session);
            home_reports_.forget(ended.session);
            kept_qos0_.ended(ended.session);
            promotions_.ended(ended.session);
        }
        routes_dirty_ = routes_dirty_ || actions_.routes_wanted;
        if (actions_.outbox_ready) {
            outbox_.touch(actions_.outbox_targets);
            shared_.outbox_moved();
            outbox_watch_.outbox_moved(*state_);
        }
        if (actions_.work_left) {
            propose_own(Tick{});
            owe_node_downs();
        }
        // Otherwise no message can expire, and the next one that can comes by here.
        if (state_->next_deadline() || state_->next_delayed() || state_->outbox().size() > 0)
            set_clock();
        schedule();
    }
    if (actions_.retained_changed) count_retained();
    count_sessions();
    if (const QueueBudgets* budgets = services_.budgets()) {
        if (budgets->caches_full())
            state_->shrink_caches(budgets->limits().cache / services_.layout().shards);
        report_usage(state_->usage());
    }
    actions_.clear();
    waiting_.clear();
    take_office();
}

void ShardRunner::follow_holds() {
    if (!actions_.crowded.empty() || !actions_.rule_holds.empty()) {
        holds_.applied(actions_, group_->time());
        free_readers();
    }
    for (const SessionId connector : actions_.letters_over_budget)
        letters_.over_budget(connector, group_->time());
    for (const std::string& group : actions_.group_messages)
        letters_.touch(*state_, group, group_->time());
}

void ShardRunner::free_readers() {
    for (const std::string& group : holds_.take_freed_readers())
        shared_.touch(group);
}

void ShardRunner::send_live(const LiveCopy& copy) {
    const SharedBytes& flat = actions_.messages[copy.message];
    const bool away = copy.connection.incarnation == Incarnation();
    if (away || kept_qos0_.holds(copy.session)) {
        const auto message = mqtt::decode_message(flat.text());
        ASSERT(message.has_value(), "a message of this process is well formed");
        keep_qos0(copy.session, flat, copy.retain, copy.subscription_ids,
                  message->message_expiry_s);
        return;
    }
    if (!services_.mode().reachable(copy.connection.incarnation)) return;
    DeliveryView delivery;
    delivery.connection = copy.connection;
    delivery.session = copy.session;
    delivery.term = term();
    delivery.epoch = copy.epoch;
    delivery.retain = copy.retain;
    delivery.replayed = copy.replayed;
    delivery.subscription_ids = copy.subscription_ids;
    Outbound& outbound = services_.outbound();
    const auto message =
        outbound.is_large(flat.text()) ? mqtt::decode_message(flat.text()) : std::nullopt;
    if (message && outbound.is_large(message->payload)) {
        delivery.message = *message;
        delivery.payload = &outbound.payloads().share(message->payload, flat);
        outbound.pass_live(delivery);
    } else if (outbound.admit(copy.connection, flat.size())) {
        outbound.at(copy.connection).deliveries.add_flat(delivery, flat.text());
    }
}

void ShardRunner::keep_qos0(SessionId session, const SharedBytes& flat, bool retain,
                            std::span<const uint32_t> subscription_ids,
                            std::optional<uint32_t> expiry_s) {
    KeptQos0::Message message;
    message.flat = flat;
    message.retain = retain;
    message.subscription_ids.assign(subscription_ids.begin(), subscription_ids.end());
    if (expiry_s) {
        message.expires_at = ClusterTime(group_->time().value() + uint64_t{*expiry_s} * 1000);
    }
    const uint64_t dropped = kept_qos0_.dropped();
    kept_qos0_.keep(session, std::move(message), !kept_memory_.full());
    if (kept_qos0_.dropped() == dropped) return;
    supervisor_.note(*state_,
                     {LimitAction::Kind::Dropped,
                      QueueLimit::Qos0,
                      session,
                      {},
                      static_cast<uint32_t>(kept_qos0_.dropped() - dropped)},
                     group_->time());
}

// The client of a session is back and takes messages: what was kept for it goes out first.
void ShardRunner::send_kept(const Want& want) {
    const auto session = state_->session(want.session);
    if (!session || !session->connection || session->epoch != want.epoch) return;
    if (!services_.mode().reachable(session->connection->incarnation)) return;
    const uint64_t now = group_->time().value();
    DeliveryView delivery;
    delivery.connection = *session->connection;
    delivery.session = want.session;
    delivery.term = term();
    delivery.epoch = want.epoch;
    for (const KeptQos0::Message& kept : kept_qos0_.take(want.session)) {
        const uint64_t expires_at = kept.expires_at.value();
        if (expires_at != 0 && expires_at <= now) {
            shared_.drops().drop(DropReason::Expired, discarded(session->client_id));
            continue;
        }
        const auto message = mqtt::decode_message(kept.flat.text());
        ASSERT(message.has_value(), "a message of this process is well formed");
        delivery.message = *message;
        if (expires_at != 0) {
            delivery.message.message_expiry_s =
                static_cast<uint32_t>((expires_at - now + 999) / 1000);
        }
        delivery.retain = kept.retain;
        delivery.subscription_ids = kept.subscription_ids;
        Outbound& outbound = services_.outbound();
        const bool shared = outbound.is_large(message->payload);
        delivery.payload =
            shared ? &outbound.payloads().share(message->payload, kept.flat) : nullptr;
        outbound.at(delivery.connection).deliveries.add(delivery);
    }
}

void ShardRunner::count_retained() {
    const ShardCounts counts = state_->counts();
    const uint64_t now = counts.retained - counts.retained_exempt;
    services_.retained_changed(shard_, retained_count_, now, counts.retained_exempt);
    retained_count_ = now;
}

void ShardRunner::count_sessions() {
    const uint64_t now = state_->session_count();
    if (now == session_count_) return;
    services_.sessions_changed(static_cast<int64_t>(now) - static_cast<int64_t>(session_count_));
    session_count_ = now;
}

void ShardRunner::send_answers() {
    std::vector<GroupAnswer> ready;
    std::vector<GroupAnswer> when_shown;
    for (std::size_t at = 0; at < actions_.answers.size(); ++at) {
        Answer& answer = actions_.answers[at];
        if (std::holds_alternative<AckResult>(answer.result)) feed_.windows_moved();
        const bool own = answer.lane.lane_class == LaneClass::Leader &&
                         answer.lane.incarnation == services_.incarnation();
        if (own && answer.token == kOrderToken) {
            if (!orders_.empty()) {
                orders_.front()(answer.code);
                orders_.pop_front();
            }
        } else if (own && answer.token == ClientAnnouncer::kToken) {
            announcer_.answered();
        } else if (own && PromotionBudget::owns(answer.token)) {
            promotions_.release(answer.token);
            if (answer.code != AnswerCode::Applied) ++counted_.offline_qos0;
            continue;
        } else if (own && answer.token != 0) {
            shared_.on_own_answer(answer, *state_);
        }
        if (auto* attach = std::get_if<AttachResult>(&answer.result)) {
            attach->will_unfinished = state_->will_unfinished(attach->session);
            if (attach->foreign != SessionId()) describe_offline(*state_, *attach);
            if (attach->gateway && !add_will(answer)) {
                without_will_.push_back(std::move(answer));
                continue;
            }
        }
        const auto waiting = waiting_.find(at);
        if (waiting != waiting_.end()) {
            routes_.wait({group_id(), std::move(answer)}, waiting->second, ready);
        } else if (std::holds_alternative<RouteResult>(answer.result)) {
            when_shown.push_back({group_id(), std::move(answer)});
        } else {
            const bool unhurried = std::holds_alternative<AckResult>(answer.result) &&
                                   without_ack_delay(answer.token) != answer.token;
            const Outbound::Background background(services_.outbound(), unhurried);
            services_.route_answer({group_id(), std::move(answer)});
        }
    }
    // After the answers have begun to wait: what they wait for may be made in this very turn.
    for (const RouteMade& made : actions_.made)
        routes_.made(made, ready);
    for (GroupAnswer& answer : ready)
        services_.route_answer(std::move(answer));
    if (actions_.changed_filters.empty() && when_shown.empty()) return;
    std::vector<DirectoryOp> ops;
    for (const std::string& filter : actions_.changed_filters) {
        ops.push_back(directory_op(filter, state_->routes().routes_of(filter)));
    }
    show(std::move(ops), std::move(when_shown));
}

bool ShardRunner::add_will(Answer& answer) {
    const auto& attach = std::get<AttachResult>(answer.result);
    Result<std::string> will = state_->stored_will(attach.session);
    if (will.ok()) {
        attach.gateway->will = std::move(*will);
        return true;
    }
    check_read(will.error());
    // A connection that has lost its session needs none, and its answer must not pile up.
    const auto session = state_->session(attach.session);
    return !session || session->epoch != attach.epoch;
}

void ShardRunner::check_read(const Status& read) {
    if (read.ok()) return;
    if (read.error().code == ErrorCode::Corrupt) return damaged(read.error());
    warn_of_read(read.error());
    read_retry_.failed(group_->time());
    schedule_read_retry();
}

void ShardRunner::warn_of_read(const Error& error) {
    constexpr uint64_t kWarnEveryMs = 60'000;
    const ClusterTime now = group_->time();
    if (warned_of_read_at_ && now.value() < warned_of_read_at_->value() + kWarnEveryMs) return;
    warned_of_read_at_ = now;
    log_.warn({"state_read_failed", "cannot read the state; trying again"},
              {{"shard", shard_.value()}, {"error", error.message}});
}

void ShardRunner::retry_reads() {
    if (!read_retry_.take_due(group_->time())) return schedule_read_retry();
    feed_.retry_reads();
    shared_.retry_reads();
    outbox_.retry_reads();
    for (Answer& answer : std::exchange(without_will_, {})) {
        if (add_will(answer)) {
            services_.route_answer({group_id(), std::move(answer)});
        } else {
            without_will_.push_back(std::move(answer));
        }
    }
}

// Any turn does what is due, so the timer only has to cause one.
void ShardRunner::schedule_read_retry() {
    const auto due_at = read_retry_.due_at();
    if (!due_at || retry_scheduled_ || worker_ == nullptr) return;
    const std::chrono::milliseconds wait(due_at->value() -
                                         std::min(*due_at, group_->time()).value());
    retry_scheduled_ =
        worker_->call_later(wait + kTimerSlack, [this] { retry_scheduled_ = false; }).ok();
}

std::vector<DirectoryOp> ShardRunner::table_ops() const {
    return all_directory_ops(state_->routes());
}

ShardCounters ShardRunner::counted() const {
    ShardCounters sum = counted_;
    if (before_term_) add(sum, state_->counters(), *before_term_);
    sum.offline_qos0 += kept_qos0_.dropped();
    sum.dropped.add(shared_.drops().counts, {});
    return sum;
}

void ShardRunner::begin_leading() {
    state_->set_usage_role(UsageRole::Leader);
    limits_ = state_->limits();
    propose_limits();
    begin_timeline();
    set_clock();
    presence_dirty_ = true;  // groups wait to hear of their members' room
    stop_counting(counted_, before_term_, state_.get());
    before_term_ = state_->counters();
    announcer_.start(*state_);
    count_retained();
    count_sessions();
    routes_.start(term());
    routes_dirty_ = true;
    outbox_.start(term(), worker_ != nullptr ? &worker_->clock() : nullptr);
    show_all();
    std::vector<LetGo> requests;
    state_->let_gos(requests);
    for (const LetGo& request : requests)
        let_gos_.ask(request);
    owe_node_downs();
    if (!without_will_.empty()) read_retry_.failed(group_->time());
    shared_.start(term());
    for (const std::string& group : state_->groups()) {
        shared_.restore(group, *state_);
        letters_.touch(*state_, group, group_->time());
    }
    shared_.restore_credit(*state_);
    queue_reconciler_.start();
    queues_due_ = true;
    release_at_ = {};
    schedule();
}

void ShardRunner::tables_shown(Term term) {
    GroupRunnerBase::tables_shown(term);
    schedule_work();
    announced_ = announced_ || (leading() && term == this->term());
}

void ShardRunner::end_leading() {
    if (loaded()) state_->set_usage_role(UsageRole::Follower);
    for (const OrderDone& done : std::exchange(orders_, {}))
        done(std::nullopt);
    announced_ = !policy().announces;
    if (policy().announces && state_ != nullptr) hide_all();
    routes_.stop();
    feed_.clear();
    rooms_ = {};
    home_reports_ = {};
    kept_qos0_.clear();
    // Some may yet be committed; alone, all are.
    if (policy().lanes_resend) services_.exchange().count_lost(promotions_.clear());
    let_gos_.clear();
    read_retry_ = {};
    if (policy().lanes_resend) without_will_.clear();
    if (policy().lanes_resend) claims_.clear();  // alone, what waits is still proposed
    supervisor_.clear();
    holds_.clear();
    letters_.clear();
    delayed_.clear();
    report_qos0();
    // Among other nodes the lanes send them to the next leader.
    for (const std::string& command : gate_.take_all()) {
        if (!policy().lanes_resend) propose_now(command);
    }
    forwards_.reset();
    outbox_watch_.clear();
    shared_.end();
    outbox_.stop();
    if (state_ != nullptr) state_->expect_downtime(0);
    timer_at_.reset();
    presence_dirty_ = false;
}

// What was handed over there and not answered may be lost.
void ShardRunner::moved(GroupId group) {
    outbox_.leader_moved(group);
    presence_dirty_ = leading();
    schedule_work();
}

void ShardRunner::peers_changed(const std::vector<NodeId>& linked) {
    schedule_work();
    if (!leading()) return;
    owe_node_downs();
    outbox_.peers_changed(linked);
    shared_.peers_changed(linked);
    if (!state_->next_delayed()) return;
    // A node that has restarted knows the time only from the next entry. If it were elected before
    // that, every delayed message would be late by the time since the last one.
    stamp_often_until_ = ClusterTime(group_->time().value() + 3 * kStampEvery_ms);
    if (timer_at_ && worker_ != nullptr) worker_->cancel(timer_);
    on_timer();
}

void ShardRunner::deal_with_others() {
    // A new leader takes all durable members of its groups to be away until they are said to be
    // there.
    if (std::exchange(presence_dirty_, false)) {
        for (const SessionId member : state_->active_members())
            tell_presence(member);
    }
    const bool urgent = routes_.made_is_urgent();
    for (Made made; routes_.take_made(made);) {
        if (urgent) {
            propose_own(made);
        } else {
            propose_deferred(encode_own(made), kMadeDelay);
        }
        routes_dirty_ = true;  // the window has room again
    }
    if (routes_dirty_) {
        routes_dirty_ = false;
        routes_.drive(*state_);
    }
    if (announced_ && outbox_.due()) drive_outbox();
    if (outbox_.has_work()) report_done();
}

// An entry that is handed over again because its OutboxDone was lost is recognised.
void ShardRunner::report_done() {
    for (auto& [target, numbers] : outbox_.take_done()) {
        const std::string command = encode_own(OutboxDone{target, std::move(numbers)});
        if (state_->outbox_done_may_wait(target)) {
            propose_deferred(command, kOutboxDoneDelay);
        } else {
            propose(command);
        }
    }
    for (auto& [cause, targets] : outbox_.take_returned()) {
        for (auto& [target, numbers] : targets)
            propose_own(OutboxReturn{target, std::move(numbers), cause});
    }
}

bool ShardRunner::has_work() const {
    return leading() && (!gate_.open() || !shared_.idle() || !feed_.idle() || outbox_.has_work() ||
                         announcer_.has_work(*state_) || read_retry_.active());
}

void ShardRunner::work() {
    propose_limits();
    if (queues_due_) follow_queues();
    if (!gate_.open()) open_gate();
    if (read_retry_.active()) retry_reads();
    report_qos0();
    schedule_flow();
    if (!held_) deal_with_others();
    if (announcer_.has_work(*state_)) announce_clients();
    if (shared_.idle() && feed_.idle()) return log_drops();
    const ClusterTime now = group_->time();
    if (announced_ && !held_) check_read(shared_.work(*state_, now));
    check_read(feed_.send(*state_, now, expired_));
    settle_expired();
    log_drops();
    schedule_flow();
    if (feed_.waits()) schedule_feed();
    schedule_batches();
}

// Deleting a queue cannot be undone, so the definitions count only under a lease.
void ShardRunner::follow_queues() {
    const auto again_later = [this] {
        if (queues_scheduled_ || worker_ == nullptr) return;
        const auto again = [this] {
            queues_scheduled_ = false;
            queues_changed();
        };
        queues_scheduled_ = worker_->call_later(kOutboxPause, again).ok();
    };
    const QueueDefinitions* const definitions = services_.context().queues;
    if (definitions != nullptr && !services_.mode().leases_valid()) return again_later();
    queues_due_ = false;
    const QueueDefinitions::Known known =
        definitions != nullptr ? definitions->get() : QueueDefinitions::Known();
    if (known.table == nullptr) return;
    const auto declare = [this](const DeclareQueue& command) { propose_own(command); };
    const bool other_queues = !queue_reconciler_.follows(known);
    const bool new_rules = queue_reconciler_.follow(known, *state_, declare, limits_.rules);
    if (queue_reconciler_.awaits_an_end()) again_later();
    presence_dirty_ = presence_dirty_ || other_queues;  // The room of workers depends on them.
    if (!new_rules || known.table->all().empty() || worker_ == nullptr) return;
    const auto retry = [this] {
        shared_.retry_denied();
        schedule_work();
    };
    if (!worker_->call_later(QueueReconciler::kRulesSettle, retry).ok()) retry();
}

std::optional<ClusterTime> ShardRunner::next_release() const {
    const std::optional<ClusterTime> due = delayed_.next(*state_);
    if (!due || !state_->outbox().takes_delayed()) return std::nullopt;
    return std::max(*due, release_at_);
}

void ShardRunner::release_delayed() {
    constexpr uint32_t kStepsASecond = 100;
    constexpr uint64_t kPauseMin_ms = 2;  // The last step may not be applied yet.
    const ClusterTime now = group_->time();
    if (next_release().value_or(now.next()) > now) return;
    QueueBudgets* const budgets = services_.budgets();
    const uint32_t rate =
        (budgets != nullptr ? budgets->limits() : QueueBudgetLimits()).delayed_rate;
    // Every replica does the work of a message, so each is charged for it.
    const auto replicas = static_cast<uint32_t>(group_->configuration().voters.size());
    const uint32_t step = rate / kStepsASecond / std::max(replicas, 1U);
    ReleaseDelayed command;
    check_read(delayed_.pick(*state_, now, std::max(step, 1U), command));
    const uint32_t messages = command.messages + static_cast<uint32_t>(command.keys.size());
    uint64_t pause_ms = kPauseMin_ms;
    if (budgets != nullptr && services_.clock() != nullptr) {
        pause_ms = std::max<uint64_t>(
            pause_ms, static_cast<uint64_t>(
                          budgets->pace_delayed(messages * replicas, services_.clock()->now()) /
                          std::chrono::milliseconds(1)));
    }
    release_at_ = ClusterTime(now.value() + pause_ms);
    if (messages > 0) propose_own(command);
}

void ShardRunner::count_expired_jobs(std::span<const LimitAction> drops) {
    const QueueDefinitions* const definitions = services_.context().queues;
    for (const LimitAction& each : drops) {
        constexpr auto kExpired = static_cast<std::size_t>(DropReason::Expired);
        if (each.reason != LabelInfo<DropReason>::values[kExpired]) continue;
        const auto group = shared_group_of(each.name);
        if (!group || definitions == nullptr) continue;
        const QueueTable::Shared table = definitions->get().table;
        const QueueRecord* const queue =
            table != nullptr ? table->find(group->substr(0, group->find('/'))) : nullptr;
        if (queue != nullptr && queue->group() == *group) expired_jobs_[queue->name] += each.count;
    }
}

void ShardRunner::forget_expired_jobs() {
    if (expired_jobs_.empty()) return;
    const QueueTable::Shared table = services_.context().queues->get().table;
    std::erase_if(expired_jobs_, [&table](const auto& each) {
        return table == nullptr || table->find(each.first) == nullptr;
    });
}

void ShardRunner::log_drops() {
    if (shared_.drops().unlogged.empty()) return;
    count_expired_jobs(shared_.drops().unlogged);
    for (const LimitAction& each : std::exchange(shared_.drops().unlogged, {}))
        supervisor_.note(*state_, each, group_->time());
    schedule_flow();
}

void ShardRunner::on_too_large(const Command& command) {
    if (is_from_outbox(command.body))
        shared_.drops().drop(DropReason::Refused, discarded(owner_name(shard_)));
}

void ShardRunner::announce_clients() {
    if (const auto command = announcer_.next(*state_))
        return propose_own(*command, ClientAnnouncer::kToken);
    if (announcer_.in_mid_search()) schedule_feed();  // for the turn that it brings
}

// Nothing tells when a loop or a link has caught up, so the worker needs a turn to look.
void ShardRunner::schedule_feed() {
    if (feed_scheduled_ || worker_ == nullptr) return;
    feed_scheduled_ =
        worker_->call_later(feed_.retry_after(), [this] { feed_scheduled_ = false; }).ok();
}

void ShardRunner::schedule_batches() {
    const std::optional<ClusterTime> due = feed_.next_batch();
    if (!due || batches_scheduled_ || worker_ == nullptr) return;
    const std::chrono::milliseconds wait(due->value() - std::min(*due, group_->time()).value());
    batches_scheduled_ = worker_->call_later(wait, [this] { batches_scheduled_ = false; }).ok();
}

void ShardRunner::settle_expired() {
    for (const SessionFeed::Expired& entry : expired_) {
        propose_own(Ack{entry.session, entry.epoch, {{entry.number, AckKind::Expired}}});
    }
    expired_.clear();
}

bool ShardRunner::order(std::span<const CommandBody> bodies, OrderDone done) {
    constexpr std::size_t kOrdersMax = 64;
    if (orders_.size() >= kOrdersMax) return false;
    orders_.push_back(std::move(done));
    for (const CommandBody& body : bodies)
        propose_own(body, &body == &bodies.back() ? kOrderToken : 0);
    return true;
}

// Another replica has a sound copy. Without one, the shard's queues are worth more than one record.
void ShardRunner::history_unreadable(std::string_view client_id) {
    if (group_->followers().empty()) return;
    damaged({ErrorCode::Corrupt,
             "a recorded message of " + std::string(client_id) + " is missing or damaged"});
}

void ShardRunner::want(const Want& want) {
    schedule_work();
    if (!leading()) return;
    if (kept_qos0_.holds(want.session)) send_kept(want);
    const uint16_t window_before = feed_.window(want.session);
    const std::optional<WorkerLoad> load_before = feed_.load(want.session, want.epoch);
    feed_.want(want);
    if (want.window != window_before || (want.load && want.load != load_before))
        tell_presence(want.session, false);
    const auto queue =
        supervisor_.watches(want.session) ? state_->queue_status(want.session) : std::nullopt;
    if (!queue || worker_ == nullptr) return;
    const uint64_t window = want.window != 0 ? want.window : queue->receive_maximum;
    if (queue->messages > 2 * window && want.credit >= window - window / 4 && want.room > 0)
        gate_.subscriber_waits(std::chrono::milliseconds(group_->time().value()), window);
}

void ShardRunner::publish_live(const mqtt::MessageView& message, const SharedBytes* owner) {
    schedule_work();
    if (!leading()) return;
    had_live_ = true;
    if (std::exchange(replay_deferred_, false)) end_deferral();
    if (mqtt::is_traced(message) && services_.tracing()) [[unlikely]]
        report_live(message);
    SharedBytes flat;                 // made for the first session that is away
    std::vector<SessionId> promoted;  // one command serves all sessions that queue it
    std::vector<SessionId> sleepers;  // of those
    Outbound& outbound = services_.outbound();
    const SharedBytes* payload = nullptr;  // made for the first session that is connected
    // Also to who has subscribed for more since the owner's table was made [MQTT-3.8.4-4].
    const auto take = [&](const MatchedSession& match) {
        // Its route is not made yet, and its replay will bring this value at the right QoS.
        if (message.retain && std::min(message.qos, match.qos) != mqtt::QoS::AtMostOnce &&
            will_replay(*state_, match.session, message.topic))
            return;
        if (!promoted.empty() && promoted.back() == match.session) return;  // a further copy
        // A live message would overtake one that is on its way into the queue.
        const bool sleeper = match.sleeper || promotions_.names(match.session);
        if (sleeper) sleepers.push_back(match.session);
        if (sleeper || match.promotes) return promoted.push_back(match.session);
        if (match.away || kept_qos0_.holds(match.session)) {
            if (flat.empty()) {
                std::string bytes;
                mqtt::encode_message(bytes, message);
                flat = SharedBytes(as_bytes(bytes));
            }
            keep_qos0(match.session, flat, match.retain_as_published && message.retain,
                      match.subscription_ids, message.message_expiry_s);
            return;
        }
        if (!services_.mode().reachable(match.connection.incarnation)) return;
        if (payload == nullptr && outbound.is_large(message.payload)) {
            PayloadPool& pool = outbound.payloads();
            payload = owner != nullptr ? &pool.share(message.payload, *owner)
                                       : &pool.share(message.payload);
        }
        DeliveryView delivery;
        delivery.payload = payload;
        delivery.connection = match.connection;
        delivery.session = match.session;
        delivery.term = term();
        delivery.epoch = match.epoch;
        delivery.retain = match.retain_as_published && message.retain;
        delivery.message = message;
        delivery.subscription_ids = match.subscription_ids;
        outbound.pass_live(delivery);
    };
    state_->match(message.topic, message.publisher, take, nullptr, services_.tenant_of(message));
    if (!promoted.empty() && !promote(message, promoted, std::move(sleepers)))
        report_unpromoted(message, promoted);
}

void ShardRunner::report_live(const mqtt::MessageView& message) {
    mqtt::Sighting sighting{.mark = mqtt::trace_mark(message), .reached = 1};
    const auto note = [&](const MatchedSession& match) {
        if (match.promotes || promotions_.names(match.session)) {
            sighting.destinations = 1;  // the Enqueue reports them
        } else if (const auto session = state_->session(match.session)) {
            const bool lost = !match.away && !kept_qos0_.holds(match.session) &&
                              !services_.mode().reachable(match.connection.incarnation);
            sighting.add(session->client_id, lost ? mqtt::Fate::Offline : mqtt::Fate::Queued);
        }
    };
    state_->match(message.topic, message.publisher, note, &sighting, services_.tenant_of(message));
    services_.report(sighting);
}

void ShardRunner::report_unpromoted(const mqtt::MessageView& message,
                                    std::span<const SessionId> sessions) {
    if (!mqtt::is_traced(message)) return;
    mqtt::Sighting sighting{.mark = mqtt::trace_mark(message), .reached = 1};
    for (const SessionId id : sessions) {
        if (const auto session = state_->session(id))
            sighting.add(session->client_id, mqtt::Fate::QueueFull);
    }
    services_.report(sighting);
}

bool ShardRunner::promote(const mqtt::MessageView& message, std::span<const SessionId> sessions,
                          std::vector<SessionId> sleepers) {
    const auto token =
        promotions_.take(mqtt::encoded_message_size(message) + sleepers.size() * sizeof(SessionId),
                         !promoted_memory_.full());
    if (!token) {
        counted_.offline_qos0 += sessions.size();
        for (const SessionId session : sessions) {
            const LimitAction drop{
                LimitAction::Kind::Dropped, QueueLimit::Promotion, session, {}, 1};
            supervisor_.note(*state_, drop, group_->time());
        }
        return false;
    }
    std::string flat;
    mqtt::encode_message(flat, message);
    Enqueue command;
    command.message = flat;
    command.promoted = true;
    command.tenant = services_.tenant_of(message);
    promotions_.name(sleepers);
    command.sleepers = std::move(sleepers);
    propose_own(command, *token);
    return true;
}

void ShardRunner::publish_group(const GroupPublish& publish) {
    schedule_work();
    if (!leading()) return;
    shared_.publish(publish, *state_);
    if (!shared_.take_wall_warning()) [[likely]]
        return;
    log_.warn({"queue_lacks_grant",
               "a declared queue does not store a tenant's messages that its worker may read; "
               "choose with `quoratectl queue set NAME --cross-tenant` or --no-cross-tenant"},
              {{"group", publish.group.group}});
}

void ShardRunner::shared_ack(const SharedAck& ack) {
    schedule_work();
    if (leading()) shared_.ack(ack);
}

bool ShardRunner::settle_groups() {
    return announced_ && !held_ && shared_.settle_in_memory(*state_) && !has_work() &&
           !has_refused() && (flow_scheduled_ || !supervisor_.active());
}

void ShardRunner::presence(const SharedPresence& presence) {
    schedule_work();
    if (leading()) shared_.presence(presence, *state_);
}

void ShardRunner::tell_members() {
    std::vector<SessionId>& urgent = actions_.presence;
    std::vector<SessionId>& members = actions_.member_room;
    for (const RouteMade& made : actions_.made) {
        if (made.member.value() != 0) urgent.push_back(made.member);
    }
    for (const SessionId session : actions_.home_picks)
        home_reports_.picked(session, group_->time().value());
    members.insert(members.end(), urgent.begin(), urgent.end());
    std::ranges::sort(urgent);
    std::ranges::sort(members);
    members.erase(std::unique(members.begin(), members.end()), members.end());
    for (const SessionId session : members)
        tell_presence(session, std::ranges::binary_search(urgent, session));
}

std::optional<uint32_t> ShardRunner::room_for_jobs(const QueueStatus& queue,
                                                   std::string_view filter) const {
    const JobSettings* const settings = queue_reconciler_.jobs_of(*shared_group_of(filter));
    const auto load = settings != nullptr ? feed_.load(queue.session, queue.epoch) : std::nullopt;
    if (!load || !queue.connection || !limits_.has(ShardRules::KeptMessages)) return std::nullopt;
    const uint16_t reduced = feed_.window(queue.session);
    const uint32_t window = reduced != 0 ? reduced : queue.receive_maximum;
    const uint32_t prefetch = load->prefetch(settings->prefetch, static_cast<uint16_t>(window));
    return std::min(prefetch - std::min(prefetch, state_->shared_messages(queue.session, filter)),
                    window - std::min(window, queue.shared));
}

void ShardRunner::tell_presence(SessionId id, bool urgent) {
    const auto queue = state_->queue_status(id);
    const std::vector<std::string_view> filters = state_->shared_filters(id);
    if (!queue || filters.empty()) {
        home_reports_.forget(id);
        return rooms_.forget(id);
    }
    const uint64_t allowed = rooms_.allowed(*queue, feed_.window(id), group_->time());
    const auto room = static_cast<uint32_t>(allowed > queue->shared ? allowed - queue->shared : 0);
    std::optional<std::optional<uint32_t>> home_room;  // asked for once
    for (const std::string_view filter : filters) {
        const std::string_view group = *shared_group_of(filter);
        // A group keeps its backlog for a suspended member, as for an absent one.
        const bool connected =
            queue->connection && !queue->evicted && !state_->is_suspended(id, filter);
        SharedPresence presence{shard_of_group(group, services_.layout()),
                                std::string(group),
                                Destination::to_session(shard_, id),
                                connected,
                                room,
                                term()};
        if (const auto jobs = room_for_jobs(*queue, filter)) presence.room = jobs;
        const uint32_t whole_room = *presence.room;
        if (!connected) presence.stranded = state_->shared_messages(id, filter);
        const ShardState::GroupQueue here = state_->group_queue(group);
        // At once, since its picks have just arrived and count only in the new room.
        if (here.role != GroupRole::Whole) shared_.presence(presence, *state_);
        if (here.role == GroupRole::Home) continue;
        if (here.role == GroupRole::Part) {
            const HomeReports::Sample sample{connected, allowed, queue->acknowledged, urgent};
            if (!home_room) home_room = home_reports_.report(id, sample, group_->time().value());
            if (!*home_room) continue;
            if (here.messages > 0) presence.room = **home_room;
            if (whole_room != room) presence.room = std::min(*presence.room, whole_room);
            if (presence.room < whole_room) home_reports_.repeat(id);
        }
        services_.outbound()
            .leader(group_of(presence.shard))
            .presence.push_back(std::move(presence));
    }
}

bool ShardRunner::may_refuse(const Command& command) const {
    if (!state_->may_refuse(command)) return false;
    if (!std::holds_alternative<Forward>(command.body) || services_.budgets() == nullptr)
        return true;
    return !forwards_.admits(services_.budgets()->used(QueueBudget::Disk));
}

bool ShardRunner::defers(std::string_view command) {
    // While even the largest holder has room, wills and rules' outputs need not be looked into.
    const auto may_lack_delayed_room = [&] {
        const QueueBudgets* const budgets = services_.budgets();
        return budgets != nullptr &&
               !budgets->takes_delayed(command.size(), UINT64_MAX, UINT64_MAX);
    };
    if (is_attach(command) && loaded()) {
        if ((state_->outbox().full_of_wills() || may_lack_delayed_room()) &&
            refuse_for_now(command))
            return true;
        const auto adopting = claims_.claim(command, *state_);
        if (adopting) propose_now(*adopting);
        return adopting.has_value();
    }
    if ((holds_.any() || is_delay(command) || is_keep_dead_letter(command) ||
         (is_forward(command) && may_lack_delayed_room())) &&
        loaded() && refuse_for_now(command))
        return true;
    if (defer_ack(command)) return true;
    if (gate_.open()) return defer_replay(command) || defer_forward(command);
    return passes_gate(command) && !gate_.admit(command);
}

bool ShardRunner::lacks_room(std::string_view encoded, const Command& command) {
    const QueueBudgets* const budgets = services_.budgets();
    if (const auto holder = budgets != nullptr ? state_->adds_delayed(command) : std::nullopt) {
        // Anonymous clients have no account in common, so only the whole pool limits them.
        const DelayedMessages::Holders& holders = state_->delayed().holders();
        const auto own = *holder != DelayedHolder() ? holders.find(*holder) : holders.end();
        const DelayedMessages::Use use =
            own != holders.end() ? own->second : DelayedMessages::Use();
        const uint64_t shards = services_.layout().shards;
        if (!budgets->takes_delayed(encoded.size(), use.messages * shards, use.bytes * shards))
            return true;
    }
    if (const auto* letter = std::get_if<KeepDeadLetter>(&command.body)) {
        if (!leading() || !state_->is_new(command.header)) return false;
        // A rule's notice of a dead letter is an output like any other.
        return (!letter->notice.empty() &&
                holds_.holds_rule(*state_, letter->session, {&letter->notice, 1})) ||
               letters_.refuses(*state_, *letter, group_->time());
    }
    const auto refusal = holds_.refusal(*state_, command);
    if (refusal && refusal->reason) {
        const QueueLimit limit = refusal->reason == RefusalReason::DeadLettersFull
                                     ? QueueLimit::DeadLetters
                                     : QueueLimit::HeldTopic;
        shared_.drops().refuse(*refusal->reason,
                               {.limit = limit, .session = {}, .name = refusal->topics});
    }
    return refusal || state_->lacks_room_for_will(command);
}

bool ShardRunner::refuse_for_now(std::string_view command) {
    const auto decoded = decode_command(command);
    if (!decoded.ok() || !lacks_room(command, *decoded)) return false;
    std::string refusal;
    encode_command(refusal, decoded->header, Void{true});
    // It must not overtake the commands of its lane that wait at the gate.
    if (gate_.open() || !passes_gate(command) || gate_.admit(refusal)) propose_now(refusal);
    return true;
}

// A new message for the session commits the Ack ahead of it. So only what is queued already can
// wait for the window, or a shared group for the room that the Ack frees.
bool ShardRunner::defer_ack(std::string_view command) {
    const auto ack = leading() ? deferrable_ack(command) : std::nullopt;
    const auto queue = ack ? state_->queue_status(ack->session) : std::nullopt;
    if (!ack || !queue || queue->is_long || queue->messages > queue->receive_maximum / 2U ||
        queue->shared > (SharedPresence::kFirstRoom + queue->acknowledged) / 2) {
        return false;
    }
    propose_deferred(command, ack->max_delay);
    return true;
}

// The session's live messages wait for it, so any message ends the deferral. A loop has a limited
// number of replays under way, so only a worker that has nothing else to commit lets one wait.
bool ShardRunner::defer_replay(std::string_view command) {
    if (!is_replay(command) || !serving() || !policy().lanes_resend || worker_ == nullptr)
        return false;
    const uint64_t own_made = group_->in_flight_bytes() > 0 ? 1 : 0;
    if (std::exchange(had_live_, false) || replay_deferred_ ||
        worker_->runner().counters().proposals_pending > own_made) {
        return false;
    }
    const auto decoded = decode_command(command);
    const auto* replay = decoded.ok() ? std::get_if<Replay>(&decoded->body) : nullptr;
    if (replay == nullptr || !replay->messages.empty() || replay->next ||
        !state_->is_only_replay(replay->session)) {
        return false;
    }
    replay_deferred_ = true;
    propose_deferred(command, kLastReplayDelay);
    return true;
}

bool ShardRunner::defer_forward(std::string_view command) {
    if (!is_forward(command) || !serving()) return false;
    const auto decoded = decode_command(command);
    const auto* forward = decoded.ok() ? std::get_if<Forward>(&decoded->body) : nullptr;
    if (forward == nullptr) return false;
    const auto queue = state_->queue_status(forward->session);
    const bool batched = queue && feed_.batches(*queue, group_->time());
    const auto output = batched && !forward->outputs.empty()
                            ? mqtt::decode_message(forward->outputs[0])
                            : std::nullopt;
    outbox_.set_unhurried(output ? std::optional(output->publisher) : std::nullopt);
    if (!batched) return false;
    propose_deferred(command, ConnectorBatcher::kPeriod);
    return true;
}

void ShardRunner::open_gate() {
    const std::chrono::milliseconds now(group_->time().value());
    while (const auto command = gate_.next(now))
        propose_now(*command);
    if (gate_.empty() || gate_scheduled_) return;
    gate_scheduled_ =
        worker_->call_later(PublishGate::kPeriod, [this] { gate_scheduled_ = false; }).ok();
}

void ShardRunner::schedule_flow() {
    if (flow_scheduled_ || worker_ == nullptr ||
        !(supervisor_.active() || holds_.active() || letters_.active() || shared_.waits() ||
          rooms_.waits() || home_reports_.waits()))
        return;
    flow_scheduled_ = worker_->call_later(QueueSupervisor::kTick, [this] { tick_flow(); }).ok();
}

void ShardRunner::tick_flow() {
    flow_scheduled_ = false;
    if (!serving()) return;
    schedule_work();
    const ClusterTime now = group_->time();
    supervisor_.tick(*state_, now);
    if (holds_.active()) {
        holds_.tick(*state_, now,
                    [this](std::string_view group) { return shared_.drops_oldest(group); });
        free_readers();
        schedule();  // A hold that has lapsed may free delayed messages.
    }
    letters_.tick(*state_, now);
    shared_.retry();
    for (const SessionId member : rooms_.stalled(now))
        tell_presence(member);
    for (const SessionId member : home_reports_.take_withheld())
        tell_presence(member);
}

std::optional<CommandBody> ShardRunner::migration() const {
    if (state_->limits().has(kFloorShardRules)) return std::nullopt;
    return SetLimits{wanted_limits()};
}

ShardLimits ShardRunner::wanted_limits() const {
    ShardLimits wanted = options_;
    const bool newest = services_.mode().has(Feature::KeptMessages);
    wanted.rules = std::max(newest ? kShardRules : kFloorShardRules, state_->limits().rules);
    wanted.online_events = wanted.online_events && wanted.client_events;
    return wanted;
}

void ShardRunner::propose_limits() {
    const ShardLimits wanted = wanted_limits();
    if (wanted == limits_) return;
    // The settings of dead letters depend on the rules.
    queues_due_ = queues_due_ || wanted.rules != limits_.rules;
    limits_ = wanted;
    propose_own(SetLimits{wanted});
}

// While a shard is down, its disks may return to an earlier state.
void ShardRunner::begin_timeline() {
    if (options_.timeline == 0) return;
    const Term last = state_->clock().term;
    const bool was_down =
        last < first_term_ || term().value() >= last.value() + raft::kTermsSkippedMin;
    if (policy().announces && last != Term() && was_down) {
        propose_own(BeginTimeline{options_.timeline + term().value(), term()});
    } else if (group_->configuration().voters.size() == 1) {
        propose_own(BeginTimeline{options_.timeline});
    }
}

std::optional<raft::VoterClock> ShardRunner::voter_clock(ClusterTime now) const {
    // Just after a start, the shard may know of the feature level before `meta` does.
    const bool understood = services_.mode().has(Feature::KeptMessages) ||
                            (state_ != nullptr && state_->limits().has(ShardRules::KeptMessages));
    if (worker_ == nullptr || !understood) return std::nullopt;
    const MessageClock stored = state_ != nullptr ? state_->clock() : MessageClock();
    return raft::VoterClock{first_term_, stored.term, now.value() + stored.downtime_ms,
                            wall_ms_of(worker_->clock())};
}

void ShardRunner::set_clock() {
    if (worker_ == nullptr) return;
    const uint64_t wall_ms = wall_ms_of(worker_->clock());
    const auto voters = [this] {
        return DowntimeMeter::Voters{group_->configuration().voters.size(), group_->voter_clocks()};
    };
    const auto update =
        downtime_.update(state_->clock(), {term(), group_->time(), wall_ms}, first_term_, voters);
    if (!update) return;
    if (update->ignored_gap && (state_->next_deadline() || state_->next_delayed())) {
        log_.warn({"downtime_ignored",
                   "downtime is not counted for message expiry: the clock went back, or forward by "
                   "more than 30 days"},
                  {{"shard", shard_.value()},
                   {"seconds", std::to_string(update->ignored_gap->count() / 1000)}});
    }
    state_->expect_downtime(update->clock.downtime_ms);
    propose_own(SetClock{update->clock});
}

void ShardRunner::report_usage(const QueueUsage& now) {
    if (state_)
        set_purged(state_->counters().dropped[DropReason::Purged] + state_->history_messages_cut());
    if (state_) set_trimmed_bytes(state_->history_bytes_deleted());
    set_stored_bytes(now.disk + now.retained);
    if (services_.budgets() == nullptr || now == usage_) return;
    services_.budgets()->change(std::exchange(usage_, now), now);
}

void ShardRunner::stamp_time() {
    constexpr uint64_t kUnstampedMax_ms = 3'600'000;
    if (worker_ == nullptr) return;
    const uint64_t due_since_ms = into_period_ms(worker_->clock(), kUnstampedMax_ms);
    if (group_->time().value() > state_->now().value() + due_since_ms) propose_own(Tick{});
}

uint32_t ShardRunner::replay_room(SessionId session) const {
    return leading() ? state_->replay_room(session) : 0;
}

Result<bool> ShardRunner::retained(const RetainedQuery& query, uint32_t room, RetainedPage& page) {
    if (!leading()) return true;
    uint64_t bytes = 0;
    for (const SharedBytes& flat : page.messages)
        bytes += flat.size();
    const auto take = [&](const RetainedView& view) {
        if (limits_.client_events && poses_as_event(view.message)) return true;
        std::string flat;
        mqtt::encode_message(flat, view.message);
        bytes += flat.size();
        page.messages.emplace_back(as_bytes(flat));
        return page.messages.size() < room && bytes < kRetainedPageBytes;
    };
    const auto next =
        state_->retained_scan(query.filter, query.at.after, kRetainedSteps, group_->time(), take);
    if (!next.ok()) {
        check_read(next.error());
        return next.error();
    }
    if (!next->has_value()) return true;
    page.next = RetainedCursor{shard_, **next};
    return false;
}

bool ShardRunner::has_retained(std::string_view topic) const {
    return state_->retained_from(topic, group_->time()).first == topic;
}

void ShardRunner::route_answered(uint32_t token, bool stored) {
    schedule_work();
    std::vector<GroupAnswer> ready;
    if (leading()) routes_.answered(token, stored, ready);
    for (GroupAnswer& answer : ready)
        services_.route_answer(std::move(answer));
}

bool ShardRunner::route_pending(std::string_view filter) const {
    const RouteSerial awaited = state_->awaited_route(filter);
    return awaited != RouteSerial() && !routes_.stored({std::string(filter), SessionId()}, awaited);
}

void ShardRunner::group_answered(uint32_t token, const Answer& answer) {
    schedule_work();
    if (leading()) shared_.on_command(token, answer, *state_);
}

void ShardRunner::repeat_let_gos() {
    repeat_scheduled_ = false;
    if (leading()) let_gos_.repeat(*state_);
    schedule_repeat();
}

void ShardRunner::schedule_repeat() {
    if (let_gos_.empty() || repeat_scheduled_ || worker_ == nullptr) return;
    repeat_scheduled_ =
        worker_->call_later(LetGoDriver::kRepeat, [this] { repeat_let_gos(); }).ok();
}

void ShardRunner::owe_node_downs() {
    for (const Incarnation incarnation : state_->attached_incarnations()) {
        if (services_.mode().ended(incarnation)) propose_own(NodeDown{incarnation});
    }
}

void ShardRunner::schedule() {
    schedule_repeat();
    auto deadline = state_->next_deadline();
    if (const auto release = next_release())
        deadline = std::min(*release, deadline.value_or(*release));
    if (deadline == timer_at_ || worker_ == nullptr) return;
    if (timer_at_) worker_->cancel(timer_);
    timer_at_.reset();
    if (!deadline) return;
    const uint64_t now = group_->time().value();
    // What time it is only entries tell after a restart: in between some come for that alone.
    const uint64_t period_ms = now < stamp_often_until_.value() ? kStampOften_ms : kStampEvery_ms;
    const uint64_t stamp_in_ms = period_ms - into_period_ms(worker_->clock(), period_ms);
    const uint64_t wait_ms =
        deadline->value() > now ? std::min(deadline->value() - now, stamp_in_ms) : 0;
    const auto timer = worker_->call_later(std::chrono::milliseconds(wait_ms) + kTimerSlack,
                                           [this] { on_timer(); });
    if (!timer.ok()) {
        log_.error(
            {"shard_timer_failed", "cannot schedule the expiry timer of a shard: too many timers"},
            {{"shard", shard_.value()}});
        return;
    }
    timer_ = *timer;
    timer_at_ = deadline;
}

void ShardRunner::on_timer() {
    timer_at_.reset();
    if (!leading()) return;
    let_gos_.repeat(*state_);
    release_delayed();
    propose_own(Tick{});
}

void ShardRunner::drive_outbox() {
    check_read(outbox_.drive(*state_, group_->time()));
    if (!outbox_.paused() || resume_scheduled_ || worker_ == nullptr) return;
    const auto resume = [this] {
        resume_scheduled_ = false;
        outbox_.resume();
        schedule_work();
    };
    resume_scheduled_ = worker_->call_later(kOutboxPause, resume).ok();
    if (!resume_scheduled_) outbox_.resume();
}

void ShardRunner::hand_over_answered(uint32_t token) {
    schedule_work();
    outbox_.session_answered(token);
}

void ShardRunner::hand_over_done(const HandOverDone& done) {
    schedule_work();
    if (!leading()) return;
    outbox_.end(done.target, done.number, Ending::moved());
    if (done.hold_ms == 0 || done.target.kind != OutboxTargetKind::Topic) return;
    // The outbox is shared by all clients of the shard and is never held; the publisher is (G11).
    const ClusterTime now = group_->time();
    const Status read = state_->outbox_window(
        done.target, OutboxNumber(done.number.value() - 1), 1, now,
        [&](const OutboxEntryView& entry) {
            if (entry.source.number != done.number) return;
            if (!entry.delayed)
                return supervisor_.pace_publisher(entry.message.publisher, done.hold_ms, now);
            const ClusterTime until(now.value() + done.hold_ms);
            // Older rules cannot release one account's messages without those of the others.
            if (state_->limits().has(ShardRules::KeptMessages))
                return delayed_.pace(Account::number_of(entry.message), until);
            release_at_ = std::max(release_at_, until);
        });
    check_read(read);  // not tried again: the next message of the publisher brings another hold
}

}  // namespace quorate::cluster
