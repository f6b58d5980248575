// libFuzzer target: any bytes as a filter below `$history/`, as a position and as a time.
// Oracle: an accepted filter has valid parts; positions and times read back from their own text.
#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "broker/history/history_filter.h"
#include "proto/mqtt/topic.h"

namespace {

using namespace quorate::broker;

constexpr uint64_t kNowMs = 1'800'000'000'000;

void require(bool holds) {
    if (!holds) std::abort();
}

void check_position(const HistoryPosition& position) {
    const auto again = parse_position(format_position(position));
    require(again && again->cluster == position.cluster && again->shard == position.shard &&
            again->session == position.session && again->number == position.number);
}

void check_time(uint64_t time_ms) {
    const auto again = parse_history_time(format_history_time(time_ms), kNowMs);
    require(again == time_ms || format_history_time(time_ms) == "9999-12-31T23:59:59.999Z");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    if (const auto position = parse_position(text)) check_position(*position);
    if (const auto time = parse_history_time(text, kNowMs)) check_time(*time);
    const auto filter = parse_history_filter(text, kNowMs);
    if (!filter) return 0;
    require(filter->name == history_name_of(text) && text.ends_with("/" + filter->topics));
    require(quorate::mqtt::valid_topic_filter(filter->topics));
    if (filter->start == HistoryFilter::Start::Position) check_position(filter->after);
    check_time(filter->since_ms);
    require(filter->prefix.empty() || filter->prefix + filter->topics == text);
    return 0;
}
