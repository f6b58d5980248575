// One socket of the publish API: takes its requests in order, logs each in before its body is read,
// and hands the messages to a Caller. Requests with the same login share one.
//
// Thread: the loop's. Owner: the gateway, while the socket is open. Errors: as replies.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "broker/edge/publish/caller.h"
#include "broker/edge/publish/codec.h"

namespace quorate::broker::publish {

class ApiConnection {
  public:
    ApiConnection(FrontEnd& front_end, Connection& connection, std::unique_ptr<Codec> codec);

    void receive(std::string_view bytes) { codec_->receive(bytes); }
    // Does what can be done, after input, on_writable() or the deadline. Returns the next deadline.
    [[nodiscard]] LoopTime advance();

  private:
    // False: nothing more can be done for the moment.
    [[nodiscard]] bool step();
    [[nodiscard]] bool start_request(const Codec::Head& head);
    [[nodiscard]] bool after_end();
    void replace_caller();
    void write();
    [[nodiscard]] LoopTime deadline();

    FrontEnd& front_end_;
    Connection& connection_;
    std::unique_ptr<Codec> codec_;
    std::unique_ptr<Caller> caller_;
    // The request that the peer owes (0: none has begun), and since when; no time while the broker
    // has work to do.
    RequestId awaited_ = 0;
    std::optional<LoopTime> awaited_since_;
};

}  // namespace quorate::broker::publish
