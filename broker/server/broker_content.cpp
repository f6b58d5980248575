// The broker's part of content rules: their file, read at the start and on SIGHUP.
#include <utility>

#include "broker/server/broker.h"
#include "broker/server/settings.h"

namespace quorate::broker {

std::optional<Broker::Failure> Broker::open_content() {
    auto read = read_content_rules(config_);
    if (!read.ok()) return Failure{2, "mqtt.content_rules: " + read.error().message};
    content_ = std::move(read).value();
    return std::nullopt;
}

bool Broker::reload_content(Config& config) {
    auto read = read_content_rules(config);
    own_metrics_.set<Metric::SecurityFileStale>(SecurityFile::Content, read.ok() ? 0 : 1);
    if (read.ok()) {
        content_ = std::move(read).value();
        return true;
    }
    config.mqtt.content_rules = config_.mqtt.content_rules;
    log_.error("content rules were not reloaded; the old ones stay",
               {{"error", read.error().message}});
    return false;
}

}  // namespace quorate::broker
