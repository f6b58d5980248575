#include "cluster/sessions/repeat_filter.h"

#include <algorithm>
#include <utility>

#include "cluster/mutants.h"
#include "cluster/topics/state_key.h"
#include "proto/base/hash.h"
#include "storage/state_store.h"

namespace quorate::cluster {

namespace {
constexpr uint8_t kVersion = 1;        // every place is kSessions
constexpr uint8_t kVersionPlaces = 2;  // with the place of each number
}  // namespace

void RepeatFilters::Stream::learn(const OutboxSource& source) {
    if (source.high < high) return;
    std::set<OutboxNumber> listed(source.unfinished.begin(), source.unfinished.end());
    if (source.high == high) {
        std::erase_if(open, [&listed](OutboxNumber n) { return !listed.contains(n); });
    } else {
        high = source.high;
        open = std::move(listed);
    }
    if (mutated(RuleMutant::RepeatsKept)) return;
    for (auto at = seen.begin(); at != seen.end() && at->first <= high;) {
        at = open.contains(at->first) ? std::next(at) : seen.erase(at);
    }
}

RepeatFilters::Place RepeatFilters::place_of(std::string_view group) {
    const uint64_t hash = hash64(group);
    return std::max(hash, kRetained + 1);
}

RepeatVerdict RepeatFilters::take(const OutboxSource& source, Place place) {
    if (source.number.value() == 0 || source.unfinished.size() > kSeenMax) {
        return RepeatVerdict::Refused;
    }
    const auto found = streams_.find(source.stream);
    if (capped_ && found == streams_.end() && streams_.size() >= kStreamsMax)
        return RepeatVerdict::Refused;
    Stream& stream = found == streams_.end() ? add(source.stream) : found->second;
    if (!stream.dirty) dirty_.push_back(source.stream);
    stream.dirty = true;
    stream.learn(source);
    if (stream.taken(source.number, place) && !mutated(RuleMutant::RepeatsIgnored)) {
        return RepeatVerdict::Repeat;
    }
    if (capped_ && stream.seen.size() >= kSeenMax) return RepeatVerdict::Refused;
    stream.seen.insert({source.number, place});
    return RepeatVerdict::First;
}

bool RepeatFilters::taken(const OutboxSource& source, Place place) const {
    const auto found = streams_.find(source.stream);
    return settled(source) ||
           (found != streams_.end() && found->second.seen.contains({source.number, place}));
}

bool RepeatFilters::settled(const OutboxSource& source) const {
    const auto found = streams_.find(source.stream);
    const OutboxNumber n = source.number;
    const auto& open = source.unfinished;
    const bool done = n <= source.high && std::ranges::find(open, n) == open.end();
    return done || (found != streams_.end() && found->second.settled(n));
}

RepeatFilters::Stream& RepeatFilters::add(const OutboxStream& name) {
    if (name.target.kind == OutboxTargetKind::Publisher)
        by_publisher_[name.target.node].push_back(name);
    return streams_[name];
}

void RepeatFilters::forget_publishers(Incarnation node, storage::StateBatch* batch) {
    std::vector<OutboxStream> gone;
    for (auto at = by_publisher_.lower_bound(make_incarnation(node_of(node), 0));
         at != by_publisher_.end() && at->first <= node; at = by_publisher_.erase(at)) {
        gone.insert(gone.end(), at->second.begin(), at->second.end());
    }
    if (gone.empty()) return;
    std::ranges::sort(gone);  // replicas compare the order of their writes
    for (const OutboxStream& name : gone) {
        streams_.erase(name);
        if (batch != nullptr) batch->remove(key_of(name));
    }
    std::erase_if(dirty_, [this](const OutboxStream& name) { return !streams_.contains(name); });
}

std::vector<Incarnation> RepeatFilters::publishers() const {
    std::vector<Incarnation> out;
    for (const auto& [node, names] : by_publisher_)
        out.push_back(node);
    return out;
}

std::string RepeatFilters::key_of(const OutboxStream& stream) {
    StateKey key(Family::Repeats);
    key.u32(stream.source.value()).u32(stream.generation.value());
    key.u8(static_cast<uint8_t>(stream.target.kind)).u32(stream.target.shard.value());
    key.u64(stream.target.node.value());
    if (stream.target.kind == OutboxTargetKind::Publisher) key.u16(stream.target.loop.value());
    return std::string(key.view());
}

void RepeatFilters::end_entry(storage::StateBatch& batch) {
    for (const OutboxStream& name : dirty_) {
        const auto found = streams_.find(name);
        if (found == streams_.end()) continue;
        Stream& stream = found->second;
        stream.dirty = false;
        const bool places = std::ranges::any_of(
            stream.seen, [](const auto& each) { return each.second != kSessions; });
        batch.put_with(key_of(name), [&](RecordWriter& out) {
            out.u8(places ? kVersionPlaces : kVersion);
            out.id(name.source);
            out.id(name.generation);
            name.target.write(out);
            out.id(stream.high);
            out.u32(static_cast<uint32_t>(stream.seen.size()));
            for (const auto& [n, place] : stream.seen) {
                out.id(n);
                if (places) out.u64(place);
            }
            out.u32(static_cast<uint32_t>(stream.open.size()));
            for (const OutboxNumber n : stream.open)
                out.id(n);
        });
    }
    dirty_.clear();
}

Status RepeatFilters::load_record(std::string_view key, std::string_view value) {
    RecordReader in(value);
    const uint8_t version = in.u8();
    OutboxStream name;
    name.source = in.id<ShardId>();
    name.generation = in.id<Generation>();
    name.target = OutboxTarget::read(in);
    Stream stream;
    stream.high = in.id<OutboxNumber>();
    const uint32_t seen = in.u32();
    for (uint32_t i = 0; i < seen && !in.failed(); ++i) {
        const auto n = in.id<OutboxNumber>();
        stream.seen.insert({n, version == kVersionPlaces ? in.u64() : kSessions});
    }
    const uint32_t open = in.u32();
    for (uint32_t i = 0; i < open && !in.failed(); ++i)
        stream.open.insert(in.id<OutboxNumber>());
    const bool known = version == kVersion || version == kVersionPlaces;
    if (!in.finished() || !known || stream.seen.size() != seen || stream.open.size() != open ||
        key != key_of(name)) {
        return corrupt_record("duplicate filter", key);
    }
    if (!mutated(RuleMutant::RepeatsNotLoaded)) add(name) = std::move(stream);
    return {};
}

Status RepeatFilters::load(const storage::StateStore& store) {
    Status result;
    const Status scanned = store.scan(StateKey(Family::Repeats).view(), family_end(Family::Repeats),
                                      [&](std::string_view key, std::string_view value) {
                                          result = load_record(key, value);
                                          return result.ok();
                                      });
    return scanned.ok() ? result : scanned;
}

std::size_t RepeatFilters::seen(const OutboxStream& stream) const {
    const auto found = streams_.find(stream);
    return found == streams_.end() ? 0 : found->second.seen.size();
}

uint64_t RepeatFilters::digest() const {
    std::string bytes;
    RecordWriter out(bytes);
    for (const auto& [name, stream] : streams_) {
        out.text(key_of(name));
        out.id(stream.high);
        out.u32(static_cast<uint32_t>(stream.seen.size()));
        for (const auto& [n, place] : stream.seen) {
            out.id(n);
            out.u64(place);
        }
        for (const OutboxNumber n : stream.open)
            out.id(n);
    }
    return hash64(bytes);
}

}  // namespace quorate::cluster
