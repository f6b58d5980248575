// A connection to a listener of a broker, over TCP or TLS; no call waits beyond its deadline.
//
// Thread: main. Owner: who publishes or subscribes. Errors: InvalidArgument for the URL and the
// files; Unavailable for all that the network and the broker do.
#pragma once

#include <chrono>
#include <string>
#include <string_view>

#include "broker/ctl/request.h"
#include "proto/base/result.h"
#include "proto/base/unique_fd.h"

struct bio_st;

namespace quorate::ctl {

class BrokerStream {
  public:
    using Deadline = std::chrono::steady_clock::time_point;

    BrokerStream() = default;
    ~BrokerStream();
    BrokerStream(const BrokerStream&) = delete;
    BrokerStream& operator=(const BrokerStream&) = delete;

    // Once. The broker's certificate has to be for the host of the URL.
    [[nodiscard]] Status open(const MqttRequest& to, Deadline deadline);
    [[nodiscard]] Status write(std::string_view bytes, Deadline deadline);
    // Appends some bytes, or none when the deadline comes first.
    [[nodiscard]] Status read(std::string& to, Deadline deadline);

  private:
    [[nodiscard]] Status prepare_tls(const MqttRequest& to, const std::string& host);
    // For what the last call lacked. False: the deadline has come.
    [[nodiscard]] bool wait(Deadline deadline) const;

    UniqueFd socket_;
    bio_st* bio_ = nullptr;  // owned: the socket, or TLS on it
};

}  // namespace quorate::ctl
