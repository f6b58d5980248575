// Verdicts of a loop that were given before, so that a device that publishes on the same topics
// again costs one look-up, however many rules there are.
//
// A verdict counts for the client, the topic and the kind it was given for, and only until
// `forget()`. The topic is compared whole: a collision of hashes must not let anybody in.
//
// Thread: its owner's. Bounded: places grow with the clients that need them up to a maximum, and
// long topics are not kept.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/access/access_rules.h"
#include "proto/base/hash.h"

namespace quorate::broker {

class VerdictCache {
  public:
    // `client` names a connection and is never used again; what `decide()` says is kept.
    template <typename Decide>
    [[nodiscard]] bool ask(uint64_t client, AccessKinds kinds, std::string_view topic,
                           Decide decide) {
        if (topic.size() > kTopicBytesMax) return decide();
        if (lost_ >= places_.size() && places_.size() < kPlacesMax) grow();
        const auto holds = [&](const Place& place) {
            return place.client == client && place.kinds == kinds && place.topic == topic;
        };
        // What is read from a socket together mostly has one topic, and hashing it is half the
        // cost.
        if (const Place& last = places_[last_]; last.version == version_ && holds(last))
            return last.allowed;
        const uint64_t hash = hash64(topic, client * kOdd + kinds);
        // Places are taken in this order and freed all at once, so a free one ends the search.
        std::size_t way = 0;
        for (; way < kWays; ++way) {
            const Place& place = at(hash, way);
            if (place.version != version_) break;
            if (!holds(place)) continue;
            last_ = static_cast<std::size_t>(&place - places_.data());
            return place.allowed;
        }
        if (way == kWays) way = ++lost_ % kWays;
        Place& place = at(hash, way);
        place.allowed = decide();
        place.topic = topic;
        place.client = client;
        place.kinds = kinds;
        place.version = version_;
        return place.allowed;
    }

    // The rules, or what is known of a client, have changed.
    void forget() { ++version_; }

  private:
    static constexpr std::size_t kPlacesMin = 1U << 10;
    static constexpr std::size_t kPlacesMax = 1U << 17;
    static constexpr std::size_t kTopicBytesMax = 256;
    // With one place for each hash, two busy clients that meet there would have all rules asked for
    // every message.
    static constexpr std::size_t kWays = 4;
    static constexpr uint64_t kOdd = 0x9E3779B97F4A7C15;

    struct Place {
        std::string topic;
        uint64_t client = 0;
        uint64_t version = 0;
        AccessKinds kinds = 0;
        bool allowed = false;
    };

    [[nodiscard]] Place& at(uint64_t hash, std::size_t way) {
        return places_[(hash ^ way) & (places_.size() - 1)];
    }

    void grow() {
        const std::size_t places = places_.empty() ? kPlacesMin : 2 * places_.size();
        places_ = std::vector<Place>(places);
        lost_ = 0;
    }

    std::vector<Place> places_;
    std::size_t last_ = 0;  // the place that was found last
    std::size_t lost_ = 0;  // verdicts that others took the place of, since it last grew
    uint64_t version_ = 1;
};

}  // namespace quorate::broker
