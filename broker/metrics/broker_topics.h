// The statistics below `$SYS/broker/`, with mosquitto's names and formats, computed from the
// metrics of all nodes; and those below `$SYS/brokers/NAME/`, from the metrics of one.
//
// Pure. Thread: any. Errors: none; a metric that a node lacks counts as 0.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::broker {

// The samples of one node's /metrics.
class NodeSamples {
  public:
    // `series`: the name of a metric with its labels, if it has any.
    void add(std::string_view series, double value);
    // Of one series, or by its name the sum of all series of a metric.
    [[nodiscard]] double get(std::string_view series) const;
    // Of the first series of a metric; empty if there is none.
    [[nodiscard]] std::string_view label(std::string_view metric, std::string_view key) const;

  private:
    std::map<std::string, double, std::less<>> values_;
};

struct SysValue {
    std::string topic;
    std::string payload;
};
using SysValues = std::vector<SysValue>;

// All topics. `wall`: since the Unix epoch.
[[nodiscard]] SysValues broker_topics(std::span<const NodeSamples> nodes, std::string_view version,
                                      std::chrono::nanoseconds wall);
// All topics of the node with this name, except `stale`.
[[nodiscard]] SysValues node_topics(std::string_view name, const NodeSamples& node,
                                    std::chrono::nanoseconds wall);
[[nodiscard]] SysValue stale_topic(std::string_view name, bool stale);
// Whether a standalone node of feature level 5 or lower keeps this one as a retained message.
[[nodiscard]] bool stored_when_standalone(std::string_view topic);
// Whether the filter matches a topic of the broker, or of a node of any name.
[[nodiscard]] bool matches_broker_topic(std::string_view filter);

}  // namespace quorate::broker
