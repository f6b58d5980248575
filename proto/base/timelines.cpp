#include "proto/base/timelines.h"

#include <algorithm>
#include <charconv>

#include <fmt/format.h>

namespace quorate {

std::string on_timeline(std::string_view name, uint64_t token) {
    if (token == 0) return std::string(name);
    const std::string_view digits = name.substr(0, 16);
    uint64_t cluster = 0;
    (void)std::from_chars(digits.data(), digits.data() + digits.size(), cluster, 16);
    return fmt::format("{:016x}{}", cluster ^ token, name.substr(digits.size()));
}

bool Timelines::begin(uint64_t token, uint64_t next, uint64_t kept) {
    if (!starts_.empty() && starts_.back().first == next) starts_.pop_back();  // it named nothing
    const auto later = std::ranges::upper_bound(starts_, kept, {}, &Start::first);
    if (later != starts_.begin()) starts_.erase(starts_.begin(), later - 1);
    if (starts_.size() == kMax) return false;
    starts_.push_back({token, next});
    return true;
}

uint64_t Timelines::token_of(uint64_t number) const {
    const auto later = std::ranges::upper_bound(starts_, number, {}, &Start::first);
    return later == starts_.begin() ? 0 : (later - 1)->token;
}

std::vector<Timelines::Span> Timelines::spans_from(uint64_t number) const {
    std::vector<Span> spans{{token_of(number)}};
    for (const Start& start : starts_) {
        if (start.first <= number) continue;
        spans.back().last = start.first - 1;
        spans.push_back({start.token});
    }
    return spans;
}

bool Timelines::knows(std::string_view cluster, std::string_view name, uint64_t number) const {
    return std::ranges::any_of(spans_from(number), [&](const Span& span) {
        return on_timeline(cluster, span.token) == name;
    });
}

void Timelines::write(RecordWriter& out) const {
    out.u16(static_cast<uint16_t>(starts_.size()));
    for (const Start& start : starts_) {
        out.u64(start.token);
        out.u64(start.first);
    }
}

Timelines Timelines::read(RecordReader& in) {
    Timelines list;
    const uint16_t count = in.u16();
    if (count == 0 || count > kMax) in.fail();
    for (uint64_t before = 0; list.starts_.size() < count && !in.failed();) {
        const Start start{in.u64(), in.u64()};
        if (start.first <= before) in.fail();
        before = start.first;
        list.starts_.push_back(start);
    }
    return list;
}

}  // namespace quorate
