#include "broker/edge/mqttsn/topic_table.h"

#include <utility>

namespace quorate::broker::mqttsn {

void TopicTable::restore(std::vector<RegisteredTopic> topics) {
    for (RegisteredTopic& topic : topics) {
        const Entry entry{.id = topic.id, .stored = true, .assumed = topic.id % 2 == 1};
        by_id_[topic.id] = by_name_.try_emplace(std::move(topic.name), entry).first;
    }
}

void TopicTable::on_restart() {
    for (auto& [name, entry] : by_name_) {
        if (std::exchange(entry.known, false)) entry.assumed = true;
        entry.ignored = false;
    }
}

void TopicTable::remember(const std::optional<Notes>& notes) {
    if (!notes) {
        for (auto& [name, entry] : by_name_)
            entry.known = entry.assumed;
        return;
    }
    for (const uint16_t id : notes->known_topics) {
        if (Entry* entry = find(id)) entry->known = true;
    }
}

std::vector<uint16_t> TopicTable::known_ids() const {
    std::vector<uint16_t> ids;
    for (const auto& [id, at] : by_id_) {
        if (at->second.known) ids.push_back(id);
    }
    return ids;
}

TopicTable::Entry* TopicTable::find(std::string_view name) {
    const auto found = by_name_.find(name);
    return found != by_name_.end() ? &found->second : nullptr;
}

TopicTable::Entry* TopicTable::find(uint16_t id) {
    const auto found = by_id_.find(id);
    return found != by_id_.end() ? &found->second->second : nullptr;
}

std::string_view TopicTable::name_of(uint16_t id) const {
    const auto found = by_id_.find(id);
    if (found == by_id_.end() || !found->second->second.stored) return {};
    return found->second->first;
}

TopicTable::Entry* TopicTable::find_or_add(std::string_view name, Origin origin) {
    if (Entry* entry = find(name)) return entry;
    if (by_id_.size() >= context_.settings.topics_max) return nullptr;
    const uint16_t id = free_id(origin);
    if (id == 0) return nullptr;
    const auto added = by_name_.emplace(name, Entry{.id = id}).first;
    by_id_[id] = added;
    context_.link.store_topic({id, added->first});
    return &added->second;
}

void TopicTable::on_stored(uint16_t id, bool stored) {
    const auto found = by_id_.find(id);
    if (found == by_id_.end()) return;
    if (stored) {
        found->second->second.stored = true;
        context_.link.on_event(MqttSnEvent::TopicRegistered);
        return;
    }
    by_name_.erase(found->second);
    by_id_.erase(found);
}

// PUBACK has no topic type, and many clients keep one table for both types, so predefined IDs are
// passed over.
uint16_t TopicTable::free_id(Origin origin) {
    uint16_t& tried = tried_.at(static_cast<std::size_t>(origin));
    for (; tried < UINT16_MAX - 1; ++tried) {
        const auto id =
            static_cast<uint16_t>(1 + (tried < kSmallIds ? (first_ + tried) % kSmallIds : tried));
        if ((id % 2 == 1) != (origin == Origin::Client)) continue;
        if (!by_id_.contains(id) && context_.settings.predefined.name_of(id).empty()) return id;
    }
    return 0;
}

}  // namespace quorate::broker::mqttsn
