#include "cluster/sessions/delayed_messages.h"

#include <fmt/format.h>

#include "cluster/topics/state_key.h"
#include "proto/base/hash.h"
#include "storage/keys.h"
#include "storage/state_store.h"

namespace quorate::cluster {
namespace {

constexpr uint8_t kDelayedRecordVersion = 1;

StateKey delayed_key(const DelayedKey& key) {
    return StateKey(Family::Delayed).u64(key.due.value()).u64(key.body.value());
}

}  // namespace

std::string DelayedKey::id_in(ShardId shard) const {
    return fmt::format("{}-{}-{}", shard.value(), due.value(), body.value());
}

void DelayedMessages::insert(Entry entry, const DelayedHolder& holder) {
    entry.holder = holders_.try_emplace(holder).first;
    ++entry.holder->second.messages;
    entry.holder->second.bytes += entry.bytes;
    bytes_ += entry.bytes;
    usage_.add(holder.tenant, {.queued_bytes = entry.bytes, .delayed_bytes = entry.bytes});
    digest_ += hash64(delayed_key(entry.key).view());
    entries_.insert(entry);
}

DelayedKey DelayedMessages::add(ClusterTime due, std::string_view flat, ShardId target,
                                const DelayedHolder& holder, storage::StateBatch& batch) {
    const DelayedKey key{due, bodies_.add_parked(flat, batch)};
    const auto shard = static_cast<uint16_t>(target.value());
    keep({key, {}, static_cast<uint32_t>(flat.size()), shard, prefix_hash(flat)}, holder, batch);
    return key;
}

void DelayedMessages::adopt(ClusterTime due, BodyId body, ShardId target,
                            const DelayedHolder& holder, storage::StateBatch& batch) {
    const PrefixHash prefix = bodies_.prefix(body);
    const uint32_t bytes = bodies_.park_held(body);
    keep({{due, body}, {}, bytes, static_cast<uint16_t>(target.value()), prefix}, holder, batch);
}

void DelayedMessages::keep(const Entry& entry, const DelayedHolder& holder,
                           storage::StateBatch& batch) {
    insert(entry, holder);
    batch.put_new_with(delayed_key(entry.key).view(), [&](RecordWriter& out) {
        out.u8(kDelayedRecordVersion);
        out.id(ShardId(entry.target));
        out.text(holder.tenant);
        out.u64(holder.user);
    });
}

void DelayedMessages::take(Entry entry, storage::StateBatch& batch) {
    bodies_.unpark(entry.key.body, entry.bytes, entry.prefix);
    const int64_t less = -int64_t{entry.bytes};
    usage_.add(entry.holder->first.tenant, {.queued_bytes = less, .delayed_bytes = less});
    entry.holder->second.bytes -= entry.bytes;
    if (--entry.holder->second.messages == 0) holders_.erase(entry.holder);
    bytes_ -= entry.bytes;
    const StateKey key = delayed_key(entry.key);
    digest_ -= hash64(key.view());
    batch.remove(key.view());
    entries_.erase(entry.key);
}

uint64_t DelayedMessages::digest() const {
    return digest_ + bytes_;
}

Status DelayedMessages::load(const storage::StateStore& store, uint32_t shards) {
    Status result;
    const auto visit = [&](std::string_view key, std::string_view value) {
        storage::KeyReader at(key.substr(1));
        const DelayedKey name{ClusterTime(at.u64()), BodyId(at.u64())};
        RecordReader in(value);
        const uint8_t version = in.u8();
        const auto target = in.id<ShardId>();
        const DelayedHolder holder{std::string(in.text()), in.u64()};
        const bool sound = !at.failed() && at.rest().empty() && in.finished() &&
                           version == kDelayedRecordVersion && target.value() < shards;
        const PrefixHash prefix = bodies_.prefix(name.body);
        const std::optional<uint32_t> bytes = sound ? bodies_.park(name.body) : std::nullopt;
        if (bytes)
            insert({name, {}, *bytes, static_cast<uint16_t>(target.value()), prefix}, holder);
        if (!bytes) result = corrupt_record("delayed message", key);
        return result.ok();
    };
    const Status scanned =
        store.scan(StateKey(Family::Delayed).view(), family_end(Family::Delayed), visit);
    if (!entries_.empty()) bodies_.shrink_index();
    return scanned.ok() ? result : scanned;
}

}  // namespace quorate::cluster
