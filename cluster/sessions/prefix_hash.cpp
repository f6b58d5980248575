#include "cluster/sessions/prefix_hash.h"

#include "proto/base/hash.h"
#include "proto/mqtt/dead_letter.h"
#include "proto/mqtt/mount.h"

namespace quorate::cluster {
namespace {

// By default, the prefixes of all tenants begin with this.
constexpr std::string_view kSharedLevel = "tenants/";

PrefixHash hash_of_head(std::string_view topic) {
    std::size_t shared = topic.starts_with(kSharedLevel) ? kSharedLevel.size() : 0;
    if (topic.starts_with(mqtt::kTenantRoot)) shared = mqtt::kTenantRoot.size();
    const uint64_t hash = hash64(topic.substr(0, topic.find('/', shared)));
    return static_cast<PrefixHash>(1 + hash % UINT8_MAX);
}

}  // namespace

PrefixHash prefix_hash(const mqtt::MessageView& message) {
    if (!message.forward.empty() && !mqtt::original_topic(message.forward).empty())
        return PrefixHash::Any;
    return hash_of_head(message.topic);
}

PrefixHash prefix_hash(std::string_view flat) {
    const auto message = mqtt::decode_message(flat);
    return message ? prefix_hash(*message) : PrefixHash::Any;
}

void PrefixFilter::add(std::string_view prefix) {
    if (prefix == kSharedLevel || prefix == mqtt::kTenantRoot) hashes_.set();
    hashes_.set(std::to_underlying(hash_of_head(prefix)));
}

}  // namespace quorate::cluster
