#include "broker/edge/udp/udp_limits.h"

#include <string>

namespace quorate::broker {

UdpLimits::UdpLimits(ListenerGroup& group, LoopContext& context)
    : group_(group),
      context_(context),
      allow_from_(group.allow_from()),
      connects_(context.options.connect_limits, system_seed()) {}

void UdpLimits::reconfigure() {
    allow_from_ = group_.allow_from();
    connects_.set_limits(context_.options.connect_limits);
}

std::optional<UdpAdmission> UdpLimits::admit(const PeerAddress& peer,
                                             std::chrono::nanoseconds now) {
    ListenerGroup::Atomics& counts = group_.counts_;
    const auto refuse = [](std::atomic<uint64_t>& count) {
        count.fetch_add(1, std::memory_order_relaxed);
        return std::nullopt;
    };
    if (!group_.enabled()) {
        log_drop(kNotListening, peer, {}, now);
        return refuse(counts.refused_full);
    }
    if (!connects_.loop_ready(now)) {
        log({"connection_delayed_by_rate", "connection delayed: too many new connections"}, peer,
            "limits.connect_rate");
        return refuse(counts.paused_rate);
    }
    std::atomic<uint64_t>& newcomers = group_.newcomers(peer.network_hash(group_.seed_));
    if (crowds_others(peer, newcomers.load(std::memory_order_relaxed))) return std::nullopt;
    if (connects_.admit(peer, now) != ConnectLimiter::Admission::Yes) {
        log({"address_connect_rate_exceeded",
             "connection refused: connection rate per address exceeded"},
            peer, "limits.connect_rate_per_address");
        return refuse(counts.refused_rate);
    }
    OpenCount connection(counts.connections);
    if (counts.connections.load(std::memory_order_relaxed) > group_.connections_max()) {
        log({"listener_connection_limit_reached",
             "connection refused: the listener is at its connection limit"},
            peer, option_path("max_connections"));
        return refuse(counts.refused_full);
    }
    connects_.count_loop(now);
    counts.accepted.fetch_add(1, std::memory_order_relaxed);
    return UdpAdmission{std::move(connection), OpenCount(newcomers)};
}

bool UdpLimits::crowds_others(const PeerAddress& peer, uint64_t newcomers) {
    const FrontEndOptions& options = context_.options;
    const bool many = newcomers >= ListenerGroup::kNewcomersShare;
    if (many && uses_tls(group_.options().address.kind) &&
        newcomers >= options.handshakes_open_max / 2) {
        group_.counts_.paused_handshakes.fetch_add(1, std::memory_order_relaxed);
        log({"connection_delayed_by_handshakes",
             "connection delayed: too many open TLS handshakes"},
            peer, "limits.max_tls_handshakes");
        return true;
    }
    const uint64_t most = options.unauthenticated_max;
    const uint64_t room = many ? most - most / 4 : most;
    if (context_.status.unauthenticated.load(std::memory_order_relaxed) < room) return false;
    context_.metrics.add<Metric::Throttled>(LimitLabel::Unauthenticated);
    log({"connection_delayed_by_unauthenticated",
         "connection delayed: too many unauthenticated sockets"},
        peer, "limits.max_unauthenticated");
    return true;
}

bool UdpLimits::may_answer_stranger(const PeerAddress& peer, std::chrono::nanoseconds now) {
    TokenBucket& own =
        answers_by_address_[peer.network_hash(group_.seed_) % answers_by_address_.size()];
    return answers_.ready(kAnswersPerLoop, now) && own.take(kAnswersPerAddress, now) &&
           answers_.take(kAnswersPerLoop, now);
}

void UdpLimits::log_drop(LogMessage message, const PeerAddress& peer, std::string_view key,
                         std::chrono::nanoseconds now) {
    constexpr uint32_t kPerSecond = 100;
    if (logged_drops_.take(kPerSecond, now)) log(message, peer, option_path(key));
}

void UdpLimits::log(LogMessage message, const PeerAddress& peer, std::string_view option) {
    context_.log_limit({message, peer.host(), option});
}

std::string UdpLimits::option_path(std::string_view key) const {
    const std::string listener = "listeners[" + std::to_string(group_.options().index) + "]";
    return key.empty() ? listener : listener + "." + std::string(key);
}

}  // namespace quorate::broker
