// A non-blocking byte stream to the remote broker: TCP, or TLS or WebSocket over another one.
//
// Thread: one. Errors: end the stream, with a cause for operators.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>

#include "proto/base/result.h"

namespace quorate::broker::connector::bridge {

class Stream {
  public:
    virtual ~Stream() = default;

    // Continues the handshake. True: it is complete.
    [[nodiscard]] virtual Result<bool> handshake() = 0;
    // 0: nothing for now. Requires: room for kReadBytes, so that no layer keeps a remainder.
    [[nodiscard]] virtual Result<std::size_t> read(std::span<char> into) = 0;
    // How much it took. What it did not take must begin the next call; an empty one only flushes.
    [[nodiscard]] virtual Result<std::size_t> write(std::string_view bytes) = 0;
    // Whether it waits for the socket to become writable.
    [[nodiscard]] virtual bool wants_write() const = 0;
    // Whether read() may have more although the socket is not readable.
    [[nodiscard]] virtual bool has_buffered() const = 0;
    [[nodiscard]] virtual int fd() const = 0;

    static constexpr std::size_t kReadBytes = std::size_t{64} << 10U;
};

}  // namespace quorate::broker::connector::bridge
