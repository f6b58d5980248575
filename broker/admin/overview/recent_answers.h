// Stands in for an answer that is late with the node's previous one, for a short time. A problem
// then neither vanishes nor flickers while a node is busy.
//
// Pure. Thread: the owner's.
#pragma once

#include <chrono>
#include <map>

#include "broker/admin/node_asker.h"

namespace quorate::broker {

template <typename Reply>
class RecentAnswers {
  public:
    using Time = std::chrono::steady_clock::time_point;
    static constexpr std::chrono::seconds kValidFor{15};

    [[nodiscard]] Answers<Reply> complete(Answers<Reply> answers, Time now) {
        std::erase_if(kept_, [now](const auto& each) { return each.second.at + kValidFor <= now; });
        for (const auto& [node, part] : answers.parts)
            kept_[node] = {part, now};
        for (const auto& [node, kept] : kept_) {
            if (answers.missing.erase(node) > 0) answers.parts[node] = kept.part;
        }
        return answers;
    }

  private:
    struct Kept {
        Reply part;
        Time at;
    };

    std::map<NodeId, Kept> kept_;
};

}  // namespace quorate::broker
