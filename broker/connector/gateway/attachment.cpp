#include "broker/connector/gateway/attachment.h"

#include <algorithm>
#include <utility>

namespace quorate::broker::connector::gateway {
namespace {

constexpr Milliseconds kIdleWait = std::chrono::hours(1);
// While a command may expire or a refused publish may become due.
constexpr Milliseconds kTimerPeriod{100};

}  // namespace

SessionPlan session_plan(const PointTable& table) {
    SessionPlan out;
    out.window = Writer::kWindow;
    out.needs_lease = true;
    if (std::ranges::any_of(table.points,
                            [](const PointInfo& point) { return point.max_age.has_value(); })) {
        out.subscriptions.push_back(
            {table.command_filter(), mqtt::QoS::AtLeastOnce, mqtt::RetainHandling::DoNotSend});
        out.needs_origin = true;
    }
    mqtt::Message will;
    will.topic = table.status_topic();
    will.payload = kWillPayload;
    will.qos = mqtt::QoS::AtLeastOnce;
    will.retain = true;
    out.will = std::move(will);
    return out;
}

Attachment::Attachment(const BrokerParts& parts, PointTable table, const WriteTarget& target,
                       std::size_t unanswered_max)
    : table_(std::move(table)),
      outlet_(parts.session, parts.reporter, unanswered_max),
      fence_(parts.session),
      readings_(table_, outlet_, parts.reporter),
      writer_(parts, table_, target, outlet_, fence_) {}

void Attachment::on_event(Now now, SessionEvent event) {
    if (auto* delivered = std::get_if<Delivered>(&event)) {
        writer_.on_command(std::move(delivered->message));
    } else if (const auto* published = std::get_if<Published>(&event)) {
        if (const auto refused = outlet_.on_published(now.steady, *published))
            readings_.on_refused(now.steady, *refused);
        writer_.on_published(published->token);
    } else if (const auto* fenced = std::get_if<Fenced>(&event)) {
        fence_.on_fenced(fenced->token);
    }
}

Milliseconds Attachment::tick(Now now) {
    const bool resends = outlet_.resend(now.steady);
    publish_statuses();
    return std::min(readings_.flush(now) - now.steady,
                    resends || !writer_.idle() ? kTimerPeriod : kIdleWait);
}

void Attachment::set_status(Now now, const std::string& topic, std::string_view cause) {
    const bool online = cause.empty();
    const auto [known, is_first] = online_.try_emplace(topic, online);
    if (std::exchange(known->second, online) == online && !is_first) return;
    statuses_[topic] = status_payload(cause, now.wall);
    publish_statuses();
}

void Attachment::publish_statuses() {
    while (!statuses_.empty() && outlet_.can_keep()) {
        auto status = statuses_.extract(statuses_.begin());
        outlet_.publish_status(std::move(status.key()), std::move(status.mapped()));
    }
}

}  // namespace quorate::broker::connector::gateway
