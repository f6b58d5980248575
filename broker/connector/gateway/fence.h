// The fences of one attachment; see Fenced.
//
// Pure. Thread: the connector's.
#pragma once

#include <algorithm>
#include <cstdint>

#include "broker/connector/api/session.h"

namespace quorate::broker::connector::gateway {

class Fence {
  public:
    explicit Fence(Session& session) : session_(session) {}

    // The token for passed().
    uint64_t request() {
        session_.fence(++requested_);
        return requested_;
    }
    void on_fenced(uint64_t token) { passed_ = std::max(passed_, token); }
    [[nodiscard]] bool passed(uint64_t token) const { return token <= passed_; }
    [[nodiscard]] bool pending() const { return !passed(requested_); }

  private:
    Session& session_;
    uint64_t requested_ = 0;
    uint64_t passed_ = 0;
};

}  // namespace quorate::broker::connector::gateway
