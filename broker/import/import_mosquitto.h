// quorate --import-mosquitto: fills an empty data directory from a mosquitto.db.
//
// Thread: main, in place of a server. Memory: the file, its records, and the indexes that a running
// node keeps for the same data.
#pragma once

#include <string>

#include "broker/config/config.h"
#include "cluster/runtime/cluster.h"

namespace quorate::broker {

// Prints progress and errors to standard error, and a summary to standard output. Returns the exit
// code: 1 for a problem with the file, 2 with the configuration, 3 with the data directory.
[[nodiscard]] int import_mosquitto(const Config& config, const cluster::ClusterOptions& options,
                                   const std::string& file);

}  // namespace quorate::broker
