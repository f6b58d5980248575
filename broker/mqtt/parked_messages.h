// Messages of topics whose ACL check keeps failing, and suspended QoS 2 messages that must keep
// their packet IDs. They wait here in order, so that other topics pass.
//
// Thread: the loop's. Owner: Channel, which bounds its bytes. Errors: none. Spec: G9, G17.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "broker/mqtt/limits.h"
#include "proto/base/ids.h"
#include "proto/mqtt/message.h"

namespace quorate::broker {

class ParkedMessages {
  public:
    static constexpr std::size_t kTopicsMax = 64;

    struct Entry {
        mqtt::Message message;  // QoS and retain as for this client
        std::vector<uint32_t> subscription_ids;
        LoopTime taken_at{};
        uint64_t ticket = 0;
        MessageNumber number{};  // from a durable session's queue: it has a slot in the window
        bool dup = false;
        uint64_t arrival = 0;
    };
    using Topics = std::map<std::string, std::list<Entry>, std::less<>>;  // none is empty

    // It keeps its part of `counters.parked_bytes`.
    explicit ParkedMessages(ChannelCounters& counters) : counters_(counters) {}
    ~ParkedMessages() { counters_.parked_bytes -= bytes_; }
    ParkedMessages(const ParkedMessages&) = delete;
    ParkedMessages& operator=(const ParkedMessages&) = delete;

    [[nodiscard]] const Topics& topics() const { return topics_; }
    [[nodiscard]] uint64_t bytes() const { return bytes_; }
    [[nodiscard]] uint64_t size() const { return size_; }

    void push(Entry entry) {
        bytes_ += cost(entry);
        counters_.parked_bytes += cost(entry);
        ++size_;
        entry.arrival = ++arrivals_;
        std::list<Entry>& line = topics_[entry.message.topic];
        line.push_back(std::move(entry));
    }
    // Requires: the topic has one.
    Entry pop(std::string_view topic) {
        const auto line = topics_.find(topic);
        Entry entry = std::move(line->second.front());
        line->second.pop_front();
        if (line->second.empty()) topics_.erase(line);
        bytes_ -= cost(entry);
        counters_.parked_bytes -= cost(entry);
        --size_;
        return entry;
    }

  private:
    static uint64_t cost(const Entry& entry) {
        return sizeof(Entry) + mqtt::encoded_message_size(entry.message.view());
    }

    ChannelCounters& counters_;
    Topics topics_;
    uint64_t bytes_ = 0;
    uint64_t size_ = 0;
    uint64_t arrivals_ = 0;
};

}  // namespace quorate::broker
