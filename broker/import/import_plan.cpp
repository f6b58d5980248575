#include "broker/import/import_plan.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <unordered_map>
#include <utility>

#include <fmt/format.h>

#include "broker/queues/queue_rules.h"
#include "proto/mqtt/properties.h"
#include "proto/mqtt/publisher.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

using cluster::ImportedDelivery;
using cluster::ImportedSession;
using cluster::kNeverExpires;

uint32_t expiry_limit_s(Milliseconds limit) {
    const int64_t seconds = std::chrono::duration_cast<std::chrono::seconds>(limit).count();
    return static_cast<uint32_t>(std::min<int64_t>(seconds, kNeverExpires));
}

uint32_t seconds_until(int64_t time, int64_t now) {
    return static_cast<uint32_t>(std::clamp<int64_t>(time - now, 0, kNeverExpires - 1));
}

// 0: it has expired.
uint32_t remaining_expiry_s(const MosquittoSession& session, int64_t now) {
    if (session.expires_at == 0) return session.expiry_interval;
    // mosquitto 1.6 adds the interval that means "never" to the time of the disconnect.
    const bool never =
        session.expiry_interval == kNeverExpires && session.expires_at >= int64_t{kNeverExpires};
    return never ? kNeverExpires : seconds_until(session.expires_at, now);
}

class Planner {
  public:
    Planner(const MosquittoDb& db, const Config& config, const QueueRules* rules, int64_t now)
        : db_(db), config_(config), rules_(rules), now_(now) {}

    ImportPlan run();

  private:
    void add_message(const MosquittoMessage& source);
    void add_retained(uint32_t index);
    void add_session(const MosquittoSession& source);
    void add_subscriptions(const MosquittoSession& source, ImportedSession& session);
    void add_queue(const MosquittoSession& source, ImportedSession& session);
    void order_sent(ImportedSession& session);
    [[nodiscard]] std::string_view owner_of(const MosquittoSession& source);
    [[nodiscard]] bool has_listener(uint16_t port) const;
    // False when a client of that listener has no identity here, whatever name it sends.
    [[nodiscard]] bool authenticates(uint16_t port) const;
    [[nodiscard]] bool expired(uint32_t message) const {
        return plan_.data.messages[message].message_expiry_s == 0U;
    }
    void note(std::string_view client_id, std::string_view text) {
        plan_.notes.push_back(fmt::format("session {}: {}", quoted_name(client_id), text));
    }

    const MosquittoDb& db_;
    const Config& config_;
    const QueueRules* rules_;
    int64_t now_;
    ImportPlan plan_;
    std::vector<std::pair<uint16_t, bool>> listeners_;  // port, and whether it authenticates
    bool anonymous_allowed_ = false;
    // Newer versions of mosquitto store no port for an offline client, but one for its messages.
    std::unordered_map<std::string_view, uint16_t> publisher_ports_;
    uint64_t owners_of_unknown_listener_ = 0;
};

ImportPlan Planner::run() {
    for (const ListenerConfig& listener : config_.listeners) {
        listeners_.emplace_back(listener.url.port, !config_.auth_methods(listener).empty());
        anonymous_allowed_ = anonymous_allowed_ || config_.allow_anonymous(listener);
    }
    plan_.data.messages.reserve(db_.messages.size());
    for (const MosquittoMessage& message : db_.messages)
        add_message(message);
    for (const uint32_t index : db_.retained)
        add_retained(index);
    for (const MosquittoSession& session : db_.sessions)
        add_session(session);
    const bool some_open =
        std::ranges::any_of(listeners_, [](const auto& each) { return !each.second; });
    if (some_open && owners_of_unknown_listener_ != 0) {
        plan_.notes.push_back(fmt::format(
            "{} sessions belong to a user, and their listener is unknown; they cannot be resumed "
            "through a listener without authentication",
            owners_of_unknown_listener_));
    }
    return std::move(plan_);
}

bool Planner::has_listener(uint16_t port) const {
    return port != 0 &&
           std::ranges::any_of(listeners_, [port](const auto& each) { return each.first == port; });
}

bool Planner::authenticates(uint16_t port) const {
    const bool known = has_listener(port);
    return std::ranges::any_of(listeners_, [&](const auto& each) {
        return each.second && (!known || each.first == port);
    });
}

void Planner::add_message(const MosquittoMessage& source) {
    mqtt::MessageView& message = plan_.data.messages.emplace_back();
    if (!source.referenced) {
        if (!source.topic.starts_with("$SYS/")) ++plan_.counts.unreferenced;
        return;
    }
    if (source.port != 0 && !source.user.empty()) publisher_ports_[source.client_id] = source.port;
    message.topic = source.topic;
    message.payload = source.payload;
    message.qos = source.qos;
    message.retain = source.retain;
    message.publisher =
        mqtt::publisher_of(source.client_id, authenticates(source.port) ? source.user : "");
    if (source.expires_at != 0) message.message_expiry_s = seconds_until(source.expires_at, now_);
    const uint32_t expiry_max = expiry_limit_s(config_.mqtt.message_expiry_max);
    if (message.message_expiry_s.value_or(kNeverExpires) > expiry_max) {
        message.message_expiry_s = expiry_max;
        ++plan_.counts.shortened_messages;
    }
    std::string scratch;
    message.forward = mqtt::forwarded_properties(mqtt::PropertyView(source.properties), scratch);
    if (!scratch.empty()) message.forward = plan_.properties.emplace_back(message.forward);
    const mqtt::DecodeResult checked = mqtt::check_properties(
        mqtt::PropertyOwner::Publish, message.forward, {UINT32_MAX, UINT32_MAX});
    if (checked.ok()) return;
    // Subscribers would close their connections on it.
    plan_.notes.push_back(fmt::format("message on {}: imported without its properties: {}",
                                      quoted_name(source.topic), checked.why));
    message.forward = {};
}

void Planner::add_retained(uint32_t index) {
    const mqtt::MessageView& message = plan_.data.messages[index];
    if (message.topic.starts_with("$SYS/")) {
        ++plan_.counts.system_retained;
    } else if (expired(index)) {
        ++plan_.counts.expired_retained;
    } else if (message.payload.empty()) {
        ++plan_.counts.invalid;
        plan_.notes.push_back(fmt::format("retained message on {}: skipped: it is empty",
                                          quoted_name(message.topic)));
    } else {
        plan_.data.retained.push_back(index);
    }
}

void Planner::add_session(const MosquittoSession& source) {
    const uint32_t remaining = remaining_expiry_s(source, now_);
    const uint32_t expiry_s = std::min(remaining, expiry_limit_s(config_.mqtt.session_expiry_max));
    if (source.bridge() || expiry_s == 0) {
        const std::size_t messages = source.outgoing.size() + source.incoming.size();
        ++(source.bridge() ? plan_.counts.bridge_sessions : plan_.counts.expired_sessions);
        plan_.counts.of_skipped_sessions += messages;
        const char* why = source.bridge()          ? "it belongs to a bridge of mosquitto"
                          : remaining != 0         ? "mqtt.session_expiry_max is 0"
                          : source.expires_at == 0 ? "its expiry interval is 0"
                                                   : nullptr;
        if (why != nullptr)
            note(source.client_id, fmt::format("skipped with {} messages: {}", messages, why));
        return;
    }
    if (expiry_s < remaining) ++plan_.counts.shortened_sessions;
    ImportedSession& session = plan_.data.sessions.emplace_back();
    session.client_id = source.client_id;
    session.identity = owner_of(source);
    session.expiry_s = expiry_s;
    // The file does not say; the next CONNECT corrects it.
    if (source.expiry_interval == kNeverExpires) session.version = mqtt::ProtocolVersion::V311;
    if (rules_ != nullptr) {
        Principal who;
        who.username = session.identity;
        who.client_id = session.client_id;
        session.queue_limits = rules_->resolve(who);
        // The total of a user applies from the first CONNECT, so that it refuses no import.
        if (session.queue_limits) session.queue_limits->total_bytes = 0;
    }
    add_subscriptions(source, session);
    add_queue(source, session);
    order_sent(session);
    for (const MosquittoEntry& entry : source.incoming)
        session.received.push_back({entry.message, PacketId(entry.packet_id)});
}

std::string_view Planner::owner_of(const MosquittoSession& source) {
    uint16_t port = source.port;
    const auto published = publisher_ports_.find(source.client_id);
    if (port == 0 && published != publisher_ports_.end()) port = published->second;
    if (source.user.empty() || !authenticates(port)) return {};
    if (source.user_doubtful && anonymous_allowed_) {
        note(source.client_id,
             fmt::format("imported without an owner: the file names {}, but this version of "
                         "mosquitto may have written that name for an anonymous client",
                         quoted_name(source.user)));
        return {};
    }
    if (!has_listener(port)) ++owners_of_unknown_listener_;
    return source.user;
}

void Planner::add_subscriptions(const MosquittoSession& source, ImportedSession& session) {
    for (const MosquittoSubscription& each : source.subscriptions) {
        const auto parsed = mqtt::parse_filter(each.filter);
        if (!parsed) {
            ++plan_.counts.invalid;
            note(source.client_id, fmt::format("subscription {} skipped: invalid shared filter",
                                               quoted_name(each.filter)));
            continue;
        }
        session.subscriptions.push_back({each.filter, each.qos, each.no_local && !parsed->shared(),
                                         each.retain_as_published, each.retain_handling, each.id,
                                         false});
    }
}

void Planner::add_queue(const MosquittoSession& source, ImportedSession& session) {
    uint64_t qos0 = 0;
    for (const MosquittoEntry& entry : source.outgoing) {
        // A QoS 2 exchange that has begun must end, or the client would keep its identifier.
        const bool begun = entry.sent && entry.qos == mqtt::QoS::ExactlyOnce;
        if (expired(entry.message) && !begun) {
            ++plan_.counts.expired_queued;
        } else if (entry.qos == mqtt::QoS::AtMostOnce) {
            ++qos0;
        } else {
            session.queue.push_back({entry.message, entry.subscription_id,
                                     entry.sent ? PacketId(entry.packet_id) : PacketId(), entry.qos,
                                     entry.retain, entry.pubrec_known});
        }
    }
    if (qos0 == 0) return;
    plan_.counts.qos0_queued += qos0;
    note(source.client_id,
         fmt::format("{} queued QoS 0 messages skipped: QoS 0 is not stored on disk", qos0));
}

// mosquitto's order is already the required one, unless a message stayed unacknowledged while the
// packet identifiers wrapped around.
void Planner::order_sent(ImportedSession& session) {
    auto& queue = session.queue;
    const auto sent = [](const ImportedDelivery& each) { return each.packet_id.value() != 0; };
    const auto first = std::ranges::find_if(queue, sent);
    if (first == queue.end()) return;
    const auto position =
        [&sent, from = uint32_t{first->packet_id.value()}](const ImportedDelivery& each) {
            return sent(each) ? (each.packet_id.value() + 65'535U - from) % 65'535U : UINT32_MAX;
        };
    // Of two entries with one identifier the client knows the first; the second gets a new one.
    std::vector<bool> taken(65'536);
    for (ImportedDelivery& each : queue) {
        if (!sent(each)) continue;
        if (!taken[each.packet_id.value()]) {
            taken[each.packet_id.value()] = true;
            continue;
        }
        note(session.client_id, fmt::format("packet identifier {} is in flight twice; the second "
                                            "message is sent as a new one",
                                            each.packet_id.value()));
        each.packet_id = PacketId();
        each.pubrec_known = false;
    }
    if (std::ranges::is_sorted(queue, {}, position)) return;
    std::ranges::stable_sort(queue, {}, position);
    note(session.client_id, "messages in flight are resent first, in order of packet identifier");
}

}  // namespace

ImportPlan plan_import(const MosquittoDb& db, const Config& config, const QueueRules* rules,
                       int64_t now) {
    return Planner(db, config, rules, now).run();
}

std::string quoted_name(std::string_view name) {
    std::size_t size = std::min<std::size_t>(name.size(), 200);
    while (size < name.size() && (static_cast<uint8_t>(name[size]) & 0xC0U) == 0x80U)
        ++size;
    return fmt::format("{:?}{}", name.substr(0, size), size < name.size() ? "..." : "");
}

}  // namespace quorate::broker
