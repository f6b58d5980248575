// Completes a change of the users with their tombstones: a removed user gets one, and a user who is
// put loses it. Every command that changes users passes here, so none can forget that.
//
// Pure. Thread: any. Errors: none.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "cluster/meta/user_table.h"

namespace quorate::cluster {

class UserTombstones {
  public:
    // The texts that `changes` refer to outlive it.
    UserTombstones(const UserTable& before, std::span<const TextChange> changes);
    UserTombstones(const UserTombstones&) = delete;
    UserTombstones& operator=(const UserTombstones&) = delete;

    // To be applied in place of `changes`. A tombstone that a command puts itself is left out if
    // the name has a user or a tombstone already, but two of a line are merged: see LineNote.
    [[nodiscard]] std::span<const TextChange> all_changes() const { return all_; }

  private:
    std::map<std::string, std::optional<std::string>> tombstones_;  // as they will be, by key
    std::vector<TextChange> all_;
};

}  // namespace quorate::cluster
