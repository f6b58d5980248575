#include "broker/server/listener_set.h"

#include <utility>

namespace quorate::broker {
namespace {

// Longer than a ticket lives, shorter than RFC 9325 §4.3 asks for.
constexpr std::chrono::hours kTicketKeyLife{24};
constexpr LogMessage kCertificateReloadFailed{
    "certificate_reload_failed",
    "TLS certificate reload failed; keeping the previous certificates"};

TlsOptions listener_tls(const ListenerConfig& listener) {
    TlsOptions options = tls_options(listener.tls);
    options.datagram = listener.url.transport == Transport::SecureMqttSn;
    options.http2 = listener.url.grpc();
    return options;
}

}  // namespace

Status ListenerSet::load_certificates(const CarriedState* carried) {
    for (const ListenerConfig& listener : node_.config.listeners) {
        if (carried != nullptr) {
            tls_.push_back(carried->listeners[tls_.size()].tls);
        } else if (listener.url.secure()) {
            auto context = TlsContext::create(listener_tls(listener));
            if (!context.ok()) return context.error();
            tls_.push_back(std::make_shared<TlsContextSlot>(std::move(context).value()));
        } else {
            tls_.emplace_back();
        }
    }
    const ConsoleConfig& console = node_.config.console;
    if (carried != nullptr) {
        console_tls_ = carried->console.tls;
    } else if (!console.listen.empty() && !console.tls.cert.empty()) {
        auto context = TlsContext::create(tls_options(console.tls));
        if (!context.ok()) return context.error();
        console_tls_ = std::make_shared<TlsContextSlot>(std::move(context).value());
    }
    return {};
}

Status ListenerSet::open(LoopGroup& loops, const CarriedState* carried) {
    for (const ListenerConfig& listener : node_.config.listeners) {
        const auto index = static_cast<uint16_t>(groups_.size());
        ListenerOptions options = listener_options(node_.config, listener, index);
        options.unauthenticated = &node_.status.unauthenticated;
        options.tls = tls_[index].get();
        if (carried != nullptr) options.address.port = carried->listeners[index].port;
        auto opened = ListenerGroup::open(std::move(options), loops.front_ends().size());
        if (!opened.ok()) return opened.error();
        ListenerGroup& group = *groups_.emplace_back(std::move(opened).value());
        if (carried != nullptr) group.set_enabled(carried->listeners[index].enabled);
        group.set_allow_from(listener.allow_from);
        const bool spread = listener.url.transport == Transport::Unix;
        Status status =
            listener.url.udp() ? loops.listen_udp(group, listener) : loops.listen(group, spread);
        if (!status.ok()) return status;
    }
    return {};
}

std::vector<CarriedListener> ListenerSet::carry_over() const {
    std::vector<CarriedListener> out(groups_.size());
    for (std::size_t i = 0; i < groups_.size(); ++i)
        out[i] = {groups_[i]->port(), groups_[i]->enabled(), tls_[i]};
    return out;
}

bool ListenerSet::reload_certificates(Config& config, ReloadOutcome& outcome) {
    bool good = reload_console_certificate(outcome);
    for (std::size_t i = 0; i < tls_.size(); ++i) {
        if (tls_[i] == nullptr) continue;
        ListenerConfig& listener = config.listeners[i];
        if (Status status = tls_[i]->reload(listener_tls(listener)); !status.ok()) {
            good = false;
            outcome.problems.push_back(status.error().message);
            listener.tls = node_.config.listeners[i].tls;
            node_.log.error(kCertificateReloadFailed,
                            {{"listener", listener.url.text()}, {"error", status.error().message}});
        }
    }
    node_.own_metrics.set<Metric::SecurityFileStale>(SecurityFile::Certificates, good ? 0 : 1);
    return good;
}

bool ListenerSet::reload_console_certificate(ReloadOutcome& outcome) {
    if (console_tls_ == nullptr) return true;
    const Status status = console_tls_->reload(tls_options(node_.config.console.tls));
    if (status.ok()) return true;
    outcome.problems.push_back(status.error().message);
    node_.log.error(kCertificateReloadFailed,
                    {{"listener", "console"}, {"error", status.error().message}});
    return false;
}

void ListenerSet::rotate_ticket_keys() {
    const auto now = node_.clock.now();
    if (now - tickets_rotated_ < kTicketKeyLife) return;
    tickets_rotated_ = now;
    if (console_tls_ != nullptr) console_tls_->get()->rotate_ticket_keys();
    for (const auto& slot : tls_) {
        if (slot != nullptr) slot->get()->rotate_ticket_keys();
    }
}

std::vector<std::shared_ptr<const TlsContext>> ListenerSet::tls_contexts() const {
    std::vector<std::shared_ptr<const TlsContext>> out(tls_.size());
    for (std::size_t i = 0; i < tls_.size(); ++i) {
        if (tls_[i] != nullptr) out[i] = tls_[i]->get();
    }
    return out;
}

std::vector<CertificateFacts> ListenerSet::certificates() const {
    std::vector<CertificateFacts> out;
    add_certificate("cluster", node_.deployment.link_certificate, out);
    add_certificate("admin", admin_certificate_, out);
    if (console_tls_ != nullptr) add_certificates("console", *console_tls_->get(), out);
    for (std::size_t i = 0; i < tls_.size(); ++i) {
        if (tls_[i] != nullptr) add_certificates(groups_[i]->text(), *tls_[i]->get(), out);
    }
    return out;
}

}  // namespace quorate::broker
