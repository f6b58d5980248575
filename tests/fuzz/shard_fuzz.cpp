// Bytes of a log entry and of every record a shard keeps: whatever they are, the answer is a clean
// error or a state that goes on working.
//
// The first byte's lowest bits choose: a sequence of commands (u16 length, bytes) into one shard;
// one record of any family, loaded beside sound ones; plausible commands picked by the bytes; and
// the third bit among meta and plausible commands that the bytes then damage, whose seeds outlive a
// change of the encoding. A new choice takes a bit that no seed has, so that these keep theirs.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/group/group_ids.h"
#include "cluster/meta/meta_state.h"
#include "cluster/shard/shard_state.h"
#include "cluster/shard/wildcard_state.h"
#include "cluster/topics/state_key.h"
#include "proto/base/assert.h"
#include "proto/base/bytes.h"
#include "proto/mqtt/message.h"
#include "proto/mqtt/topic.h"
#include "storage/memory_stores.h"
#include "tests/unit/shard/invariants.h"
#include "tests/unit/shard/random_commands.h"

namespace {

using namespace quorate;           // NOLINT: a program of one file
using namespace quorate::cluster;  // NOLINT

// Of the first byte's upper five bits: the commands of spread groups are among the plausible ones.
constexpr uint8_t kSpreadChoice = 20;
constexpr uint8_t kEventsChoice = 21;       // the same for those of client events
constexpr uint8_t kRulesChoice = 22;        // and of rules and histories
constexpr uint8_t kWaitingChoice = 24;      // and of queues, commands and delayed messages
constexpr uint8_t kSuspensionsChoice = 28;  // and of suspended subscriptions
constexpr uint8_t kBudgetsChoice = 29;      // and of flow control
// The shard begins as one of 0.1.0, and the bytes choose the rules of each SetLimits.
constexpr uint8_t kOldRulesChoice = 30;

ShardState::Identity identity() {
    ShardState::Identity out;
    out.layout.shards = 4;
    return out;
}

ShardOptions options(uint8_t extras = 0) {
    ShardOptions out;
    if (extras == kOldRulesChoice) out.rules = ShardRules::Original;
    out.queue_messages_max = 8;
    out.step_limit = 3;
    out.events_pending_max = 16;
    out.tail_cache_bytes = 256;
    return out;
}

void apply_unchecked(ShardState& state, storage::MemoryStateStore& store, uint64_t now,
                     std::string_view command) {
    storage::StateBatch batch;
    Actions actions;
    state.begin_entry(now % 7 == 0 ? std::nullopt : std::optional(now * now % 100'000));
    state.apply(ClusterTime(now), command, batch, actions).ignore_because("any bytes are allowed");
    state.end_entry(batch);
    ASSERT(store.write(batch).ok(), "a store in memory");
}

void apply(ShardState& state, storage::MemoryStateStore& store, uint64_t now,
           std::string_view command) {
    apply_unchecked(state, store, now, command);
    testing::assert_invariants(state);
}

void read_everything(const ShardState& state, const storage::StateStore& store) {
    for (const SessionView& session : state.sessions(SessionId(), 100)) {
        const Status read = state.read_queue(session.id, MessageNumber(), 100, 1U << 20U,
                                             ClusterTime(1), [](const auto&) { return true; });
        read.ignore_because("corrupt bodies are found on reading");
        HistoryQuery query{session.client_id};
        query.newest_first = session.epoch.value() % 2 == 0;
        if (session.subscriptions % 2 == 1) query.filter = "t/#";
        const HistoryPage page = state.plan_history_read(query, state.now()).read(store, {});
        ASSERT((page.code != HistoryCode::NotFound) == session.history.has_value(),
               "a history is found, and nothing else is");
    }
    for (const OutboxTarget& target : state.outbox_targets()) {
        state.outbox_window(target, OutboxNumber(), 100, ClusterTime(1), [](const auto&) {})
            .ignore_because("as above");
    }
    (void)state.wanted_routes(RouteSerial(), 100);
    SessionId after;
    (void)state.unannounced(after);
    (void)state.digest();
}

// Whatever was applied, a restart finds the same state.
void check_restart(const ShardState& state, const storage::MemoryStateStore& store) {
    ShardOptions same = options();
    same.rules = state.limits().rules;
    ShardState again(identity(), same);
    ASSERT(again.load(store).ok(), "what was written is read");
    ASSERT(again.digest() == state.digest(), "what was written is what was meant");
    testing::assert_invariants(again);
    read_everything(state, store);
}

std::vector<std::string> retained_topics(const ShardState& state, uint64_t now) {
    std::vector<std::string> topics;
    const auto add = [&topics](const RetainedView& retained) {
        topics.emplace_back(retained.message.topic);
        return true;
    };
    const auto next = state.retained_scan("#", "", UINT32_MAX, ClusterTime(now), add);
    ASSERT(next.ok() && !next->has_value(), "every retained message is read");
    return topics;
}

// Deletes by filter as ShardLook::remove_matching does, in steps that look at `looks` topics: the
// matches go, and nothing else.
void check_delete_by_filter(ShardState& state, storage::MemoryStateStore& store, uint64_t now) {
    constexpr std::string_view kFilters[] = {"#", "t/#", "t/+", "+", "+/x"};
    const std::string_view filter = kFilters[now / 10 % 5];
    const auto looks = static_cast<uint32_t>(1 + now / 50 % 3);
    std::vector<std::string> expected = retained_topics(state, now);
    std::erase_if(expected, [&](const auto& topic) { return mqtt::filter_matches(filter, topic); });
    CommandHeader header;
    header.lane = {Incarnation(1), 0, LaneClass::Leader};
    for (std::optional<std::string> cursor = ""; cursor;) {
        std::vector<std::string> commands;
        const auto add = [&](const RetainedView& retained) {
            mqtt::MessageView empty;
            empty.topic = retained.message.topic;
            empty.retain = true;
            std::string flat;
            mqtt::encode_message(flat, empty);
            encode_command(commands.emplace_back(), header, CommandBody(Retain{flat}));
            return true;
        };
        const auto next = state.retained_scan(filter, *cursor, looks, ClusterTime(now), add);
        ASSERT(next.ok() && *next != cursor, "each step advances");
        cursor = *next;
        for (const std::string& command : commands)
            apply(state, store, now, command);
    }
    ASSERT(retained_topics(state, now) == expected, "exactly the matches are deleted");
    check_restart(state, store);
}

void run_commands(RecordReader& in) {
    storage::MemoryStateStore store;
    ShardState state(identity(), options());
    ASSERT(state.load(store).ok(), "an empty store");
    uint64_t now = 1;
    while (!in.rest().empty()) {
        now += in.u8();
        apply(state, store, now, in.raw(in.u16()));
    }
    check_restart(state, store);
}

testing::RandomCommands plausible_commands(RecordReader& in, uint8_t extras) {
    testing::RandomCommands commands([&in](uint64_t bound) { return in.u8() % bound; },
                                     extras == kSpreadChoice);
    if (extras == kEventsChoice) commands.add_events();
    if (extras == kRulesChoice) commands.add_rules();
    if (extras == kWaitingChoice) commands.add_waiting();
    if (extras == kBudgetsChoice) commands.add_budgets();
    if (extras == kSuspensionsChoice) commands.add_suspensions();
    return commands;
}

ShardRules some_rules(RecordReader& in) {
    return static_cast<ShardRules>(in.u8() % (static_cast<unsigned>(kShardRules) + 1));
}

void run_plausible(RecordReader& in, uint8_t extras) {
    storage::MemoryStateStore store;
    ShardState state(identity(), options(extras));
    ASSERT(state.load(store).ok(), "an empty store");
    testing::RandomCommands commands = plausible_commands(in, extras);
    uint64_t now = 1;
    while (!in.rest().empty()) {
        now += in.u8() * 10U;
        if (extras == kOldRulesChoice) commands.set_shard_rules(some_rules(in));
        apply(state, store, now, commands.next());
    }
    check_restart(state, store);
    check_delete_by_filter(state, store, now);
}

// Replaces, cuts or inserts at one place.
void damage(RecordReader& in, std::string& command) {
    const uint8_t how = in.u8();
    const std::size_t at = in.u8() % command.size();
    if (how % 4 == 0) {
        command.resize(at + 1);
    } else if (how % 4 == 1) {
        command.insert(at, in.raw(in.u8() % 8));
    } else {
        command[at] = static_cast<char>(in.u8());
    }
}

void run_damaged(RecordReader& in, uint8_t extras) {
    storage::MemoryStateStore store;
    ShardState state(identity(), options(extras));
    ASSERT(state.load(store).ok(), "an empty store");
    testing::RandomCommands commands = plausible_commands(in, extras);
    uint64_t now = 1;
    while (!in.rest().empty()) {
        now += in.u8() * 10U;
        std::string command = commands.next();
        for (unsigned edits = in.u8() % 3; edits > 0; --edits)
            damage(in, command);
        apply(state, store, now, command);
    }
    check_restart(state, store);
}

void add_history(ShardState& state, storage::MemoryStateStore& store, CommandHeader header,
                 std::string_view message) {
    Attach attach;
    attach.client_id = "h";
    attach.session_expiry_s = 10;
    attach.queue_limits = {1, 6400, QueuePolicy::Pace, 0, 1, true, 60};
    const Enqueue enqueue{message, std::nullopt, std::nullopt};
    const CommandBody bodies[] = {
        attach,  Subscribe{SessionId(3), Epoch(1), {{"t", mqtt::QoS::AtLeastOnce}}},
        enqueue, enqueue,
        enqueue, TrimHistory{SessionId(3), 2}};
    for (const CommandBody& body : bodies) {
        ++header.number;
        std::string command;
        encode_command(command, header, body);
        apply(state, store, 1, command);
    }
}

// A sound state with something of every family, made once.
const storage::MemoryStateStore& sound() {
    static const auto* kStore = [] {
        auto store = std::make_unique<storage::MemoryStateStore>();
        ShardState state(identity(), options());
        ASSERT(state.load(*store).ok(), "an empty store");
        CommandHeader header;
        header.lane.incarnation = make_incarnation(NodeId(1), 1);
        std::string message;
        mqtt::MessageView view;
        view.topic = "t";
        view.payload = "p";
        view.qos = mqtt::QoS::ExactlyOnce;
        mqtt::encode_message(message, view);
        Attach attach;
        attach.client_id = "c";
        attach.session_expiry_s = 10;
        attach.will = WillRequest{message, 1};
        ShardLimits newest = options();
        Attach partition = attach;
        partition.client_id = "p";
        partition.queue_limits = {8, 1U << 20U, QueuePolicy::Reject, 1, 3};
        newest.client_events = newest.online_events = true;
        partition.facts = ClientFacts{"n", "a", "l", 1};
        const CommandBody bodies[] = {
            attach,
            Subscribe{SessionId(1), Epoch(1), {{"t", mqtt::QoS::AtLeastOnce}}},
            Subscribe{SessionId(1), Epoch(1), {{"$share/g/t", mqtt::QoS::AtLeastOnce}}},
            Enqueue{message, std::nullopt, std::nullopt},
            OutboxPut{SessionId(1), Epoch(1), PacketId(1), message},
            Retain{message, {}},
            Route{"$share/g/t", Destination::to_session(ShardId(0), SessionId(1)),
                  mqtt::QoS::AtLeastOnce, false, RouteSerial(1)},
            EnqueueGroup{"g/t", message, std::nullopt},
            Route{"t", Destination::to_shard(ShardId(1)), mqtt::QoS::AtLeastOnce, false,
                  RouteSerial(1)},
            SetLimits{newest},
            partition,
            partition,  // it waits
            Subscribe{SessionId(2), Epoch(1), {{"u", mqtt::QoS::AtLeastOnce}}},
            Route{"u", Destination::to_shard(ShardId(1)), mqtt::QoS::AtLeastOnce, false,
                  RouteSerial(2), 0, Selector::of_partition(1, 3)},
            Route{"$share/g/t", Destination::to_session(ShardId(2), SessionId(1)),
                  mqtt::QoS::AtLeastOnce, false, RouteSerial(1)},
            SpreadGroup{"g/t"},
            SetPart{"h/t", 7, {{Destination::to_connection({}), mqtt::QoS::AtLeastOnce, {}, 5}}},
            Route{"t",
                  Destination::to_group(ShardId(1), "h/t"),
                  mqtt::QoS::AtLeastOnce,
                  false,
                  RouteSerial(3),
                  0,
                  {},
                  GroupParts({{ShardId(0), 1}, {ShardId(2), 3}})}};
        for (const CommandBody& body : bodies) {
            ++header.number;
            std::string command;
            encode_command(command, header, body);
            apply(state, *store, 1, command);
        }
        add_history(state, *store, header, message);
        return store.release();
    }();
    return *kStore;
}

// One of its keys.
std::string sound_key(unsigned choice) {
    std::vector<std::string> keys;
    const Status scanned = sound().scan("", "", [&keys](std::string_view key, std::string_view) {
        keys.emplace_back(key);
        return true;
    });
    ASSERT(scanned.ok() && !keys.empty(), "a sound store");
    return keys[choice % keys.size()];
}

// The state machine of the wildcards group reads the same families.
void load_wildcards(const storage::StateStore& store) {
    WildcardState state(3);
    if (!state.load(store).ok()) return;
    const uint64_t digest = state.digest();
    WildcardState again(3);
    ASSERT(again.load(store).ok() && again.digest() == digest, "the same records, the same state");
}

void run_record(RecordReader& in) {
    storage::MemoryStateStore store;
    storage::StateBatch batch;
    const Status scanned = sound().scan("", "", [&batch](std::string_view key, auto value) {
        batch.put(key, value);
        return true;
    });
    ASSERT(scanned.ok(), "a sound store");
    const uint8_t choice = in.u8();
    const std::string key = choice < 128 ? std::string(in.raw(choice % 64)) : sound_key(choice);
    batch.put(key.empty() ? std::string_view("\x01") : key, in.rest());
    ASSERT(store.write(batch).ok(), "a store in memory");
    load_wildcards(store);
    ShardState state(identity(), options());
    if (!state.load(store).ok()) return;
    read_everything(state, store);
    std::string command;
    CommandHeader header;
    header.lane.lane_class = LaneClass::Leader;
    encode_command(command, header, Tick{});
    apply_unchecked(state, store, 1U << 30U, command);
    command.clear();
    encode_command(command, header, NodeDown{make_incarnation(NodeId(1), 1)});
    apply_unchecked(state, store, 1U << 30U, command);
    read_everything(state, store);
}

// Commands of an apply, each after its length. Whatever they leave reads back.
void run_stages(RecordReader in) {
    storage::MemoryStateStore store;
    MetaState meta;
    const auto apply_meta = [&](const std::string& command) {
        storage::StateBatch batch;
        if (meta.apply(command, batch).ok()) ASSERT(store.write(batch).ok(), "a store in memory");
        testing::assert_invariants(meta);
    };
    FormCluster form{1, {1, 0}, 1, {{"n", "a"}}, {}};
    for (const GroupId group : {kMetaGroup, kWildcardsGroup, group_of(ShardId(0))})
        form.groups.push_back({group, {NodeId(1)}, {}});
    for (const MetaCommandBody& body :
         std::vector<MetaCommandBody>{form, StartNode{NodeId(1), "a"}}) {
        std::string command;
        encode_meta_command(command, 1, body);
        apply_meta(command);
    }
    ASSERT(meta.cluster().feature_level == kFeatureLevel, "the cluster is formed");
    while (in.rest().size() >= 4) {
        const uint8_t kind = in.u8() % 5;
        const uint64_t stage = in.u8() % 4;
        const uint32_t part = in.u8() % 3;
        const std::size_t bytes = in.u8();
        StageChanges staged{stage, meta.staging()->switched(), part, 400, {}};
        RecordReader changes(in.raw(std::min(bytes, in.rest().size())));
        read_staged(changes, staged.changes);
        MetaCommandBody body = staged;
        if (kind == 2) body = SwitchStage{stage, part};
        if (kind == 3) body = DropStage{stage, part};
        if (kind == 4) body = ChangeDefinitions{staged.changes};
        std::string command;
        encode_meta_command(command, 1, body);
        apply_meta(command);
    }
    const uint64_t digest = meta.digest();
    ASSERT(meta.load(store).ok() && meta.digest() == digest, "stages and writers read back");
}

// Nodes of several releases come and go, and the level is raised among them. It never falls.
void run_levels(RecordReader in) {
    MetaState meta;
    auto apply_meta = [&meta, token = uint64_t{0}](const MetaCommandBody& body) mutable {
        std::string command;
        encode_meta_command(command, ++token, body);
        storage::StateBatch batch;
        const uint32_t level = meta.cluster().feature_level;
        ASSERT(meta.apply(command, batch).ok(), "a command is answered");
        ASSERT(meta.cluster().feature_level >= level, "the level never falls");
        testing::assert_invariants(meta);
    };
    FormCluster form{1, {1, 0}, 1, {{"a", "a"}, {"b", "b"}, {"c", "c"}}, {}};
    for (const GroupId group : {kMetaGroup, kWildcardsGroup, group_of(ShardId(0))})
        form.groups.push_back({group, {NodeId(1)}, {}});
    apply_meta(form);
    for (unsigned step = 0; step < 64 && !in.rest().empty(); ++step) {
        const NodeId node(1U + in.u8() % 6U);
        const std::string name(1, static_cast<char>('a' + in.u8() % 4));
        const uint32_t level = in.u8() % 2 == 0 ? kFeatureLevel : 1U + in.u8() % kFeatureLevel;
        const MetaCommandBody bodies[] = {
            StartNode{node, name, level},
            RaiseLevel{},
            JoinNode{name, name},
            IncarnationDown{make_incarnation(node, 1U + in.u8() % 3U)},
            DecommissionNode{node, "", true},
            UndrainNode{node},
            NodeGone{node},
            ForgetNode{node}};
        apply_meta(bodies[in.u8() % std::size(bodies)]);
    }
}

void run_meta(RecordReader& in) {
    run_stages(in);
    run_levels(in);
    storage::MemoryStateStore store;
    storage::StateBatch batch;
    // Two records of any kind; 7 is a part of a stage.
    for (int i = 0; i < 2; ++i) {
        StateKey key(Family::Meta);
        const uint8_t kind = in.u8() % 9;
        if (kind == 7) key.u8(kind).u64(1).u32(in.u8());
        if (kind > 0 && kind != 7) key.u8(kind).u32(in.u8());
        const std::size_t bytes = in.u8();
        batch.put(key.view(), in.raw(std::min(bytes, in.rest().size())));
    }
    ASSERT(store.write(batch).ok(), "a store in memory");
    MetaState meta;
    const bool loaded = meta.load(store).ok();
    batch.clear();
    (void)meta.apply(in.rest(), batch);
    const uint64_t digest = meta.digest();
    const auto command = decode_meta_command(in.rest());
    if (loaded && command.ok() && std::holds_alternative<SetZone>(command->body)) {
        ASSERT(store.write(batch).ok() && meta.load(store).ok() && meta.digest() == digest,
               "a zone reads back");
    }
    MetaState commanded;
    (void)commanded.apply(in.rest(), batch);
    testing::assert_invariants(commanded);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, std::size_t size) {
    RecordReader in({reinterpret_cast<const char*>(data), size});
    const uint8_t choice = in.u8();
    const auto extras = static_cast<uint8_t>(choice / 8);
    switch (choice % 4) {
        case 0:
            run_commands(in);
            break;
        case 1:
            run_record(in);
            break;
        case 2:
            run_plausible(in, extras);
            break;
        default:
            if (choice % 8 == 3) {
                run_damaged(in, extras);
            } else {
                run_meta(in);
            }
            break;
    }
    return 0;
}
