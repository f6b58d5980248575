// Events per minute on this node, averaged over 1, 5 and 15 minutes like the load of a system.
// The averages of several nodes add up to those of their cluster.
//
// Thread: any. Owner: the metrics collector. Errors: none.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>

#include "proto/base/metrics.h"

namespace quorate::broker {

class LoadAverages {
  public:
    struct Subject {
        std::string_view name;  // as below $SYS/broker/load/
        Metric counter;
    };
    struct Window {
        std::string_view name;
        double seconds;
    };
    static constexpr std::string_view kFamily = "quorate_load_per_minute";
    static constexpr std::array<Subject, 9> kSubjects{{
        {"bytes/received", Metric::BytesReceived},
        {"bytes/sent", Metric::BytesSent},
        {"connections", Metric::Connects},
        {"messages/received", Metric::PacketsReceived},
        {"messages/sent", Metric::PacketsSent},
        {"publish/dropped", Metric::PublishDropped},
        {"publish/received", Metric::PublishReceived},
        {"publish/sent", Metric::PublishDelivered},
        {"sockets", Metric::SocketsOpened},
    }};
    static constexpr std::array<Window, 3> kWindows{{{"1min", 60}, {"5min", 300}, {"15min", 900}}};

    // `uptime`: since the counters were 0.
    void sample(const Metrics& metrics, std::chrono::nanoseconds uptime);
    // For /metrics: kFamily with the labels `of` and `window`.
    [[nodiscard]] std::string page() const;

  private:
    struct Load {
        uint64_t count = 0;  // at the last sample
        std::array<double, kWindows.size()> per_minute{};
    };

    mutable std::mutex mutex_;  // guards what follows
    std::chrono::nanoseconds sampled_{0};
    std::array<Load, kSubjects.size()> loads_{};
};

}  // namespace quorate::broker
