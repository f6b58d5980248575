// The kind `history`. Its shard writes the log, so the holder only keeps the session's limits and
// subscriptions in step with the definition. Spec: G13.
#pragma once

#include <memory>

#include "broker/connector/definition/driver.h"

namespace quorate::broker::connector {

// Requires: its kind has Queues::Log, so that `settings.queue` has history.age and history.bytes.
[[nodiscard]] std::unique_ptr<Driver> read_history(Section& connector, const Settings& settings);

}  // namespace quorate::broker::connector
