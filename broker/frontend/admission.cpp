#include "broker/frontend/admission.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "broker/frontend/limit_events.h"
#include "cluster/runtime/cluster.h"

namespace quorate::broker {
namespace {

// A client that holds less is not worth its connection.
constexpr uint64_t kShedBytesMin = 64U << 10;

// Nanoseconds, since at some rates a thousand messages fit into a millisecond.
std::chrono::nanoseconds time_for(std::size_t bytes, uint64_t rate) {
    return std::chrono::nanoseconds(bytes * 1'000'000'000 / rate);
}

}  // namespace

bool Admission::take(Client& client, std::size_t bytes) {
    // A client that always waits for something would carry that one wait for ever.
    if (client.rate.held &&
        loop_.now - client.waits_since(loop_.now) >= loop_.options.publish_timeout)
        client.rate.held = false;
    if (memory_is_short(client)) return false;
    if (client.policy().trusted) return true;
    if (!take_rate(client, bytes)) return false;
    if (!shares_rates(client) || take_share(client, bytes)) return true;
    return_rate(client, bytes);
    return false;
}

void Admission::await_credit(Client& client, std::size_t bytes) {
    throttle(client, busy_, LimitLabel::PublishCredit);
    give_back(client, bytes);
}

void Admission::await_certificates(Client& client) {
    throttle(client, busy_, LimitLabel::PublishCredit);
}

bool Admission::take_large(Client& client, std::size_t bytes) {
    if (loop_.port->admit_large(cluster::LargeUse::Publish, bytes)) {
        large_refused_since_.reset();
        return true;
    }
    constexpr LoopTime kPause{1000};
    const bool paused = loop_.now - std::exchange(large_refused_at_, loop_.now) > kPause;
    if (paused || !large_refused_since_) large_refused_since_ = loop_.now;
    // The waiting packets may themselves hold the memory that they wait for. One goes each second.
    if (loop_.now - *large_refused_since_ >= loop_.options.publish_timeout) {
        *large_refused_since_ += kPause;
        client.note_end(cluster::DisconnectCause::Server);
        loop_.ending.push_back({client.key(), mqtt::ReasonCode::QuotaExceeded,
                                "the server has no memory for this message"});
    }
    throttle(client, over_memory_, LimitLabel::Memory);
    give_back(client, bytes);
    return false;
}

// The PUBLISH comes again, and shall not count twice.
void Admission::give_back(Client& client, std::size_t bytes) {
    if (client.policy().trusted) return;
    return_rate(client, bytes);
    if (shares_rates(client))
        loop_.status.budgets.give_back(loop_.options.shared, share_of(client, bytes));
}

// The time is the node's, not the packet's: those behind it have waited as well, unread.
PublishVerdict Admission::without_lease(Client& client, const InboundPublish& publish) {
    constexpr auto kNoQuorum = mqtt::ReasonCode::ImplementationSpecificError;
    if (!away_since_) away_since_ = loop_.now;
    if (loop_.now - *away_since_ < loop_.options.publish_timeout) {
        if (!client.rate.held) client.extras().held_since = loop_.now;
        client.rate.held = true;
        throttle(client, busy_, LimitLabel::PublishCredit);
        return {PublishVerdict::Kind::Busy, {}};
    }
    loop_.note_refused(RefusalReason::NoQuorum);
    log_unanswered(loop_, client);
    if (client.session.durable && publish.message.qos == mqtt::QoS::ExactlyOnce) {
        // An earlier connection may have had it accepted: see SessionDesk::refuse_late_puts.
        loop_.ending.push_back(
            {client.key(), kNoQuorum, "no quorum confirmed a QoS 2 PUBLISH in time"});
        return {PublishVerdict::Kind::Busy, {}};
    }
    return {PublishVerdict::Kind::Done, kNoQuorum};
}

void Admission::watch_lease() {
    if (loop_.port->may_accept()) {
        if (std::exchange(away_since_, std::nullopt)) resume_busy(busy_);
    } else if (!away_since_) {
        away_since_ = loop_.now;
    } else if (loop_.now - *away_since_ >= loop_.options.publish_timeout) {
        resume_busy(busy_);
    }
}

void Admission::tick() {
    if (!over_rate_.empty())
        loop_.options.publish_rate_ends ? end_over_rate() : resume_busy(over_rate_);
    if (!over_share_.empty()) resume_over_share();
    if (!over_memory_.empty() && !loop_.overloaded(1)) resume_busy(over_memory_);
}

void Admission::throttle(Client& client, std::vector<ClientKey>& list, LimitLabel limit) {
    client.on_throttled(&list == &over_share_);
    if (&list != &over_rate_) client.channel().note_delay();
    if (client.rate.busy) return;
    client.rate.busy = true;
    list.push_back(client.key());
    loop_.metrics.add<Metric::Throttled>(limit);
    log_throttled(loop_, client, limit,
                  loop_.options.publish_rate_ends && !client.channel().catching_up());
}

// The client's PUBLISH waits until a tick finds memory again; what else it sends is read on.
bool Admission::memory_is_short(Client& client) {
    if (!loop_.overloaded(1)) return false;
    throttle(client, over_memory_, LimitLabel::Memory);
    return true;
}

bool Admission::take_rate(Client& client, std::size_t bytes) {
    if (loop_.options.publish_rate == 0 && loop_.options.publish_bytes_rate == 0) return true;
    if (!client.policy().connection_rates) return true;
    if (!client.channel().catching_up()) client.rate.catching_up = false;
    // What a period (of bytes: a second) allows may come at once; of bytes, one message more, or
    // one that is larger than that would never be taken.
    const bool bytes_over = client.rate.bytes_at > loop_.now + LoopTime(1000);
    if (bytes_over || (loop_.options.publish_rate != 0 &&
                       !client.rate.messages.take(loop_.options.publish_rate, loop_.now,
                                                  loop_.options.publish_period))) {
        throttle(client, over_rate_,
                 bytes_over ? LimitLabel::PublishBytes : LimitLabel::PublishRate);
        return false;
    }
    if (loop_.options.publish_bytes_rate != 0) {
        client.rate.bytes_at = std::max<std::chrono::nanoseconds>(client.rate.bytes_at, loop_.now) +
                               time_for(bytes, loop_.options.publish_bytes_rate);
    }
    return true;
}

void Admission::return_rate(Client& client, std::size_t bytes) {
    if (!client.policy().connection_rates) return;
    if (loop_.options.publish_rate != 0) {
        client.rate.messages.give_back(loop_.options.publish_rate, loop_.options.publish_period);
    }
    if (loop_.options.publish_bytes_rate != 0) {
        client.rate.bytes_at -= time_for(bytes, loop_.options.publish_bytes_rate);
    }
}

bool Admission::shares_rates(const Client& client) const {
    const FrontEndOptions& options = loop_.options;
    return options.shared.of_publishes() ||
           (client.rate.of_tenant && client.tenant_usage()->publish_cost().count() != 0) ||
           (options.queue_rules != nullptr && options.queue_rules->has_rates());
}

SharedBudgets::Publish Admission::share_of(Client& client, std::size_t bytes) {
    SharedBudgets::Publish publish;
    if (client.auth.proof != nullptr) publish.user = client.auth.proof->username;
    if (client.transport() != nullptr) publish.listener = client.transport()->listener();
    publish.bytes = bytes;
    if (const TenantUsage* const tenant = client.tenant_usage()) {
        publish.tenant = tenant->holder();
        publish.tenant_cost = tenant->publish_cost();
    }
    if (const auto [rule, account] = client.quota(); rule != nullptr) {
        // A bucket holds time, which means nothing at another rate.
        const std::array<uint64_t, 3> rates{rule->publishes,
                                            static_cast<uint64_t>(rule->publish_period.count()),
                                            rule->publish_bytes_per_second};
        publish.account = hash64(as_text(std::as_bytes(std::span(rates))), account);
        publish.rates = {
            {}, {rule->publishes, rule->publish_period}, rule->publish_bytes_per_second};
    }
    return publish;
}

// Nobody is ended for it: who finds the bucket empty need not be who emptied it.
bool Admission::take_share(Client& client, std::size_t bytes) {
    const auto limit =
        loop_.status.budgets.take(loop_.options.shared, share_of(client, bytes), loop_.now);
    if (limit) throttle(client, over_share_, *limit);
    if (limit == LimitLabel::TenantPublishRate) client.tenant_usage()->note_wait();
    return !limit;
}

// The first may take all there is, so another is the first each time. The same among loops,
// whose ticks keep their order: each lets half of them pass, while the buckets go on filling.
void Admission::resume_over_share() {
    if (system_seed() % 2 == 0) return;
    std::ranges::rotate(over_share_, over_share_.begin() + 1);
    resume_busy(over_share_);
}

mqtt::ReasonCode Admission::admit(Client& client, const ClientTransport& transport) {
    if (const uint32_t most = loop_.options.shared.address_connections_max; most != 0) {
        client.rate.counted_address = loop_.status.budgets.enter(transport.peer(), most);
        if (!client.rate.counted_address) {
            loop_.metrics.add<Metric::Throttled>(LimitLabel::ConnectionsAddress);
            return mqtt::ReasonCode::QuotaExceeded;
        }
    }
    if (client.policy().connection_rates &&
        !loop_.status.budgets.connect_at(loop_.options.shared, transport.listener(), loop_.now)) {
        loop_.metrics.add<Metric::Throttled>(LimitLabel::ConnectRateListener);
        return mqtt::ReasonCode::ConnectionRateExceeded;
    }
    return mqtt::ReasonCode::Success;
}

// A client that sends too fast never catches up.
bool Admission::may_catch_up(Client& client) const {
    constexpr LoopTime kCatchUpMax{60'000};
    if (!client.rate.catching_up) client.extras().catching_up_since = loop_.now;
    client.rate.catching_up = true;
    return loop_.now - client.extras().catching_up_since < kCatchUpMax;
}

void Admission::end_over_rate() {
    std::vector<ClientKey> delayed;
    for (const ClientKey& each : std::exchange(over_rate_, {})) {
        Client* found = loop_.find(each);
        if (found == nullptr || found->lifecycle.closed) continue;
        // It may have kept the rate, while the broker let its messages pile up.
        if (found->channel().catching_up() && may_catch_up(*found)) {
            delayed.push_back(each);
            continue;
        }
        found->channel().disconnect(mqtt::ReasonCode::MessageRateTooHigh,
                                    "the publish rate limit was exceeded");
    }
    resume_busy(delayed);
}

bool Admission::enter_tenant(Client& client) {
    TenantUsage* const tenant = client.tenant_usage();
    if (tenant == nullptr || client.rate.counted_tenant) return true;
    client.rate.counted_tenant = tenant->enter(hash64(client.client_id()));
    if (client.rate.counted_tenant) return true;
    loop_.metrics.add<Metric::Throttled>(LimitLabel::TenantConnections);
    log_limit_on(loop_, client,
                 {"tenant_connection_refused", "connection refused: its tenant has too many"},
                 "max_connections of the tenant");
    return false;
}

bool Admission::own_sessions_full(std::string_view user) const {
    return loop_.options.user_sessions_max != 0 && loop_.status.users != nullptr &&
           loop_.status.users->sessions(user) >= loop_.options.user_sessions_max;
}

bool Admission::sessions_full(std::string_view user) const {
    if (own_sessions_full(user)) return true;
    if (loop_.options.sessions_max == 0 || loop_.status.sessions == nullptr) return false;
    const int64_t sessions = loop_.status.sessions->load(std::memory_order_relaxed);
    return sessions >= 0 && static_cast<uint64_t>(sessions) >= loop_.options.sessions_max;
}

void Admission::note_session_refused(Client& client) {
    if (TenantUsage* const tenant = client.tenant_usage(); tenant && tenant->sessions_full()) {
        tenant->note_refused();
        loop_.metrics.add<Metric::Throttled>(LimitLabel::TenantSessions);
        return log_limit_on(
            loop_, client,
            {"tenant_session_refused", "connection refused: its tenant has too many sessions"},
            "max_sessions of the tenant");
    }
    loop_.metrics.add<Metric::Throttled>(LimitLabel::Sessions);
    if (!sessions_full(client.principal().username)) {
        return log_limit_on(loop_, client,
                            {"session_storage_full",
                             "connection refused: no disk space to store a new session, or its "
                             "shard has too many sessions or pending wills"},
                            "storage.disk_high_water");
    }
    log_limit_on(loop_, client, {"session_limit_reached", "connection refused: too many sessions"},
                 sessions_full({}) ? "limits.max_sessions" : "limits.max_sessions_per_user");
}

void Admission::limit_expiry(mqtt::MessageView& message) const {
    if (loop_.options.message_expiry_max_s == kExpiryNever) return;
    const bool kept =
        message.qos != mqtt::QoS::AtMostOnce || message.retain || loop_.options.expire_qos0;
    if (!kept) return;
    message.message_expiry_s =
        std::min(message.message_expiry_s.value_or(std::numeric_limits<uint32_t>::max()),
                 loop_.options.message_expiry_max_s);
}

bool Admission::enter_unauthenticated(Client& client) {
    const uint64_t waiting =
        loop_.status.unauthenticated.fetch_add(1, std::memory_order_relaxed) + 1;
    client.rate.counted_unauthenticated = true;
    if (waiting <= loop_.options.unauthenticated_max) return true;
    loop_.metrics.add<Metric::Throttled>(LimitLabel::Unauthenticated);
    log_limit_on(
        loop_, client,
        {"unauthenticated_limit_reached", "connection refused: too many unauthenticated sockets"},
        "limits.max_unauthenticated");
    return false;
}

void Admission::hold_unauthenticated(Client& client, std::size_t bytes) {
    const uint64_t before = client.rate.unauthenticated_bytes;
    client.rate.unauthenticated_bytes = static_cast<uint32_t>(bytes);
    // Sums of differences: unsigned numbers wrap there and back.
    const uint64_t held =
        loop_.status.unauthenticated_bytes.fetch_add(bytes - before, std::memory_order_relaxed) +
        bytes - before;
    ClientTransport* transport = client.transport();
    if (bytes <= before || held <= loop_.options.unauthenticated_bytes_max ||
        transport == nullptr) {
        return;
    }
    loop_.metrics.add<Metric::Throttled>(LimitLabel::UnauthenticatedBytes);
    log_limit_on(loop_, client,
                 {"unauthenticated_bytes_limit_reached",
                  "connection closed: unauthenticated sockets hold too many bytes"},
                 "limits.max_unauthenticated_bytes");
    transport->abort();
}

void Admission::leave_unauthenticated(Client& client) {
    if (!client.rate.counted_unauthenticated) return;
    client.rate.counted_unauthenticated = false;
    if (ClientTransport* transport = client.transport()) transport->set_established();
    loop_.status.unauthenticated.fetch_sub(1, std::memory_order_relaxed);
    loop_.status.unauthenticated_bytes.fetch_sub(client.rate.unauthenticated_bytes,
                                                 std::memory_order_relaxed);
    client.rate.unauthenticated_bytes = 0;
}

bool Admission::on_address_changed(Client& client, const PeerAddress& before) {
    if (!std::exchange(client.rate.counted_address, false)) return true;
    loop_.status.budgets.leave(before);
    const uint32_t most = loop_.options.shared.address_connections_max;
    if (most == 0) return true;
    client.rate.counted_address = loop_.status.budgets.enter(client.transport()->peer(), most);
    if (!client.rate.counted_address)
        loop_.metrics.add<Metric::Throttled>(LimitLabel::ConnectionsAddress);
    return client.rate.counted_address;
}

void Admission::on_closed(Client& client) {
    leave_unauthenticated(client);
    if (client.rate.counted_tenant) client.tenant_usage()->leave(hash64(client.client_id()));
    client.rate.counted_tenant = false;
    if (client.rate.counted_address) loop_.status.budgets.leave(client.transport()->peer());
}

bool Admission::takeover_too_fast(Client& client) {
    // One takeover is a client that reconnects; a second one soon after is a fight.
    constexpr std::chrono::seconds kFightWithin{30};
    const std::string_view id = client.channel().client_id();
    if (!loop_.status.takeovers.take(~client.publisher(), 1, kFightWithin, loop_.now)) {
        loop_.log_limit(
            {{"session_takeover_repeated",
              "session taken over repeatedly: two clients may be using the same client ID"},
             id,
             "limits.takeover_rate"});
    }
    // A device on a bad link reconnects over its own dead connection. Silence that only a delay has
    // caused does not count; the shard repeats its request every second.
    constexpr LoopTime kSilence{500};
    constexpr LoopTime kRepeatWithin{2'500};
    const bool delayed = client.has_extras() && loop_.now < client.extras().takeover_delayed_until;
    if (!delayed && loop_.now - client.channel().last_packet_at() >= kSilence) return false;
    if (loop_.status.takeovers.take(client.publisher(), loop_.options.takeovers,
                                    loop_.options.takeover_period, loop_.now)) {
        return false;
    }
    client.extras().takeover_delayed_until = loop_.now + kRepeatWithin;
    loop_.metrics.add<Metric::Throttled>(LimitLabel::Takeovers);
    loop_.log_limit(
        {{"session_takeover_delayed", "takeover delayed: the session is taken over too often"},
         id,
         "limits.takeover_rate"});
    return true;
}

void Admission::shed(uint64_t bytes) {
    struct Holder {
        uint64_t bytes = 0;
        uint32_t slot = 0;
    };
    std::vector<Holder> holders;
    for (const auto& client : loop_.clients) {
        if (client == nullptr || client->lifecycle.closed) continue;
        const ClientTransport* transport = client->transport();
        // Bodies of queued messages may be shared and are then in one of the two sums alone.
        const Channel& channel = client->channel();
        const uint64_t held = std::max(channel.queued_bytes(), channel.memory_bytes()) +
                              (transport != nullptr ? transport->buffered_bytes() : 0);
        if (held >= kShedBytesMin) holders.push_back({held, client->slot()});
    }
    std::ranges::sort(holders, std::ranges::greater(), &Holder::bytes);
    uint64_t given_up = 0;
    for (const Holder& holder : holders) {
        if (given_up >= bytes) return;
        given_up += holder.bytes;
        Client& client = *loop_.clients[holder.slot];
        client.note_end(cluster::DisconnectCause::Server);
        client.channel().disconnect(mqtt::ReasonCode::QuotaExceeded, "the server is out of memory");
        // Who does not read will not read the reason either, and its output is what fills memory.
        ClientTransport* transport = client.transport();
        if (transport != nullptr && transport->output_bytes() >= kShedBytesMin) {
            transport->abort();
        }
        loop_.after_event(client);
    }
}

void Admission::resume_busy(std::vector<ClientKey>& list) {
    std::vector<ClientKey> resumed;
    resumed.swap(list);
    for (const ClientKey& waiting : resumed) {
        Client* found = loop_.find(waiting);
        if (found == nullptr) continue;
        found->rate.busy = false;
        found->channel().resume(loop_.now);
        if (ClientTransport* transport = found->transport()) transport->resume_reading(true);
        loop_.after_event(*found);
    }
}

}  // namespace quorate::broker
