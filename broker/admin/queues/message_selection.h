// Selects jobs and dead letters by topic and time, for queues and connectors alike.
//
// Thread: any; functions. Errors: as a gRPC status for the caller.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include <quorate/v1/shards.pb.h>

#include "proto/base/result.h"
#include "proto/mqtt/message.h"

namespace grpc {
class Status;
}

namespace quorate::broker {

struct AdminTarget;

// The most dead letters that a request may name.
inline constexpr int kNamedLettersMax = 1000;

[[nodiscard]] bool selects_all(const v1::MessageSelection& only);
// Fixes the times, so that every step of a call selects the same. InvalidArgument names the field.
[[nodiscard]] Result<v1::PinnedSelection> pin_times(const v1::MessageSelection& only);
// The same for a request that may name `ids` dead letters instead. It refuses a selection while a
// shard's leader could ignore it, and so take everything.
[[nodiscard]] grpc::Status pin_selection(const AdminTarget& target,
                                         const v1::MessageSelection& only, int ids,
                                         v1::PinnedSelection& out);
[[nodiscard]] bool is_selected(const v1::PinnedSelection& only, std::string_view topic,
                               uint64_t time_ms);
// Returns when a dead letter failed or a job entered its queue, or else when the broker received
// the message. It is 0 if nothing is known, which counts as older than any time.
[[nodiscard]] uint64_t selection_time_ms(const mqtt::MessageView& message, bool job,
                                         bool dead_letter);
// For the audit log. It is empty, or begins with a space.
[[nodiscard]] std::string selection_text(const v1::MessageSelection& only);

}  // namespace quorate::broker
