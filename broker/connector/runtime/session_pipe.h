// Joins a connector's thread with the event loop that holds its session, for one attachment.
//
// Thread: SessionLink and the next group of methods are the connector's, the rest the loop's.
// Bounded: deliveries by the window and by LoopClient, publishes by their caller.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "broker/connector/definition/driver.h"

namespace quorate::broker::connector {

struct SessionCommands {
    struct Acknowledge {
        uint16_t packet_id = 0;
        Ack kind = Ack::Done;
    };
    struct Release {
        uint16_t packet_id = 0;
    };
    struct Mark {
        bool marked = false;
    };
    using Input = std::variant<Outgoing, Release, Resubscription, Mark>;

    std::vector<Acknowledge> acks;
    std::vector<uint64_t> fences;  // they follow `acks`
    std::vector<Input> inputs;
    std::vector<std::vector<RuleInput>> forwards;
    std::optional<std::string> note;
    bool close = false;
};

[[nodiscard]] std::size_t backlog_cost(const Outgoing& outgoing);

class SessionPipe final : public SessionLink {
  public:
    explicit SessionPipe(std::function<void()> wake_loop) : wake_loop_(std::move(wake_loop)) {}

    [[nodiscard]] const SessionInfo& info() const override { return info_; }
    void acknowledge(uint16_t packet_id, Ack kind) override;
    void fence(uint64_t token) override;
    void publish(Outgoing outgoing) override;
    void release(uint16_t packet_id) override;
    [[nodiscard]] std::size_t publish_backlog() const override { return backlog_.load(); }
    [[nodiscard]] bool letters_wait() const override { return letters_wait_.load(); }
    void note(const std::string& text) override { staged_.note = text; }
    void forward(std::vector<RuleInput>&& inputs) override;
    void resubscribe(const Resubscription& request) override;
    void mark(bool marked) override;
    void hold_live(std::size_t bytes) override;
    [[nodiscard]] std::size_t allowance() const override { return allowance_.load(); }
    [[nodiscard]] int fd() const override { return signal_.fd(); }
    void take(std::vector<SessionEvent>& events) override;
    void flush() override;

    // False: it has ended instead. Thread: the connector's, as for the next three.
    [[nodiscard]] bool await_attached();
    // Sends the last commands and ends the attachment.
    void close();
    [[nodiscard]] std::string end_cause() const;
    // Not 0: the attachment has ended only to be made again with this window.
    [[nodiscard]] uint16_t next_window() const { return next_window_.load(); }
    // Thread: any, as for the next two.
    [[nodiscard]] Interrupt& interrupt() { return interrupt_; }
    [[nodiscard]] bool subscribed() const { return subscribed_.load(); }
    [[nodiscard]] bool usable() const { return fd() >= 0 && interrupt_.fd() >= 0; }

    // Appends to `commands`.
    void take_commands(SessionCommands& commands);
    void deliver(std::vector<SessionEvent>& events, std::size_t live_bytes);
    // Of QoS 0 that the connector has not taken yet, or holds.
    [[nodiscard]] std::size_t live_bytes() const { return live_bytes_.load() + held_live_.load(); }
    [[nodiscard]] std::size_t untaken_live_bytes() const { return live_bytes_.load(); }
    void set_allowance(std::size_t bytes) { allowance_.store(bytes, std::memory_order_relaxed); }
    void set_letters_wait(bool wait) { letters_wait_.store(wait); }
    void set_next_window(uint16_t window) { next_window_.store(window); }
    void on_attached(SessionInfo info);
    void on_subscribed() { subscribed_.store(true); }
    void on_input_taken(std::size_t cost);
    void on_ended(std::string cause);

  private:
    const std::function<void()> wake_loop_;
    Signal signal_;
    Interrupt interrupt_;
    SessionCommands staged_;  // the connector's alone
    SessionInfo info_;        // written once, before attached_
    std::atomic<bool> attached_{false};
    std::atomic<bool> subscribed_{false};
    std::atomic<bool> has_commands_{false};
    std::atomic<bool> letters_wait_{false};
    std::atomic<uint16_t> next_window_{0};
    std::atomic<std::size_t> backlog_{0};
    std::atomic<std::size_t> live_bytes_{0};
    std::atomic<std::size_t> held_live_{0};
    std::atomic<std::size_t> allowance_{0};

    mutable std::mutex mutex_;
    SessionCommands commands_;
    std::vector<SessionEvent> events_;
    std::string end_cause_;
};

}  // namespace quorate::broker::connector
