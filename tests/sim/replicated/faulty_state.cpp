#include "tests/sim/replicated/faulty_state.h"

#include <algorithm>
#include <optional>

#include "storage/keys.h"

namespace quorate::sim::replicated {
namespace {

Error damaged_block() {
    return {ErrorCode::Corrupt, "a block of the state is damaged"};
}

}  // namespace

class FaultyState::Cursor final : public storage::StateCursor {
  public:
    Cursor(const FaultyState& state, std::string_view from, std::string_view to)
        : state_(state), from_(from), to_(to), records_(state.store_.cursor(from, to)) {
        begin_at(from);
    }

    [[nodiscard]] bool valid() const override { return status_.ok() && records_->valid(); }
    [[nodiscard]] std::string_view key() const override { return records_->key(); }
    [[nodiscard]] std::string_view value() const override { return records_->value(); }
    void next() override {
        records_->next();
        read();
    }
    void seek(std::string_view key) override {
        records_->seek(key);
        begin_at(std::max<std::string_view>(key, from_));
    }
    [[nodiscard]] Status status() const override { return status_ ? records_->status() : status_; }

  private:
    void begin_at(std::string_view key) {
        damage_ahead_.reset();
        const auto ahead = state_.damaged_.lower_bound(key);
        if (ahead != state_.damaged_.end() && (to_.empty() || *ahead < to_)) damage_ahead_ = *ahead;
        read();
    }
    void read() {
        if (status_) status_ = state_.may_read_();
        if (status_ && damage_ahead_ && (!records_->valid() || records_->key() >= *damage_ahead_))
            status_ = damaged_block();
    }

    const FaultyState& state_;
    const std::string from_;
    const std::string to_;
    const std::unique_ptr<storage::StateCursor> records_;
    std::optional<std::string> damage_ahead_;
    Status status_;
};

Status FaultyState::write(const storage::StateBatch& batch) {
    if (damaged_.empty()) return store_.write(batch);
    const std::size_t prefix_size = storage::state_prefix(GroupId(), Generation()).size();
    batch.for_each([&](const storage::StateChange& change) {
        if (change.op != storage::StateOp::RemoveRange || change.key.size() > prefix_size) return;
        std::erase_if(damaged_,
                      [&](const std::string& key) { return key.starts_with(change.key); });
    });
    return store_.write(batch);
}

Result<bool> FaultyState::get(std::string_view key, std::string& value) const {
    if (const Status readable = may_read_(); !readable) return readable.error();
    if (damaged_.contains(key)) return damaged_block();
    return store_.get(key, value);
}

std::unique_ptr<storage::StateCursor> FaultyState::cursor(std::string_view from,
                                                          std::string_view to) const {
    return std::make_unique<Cursor>(*this, from, to);
}

}  // namespace quorate::sim::replicated
