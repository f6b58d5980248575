// What this shard owes to others and has promised already: QoS 2 publishes after PUBREC, wills that
// are due, client events, picks of shared groups and what comes back from them.
//
// Entries are numbered per target from 1. The leader drives them in order within a window and
// reports each done; nothing else removes them, except that a whole node is down. Entries belong to
// the shard: the end of a session does not touch them.
//
//   put ──► unfinished ──(done)──► gone
//              │ window: the first W numbers from the first unfinished one
//              ▼
//           handed over with (H, unfinished below H), so that receivers recognise repeats
//
// An entry for a connection stays until its client acknowledges it. The members' own windows bound
// those, so a Node target has no window.
//
// Thread: the shard's worker. Owner: ShardState. Errors: load answers Corrupt with the key.
// Spec: rules R-5.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cluster/sessions/account.h"
#include "cluster/sessions/job.h"
#include "cluster/sessions/message_store.h"
#include "cluster/sessions/outbox_source.h"
#include "cluster/topics/destination.h"
#include "cluster/topics/shard_usage.h"
#include "cluster/topics/state_key.h"
#include "proto/base/ids.h"
#include "proto/base/result.h"

namespace quorate::cluster {

// Names the entries that a client's later packets wait for: its wills, or its retained messages.
using AwaitKey = Id<struct AwaitKeyTag, uint64_t>;  // 0 is none
// `publisher`: see mqtt::publisher_of. The user's part does not count.
[[nodiscard]] AwaitKey await_key(uint64_t publisher, bool will);

struct OutboxEntry {
    BodyId body;
    uint32_t bytes = 0;
    ClusterTime expires_at;  // 0: never
    uint8_t qos = 0;     // of the message; what returns to a group when a node goes depends on it
    std::string group;   // of Group, Session and Node targets; of Node, empty for a command
    Destination member;  // of Session and Node; of Group, a member that may not read it
    AwaitKey awaited{};  // not stored: load() derives it from the body
    std::optional<mqtt::QoS> granted{};  // of Node, with ShardRules::StoredGroups
    // Of Topic: it takes none of the others' room, and nobody awaits it.
    bool event = false;
    bool delayed = false;    // of Topic: it has waited for its time, and its expiry begins now
    bool attempted = false;  // of Group: a member was sent it and did not acknowledge it
    OutboxMark mark = OutboxMark::None;  // of Group: why `member` has given it back
    // Budgets charge an entry without a group to this account. load() derives it from the body.
    Account account{};
    JobFailure failure{};  // of Group, in place of `attempted` and `mark`

    [[nodiscard]] bool is_will() const { return (awaited.value() & 1U) != 0; }
};

class Outbox {
  public:
    struct Limits {
        uint64_t entries_max = 100'000;
        uint64_t bytes_max = 256ULL << 20U;
        uint32_t window = 256;
    };

    struct Usage {
        uint64_t entries = 0;
        uint64_t bytes = 0;
        void count(const OutboxEntry& entry, bool added);
        bool operator==(const Usage&) const = default;
    };

    Outbox(ShardId source, const Limits& limits, ShardUsage* usage = nullptr)
        : source_(source), limits_(limits), usage_(usage) {}
    void set_entries_max(uint64_t entries) { limits_.entries_max = entries; }

    // From now on entries for connections take no room, and picks leave half of it to others.
    void reserve_room() { reserves_ = true; }

    // A message of any size goes into an empty outbox.
    [[nodiscard]] bool full(uint64_t bytes) const { return exceeds(bytes, 1); }
    [[nodiscard]] bool takes_pick(const Destination& member, uint64_t bytes) const {
        if (!reserves_) return !full(bytes);
        return member.kind == DestinationKind::Connection || !exceeds(bytes, 2);
    }
    // Rules stop at a quarter. The size of their outputs does not count, or small ones would keep
    // the room from a large one for ever.
    [[nodiscard]] bool takes_outputs() const;
    // Delayed messages that are due enter it only as fast as their targets take them.
    [[nodiscard]] bool takes_delayed() const {
        return delayed_.entries < kDelayedMax && delayed_.bytes < kDelayedBytesMax;
    }
    // Wills alone reach the limits. For the leader only: see OutboxEntry::awaited.
    [[nodiscard]] bool full_of_wills() const {
        return wills_.entries >= limits_.entries_max || wills_.bytes >= limits_.bytes_max;
    }
    // Takes over the caller's reference to the body. Limits are the caller's decision: what was
    // promised before goes in even when the outbox is full.
    OutboxNumber put(const OutboxTarget& target, OutboxEntry entry, storage::StateBatch& batch);
    // New entries of the target get numbers above `number`.
    void skip(const OutboxTarget& target, OutboxNumber number);
    // The same for all targets that are shards, present and future.
    void set_floor(OutboxNumber floor) { floor_ = floor; }
    // The caller gets the reference to the body back; none: unknown, or done before.
    std::optional<OutboxEntry> done(const OutboxTarget& target, OutboxNumber number,
                                    storage::StateBatch& batch);
    // Up to `max` entries owed to a node that is down; the caller decides what becomes of them.
    // An empty answer means that nothing is left, and forgets the target.
    [[nodiscard]] std::vector<OutboxEntry> take_node(Incarnation node, std::size_t max,
                                                     storage::StateBatch& batch);

    // Unfinished entries above `after` inside the window, in order, at most `max`. The sources of a
    // Node target do not say what is done.
    template <typename Visit>
    void window(const OutboxTarget& target, OutboxNumber after, uint32_t max, Visit&& visit) const;
    // Requires: the target has an entry.
    [[nodiscard]] OutboxSource source(const OutboxTarget& target, OutboxNumber number) const {
        return source_of(target, targets_.at(target), number);
    }
    [[nodiscard]] uint64_t size(const OutboxTarget& target) const;
    // Targets with unfinished entries.
    [[nodiscard]] std::vector<OutboxTarget> targets() const;
    [[nodiscard]] std::vector<Incarnation> nodes() const;
    // The target's unfinished entries span at most a quarter of its window.
    [[nodiscard]] bool window_is_ample(const OutboxTarget& target) const;

    // The bodies of unfinished entries with that key, at most `max`.
    [[nodiscard]] std::vector<BodyId> awaited(AwaitKey key, std::size_t max) const;
    // Of the group's entries that are on their way to members.
    [[nodiscard]] std::optional<BodyId> oldest_pick(std::string_view group) const;
    // The group's messages that are on their way to a member or back, or that a connection holds.
    [[nodiscard]] Usage of_group(std::string_view group) const {
        const auto found = by_group_.find(group);
        return found != by_group_.end() ? found->second : Usage();
    }
    template <typename Visit>
    void for_each(Visit&& visit) const {
        for (const auto& [name, target] : targets_) {
            for (const auto& [number, entry] : target.entries)
                visit(entry);
        }
    }
    [[nodiscard]] bool any_awaited() const { return !awaited_.empty(); }

    [[nodiscard]] uint64_t size() const { return all_.entries; }
    [[nodiscard]] uint64_t bytes() const { return all_.bytes; }
    // The part of these two that is client events.
    [[nodiscard]] uint64_t events() const { return events_.entries; }
    [[nodiscard]] uint64_t event_bytes() const { return events_.bytes; }
    [[nodiscard]] Generation generation() const { return generation_; }
    void set_generation(Generation generation) { generation_ = generation; }
    [[nodiscard]] uint64_t digest() const;

    void end_entry(storage::StateBatch& batch);
    [[nodiscard]] Status load(const storage::StateStore& store, MessageStore& bodies);
    [[nodiscard]] Status load_target(std::string_view key, std::string_view value);
    [[nodiscard]] Status load_entry(std::string_view key, std::string_view value,
                                    MessageStore& bodies);

  private:
    friend class ShardInvariants;
    // Both are part of the stored format.
    static constexpr uint64_t kDelayedMax = 1024;
    static constexpr uint64_t kDelayedBytesMax = 4U << 20U;

    struct Target {
        OutboxNumber next{1};
        OutboxNumber high;  // H: the highest number that is done
        std::map<OutboxNumber, OutboxEntry> entries;
        bool dirty = false;
    };
    // Whether one of `parts` equal parts of the limits has no room.
    [[nodiscard]] bool exceeds(uint64_t bytes, uint64_t parts) const;
    static std::string key_of(Family family, const OutboxTarget& target, OutboxNumber number);
    [[nodiscard]] OutboxSource source_of(const OutboxTarget& name, const Target& target,
                                         OutboxNumber number) const;
    void mark_dirty(const OutboxTarget& name, Target& target);
    void account(const OutboxEntry& entry, bool added);
    [[nodiscard]] Status index_loaded(const storage::StateStore& store, const MessageStore& bodies);

    ShardId source_;
    Limits limits_;
    ShardUsage* usage_;  // may be null
    Generation generation_{1};
    OutboxNumber floor_;
    std::map<OutboxTarget, Target> targets_;
    std::vector<OutboxTarget> dirty_;
    // The stored will of an MQTT-SN client has one body, however often it is published.
    std::multiset<std::pair<AwaitKey, BodyId>> awaited_;
    Usage all_;
    Usage for_connections_;
    Usage wills_;
    Usage events_;
    Usage delayed_;
    std::map<std::string, Usage, std::less<>> by_group_;
    bool reserves_ = false;
};

template <typename Visit>
void Outbox::window(const OutboxTarget& name, OutboxNumber after, uint32_t max,
                    Visit&& visit) const {
    const auto found = targets_.find(name);
    if (found == targets_.end() || found->second.entries.empty()) return;
    const Target& target = found->second;
    const bool node = name.kind == OutboxTargetKind::Node;
    const OutboxNumber end(node ? UINT64_MAX
                                : target.entries.begin()->first.value() + limits_.window);
    for (auto at = target.entries.upper_bound(after);
         at != target.entries.end() && at->first < end && max > 0; ++at, --max) {
        OutboxSource source = node ? OutboxSource{{source_, generation_, name}, at->first, {}, {}}
                                   : source_of(name, target, at->first);
        if (!visit(std::move(source), at->second)) return;
    }
}

}  // namespace quorate::cluster
