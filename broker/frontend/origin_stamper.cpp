#include "broker/frontend/origin_stamper.h"

#include <algorithm>
#include <chrono>

#include "proto/base/hash.h"
#include "proto/mqtt/origin.h"

namespace quorate::broker {
namespace {

uint64_t origin_time_us() {
    return static_cast<uint64_t>(std::chrono::system_clock::now().time_since_epoch() /
                                 std::chrono::microseconds(1));
}

mqtt::Origin origin_of(const Client& client, uint64_t received_us) {
    const Proof* proof = client.auth.proof.get();
    return {received_us, client.client_id(),
            proof != nullptr ? std::string_view(proof->username) : std::string_view()};
}

}  // namespace

OriginStamper::Need OriginStamper::need(const Filters& filters, std::string_view topic) {
    constexpr std::size_t kPlaces = 4096;
    if (filters != filters_) {
        filters_ = filters;
        unmatched_.assign(kPlaces, 0);
    }
    const uint64_t hash = hash64(topic);
    uint64_t& place = unmatched_[hash % kPlaces];
    if (place == hash) return Need::None;
    Need most = Need::None;
    filters->match(topic, [&most](bool decodes) {
        most = std::max(most, decodes ? Need::OriginAndBirth : Need::Origin);
    });
    if (most == Need::None) place = hash;
    return most;
}

std::string_view OriginStamper::brief(const Client& client, LoopTime now) {
    if (now != read_at_) {
        read_at_ = now;
        wall_us_ = origin_time_us();
    } else if (client.key() == brief_of_) {
        return brief_;
    }
    brief_of_ = client.key();
    mqtt::Origin origin = origin_of(client, wall_us_);
    origin.brief = true;
    brief_.clear();
    mqtt::encode_origin(brief_, origin);
    return brief_;
}

std::string_view OriginStamper::exact(const Client& client, std::string_view birth) {
    // Messages within one tick of the clock still get rising times. They follow a clock that is set
    // back.
    constexpr uint64_t kAheadMaxUs = 10'000;
    const uint64_t now_us = origin_time_us();
    exact_us_ = now_us <= exact_us_ && exact_us_ - now_us < kAheadMaxUs ? exact_us_ + 1 : now_us;
    mqtt::Origin origin = origin_of(client, exact_us_);
    origin.birth = birth;
    exact_.clear();
    mqtt::encode_origin(exact_, origin);
    return exact_;
}

std::string_view OriginStamper::inherited(std::string_view of_input, bool exact,
                                          std::string_view birth, uint32_t rule_shard) {
    mqtt::Origin origin = mqtt::decode_origin(of_input).value_or(mqtt::Origin());
    origin.writer.reset();  // the writer guards only the retained message of the input's topic
    origin.brief = !exact;
    origin.rule_shard = rule_shard;
    if (!exact || !birth.empty()) origin.birth = birth;
    exact_.clear();
    mqtt::encode_origin(exact_, origin);
    return exact_;
}

}  // namespace quorate::broker
