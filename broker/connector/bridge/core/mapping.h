// How topics and properties change when a message crosses a bridge. Pure.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/connector/bridge/core/options.h"
#include "proto/mqtt/encoder.h"

namespace quorate::broker::connector::bridge {

// The topic on the other side by the first rule that matches. It may be an invalid one.
[[nodiscard]] std::optional<std::string> map_topic(std::span<const Rule> rules,
                                                   std::string_view topic);
// The filter of a rule of `out`, with the prefix that its topics have at the remote.
[[nodiscard]] std::string there(const Rule& out);
[[nodiscard]] bool is_basic_ingest(std::string_view topic);
// Why the remote would not take a PUBLISH of `size` bytes; null: it is within the limits.
[[nodiscard]] const char* violation(const RemoteLimits& limits, const mqtt::PublishFields& fields,
                                    uint32_t size);
// Whether `in` may match at the remote what `out` publishes there.
[[nodiscard]] bool may_echo(const Options& options);
// Local filters that cover what `out` sends and `in` takes back, where neither No Local nor
// quorate-via prevents that.
[[nodiscard]] std::vector<std::string> echo_filters(const Options& options);
// The subscriptions at the remote, one for each filter.
[[nodiscard]] std::vector<Rule> remote_subscriptions(const Options& options);
// One rule for each filter, with the highest QoS among equal ones.
[[nodiscard]] std::vector<Rule> distinct_filters(std::span<const Rule> rules);

// The user property quorate-via: one for each time that a message has left or entered a cluster.
class Via {
  public:
    Via(std::string_view cluster, std::string_view connector);

    // It has left this cluster before, or has come in through this connector.
    [[nodiscard]] bool must_stay(std::string_view properties) const;
    [[nodiscard]] bool has_entered(std::string_view properties) const;  // through this connector
    [[nodiscard]] bool has_passed(std::string_view properties) const;
    void mark_leaving(std::string& properties) const;
    void mark_entering(std::string& properties) const;

  private:
    std::string cluster_;
    std::string left_;
    std::string entered_;
};

[[nodiscard]] std::string url_encode(std::string_view text);

// Azure IoT Hub has two fixed topics for a device, followed by URL-encoded properties.
[[nodiscard]] std::string hub_event_topic(const Options& options, std::string_view topic,
                                          std::string_view properties);
struct HubMessage {
    std::string topic;       // the property `topic`, or "devicebound"
    std::string properties;  // the others, as user properties
};
[[nodiscard]] std::optional<HubMessage> parse_hub_topic(std::string_view device,
                                                        std::string_view topic);

}  // namespace quorate::broker::connector::bridge
