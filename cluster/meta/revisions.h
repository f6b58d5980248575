// Counts the changes of each definition, so that a write can depend on what its caller has read.
//
// A change raises the revision by one. A new definition begins above every revision that a removed
// one of its kind had, so a name never gets a revision twice. Revision 1 is not stored, so what was
// there before the counting began has it without being rewritten. A connector's revision is in its
// record, where the nodes that run it read it.
//
// The counting begins with the first ChangeDefinitions. So do the checks that came with it, since
// earlier log entries must apply as they did.
//
// Pure. Thread: one at a time while it changes; copies share the table. Owner: MetaState.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "cluster/meta/definition_kinds.h"
#include "cluster/meta/user_table.h"

namespace quorate::storage {
class StateBatch;
}

namespace quorate::cluster {

class Revisions {
  public:
    struct Step {
        const DefinitionKind* kind = nullptr;
        std::string_view key;
        std::string_view before;  // these two are empty if there is no record
        std::string_view after;
    };

    [[nodiscard]] bool started() const { return started_; }
    // Returns 0 if `text` defines nothing, or if the counting has not begun.
    [[nodiscard]] uint64_t of(const DefinitionKind& kind, std::string_view key,
                              std::string_view text) const;
    // Returns the revision that follows `present`, which is 0 for a new definition.
    [[nodiscard]] uint64_t next(DefinitionId kind, uint64_t present) const;
    // Keyed by the table (one byte) and the key.
    [[nodiscard]] const UserTable& stored() const { return stored_; }

    void start(storage::StateBatch& batch);
    // Requires: started(), and each key comes once.
    void count(std::span<const Step> steps, storage::StateBatch& batch);
    // The cluster that made a backup may have gone on, so a restored one gives out only revisions
    // far above those of the backup, of which `highest` is the highest in a connector.
    void skip_ahead(uint64_t highest, storage::StateBatch& batch);

    // Loads one stored record; call it in key order. Returns false if the record is damaged.
    [[nodiscard]] bool take(std::string_view key, std::string_view value);
    void digest(RecordWriter& out) const;

  private:
    void write_bounds(RecordWriter& out) const;

    bool started_ = false;
    uint64_t skipped_ = 0;               // every new revision is above it
    std::array<uint64_t, 5> removed_{};  // the highest of a removed definition, by DefinitionId
    UserTable stored_;
};

// The revision is the one field of a connector's record that `meta` reads. An unreadable record has
// revision 1, and is not changed.
[[nodiscard]] uint64_t connector_revision(std::string_view record);
void set_connector_revision(std::string& record, uint64_t revision);

}  // namespace quorate::cluster
