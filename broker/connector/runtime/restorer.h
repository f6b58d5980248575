// Changes the connectors of a backup for the cluster that begins with it. A bridge keeps its client
// ID, and so its session at the remote broker. Connectors with a remote system are paused, because
// the cluster that made the backup may still be running. That includes those which only the
// configuration file defines: the old cluster may have got them after the backup.
//
// Pure. Thread: one. Errors: none; a record that cannot be read stays as it is.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "broker/connector/definition/definition.h"
#include "cluster/runtime/cluster.h"

namespace quorate::broker::connector {

class Restorer {
  public:
    // With `resume`, no connector is paused. `file` is what the configuration of `node` defines.
    Restorer(bool resume, const DefinitionSource& file, std::string node);

    // See cluster::RestoreConnectors.
    void restore(cluster::MetaTexts& records, uint64_t old_cluster);
    // Returns the lines that say how to resume the paused connectors, or "" if there are none.
    [[nodiscard]] std::string advice() const;

  private:
    [[nodiscard]] std::string restored(const std::string& name, const std::string& bytes,
                                       uint64_t old_cluster);

    const bool resume_;
    const std::string node_;
    std::vector<Definition> of_file_;
    std::vector<std::string> paused_;
};

}  // namespace quorate::broker::connector
