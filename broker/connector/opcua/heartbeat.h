// Checks in one session that the server answers, runs, and keeps the namespace indexes of the
// points.
//
// Pure. Times are steady.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "broker/connector/opcua/server_settings.h"

namespace quorate::broker::connector::opcua {

// `current` is a read of the server's namespaces. False if that has failed.
[[nodiscard]] bool has_moved(const NodeAddress& node, const Namespaces& known,
                             const DataValue& current);

class Heartbeat {
  public:
    // Both outlive it.
    Heartbeat(const ServerSettings& settings, Services& services)
        : settings_(settings), services_(services) {}

    // When to call it again.
    [[nodiscard]] Milliseconds step(Milliseconds now);
    void on_reply(const Reply& reply);

    // The server has been seen to run.
    [[nodiscard]] bool passed() const { return passed_; }
    // Why the session has to end.
    [[nodiscard]] const std::optional<std::string>& fault() const { return fault_; }
    // That fault may be one of the channel alone.
    [[nodiscard]] bool silent() const { return silent_; }

  private:
    const ServerSettings& settings_;
    Services& services_;
    uint64_t ticket_ = 0;
    Milliseconds due_{0};
    Milliseconds answer_by_{0};
    Milliseconds pass_by_ = Milliseconds::max();
    bool passed_ = false;
    bool silent_ = false;
    std::optional<std::string> fault_;
};

}  // namespace quorate::broker::connector::opcua
