// The limits of one UDP listener on one loop: which addresses it serves, who may become a client,
// and how often peers without state are answered.
//
// A peer cannot wait for its turn as an accepted socket does. It is refused, and its retransmission
// is the next attempt. Memory is fixed: addresses share tables by a seeded hash.
//
// Thread: that which holds the loop's turn. Owner: UdpListener.
#pragma once

#include <array>
#include <chrono>
#include <memory>
#include <optional>
#include <string_view>

#include "broker/edge/udp/udp_host.h"
#include "broker/frontend/loop_context.h"
#include "broker/net/listener.h"

namespace quorate::broker {

class UdpLimits {
  public:
    // Answers a second to peers without state.
    static constexpr uint32_t kAnswersPerAddress = 500;
    static constexpr uint32_t kAnswersPerLoop = 5'000;

    UdpLimits(ListenerGroup& group, LoopContext& context);

    // Follows the options of the loop and the group.
    void reconfigure();

    [[nodiscard]] bool allows(const PeerAddress& peer) const {
        return !allow_from_ || allow_from_->holds(peer);
    }
    // As in UdpHost.
    [[nodiscard]] std::optional<UdpAdmission> admit(const PeerAddress& peer,
                                                    std::chrono::nanoseconds now);
    [[nodiscard]] bool may_answer_stranger(const PeerAddress& peer, std::chrono::nanoseconds now);

    // As UdpHost::log_refusal(); under a flood only a sample is counted.
    void log_drop(LogMessage message, const PeerAddress& peer, std::string_view key,
                  std::chrono::nanoseconds now);

  private:
    // Whether `peer` would take room for unauthenticated clients that is full, or kept for others.
    [[nodiscard]] bool crowds_others(const PeerAddress& peer, uint64_t newcomers);
    void log(LogMessage message, const PeerAddress& peer, std::string_view option);
    [[nodiscard]] std::string option_path(std::string_view key) const;

    ListenerGroup& group_;
    LoopContext& context_;
    std::shared_ptr<const AllowList> allow_from_;
    ConnectLimiter connects_;
    TokenBucket answers_;
    std::array<TokenBucket, 4'096> answers_by_address_{};
    TokenBucket logged_drops_;
};

}  // namespace quorate::broker
