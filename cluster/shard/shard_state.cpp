// Long, because applying a command, answering it again and loading what it left belong together.
#include "cluster/shard/shard_state.h"

#include <algorithm>
#include <utility>

#include "cluster/mutants.h"
#include "cluster/shard/shard_impl.h"
#include "cluster/topics/route_records.h"
#include "cluster/topics/state_key.h"
#include "proto/base/assert.h"
#include "proto/base/hash.h"
#include "storage/keys.h"
#include "storage/state_store.h"

namespace quorate::cluster {

namespace {
constexpr uint8_t kVersion = 1;
}  // namespace

void Actions::clear() {
    answers.clear();
    let_go.clear();
    routes_repeated = false;
    crowded.clear();
    rule_holds.clear();
    letters_over_budget.clear();
    new_messages.clear();
    ended.clear();
    went_offline.clear();
    presence.clear();
    made.clear();
    live.clear();
    messages.clear();
    group_messages.clear();
    limited.clear();
    long_queues.clear();
    sightings.clear();
    member_room.clear();
    home_picks.clear();
    outbox_targets.clear();
    changed_filters.clear();
    acknowledged = 0;
    routes_wanted = outbox_ready = work_left = retained_changed = false;
}

ShardOptions with_initial_limits(ShardOptions options) {
    static_cast<ShardLimits&>(options) = kInitialLimits;
    return options;
}

ShardState::Impl::Impl(const Identity& identity, const ShardOptions& options)
    : identity_(identity),
      options_(options),
      bodies_(options.tail_cache_bytes / 2),
      sessions_(options.users, usage_),
      outbox_(identity.shard,
              {options.outbox_entries_max, options.outbox_bytes_max, options.outbox_window},
              &usage_),
      retained_({options.retained_max, options.retained_bytes_max}, options.users, &usage_),
      tail_(options.tail_cache_bytes / 2) {
    ASSERT(identity.layout.shards > 0, "a layout without shards");
    sessions_.set_first_number(MessageNumber(options.first_number));
    obey(options);
    if (options.users != nullptr) options.users->shards_changed(1);
}

ShardState::Impl::~Impl() {
    if (options_.users != nullptr) options_.users->shards_changed(-1);
}

// Applying.

Status ShardState::Impl::apply(ClusterTime now, std::string_view command,
                               storage::StateBatch& batch, Actions& actions) {
    const Result<Command> decoded = decode_command(command);
    if (!decoded.ok()) return decoded.error();
    if (now > now_) now_ = now;
    batch_ = &batch;
    actions_ = &actions;
    header_ = &decoded->header;
    if (!refuse_unless_applicable(decoded->header, decoded->body)) {
        const uint64_t dropped = counters_.dropped.total();
        std::visit([this](const auto& body) { on(body); }, decoded->body);
        const bool refused =
            !actions.answers.empty() && actions.answers.back().code != AnswerCode::Applied;
        if (refused && counters_.dropped.total() == dropped) drop_if_refused(decoded->body);
    }
    batch_ = nullptr;
    actions_ = nullptr;
    header_ = nullptr;
    return {};
}

// An outbox ends its entry at any answer, so every refusal of one is a drop.
void ShardState::Impl::drop_if_refused(const CommandBody& body) {
    if (is_from_outbox(body)) drop(DropReason::Refused, discarded(owner_name(identity_.shard)));
}

bool ShardState::Impl::refuse_unless_applicable(const CommandHeader& header,
                                                const CommandBody& body) {
    switch (producers_.check(header)) {
        case LaneVerdict::Apply:
            return false;
        case LaneVerdict::Duplicate:
            ++counters_.commands_duplicate;
            duplicate(body);
            return true;
        case LaneVerdict::Gap:
            ++counters_.commands_gap;
            answer(AnswerCode::Gap);
            actions_->answers.back().expected = producers_.expected(header.lane);
            return true;
        case LaneVerdict::Fenced:
            ++counters_.commands_stale;
            answer(AnswerCode::Fenced);
            return true;
        case LaneVerdict::StaleSource:
            ++counters_.commands_stale;
            answer(AnswerCode::StaleSource);
            return true;
    }
    return true;
}

void ShardState::Impl::answer(AnswerCode code, CommandResult result) {
    if (code == AnswerCode::LimitExceeded) producers_.note_refused(*header_);
    Answer& answer = actions_->answers.emplace_back();
    answer.lane = header_->lane;
    answer.number = header_->number;
    answer.token = header_->token;
    answer.code = code;
    answer.result = std::move(result);
}

void ShardState::Impl::answer_attach(const WaitingAttach& asked, AnswerCode code,
                                     const AttachResult& result) {
    Answer& answer = actions_->answers.emplace_back();
    answer.lane = {asked.lane_incarnation, asked.lane_producer,
                   static_cast<LaneClass>(asked.lane_class)};
    answer.number = asked.number;
    answer.token = asked.token;
    answer.code = code;
    answer.result = result;
}

Session* ShardState::Impl::attached_session(SessionId id, Epoch epoch) {
    Session* session = sessions_.find(id);
    const bool current =
        session != nullptr && session->durable && session->attached() && session->epoch == epoch;
    if (current) return session;
    answer(AnswerCode::StaleEpoch);
    return nullptr;
}

// Results are read again from state where a client sees them, and no refusal is answered with
// success. Where the first answer cannot be known any more, the one that does no harm is given: a
// PUBREL was found, an UNSUBSCRIBE worked.
void ShardState::Impl::duplicate(const CommandBody& body) {
    if (const auto* attach = std::get_if<Attach>(&body)) return duplicate_attach(*attach);
    if (const auto* subscribe = std::get_if<Subscribe>(&body)) {
        return duplicate_subscribe(*subscribe);
    }
    if (const auto* topic = std::get_if<RegisterTopic>(&body)) return duplicate_register(*topic);
    if (const auto* will = std::get_if<SetWill>(&body)) {
        if (gateway_session(will->session, will->epoch) != nullptr) answer(AnswerCode::Duplicate);
        return;
    }
    if (const auto* keep = std::get_if<KeepDeadLetter>(&body)) return duplicate_keep(*keep);
    if (const auto* forward = std::get_if<Forward>(&body)) return duplicate_forward(*forward);
    if (const auto* sent = std::get_if<SendToDevice>(&body)) return duplicate_to_device(*sent);
    if (const auto* delay = std::get_if<Delay>(&body)) return duplicate_delay(*delay);
    if (const auto* suspend = std::get_if<Suspend>(&body)) return duplicate_suspend(*suspend);
    // A refusal in the place of what was applied meanwhile: what that was, and so what it is
    // answered, only the command itself can say, when it is sent again.
    if (const auto* empty = std::get_if<Void>(&body); empty != nullptr && empty->refused) return;
    const bool owed = std::holds_alternative<Enqueue>(body) ||
                      std::holds_alternative<EnqueueGroup>(body) ||
                      std::holds_alternative<Retain>(body) || std::holds_alternative<Requeue>(body);
    if (owed && producers_.was_refused(*header_)) {
        answer(AnswerCode::LimitExceeded);
        return;
    }
    CommandResult result;
    if (const auto* unsubscribe = std::get_if<Unsubscribe>(&body)) {
        UnsubscribeResult again;
        again.codes.assign(unsubscribe->filters.size(), mqtt::ReasonCode::Success);
        result = std::move(again);
    } else if (const auto* ack = std::get_if<Ack>(&body)) {
        // Perhaps it was refused for its epoch the first time.
        const Session* session = attached_session(ack->session, ack->epoch);
        if (session == nullptr) return;
        AckResult again;
        again.first_unacked = session->durable->queue.first_unacked();
        again.next = session->durable->queue.next();
        result = again;
    } else if (const auto* put = std::get_if<OutboxPut>(&body)) {
        // Its PUBREL comes after its answer: until then the identifier says that it was taken.
        const Session* session = attached_session(put->session, put->epoch);
        if (session == nullptr) return;
        OutboxPutResult again;
        again.already_received =
            std::ranges::binary_search(session->durable->received, put->packet_id.value());
        if (!again.already_received) again.code = mqtt::ReasonCode::QuotaExceeded;
        result = again;
    } else if (std::holds_alternative<Release>(body)) {
        result = ReleaseResult{true};
    } else if (std::holds_alternative<Enqueue>(body)) {
        result = EnqueueResult{};
    } else if (std::holds_alternative<EnqueueGroup>(body)) {
        EnqueueGroupResult again;
        again.repeat = true;
        result = again;
    } else if (const auto* replay = std::get_if<Replay>(&body)) {
        result = duplicate_replay(*replay);
    } else if (std::holds_alternative<Retain>(body)) {
        result = RetainResult{};
    } else if (const auto* route = std::get_if<Route>(&body)) {
        RouteResult again;
        const auto group = shared_group_of(route->filter);
        if (group && !route->remove) {
            again.wait_for =
                subscriptions_.route({std::string(route->filter), SessionId()}).wait_for();
        }
        result = again;
    }
    answer(AnswerCode::Duplicate, std::move(result));
}

ReplayResult ShardState::Impl::duplicate_replay(const Replay& body) const {
    ReplayResult again;
    const Session* session = sessions_.find(body.session);
    if (session == nullptr || !session->durable) return again;
    if (options_.has(ShardRules::StoredGroups) && !body.messages.empty())
        again.output.last_queued = MessageNumber(session->durable->queue.next().value() - 1);
    const auto left = session->durable->replays.find(body.filter);
    const bool same = left != session->durable->replays.end() && left->second.id == body.id;
    if (same) again.left = left->second;
    // The position does not tell whether such a page was taken.
    const auto came = [&left](ShardId shard) { return left->second.came_ahead(shard); };
    again.full = same && !std::ranges::all_of(body.ahead, came);
    if (!same) again.then = owed_after(*session, body.filter);
    return again;
}

void ShardState::Impl::duplicate_attach(const Attach& body) {
    Session* session = sessions_.find(body.client_id);
    AttachResult result;
    result.connection = body.connection;
    result.code = mqtt::ReasonCode::SessionTakenOver;
    if (session != nullptr && session->waiting && session->waiting->connection == body.connection &&
        session->waiting->token == header_->token) {
        // It still waits: its answer comes, now if nobody wants it any more.
        if (body.given_up) drop_waiting(*session, mqtt::ReasonCode::ServerUnavailable);
        return;
    }
    if (session != nullptr && session->of_tenant != body.of_tenant) {
        result.code = mqtt::ReasonCode::NotAuthorized;
    } else if (session != nullptr && session->identity != body.identity) {
        result.code = mqtt::ReasonCode::NotAuthorized;
        result.foreign = session->id;
    } else if (session != nullptr && session->attached() &&
               session->attachment->connection == body.connection &&
               session->attachment->token == header_->token) {
        result.code = mqtt::ReasonCode::Success;
        result.session_present = session->attachment->session_present;
        result.replaced_will = session->attachment->replaced_will;
        describe(*session, result);
        if (body.gateway) describe_gateway(*session, result);
        release_association(*session);
    } else if (body.gateway && body.gateway->wake && !may_wake(session)) {
        result.code = kNotSleeping;
    }
    answer(AnswerCode::Duplicate, result);
}

void ShardState::Impl::describe(const Session& session, AttachResult& result) const {
    result.session = session.id;
    result.epoch = session.epoch;
    result.durable = session.durable != nullptr;
    if (!session.durable) return;
    const DurableState& durable = *session.durable;
    result.first_unacked = durable.queue.first_unacked();
    result.next = durable.queue.next();
    result.mark = durable.queue.mark();
    result.dropped = durable.flow.reported;
    describe_suspensions(session, result);
    if (const SessionGrant& grant = grants_.of(session.id); !grant.stored.empty()) {
        // style-exempt(shared_ptr): see AttachResult::grant
        result.grant = std::make_shared<const SessionGrant>(grant);
    }
    for (const auto& [filter, subscription] : durable.subscriptions)
        result.needs_grant = result.needs_grant || subscription.needs_grant;
    if (const Timelines& list = timelines_.of(session.id); !list.empty()) {
        // style-exempt(shared_ptr): see AttachResult::timelines
        result.timelines = std::make_shared<const Timelines>(list);
    }
    std::size_t bytes = 0;
    for (const auto& [filter, subscription] : durable.subscriptions) {
        bytes += filter.size();
        if (bytes > kHeldBytesMax) break;
        result.subscriptions.push_back({filter, subscription.qos});
    }
    bytes = 0;
    for (auto owed = owed_after(session, {}); owed; owed = owed_after(session, owed->filter)) {
        bytes += owed->filter.size() + owed->from.after.size();
        if (bytes > kHeldBytesMax) break;
        result.replays.push_back(*owed);
    }
}

// What this connection has asked for itself is told by SubscribeResult.
std::optional<OwedReplay> ShardState::Impl::owed_after(const Session& session,
                                                       std::string_view filter) {
    const auto& replays = session.durable->replays;
    for (auto at = replays.upper_bound(filter); at != replays.end(); ++at) {
        if (at->second.id.epoch != session.epoch) return OwedReplay{at->first, at->second};
    }
    return std::nullopt;
}

void ShardState::Impl::duplicate_subscribe(const Subscribe& body) {
    Session* session = attached_session(body.session, body.epoch);
    if (session == nullptr) return;
    if (body.grant && body.requests.empty())
        return answer(AnswerCode::Duplicate, memberships_of(*session));
    SubscribeResult result;
    for (const SubscriptionRequest& request : body.requests) {
        RequestedSubscription again;
        const auto found = session->durable->subscriptions.find(request.filter);
        if (found == session->durable->subscriptions.end()) {
            again.code = mqtt::ReasonCode::UnspecifiedError;
        } else {
            again.code = static_cast<mqtt::ReasonCode>(found->second.qos);
            again.shared = found->second.share != 0;
            if (again.shared) again.member = session->id;
            again.wait_for =
                subscriptions_.route({std::string(request.filter), again.member}).wait_for();
            const auto owed = session->durable->replays.find(request.filter);
            const ReplayId asked{body.epoch, header_->number};
            if (owed != session->durable->replays.end() && owed->second.id == asked) {
                again.replay = asked;
            }
        }
        result.filters.push_back(again);
    }
    answer(AnswerCode::Duplicate, std::move(result));
}

void ShardState::Impl::on(const Void& body) {
    answer(body.refused ? AnswerCode::LimitExceeded : AnswerCode::Applied);
}

void ShardState::Impl::on(const SetLimits& body) {
    // Old logs hold those of leaders that had not yet heard of the feature level.
    if (body.limits.rules < options_.rules) return answer(AnswerCode::StaleEpoch);
    const bool begins =
        body.limits.has(ShardRules::FlowControl) && !options_.has(ShardRules::FlowControl);
    if (begins) sessions_.for_each([this](const Session& each) { count_offline(each, false); });
    const bool selectors_begin =
        body.limits.has(ShardRules::RouteSelectors) && !options_.has(ShardRules::RouteSelectors);
    const bool settings_begin =
        body.limits.has(ShardRules::Isolation) && !options_.has(ShardRules::Isolation);
    if (body.limits.has(ShardRules::KeptMessages) && !options_.has(ShardRules::KeptMessages))
        begin_keeping_queues();
    obey(body.limits);
    if (settings_begin)
        sessions_.for_each([this](const Session& each) {
            if (each.durable && !settings_of(each).empty()) renew_memberships(each);
        });
    if (selectors_begin && !mutated(RuleMutant::SelectorsNotAdded)) add_selectors();
    if (begins) flow_control_since_ = now_;
    if (begins) sessions_.for_each([this](const Session& each) { count_offline(each, true); });
    batch_->put_with(StateKey(Family::Limits).view(), [this, &body](RecordWriter& out) {
        out.u8(kVersion);
        body.limits.write(out);
        if (body.limits.has(ShardRules::FlowControl)) out.id(flow_control_since_);
    });
    answer(AnswerCode::Applied);
}

void ShardState::Impl::on(const SetClock& body) {
    if (body.clock.downtime_ms < clock_.downtime_ms) return answer(AnswerCode::StaleEpoch);
    const bool was_down = body.clock.downtime_ms > clock_.downtime_ms;
    clock_ = body.clock;
    batch_->put_with(StateKey(Family::Clock).view(), [this](RecordWriter& out) {
        out.u8(kVersion);
        clock_.write(out);
    });
    answer(AnswerCode::Applied);
    if (!was_down) return;
    for (const Session* each : sessions_.ordered(SessionId(), sessions_.size())) {
        if (each->durable) arm_purge(*sessions_.find(each->id), each->durable->queue.next_expiry());
    }
    for (const auto& [name, group] : groups_.all()) {
        if (group.purge_at != ClusterTime()) purge_group(*groups_.find(name));
    }
}

void ShardState::Impl::obey(const ShardLimits& limits) {
    static_cast<ShardLimits&>(options_) = limits;
    outbox_.set_entries_max(limits.outbox_entries_max);
    if (limits.has(ShardRules::StoredGroups)) outbox_.reserve_room();
    if (limits.has(ShardRules::RouteSelectors)) subscriptions_.use_selectors();
    retained_.set_topics_max(limits.retained_max);
    if (limits.has(ShardRules::LayoutBounds)) retained_.set_bytes_max(UINT64_MAX);
    if (limits.has(ShardRules::LayoutBounds)) groups_.use_counters();
    if (limits.has(ShardRules::PromptRemoval)) sessions_.remove_promptly();
    repeats_.set_capped(!limits.has(ShardRules::LayoutBounds));
}

void ShardState::Impl::end_entry(storage::StateBatch& batch) {
    sessions_.end_entry(batch);
    outbox_.end_entry(batch);
    repeats_.end_entry(batch);
    groups_.end_entry(batch);
    producers_.end_entry(batch);
    bodies_.end_entry(batch);
    histories_.end_entry(batch);
    batch.put_with(StateKey(Family::Shard).view(), [this](RecordWriter& out) {
        out.u8(kVersion);
        out.id(now_);
        out.id(sessions_.next_id());
        out.id(bodies_.next());
        out.id(subscriptions_.last_serial());
        out.id(outbox_.generation());
        out.u64(groups_.next_id());
        events_.write(out);
    });
    events_.set_wall_time(std::nullopt);
    usage_.follow(retained_);
}

std::optional<ClusterTime> ShardState::Impl::next_deadline() const {
    auto retained = retained_.next_expiry();
    if (retained) retained = deadline_of(*retained);
    std::optional<ClusterTime> earliest = timers_.next();
    const auto retry = groups_.first_retry().transform(
        [this](const auto& first) { return deadline_of(retry_due(first.first)); });
    for (const auto& at : {retained, histories_.next_expiry(), retry}) {
        if (at && (!earliest || *at < *earliest)) earliest = at;
    }
    return earliest;
}

// Start.

Status ShardState::Impl::load_header(const storage::StateStore& store) {
    std::string value;
    const StateKey key(Family::Shard);
    const Result<bool> found = store.get(key.view(), value);
    if (!found.ok()) return found.error();
    if (!*found) return {};
    RecordReader in(value);
    const uint8_t version = in.u8();
    now_ = in.id<ClusterTime>();
    sessions_.set_next_id(in.id<SessionId>());
    bodies_.set_next(in.id<BodyId>());
    subscriptions_.set_last_serial(in.id<RouteSerial>());
    outbox_.set_generation(in.id<Generation>());
    groups_.set_next_id(in.u64());
    events_.read(in);
    if (in.finished() && version == kVersion) return {};
    return corrupt_record("shard", key.view());
}

Status ShardState::Impl::load_limits(const storage::StateStore& store) {
    std::string value;
    const StateKey key(Family::Limits);
    const Result<bool> found = store.get(key.view(), value);
    if (!found.ok()) return found.error();
    if (!*found) return {};
    RecordReader in(value);
    const uint8_t version = in.u8();
    const ShardLimits limits = ShardLimits::read(in);
    if (limits.has(ShardRules::FlowControl)) flow_control_since_ = in.id<ClusterTime>();
    if (!in.finished() || version != kVersion) return corrupt_record("limits", key.view());
    obey(limits);
    return {};
}

Status ShardState::Impl::load_clock(const storage::StateStore& store) {
    std::string value;
    const StateKey key(Family::Clock);
    const Result<bool> found = store.get(key.view(), value);
    if (!found.ok()) return found.error();
    if (!*found) return {};
    RecordReader in(value);
    const uint8_t version = in.u8();
    clock_ = MessageClock::read(in);
    if (in.finished() && version == kVersion) return {};
    return corrupt_record("clock", key.view());
}

void ShardState::Impl::count_after_load() {
    for (const Session* session : sessions_.ordered(SessionId(), sessions_.size())) {
        if (session->will_due_at.value() != 0) ++wills_pending_;
        if (session->attached()) events_.attached(*session);
        if (!session->durable) continue;
        queued_messages_ += session->durable->queue.messages();
        queued_bytes_ += session->durable->queue.bytes();
        const SuspendedMessages::Backlog* const aside = suspended_.find(session->id);
        sessions_.count_queued(*session,
                               static_cast<int64_t>(session->durable->queue.bytes() +
                                                    (aside != nullptr ? aside->bytes : 0)));
        session->durable->queue.for_each({}, [this](MessageNumber, const QueuedMessage& entry) {
            ages_.add(entry.queued_at_s);
            if (entry.body.value() == 0) inline_bytes_ += entry.bytes;
            return true;
        });
        count_offline(*session, true);
        if (session->attached()) {
            connected_messages_ += session->durable->queue.messages();
            connected_bytes_ += session->durable->queue.bytes();
        }
        subscription_count_ += session->durable->subscriptions.size();
    }
}

Status ShardState::Impl::load(const storage::StateStore& store) {
    store_ = &store;
    usage_.follow(retained_);
    Status status = load_header(store);
    if (status.ok()) status = load_limits(store);
    if (status.ok()) status = load_clock(store);
    if (status.ok()) status = producers_.load(store);
    if (status.ok()) status = bodies_.load(store);
    if (status.ok()) status = subscriptions_.load(store);
    if (status.ok()) status = sessions_.load(store, bodies_, subscriptions_, timers_);
    if (status.ok()) status = outbox_.load(store, bodies_);
    if (status.ok()) status = holds_.load(store, bodies_);
    if (status.ok()) status = suspended_.load(store, bodies_);
    if (status.ok()) status = grants_.load(store);
    if (status.ok()) status = dead_letters_.load(store, bodies_);
    if (status.ok()) status = load_histories(store);
    if (status.ok()) status = timelines_.load(store);
    outbox_.set_floor(OutboxNumber(timelines_.restart().floor));
    if (status.ok()) status = repeats_.load(store);
    if (status.ok()) status = groups_.load(store, bodies_, timers_);
    if (status.ok()) status = load_routes(store, routes_);
    if (status.ok()) status = retained_.load(store);
    if (status.ok()) status = delayed_.load(store, identity_.layout.shards);
    if (status.ok()) status = device_commands_.load(store, bodies_);
    if (status.ok()) status = bodies_.check_references();
    if (status.ok()) count_after_load();
    return status;
}

// Watching.

uint64_t ShardState::Impl::digest() const {
    std::string bytes;
    RecordWriter out(bytes);
    out.id(now_);
    out.id(bodies_.next());
    options_.write(out);
    out.u64(bodies_.size());
    out.u64(producers_.digest());
    out.u64(sessions_.digest());
    out.u64(subscriptions_.digest());
    out.u64(outbox_.digest());
    out.u64(repeats_.digest());
    out.u64(groups_.digest());
    out.u64(retained_.digest());
    if (!holds_.empty()) out.u64(holds_.digest());
    if (!suspended_.all().empty()) out.u64(suspended_.digest());
    if (!grants_.all().empty()) out.u64(grants_.digest());
    if (!dead_letters_.all().empty()) out.u64(dead_letters_.digest());
    if (!histories_.all().empty()) out.u64(histories_.digest());
    if (!delayed_.all().empty()) out.u64(delayed_.digest());
    if (!device_commands_.empty()) out.u64(device_commands_.digest());
    timelines_.digest(out);
    if (clock_.term != Term()) clock_.write(out);
    events_.write(out);
    routes_.for_each([&out](std::string_view filter, const RouteEntry& route) {
        out.text(filter);
        route.write(out);
    });
    const auto next = timers_.next();
    out.u64(next ? next->value() : 0);
    return hash64(bytes);
}

ShardCounts ShardState::Impl::counts() const {
    ShardCounts counts;
    counts.sessions = sessions_.size();
    counts.durable_sessions = sessions_.durable();
    counts.attached = sessions_.attached();
    counts.subscriptions = subscription_count_;
    counts.queued_messages = queued_messages_ + holds_.held() + suspended_.messages();
    counts.queued_bytes = queued_bytes_ + suspended_.bytes();
    counts.wills_pending = wills_pending_;
    counts.routes = routes_.size();
    counts.retained = retained_.size();
    counts.retained_bytes = retained_.bytes();
    for (const auto& [name, group] : groups_.all()) {
        if (group.declared && group.declared->dead_letters) continue;
        ++(group.is_part() ? counts.group_parts : counts.groups);
        if (group.is_spread() && !group.is_part()) ++counts.spread_groups;
    }
    counts.group_messages = groups_.messages();
    counts.delayed = delayed_.all().size();
    counts.device_commands_open = device_commands_.size();
    counts.outbox = outbox_.size();
    counts.outbox_bytes = outbox_.bytes();
    counts.lanes = producers_.lanes();
    counts.events_pending = outbox_.events();
    counts.retained_exempt = retained_.exempt();
    return counts;
}

// ShardState.

ShardState::ShardState(const Identity& identity, const ShardOptions& options)
    : impl_(std::make_unique<Impl>(identity, options)) {}
ShardState::~ShardState() = default;

Status ShardState::load(const storage::StateStore& store) {
    return impl_->load(store);
}
Status ShardState::apply(ClusterTime now, std::string_view command, storage::StateBatch& batch,
                         Actions& actions) {
    return impl_->apply(now, command, batch, actions);
}
void ShardState::end_entry(storage::StateBatch& batch) {
    impl_->end_entry(batch);
}
void ShardState::follow_tenants() {
    impl_->usage_.follow(impl_->retained_);
}
void ShardState::set_usage_role(UsageRole role) {
    follow_tenants();
    impl_->usage_.set_role(role);
}
void ShardState::set_first_number(MessageNumber number) {
    impl_->sessions_.set_first_number(number);
}
void ShardState::mark_never_connected(SessionId id) {
    Session* session = impl_->sessions_.find(id);
    ASSERT(session != nullptr && !session->attached(), "not a session that is away");
    session->epoch = Epoch();
    impl_->sessions_.mark(*session, SessionTable::kRecord);
}
void ShardState::forget_received_ids() {
    SessionTable& sessions = impl_->sessions_;
    for (const Session* each : sessions.ordered(SessionId(), sessions.size())) {
        if (!each->durable || each->durable->received.empty()) continue;
        Session& session = *sessions.find(each->id);
        session.durable->received.clear();
        sessions.mark(session, SessionTable::kReceived);
    }
}

void ShardState::skip_outbox_numbers(const OutboxTarget& target, OutboxNumber number) {
    impl_->outbox_.skip(target, number);
}
bool ShardState::unclaimed(std::string_view client_id) const {
    const Session* session = impl_->sessions_.find(client_id);
    return session != nullptr && session->epoch == Epoch() && session->identity.empty();
}
std::optional<ClusterTime> ShardState::next_deadline() const {
    return impl_->next_deadline();
}
const ShardLimits& ShardState::limits() const {
    return impl_->options_;
}
ClusterTime ShardState::now() const {
    return impl_->now_;
}
const MessageClock& ShardState::clock() const {
    return impl_->clock_;
}
void ShardState::expect_downtime(uint64_t downtime_ms) {
    impl_->expected_downtime_ms_ = downtime_ms;
}
bool ShardState::is_down(Incarnation incarnation) const {
    return impl_->producers_.down(incarnation);
}
const Outbox& ShardState::outbox() const {
    return impl_->outbox_;
}
const RouteTable& ShardState::routes() const {
    return impl_->routes_;
}
const ShardCounters& ShardState::counters() const {
    return impl_->counters_;
}
ShardCounts ShardState::counts(ClusterTime leader_now) const {
    ShardCounts counts = impl_->counts();
    counts.oldest_queued_s = impl_->ages_.oldest(leader_now);
    counts.oldest_offline_s = impl_->offline_ages_.oldest(leader_now);
    return counts;
}
uint64_t ShardState::digest() const {
    return impl_->digest();
}

}  // namespace quorate::cluster
