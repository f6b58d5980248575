#include "broker/admin/overview/top_lists.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <string>
#include <tuple>
#include <utility>

#include <quorate/v1/inspect.pb.h>

namespace quorate::broker {
namespace {

// Of thousands of equally quiet topics, some are sampled a few times, and would look busy.
constexpr double kTopErrorShareMax = 0.25;

template <typename List>
void keep_first(List& list, std::size_t count) {
    const int kept = static_cast<int>(count);
    if (list.size() > kept) list.DeleteSubrange(kept, list.size() - kept);
}

void add_up_topics(v1::TopPart& part) {
    std::map<std::string, v1::TopTopic> sums;
    for (const v1::TopTopic& each : part.topics()) {
        v1::TopTopic& sum = sums[each.topic()];
        sum.set_rate(sum.rate() + each.rate());
        sum.set_byte_rate(sum.byte_rate() + each.byte_rate());
        sum.set_rate_error(std::hypot(sum.rate_error(), each.rate_error()));
    }
    part.clear_topics();
    for (auto& [topic, sum] : sums) {
        sum.set_topic(topic);
        *part.add_topics() = std::move(sum);
    }
}

}  // namespace

void condense_top(v1::TopPart& part) {
    add_up_topics(part);
    auto& topics = *part.mutable_topics();
    std::sort(topics.begin(), topics.end(), [](const v1::TopTopic& a, const v1::TopTopic& b) {
        return a.rate() != b.rate() ? a.rate() > b.rate() : a.topic() < b.topic();
    });
    keep_first(topics, kTopTopicsReported);
    auto& publishers = *part.mutable_publishers();
    std::sort(publishers.begin(), publishers.end(),
              [](const v1::TopPublisher& a, const v1::TopPublisher& b) {
                  if (a.rate() != b.rate()) return a.rate() > b.rate();
                  return std::tie(a.client_id(), a.address()) <
                         std::tie(b.client_id(), b.address());
              });
    keep_first(publishers, kTopShown);
}

void add_top_lists(v1::TopPart all, v1::OverviewReply& out) {
    condense_top(all);
    out.mutable_top_publishers()->Swap(all.mutable_publishers());
    for (const v1::TopTopic& each : all.topics()) {
        if (each.rate_error() > kTopErrorShareMax * each.rate()) continue;
        v1::TopTopic& shown = *out.add_top_topics();
        shown.set_topic(each.topic());
        shown.set_rate(rounded_rate(each.rate()));
        shown.set_byte_rate(rounded_rate(each.byte_rate()));
        shown.set_rate_error(rounded_rate(each.rate_error()));
    }
    keep_first(*out.mutable_top_topics(), kTopShown);
}

double rounded_rate(double rate) {
    return std::round(rate * 100) / 100;
}

}  // namespace quorate::broker
