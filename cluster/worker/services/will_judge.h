// Who may still publish the will that he left: asked by the leader of his session's shard when the
// will is due. The broker of that node answers, by MessageView::author.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>

#include "proto/mqtt/message.h"

namespace quorate::cluster {

// Nothing: not known yet, right after a start; to be asked again. Called on any worker, which it
// must not hold up.
using WillJudge = std::function<std::optional<bool>(const mqtt::MessageView& will)>;

// Whether a delayed message that is due since `overdue` has to wait for its right to return.
// Called like WillJudge.
using DelayJudge =
    std::function<bool(const mqtt::MessageView& message, std::chrono::milliseconds overdue)>;

// The payload that a will gets when it is published at the time of day `wall`. Nothing: its own.
// Called like WillJudge.
using WillRewriter = std::function<std::optional<std::string>(const mqtt::MessageView& will,
                                                              std::chrono::microseconds wall)>;

// The stamp for a will that is published now (trace_mark.h); 0: nobody traces it. Called like
// WillJudge.
using WillTracer = std::function<uint64_t(const mqtt::MessageView& will)>;

}  // namespace quorate::cluster
