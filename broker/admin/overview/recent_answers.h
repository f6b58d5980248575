// Stands in for an answer that is late with the node's previous one, for a short time. A problem
// then neither vanishes nor flickers while a node is busy.
//
// Pure. Thread: the owner's.
#pragma once

#include <chrono>
#include <map>
#include <string>
#include <vector>

#include "broker/admin/node_asker.h"

namespace quorate::broker {

class RecentAnswers {
  public:
    using Time = std::chrono::steady_clock::time_point;
    static constexpr std::chrono::seconds kValidFor{15};

    [[nodiscard]] std::vector<NodeAnswer> complete(std::vector<NodeAnswer> answers, Time now) {
        std::erase_if(kept_, [now](const auto& each) { return each.second.at + kValidFor <= now; });
        for (NodeAnswer& answer : answers) {
            if (answer.bytes.ok()) {
                kept_[answer.node] = {*answer.bytes, now};
            } else if (const auto found = kept_.find(answer.node); found != kept_.end()) {
                answer.bytes = found->second.bytes;
            }
        }
        return answers;
    }

  private:
    struct Kept {
        std::string bytes;
        Time at;
    };

    std::map<NodeId, Kept> kept_;
};

}  // namespace quorate::broker
