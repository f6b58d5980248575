// Decides what of a mosquitto.db is imported, who owns each session, and what the operator is told.
//
// Pure. Thread: any. Errors: none; import_limits.h checks the result.
#pragma once

#include <cstdint>
#include <list>
#include <string>
#include <string_view>
#include <vector>

#include "broker/config/config.h"
#include "broker/import/mosquitto_db.h"
#include "cluster/runtime/cluster.h"

namespace quorate::broker {

class QueueRules;

// Of what is not in the data, or is there in another form.
struct ImportCounts {
    uint64_t expired_retained = 0;
    uint64_t expired_sessions = 0;
    uint64_t expired_queued = 0;
    uint64_t system_retained = 0;
    uint64_t bridge_sessions = 0;
    uint64_t of_skipped_sessions = 0;  // messages
    uint64_t qos0_queued = 0;
    uint64_t invalid = 0;       // messages and subscriptions
    uint64_t unreferenced = 0;  // messages
    uint64_t shortened_sessions = 0;
    uint64_t shortened_messages = 0;
};

struct ImportPlan {
    cluster::ImportData data;  // points into the file's bytes and `properties`
    ImportCounts counts;
    std::vector<std::string> notes;  // one for each item that was skipped or changed
    std::list<std::string> properties;
};

// `now`: Unix time. `rules` may be null.
[[nodiscard]] ImportPlan plan_import(const MosquittoDb& db, const Config& config,
                                     const QueueRules* rules, int64_t now);

// In quotes, shortened and escaped for a terminal. Requires: valid UTF-8.
[[nodiscard]] std::string quoted_name(std::string_view name);

}  // namespace quorate::broker
