// Changes the connectors of a backup for the cluster that begins with it. A bridge keeps its client
// ID, and so its session at the remote broker. Connectors with a remote system are paused, because
// the cluster that made the backup may still be running.
//
// Pure. Thread: one. Errors: none; a record that cannot be read stays as it is.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace quorate::broker::connector {

class Restorer {
  public:
    // With `resume`, no connector is paused.
    explicit Restorer(bool resume) : resume_(resume) {}

    // See cluster::RestoreConnector.
    [[nodiscard]] std::string restore(const std::string& name, const std::string& bytes,
                                      uint64_t old_cluster);
    // Returns the lines that say how to resume the paused connectors, or "" if there are none.
    [[nodiscard]] std::string advice() const;

  private:
    const bool resume_;
    std::vector<std::string> paused_;
};

}  // namespace quorate::broker::connector
