#include "tests/sim/history/history_world.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "cluster/history/histories.h"
#include "cluster/worker/flow/trim_plan.h"
#include "tests/unit/shard/invariants.h"

namespace quorate::sim::histories {
namespace {

constexpr SessionId kHistory{1};
constexpr SessionId kQueue{2};
constexpr std::string_view kName = "$connector/h/0";
constexpr uint64_t kSteps = 250;
constexpr uint64_t kQueued = 5;

std::string flat_of(std::string_view topic, std::string_view payload) {
    mqtt::MessageView message;
    message.topic = topic;
    message.payload = payload;
    message.qos = mqtt::QoS::AtLeastOnce;
    std::string flat;
    mqtt::encode_message(flat, message);
    return flat;
}

cluster::Attach durable(std::string_view client_id) {
    cluster::Attach body;
    body.client_id = client_id;
    body.session_expiry_s = cluster::kNeverExpires;
    body.connection.incarnation = make_incarnation(NodeId(1), 1);
    return body;
}

uint64_t keys_of(const storage::StateStore& store, cluster::Family family) {
    uint64_t keys = 0;
    const Status scanned = store.scan(cluster::StateKey(family).view(), cluster::family_end(family),
                                      [&keys](std::string_view, std::string_view) {
                                          ++keys;
                                          return true;
                                      });
    return scanned.ok() ? keys : UINT64_MAX;
}

}  // namespace

void HistoryWorld::complain(std::string violation) {
    if (violation_.empty()) violation_ = std::move(violation);
}

const cluster::HistoryLog& HistoryWorld::log_of(const Replica& replica) {
    return *replica.state->histories().find(kHistory);
}

std::string HistoryWorld::encode(const cluster::CommandBody& body) {
    cluster::CommandHeader header;
    header.lane = {make_incarnation(NodeId(1), 1), 0, cluster::LaneClass::Control};
    header.number = CommandNumber(++commands_);
    std::string command;
    cluster::encode_command(command, header, body);
    return command;
}

void HistoryWorld::apply_next(Replica& replica) {
    const Entry& entry = log_[replica.applied++];
    storage::StateBatch batch;
    cluster::Actions actions;
    replica.state->begin_entry(entry.wall_ms);
    for (const std::string& command : entry.commands) {
        if (!replica.state->apply(entry.time, command, batch, actions).ok())
            complain("an entry cannot be applied");
    }
    replica.state->end_entry(batch);
    if (std::string broken = cluster::testing::broken_invariant(*replica.state); !broken.empty())
        complain(std::move(broken));
    if (!replica.store->write(batch).ok() || replica.store->false_hints() != 0)
        complain("an entry cannot be written");
    if (std::ranges::count(actions.new_messages, kHistory) != 0 || !actions.live.empty())
        complain("the holder of a history is sent a message");
}

void HistoryWorld::commit(std::vector<std::string> commands) {
    log_.push_back({now_, wall_ms_, commands});
    apply_next(leader());
    if (recording_) complain(model_.check_entry(log_of(leader()), now_));
    if (!recording_ || !random_.chance(1, 10)) return;
    // The answers were lost with their leader, and the next one gets the commands again.
    leader_ = (leader_ + 1 + random_.below(2)) % replicas_.size();
    log_.push_back({now_, wall_ms_, std::move(commands)});
    while (leader().applied < log_.size())
        apply_next(leader());
    complain(model_.check_entry(log_of(leader()), now_));
}

void HistoryWorld::catch_up(Replica& replica) {
    while (replica.applied < log_.size())
        apply_next(replica);
    if (replica.state->digest() != leader().state->digest()) complain("R4: replicas differ");
}

void HistoryWorld::load(Replica& replica) {
    replica.state = std::make_unique<cluster::ShardState>(
        cluster::ShardState::Identity{ShardId(0), {1, 0}}, cluster::ShardOptions());
    ASSERT(replica.state->load(*replica.store).ok(), "a replica cannot load its store");
}

void HistoryWorld::install_snapshot(Replica& replica) {
    storage::StateBatch batch;
    const Status scanned = leader().store->scan({}, {}, [&batch](auto key, auto value) {
        batch.put(key, value);
        return true;
    });
    replica.applied = leader().applied;
    replica.state.reset();
    replica.store = std::make_unique<storage::MemoryStateStore>();
    ASSERT(scanned.ok() && replica.store->write(batch).ok(), "a snapshot cannot be copied");
    load(replica);
    ++counts_.snapshots;
}

// With other limits each time.
void HistoryWorld::attach_history() {
    std::vector<std::string> commands;
    if (epoch_ != Epoch())
        commands.push_back(
            encode(cluster::Detached{kHistory, epoch_, cluster::DetachHow::Lost, {}, {}}));
    cluster::Attach body = durable(kName);
    // Segments of a few messages, or of enough for the index.
    body.queue_limits = cluster::QueueLimits{1, random_.chance(1, 2) ? 12'000U : 300'000U};
    body.queue_limits->history_age_s = static_cast<uint32_t>(10 + random_.below(40));
    commands.push_back(encode(body));
    ++epoch_;
    commands.push_back(encode(cluster::Subscribe{
        kHistory, epoch_, {{"a/#", mqtt::QoS::AtLeastOnce}, {"ab/+", mqtt::QoS::AtLeastOnce}}}));
    commit(std::move(commands));
}

void HistoryWorld::set_up() {
    for (Replica& replica : replicas_) {
        replica.store = std::make_unique<storage::MemoryStateStore>();
        load(replica);
    }
    attach_history();
    commit({encode(durable("queue")),
            encode(cluster::Subscribe{kQueue, Epoch(1), {{"q", mqtt::QoS::AtLeastOnce}}}),
            encode(cluster::Detached{kQueue, Epoch(1), cluster::DetachHow::Lost, {}, {}})});
    for (uint64_t i = 0; i < kQueued; ++i)
        commit({encode(cluster::Enqueue{flat_of("q", "queued"), {}, {}})});
    for (Replica& replica : replicas_)
        catch_up(replica);
    recording_ = true;
}

void HistoryWorld::publish() {
    static constexpr std::string_view kTopics[] = {"a", "a/1", "a/1/x", "a/12", "a/2", "ab/1", "z"};
    std::vector<std::string> commands;
    for (uint64_t left = 1 + random_.below(40); left > 0; --left) {
        const std::string topic(kTopics[random_.below(std::size(kTopics))]);
        std::string payload = std::to_string(commands_);
        if (random_.chance(1, 500)) payload.resize(13'000, 'x');  // above the lower limit
        commands.push_back(encode(cluster::Enqueue{flat_of(topic, payload), {}, {}}));
        if (topic != "z") model_.record({topic, std::move(payload), wall_ms_, now_});
    }
    commit(std::move(commands));
}

void HistoryWorld::pass_time() {
    constexpr uint64_t kYearMs = 365ULL * 86'400'000;
    const uint64_t ms = random_.below(random_.chance(1, 6) ? 15'000 : 300);
    now_ = ClusterTime(now_.value() + ms);
    wall_ms_ += ms;
    if (random_.chance(1, 8)) wall_ms_ += random_.chance(1, 2) ? kYearMs : 0 - kYearMs;
    const auto deadline = leader().state->next_deadline();
    if (!deadline || *deadline > now_ || random_.chance(1, 3)) return;  // the timer may be late
    commit({encode(cluster::Tick{})});
    if (log_of(leader()).next_expiry().value_or(now_.next()) <= now_)
        complain("M17: a segment outlives its age");
}

void HistoryWorld::purge() {
    const uint64_t first = log_of(leader()).head().first;
    const uint64_t before = first + random_.below(model_.size() + 3 - first);
    commit({encode(cluster::TrimHistory{kHistory, before, cluster::HistoryTrim::Purge})});
    if (log_of(leader()).head().first < std::min(before, model_.size() + 1))
        complain("M17: a purge leaves messages visible");
}

// As a node does whose budget is too small, beside a holder that is no larger than the history.
void HistoryWorld::keep_budget() {
    Replica& node = any_replica();
    const cluster::QueueUsage used = node.state->usage();
    if (used.history_spare == 0) return;
    const uint64_t limit = used.disk - 1 - random_.below(used.history_spare);
    const uint64_t fits = used.history_spare - (used.disk - limit);
    cluster::TrimPlan plan;
    plan.add(1, used.history_spare);
    plan.add(2, fits / 2);
    const uint64_t common = plan.holders().level(fits + fits / 2);
    if (plan.allowed(2, common) < fits / 2) complain("M17: a queue gives way to a larger history");
    const uint64_t level = plan.allowed(1, common);
    const bool current = node.applied == log_.size();
    commit({encode(cluster::TrimHistory{kHistory, log_of(node).trim_point(level),
                                        cluster::HistoryTrim::Budget})});
    if (current && leader().state->usage().disk > limit) complain("M17: the budget is not kept");
}

void HistoryWorld::change() {
    const uint64_t choice = random_.below(100);
    if (choice < 58) return publish();
    if (choice < 90) return pass_time();
    if (choice < 93) return purge();
    if (choice < 96) return keep_budget();
    attach_history();
}

void HistoryWorld::disturb() {
    Replica& replica = any_replica();
    if (random_.chance(1, 3)) load(replica);
    if (&replica != &leader() && random_.chance(1, 4)) install_snapshot(replica);
    catch_up(replica);
    check_store(replica, false);
}

cluster::HistoryQuery HistoryWorld::draw_query() {
    static constexpr std::string_view kFilters[] = {"",    "#",     "a",     "a/#",
                                                    "a/1", "a/1/#", "a/+/x", "+/1"};
    const uint64_t first = log_of(leader()).head().first;
    const auto any_number = [&] {
        const uint64_t low = first - std::min<uint64_t>(first, 20);
        return low + random_.below(model_.size() + 2 - low);
    };
    const auto any_time = [&] {
        return model_.at(std::clamp<uint64_t>(any_number(), 1, model_.size())).wall_ms;
    };
    cluster::HistoryQuery query;
    query.client_id = kName;
    query.filter = kFilters[random_.below(std::size(kFilters))];
    if (random_.chance(1, 2)) query.after = any_number();
    if (random_.chance(1, 4)) query.through = any_number();
    if (model_.size() > 0 && random_.chance(1, 4)) query.since_ms = any_time();
    if (model_.size() > 0 && random_.chance(1, 4)) query.until_ms = any_time() + random_.below(2);
    query.messages = static_cast<uint32_t>(1 + random_.below(200));
    if (random_.chance(1, 4)) query.bytes = 500;
    query.newest_first = random_.chance(1, 3);
    return query;
}

// A deposed leader knows less, but nothing that it shows may be wrong.
void HistoryWorld::read() {
    HistoryModel::Reading reading;
    reading.query = draw_query();
    for (int pages = 0; pages < 4; ++pages) {
        Replica& replica = random_.chance(1, 4) ? any_replica() : leader();
        if (replica.applied < log_.size()) ++counts_.stale_reads;
        reading.limits = log_of(replica).head().limits;
        reading.now = now_;
        reading.newest = log_of(replica).next() - 1;
        reading.first_when_planned = log_of(replica).head().first;
        const cluster::HistoryScan scan = replica.state->plan_history_read(reading.query, now_);
        if (random_.chance(1, 3)) change();
        const cluster::HistoryPage page = scan.read(*replica.store, [this] {
            if (random_.chance(1, 50)) change();
            return random_.chance(1, 50);
        });
        reading.first_when_done = log_of(replica).head().first;
        complain(model_.check_page(reading, page));
        counts_.messages_read += page.messages.size();
        if (page.code == cluster::HistoryCode::Gone) ++counts_.gone;
        if (reading.first_when_done != reading.first_when_planned) ++counts_.overtaken;
        if (page.code != cluster::HistoryCode::Ok || page.complete) return;
        if (reading.query.newest_first) {
            reading.query.through = page.next;
        } else {
            reading.query.after = page.next;
        }
    }
}

void HistoryWorld::check_store(const Replica& replica, bool ended) {
    uint64_t messages = 0;
    uint64_t records = 0;
    if (!ended) {
        records = 1 + log_of(replica).segments().size();
        for (const cluster::HistorySegment& segment : log_of(replica).segments())
            messages += segment.count;
    }
    if (keys_of(*replica.store, cluster::Family::HistoryMessage) != messages ||
        keys_of(*replica.store, cluster::Family::HistoryIndex) != messages ||
        keys_of(*replica.store, cluster::Family::HistorySegment) != records)
        complain("M17: the store has other records than the segments say");
}

std::string HistoryWorld::run() {
    set_up();
    for (uint64_t step = 0; step < kSteps && violation_.empty(); ++step) {
        const uint64_t choice = random_.below(10);
        if (choice < 6) {
            change();
        } else if (choice < 9) {
            read();
        } else {
            disturb();
        }
    }
    const cluster::HistoryHead head = log_of(leader()).head();
    counts_.dropped_age += head.dropped_age;
    counts_.dropped_bytes += head.dropped_bytes;
    counts_.dropped_budget += head.dropped_budget;
    counts_.dropped_purged += head.dropped_purged;
    if (leader().state->session(kQueue)->queued != kQueued) complain("M17: the queue has changed");
    recording_ = false;
    commit({encode(cluster::Detached{kHistory, epoch_, cluster::DetachHow::Lost, {}, {}}),
            encode(cluster::EndSession{kName})});
    for (Replica& replica : replicas_) {
        catch_up(replica);
        check_store(replica, true);
    }
    return violation_;
}

}  // namespace quorate::sim::histories
