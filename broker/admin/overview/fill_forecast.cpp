#include "broker/admin/overview/fill_forecast.h"

#include <algorithm>
#include <ranges>

#include "broker/admin/overview/problems.h"

namespace quorate::broker {
namespace {

constexpr std::chrono::seconds kForecastStep{10};
constexpr std::chrono::minutes kForecastWindow{10};
constexpr std::chrono::minutes kGrownWithin{1};
constexpr std::chrono::seconds kForecastMax = std::chrono::days(365);

std::string rough_duration(std::chrono::seconds time) {
    const auto about = [time](std::chrono::seconds unit, const char* noun) {
        return "about " + count_text(static_cast<uint64_t>(time / unit), noun);
    };
    if (time >= std::chrono::days(2)) return about(std::chrono::days(1), "day");
    if (time >= std::chrono::hours(2)) return about(std::chrono::hours(1), "hour");
    if (time >= std::chrono::minutes(1)) return about(std::chrono::minutes(1), "minute");
    return "less than a minute";
}

}  // namespace

void FillForecast::record(std::chrono::seconds now, uint64_t used) {
    newest_ = {now, used};
    // Nothing before an empty moment can be the last low point.
    std::erase_if(samples_,
                  [&](const Sample& each) { return used == 0 || now - each.at > kForecastWindow; });
    if (samples_.empty() || now - samples_.back().at >= kForecastStep) samples_.push_back(newest_);
}

std::optional<std::chrono::seconds> FillForecast::full_in(uint64_t limit) const {
    if (samples_.empty() || newest_.used >= limit) return std::nullopt;
    const auto backwards = samples_ | std::views::reverse;
    const auto earlier = std::ranges::find_if(
        backwards, [this](const Sample& each) { return newest_.at - each.at >= kGrownWithin; });
    const Sample& recent = earlier != backwards.end() ? *earlier : samples_.front();
    const Sample& low = *std::ranges::min_element(backwards, {}, &Sample::used);
    if (newest_.used <= recent.used || newest_.at - low.at < kForecastStep) return std::nullopt;
    const double seconds = static_cast<double>(limit - newest_.used) /
                           static_cast<double>(newest_.used - low.used) *
                           static_cast<double>((newest_.at - low.at).count());
    return std::chrono::seconds(
        static_cast<int64_t>(std::min(seconds, static_cast<double>(kForecastMax.count()))));
}

bool is_filling(double share, std::optional<std::chrono::seconds> full_in) {
    // Below a quarter, a steep rise is most likely a burst, and queues exist to absorb those.
    return share > 0.8 || (share > 0.25 && full_in && *full_in < std::chrono::hours(6));
}

std::string forecast_clause(std::optional<std::chrono::seconds> full_in) {
    return full_in ? "; at the present growth, the room lasts " + rough_duration(*full_in) : "";
}

}  // namespace quorate::broker
