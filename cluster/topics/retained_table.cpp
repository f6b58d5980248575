#include "cluster/topics/retained_table.h"

#include <algorithm>

#include "cluster/mutants.h"
#include "cluster/topics/state_key.h"
#include "proto/base/bytes.h"
#include "proto/base/hash.h"
#include "proto/mqtt/origin.h"
#include "proto/mqtt/topic.h"
#include "storage/state_store.h"

namespace quorate::cluster {

namespace {

constexpr uint8_t kVersion = 1;

bool expired(ClusterTime expires_at, ClusterTime now) {
    return expires_at.value() != 0 && expires_at <= now;
}

// What every matching topic begins with.
std::string_view literal_prefix(std::string_view filter) {
    const std::size_t wildcard = filter.find_first_of("+#");
    if (wildcard == std::string_view::npos) return filter;
    std::string_view head = filter.substr(0, wildcard);
    // "a/#" also matches "a" (MQTT 5 §4.7.1.2).
    if (filter[wildcard] == '#' && head.ends_with('/')) head.remove_suffix(1);
    return head;
}

std::string_view level_at(std::string_view name, std::size_t begin) {
    return name.substr(begin, std::min(name.find('/', begin), name.size()) - begin);
}

// Above every topic that begins with `head`, which is empty or ends with a separator.
std::string above_levels(std::string_view head) {
    if (head.empty()) return "\xFF";  // not in UTF-8
    std::string key(head);
    ++key.back();
    return key;
}

// No topic from `topic`, which does not match, up to the returned key does. Empty: nothing is
// known.
std::string next_candidate(std::string_view filter, std::string_view topic) {
    for (std::size_t in_filter = 0, in_topic = 0; in_topic <= topic.size();) {
        const std::string_view head = topic.substr(0, in_topic);
        if (in_filter > filter.size()) return above_levels(head);
        const std::string_view wanted = level_at(filter, in_filter);
        const std::string_view found = level_at(topic, in_topic);
        if (wanted == "#") break;
        if (wanted != "+" && wanted != found) {
            std::string key = std::string(head).append(wanted);
            if (topic < key) return key;
            // "a-b" lies between "a" and "a/b".
            key.push_back('/');
            return topic < key ? key : above_levels(head);
        }
        in_filter += wanted.size() + 1;
        in_topic += found.size() + 1;
    }
    return {};
}

}  // namespace

RetainedTable::~RetainedTable() {
    if (users_ == nullptr) return;
    for (const auto& [topic, retained] : topics_)
        count(retained, -1);
}

bool RetainedTable::has_room(const mqtt::MessageView& view, std::size_t bytes) const {
    if (view.exempt) return true;
    const uint64_t used = bytes_ - exempt_bytes_;
    const auto found = topics_.find(view.topic);
    if (found == topics_.end() || found->second.exempt)
        return topics_.size() - exempt_ < limits_.topics_max && used + bytes <= limits_.bytes_max;
    return bytes <= found->second.bytes || used - found->second.bytes + bytes <= limits_.bytes_max;
}

bool RetainedTable::superseded(const mqtt::MessageView& view) const {
    const auto writer = RetainedWriter::of(view.origin);
    if (!writer) return false;
    const auto stored = writers_.find(view.topic);
    return stored != writers_.end() && writer->older_than(stored->second);
}

bool RetainedTable::holds_exempt(std::string_view topic) const {
    if (exempt_ == 0) return false;
    const auto found = topics_.find(topic);
    return found != topics_.end() && found->second.exempt;
}

bool RetainedTable::put(ClusterTime now, std::string_view message, const mqtt::MessageView& view,
                        storage::StateBatch& batch) {
    const uint32_t bytes = mqtt::counted_size(message);
    if (!has_room(view, bytes)) return false;
    ClusterTime expires_at;
    if (view.message_expiry_s) {
        expires_at = ClusterTime(now.value() + uint64_t{*view.message_expiry_s} * 1000);
    }
    if (const auto found = topics_.find(view.topic); found != topics_.end()) forget(found);
    add(view, expires_at, bytes);
    batch.put_with(StateKey(Family::Retained).last_text(view.topic).view(), [&](RecordWriter& out) {
        out.u8(kVersion);
        out.id(expires_at);
        out.raw(message);
    });
    return true;
}

void RetainedTable::remove(std::string_view topic, storage::StateBatch& batch) {
    const auto found = topics_.find(topic);
    if (found == topics_.end()) return;
    forget(found);
    batch.remove(StateKey(Family::Retained).last_text(topic).view());
}

void RetainedTable::remove_exempt(storage::StateBatch& batch) {
    for (auto at = topics_.begin(); exempt_ > 0;) {
        const auto each = at++;
        if (!each->second.exempt) continue;
        batch.remove(StateKey(Family::Retained).last_text(each->first).view());
        forget(each);
    }
}

uint32_t RetainedTable::purge(ClusterTime now, uint32_t max, storage::StateBatch& batch) {
    uint32_t removed = 0;
    while (removed < max && !expiring_.empty() && expiring_.begin()->first <= now) {
        const std::string topic = expiring_.begin()->second;
        remove(topic, batch);
        ++removed;
    }
    return removed;
}

std::optional<ClusterTime> RetainedTable::next_expiry() const {
    if (expiring_.empty()) return std::nullopt;
    return expiring_.begin()->first;
}

void RetainedTable::add(const mqtt::MessageView& view, ClusterTime expires_at, uint32_t bytes) {
    Retained retained{expires_at, bytes};
    retained.user = mqtt::charged_user(view) & 0xFFFFFFU;
    retained.exempt = view.exempt;
    if (retained.exempt) {
        ++exempt_;
        exempt_bytes_ += retained.bytes;
    }
    const std::string_view topic = view.topic;
    if (const auto writer = RetainedWriter::of(view.origin)) writers_.emplace(topic, *writer);
    topics_.emplace(topic, retained);
    bytes_ += retained.bytes;
    count(retained, 1);
    if (usage_ != nullptr && !retained.exempt) usage_->add_retained(topic, 1, bytes);
    if (retained.expires_at.value() != 0) expiring_.emplace(retained.expires_at, topic);
}

void RetainedTable::forget(Topics::iterator at) {
    bytes_ -= at->second.bytes;
    if (at->second.exempt) {
        --exempt_;
        exempt_bytes_ -= at->second.bytes;
    }
    count(at->second, -1);
    if (usage_ != nullptr && !at->second.exempt)
        usage_->add_retained(at->first, -1, at->second.bytes);
    if (at->second.expires_at.value() != 0) expiring_.erase({at->second.expires_at, at->first});
    writers_.erase(at->first);
    topics_.erase(at);
}

void RetainedTable::count(const Retained& retained, int difference) {
    if (users_ == nullptr || retained.user == 0) return;
    users_->changed(UserCounts::Of::Retained, retained.user, difference);
}

Result<bool> RetainedTable::read(Topics::const_iterator at, ClusterTime now,
                                 const storage::StateStore& store, const Visit& visit) const {
    StateKey key(Family::Retained);
    key.last_text(at->first);
    std::string value;
    const Result<bool> found = store.get(key.view(), value);
    if (!found.ok()) return found.error();
    RecordReader in(value);
    const uint8_t version = in.u8();
    const auto expires_at = in.id<ClusterTime>();
    auto message = mqtt::decode_message(in.rest());
    if (!*found || version != kVersion || !message || message->topic != at->first) {
        return corrupt_record("retained message", key.view());
    }
    message->retain = true;
    if (expires_at.value() != 0) {
        // Rounded up: never early (G8).
        message->message_expiry_s =
            static_cast<uint32_t>((expires_at.value() - now.value() + 999) / 1000);
    }
    return visit(*message);
}

Result<bool> RetainedTable::get(std::string_view topic, ClusterTime now,
                                const storage::StateStore& store, const Visit& visit) const {
    const auto found = topics_.find(topic);
    if (found == topics_.end() || expired(found->second.expires_at, now)) return false;
    const Result<bool> done = read(found, now, store, visit);
    if (!done.ok()) return done;
    return true;
}

RetainedTable::Topics::const_iterator RetainedTable::first(std::string_view prefix,
                                                           std::string_view cursor) const {
    return cursor.empty() || cursor < prefix ? topics_.lower_bound(prefix)
                                             : topics_.upper_bound(cursor);
}

RetainedTable::Topics::const_iterator RetainedTable::skip(Topics::const_iterator at,
                                                          std::string_view filter) const {
    const std::string key = next_candidate(filter, at->first);
    ++at;
    return at == topics_.end() || at->first >= key ? at : topics_.lower_bound(key);
}

bool RetainedTable::at_most(std::string_view filter, std::string_view cursor, uint64_t bytes,
                            uint32_t steps) const {
    const std::string_view prefix = literal_prefix(filter);
    for (auto at = first(prefix, cursor); at != topics_.end() && at->first.starts_with(prefix);) {
        if (steps-- == 0) return mutated(RuleMutant::SurveyCutIsNone);
        if (!mqtt::filter_matches(filter, at->first)) {
            at = skip(at, filter);
            continue;
        }
        if (at->second.bytes > bytes) return false;
        bytes -= at->second.bytes;
        ++at;
    }
    return true;
}

Result<std::optional<std::string>> RetainedTable::scan(std::string_view filter,
                                                       std::string_view cursor, uint32_t steps,
                                                       ClusterTime now,
                                                       const storage::StateStore& store,
                                                       const Visit& visit) const {
    const std::string_view prefix = literal_prefix(filter);
    std::optional<std::string> last;
    for (auto at = first(prefix, cursor); at != topics_.end() && at->first.starts_with(prefix);) {
        if (steps-- == 0) return last.has_value() ? last : std::optional(std::string(cursor));
        last = at->first;
        if (!mqtt::filter_matches(filter, at->first)) {
            at = skip(at, filter);
            continue;
        }
        const auto found = at++;
        if (expired(found->second.expires_at, now)) continue;
        const Result<bool> more = read(found, now, store, visit);
        if (!more.ok()) return more.error();
        if (!*more) return last;
    }
    return std::optional<std::string>{};
}

std::pair<std::string_view, uint32_t> RetainedTable::first_from(std::string_view from,
                                                                ClusterTime now) const {
    constexpr int kSkippedMax = 64;
    auto at = topics_.lower_bound(from);
    for (int skipped = 0; at != topics_.end(); ++at, ++skipped) {
        if (!expired(at->second.expires_at, now) || skipped == kSkippedMax)
            return {at->first, at->second.bytes};
    }
    return {};
}

std::string RetainedTable::walk(const TopicRange& range, uint32_t max, const Walk& visit) const {
    for (auto at = topics_.lower_bound(range.from);
         at != topics_.end() && (range.to.empty() || at->first < range.to); ++at) {
        if (max-- == 0) return at->first;
        visit(at->first, at->second.bytes, at->second.exempt);
    }
    return {};
}

uint64_t RetainedTable::digest() const {
    uint64_t hash = hash64("retained");
    for (const auto& [topic, retained] : topics_) {
        hash = hash64(topic, hash ^ retained.expires_at.value() ^ (uint64_t{retained.bytes} << 40));
    }
    return hash;
}

Status RetainedTable::load_record(std::string_view key, std::string_view value) {
    RecordReader in(value);
    const uint8_t version = in.u8();
    const auto expires_at = in.id<ClusterTime>();
    const auto message = mqtt::decode_message(in.rest());
    if (version != kVersion || in.failed() || !message || key.empty() ||
        message->topic != key.substr(1) || topics_.contains(message->topic)) {
        return corrupt_record("retained message", key);
    }
    add(*message, expires_at, mqtt::counted_size(in.rest()));
    return {};
}

Status RetainedTable::load(const storage::StateStore& store) {
    Status result;
    const Status scanned =
        store.scan(StateKey(Family::Retained).view(), family_end(Family::Retained),
                   [&](std::string_view key, std::string_view value) {
                       result = load_record(key, value);
                       return result.ok();
                   });
    return scanned.ok() ? result : scanned;
}

}  // namespace quorate::cluster
