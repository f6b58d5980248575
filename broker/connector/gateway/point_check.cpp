#include "broker/connector/gateway/point_check.h"

#include <algorithm>
#include <vector>

#include <fmt/format.h>

#include "broker/connector/definition/driver.h"
#include "proto/mqtt/cut_text.h"

namespace quorate::broker::connector::gateway {
namespace {

// The first few of a list, for one line of text.
std::string abridge(const std::vector<std::string>& items) {
    constexpr std::size_t kShownMax = 10;
    constexpr std::size_t kShownBytesMax = 400;
    std::string out;
    std::size_t shown = 0;
    for (; shown < std::min(items.size(), kShownMax) && out.size() < kShownBytesMax; ++shown)
        out += (shown == 0 ? "" : ", ") + items[shown];
    return shown < items.size() ? out + ", ..." : out;
}

std::string describe_sample(const std::string& path, const Sample& sample) {
    constexpr std::size_t kValueBytesMax = 256;
    std::string value = mqtt::cut_text(value_text(*sample.value), kValueBytesMax);
    if (!sample.uncertain.empty()) value += fmt::format(" (uncertain: {})", sample.uncertain);
    return fmt::format("{} = {}", path, value);
}

}  // namespace

Result<std::string> describe_check(const PointTable& table,
                                   const std::map<std::size_t, Sample>& found,
                                   std::string_view cut_short) {
    std::vector<std::string> good;
    std::vector<std::string> unread;
    std::vector<std::string> writable;
    std::map<std::string, std::vector<std::string>> bad;  // by cause
    for (std::size_t i = 0; i < table.points.size(); ++i) {
        const PointInfo& point = table.points[i];
        if (point.max_age) writable.push_back(point.path);
        if (const auto sample = found.find(i); sample == found.end()) {
            unread.push_back(point.path);
        } else if (sample->second.value.ok()) {
            good.push_back(describe_sample(point.path, sample->second));
        } else {
            bad[sample->second.value.error().message].push_back(point.path);
        }
    }
    std::vector<std::string> unchecked;
    if (!unread.empty())
        unchecked.push_back(fmt::format("reading {} ({})", abridge(unread), cut_short));
    const std::size_t all = table.points.size();
    if (!bad.empty() || good.empty()) {
        std::vector<std::string> faults;
        faults.reserve(bad.size());
        for (const auto& [cause, names] : bad)
            faults.push_back(fmt::format("{} ({})", abridge(names), cause));
        const std::string text =
            bad.empty() ? "no point was read"
                        : fmt::format("cannot read {} of {} points: {}",
                                      all - good.size() - unread.size(), all, abridge(faults));
        return Error{ErrorCode::Unavailable, with_unchecked(text, unchecked)};
    }
    if (!writable.empty()) unchecked.push_back("writing " + abridge(writable));
    const std::string read =
        unread.empty() ? "every point" : fmt::format("{} of {} points", good.size(), all);
    return with_unchecked(fmt::format("read {}: {}", read, abridge(good)), unchecked);
}

}  // namespace quorate::broker::connector::gateway
