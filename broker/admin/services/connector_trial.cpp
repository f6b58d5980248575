#include "broker/admin/services/connector_trial.h"

#include <quorate/v1/connectors.pb.h>

#include "broker/admin/services/connector_choice.h"
#include "proto/base/environment.h"
#include "proto/mqtt/origin.h"
#include "proto/mqtt/properties.h"
#include "proto/mqtt/topic.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker {
namespace {

bool is_mqtt_string(const std::string& text) {
    return text.size() <= UINT16_MAX && mqtt::valid_utf8(text);
}

Result<mqtt::Message> trial_sample(const v1::ConnectorTryRequest& request) {
    const auto invalid = [](const char* text) { return Error{ErrorCode::InvalidArgument, text}; };
    if (!mqtt::valid_topic_name(request.topic()))
        return invalid("expected a topic name without wildcards");
    if (request.qos() > 2) return invalid("the QoS must be 0, 1 or 2");
    if (!is_mqtt_string(request.client_id()) || !is_mqtt_string(request.user()))
        return invalid("a client ID or user has at most 65535 bytes, and no null character");
    mqtt::Message out;
    out.topic = request.topic();
    out.payload = request.payload();
    out.qos = static_cast<mqtt::QoS>(request.qos());
    out.retain = request.retain();
    for (const v1::ConnectorTryRequest::Property& each : request.user_properties()) {
        if (!is_mqtt_string(each.name()) || !is_mqtt_string(each.value()))
            return invalid(
                "a property's name or value has at most 65535 bytes, and no null "
                "character");
        mqtt::PropertyWriter(out.forward).user(each.name(), each.value());
    }
    const auto now_us = static_cast<uint64_t>(SystemClock().wall() / std::chrono::microseconds(1));
    mqtt::encode_origin(out.origin, {now_us, request.client_id(), request.user()});
    return out;
}

}  // namespace

Status try_connector(const ConnectorTarget& connectors, const v1::ConnectorTryRequest& request,
                     v1::ConnectorTryReply& reply, ConnectorEntry& tried) {
    Result<ConnectorEntry> entry =
        chosen_connector(connectors, {request.name(), request.text(), request.file()});
    if (!entry.ok()) return entry.error();
    tried = std::move(entry).value();
    const Result<mqtt::Message> sample = trial_sample(request);
    if (!sample.ok()) return sample.error();
    // All of a file, since its other connectors decide whether this one is on a loop.
    Result<ConnectorTrial> trial = connectors.try_message(
        request.text().empty() ? tried.text : request.text(), tried.name, *sample);
    if (!trial.ok()) return trial.error();
    reply.set_outcome(trial->outcome);
    reply.set_error(trial->error);
    for (ConnectorTrial::Output& each : trial->outputs) {
        v1::ConnectorTryReply::Output& added = *reply.add_outputs();
        added.set_topic(std::move(each.topic));
        added.set_payload(std::move(each.payload));
    }
    for (const std::string& warning : trial->warnings)
        reply.add_warnings(warning);
    return {};
}

}  // namespace quorate::broker
