// What bounds the clients of a loop: rates, memory, sockets without a session, expiry.
#include <algorithm>
#include <limits>
#include <utility>

#include "broker/frontend/front_end.h"
#include "broker/frontend/limit_events.h"
#include "broker/net/connection_set.h"
#include "cluster/worker/leader/user_tally.h"

namespace quorate::broker {
namespace {

// A client that holds less is not worth its connection.
constexpr uint64_t kShedBytesMin = 64U << 10;
// Output that is left when a client is given more.
constexpr uint64_t kLowWater = 64U << 10;

// Nanoseconds, since at some rates a thousand messages fit into a millisecond.
std::chrono::nanoseconds time_for(std::size_t bytes, uint64_t rate) {
    return std::chrono::nanoseconds(bytes * 1'000'000'000 / rate);
}

}  // namespace

void FrontEnd::reconfigure(const FrontEndOptions& options) {
    options_ = options;
    context_.limits = options.limits;
    access_.set_audit(options.audit);
    // Below what makes a channel wait: told earlier, it would only ask again.
    const auto low_water = std::min<uint64_t>(kLowWater, options.limits.max_output_bytes / 2);
    loop_.set_limits(options.write_stall_timeout, options.handshakes_open_max, low_water);
    for (auto& listener : listeners_) {
        listener->set_limits(options.connect_limits, options.reserved_descriptors);
    }
    if (subscriptions_ != nullptr) subscriptions_->set_limits(options.subscriptions);
    if (retained_ != nullptr) retained_->set_pages_max(options.subscriptions.scans_max);
    end_withdrawn();
}

void FrontEnd::adopt(AcceptedSocket accepted) {
    const std::size_t index = accepted.listener;
    if (index < listeners_.size()) listeners_[index]->adopt(std::move(accepted));
}

void FrontEnd::throttle(Client& client, std::vector<Waiting>& list, LimitLabel limit) {
    if (client.busy_) return;
    client.busy_ = true;
    list.push_back({client.slot(), client.generation()});
    metrics_.add<Metric::Throttled>(limit);
    log_throttled(*this, client, limit, options_.publish_rate_ends);
}

// The client's PUBLISH waits until a tick finds memory again; what else it sends is read on.
bool FrontEnd::memory_is_short(Client& client) {
    if (!overloaded(1)) return false;
    throttle(client, over_memory_, LimitLabel::Memory);
    return true;
}

bool FrontEnd::take_rate(Client& client, std::size_t bytes) {
    if (options_.publish_rate == 0 && options_.publish_bytes_rate == 0) return true;
    // What a period (of bytes: a second) allows may come at once; of bytes, one message more, or
    // one that is larger than that would never be taken.
    const bool bytes_over = client.bytes_at_ > now_ + LoopTime(1000);
    if (bytes_over || (options_.publish_rate != 0 &&
                       !client.rate_.take(options_.publish_rate, now_, options_.publish_period))) {
        throttle(client, over_rate_,
                 bytes_over ? LimitLabel::PublishBytes : LimitLabel::PublishRate);
        return false;
    }
    if (options_.publish_bytes_rate != 0) {
        client.bytes_at_ = std::max<std::chrono::nanoseconds>(client.bytes_at_, now_) +
                           time_for(bytes, options_.publish_bytes_rate);
    }
    return true;
}

void FrontEnd::return_rate(Client& client, std::size_t bytes) {
    if (options_.publish_rate != 0) {
        client.rate_.give_back(options_.publish_rate, options_.publish_period);
    }
    if (options_.publish_bytes_rate != 0) {
        client.bytes_at_ -= time_for(bytes, options_.publish_bytes_rate);
    }
}

SharedBudgets::Publish FrontEnd::share_of(Client& client, std::size_t bytes) {
    SharedBudgets::Publish publish;
    if (client.proof_ != nullptr) publish.user = client.proof_->username;
    if (client.connection() != nullptr) publish.listener = client.connection()->listener();
    publish.bytes = bytes;
    return publish;
}

// Nobody is ended for it: who finds the bucket empty need not be who emptied it.
bool FrontEnd::take_share(Client& client, std::size_t bytes) {
    const auto limit = status_.budgets.take(options_.shared, share_of(client, bytes), now_);
    if (limit) throttle(client, over_share_, *limit);
    return !limit;
}

// The first may take all there is, so another is the first each time. The same among loops,
// whose ticks keep their order: each lets half of them pass, while the buckets go on filling.
void FrontEnd::resume_over_share() {
    if (system_seed() % 2 == 0) return;
    std::ranges::rotate(over_share_, over_share_.begin() + 1);
    resume_busy(over_share_);
}

mqtt::ReasonCode FrontEnd::admit(Client& client, const Connection& connection) {
    if (const uint32_t most = options_.shared.address_connections_max; most != 0) {
        client.counted_address_ = status_.budgets.enter(connection.peer(), most);
        if (!client.counted_address_) {
            metrics_.add<Metric::Throttled>(LimitLabel::ConnectionsAddress);
            return mqtt::ReasonCode::QuotaExceeded;
        }
    }
    if (!status_.budgets.connect_at(options_.shared, connection.listener(), now_)) {
        metrics_.add<Metric::Throttled>(LimitLabel::ConnectRateListener);
        return mqtt::ReasonCode::ConnectionRateExceeded;
    }
    return mqtt::ReasonCode::Success;
}

void FrontEnd::end_over_rate() {
    for (const Waiting& each : std::exchange(over_rate_, {})) {
        Client* found = client(each.slot);
        if (found == nullptr || found->generation() != each.generation || found->closed_) continue;
        found->channel().disconnect(mqtt::ReasonCode::MessageRateTooHigh, "too many messages");
    }
}

bool FrontEnd::sessions_full(std::string_view user) const {
    if (options_.user_sessions_max != 0 && status_.users != nullptr &&
        status_.users->sessions(user) >= options_.user_sessions_max) {
        return true;
    }
    if (options_.sessions_max == 0 || status_.sessions == nullptr) return false;
    const int64_t sessions = status_.sessions->load(std::memory_order_relaxed);
    return sessions >= 0 && static_cast<uint64_t>(sessions) >= options_.sessions_max;
}

void FrontEnd::limit_expiry(mqtt::MessageView& message) const {
    if (options_.message_expiry_max_s == kExpiryNever) return;
    const bool kept =
        message.qos != mqtt::QoS::AtMostOnce || message.retain || options_.expire_qos0;
    if (!kept) return;
    message.message_expiry_s =
        std::min(message.message_expiry_s.value_or(std::numeric_limits<uint32_t>::max()),
                 options_.message_expiry_max_s);
}

void FrontEnd::note_ack(mqtt::QoS qos, LoopTime since) {
    if (qos == mqtt::QoS::AtMostOnce) return;
    metrics_.observe<Metric::PublishAck>(static_cast<QosLabel>(qos),
                                         std::chrono::nanoseconds(now_ - since));
}

void FrontEnd::note_match(std::chrono::nanoseconds took, std::size_t subscriptions) {
    metrics_.observe<Metric::Match>(took);
    metrics_.observe<Metric::RoutingFanout>(uint64_t{subscriptions});
}

void FrontEnd::note_resumed(const Client& client) {
    metrics_.observe<Metric::SessionResume>(std::chrono::nanoseconds(now_ - client.opened_at_));
}

void FrontEnd::look_at_time() {
    constexpr std::chrono::milliseconds kReadingMax{20};
    context_.enough = context_.enough || loop_.turn_took() > kReadingMax;
}

bool FrontEnd::has_time_for_mail() {
    constexpr std::chrono::milliseconds kMailMax{20};
    const std::chrono::nanoseconds took = loop_.turn_took();
    if (!mail_since_) mail_since_ = took;
    return took - *mail_since_ <= kMailMax;
}

void FrontEnd::note_cut_off() {
    metrics_.add<Metric::PublishDropped>(DropReason::Refused);
}

bool FrontEnd::enter_unauthenticated(Client& client) {
    const uint64_t waiting = status_.unauthenticated.fetch_add(1, std::memory_order_relaxed) + 1;
    client.counted_unauthenticated_ = true;
    if (waiting <= options_.unauthenticated_max) return true;
    metrics_.add<Metric::Throttled>(LimitLabel::Unauthenticated);
    log_limit_on(*this, client, "connection refused: too many unauthenticated sockets",
                 "limits.max_unauthenticated");
    return false;
}

void FrontEnd::hold_unauthenticated(Client& client, std::size_t bytes) {
    const uint64_t before = client.unauthenticated_bytes_;
    client.unauthenticated_bytes_ = static_cast<uint32_t>(bytes);
    // Sums of differences: unsigned numbers wrap there and back.
    const uint64_t held =
        status_.unauthenticated_bytes.fetch_add(bytes - before, std::memory_order_relaxed) + bytes -
        before;
    Connection* connection = client.connection();
    if (bytes <= before || held <= options_.unauthenticated_bytes_max || connection == nullptr) {
        return;
    }
    metrics_.add<Metric::Throttled>(LimitLabel::UnauthenticatedBytes);
    log_limit_on(*this, client, "connection closed: unauthenticated sockets hold too many bytes",
                 "limits.max_unauthenticated_bytes");
    connection->abort();
}

void FrontEnd::leave_unauthenticated(Client& client) {
    if (!client.counted_unauthenticated_) return;
    client.counted_unauthenticated_ = false;
    if (Connection* connection = client.connection()) connection->set_established();
    status_.unauthenticated.fetch_sub(1, std::memory_order_relaxed);
    status_.unauthenticated_bytes.fetch_sub(client.unauthenticated_bytes_,
                                            std::memory_order_relaxed);
    client.unauthenticated_bytes_ = 0;
}

bool FrontEnd::takeover_too_fast(const Client& client) {
    // One takeover is a client that reconnects; a second one soon after is a fight.
    constexpr std::chrono::seconds kFightWithin{30};
    const std::string_view id = client.channel_.client_id();
    if (!status_.takeovers.take(~client.publisher(), 1, kFightWithin, now_)) {
        log_limit({"session taken over repeatedly: two clients may use the same client id", id,
                   "limits.takeover_rate"});
    }
    if (status_.takeovers.take(client.publisher(), options_.takeovers, options_.takeover_period,
                               now_)) {
        return false;
    }
    metrics_.add<Metric::Throttled>(LimitLabel::Takeovers);
    log_limit(
        {"takeover delayed: the session is taken over too often", id, "limits.takeover_rate"});
    return true;
}

void FrontEnd::shed(uint64_t bytes) {
    struct Holder {
        uint64_t bytes = 0;
        uint32_t slot = 0;
    };
    std::vector<Holder> holders;
    for (const auto& client : clients_) {
        if (client == nullptr || client->closed_) continue;
        const Connection* connection = client->connection();
        // Bodies of queued messages may be shared and are then in one of the two sums alone.
        const Channel& channel = client->channel();
        const uint64_t held = std::max(channel.queued_bytes(), channel.memory_bytes()) +
                              (connection != nullptr ? connection->buffered_bytes() : 0);
        if (held >= kShedBytesMin) holders.push_back({held, client->slot()});
    }
    std::ranges::sort(holders, std::ranges::greater(), &Holder::bytes);
    uint64_t given_up = 0;
    for (const Holder& holder : holders) {
        if (given_up >= bytes) return;
        given_up += holder.bytes;
        Client& client = *clients_[holder.slot];
        client.channel().disconnect(mqtt::ReasonCode::QuotaExceeded, "the server is out of memory");
        // Who does not read will not read the reason either, and its output is what fills memory.
        Connection* connection = client.connection();
        if (connection != nullptr && connection->pending_output() >= kShedBytesMin) {
            connection->abort();
        }
        after_event(client);
    }
}

void FrontEnd::resume_busy(std::vector<Waiting>& list) {
    std::vector<Waiting> resumed;
    resumed.swap(list);
    for (const Waiting& waiting : resumed) {
        Client* found = client(waiting.slot);
        if (found == nullptr || found->generation() != waiting.generation) continue;
        found->busy_ = false;
        found->channel().resume(now_);
        if (Connection* connection = found->connection();
            connection != nullptr && !connection->closing()) {
            present_again(*connection);
        }
        after_event(*found);
    }
}

}  // namespace quorate::broker
