// The way to a gRPC service of the operator's: with TLS if its authority is named.
//
// gRPC keeps a connection whose peer has vanished until TCP gives up, and for ever if a proxy goes
// on acknowledging. Its keepalive pings are no remedy: with default settings a server closes a
// connection that pings more often than every five minutes. So a connection without an answer for
// kQuietMax is probed with a call of grpc.health.v1.Health/Check. Any answer counts, UNIMPLEMENTED
// too; without one in kProbeWithin the channel is replaced.
//
// Thread: any; probes run on a thread of its own. Errors: what the operator has to change, as a
// file that cannot be read.
#pragma once

#include <chrono>
#include <memory>
#include <string>

#include "proto/base/log.h"
#include "proto/base/result.h"

namespace grpc {
class Channel;
class Status;
}  // namespace grpc

namespace quorate::broker {

struct ServiceAddress {
    std::string target;  // host:port, or unix:PATH
    std::string ca;      // PEM; empty: no TLS
    std::string cert;    // PEM, to show to the service; empty: none
    std::string key;
};

class ServiceChannel {
    struct Passkey {};  // only open() makes one
    class Impl;

  public:
    static constexpr std::chrono::seconds kQuietMax{4};
    static constexpr std::chrono::seconds kProbeWithin{5};

    // An answer of more than `answer_bytes_max` is none.
    [[nodiscard]] static Result<std::unique_ptr<ServiceChannel>> open(const ServiceAddress& service,
                                                                      int answer_bytes_max,
                                                                      const Log& log);
    ServiceChannel(Passkey, std::unique_ptr<Impl> impl);
    // Requires: no call is under way.
    ~ServiceChannel();
    ServiceChannel(const ServiceChannel&) = delete;
    ServiceChannel& operator=(const ServiceChannel&) = delete;

    // For one call.
    [[nodiscard]] std::shared_ptr<grpc::Channel> current() const;
    // How a call ended; an answer spares a probe.
    void note(const grpc::Status& status);
    // The peer fell silent, and nobody has answered since.
    [[nodiscard]] bool lost() const;

  private:
    std::unique_ptr<Impl> impl_;
};

}  // namespace quorate::broker
