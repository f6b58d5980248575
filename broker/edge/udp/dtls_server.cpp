#include "broker/edge/udp/dtls_server.h"

#include "broker/edge/udp/dtls_associations.h"
#include "broker/frontend/front_end.h"

namespace quorate::broker {
namespace {

class FrontEndDtlsEnvironment final : public DtlsEnvironment {
  public:
    explicit FrontEndDtlsEnvironment(UdpHost& host) : host_(host) {}

    std::chrono::nanoseconds connect_timeout() const override {
        return loop().options.limits.connect_timeout;
    }
    void on_handshake_done(std::chrono::nanoseconds took) override {
        loop().metrics.observe<Metric::TlsHandshake>(took);
    }
    void on_handshake_failed(const PeerAddress& peer, TlsFailure kind,
                             std::string_view reason) override {
        loop().metrics.add<Metric::TlsHandshakeFailures>(kind);
        loop().log.warn({"dtls_handshake_failed", "DTLS handshake failed"},
                        {{"peer", peer.text()}, {"detail", reason}});
    }
    void on_handshake_refused(const PeerAddress& peer) override {
        loop().metrics.add<Metric::Throttled>(LimitLabel::TlsHandshakes);
        loop().log_limit({{"dtls_handshake_refused", "DTLS handshake refused: too many are open"},
                          peer.host(),
                          "limits.max_tls_handshakes"});
    }
    void on_association_failed(const PeerAddress& peer, std::string_view reason) override {
        loop().log.warn({"dtls_association_failed", "DTLS association closed: protocol error"},
                        {{"peer", peer.text()}, {"detail", reason}});
    }

  private:
    [[nodiscard]] LoopContext& loop() const { return host_.front_end().context(); }

    UdpHost& host_;
};

}  // namespace

std::unique_ptr<DtlsServer> DtlsServer::make(UdpHost& host, Receiver& receiver,
                                             std::size_t datagram_max) {
    return make_dtls_associations(host, receiver, datagram_max,
                                  std::make_unique<FrontEndDtlsEnvironment>(host));
}

}  // namespace quorate::broker
