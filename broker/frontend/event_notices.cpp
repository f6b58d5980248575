#include "broker/frontend/event_notices.h"

#include <chrono>
#include <utility>

#include "broker/frontend/publish_desk.h"
#include "proto/mqtt/cut_text.h"
#include "proto/mqtt/event_format.h"
#include "proto/mqtt/origin.h"

namespace quorate::broker {
namespace {

constexpr std::string_view kSubscriptionNoticePrefix = "$events/subscription/";
constexpr std::string_view kRefusedNoticeTopic = "$events/refused";
constexpr std::size_t kClaimBytesMax = 256 - 3;  // cut_text() adds "..."

// These rates apply to the whole node. Unauthenticated peers can cause refusals, so those have a
// small rate of their own.
struct NoticeRate {
    uint64_t key = 0;
    uint32_t per_second = 0;
};
constexpr NoticeRate kSubscriptionNoticeRate{0, 1000};
constexpr NoticeRate kRefusedNoticeRate{1, 10};

bool within_notice_rate(LoopContext& loop, NoticeRate rate, ClientEventLabel event) {
    if (!loop.status.notices.take(rate.key, rate.per_second, std::chrono::seconds(1), loop.now)) {
        loop.metrics.add<Metric::ClientEventsSkipped>(EventSkipLabel::Rate);
        return false;
    }
    loop.metrics.add<Metric::ClientEvents>(event);
    return true;
}

// Builds an origin in which a connector's ${client_id} and ${user} name the notice's client.
mqtt::Origin notice_origin(std::string_view client_id, std::string_view user) {
    const auto now = std::chrono::duration_cast<std::chrono::microseconds>(SystemClock().wall());
    return {static_cast<uint64_t>(now.count()), client_id, user};
}

std::string encoded_notice_origin(const mqtt::Origin& origin) {
    std::string bytes;
    mqtt::encode_origin(bytes, origin);
    return bytes;
}

}  // namespace

bool EventNotices::wanted(const Client& client) const {
    // Connectors and the publish API, which have no history, cause no notices either.
    return loop_.options.events.notices && client.policy().has_history;
}

void EventNotices::subscribed(const Client& client, const SubscribeEntry& entry,
                              mqtt::ReasonCode code) {
    if (!mqtt::is_failure(code)) note_subscription(client, entry, true, code);
}

void EventNotices::unsubscribed(const Client& client, const SubscribeEntry& entry,
                                mqtt::ReasonCode code) {
    if (code == mqtt::ReasonCode::Success) note_subscription(client, entry, false, code);
}

void EventNotices::note_subscription(const Client& client, const SubscribeEntry& entry,
                                     bool subscribed, mqtt::ReasonCode code) {
    const auto label = subscribed ? ClientEventLabel::Subscribed : ClientEventLabel::Unsubscribed;
    if (!wanted(client) || !within_notice_rate(loop_, kSubscriptionNoticeRate, label)) return;
    const mqtt::Origin origin = notice_origin(client.client_id(), client.principal().username);
    // A tenant's notices go to its own topics, and use the names that the tenant knows.
    static const mqtt::Mount kUnmounted;
    const mqtt::Mount& names = client.tenant() != nullptr ? *client.tenant() : kUnmounted;
    const std::string_view client_id = names.own_client_id(origin.client_id);
    mqtt::EventJson json(subscribed ? "subscribed" : "unsubscribed", client_id, origin.user,
                         origin.received_us / 1000);
    if (!names.tenant().empty()) json.text("tenant", names.tenant());
    json.text("node", loop_.options.events.node);
    std::string filter;
    if (!entry.share_name.empty())
        filter.append("$share/").append(names.own_share_name(entry.share_name)).append("/");
    json.text("filter", filter.append(names.own_topic(entry.filter)));
    json.number("qos", subscribed ? std::optional<uint64_t>(mqtt::number(code)) : std::nullopt);
    waiting_.push_back({names.topic(mqtt::event_topic(kSubscriptionNoticePrefix, client_id)),
                        json.finish(), encoded_notice_origin(origin)});
}

void EventNotices::refused(const Client& client, std::string_view client_id, std::string_view user,
                           const CloseCause& cause) {
    // Any other end before CONNACK is not a refusal: the peer has left, or has not spoken MQTT.
    const bool claimed = !client_id.empty() || !user.empty();
    const bool told = cause.kind == CloseKind::ConnectRefused ||
                      (cause.kind == CloseKind::ServerDisconnect && claimed);
    if (!told || !wanted(client)) return;
    if (!within_notice_rate(loop_, kRefusedNoticeRate, ClientEventLabel::Refused)) return;
    const std::string cut_id = mqtt::cut_text(client_id, kClaimBytesMax);
    const std::string cut_user = mqtt::cut_text(user, kClaimBytesMax);
    const mqtt::Origin origin = notice_origin(cut_id, cut_user);
    mqtt::EventJson json("refused", cut_id, cut_user, origin.received_us / 1000);
    json.text("node", loop_.options.events.node);
    json.text("address", client.transport() != nullptr ? client.transport()->peer().text() : "");
    json.number("reason_code", mqtt::number(cause.reason));
    waiting_.push_back(
        {std::string(kRefusedNoticeTopic), json.finish(), encoded_notice_origin(origin)});
}

void EventNotices::publish(PublishDesk& publishes) {
    for (const Notice& notice : std::exchange(waiting_, {})) {
        mqtt::MessageView message;
        message.topic = notice.topic;
        message.payload = notice.payload;
        message.origin = notice.origin;
        publishes.publish_own(message);
    }
}

}  // namespace quorate::broker
