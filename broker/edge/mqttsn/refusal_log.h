// Counts what a gateway refuses, and logs each cause once a minute for each client or address.
//
// It has episodes of its own, so that forged addresses cannot use up those of the loop's limits.
// Thread: as UdpHost. Owner: the gateway.
#pragma once

#include <chrono>
#include <string_view>

#include "broker/edge/mqttsn/refusal.h"
#include "broker/edge/udp/udp_host.h"
#include "proto/base/limit_log.h"

namespace quorate::broker::mqttsn {

class RefusalLog {
  public:
    RefusalLog(UdpHost& host, const Log& log) : host_(host), log_(log) {}

    void note(const Refusal& refusal, std::string_view client, std::string_view detail = {}) {
        if (refusal.drop) host_.drop(*refusal.drop);
        log_.note(now(), {refusal.message, client, refusal.option, 1, detail});
    }
    void note(const Refusal& refusal, const PeerAddress& peer, std::string_view detail = {}) {
        note(refusal, peer.host(), detail);
    }
    void tick() { log_.tick(now()); }

  private:
    [[nodiscard]] std::chrono::milliseconds now() const {
        return std::chrono::duration_cast<std::chrono::milliseconds>(host_.now());
    }

    UdpHost& host_;
    LimitLog log_;
};

}  // namespace quorate::broker::mqttsn
