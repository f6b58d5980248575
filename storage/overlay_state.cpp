#include "storage/overlay_state.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace quorate::storage {

class OverlayState::Cursor final : public StateCursor {
  public:
    Cursor(const OverlayState& store, std::string_view from, std::string_view to)
        : store_(store),
          changes_(store.changes_),
          from_(from),
          end_(to.empty() ? changes_.end() : changes_.lower_bound(std::max(from, to))),
          change_(changes_.lower_bound(from)),
          below_(store.below_ != nullptr ? store.below_->cursor(from, to) : nullptr) {
        settle();
    }

    [[nodiscard]] bool valid() const override {
        return below_valid() || (change_ != end_ && status().ok());
    }
    [[nodiscard]] std::string_view key() const override {
        return at_change() ? std::string_view(change_->first) : below_->key();
    }
    [[nodiscard]] std::string_view value() const override {
        return at_change() ? std::string_view(*change_->second) : below_->value();
    }
    void next() override {
        step();
        settle();
    }
    void seek(std::string_view key) override {
        key = std::max<std::string_view>(key, from_);
        const bool beyond = end_ != changes_.end() && key >= end_->first;
        change_ = beyond ? end_ : changes_.lower_bound(key);
        if (below_ != nullptr) below_->seek(key);
        below_ended_ = false;
        settle();
    }
    [[nodiscard]] Status status() const override {
        return below_ != nullptr ? below_->status() : Status();
    }

  private:
    [[nodiscard]] bool below_valid() const {
        return below_ != nullptr && !below_ended_ && below_->valid();
    }
    [[nodiscard]] bool at_change() const {
        return change_ != end_ && (!below_valid() || change_->first <= below_->key());
    }
    void step() {
        if (!at_change()) return below_->next();
        if (below_valid() && below_->key() == change_->first) below_->next();
        ++change_;
    }
    void settle() {
        for (skip_removed(); at_change() && !change_->second; skip_removed())
            step();
    }
    void skip_removed() {
        while (below_valid()) {
            const std::string* until = store_.removed_until(below_->key());
            if (until == nullptr) return;
            below_ended_ = until->empty();
            if (!below_ended_) below_->seek(*until);
        }
    }

    const OverlayState& store_;
    const Changes& changes_;
    const std::string from_;
    const Changes::const_iterator end_;
    Changes::const_iterator change_;
    const std::unique_ptr<StateCursor> below_;
    bool below_ended_ = false;  // the rest of it is removed
};

Status OverlayState::write(const StateBatch& batch) {
    batch.for_each([&](const StateChange& change) {
        switch (change.op) {
            case StateOp::Put:
                changes_.insert_or_assign(std::string(change.key), std::string(change.value));
                break;
            case StateOp::Remove:
                remove(change.key);
                break;
            case StateOp::RemoveRange:
                remove_range(change.key, change.value);
                break;
        }
    });
    return {};
}

// A key that was only ever here leaves no mark, so that consumed queues cost later scans nothing.
void OverlayState::remove(std::string_view key) {
    std::string value;
    const Result<bool> below = below_ != nullptr ? below_->get(key, value) : Result<bool>(false);
    if (below && !*below) {
        changes_.erase(std::string(key));
    } else {
        changes_.insert_or_assign(std::string(key), std::nullopt);
    }
}

// The range is kept, not its keys: it may hold a history of many gigabytes.
void OverlayState::remove_range(std::string_view from, std::string_view to) {
    if (!to.empty() && to <= from) return;
    changes_.erase(changes_.lower_bound(from),
                   to.empty() ? changes_.end() : changes_.lower_bound(to));
    std::string begin(from);
    std::string end(to);
    auto at = removed_.lower_bound(from);
    if (at != removed_.begin() && (std::prev(at)->second.empty() || std::prev(at)->second >= from))
        --at;
    for (; at != removed_.end() && (end.empty() || at->first <= end); at = removed_.erase(at)) {
        begin = std::min(begin, at->first);
        if (!end.empty() && (at->second.empty() || at->second > end)) end = at->second;
    }
    removed_.emplace_hint(at, std::move(begin), std::move(end));
}

const std::string* OverlayState::removed_until(std::string_view key) const {
    const auto after = removed_.upper_bound(key);
    if (after == removed_.begin()) return nullptr;
    const std::string& end = std::prev(after)->second;
    return end.empty() || key < end ? &end : nullptr;
}

Result<bool> OverlayState::get(std::string_view key, std::string& value) const {
    const auto changed = changes_.find(key);
    if (changed == changes_.end()) {
        if (below_ == nullptr || removed_until(key) != nullptr) return false;
        return below_->get(key, value);
    }
    if (changed->second) value = *changed->second;
    return changed->second.has_value();
}

std::unique_ptr<StateCursor> OverlayState::cursor(std::string_view from,
                                                  std::string_view to) const {
    return std::make_unique<Cursor>(*this, from, to);
}

uint64_t OverlayState::approximate_bytes() const {
    uint64_t bytes = below_ != nullptr ? below_->approximate_bytes() : 0;
    for (const auto& [key, value] : changes_)
        bytes += key.size() + (value ? value->size() : 0);
    return bytes;
}

}  // namespace quorate::storage
