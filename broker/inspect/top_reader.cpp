#include "broker/inspect/top_reader.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include <quorate/v1/inspect.pb.h>

#include "broker/admin/overview/top_lists.h"
#include "broker/inspect/own_facts.h"
#include "broker/inspect/session_fields.h"

namespace quorate::broker {
namespace {

template <typename Entry, typename Rate>
void keep_busiest(std::vector<Entry>& entries, std::size_t count, Rate rate) {
    if (entries.size() <= count) return;
    const auto end = entries.begin() + static_cast<std::ptrdiff_t>(count);
    std::nth_element(entries.begin(), end, entries.end(),
                     [&rate](const Entry& a, const Entry& b) { return rate(a) > rate(b); });
    entries.erase(end, entries.end());
}

void add_busiest_publishers(FrontEnd& loop, v1::TopPart& out) {
    std::vector<std::pair<const Client*, TrafficRate>> found;
    for (const ClientKey key : loop.sampler().publishers(loop.now())) {
        const Client* client = loop.context().find(key);
        if (client == nullptr || client->transport() == nullptr || client->lifecycle.closed)
            continue;
        const TrafficMeter& meter = client->channel().traffic_in();
        const TrafficRate rate = meter.rate(loop.now(), client->opened_at());
        if (rate.messages > 0) found.emplace_back(client, rate);
    }
    keep_busiest(found, kTopShown, [](const auto& each) { return each.second.messages; });
    for (const auto& [client, rate] : found) {
        const Principal who = client->principal();
        v1::TopPublisher& added = *out.add_publishers();
        added.set_client_id(shown_user(who.client_id));
        added.set_user(shown_user(who.username));
        added.set_address(who.peer.text());
        added.set_rate(rounded_rate(rate.messages));
        added.set_byte_rate(rounded_rate(rate.bytes));
        added.set_sessionless(!client->policy().has_session);
    }
}

bool is_answered(const std::future<v1::TopPart>& answer,
                 std::chrono::steady_clock::time_point deadline) {
    return answer.wait_until(deadline) == std::future_status::ready;
}

}  // namespace

void read_loop_top(FrontEnd& loop, v1::TopPart& out) {
    add_busiest_publishers(loop, out);
    std::vector<TrafficSampler::TopicRate> topics = loop.sampler().topics(loop.now());
    keep_busiest(topics, kTopTopicsReported, [](const auto& each) { return each.messages; });
    for (const TrafficSampler::TopicRate& each : topics) {
        v1::TopTopic& added = *out.add_topics();
        added.set_topic(readable(each.topic));
        added.set_rate(each.messages);
        added.set_byte_rate(each.payload_bytes);
        added.set_rate_error(std::sqrt(each.variance));
    }
}

TopReader::TopReader(const std::vector<FrontEnd*>& loops) {
    for (FrontEnd* loop : loops)
        loops_.push_back({loop});
}

v1::TopPart TopReader::read() {
    const std::lock_guard lock(mutex_);
    if (std::chrono::steady_clock::now() < valid_until_) return latest_;
    latest_.Clear();
    gather(latest_);
    valid_until_ = std::chrono::steady_clock::now() + kReusedFor;
    return latest_;
}

void TopReader::gather(v1::TopPart& out) {
    const auto began = std::chrono::steady_clock::now();
    for (Asked& each : loops_) {
        // A late answer that has come since is outdated.
        if (each.answer.valid() && !is_answered(each.answer, began)) continue;
        std::promise<v1::TopPart> done;
        each.answer = done.get_future();
        each.loop->post([loop = each.loop, promised = std::move(done)]() mutable {
            v1::TopPart own;
            read_loop_top(*loop, own);
            promised.set_value(std::move(own));
        });
    }
    bool complete = true;
    for (Asked& each : loops_) {
        const bool answered = is_answered(each.answer, began + kWithin);
        if (answered) out.MergeFrom(each.answer.get());
        complete = complete && answered;
    }
    condense_top(out);
    out.set_complete(complete);
}

}  // namespace quorate::broker
