// The link thread's state: peers, their streams in both directions, when to dial again.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <string>
#include <vector>

#include "cluster/link/calls.h"
#include "cluster/link/completion.h"
#include "cluster/link/failure_log.h"
#include "cluster/link/incoming_stream.h"
#include "cluster/link/link.h"
#include "cluster/link/outgoing_stream.h"
#include "cluster/link/peer_addresses.h"
#include "cluster/link/system/resolver.h"
#include "cluster/link/transport.h"
#include "cluster/link/wire/handshake.h"
#include "cluster/link/write_timer.h"
#include "proto/base/environment.h"
#include "proto/base/inline_runner.h"

namespace quorate::link {

// *Thread*: the link thread, but any may call those up to contact(). *Owner*: LinkHost.
class LinkCore {
  public:
    using TimePoint = CompletionLoop::TimePoint;

    struct Parts {
        const LinkOptions& options;
        LinkHandler& handler;
        MetricsShard& metrics;
        Log log;
        Transport& transport;
        CompletionLoop& loop;
    };
    explicit LinkCore(const Parts& parts);
    ~LinkCore();
    LinkCore(const LinkCore&) = delete;
    LinkCore& operator=(const LinkCore&) = delete;

    // When an item may leave: at once, with the caller's flush(), or as LinkHost::defer says.
    enum class Leaves : uint8_t { Now, WithFlush, Later };
    [[nodiscard]] Offer gather(const Target& target, ByteView first, ByteView second,
                               Leaves leaves);
    [[nodiscard]] Offer offer_large(const Target& target, LargeItem& item);
    void flush();
    void stop_timer() { timer_.stop(); }

    [[nodiscard]] std::optional<LinkContact> contact(NodeId node, Incarnation incarnation) const;

    // What LinkHost asks for.
    void start();
    void become(Self self);
    void set_members(std::vector<Member> members);
    void when_ended(std::function<void(const Fencing&)> told) { ended_ = std::move(told); }
    void resolve(std::vector<std::string> addresses, Resolver::Reply reply);
    void ask(Question question, std::string bytes, Asking::Reply reply);
    [[nodiscard]] std::vector<LinkState> states() const;
    // Ends everything; the loop is finished when the last stream is gone and the server is closed.
    void stop();
    void server_closed();

    // What the loop calls.
    void on_wake();
    void on_time(TimePoint now);
    void on_turn_end();

    // What streams and calls tell and ask.
    [[nodiscard]] bool incoming_arrived(IncomingStream& stream);  // false: too many strangers
    void told_address(PeerId by, const std::string& address);     // in an accepted greeting
    // From the greeting of a stream that is up. `source`: the host that a dialer came from.
    void learn_source(const Hello& hello, const std::string& source);
    void learn_neighbours(const Hello& hello);
    [[nodiscard]] std::vector<Neighbour> neighbours() const;
    void incoming_up(IncomingStream& stream);
    void incoming_ended(IncomingStream& stream, LinkEnd reason);
    void outgoing_up(OutgoingStream& stream);
    void outgoing_ended(OutgoingStream& stream, LinkEnd reason);
    void outgoing_done(OutgoingStream& stream);
    [[nodiscard]] Hello hello(TrafficClass traffic, StreamEpoch epoch) const;
    [[nodiscard]] Verdict judge_dialer(const Hello& hello, const Proof& proof) const;
    [[nodiscard]] Verdict judge_acceptor(const Hello& hello, NodeId wanted,
                                         const Proof& proof) const;
    [[nodiscard]] Verdict judge_question(const Hello& hello, const Proof& proof) const;
    [[nodiscard]] bool is_member(NodeId node) const;
    void next_question();
    [[nodiscard]] std::size_t questions_under_way() const { return calls_.answering(); }
    void answer(uint64_t number, Result<std::string> result);
    void lost(TrafficClass traffic, uint32_t items);
    void received(const StreamId& from, uint32_t items, std::size_t bytes);
    // `theirs`: the time of day at the far end, see FromAcceptor.
    void round_trip(const OutgoingStream& stream, std::chrono::nanoseconds time, uint64_t theirs);
    // Something came by that stream.
    void alive(const StreamId& stream);
    void refused(LinkRefusal reason);
    // Requires: the verdict is a refusal.
    void log_refusal(LogMessage message, const std::string& from, const Hello& hello,
                     const Verdict& verdict);
    void refused_by_peer(LinkRefusal reason);
    [[nodiscard]] bool met_other_version() const {
        return met_other_version_.load();
    }  // any thread
    // This start of the node was refused for good, by whom it had dialed.
    void told_to_end(NodeId by, const Proof& proof, const Fencing& fencing);

    [[nodiscard]] const LinkOptions& options() const { return options_; }
    [[nodiscard]] std::size_t window_bytes(TrafficClass traffic) const;
    [[nodiscard]] LinkHandler& handler() { return handler_; }
    [[nodiscard]] MetricsShard& metrics() { return metrics_; }
    [[nodiscard]] const Log& log() const { return log_; }
    [[nodiscard]] Transport& transport() { return transport_; }
    [[nodiscard]] CompletionLoop& loop() { return loop_; }
    [[nodiscard]] bool stopping() const { return stopping_; }

  private:
    // The class that nobody waits for: giving up its attempts early costs nothing on a slow
    // network, where the other two go on until greeting_timeout.
    static constexpr TrafficClass kProbeClass = TrafficClass::Bulk;

    // This node's way to a peer in one class.
    struct Line {
        Line(CompletionLoop& loop, QueueLimits limits) : queue(limits), writer(loop, queue) {}
        SendQueue queue;
        StreamWriter writer;
        std::atomic<bool> gathered{false};       // since the last flush()
        std::unique_ptr<OutgoingStream> stream;  // null: none, not even in the making
        TimePoint dial_at{};
        std::chrono::milliseconds backoff{0};
        std::size_t next_address = 0;
        uint64_t attempts = 0;
        std::chrono::nanoseconds rtt{0};
        std::chrono::nanoseconds skew{0};
        uint64_t bytes_out = 0;
        uint64_t bytes_in = 0;
    };
    struct Peer {
        Peer(CompletionLoop& loop, const LinkOptions& options);
        // Where it is looked for, the likeliest first.
        [[nodiscard]] std::vector<std::string> places() const;
        // Only then are hints taken: a numeric address is what the operator means.
        [[nodiscard]] bool known_by_name() const;
        // Of an outgoing stream that is up; empty: there is none.
        [[nodiscard]] std::string reached_at() const;
        Member member;
        std::string told_address;  // by itself, last
        bool named = false;        // by the last set_members()
        Incarnation heard;
        // Of `heard`, for contact(): which, streams that are up, when something came last.
        std::atomic<uint64_t> contact_of{0};
        std::atomic<int32_t> contact_streams{0};
        std::atomic<bool> contact_closed{false};
        std::atomic<int64_t> contact_at{0};
        // The same by class and direction.
        std::array<std::array<std::atomic<int64_t>, 2>, kTrafficClasses> stream_at{};
        PeerAddresses addresses;
        FailureLog failures;
        bool logged_down = false;  // and not yet that all streams are up again
        uint64_t questions = 0;    // that found no stream up
        TimePoint resolve_at{};
        bool resolving = false;
        std::array<Line, kTrafficClasses> lines;
        std::array<StreamEpoch, kTrafficClasses> epochs_heard{};
        std::array<IncomingStream*, kTrafficClasses> incoming{};
    };

    struct DeferredFlush final : InlineWork {
        explicit DeferredFlush(LinkCore& owner) : core(owner) {}
        void run_inline() noexcept override { core.flush_now(); }
        void wake_thread() noexcept override { core.flush_now(); }
        LinkCore& core;
    };

    struct Gate {
        std::mutex mutex;  // guards the rest
        WriteGate gate;
        uint64_t waits = 0;  // flushes that found it closed, since the metrics were refreshed
    };

    void flush_now();
    // Requires: peers_mutex_ is shared.
    void flush_class(TrafficClass traffic);
    // Charges the class's gate, or sets the timer if that is closed.
    [[nodiscard]] bool pass_gate(TrafficClass traffic, std::size_t writes);
    void on_timer();
    Peer* find(NodeId node) const;
    [[nodiscard]] std::unique_lock<std::shared_mutex> own_peers();
    [[nodiscard]] Known known(const Peer& peer, TrafficClass traffic) const;
    void hear(Peer& peer, Incarnation incarnation);
    static void stream_began(Peer& peer, Incarnation incarnation);
    static void stream_ended(Peer& peer, Incarnation incarnation, LinkEnd reason);
    // Streams with starts of it from `first` on and before `end`; 0 is one that has no number yet.
    static void end_starts(Peer& peer, Incarnation first, Incarnation end);
    // Of the six streams with a peer, the first that breaks and the last that returns are
    // information. The others, and those that every start opens and replaces, are for debugging.
    [[nodiscard]] static LogLevel level_of_up(Peer& peer, Incarnation start);
    [[nodiscard]] LogLevel level_of_down(Peer* peer, Incarnation start, LinkEnd reason) const;
    void name_member(Member member, TimePoint now);
    void remove_unnamed();
    void dial_soon(Peer& peer, TimePoint now);
    // Gives up attempts at other addresses than the likeliest, and begins with that.
    void redial(Peer& peer, TimePoint now);
    // Where to ask: a member may be elsewhere than DNS says. Then it sets who has to answer.
    [[nodiscard]] std::string question_address(Question& question);
    void dial(Peer& peer, TrafficClass traffic, TimePoint now);
    void resolve(Peer& peer, TimePoint now);
    void on_resolved(NodeId node, const std::vector<std::string>& asked,
                     std::vector<std::string> addresses);
    void refresh_metrics();
    void accept_next();
    void end_all(LinkEnd reason);

    const LinkOptions options_;
    LinkHandler& handler_;
    MetricsShard& metrics_;
    const Log log_;
    Transport& transport_;
    CompletionLoop& loop_;
    DeferredFlush deferred_flush_{*this};  // for a thread with an open WakeBatch
    Random random_;
    Self self_;
    bool stopping_ = false;
    bool server_closed_ = false;
    std::function<void(const Fencing&)> ended_;
    FailureLog unknown_names_{options_.warn_after};
    FailureLog silent_connections_{options_.warn_after};
    FailureLog refusals_{options_.warn_after, kFailureGrace};  // those that may pass
    StreamEpoch last_epoch_;
    std::size_t lookups_ = 0;  // questions whose address is looked up
    TimePoint metrics_at_{};
    std::chrono::nanoseconds busy_time_{0};  // as last added to the metrics
    TimePoint member_starts_until_{};  // one has just been named, or has begun a new incarnation

    std::atomic<bool> gathered_{false};  // for any line
    std::atomic<bool> met_other_version_{false};
    std::atomic<bool> peers_wanted_{false};  // own_peers() waits
    mutable std::shared_mutex peers_mutex_;  // other threads share it; changes of the map own it
    std::map<NodeId, std::unique_ptr<Peer>> peers_;
    std::vector<std::unique_ptr<IncomingStream>> incoming_;
    Calls calls_;
    Resolver resolver_;
    std::array<Gate, kTrafficClasses> gates_;
    WriteTimer timer_{[this] { on_timer(); }};  // last: its thread uses the rest
};

}  // namespace quorate::link
