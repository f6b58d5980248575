// What a seed of layer S3 draws: sizes, delays, work and faults. Everything else follows from it.
//
// *Thread*: a value.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cluster/sessions/shared_dispatcher.h"
#include "cluster/shard/shard_limits.h"
#include "tests/sim/kernel/event_queue.h"

namespace quorate::sim::whole {

inline constexpr Micros kSecond_us = 1'000'000;
inline constexpr Micros kTick_us = 100'000;
inline constexpr uint32_t kNodesMax = 128;

// What a server would do wrong, made by what surrounds it: each must be noticed by a checker.
enum class Mistake : uint8_t {
    None,
    Twice,             // QoS 2 delivered again
    Lost,              // acknowledged, and not delivered
    Swapped,           // two messages in the wrong order
    OlderRetained,     // what was retained follows something newer that came live
    WillAfterGoodBye,  // DISCONNECT 0x00 taken for a lost connection
    AfterUnsubscribe,  // UNSUBACK, and the subscription stays
    IdentifierReused,  // a message of QoS 2 under an identifier that was not released (15)
    NotLetGo,  // a connection goes on although a later one of its client has its CONNACK (16)
    WillThoughResumed,  // the delay of a will is ignored (17)
    Pretended,          // success for what reached nobody
    SharedTwice,        // a message of QoS 2 comes to a group twice
    SharedLost,         // acknowledged, and given to no member
    Unordered,          // acknowledged messages of ordered topics do not wait for each other
    UnorderedQos0,      // the same of QoS 0
    WillNotAwaited,     // a connection is not linked to the will of its client's earlier one
    TransferUndrained,  // leadership is transferred with QoS 0 on its way
    // From here on of access rules. They are not asked
    QueueUnchecked,     // for what was queued (18),
    RetainedUnchecked,  // for what is retained (18),
    LiveUnchecked,      // and on the other paths.
    SharedUnchecked,
    PublishUnchecked,
    WillUnchecked,
    RulesAnsweredEarly,  // a node says that it obeys before its loops do
    Corrupted,           // one byte of a large payload is another
};
constexpr uint32_t kMistakes = static_cast<uint32_t>(Mistake::Corrupted) + 1;
[[nodiscard]] const char* to_string(Mistake mistake);

// Which clients are members of the shared group.
enum class Members : uint8_t { None, Durable, InMemory, Both };

// What a server would do wrong about G11, made by its settings: checkers/flow.h must notice it.
enum class FlowMistake : uint8_t { None, DropsWhileConnected, NeverPaces };

// The same about M14 and M15: see backlog/mistakes.h.
enum class BacklogMistake : uint8_t {
    None,
    GroupLosesOne,
    GroupRepeatsOne,
    StuckReaderStopsAll,
    Reordered,
    WillsLost,
    DropsUncounted,
    LiveBeforeReplay,
    ReplaySkipsOne,
    ReplayedAndLive,
};

// Options of the nodes. A backlog run scales them down, so that a short burst reaches them.
struct NodeLimits {
    static constexpr uint32_t kOutboxEntries = 100'000;

    uint16_t max_inflight = 32;
    uint32_t outbox_window = 256;
    uint32_t outbox_entries = kOutboxEntries;
    cluster::SharedStrategy strategy = cluster::SharedStrategy::RoundRobin;
    bool handover_on_disconnect = false;
    uint32_t spread_period_ms = 0;  // one message a second spreads a group; 0: as in the product

    [[nodiscard]] bool small_outbox() const { return outbox_entries < kOutboxEntries; }
};

// Internal bounds that have no option, cut to a few entries. 0: as in the product.
struct SmallBounds {
    uint32_t step_limit = 0;
    uint32_t tail_cache_bytes = 0;
    uint32_t entry_bytes = 0;
    uint32_t loop_publishes = 0;
    uint32_t lane_commands = 0;
    uint32_t copies = 0;
};

// What an operator does to the cluster.
enum class Change : uint8_t { Join, Drain, Decommission, Replace };

struct Plan {
    uint64_t seed = 1;
    Mistake mistake = Mistake::None;
    uint32_t seconds = 30;  // of the first phase

    uint32_t nodes = 3;           // that there will ever be
    uint32_t newcomers = 0;       // the last of them, which are no founders
    std::vector<Change> changes;  // one after the other
    uint32_t factor = 3;          // replicas of a shard
    uint32_t zones = 0;           // node n is in zone n % zones; 0: nodes report none
    bool zone_lost = false;       // the first zone is down while the clients finish
    uint32_t workers = 1;
    uint32_t loops = 1;
    uint32_t shards = 2;

    Micros delay_us = 100;  // of links and of clients' connections
    Micros delay_spread_us = 1000;
    Micros sync_us = 300;  // of a disk
    Micros sync_spread_us = 2000;
    Micros lazy_us = 100;  // until a thread that is told begins its turn
    // As cluster.link_interval and cluster.linger. With either, a thread writes to the links at the
    // end of its turn, through a WriteGate. With a linger, workers propose in a cadence.
    Micros link_interval_us = 0;
    Micros linger_us = 0;
    bool gated = true;  // otherwise those writes never wait
    Micros flush_every_us = 700'000;
    std::size_t queue_bytes = std::size_t{1} << 20U;  // of a link
    std::size_t fragment_bytes = 0;  // larger items cross a link in fragments; 0: none do
    uint32_t drift = 0;              // of clocks, in thousandths

    uint32_t clients = 6;
    uint32_t topics = 4;
    uint32_t retained = 2;  // retained topics, each with one writer
    bool wills = true;
    uint32_t window = 4;            // publishes a client has unanswered
    uint32_t receive_maximum = 16;  // of a client
    Micros think_us = 50'000;       // between two acts of a client, about
    uint32_t publishes = 40;        // of a hundred acts,
    uint32_t subscribes = 2;        // UNSUBSCRIBE or SUBSCRIBE of them,
    uint32_t leaves = 1;            // DISCONNECT or a lost connection of them,
    uint32_t takeovers = 0;         // another connection of the same client, which leaves the first
    bool expiry = false;            // see checkers/expiry.h: takes half a minute
    bool wrap = false;              // see checkers/wrap.h: takes 65,535 messages
    bool rules = false;             // see checkers/access.h
    bool flow = false;              // see checkers/flow.h
    FlowMistake flow_mistake = FlowMistake::None;
    bool ordered = false;      // the clients' topics are in mqtt.ordered_topics
    bool order_story = false;  // see checkers/order.h
    bool full_disk = false;    // see checkers/full_disk.h
    bool events = false;       // see checkers/presence.h
    bool mqtt3 = false;        // most clients speak MQTT 3.1.1 or 3.1
    bool large = false;        // some payloads have 3 to 8 MiB, and memory is short at times
    bool paced = false;        // FanOutLimits so low that every message is paced and shared
    std::optional<cluster::ShardRules> old_rules;  // see checkers/legacy.h
    Members members = Members::None;
    NodeLimits limits;
    SmallBounds bounds;
    bool backlog = false;  // see checkers/backlog.h and checkers/replay.h
    BacklogMistake backlog_mistake = BacklogMistake::None;

    // Faults; 0: none of that kind.
    Micros crash_every_us = 0;
    Micros pause_every_us = 0;
    Micros pause_max_us = 0;
    Micros partition_every_us = 0;
    Micros partition_max_us = 0;
    Micros break_every_us = 0;

    // Requires: zones > 0.
    [[nodiscard]] uint32_t zone_of(uint32_t node) const { return node % zones; }
    [[nodiscard]] uint32_t founders() const { return nodes - newcomers; }
};

[[nodiscard]] Plan draw_plan(uint64_t seed, uint32_t seconds, Mistake mistake = Mistake::None);
// The second run of a seed. Its cluster is new, so that it can have other limits, and so that every
// counted drop is one of this run's messages.
[[nodiscard]] Plan draw_backlog_plan(uint64_t seed);
[[nodiscard]] std::string describe(const Plan& plan);

}  // namespace quorate::sim::whole
