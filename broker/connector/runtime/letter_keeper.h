// Commits the dead letters of one attachment to its session's shard.
//
// Thread: the loop's. Owner: the LoopClient. Bounded: by the owner, which counts size().
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>

#include "broker/connector/definition/driver.h"
#include "broker/frontend/front_end.h"

namespace quorate::broker::connector {

class LetterKeeper {
  public:
    // `limits`: of this partition.
    LetterKeeper(FrontEnd& front_end, const DeadLetterLimits& limits)
        : front_end_(front_end), limits_(limits) {}

    // False for the dead letter of a dead letter, which could circle.
    [[nodiscard]] bool may_publish(const Outgoing& letter) const;
    // `published`: the answer to its publish, if there was one. It is published first, because
    // once it is kept no later holder gets the message. Nothing: on_stored() answers.
    [[nodiscard]] std::optional<Published> keep(Outgoing letter,
                                                std::optional<mqtt::ReasonCode> published);
    // As far as the lane has room.
    void send(Client& client);
    // Nothing: the session has another holder.
    [[nodiscard]] std::optional<Published> on_stored(uint64_t operation, cluster::AnswerCode code);
    [[nodiscard]] std::size_t size() const { return waiting_.size() + sent_.size(); }

  private:
    struct Waiting {
        Outgoing letter;
        mqtt::ReasonCode if_refused;
    };

    FrontEnd& front_end_;
    const DeadLetterLimits limits_;
    std::deque<Waiting> waiting_;
    std::map<uint64_t, Published> sent_;  // by operation; the answer if the disk is full
};

}  // namespace quorate::broker::connector
