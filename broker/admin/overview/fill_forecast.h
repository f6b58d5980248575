// Tells how long the room below a limit lasts, from the recent growth of what fills it.
//
// Growth is measured from the last low point, so a backlog that begins after hours of calm is
// judged by its own rate. There is no forecast for what has not grown within the last minute.
//
// Pure; time is an argument. Thread: one at a time. Errors: none. Bounded: about 60 samples.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace quorate::broker {

class FillForecast {
  public:
    // Call it every few seconds. `now` is monotonic.
    void record(std::chrono::seconds now, uint64_t used);
    // Returns nothing if the use is not growing, or has not grown for long enough to tell.
    [[nodiscard]] std::optional<std::chrono::seconds> full_in(uint64_t limit) const;

  private:
    struct Sample {
        std::chrono::seconds at{0};
        uint64_t used = 0;
    };

    std::vector<Sample> samples_;  // the oldest first
    Sample newest_;
};

// Returns whether an operator should be warned of this share of a limit and this forecast. The
// alerts of helm/quorate/files/rules.yaml have the same thresholds.
[[nodiscard]] bool is_filling(double share, std::optional<std::chrono::seconds> full_in);

// Returns the clause that ends a sentence about what is filling. It is empty without a forecast.
[[nodiscard]] std::string forecast_clause(std::optional<std::chrono::seconds> full_in);

}  // namespace quorate::broker
