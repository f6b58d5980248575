#include "broker/history/history_filter.h"

#include <utility>

#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

constexpr std::string_view kHistoryRoot = "$history/";

bool read_start(std::string_view text, uint64_t now_ms, HistoryFilter& out) {
    using Start = HistoryFilter::Start;
    if (text == "earliest" || text == "latest") {
        out.start = text == "latest" ? Start::Latest : Start::Earliest;
        return true;
    }
    if (auto position = parse_position(text)) {
        out.start = Start::Position;
        out.after = std::move(*position);
        return true;
    }
    // A duration needs its sign here: `12h` would read as a time to come.
    if (!text.starts_with('-') && text.find(':') == std::string_view::npos) return false;
    const std::optional<uint64_t> time = parse_history_time(text, now_ms);
    if (!time) return false;
    out.start = *time > now_ms ? Start::FutureTime : Start::PastTime;
    out.since_ms = *time;
    return true;
}

}  // namespace

std::string_view history_name_of(std::string_view filter) {
    if (!filter.starts_with(kHistoryRoot)) return {};
    filter.remove_prefix(kHistoryRoot.size());
    return filter.substr(0, filter.find('/'));
}

std::optional<HistoryFilter> parse_history_filter(std::string_view filter, uint64_t now_ms) {
    const std::string_view name = history_name_of(filter);
    if (name.empty() || mqtt::has_wildcard(name)) return std::nullopt;
    constexpr std::string_view kPrefixed = "/prefixed/";
    const std::size_t name_end = kHistoryRoot.size() + name.size();
    const bool prefixed = filter.substr(name_end).starts_with(kPrefixed);
    const std::size_t start_at = name_end + (prefixed ? kPrefixed.size() : 1);
    const std::size_t start_end = filter.find('/', start_at);
    if (start_end == std::string_view::npos) return std::nullopt;
    const std::string_view topics = filter.substr(start_end + 1);
    const auto parsed = mqtt::parse_client_filter(topics);
    if (!parsed || parsed->shared()) return std::nullopt;
    HistoryFilter out;
    if (!read_start(filter.substr(start_at, start_end - start_at), now_ms, out))
        return std::nullopt;
    out.name = name;
    out.topics = topics;
    if (prefixed) out.prefix = filter.substr(0, start_end + 1);
    return out;
}

}  // namespace quorate::broker
