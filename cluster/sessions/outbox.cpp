#include "cluster/sessions/outbox.h"

#include "cluster/mutants.h"
#include "cluster/topics/state_key.h"
#include "proto/base/hash.h"
#include "proto/mqtt/message.h"
#include "proto/mqtt/publisher.h"
#include "storage/state_store.h"

namespace quorate::cluster {

namespace {

constexpr uint8_t kVersion = 1;

void write_entry(RecordWriter& out, const OutboxTarget& target, OutboxNumber number,
                 const OutboxEntry& entry) {
    out.u8(kVersion);
    target.write(out);
    out.id(number);
    out.id(entry.body);
    out.u32(entry.bytes);
    out.id(entry.expires_at);
    out.u8(entry.qos);
    out.text(entry.group);
    entry.member.write(out);
    if (entry.granted) out.u8(static_cast<uint8_t>(*entry.granted));
    if (entry.event || entry.attempted) out.u8(1);
    if (entry.delayed) out.u8(2);
    if (entry.mark != OutboxMark::None) out.u8(static_cast<uint8_t>(entry.mark));
    if (entry.failure.empty()) return;
    out.u8(static_cast<uint8_t>(OutboxMark::Failed));
    entry.failure.write(out);
}

}  // namespace

AwaitKey await_key(uint64_t publisher, bool will) {
    const uint64_t client = publisher & ((uint64_t{1} << mqtt::kPublisherClientBits) - 1);
    return AwaitKey(client << 2U | (will ? 1U : 2U));
}

std::string Outbox::key_of(Family family, const OutboxTarget& target, OutboxNumber number) {
    StateKey key(family);
    key.u8(static_cast<uint8_t>(target.kind)).u32(target.shard.value()).u64(target.node.value());
    if (number.value() != 0) key.u64(number.value());
    return std::string(key.view());
}

void Outbox::mark_dirty(const OutboxTarget& name, Target& target) {
    if (!target.dirty) dirty_.push_back(name);
    target.dirty = true;
}

void Outbox::Usage::count(const OutboxEntry& entry, bool added) {
    entries = added ? entries + 1 : entries - 1;
    bytes = added ? bytes + entry.bytes : bytes - entry.bytes;
}

void Outbox::account(const OutboxEntry& entry, bool added) {
    all_.count(entry, added);
    if (entry.member.kind == DestinationKind::Connection) for_connections_.count(entry, added);
    if (entry.event) events_.count(entry, added);
    if (entry.delayed) delayed_.count(entry, added);
    if (!entry.group.empty()) {
        const auto group = by_group_.try_emplace(entry.group).first;
        group->second.count(entry, added);
        if (group->second.entries == 0) by_group_.erase(group);
        if (usage_ != nullptr)
            usage_->add_to_group(entry.group, added ? entry.bytes : -int64_t{entry.bytes});
    }
    if (entry.awaited == AwaitKey()) return;
    if (entry.is_will()) wills_.count(entry, added);
    if (added) {
        awaited_.emplace(entry.awaited, entry.body);
    } else {
        awaited_.extract({entry.awaited, entry.body});
    }
}

bool Outbox::exceeds(uint64_t bytes, uint64_t parts) const {
    Usage exempt = reserves_ ? for_connections_ : Usage();
    if (!mutated(RuleMutant::EventsFillOutbox)) {
        exempt.entries += events_.entries;
        exempt.bytes += events_.bytes;
    }
    const uint64_t used = all_.bytes - exempt.bytes;
    return (all_.entries - exempt.entries) * parts >= limits_.entries_max ||
           (used > 0 && (used + bytes) * parts > limits_.bytes_max);
}

bool Outbox::takes_outputs() const {
    return all_.entries == 0 || !exceeds(0, mutated(RuleMutant::ForwardFillsOutbox) ? 1 : 4);
}

uint64_t Outbox::size(const OutboxTarget& name) const {
    const auto found = targets_.find(name);
    return found == targets_.end() ? 0 : found->second.entries.size();
}

OutboxNumber Outbox::put(const OutboxTarget& name, OutboxEntry entry, storage::StateBatch& batch) {
    Target& target = targets_[name];
    if (name.kind != OutboxTargetKind::Node) target.next = std::max(target.next, floor_.next());
    const OutboxNumber number = target.next;
    ++target.next;
    mark_dirty(name, target);
    account(entry, true);
    batch.put_new_with(key_of(Family::OutboxEntry, name, number),
                       [&](RecordWriter& out) { write_entry(out, name, number, entry); });
    target.entries.emplace_hint(target.entries.end(), number, std::move(entry));
    return number;
}

void Outbox::skip(const OutboxTarget& name, OutboxNumber number) {
    Target& target = targets_[name];
    target.next = std::max(target.next, number.next());
    mark_dirty(name, target);
}

std::optional<OutboxEntry> Outbox::done(const OutboxTarget& name, OutboxNumber number,
                                        storage::StateBatch& batch) {
    const auto found = targets_.find(name);
    if (found == targets_.end()) return std::nullopt;
    Target& target = found->second;
    const auto at = target.entries.find(number);
    if (at == target.entries.end()) return std::nullopt;
    OutboxEntry entry = std::move(at->second);
    target.entries.erase(at);
    account(entry, false);
    if (number > target.high) target.high = number;
    mark_dirty(name, target);
    batch.remove(key_of(Family::OutboxEntry, name, number));
    return entry;
}

std::vector<OutboxEntry> Outbox::take_node(Incarnation node, std::size_t max,
                                           storage::StateBatch& batch) {
    const OutboxTarget name{OutboxTargetKind::Node, ShardId(), node};
    std::vector<OutboxEntry> taken;
    const auto found = targets_.find(name);
    if (found == targets_.end()) return taken;
    while (taken.size() < max && !found->second.entries.empty()) {
        taken.push_back(*done(name, found->second.entries.begin()->first, batch));
    }
    if (taken.empty()) {
        targets_.erase(found);
        batch.remove(key_of(Family::OutboxTarget, name, {}));
    }
    return taken;
}

OutboxSource Outbox::source_of(const OutboxTarget& name, const Target& target,
                               OutboxNumber number) const {
    OutboxSource source;
    source.stream = {source_, generation_, name};
    source.number = number;
    source.high = target.high;
    for (const auto& [open, entry] : target.entries) {
        if (open > target.high) break;
        source.unfinished.push_back(open);
    }
    return source;
}

std::vector<OutboxTarget> Outbox::targets() const {
    std::vector<OutboxTarget> out;
    for (const auto& [name, target] : targets_) {
        if (!target.entries.empty()) out.push_back(name);
    }
    return out;
}

bool Outbox::window_is_ample(const OutboxTarget& name) const {
    const auto found = targets_.find(name);
    if (found == targets_.end() || found->second.entries.empty()) return true;
    const Target& target = found->second;
    return target.next.value() - target.entries.begin()->first.value() <= limits_.window / 4;
}

std::vector<Incarnation> Outbox::nodes() const {
    std::vector<Incarnation> out;
    for (const auto& [name, target] : targets_) {
        if (name.kind == OutboxTargetKind::Node) out.push_back(name.node);
    }
    return out;
}

void Outbox::end_entry(storage::StateBatch& batch) {
    for (const OutboxTarget& name : dirty_) {
        const auto found = targets_.find(name);
        if (found == targets_.end()) continue;
        found->second.dirty = false;
        batch.put_with(key_of(Family::OutboxTarget, name, {}), [&](RecordWriter& out) {
            out.u8(kVersion);
            name.write(out);
            out.id(found->second.next);
            out.id(found->second.high);
        });
    }
    dirty_.clear();
}

Status Outbox::load_target(std::string_view key, std::string_view value) {
    RecordReader in(value);
    const uint8_t version = in.u8();
    const OutboxTarget name = OutboxTarget::read(in);
    Target target;
    target.next = in.id<OutboxNumber>();
    target.high = in.id<OutboxNumber>();
    if (!in.finished() || version != kVersion || target.high >= target.next ||
        key != key_of(Family::OutboxTarget, name, {})) {
        return corrupt_record("outbox target", key);
    }
    targets_.emplace(name, std::move(target));
    return {};
}

Status Outbox::load_entry(std::string_view key, std::string_view value, MessageStore& bodies) {
    RecordReader in(value);
    const uint8_t version = in.u8();
    const OutboxTarget name = OutboxTarget::read(in);
    const auto number = in.id<OutboxNumber>();
    OutboxEntry entry;
    entry.body = in.id<BodyId>();
    entry.bytes = in.u32();
    entry.expires_at = in.id<ClusterTime>();
    entry.qos = in.u8();
    entry.group = in.text();
    entry.member = Destination::read(in);
    if (name.kind == OutboxTargetKind::Node && !in.failed() && !in.rest().empty()) {
        entry.granted = static_cast<mqtt::QoS>(in.u8());
        if (entry.granted > mqtt::QoS::ExactlyOnce) in.fail();
    }
    if (name.kind == OutboxTargetKind::Topic && !in.failed() && !in.rest().empty()) {
        const uint8_t mark = in.u8();
        (mark == 2 ? entry.delayed : entry.event) = true;
        if (mark == 0 || mark > 2 || entry.member.kind == DestinationKind::Connection) in.fail();
    }
    if (name.kind == OutboxTargetKind::Group && !in.failed() && !in.rest().empty()) {
        const uint8_t mark = in.u8();
        if (mark == 0 || mark > static_cast<uint8_t>(OutboxMark::Failed)) in.fail();
        entry.attempted = mark == 1;
        if (mark == static_cast<uint8_t>(OutboxMark::Failed)) entry.failure = JobFailure::read(in);
        if (!entry.attempted && entry.failure.empty() && !in.failed())
            entry.mark = static_cast<OutboxMark>(mark);
    }
    const auto target = targets_.find(name);
    if (!in.finished() || version != kVersion || entry.qos > 2 || number.value() == 0 ||
        target == targets_.end() || number >= target->second.next ||
        key != key_of(Family::OutboxEntry, name, number) || !bodies.restore_reference(entry.body)) {
        return corrupt_record("outbox", key);
    }
    if (mutated(RuleMutant::OutboxForgotten)) return {};
    account(entry, true);
    target->second.entries.emplace(number, std::move(entry));
    return {};
}

Status Outbox::load(const storage::StateStore& store, MessageStore& bodies) {
    Status result;
    Status scanned =
        store.scan(StateKey(Family::OutboxTarget).view(), family_end(Family::OutboxTarget),
                   [&](std::string_view key, std::string_view value) {
                       result = load_target(key, value);
                       return result.ok();
                   });
    if (!scanned.ok() || !result.ok()) return scanned.ok() ? result : scanned;
    scanned = store.scan(StateKey(Family::OutboxEntry).view(), family_end(Family::OutboxEntry),
                         [&](std::string_view key, std::string_view value) {
                             result = load_entry(key, value, bodies);
                             return result.ok();
                         });
    if (!scanned.ok() || !result.ok()) return scanned.ok() ? result : scanned;
    return index_loaded(store, bodies);
}

// A damaged body is reported when its entry is handed over.
Status Outbox::index_loaded(const storage::StateStore& store, const MessageStore& bodies) {
    std::string scratch;
    for (auto& [name, target] : targets_) {
        for (auto& [number, entry] : target.entries) {
            if (!entry.group.empty()) continue;
            const auto flat = bodies.read(entry.body, store, scratch);
            if (!flat.ok() && flat.error().code != ErrorCode::Corrupt) return flat.error();
            const auto message = flat.ok() ? mqtt::decode_message(*flat) : std::nullopt;
            if (!message) continue;
            entry.account = Account::of(*message);
            if (name.kind != OutboxTargetKind::Topic || entry.event || entry.delayed ||
                (message->author.empty() && !message->retain))
                continue;
            entry.awaited = await_key(message->publisher, !message->author.empty());
            if (entry.is_will()) wills_.count(entry, true);
            awaited_.emplace(entry.awaited, entry.body);
        }
    }
    return {};
}

std::vector<BodyId> Outbox::awaited(AwaitKey key, std::size_t max) const {
    std::vector<BodyId> found;
    for (auto at = awaited_.lower_bound({key, BodyId()});
         at != awaited_.end() && at->first == key && found.size() < max; ++at) {
        found.push_back(at->second);
    }
    return found;
}

std::optional<BodyId> Outbox::oldest_pick(std::string_view group) const {
    std::optional<BodyId> oldest;
    for (const auto& [name, target] : targets_) {
        if (name.kind != OutboxTargetKind::Session && name.kind != OutboxTargetKind::Node) continue;
        for (const auto& [number, entry] : target.entries) {
            if ((!oldest || entry.body < *oldest) && entry.group == group) oldest = entry.body;
        }
    }
    return oldest;
}

uint64_t Outbox::digest() const {
    std::string bytes;
    RecordWriter out(bytes);
    out.id(generation_);
    for (const auto& [name, target] : targets_) {
        name.write(out);
        out.id(target.next);
        out.id(target.high);
        for (const auto& [number, entry] : target.entries)
            write_entry(out, name, number, entry);
    }
    return hash64(bytes);
}

}  // namespace quorate::cluster
