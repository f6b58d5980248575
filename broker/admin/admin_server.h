// The administration service: quorate.v1.Admin over gRPC.
//
// Any node answers; what only the leader of `meta` decides is passed on by the cluster. Who may ask
// what: admin_access.h. What changes something stands in the log, with who did it.
//
// Thread: open and stop: the broker's; requests run on gRPC's threads, kThreads at most, which they
// may block for some seconds. Owner: the broker; stopped before the cluster is.
// Errors: open() says what the operator has to change: InvalidArgument, Unavailable (in use).
// Bounded: kThreads requests at a time plus the console's share, kRequestBytesMax each.
// Spec: design §6 (Join, drain, leave); interfaces (admin).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "broker/admin/admin_access.h"
#include "broker/admin/admin_target.h"
#include "broker/admin/console_channel.h"
#include "broker/admin/services/call_meter.h"
#include "broker/admin/services/health_service.h"
#include "proto/base/log.h"
#include "proto/base/result.h"

namespace quorate::broker {

// Plain PEM files. gRPC reads them every second, and uses them unchecked.
struct AdminTls {
    std::string cert;  // PEM, the chain with the leaf first
    std::string key;   // PEM
    std::string ca;    // PEM; empty: administrators show no certificate
    bool require_client = false;
};

struct AdminOptions {
    std::string listen;  // a numeric address and a port; empty: only the socket
    std::string socket;  // path of a Unix socket; empty: none
    std::optional<AdminTls> tls;
    std::string tokens_file;  // empty: none
    ConsoleShare console{};
    std::optional<std::string> socket_of_node{};  // opens an AdminSocket with this node's name
    bool has_logins = false;  // then loopback is not open to every account of the machine
    JwtLogin jwt{};           // null: no JWT is accepted
    std::function<void(const AdminAct&)> audit{};  // null: nobody wants to know
    CallMeter* calls = nullptr;                    // null: nobody reads the counts
    HealthProbes health{};
};

class AdminServer {
    struct Passkey {};  // only open() makes one
    class Impl;

  public:
    static constexpr int kThreads = 160;
    static constexpr int kRequestBytesMax = 2 << 20;  // the ACL lists of one change

    AdminServer(Passkey, std::unique_ptr<Impl> impl);
    [[nodiscard]] static Result<std::unique_ptr<AdminServer>> open(const AdminOptions& options,
                                                                   AdminTarget target,
                                                                   const Log& log);
    ~AdminServer();
    AdminServer(const AdminServer&) = delete;
    AdminServer& operator=(const AdminServer&) = delete;

    [[nodiscard]] uint16_t port() const;
    // The file may have changed: its tokens count from now on, or those of before when it cannot be
    // used. Requires: it was opened with one.
    [[nodiscard]] Status read_tokens(const std::string& file);
    // After a reload: see AdminOptions::has_logins.
    void set_has_logins(bool has);
    // For the web console, which releases it before stop().
    [[nodiscard]] ConsoleChannel console_channel();
    // For an admin token or a JWT. Never blocks. Thread: any, like note().
    [[nodiscard]] AdminLogin log_in(std::string_view token) const;
    // Logs and audits what is not a call, such as a login to the console.
    void note(const AdminAct& act) const;
    // Those under way are answered, within a second.
    void stop();

  private:
    std::unique_ptr<Impl> impl_;
};

}  // namespace quorate::broker
