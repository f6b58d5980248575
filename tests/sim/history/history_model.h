// Every message that a history has acknowledged, and the checks of M17 against them. Each check
// returns its violation, or nothing.
//
// Thread: the simulation's.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cluster/history/history_log.h"

namespace quorate::sim::histories {

class HistoryModel {
  public:
    struct Message {
        std::string topic;
        std::string payload;
        uint64_t wall_ms = 0;
        ClusterTime at;
    };
    // What a read could see.
    struct Reading {
        cluster::HistoryQuery query;
        cluster::HistoryLimits limits;
        ClusterTime now;
        uint64_t newest = 0;
        uint64_t first_when_planned = 0;
        uint64_t first_when_done = 0;
    };

    void record(Message message) { messages_.push_back(std::move(message)); }
    [[nodiscard]] uint64_t size() const { return messages_.size(); }
    [[nodiscard]] const Message& at(uint64_t number) const { return messages_.at(number - 1); }

    // After each entry: whatever has gone since the last one is counted, and had to go.
    [[nodiscard]] std::string check_entry(const cluster::HistoryLog& log, ClusterTime now);
    [[nodiscard]] std::string check_page(const Reading& reading,
                                         const cluster::HistoryPage& page) const;

  private:
    [[nodiscard]] std::string check_messages(const Reading& reading,
                                             const cluster::HistoryPage& page, uint64_t from,
                                             uint64_t to) const;

    std::vector<Message> messages_;
    cluster::HistoryHead last_;
};

}  // namespace quorate::sim::histories
