// The statistics below `$SYS/broker/`, with mosquitto's names and formats, computed from the
// metrics of all nodes.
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
// Whether a standalone node keeps this one as a retained message; see SysTopics.
[[nodiscard]] bool stored_when_standalone(std::string_view topic);
// Whether the filter matches any of them.
[[nodiscard]] bool matches_broker_topic(std::string_view filter);

}  // namespace quorate::broker
