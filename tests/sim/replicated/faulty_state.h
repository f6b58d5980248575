// A state store whose reads fail: for a while with Io, or for good where it is damaged.
//
// Damage is that of a block in a file. It sits at a key, ends every read that comes past it, and
// lasts until the whole generation is removed. *Thread*: one. *Owner*: Disk.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "storage/state_store.h"

namespace quorate::sim::replicated {

class FaultyState final : public storage::StateStore {
  public:
    // `may_read` is asked before each record, and gives the Io error.
    FaultyState(storage::StateStore& store, std::function<Status()> may_read)
        : store_(store), may_read_(std::move(may_read)) {}

    void damage(std::string key) { damaged_.insert(std::move(key)); }
    // At this key or a later one.
    [[nodiscard]] bool damaged_from(std::string_view key) const {
        return damaged_.lower_bound(key) != damaged_.end();
    }

    [[nodiscard]] Status write(const storage::StateBatch& batch) override;
    [[nodiscard]] Result<bool> get(std::string_view key, std::string& value) const override;
    [[nodiscard]] std::unique_ptr<storage::StateCursor> cursor(std::string_view from,
                                                               std::string_view to) const override;
    [[nodiscard]] Status flush() override { return store_.flush(); }
    [[nodiscard]] uint64_t approximate_bytes() const override { return store_.approximate_bytes(); }

  private:
    class Cursor;

    storage::StateStore& store_;
    const std::function<Status()> may_read_;
    std::set<std::string, std::less<>> damaged_;
};

}  // namespace quorate::sim::replicated
