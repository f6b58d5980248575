// Holds the delayed messages of one shard, in the order in which they fall due.
//
// Their bodies are parked in the MessageStore, so a message takes only its 32-byte Entry in memory.
//
// Pure. Thread: the shard's worker. Owner: ShardState. Errors: load() returns Corrupt with the key.
// Spec: G20, R-19.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "cluster/sessions/message_store.h"
#include "cluster/topics/shard_usage.h"
#include "proto/base/sorted_blocks.h"

namespace quorate::cluster {

struct DelayedKey {
    ClusterTime due;  // Includes the shard's downtime, like the expiry of a message.
    BodyId body;
    auto operator<=>(const DelayedKey&) const = default;

    // Returns the ID by which publishers and administrators know the message.
    [[nodiscard]] std::string id_in(ShardId shard) const;
};

// Names the budget account of a delayed message: its tenant, or else its user.
struct DelayedHolder {
    std::string tenant;
    uint64_t user = 0;  // hash64 of the name; 0 for a tenant and for anonymous clients
    auto operator<=>(const DelayedHolder&) const = default;
};

class DelayedMessages {
  public:
    struct Use {
        uint64_t messages = 0;
        uint64_t bytes = 0;
    };
    using Holders = std::map<DelayedHolder, Use>;
    struct Entry {
        DelayedKey key;
        Holders::iterator holder;
        uint32_t bytes = 0;
        uint16_t target = 0;  // the shard of the message's topic
        PrefixHash prefix = PrefixHash::Any;
    };
    struct KeyOf {
        DelayedKey operator()(const Entry& entry) const { return entry.key; }
    };
    using Entries = SortedBlocks<Entry, KeyOf>;

    DelayedMessages(MessageStore& bodies, ShardUsage& usage) : bodies_(bodies), usage_(usage) {}

    DelayedKey add(ClusterTime due, std::string_view flat, ShardId target,
                   const DelayedHolder& holder, storage::StateBatch& batch);
    // The same for a body that is stored already. It takes over the only reference to that.
    void adopt(ClusterTime due, BodyId body, ShardId target, const DelayedHolder& holder,
               storage::StateBatch& batch);
    // The caller gets the only reference to the body. Requires: the entry is one of all().
    void take(Entry entry, storage::StateBatch& batch);

    [[nodiscard]] const Entries& all() const { return entries_; }
    [[nodiscard]] const Holders& holders() const { return holders_; }
    [[nodiscard]] uint64_t bytes() const { return bytes_; }
    [[nodiscard]] uint64_t digest() const;

    // Requires: the bodies are loaded.
    [[nodiscard]] Status load(const storage::StateStore& store, uint32_t shards);

  private:
    void insert(Entry entry, const DelayedHolder& holder);
    void keep(const Entry& entry, const DelayedHolder& holder, storage::StateBatch& batch);

    MessageStore& bodies_;
    ShardUsage& usage_;
    Entries entries_;
    Holders holders_;
    uint64_t bytes_ = 0;
    uint64_t digest_ = 0;  // Sums the keys' hashes, so that digest() need not walk all entries.
};

}  // namespace quorate::cluster
