// Admission control for one event loop. It enforces the limits on rates, memory and sockets without
// a session, checks the node's leases, and lists the clients whose PUBLISH waits for one of these.
//
// Thread: the event loop's. Owner: the front-end. Errors: each action of a limit is counted and
// logged. Bounded: a client is in at most one list.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "broker/frontend/loop_context.h"

namespace quorate::broker {

class Admission {
  public:
    explicit Admission(LoopContext& loop) : loop_(loop) {}

    // Counts a socket without a session. Returns false above limits.max_unauthenticated.
    [[nodiscard]] bool enter_unauthenticated(Client& client);
    void leave_unauthenticated(Client& client);
    // Checks a CONNECT against the connection limit of its address and the rate of its listener.
    [[nodiscard]] mqtt::ReasonCode admit(Client& client, const ClientTransport& transport);
    // Counts an attaching client among its tenant's connections. Returns false if they are full.
    [[nodiscard]] bool enter_tenant(Client& client);
    // Returns true if the session limit of `user` or of the whole broker is reached.
    [[nodiscard]] bool sessions_full(std::string_view user) const;
    // Returns true if the session limit of `user` is reached.
    [[nodiscard]] bool own_sessions_full(std::string_view user) const;
    // Counts and logs that a new session was refused with 0x97.
    void note_session_refused(Client& client);
    // Returns true while this client ID is taken over more often than limits.takeover_rate. The old
    // connection then keeps the session for a while; the shard ends the wait after 10 s.
    [[nodiscard]] bool takeover_too_fast(Client& client);
    // Counts the client against its new address. Returns false if that address is at its limit.
    [[nodiscard]] bool on_address_changed(Client& client, const PeerAddress& before);
    void on_closed(Client& client);

    // These two surround each piece of input, of which the channel has left `unconsumed` bytes.
    void before_input() { leased_ = false; }
    void after_input(Client& client, std::size_t unconsumed) {
        if (client.rate.counted_unauthenticated) [[unlikely]]
            hold_unauthenticated(client, unconsumed + client.channel().handshake_bytes());
        if (!client.rate.busy) client.rate.held = false;
    }
    [[nodiscard]] bool leased() {
        if (!leased_) leased_ = loop_.port->may_accept();
        return leased_;
    }
    // Handles a PUBLISH while the node lacks a lease, without authorizing it. The packet waits, and
    // is refused once the lease has been missing for mqtt.publish_timeout (G9, G10).
    [[nodiscard]] PublishVerdict without_lease(Client& client, const InboundPublish& publish);
    // Charges a PUBLISH to all rates. Returns false if it must wait; a tick resumes the client.
    [[nodiscard]] bool take(Client& client, std::size_t bytes);
    // Admits a large message after take(). Returns false if the client must wait for memory.
    [[nodiscard]] bool take_large(Client& client, std::size_t bytes);
    // Refunds a charged PUBLISH that found no credit, and makes it wait for on_credit().
    void await_credit(Client& client, std::size_t bytes);
    // Makes a Sparkplug birth, which has not been charged yet, wait for on_credit().
    void await_certificates(Client& client);
    // Caps the expiry of a message that may be queued or retained at mqtt.message_expiry_max.
    void limit_expiry(mqtt::MessageView& message) const;

    void on_credit() { resume_busy(busy_); }
    void after_mail() {
        if (away_since_) watch_lease();
    }
    void watch_lease();
    // Runs ten times a second.
    void tick();
    // Disconnects the clients with the largest buffers and queues until about `bytes` are freed.
    void shed(uint64_t bytes);

  private:
    // Charges the client's own rates. Returns false if it must wait; a tick resumes the client.
    [[nodiscard]] bool take_rate(Client& client, std::size_t bytes);
    void give_back(Client& client, std::size_t bytes);
    void return_rate(Client& client, std::size_t bytes);
    // Returns true if a shared rate may apply: that of a user, tenant, listener or queue rule.
    [[nodiscard]] bool shares_rates(const Client& client) const;
    [[nodiscard]] bool take_share(Client& client, std::size_t bytes);
    [[nodiscard]] static SharedBudgets::Publish share_of(Client& client, std::size_t bytes);
    void resume_over_share();
    [[nodiscard]] bool may_catch_up(Client& client) const;
    void end_over_rate();
    // Notes that the client's PUBLISH waits until `list` is resumed.
    void throttle(Client& client, std::vector<ClientKey>& list, LimitLabel limit);
    [[nodiscard]] bool memory_is_short(Client& client);
    void hold_unauthenticated(Client& client, std::size_t bytes);
    void resume_busy(std::vector<ClientKey>& list);

    LoopContext& loop_;
    std::optional<LoopTime> away_since_;           // Set while this node lacks a lease.
    std::optional<LoopTime> large_refused_since_;  // when the current run of refusals began
    LoopTime large_refused_at_{};
    // True if the node had both leases after the current input was read.
    bool leased_ = false;
    std::vector<ClientKey> busy_;       // clients that wait for credit or a lease
    std::vector<ClientKey> over_rate_;  // clients that wait for their own rate
    std::vector<ClientKey> over_share_;
    std::vector<ClientKey> over_memory_;
};

}  // namespace quorate::broker
