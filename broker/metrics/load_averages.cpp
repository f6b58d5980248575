#include "broker/metrics/load_averages.h"

#include <cmath>
#include <utility>

#include "broker/metrics/families.h"

namespace quorate::broker {

void LoadAverages::sample(const Metrics& metrics, std::chrono::nanoseconds uptime) {
    const std::lock_guard lock(mutex_);
    if (uptime <= sampled_) return;
    const std::chrono::duration<double> passed = uptime - std::exchange(sampled_, uptime);
    for (std::size_t i = 0; i < kSubjects.size(); ++i) {
        Load& load = loads_[i];
        const uint64_t count = metrics.total(kSubjects[i].counter);
        const uint64_t events = count - std::exchange(load.count, count);
        const double rate = static_cast<double>(events) * 60 / passed.count();
        for (std::size_t w = 0; w < kWindows.size(); ++w) {
            const double kept = std::exp(-passed.count() / kWindows[w].seconds);
            load.per_minute[w] = load.per_minute[w] * kept + rate * (1 - kept);
        }
    }
}

std::string LoadAverages::page() const {
    Families out;
    out.begin(kFamily,
              "Moving averages of events per minute, for the topics in $SYS/broker/load/.");
    const std::lock_guard lock(mutex_);
    for (std::size_t i = 0; i < kSubjects.size(); ++i) {
        for (std::size_t w = 0; w < kWindows.size(); ++w) {
            out.add({{"of", kSubjects[i].name}, {"window", kWindows[w].name}},
                    std::round(loads_[i].per_minute[w] * 1000) / 1000);
        }
    }
    return out.take();
}

}  // namespace quorate::broker
