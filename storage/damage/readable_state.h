// What can still be read of one replica's state, for a salvage: damaged blocks are passed over, and
// the sound records in them are recovered.
//
// Thread: the only one of its process that works, since it forks. Owner: the salvage; the engine
// outlives it. Errors: Io; writes are refused. Bounded: recovered records stay in memory.
#pragma once

#include <string>
#include <vector>

#include "storage/read_only_engine.h"
#include "storage/state_store.h"

namespace quorate::storage {

class ReadableState final : public StateStore {
  public:
    // Keys are without the prefix.
    ReadableState(ReadOnlyEngine& engine, std::string prefix)
        : engine_(engine), view_(engine.state(), std::move(prefix)) {}

    struct Hole {
        std::string before;  // the last readable key; empty: none
        std::string end;     // from here on keys can be read again
    };
    // Reads everything, before any other call. `recovered` gets the sound records of the holes.
    [[nodiscard]] Status find_holes(StateBatch& recovered);
    [[nodiscard]] const std::vector<Hole>& holes() const { return holes_; }

    Status write(const StateBatch& /*batch*/) override {
        return Error{ErrorCode::Io, "the state is read-only"};
    }
    [[nodiscard]] Result<bool> get(std::string_view key, std::string& value) const override;
    [[nodiscard]] std::unique_ptr<StateCursor> cursor(std::string_view from,
                                                      std::string_view to) const override;
    Status flush() override { return {}; }
    [[nodiscard]] uint64_t approximate_bytes() const override { return view_.approximate_bytes(); }

  private:
    class Cursor;

    [[nodiscard]] std::string end_of_hole(std::string inside) const;
    void recover(const Hole& hole, StateBatch& recovered) const;

    ReadOnlyEngine& engine_;
    const StateView view_;
    std::vector<Hole> holes_;  // ascending
};

}  // namespace quorate::storage
