// Frames requests, and finds the answer to the open one among the bytes that come back. An answer
// has the request's transaction identifier, unit and function, and its size or echo. Other frames
// are skipped. An RTU frame has a CRC, and neither an identifier nor a length.
//
// Pure. Bounded: one frame, beyond what one call is given.
// Spec: Modbus Application Protocol V1.1b3 §6, §7; Messaging on TCP/IP V1.0b §3.1.3;
// Modbus over Serial Line V1.02 §2.5.1.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "broker/connector/modbus/request.h"

namespace quorate::broker::connector::modbus {

// Some converters send a text of their own at intervals, which this tells from a frame.
[[nodiscard]] bool may_begin_rtu_frame(std::string_view bytes, uint8_t unit);

class Transactions {
  public:
    explicit Transactions(uint16_t last_id, Framing framing = Framing::Tcp)
        : framing_(framing), id_(last_id) {}

    [[nodiscard]] bool open() const { return request_.has_value(); }
    [[nodiscard]] bool mid_frame() const { return framing_ == Framing::Tcp && !input_.empty(); }

    // The frame to send. Requires: !open().
    [[nodiscard]] std::string begin(const Request& request);
    // The reply that ends the open request. Bytes that are no frame give Reply::closed, also
    // without a request. What follows an answer waits for the next call.
    [[nodiscard]] std::optional<Reply> receive(std::string_view bytes);
    // The time is up. Requires: open().
    [[nodiscard]] Reply give_up();
    // The connection has ended. Identifiers go on, since a gateway may send an old answer on the
    // next one.
    void reset();

  private:
    [[nodiscard]] std::optional<Reply> on_frame(std::string_view frame);
    [[nodiscard]] std::optional<Reply> find_rtu_answer();

    Framing framing_;
    uint16_t id_;
    std::optional<Request> request_;
    std::string stray_;               // why a frame was not taken for its answer
    std::deque<uint16_t> abandoned_;  // the last requests that got no answer
    std::string input_;
};

}  // namespace quorate::broker::connector::modbus
