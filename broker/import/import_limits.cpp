#include "broker/import/import_limits.h"

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "broker/import/import_plan.h"
#include "proto/base/hash.h"
#include "proto/mqtt/properties.h"
#include "proto/mqtt/publisher.h"
#include "proto/mqtt/topic.h"
#include "proto/mqtt/utf8.h"
#include "proto/mqtt/wire.h"

namespace quorate::broker {
namespace {

// The smallest PUBLISH that can have carried the message.
uint64_t publish_bytes(const mqtt::MessageView& message) {
    const uint64_t body = 2 + message.topic.size() + message.forward.size() +
                          message.payload.size() + (message.qos != mqtt::QoS::AtMostOnce ? 2 : 0);
    return 1 + mqtt::variable_size(static_cast<uint32_t>(body)) + body;
}

uint64_t zero_is_unlimited(uint64_t limit) {
    return limit == 0 ? UINT64_MAX : limit;
}

class LimitCheck {
  public:
    LimitCheck(const cluster::ImportData& data, const Config& config)
        : data_(data), config_(config), mqtt_(config.mqtt), checked_(data.messages.size()) {}

    void check_retained();
    void check_sessions();
    void check_budgets(const ImportBudgets& budgets);
    [[nodiscard]] Status result() const;

  private:
    struct Item {
        const char* kind = nullptr;  // null: the file as a whole
        std::string_view name;
    };
    struct Excess {
        uint64_t count = 0;
        uint64_t needed = 0;  // of the largest item; 0: the option is a switch
        uint64_t limit = 0;
        Item largest;
    };

    void at_most(std::string_view option, uint64_t value, uint64_t limit, const Item& item);
    void needs(std::string_view option, bool enabled, const Item& item);
    void check_text(std::string_view text, const Item& item);
    void check_topic(std::string_view topic, const Item& item);
    void check_message(uint32_t index);
    void check_subscriptions(const cluster::ImportedSession& session);
    void check_queue(const cluster::ImportedSession& session);

    const cluster::ImportData& data_;
    const Config& config_;
    const MqttConfig& mqtt_;
    std::vector<bool> checked_;
    std::map<std::string_view, Excess> excesses_;  // by option
};

void LimitCheck::at_most(std::string_view option, uint64_t value, uint64_t limit,
                         const Item& item) {
    if (value <= limit) return;
    Excess& excess = excesses_[option];
    ++excess.count;
    if (value > excess.needed) excess = {excess.count, value, limit, item};
}

void LimitCheck::needs(std::string_view option, bool enabled, const Item& item) {
    if (enabled) return;
    Excess& excess = excesses_[option];
    if (excess.count++ == 0) excess.largest = item;
}

void LimitCheck::check_text(std::string_view text, const Item& item) {
    if (mqtt::has_control_character(text))
        needs("mqtt.allow_control_characters", mqtt_.allow_control_characters, item);
}

void LimitCheck::check_topic(std::string_view topic, const Item& item) {
    at_most("mqtt.max_topic_bytes", topic.size(), mqtt_.max_topic_bytes.value, item);
    at_most("mqtt.max_topic_levels", mqtt::level_count(topic), mqtt_.max_topic_levels, item);
    check_text(topic, item);
}

void LimitCheck::check_message(uint32_t index) {
    if (checked_[index]) return;
    checked_[index] = true;
    const mqtt::MessageView& message = data_.messages[index];
    const Item item{"the message on", message.topic};
    check_topic(message.topic, item);
    at_most("mqtt.max_packet_size", publish_bytes(message), mqtt_.max_packet_size.value, item);
    const mqtt::PropertyView properties(message.forward);
    if (mqtt::has_control_character(properties))
        needs("mqtt.allow_control_characters", mqtt_.allow_control_characters, item);
    uint64_t count = 0;
    uint64_t bytes = 0;
    for (const mqtt::Property& property : properties) {
        if (property.id != mqtt::PropertyId::UserProperty) continue;
        ++count;
        bytes += property.text.size() + property.value.size();
    }
    at_most("mqtt.max_user_properties", count, mqtt_.max_user_properties, item);
    at_most("mqtt.max_user_property_bytes", bytes, mqtt_.max_user_property_bytes.value, item);
}

void LimitCheck::check_retained() {
    std::map<uint32_t, std::pair<uint64_t, std::string_view>> by_user;  // count, and one topic
    for (const uint32_t index : data_.retained) {
        check_message(index);
        const mqtt::MessageView& message = data_.messages[index];
        const Item item{"the retained message on", message.topic};
        needs("mqtt.retain", mqtt_.retain, item);
        at_most("mqtt.retained_max_bytes", message.payload.size(), mqtt_.retained_max_bytes.value,
                item);
        if (const uint32_t user = mqtt::publishing_user(message.publisher); user != 0)
            by_user[user] = {by_user[user].first + 1, message.topic};
    }
    at_most("mqtt.retained_max", data_.retained.size(), mqtt_.retained_max, {});
    for (const auto& [user, held] : by_user) {
        at_most("mqtt.retained_max_per_user", held.first,
                zero_is_unlimited(mqtt_.retained_max_per_user),
                {"the user who published", held.second});
    }
}

void LimitCheck::check_sessions() {
    std::map<std::string_view, uint64_t> by_user;
    for (const cluster::ImportedSession& session : data_.sessions) {
        const Item item{"session", session.client_id};
        at_most("mqtt.max_client_id_bytes", session.client_id.size(),
                mqtt_.max_client_id_bytes.value, item);
        check_text(session.client_id, item);
        check_subscriptions(session);
        check_queue(session);
        for (const cluster::ImportedReceipt& receipt : session.received) {
            check_message(receipt.message);
            at_most("mqtt.max_qos", 2, mqtt_.max_qos, item);
        }
        if (!session.identity.empty()) ++by_user[session.identity];
    }
    const LimitsConfig& limits = config_.limits;
    at_most("limits.max_sessions", data_.sessions.size(), zero_is_unlimited(limits.max_sessions),
            {});
    for (const auto& [user, count] : by_user) {
        at_most("limits.max_sessions_per_user", count,
                zero_is_unlimited(limits.max_sessions_per_user), {"user", user});
    }
}

void LimitCheck::check_subscriptions(const cluster::ImportedSession& session) {
    uint64_t shared = 0;
    for (const cluster::SubscriptionRequest& each : session.subscriptions) {
        const Item item{"the subscription to", each.filter};
        const mqtt::ParsedFilter parsed =
            mqtt::parse_filter(each.filter).value_or(mqtt::ParsedFilter());
        check_topic(parsed.filter, item);
        at_most("mqtt.max_qos", static_cast<uint64_t>(each.qos), mqtt_.max_qos, item);
        if (mqtt::has_wildcard(parsed.filter)) needs("mqtt.wildcard", mqtt_.wildcard, item);
        if (!parsed.shared()) continue;
        needs("mqtt.shared", mqtt_.shared, item);
        ++shared;
    }
    const Item item{"session", session.client_id};
    at_most("mqtt.max_subscriptions", session.subscriptions.size(), mqtt_.max_subscriptions, item);
    at_most("mqtt.max_shared_groups", shared, mqtt_.max_shared_groups, item);
}

void LimitCheck::check_queue(const cluster::ImportedSession& session) {
    const Item item{"the queue of session", session.client_id};
    uint64_t bytes = 0;
    mqtt::QoS qos = mqtt::QoS::AtMostOnce;
    for (const cluster::ImportedDelivery& entry : session.queue) {
        check_message(entry.message);
        bytes += mqtt::encoded_message_size(data_.messages[entry.message]);
        qos = std::max(qos, entry.qos);
    }
    at_most("mqtt.max_qos", static_cast<uint64_t>(qos), mqtt_.max_qos, item);
    if (session.queue_limits) {
        at_most("max_queued_messages in mqtt.queue_rules", session.queue.size(),
                session.queue_limits->messages_max, item);
        at_most("max_queued_bytes in mqtt.queue_rules", bytes, session.queue_limits->bytes_max,
                item);
        return;
    }
    at_most("mqtt.max_queued_messages", session.queue.size(), data_.limits.queue_messages_max,
            item);
    at_most("mqtt.max_queued_bytes", bytes, data_.limits.queue_bytes_max, item);
}

// A shard stores a message once for all its sessions.
void LimitCheck::check_budgets(const ImportBudgets& budgets) {
    std::vector<std::vector<const cluster::ImportedSession*>> shards(config_.cluster.shards);
    for (const cluster::ImportedSession& session : data_.sessions)
        shards[shard_of(session.client_id, config_.cluster.shards).value()].push_back(&session);
    std::vector<std::size_t> counted_in(data_.messages.size(), SIZE_MAX);
    uint64_t disk = 0;
    uint64_t index = 0;
    for (std::size_t shard = 0; shard < shards.size(); ++shard) {
        for (const cluster::ImportedSession* session : shards[shard]) {
            for (const cluster::ImportedDelivery& entry : session->queue) {
                index += cluster::QueueUsage::kIndexBytes;
                if (std::exchange(counted_in[entry.message], shard) == shard) continue;
                index += cluster::QueueUsage::kBodyIndexBytes;
                disk += mqtt::encoded_message_size(data_.messages[entry.message]);
            }
        }
    }
    at_most("limits.queue_disk_bytes", disk, budgets.disk_bytes, {});
    at_most("limits.queue_index_bytes", index, budgets.index_bytes, {});
}

Status LimitCheck::result() const {
    if (excesses_.empty()) return {};
    std::string text =
        "the data exceeds configured limits; change these options, or remove the "
        "data in mosquitto, and import again:";
    for (const auto& [option, excess] : excesses_) {
        const Item& item = excess.largest;
        const std::string what = item.kind == nullptr
                                     ? "the file"
                                     : fmt::format("{} {}", item.kind, quoted_name(item.name));
        text += excess.needed == 0 ? fmt::format("\n  {} is false, but {} needs it", option, what)
                                   : fmt::format("\n  {} is {}, but {} needs {}", option,
                                                 excess.limit, what, excess.needed);
        if (excess.count > 1) text += fmt::format(" (and {} more exceed it)", excess.count - 1);
    }
    return Error{ErrorCode::InvalidArgument, text};
}

}  // namespace

Status check_import_limits(const cluster::ImportData& data, const Config& config,
                           const ImportBudgets& budgets) {
    LimitCheck check(data, config);
    check.check_retained();
    check.check_sessions();
    check.check_budgets(budgets);
    return check.result();
}

}  // namespace quorate::broker
