// The steps of an outbound TCP connection. A kind tries the addresses by its own time limits.
//
// Thread: any but a loop. Every wait ends with the interrupt. Errors: do not name the host.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "broker/connector/api/interrupt.h"
#include "proto/base/addresses.h"
#include "proto/base/result.h"
#include "proto/base/task.h"

namespace quorate::broker::connector {

// Of the process. A lookup that was given up counts until the system's resolver returns.
inline constexpr int kLookupsMax = 512;

[[nodiscard]] Result<AddressList> resolve(const std::string& host, uint16_t port,
                                          const Interrupt& interrupt,
                                          std::chrono::milliseconds limit);
// Also sets TCP_NODELAY. Requires: `fd` is non-blocking.
[[nodiscard]] Status connect_socket(int fd, const addrinfo& peer, const Interrupt& interrupt,
                                    std::chrono::milliseconds limit);
// For a call that cannot be interrupted. The thread is detached, so `work` owns what it uses.
[[nodiscard]] Status start_thread(Task work);
[[nodiscard]] Error io_error(int number);  // of an errno

}  // namespace quorate::broker::connector
