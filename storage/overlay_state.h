// A state store that keeps its changes in memory, over another one that it only reads.
//
// *Thread*: one at a time. *Owner*: the caller; the store below outlives it. *Errors*: those of the
// store below. *Bounded*: by the caller, whose writes all stay in memory. Unlike other stores', a
// cursor is no snapshot: nothing may be written while one is in use.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "storage/state_store.h"

namespace quorate::storage {

class OverlayState final : public StateStore {
  public:
    // Null: there is nothing below.
    explicit OverlayState(const StateStore* below) : below_(below) {}

    [[nodiscard]] Status write(const StateBatch& batch) override;
    [[nodiscard]] Result<bool> get(std::string_view key, std::string& value) const override;
    [[nodiscard]] std::unique_ptr<StateCursor> cursor(std::string_view from,
                                                      std::string_view to) const override;
    [[nodiscard]] Status flush() override { return {}; }
    [[nodiscard]] uint64_t approximate_bytes() const override;

  private:
    class Cursor;
    // None: the key is removed.
    using Changes = std::map<std::string, std::optional<std::string>, std::less<>>;

    void remove(std::string_view key);
    void remove_range(std::string_view from, std::string_view to);
    // The end of the removed range that holds the key, or null.
    [[nodiscard]] const std::string* removed_until(std::string_view key) const;

    const StateStore* below_;
    Changes changes_;  // newer than any range around them
    // Ranges that hide keys below: from -> to, where empty means to the end. They do not touch.
    std::map<std::string, std::string, std::less<>> removed_;
};

}  // namespace quorate::storage
