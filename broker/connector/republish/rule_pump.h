// Moves a rule's messages from its session, through the rule, and back as outputs.
//
//   delivered ──► waiting ──render──► ready ──forward──► in flight ──► settled
//                    │                  ▲                  │ │
//                    │                  └───── no room ────┘ │ an output is refused
//                    └──► acknowledged, or a dead letter ◄───┘
//
// One Forward is in flight, so a refusal cannot reorder. An input becomes a dead letter only while
// no Forward has it. Later inputs wait until that is committed, since the next holder may judge it
// otherwise. Live QoS 0 takes the same steps apart from the queued inputs, so that neither waits
// for the other.
//
// Pure. Thread: the connector's. Bounded: by the session's window, two batches of outputs of each
// sort, and 8 MiB of live inputs. Spec: R-15.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "broker/connector/api/backoff.h"
#include "broker/connector/api/reporter.h"
#include "broker/connector/api/session.h"
#include "broker/connector/republish/rendering.h"
#include "broker/connector/sink/batch_settings.h"
#include "broker/connector/sink/pending_letters.h"

namespace quorate::broker::connector {

class RulePump {
  public:
    using Time = std::chrono::milliseconds;
    struct Options {
        std::function<Rendering(Message&)> render;
        std::string dead_letter;
        RetrySettings retry;
        BatchSettings batch;
        uint64_t seed = 0;
    };

    RulePump(Options options, Session& session, Reporter& reporter);

    void on_event(Time now, SessionEvent event);
    // Renders one message, which may take as long as the rule's limits allow. False: none is due.
    bool render_next(Time now);
    // Forwards what is due. Returns how long the caller may wait for an event.
    [[nodiscard]] Time send(Time now);
    // It has to be replaced, with a new attachment of the session.
    [[nodiscard]] bool stopped() const { return stopped_; }

  private:
    struct Lane {
        std::deque<RuleInput> waiting;
        std::deque<RuleInput> ready;
        std::size_t outputs = 0;  // in `ready`, like the bytes
        std::size_t bytes = 0;
        bool in_flight = false;

        void count(const RuleInput& input, bool enters);
    };

    void take(Time now, Message message);
    [[nodiscard]] bool has_batch(const Lane& lane) const;
    [[nodiscard]] bool may_render(Time now, const Lane& lane) const;
    void render_head(Time now, Lane& lane);

    [[nodiscard]] Time send_queued(Time now);
    void forward(Time now, Lane& lane, std::size_t inputs_max);
    void on_forwarded(Time now, Forwarded forwarded);
    void put_back(Time now, std::vector<RuleInput>& inputs);
    void on_no_room(Time now);
    void on_commit();

    void reject(Time now, Message message, std::string cause);
    void on_letter_answered(Time now, const Published& answer);
    [[nodiscard]] bool follows_letter(const RuleInput& input) const;

    void settle(const Message& message, Ack kind);
    // `trouble` is cannot_render_ or cannot_forward_.
    void fail(bool& trouble, std::string_view cause);
    void recover(bool& trouble);

    const Options options_;
    Session& session_;
    Reporter& reporter_;
    PendingLetters dead_letters_;
    std::set<uint64_t> rejected_;  // the numbers of the queued inputs in dead_letters_
    Lane queued_;
    Lane live_;
    std::size_t live_bytes_ = 0;  // of inputs, in any step
    bool live_turn_ = false;

    Backoff render_backoff_;
    Time render_at_{0};
    Backoff forward_backoff_;
    Time forward_at_{0};
    Time batch_due_{0};
    std::size_t batch_limit_;  // of inputs; halved by a refusal
    Time answer_due_{0};
    std::optional<Time> refused_since_;

    bool cannot_render_ = false;
    bool cannot_forward_ = false;
    bool stopped_ = false;
};

}  // namespace quorate::broker::connector
