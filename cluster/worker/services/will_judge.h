// Who may still publish the will that he left: asked by the leader of his session's shard when the
// will is due. The broker of that node answers, by MessageView::author.
#pragma once

#include <functional>
#include <optional>

#include "proto/mqtt/message.h"

namespace quorate::cluster {

// Nothing: not known yet, right after a start; to be asked again. Called on any worker, which it
// must not hold up.
using WillJudge = std::function<std::optional<bool>(const mqtt::MessageView& will)>;

}  // namespace quorate::cluster
