#include "cluster/sessions/shared_groups.h"

#include <algorithm>
#include <array>

#include "cluster/mutants.h"
#include "cluster/topics/state_key.h"
#include "proto/base/assert.h"
#include "proto/base/hash.h"
#include "proto/mqtt/topic.h"
#include "storage/keys.h"
#include "storage/state_store.h"

namespace quorate::cluster {

namespace {

constexpr uint8_t kVersion = 1;
constexpr uint8_t kSpreadVersion = 2;           // of a spread group's record
constexpr uint8_t kDeclaredFlag = 0x80;         // in the version; the settings follow it
constexpr std::size_t kSmallGroupMembers = 32;  // part of the stored format

std::string group_key(std::string_view name) {
    return std::string(StateKey(Family::Group).last_text(name).view());
}

StateKey message_key(uint64_t group, MessageNumber number) {
    return StateKey(Family::GroupEntry).u64(group).u64(number.value());
}

void write_group(RecordWriter& out, const SharedGroup& group) {
    out.u8(static_cast<uint8_t>((group.is_spread() ? kSpreadVersion : kVersion) |
                                (group.declared ? kDeclaredFlag : 0)));
    if (group.declared) group.declared->write(out);
    out.u64(group.id);
    out.id(group.next);
    out.id(group.purge_at);
    out.u32(static_cast<uint32_t>(group.members.size()));
    for (const GroupMember& member : group.members)
        member.write(out);
    if (group.is_spread()) {
        out.u64(group.home_id);
        out.id(group.spread_serial);
        group.parts.write(out);
    }
    if (group.cap != 0) out.u32(group.cap);
}

void write_message(RecordWriter& out, const GroupMessage& message) {
    out.u8(kVersion);
    out.id(message.body);
    out.u32(message.bytes);
    out.id(message.expires_at);
    out.u8(message.qos);
}

bool on_node(const Destination& member, Incarnation node) {
    return member.kind == DestinationKind::Connection && node_of(member.node) == node_of(node) &&
           member.node <= node;
}

}  // namespace

QueueLimits widest(const QueueLimits& one, const QueueLimits& other) {
    const auto protection = [](QueuePolicy policy) {
        using enum QueuePolicy;
        static constexpr std::array kRising{DropOldest, DropNewest, Pace, Reject};
        return std::ranges::find(kRising, policy);
    };
    QueueLimits both{std::max(one.messages_max, other.messages_max),
                     std::max(one.bytes_max, other.bytes_max),
                     std::ranges::max(one.policy, other.policy, {}, protection)};
    if (one.account != other.account) return both;
    both.account = one.account;
    both.total_bytes = std::max(one.total_bytes, other.total_bytes);
    return both;
}

void SharedGroup::sum_up() {
    settings = {members.empty() ? 0 : members.front().settings.user, std::nullopt,
                mqtt::TenantGrant()};
    all_have_rules = !members.empty();
    for (const GroupMember& member : members) {
        const auto& [user, limits, granted] = member.settings;
        settings.grant->add(granted ? *granted : mqtt::TenantGrant::for_all());
        if (user != settings.user) settings.user = 0;
        if (limits) settings.limits = widest(settings.limits.value_or(*limits), *limits);
        all_have_rules = all_have_rules && limits;
    }
}

mqtt::TenantGrant SharedGroup::grant() const {
    if (!declared) return settings.grant.value_or(mqtt::TenantGrant());
    return declared->skips_tenants() ? mqtt::TenantGrant() : mqtt::TenantGrant::for_all();
}

bool SharedGroup::any_durable() const {
    return std::ranges::any_of(members, &GroupMember::durable);
}

const GroupMember* SharedGroup::find(const Destination& member) const {
    const auto at = std::ranges::find(members, member, &GroupMember::member);
    return at == members.end() ? nullptr : &*at;
}

SharedGroup* SharedGroups::find(std::string_view name) {
    const auto found = groups_.find(name);
    return found == groups_.end() ? nullptr : &found->second;
}
const SharedGroup* SharedGroups::find(std::string_view name) const {
    const auto found = groups_.find(name);
    return found == groups_.end() ? nullptr : &found->second;
}
SharedGroup* SharedGroups::find(uint64_t id) {
    const auto found = by_id_.find(id);
    return found == by_id_.end() ? nullptr : found->second;
}

void SharedGroups::index(std::string_view name) {
    const std::string& key = groups_.find(name)->first;
    by_filter_.emplace(filter_of_group(key), key);
}

std::vector<std::string> SharedGroups::near(std::string_view topic) const {
    std::vector<std::string> out;
    const auto add = [&](std::string_view filter, bool as_prefix) {
        for (auto at = by_filter_.lower_bound({filter, {}});
             at != by_filter_.end() &&
             (as_prefix ? at->first.starts_with(filter) : at->first == filter);
             ++at)
            out.emplace_back(at->second);
    };
    std::string above;  // the topic's levels so far
    for (mqtt::Levels level(topic); !level.done(); level.next()) {
        add(above += '+', true);
        above.back() = '#';
        add(above, false);
        above.pop_back();
        above.append(*level).push_back('/');
    }
    add(topic, false);
    add(above + '#', false);
    std::ranges::sort(out);
    return out;
}

SharedGroup& SharedGroups::get(std::string_view name) {
    if (SharedGroup* group = find(name)) return *group;
    SharedGroup& group = groups_[std::string(name)];
    group.id = next_id_++;
    group.name = name;
    by_id_.emplace(group.id, &group);
    index(name);
    mark(group);
    return group;
}

void SharedGroups::spread(SharedGroup& group, RouteSerial serial) {
    if (!group.is_spread()) {
        spread_messages_ += group.messages.size();
        spread_bytes_ += group.bytes;
    }
    group.spread_serial = serial;
    mark(group);
}

void SharedGroups::count(SharedGroup& group, const GroupMessage& message, bool added) {
    const auto change = [added](uint64_t& sum, uint64_t by) { sum = added ? sum + by : sum - by; };
    change(group.bytes, message.bytes);
    change(messages_, 1);
    usage_.add_to_group(group.name, added ? message.bytes : -int64_t{message.bytes});
    if (!group.is_spread()) return;
    change(spread_bytes_, message.bytes);
    change(spread_messages_, 1);
}

bool SharedGroups::change_member(SharedGroup& group, const GroupMember& member, bool remove) {
    const auto at = std::ranges::find(group.members, member.member, &GroupMember::member);
    if (at == group.members.end()) {
        if (remove) return false;
        group.members.push_back(member);
    } else {
        if (member.serial <= at->serial) return false;
        if (remove) {
            group.members.erase(at);
        } else {
            *at = member;
        }
    }
    group.sum_up();
    mark(group);
    return true;
}

std::optional<mqtt::QoS> SharedGroups::best_qos(const SharedGroup& group) {
    if (group.members.empty()) return std::nullopt;
    return std::ranges::max_element(group.members, {}, &GroupMember::qos)->qos;
}

std::vector<std::string> SharedGroups::with_node(Incarnation node, std::size_t max) const {
    std::vector<std::string> out;
    for (const auto& [name, group] : groups_) {
        if (out.size() == max) break;
        const auto here = [node](const GroupMember& m) { return on_node(m.member, node); };
        if (std::ranges::any_of(group.members, here)) out.push_back(name);
    }
    return out;
}

void SharedGroups::remove_node(SharedGroup& group, Incarnation node) {
    std::erase_if(group.members,
                  [node](const GroupMember& member) { return on_node(member.member, node); });
    group.sum_up();
    mark(group);
}

MessageNumber SharedGroups::push(SharedGroup& group, const GroupMessage& message,
                                 storage::StateBatch& batch) {
    const MessageNumber number = group.next;
    ++group.next;
    count(group, message, true);
    group.messages.emplace_hint(group.messages.end(), number, message);
    if (counters_ && group.members.size() > kSmallGroupMembers) {
        group.has_counter = true;
        batch.put_with(message_key(group.id, {}).view(), [&](RecordWriter& out) {
            out.u8(kVersion);
            out.id(group.next);
        });
    } else {
        mark(group);
    }
    batch.put_new_with(message_key(group.id, number).view(),
                       [&](RecordWriter& out) { write_message(out, message); });
    return number;
}

void SharedGroups::list_first_retry(const SharedGroup& group, bool listed) {
    if (group.retrying == 0) return;
    const std::pair first(group.messages.lower_bound(kFirstRetry)->first, group.id);
    listed ? void(first_retries_.insert(first)) : void(first_retries_.erase(first));
}

void SharedGroups::insert_retry(SharedGroup& group, MessageNumber number,
                                const GroupMessage& message) {
    list_first_retry(group, false);
    count(group, message, true);
    group.messages.emplace(number, message);
    ++group.retrying;
    list_first_retry(group, true);
}

void SharedGroups::push_retry(SharedGroup& group, const GroupMessage& message, ClusterTime due,
                              storage::StateBatch& batch) {
    MessageNumber number = retry_number(due);
    if (const auto later = group.messages.lower_bound(retry_number(due.next()));
        later != group.messages.begin())
        number = std::max(number, std::prev(later)->first);
    while (group.messages.contains(number))
        ++number;
    insert_retry(group, number, message);
    // A purged job may have had this key, so it does not count as new.
    batch.put_with(message_key(group.id, number).view(),
                   [&](RecordWriter& out) { write_message(out, message); });
}

std::optional<GroupMessage> SharedGroups::take(SharedGroup& group, MessageNumber number,
                                               Ending /*why*/, storage::StateBatch& batch) {
    const auto found = group.messages.find(number);
    if (found == group.messages.end()) return std::nullopt;
    const GroupMessage message = found->second;
    count(group, message, false);
    const bool retries = number >= kFirstRetry;
    if (retries) list_first_retry(group, false);
    group.messages.erase(found);
    if (retries && --group.retrying > 0) list_first_retry(group, true);
    batch.remove(message_key(group.id, number).view());
    return message;
}

void SharedGroups::erase(SharedGroup& group, storage::StateBatch& batch) {
    ASSERT(group.messages.empty(), "a group is erased with messages");
    batch.remove(group_key(group.name));
    if (group.has_counter) batch.remove(message_key(group.id, {}).view());
    by_id_.erase(group.id);
    by_filter_.erase({filter_of_group(group.name), group.name});
    groups_.erase(group.name);
}

void SharedGroups::mark(SharedGroup& group) {
    if (!group.dirty) dirty_.push_back(group.name);
    group.dirty = true;
}

void SharedGroups::end_entry(storage::StateBatch& batch) {
    for (const std::string& name : dirty_) {
        SharedGroup* group = find(name);
        if (group == nullptr) continue;
        group->dirty = false;
        batch.put_with(group_key(name), [&](RecordWriter& out) { write_group(out, *group); });
    }
    dirty_.clear();
}

uint64_t SharedGroups::digest() const {
    std::string bytes;
    RecordWriter out(bytes);
    out.u64(next_id_);
    for (const auto& [name, group] : groups_) {
        out.text(name);
        write_group(out, group);
        for (const auto& [number, message] : group.messages) {
            out.id(number);
            write_message(out, message);
        }
    }
    return hash64(bytes);
}

Status SharedGroups::load_group(std::string_view key, std::string_view value) {
    RecordReader in(value);
    const uint8_t first = in.u8();
    const auto version = static_cast<uint8_t>(first & ~kDeclaredFlag);
    SharedGroup group;
    if (first != version) group.declared = QueueSettings::read(in);
    group.id = in.u64();
    group.next = in.id<MessageNumber>();
    group.purge_at = in.id<ClusterTime>();
    const uint32_t members = in.u32();
    for (uint32_t i = 0; i < members && !in.failed(); ++i)
        group.members.push_back(GroupMember::read(in));
    if (version == kSpreadVersion) {
        group.home_id = in.u64();
        group.spread_serial = in.id<RouteSerial>();
        group.parts = GroupParts::read(in);
    }
    bool sane = version == (group.is_spread() ? kSpreadVersion : kVersion) && !key.empty() &&
                (!group.is_part() || group.spread_serial == RouteSerial());
    if (group.is_part() && mutated(RuleMutant::PartNotLoaded)) group.home_id = UINT64_MAX;
    if (!in.failed() && !in.rest().empty()) {
        group.cap = in.u32();
        sane = sane && group.cap != 0;
    }
    if (!sane || !in.finished() || group.id == 0 || group.id >= next_id_ ||
        group.next.value() == 0 || by_id_.contains(group.id)) {
        return corrupt_record("shared group", key);
    }
    group.name = key.substr(1);
    group.sum_up();
    SharedGroup& kept = groups_[group.name];
    kept = std::move(group);
    by_id_.emplace(kept.id, &kept);
    index(kept.name);
    return {};
}

Status SharedGroups::load_message(std::string_view key, std::string_view value,
                                  MessageStore& bodies) {
    storage::KeyReader at(key);
    at.u8();
    SharedGroup* group = find(at.u64());
    const MessageNumber number(at.u64());
    RecordReader in(value);
    const uint8_t version = in.u8();
    if (group != nullptr && number == MessageNumber() && !at.failed() && at.rest().empty()) {
        group->has_counter = true;
        group->next = std::max(group->next, in.id<MessageNumber>());
        return version == kVersion && in.finished() ? Status()
                                                    : corrupt_record("shared group counter", key);
    }
    GroupMessage message;
    message.body = in.id<BodyId>();
    message.bytes = in.u32();
    message.expires_at = in.id<ClusterTime>();
    message.qos = in.u8();
    if (at.failed() || !at.rest().empty() || group == nullptr || number.value() == 0 ||
        (number >= group->next && number < kFirstRetry) || !in.finished() || version != kVersion ||
        message.qos > 2 || !bodies.restore_reference(message.body)) {
        return corrupt_record("shared group message", key);
    }
    if (number >= kFirstRetry) {
        insert_retry(*group, number, message);
        return {};
    }
    count(*group, message, true);
    group->messages.emplace(number, message);
    return {};
}

Status SharedGroups::load(const storage::StateStore& store, MessageStore& bodies, Timers& timers) {
    Status result;
    Status scanned = store.scan(StateKey(Family::Group).view(), family_end(Family::Group),
                                [&](std::string_view key, std::string_view value) {
                                    result = load_group(key, value);
                                    return result.ok();
                                });
    if (!scanned.ok() || !result.ok()) return scanned.ok() ? result : scanned;
    scanned = store.scan(StateKey(Family::GroupEntry).view(), family_end(Family::GroupEntry),
                         [&](std::string_view key, std::string_view value) {
                             result = load_message(key, value, bodies);
                             return result.ok();
                         });
    for (const auto& [name, group] : groups_) {
        timers.restore(group.purge_at, TimerKind::GroupPurge, group.id);
    }
    return scanned.ok() ? result : scanned;
}

}  // namespace quorate::cluster
