// Message bodies that several places of one shard refer to: queue entries of a fan-out, the outbox,
// wills, shared groups. A body is written once and removed with its last reference.
//
// References are counted in memory and counted again by load(). The newest bodies stay in memory up
// to a number of bytes, so that fresh messages are handed on without reading.
//
// Thread: the shard's worker. Owner: ShardState.
// Errors: reads answer Corrupt with the key. Spec: design §4 (Storage).
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "cluster/sessions/prefix_hash.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/base/result.h"

namespace quorate::storage {
class StateBatch;
class StateStore;
}  // namespace quorate::storage

namespace quorate::cluster {

using BodyId = Id<struct BodyIdTag, uint64_t>;  // in one shard, never reused; 0 is none

class MessageStore {
  public:
    explicit MessageStore(uint64_t cache_bytes_max) : cache_bytes_max_(cache_bytes_max) {}

    // Stores a flat message with one reference.
    [[nodiscard]] BodyId add(std::string_view message, storage::StateBatch& batch);
    // A parked body is stored and can be read, but takes no memory here and is not in bytes().
    // Whoever has parked it remembers its size, and gets its one reference from unpark().
    [[nodiscard]] BodyId add_parked(std::string_view message, storage::StateBatch& batch);
    // Parks a body in place of its reference, and returns its size. Requires: it has no other.
    [[nodiscard]] uint32_t park_held(BodyId id);
    void unpark(BodyId id, uint32_t bytes, PrefixHash prefix);
    // Requires of both: the body has a reference.
    void hold(BodyId id);
    void release(BodyId id);
    // Removes from the store what lost its last reference. Once per Raft entry.
    void end_entry(storage::StateBatch& batch);

    // The flat message: from memory, or read into `scratch`.
    [[nodiscard]] Result<std::string_view> read(BodyId id, const storage::StateStore& store,
                                                std::string& scratch) const;

    [[nodiscard]] BodyId next() const { return next_; }
    [[nodiscard]] uint64_t size() const { return bodies_.size(); }
    [[nodiscard]] uint64_t bytes() const { return bytes_; }
    [[nodiscard]] uint64_t cache_bytes() const { return cache_bytes_; }
    // Drops the oldest bodies from memory until it holds no more than this.
    void shrink_cache(uint64_t bytes_max);
    [[nodiscard]] uint32_t references(BodyId id) const;
    // Its part of bytes(). Requires: the body has a reference.
    [[nodiscard]] uint32_t bytes(BodyId id) const { return bodies_.at(id.value()).bytes; }
    // Any for a body that is parked or gone.
    [[nodiscard]] PrefixHash prefix(BodyId id) const;

    // Start.
    void set_next(BodyId next) { next_ = next; }
    [[nodiscard]] Status load(const storage::StateStore& store);
    // Counts a reference found in another record; false: there is no such body.
    [[nodiscard]] bool restore_reference(BodyId id);
    // Returns its size; nothing: there is no such body, or another record refers to it.
    [[nodiscard]] std::optional<uint32_t> park(BodyId id);
    void shrink_index() { bodies_.rehash(0); }
    // Corrupt when a body has no reference.
    [[nodiscard]] Status check_references() const;

  private:
    friend class ShardInvariants;
    // Packed, since a queued message may have one. A shard never has 67 million receivers.
    struct Body {
        uint64_t references : 26 = 0;
        uint64_t bytes : 30 = 0;
        PrefixHash prefix : 8 = PrefixHash::Any;
        SharedBytes cached;
    };
    Body& insert(BodyId id, std::size_t bytes, PrefixHash prefix);
    void cache(BodyId id, Body& body, std::string_view message);

    uint64_t cache_bytes_max_;
    uint64_t cache_bytes_ = 0;
    uint64_t bytes_ = 0;
    BodyId next_{1};
    std::unordered_map<uint64_t, Body> bodies_;            // never iterated for output
    std::deque<std::pair<BodyId, uint64_t>> cache_order_;  // with the bytes charged
    std::vector<BodyId> dead_;
};

}  // namespace quorate::cluster
