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
constexpr uint8_t kVersionWrites = 3;  // and with the audiences of retained writes

// The stream under which a shard remembers the retained writes of that source.
OutboxStream writes_of(const OutboxSource& source) {
    OutboxStream name = source.stream;
    if (name.target.kind != OutboxTargetKind::Publisher)
        name.target.kind = OutboxTargetKind::Retained;
    return name;
}

}  // namespace

void RepeatFilters::Stream::learn(const OutboxSource& source) {
    if (source.high < high) return;
    std::set<OutboxNumber> listed;
    if (!is_check(source)) listed.insert(source.unfinished.begin(), source.unfinished.end());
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
    for (auto at = writes.begin(); at != writes.end() && at->first <= high;) {
        at = open.contains(at->first) ? std::next(at) : writes.erase(at);
    }
}

void RepeatFilters::Stream::write_audiences(RecordWriter& out) const {
    if (writes.empty()) return;
    out.u32(static_cast<uint32_t>(writes.size()));
    for (const auto& [n, write] : writes) {
        out.id(n);
        out.u64(write.topic);
        out.text(write.audience);
    }
}

void RepeatFilters::mark(const OutboxStream& name, Stream& stream) {
    if (!std::exchange(stream.dirty, true)) dirty_.push_back(name);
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
    mark(source.stream, stream);
    stream.learn(source);
    if (stream.taken(source.number, place) && !mutated(RuleMutant::RepeatsIgnored)) {
        return RepeatVerdict::Repeat;
    }
    if (capped_ && stream.seen.size() >= kSeenMax) return RepeatVerdict::Refused;
    stream.seen.emplace_hint(stream.seen.end(), source.number, place);
    if (place != kSessions || !is_check(source)) return RepeatVerdict::First;
    stream.seen.emplace(source.number, kRefused);
    return RepeatVerdict::Repeat;
}

void RepeatFilters::refuse(const OutboxSource& source) {
    const auto found = streams_.find(source.stream);
    if (found == streams_.end() || source.stream.target.kind != OutboxTargetKind::Publisher ||
        !found->second.seen.contains({source.number, kSessions})) {
        return;
    }
    found->second.seen.emplace(source.number, kRefused);
    mark(source.stream, found->second);
}

bool RepeatFilters::refuses(const OutboxSource& source) const {
    if (is_check(source) && !taken(source)) return true;
    const auto found = streams_.find(source.stream);
    return found != streams_.end() && found->second.seen.contains({source.number, kRefused});
}

void RepeatFilters::keep_audience(const OutboxSource& source, uint64_t topic,
                                  std::string_view audience) {
    const auto found = streams_.find(writes_of(source));
    if (found != streams_.end())
        found->second.writes.try_emplace(source.number, topic, std::string(audience));
}

const std::string* RepeatFilters::audience_of(const OutboxSource& source) const {
    const auto stream = streams_.find(writes_of(source));
    if (stream == streams_.end()) return nullptr;
    const auto found = stream->second.writes.find(source.number);
    return found == stream->second.writes.end() ? nullptr : &found->second.audience;
}

const std::string* RepeatFilters::audience_after(const OutboxSource& source, uint64_t topic) const {
    const auto stream = streams_.find(writes_of(source));
    if (stream == streams_.end()) return nullptr;
    const auto& writes = stream->second.writes;
    const auto found =
        std::find_if(writes.upper_bound(source.number), writes.end(),
                     [topic](const auto& each) { return each.second.topic == topic; });
    return found == writes.end() ? nullptr : &found->second.audience;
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
        const auto elsewhere = [](const auto& each) { return each.second != kSessions; };
        const bool places = !stream.writes.empty() || std::ranges::any_of(stream.seen, elsewhere);
        const uint8_t version = places ? kVersionPlaces : kVersion;
        batch.put_with(key_of(name), [&](RecordWriter& out) {
            out.u8(stream.writes.empty() ? version : kVersionWrites);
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
            stream.write_audiences(out);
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
        stream.seen.insert({n, version == kVersion ? kSessions : in.u64()});
    }
    const uint32_t open = in.u32();
    for (uint32_t i = 0; i < open && !in.failed(); ++i)
        stream.open.insert(in.id<OutboxNumber>());
    const uint32_t writes = version == kVersionWrites ? in.u32() : 0;
    for (uint32_t i = 0; i < writes && !in.failed(); ++i) {
        Write& write = stream.writes[in.id<OutboxNumber>()];
        write.topic = in.u64();
        write.audience = in.text();
    }
    const bool known = version == kVersion || version == kVersionPlaces || writes > 0;
    if (!in.finished() || !known || stream.seen.size() != seen || stream.open.size() != open ||
        stream.writes.size() != writes || key != key_of(name)) {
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
        stream.write_audiences(out);
    }
    return hash64(bytes);
}

}  // namespace quorate::cluster
