// The broker's part of queue rules: their file, read at the start and on SIGHUP.
#include <utility>

#include "broker/server/broker.h"
#include "broker/server/settings.h"

namespace quorate::broker {

std::optional<Broker::Failure> Broker::open_queue_rules() {
    auto read = read_queue_rules(config_);
    if (!read.ok()) return Failure{2, "mqtt.queue_rules: " + read.error().message};
    queue_rules_ = std::move(read).value();
    return std::nullopt;
}

bool Broker::reload_queue_rules(Config& config) {
    auto read = read_queue_rules(config);
    if (read.ok()) {
        queue_rules_ = std::move(read).value();
        return true;
    }
    config.mqtt.queue_rules = config_.mqtt.queue_rules;
    log_.error("queue rules were not reloaded; the old ones stay",
               {{"error", read.error().message}});
    return false;
}

}  // namespace quorate::broker
