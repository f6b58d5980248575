// Holds what `meta` keeps for `quoratectl apply`: the staged changes that wait to be switched (put
// into effect), and the writer that applied each record.
//
// A stage has no effect until it is switched, so no stage waits for another. A switch ends all
// stages, because the others were planned against the state before it.
//
// Pure. Thread: one at a time while it changes; copies share the large parts. Owner: MetaState.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/meta/broker_records.h"
#include "cluster/meta/meta_command.h"
#include "cluster/meta/meta_records.h"

namespace quorate::storage {
class StateBatch;
}

namespace quorate::cluster {

class Staging {
  public:
    // style-exempt(shared_ptr): copies of the state share the encoded parts.
    using Part = std::shared_ptr<const std::string>;
    using Stages = std::map<uint64_t, std::vector<Part>>;

    static constexpr std::size_t kStagesMax = 16;
    static constexpr std::size_t kWritersMax = 4'000'000;

    // Returns the stage that was switched last, or 0 if there is none yet.
    [[nodiscard]] uint64_t switched() const { return switched_; }
    [[nodiscard]] const Stages& stages() const { return stages_; }
    // Returns nullopt unless the stage has exactly `parts` parts. The views point into this object.
    [[nodiscard]] std::optional<std::vector<RecordChange>> changes_of(uint64_t stage,
                                                                      uint32_t parts) const;
    // Returns an empty view if no `apply` has written the record.
    [[nodiscard]] std::string_view writer_of(RecordKind kind, std::string_view name) const;
    // Calls `visit` with each record's name and writer, in order of name, until it returns false.
    void scan_writers(RecordKind kind,
                      const std::function<bool(std::string_view, std::string_view)>& visit) const;

    [[nodiscard]] MetaCode add(const StageChanges& command, storage::StateBatch& batch);
    void drop(uint64_t stage, storage::StateBatch& batch);
    // Records the writers of `changes` and ends every stage. Returns false, and changes nothing, if
    // there would be more than kWritersMax writers.
    [[nodiscard]] bool finish(uint64_t stage, std::span<const RecordChange> changes,
                              storage::StateBatch& batch);

    // Loads one stored record; call it in key order. Returns false if the record is damaged.
    [[nodiscard]] bool take(uint8_t kind, std::string_view key, std::string_view value);
    void digest(RecordWriter& out) const;

  private:
    uint64_t switched_ = 0;
    Stages stages_;
    UserTable writers_;  // keyed by the record's kind (one byte) and name
};

// Finds abandoned stages, which have not grown for kPatience. The leader of `meta` drops them.
class StageWatch {
  public:
    static constexpr std::chrono::seconds kPatience{120};

    [[nodiscard]] std::vector<DropStage> abandoned(const Staging& staging,
                                                   std::chrono::nanoseconds now);

  private:
    // Maps a stage and its number of parts to the time at which that pair was first seen.
    std::map<std::pair<uint64_t, uint32_t>, std::chrono::nanoseconds> seen_;
};

}  // namespace quorate::cluster
