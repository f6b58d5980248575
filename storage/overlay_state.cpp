#include "storage/overlay_state.h"

#include <algorithm>
#include <vector>

namespace quorate::storage {

class OverlayState::Cursor final : public StateCursor {
  public:
    Cursor(const OverlayState& store, std::string_view from, std::string_view to)
        : changes_(store.changes_),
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
        settle();
    }
    [[nodiscard]] Status status() const override {
        return below_ != nullptr ? below_->status() : Status();
    }

  private:
    [[nodiscard]] bool below_valid() const { return below_ != nullptr && below_->valid(); }
    [[nodiscard]] bool at_change() const {
        return change_ != end_ && (!below_valid() || change_->first <= below_->key());
    }
    void step() {
        if (!at_change()) return below_->next();
        if (below_valid() && below_->key() == change_->first) below_->next();
        ++change_;
    }
    void settle() {
        while (at_change() && !change_->second)
            step();
    }

    const Changes& changes_;
    const std::string from_;
    const Changes::const_iterator end_;
    Changes::const_iterator change_;
    const std::unique_ptr<StateCursor> below_;
};

Status OverlayState::write(const StateBatch& batch) {
    Status status;
    batch.for_each([&](const StateChange& change) {
        if (!status) return;
        switch (change.op) {
            case StateOp::Put:
                changes_.insert_or_assign(std::string(change.key), std::string(change.value));
                break;
            case StateOp::Remove:
                remove(change.key);
                break;
            case StateOp::RemoveRange:
                status = remove_range(change.key, change.value);
                break;
        }
    });
    return status;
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

Status OverlayState::remove_range(std::string_view from, std::string_view to) {
    if (!to.empty() && to <= from) return {};
    std::vector<std::string> keys;
    Status scanned = scan(from, to, [&keys](std::string_view key, std::string_view /*value*/) {
        keys.emplace_back(key);
        return true;
    });
    for (const std::string& key : keys)
        remove(key);
    return scanned;
}

Result<bool> OverlayState::get(std::string_view key, std::string& value) const {
    const auto changed = changes_.find(key);
    if (changed == changes_.end()) return below_ != nullptr ? below_->get(key, value) : false;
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
