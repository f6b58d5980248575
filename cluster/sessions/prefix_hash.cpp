#include "cluster/sessions/prefix_hash.h"

#include "proto/base/hash.h"
#include "proto/mqtt/dead_letter.h"

namespace quorate::cluster {
namespace {

// The upper half of a PrefixHash comes from the first level, and is never 0.
constexpr unsigned kSecondLevels = 16;
constexpr unsigned kFirstLevels = 15;

unsigned hash_of_first_level(std::string_view level) {
    return static_cast<unsigned>(1 + hash64(level) % kFirstLevels) * kSecondLevels;
}

unsigned hash_of_two_levels(std::string_view topic) {
    const std::string_view first = topic.substr(0, topic.find('/'));
    const std::string_view both = topic.substr(0, topic.find('/', first.size() + 1));
    return hash_of_first_level(first) + static_cast<unsigned>(hash64(both) % kSecondLevels);
}

}  // namespace

PrefixHash prefix_hash(const mqtt::MessageView& message) {
    if (!message.forward.empty() && !mqtt::original_topic(message.forward).empty())
        return PrefixHash::Any;
    return static_cast<PrefixHash>(hash_of_two_levels(message.topic));
}

PrefixHash prefix_hash(std::string_view flat) {
    const auto message = mqtt::decode_message(flat);
    return message ? prefix_hash(*message) : PrefixHash::Any;
}

void PrefixFilter::add(std::string_view prefix) {
    prefix.remove_suffix(1);
    if (prefix.contains('/')) {
        hashes_.set(hash_of_two_levels(prefix));
        return;
    }
    for (unsigned second = 0; second < kSecondLevels; ++second)
        hashes_.set(hash_of_first_level(prefix) + second);
}

}  // namespace quorate::cluster
