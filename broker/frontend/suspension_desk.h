// Suspends the subscriptions of durable sessions that have lost their right, so that a mistake in
// the rights costs no message. The session's shard keeps those messages beside the queue.
//
//   allowed ──► suspended ──► allowed again: its messages return to the queue, in order
//                   └───────► lapsed after auth.suspend_for: they are dropped as denied
//
// A single topic is suspended if there is a sign that the client had the right to it. Any other
// denial of a part of a filter is steady, and drops its message at once.
//
// Thread: the event loop's. Owner: the front-end. Errors: a full lane makes deliveries wait.
// Bounded: see Suspensions::kBytesMax. Spec: G9, R-20.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "broker/frontend/loop_context.h"

namespace quorate::broker {

class SuspensionDesk {
  public:
    // What becomes of a queued message.
    enum class Verdict : uint8_t {
        Passes,  // No suspension concerns it: it is delivered or dropped, as the rights say.
        Kept,
        Waits,  // SessionDesk::on_cleared() follows.
    };

    SuspensionDesk(LoopContext& loop, FrontEnd& front_end) : loop_(loop), front_end_(front_end) {}

    // Takes over what the session's shard has stored, with times that count from now.
    void resumed(Client& client, const cluster::Suspensions& stored);
    void drop(const Client& client) { watches_.erase(client.slot()); }
    // The client may no longer have this subscription. False: it has to be removed.
    [[nodiscard]] bool suspend(Client& client, const std::string& filter, mqtt::QoS qos);
    // The client has subscribed or unsubscribed.
    void on_subscriptions_changed(Client& client);

    [[nodiscard]] bool watches(const Client& client) const {
        return !watches_.empty() && watches_.contains(client.slot());
    }
    // Whether the right to this topic is suspended now.
    [[nodiscard]] bool withholds(const Client& client, std::string_view topic) const;
    // For a message from the queue, before its right is checked. `stays`: it could not leave the
    // queue, and is older than all that have left it.
    [[nodiscard]] Verdict judge(Client& client, std::string_view topic, bool stays);
    // The same after its right was denied.
    [[nodiscard]] Verdict judge_denied(Client& client, std::string_view topic, bool stays);
    // A message could not be handed to the shard, and is to be asked for again.
    void retry_later(const Client& client) { watches_.at(client.slot()).stalled = true; }

    // Answers a Suspend that releases messages.
    void on_answer(Client& client, bool applied);
    // Runs ten times a second.
    void tick();

  private:
    using Right = cluster::Suspensions::Right;
    using State = cluster::Suspensions::State;
    struct Watch {
        cluster::Suspensions wanted;  // by the rights, as last checked
        cluster::Suspensions told;    // to the shard; it decides what is handed back
        // A release that awaits its answer. Deliveries pause, since it may apply at any moment.
        std::optional<cluster::Suspensions> proposed;
        LoopTime checked_at{0};
        LoopTime refused_at{0};  // the last release, when this was the next number:
        std::optional<MessageNumber> refused_before;
        bool in_step = false;  // `told` equals `wanted`
        bool widened = false;  // `told` withholds all that `wanted` does
        bool stalled = false;  // a delivery waits
        bool lapses = false;   // `proposed` drops messages

        void changed() { in_step = widened = false; }
    };

    [[nodiscard]] bool applies_to(const Client& client) const;
    [[nodiscard]] Watch& watch_of(const Client& client);
    void list_allowed(const Client& client, Watch& watch);
    void begin(Client& client, bool of_topic, std::string_view name, mqtt::QoS qos);
    // Asks whether lost rights have returned, and lets those lapse that are overdue.
    void check(Client& client, Watch& watch);
    // Returns true if the entry is to be removed.
    [[nodiscard]] bool check_one(const Client& client, Watch& watch, bool of_topic,
                                 const std::string& name, Right& right);
    // Sends the next step from `told` to `wanted`.
    void tell(Client& client, Watch& watch);
    [[nodiscard]] bool widen(Client& client, Watch& watch);

    LoopContext& loop_;
    FrontEnd& front_end_;
    std::map<uint32_t, Watch> watches_;  // by the slot of their client, until it detaches
    uint32_t next_slot_ = 0;             // tick() goes on there
};

}  // namespace quorate::broker
