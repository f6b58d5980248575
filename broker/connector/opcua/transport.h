// Gives open62541 a socket of ours in place of its own TCP code, which resolves names and sends
// with blocking calls, and cannot wait for other descriptors.
//
// Thread: one. Owner: a Client; it outlives the library's client. Bounded: kUnsentBytesMax.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "broker/connector/opcua/message_guard.h"
#include "proto/base/unique_fd.h"

struct UA_EventSource;

namespace quorate::broker::connector::opcua {

class Transport {
  public:
    static constexpr std::size_t kUnsentBytesMax = std::size_t{4} << 20U;

    Transport();
    ~Transport();
    Transport(const Transport&) = delete;
    Transport& operator=(const Transport&) = delete;

    // To be registered with the library's event loop.
    [[nodiscard]] UA_EventSource* event_source();
    // For the library's next connect. It is connected and non-blocking. `guard` sees what arrives,
    // unless it is null.
    void adopt(UniqueFd socket, MessageGuard* guard);
    // Sends what waits, and hands the library what has arrived. Never from a library's callback.
    void serve();
    // Discards what is unsent, also in the kernel, so that it cannot arrive late.
    void abort();

    [[nodiscard]] int fd() const { return socket_.get(); }
    [[nodiscard]] short events() const;
    [[nodiscard]] bool flushed() const { return unsent_.empty(); }
    // The first bytes that it has received.
    [[nodiscard]] const std::string& acknowledge() const { return acknowledge_; }
    // serve() will close it.
    [[nodiscard]] bool closing() const { return closing_; }
    // Why it has closed. Empty: the library or the guard has closed it, or it is open.
    [[nodiscard]] const std::string& error() const { return error_; }

  private:
    struct Manager;

    void flush();
    void receive();
    void fail(std::string cause);
    void finish();

    std::unique_ptr<Manager> manager_;
    UniqueFd socket_;
    MessageGuard* guard_ = nullptr;
    std::string unsent_;
    std::string acknowledge_;
    bool closing_ = false;
    std::string error_;
};

}  // namespace quorate::broker::connector::opcua
