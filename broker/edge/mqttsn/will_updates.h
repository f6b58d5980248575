// The will of an attached session, and changes of it (§6.4). Each is answered when it is stored.
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "broker/edge/mqttsn/link.h"

namespace quorate::broker::mqttsn {

class WillUpdates {
  public:
    explicit WillUpdates(PeerContext& context) : context_(context) {}

    void restore(std::optional<GatewayWill> will) { stored_ = std::move(will); }
    // WILLTOPICUPD or WILLMSGUPD.
    void on_update(const Message& message);
    // Sends `answer` when `will` is in force or refused, which may be at once.
    void set(std::optional<GatewayWill> will, Type answer);
    void on_stored(bool stored);

    [[nodiscard]] bool idle() const { return open_.empty(); }

  private:
    struct Update {
        std::optional<GatewayWill> will;
        Type answer = Type::WillTopicResp;
    };

    [[nodiscard]] const std::optional<GatewayWill>& newest() const {
        return open_.empty() ? stored_ : open_.back().will;
    }

    void refuse(Type answer, const Refusal& refusal);

    PeerContext& context_;
    std::optional<GatewayWill> stored_;
    std::vector<Update> open_;
};

}  // namespace quorate::broker::mqttsn
