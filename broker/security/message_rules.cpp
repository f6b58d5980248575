#include "broker/security/message_rules.h"

#include <utility>

#include "broker/content/content_rules.h"

namespace quorate::broker {
namespace {

// At a start, the check of the configuration reports them. `rules` may be null.
template <typename Rules>
void log_rule_warnings(const Rules& rules, const Log& log) {
    if (rules == nullptr) return;
    for (const std::string& warning : rules->warnings())
        log.warn({"rules_warning", "a rule may not work as intended"}, {{"warning", warning}});
}

}  // namespace

Status MessageRules::open(const Config& config) {
    const auto of_content = read_content_rules(config);
    if (!of_content.ok())
        return Error{ErrorCode::InvalidArgument,
                     "mqtt.content_rules: " + of_content.error().message};
    const auto of_queues = read_queue_rules(config);
    if (!of_queues.ok())
        return Error{ErrorCode::InvalidArgument, "mqtt.queue_rules: " + of_queues.error().message};
    *this = {*of_content, *of_queues};
    return {};
}

bool MessageRules::reload_content(Config& config, const Config& before, const Log& log) {
    auto read = read_content_rules(config);
    if (read.ok()) {
        content = std::move(read).value();
        log_rule_warnings(content, log);
        return true;
    }
    config.mqtt.content_rules = before.mqtt.content_rules;
    log.error(
        {"content_rules_reload_failed", "content rules reload failed; keeping the previous rules"},
        {{"error", read.error().message}});
    return false;
}

bool MessageRules::reload_queue_rules(Config& config, const Config& before, const Log& log) {
    auto read = read_queue_rules(config);
    if (read.ok()) {
        queues = std::move(read).value();
        log_rule_warnings(queues, log);
        return true;
    }
    config.mqtt.queue_rules = before.mqtt.queue_rules;
    log.error(
        {"queue_rules_reload_failed", "queue rules reload failed; keeping the previous rules"},
        {{"error", read.error().message}});
    return false;
}

}  // namespace quorate::broker
