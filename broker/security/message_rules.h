// The content rules and queue rules in force, read at the start and on SIGHUP. Thread: the main
// one.
#pragma once

#include "broker/security/settings_auth.h"
#include "proto/base/log.h"

namespace quorate::broker {

struct MessageRules {
    [[nodiscard]] Status open(const Config& config);
    // False when the file cannot be used: then the rules stay, and `config` is as `before` in that.
    [[nodiscard]] bool reload_content(Config& config, const Config& before, const Log& log);
    [[nodiscard]] bool reload_queue_rules(Config& config, const Config& before, const Log& log);

    std::shared_ptr<const ContentRules> content;  // null: none
    std::shared_ptr<const QueueRules> queues;     // null: none
};

}  // namespace quorate::broker
