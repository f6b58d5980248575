// Commits the dead letters of one attachment to its session's shard.
//
// A letter for which the shard has no room is held and repeated here. Its driver gets no answer
// meanwhile, so it neither acknowledges the message nor publishes the letter again.
//
// Thread: the loop's. Owner: the LoopClient. Bounded: by the owner, which counts size().
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>

#include "broker/connector/definition/driver.h"
#include "broker/frontend/front_end.h"

namespace quorate::broker::connector {

class DeadLetterWriter {
  public:
    // `limits`: of this partition.
    DeadLetterWriter(FrontEnd& front_end, const DeadLetterLimits& limits, bool of_rule)
        : front_end_(front_end), limits_(limits), of_rule_(of_rule) {}

    // Of a dead letter on its topic.
    [[nodiscard]] uint32_t packet_size_max() const;
    // True for a queued input of a rule. If its dead letter were published before it is kept, a
    // later holder could still give it outputs.
    [[nodiscard]] bool publishes_itself(const Outgoing& letter) const;
    // Does both in one commit. on_stored() answers.
    void keep_and_publish(Outgoing letter);

    // False for the dead letter of a dead letter, which could circle.
    [[nodiscard]] bool may_publish(const Outgoing& letter) const;
    // `published`: the answer to its publish, if there was one. It is published first, because
    // once it is kept no later holder gets the message. Nothing: on_stored() answers.
    [[nodiscard]] std::optional<Published> keep(Outgoing letter,
                                                std::optional<mqtt::ReasonCode> published);
    // As far as the lane has room.
    void send(Client& client);
    struct Stored {
        bool superseded = false;            // the session has another holder
        std::optional<Published> answer{};  // none: the letter is held
    };
    [[nodiscard]] Stored on_stored(uint64_t operation, cluster::AnswerCode code);
    [[nodiscard]] std::size_t size() const { return waiting_.size() + sent_.size() + held_.size(); }
    // For operators, once a letter has been held for a second; otherwise empty.
    [[nodiscard]] std::string obstacle() const;

  private:
    struct Waiting {
        Outgoing letter;
        std::optional<mqtt::ReasonCode> if_refused;  // none: it is held
        bool publishes = false;
        bool was_held = false;
    };

    // See cluster::KeepDeadLetter::notice. Empty: the broker would refuse to publish it.
    [[nodiscard]] std::string notice_of(const Client& client, const Outgoing& letter) const;

    FrontEnd& front_end_;
    const DeadLetterLimits limits_;
    const bool of_rule_;
    std::deque<Waiting> waiting_;
    std::map<uint64_t, Waiting> sent_;  // by operation
    // Only the first is repeated. The others follow when the shard has taken it.
    std::deque<Waiting> held_;
    std::optional<LoopTime> held_since_;
    LoopTime retry_at_{0};
    bool holds_inbound_ = false;
};

}  // namespace quorate::broker::connector
