// Moves bytes and events between a Protocol, its stream and its session until the interrupt.
//
// Thread: the connector's.
#pragma once

#include <memory>
#include <vector>

#include "broker/connector/bridge/core/protocol.h"
#include "broker/connector/bridge/settings.h"
#include "broker/connector/bridge/transport/stream.h"

namespace quorate::broker::connector::bridge {

class Runner {
  public:
    // All three outlive it.
    Runner(const BridgeSettings& settings, const Options& options, const RunContext& context);

    void run();

  private:
    void open();
    void close(std::string_view cause);
    // True: it wrote something, or the stream ended.
    bool write();
    void read();
    void let_answers_gather();
    void wait(Time limit);

    const BridgeSettings& settings_;
    const RunContext& context_;
    Protocol protocol_;
    std::unique_ptr<Stream> stream_;
    std::vector<char> buffer_;
    std::vector<SessionEvent> events_;
};

}  // namespace quorate::broker::connector::bridge
