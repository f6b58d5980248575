// The client listeners of the node and their certificates, in the order of the configuration.
//
// Thread: the main thread; once they are open any thread may call what is const.
#pragma once

#include <memory>
#include <vector>

#include "broker/inspect/own_facts.h"
#include "broker/server/carry_over.h"
#include "broker/server/loop_group.h"

namespace quorate::broker {

class ListenerSet {
  public:
    ListenerSet(NodeContext& node, CertificateWatch& watch) : node_(node), watch_(watch) {}

    // `carried`, here and in open(): of the incarnation before; may be null.
    [[nodiscard]] Status load_certificates(const CarriedState* carried);
    [[nodiscard]] Status open(LoopGroup& loops, const CarriedState* carried);
    [[nodiscard]] std::vector<CarriedListener> carry_over() const;
    // False when some could not be read: then `config` says what is in use.
    bool reload_certificates(Config& config, ReloadOutcome& outcome);
    // Counts what was refused without a signal. True: something was reloaded without one.
    [[nodiscard]] bool count_reloads();
    // Until new connections get what was reloaded, also those of the links and the admin API.
    void await_reload() const { watch_.await_grpc(); }
    void rotate_ticket_keys();

    [[nodiscard]] const std::vector<std::unique_ptr<ListenerGroup>>& groups() const {
        return groups_;
    }
    // By listener, as new clients find it; null: no TLS.
    [[nodiscard]] std::vector<std::shared_ptr<const TlsContext>> tls_contexts() const;
    // Null: the console is off or has no TLS.
    [[nodiscard]] const std::shared_ptr<TlsContextSlot>& console_tls() const {
        return console_tls_;
    }
    // Those that the node shows now, also on its links and to administrators.
    [[nodiscard]] std::vector<CertificateFacts> certificates() const;

  private:
    NodeContext& node_;
    CertificateWatch& watch_;
    std::vector<std::shared_ptr<TlsContextSlot>> tls_;
    std::shared_ptr<TlsContextSlot> console_tls_;
    std::vector<std::unique_ptr<ListenerGroup>> groups_;
    std::chrono::nanoseconds tickets_rotated_ = node_.started;
};

}  // namespace quorate::broker
