#include "storage/memtable/pending_changes.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include <endian.h>

#include "storage/keys.h"

namespace quorate::storage {
namespace {

// A tree node, and what the allocator rounds up.
constexpr std::size_t kNodeBytes = 128;

std::string key_and_value(const StateChange& change) {
    std::string bytes;
    bytes.reserve(change.key.size() + change.value.size());
    bytes.append(change.key).append(change.value);
    return bytes;
}

}  // namespace

PendingChanges::SearchKey::SearchKey(std::string_view text) : whole(text) {
    text.copy(reinterpret_cast<char*>(head.data()), sizeof(head));
    for (uint64_t& word : head)
        word = be64toh(word);
}

void PendingChanges::apply(const StateChange& change) {
    if (change.op != StateOp::RemoveRange) return change_key(change);
    if (change.key >= change.value) return;
    if (!change.run || !remove_singly(change)) remove_range(change.key, change.value);
}

void PendingChanges::change_key(const StateChange& change) {
    const bool removed = change.op == StateOp::Remove;
    const SearchKey search(change.key);
    const auto at = records_.lower_bound(search);
    const std::size_t size = change.key.size() + change.value.size();
    if (at == records_.end() || ByKey()(search, *at)) {
        const auto key_size = static_cast<uint32_t>(change.key.size());
        records_.insert(
            at, Record{search.head, key_and_value(change), key_size, removed, change.is_new});
        bytes_ += kNodeBytes + size;
        new_keys_ += change.is_new ? 1 : 0;
        tombstones_ += removed ? 1 : 0;
        return;
    }
    if (removed && at->is_new) {
        erase(at);
        return;
    }
    tombstones_ = tombstones_ + (removed ? 1 : 0) - (at->removed ? 1 : 0);
    at->removed = removed;
    if (at->bytes.size() == size) {
        change.value.copy(at->bytes.data() + at->key_size, change.value.size());
        return;
    }
    bytes_ = bytes_ - at->bytes.size() + size;
    // An assignment may keep the memory of a longer value.
    key_and_value(change).swap(at->bytes);
}

PendingChanges::Records::iterator PendingChanges::erase(Records::iterator at) {
    bytes_ -= kNodeBytes + at->bytes.size();
    if (at->is_new) --new_keys_;
    if (at->is_new) ++cancelled_;
    if (at->removed) --tombstones_;
    return records_.erase(at);
}

bool PendingChanges::remove_singly(const StateChange& range) {
    const KeyRun run = *range.run;
    const auto first = records_.lower_bound(SearchKey(range.key));
    const auto end = records_.lower_bound(SearchKey(range.value));
    const auto only_here =
        static_cast<uint64_t>(std::count_if(first, end, [](const Record& r) { return r.is_new; }));
    if (run.count > only_here + kSingleRemovalsMax) return false;
    if (run.count == only_here) {
        // Tombstones stay: they hide keys that the run does not count any more.
        for (auto at = first; at != end;)
            at = at->is_new ? erase(at) : std::next(at);
        return true;
    }
    std::string key(range.key);
    for (uint64_t i = 0; i < run.count; ++i) {
        key.resize(key.size() - sizeof(uint64_t));
        append_key_u64(key, run.first + i);
        change_key({.op = StateOp::Remove, .key = key});
    }
    return true;
}

void PendingChanges::remove_range(std::string_view from, std::string_view to) {
    for (auto at = records_.lower_bound(SearchKey(from)); at != records_.end() && at->key() < to;)
        at = erase(at);
    std::string begin(from);
    std::string end(to);
    auto at = ranges_.lower_bound(from);
    if (at != ranges_.begin() && std::prev(at)->second >= from) --at;
    for (; at != ranges_.end() && at->first <= end; at = ranges_.erase(at)) {
        begin = std::min(begin, at->first);
        end = std::max(end, at->second);
        bytes_ -= kNodeBytes + at->first.size() + at->second.size();
    }
    bytes_ += kNodeBytes + begin.size() + end.size();
    ranges_.emplace_hint(at, std::move(begin), std::move(end));
}

void PendingChanges::clear() {
    records_.clear();
    ranges_.clear();
    new_keys_ = tombstones_ = cancelled_ = 0;
    bytes_ = 0;
}

Lookup PendingChanges::find(std::string_view key, std::string& value) const {
    if (const auto at = records_.find(SearchKey(key)); at != records_.end()) {
        if (at->removed) return Lookup::Removed;
        value.assign(at->value());
        return Lookup::Found;
    }
    const auto after = ranges_.upper_bound(key);
    const bool covered = after != ranges_.begin() && key < std::prev(after)->second;
    return covered ? Lookup::Removed : Lookup::Unknown;
}

bool PendingChanges::overlaps(std::string_view from, std::string_view to) const {
    const auto record = records_.lower_bound(SearchKey(from));
    if (record != records_.end() && (to.empty() || record->key() < to)) return true;
    const auto after = to.empty() ? ranges_.end() : ranges_.lower_bound(to);
    return after != ranges_.begin() && from < std::prev(after)->second;
}

std::vector<StateChange> PendingChanges::list() const {
    std::vector<StateChange> changes;
    changes.reserve(size());
    for (const auto& [from, to] : ranges_)
        changes.push_back({.op = StateOp::RemoveRange, .key = from, .value = to});
    for (const Record& record : records_) {
        const StateOp op = record.removed ? StateOp::Remove : StateOp::Put;
        changes.push_back({.op = op, .key = record.key(), .value = record.value()});
    }
    return changes;
}

}  // namespace quorate::storage
