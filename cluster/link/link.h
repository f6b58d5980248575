// Links: opaque items from node to node, in order and in batches, and rare questions.
//
// Each node dials every other one, with one gRPC stream (and one TCP connection) for each class of
// traffic, so that bulk never holds up consensus; items go from the dialer to the acceptor,
// receipts come back. The links know neither Raft nor MQTT.
//
// What holds: items of one stream arrive in the order offered, none twice, none missing, until the
// stream ends. With it an unknown suffix is lost; the next stream has a higher epoch, both ends
// hear of it, and the layers above send again what they must.
//
// Bounds: a queue for each peer and class (QueueLimits), gRPC's own buffers (about 4 MiB for a
// stalled stream), and the window: bytes that the receiver has not let go.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/link/receipts.h"
#include "cluster/link/send_queue.h"
#include "cluster/link/wire/peer.h"
#include "cluster/link/write_gate.h"
#include "proto/base/bytes.h"
#include "proto/base/cadence.h"
#include "proto/base/log.h"
#include "proto/base/metrics.h"
#include "proto/base/result.h"

namespace quorate::link {

// What a question is about; numbered by the layers above.
using QuestionKind = Id<struct QuestionKindTag, uint32_t>;

// Who asks. What it says of itself is proven by TLS only when `member` is set or a URI says so.
struct Asker {
    std::string cluster_id;
    PeerId peer;          // node 0: none yet
    bool member = false;  // the node is one of set_members(), and with TLS its certificate says so
    std::vector<std::string> uris;  // of its certificate

    // Whether it may go by that name in that cluster: with TLS its certificate has to say so.
    [[nodiscard]] bool may_be(std::string_view cluster, std::string_view name) const;
};

// Where the answer to one question goes. Move-only; without an answer the asker gets Unavailable
// when this is destroyed. *Thread*: any, also after the host has stopped. *Owner*: the handler.
class AnswerDoor {
  public:
    AnswerDoor(LoopDoor door, std::function<void(Result<std::string>)> give);
    AnswerDoor(AnswerDoor&& other) noexcept;
    AnswerDoor& operator=(AnswerDoor&& other) noexcept;
    AnswerDoor(const AnswerDoor&) = delete;
    AnswerDoor& operator=(const AnswerDoor&) = delete;
    ~AnswerDoor();

    // At most kItemBytesMax bytes, or an error. Later calls do nothing.
    void answer(Result<std::string> result);

  private:
    LoopDoor door_;
    std::function<void(Result<std::string>)> give_;
};

struct QuestionView {
    QuestionKind kind;
    ByteView bytes;  // of the call
    const Asker& from;
};

// What the layer above does with what arrives. *Thread*: a link thread, which must not be held
// up: move what came into a mailbox and return. on_batch() may run beside any call that concerns
// another peer, class or direction; all other calls follow each other. Everything is noexcept.
class LinkHandler {
  public:
    virtual ~LinkHandler() = default;
    // Out: offers for this epoch are taken from now on. In: its batches follow.
    virtual void on_up(const StreamId& stream) noexcept = 0;
    // Nothing follows from it. Out: what was queued is dropped.
    virtual void on_down(const StreamId& stream, LinkEnd end) noexcept = 0;
    // The batch is well-formed as a batch; its items are anybody's bytes.
    virtual void on_batch(const StreamId& from, ReceivedBatch batch) noexcept = 0;
    virtual void on_question(const QuestionView& question, AnswerDoor answer) noexcept = 0;
};

struct LinkTlsFiles {
    std::string cert;  // PEM, the chain with the leaf first
    std::string key;   // PEM
    std::string ca;    // PEM, whom other nodes' certificates are checked against
};

// Whether the other nodes accept this certificate of a member with that id and name. Reads the
// file.
[[nodiscard]] bool certificate_names(const LinkTlsFiles& files, std::string_view cluster_id,
                                     NodeId node, std::string_view name);

struct LinkOptions {
    std::string listen = "127.0.0.1:7400";  // a numeric address; port 0: the kernel chooses
    std::string advertise{};                // host:port, told to the members it dials; may be empty
    // Mutual TLS. The files are read again every second, so that new ones need no restart; open
    // streams stay.
    std::optional<LinkTlsFiles> tls{};
    bool allow_plaintext = false;  // without TLS also beyond loopback
    Self self{};
    uint32_t threads = 1;
    WritePace pace{};  // of consensus and of publishes, each by itself
    // While this says that the node does not linger, the automatic interval is zero. May be null.
    const Cadence* cadence = nullptr;

    // By class: consensus, publishes, bulk.
    std::array<QueueLimits, kTrafficClasses> queues = {{{std::size_t{16} << 20U, 65'536},
                                                        {std::size_t{16} << 20U, 65'536},
                                                        {std::size_t{8} << 20U, 65'536}}};
    std::array<std::size_t, kTrafficClasses> window_bytes = {
        {std::size_t{8} << 20U, std::size_t{8} << 20U, std::size_t{8} << 20U}};

    std::chrono::milliseconds ping_interval{500};
    std::chrono::milliseconds silence_max{3000};       // a stream that hears nothing is ended
    std::chrono::milliseconds greeting_timeout{5000};  // from the connection to the greeting
    std::chrono::milliseconds backoff_min{100};   // between attempts, doubled up to backoff_max,
    std::chrono::milliseconds backoff_max{2000};  // each time less a random part up to half
    // One class (kProbeClass) looks for a member that has no stream: an attempt to connect ends
    // after this time, and the pause before the next is no longer.
    std::chrono::milliseconds probe_interval{600};
    std::chrono::milliseconds warn_after{60'000};  // failures that last so long get a warning
    uint32_t members_max = 1024;
    uint32_t strangers_max = 64;  // incoming streams that have not greeted yet
    uint32_t questions_max = 64;  // under way, in each direction
    // Of this node's questions, including those that wait their turn. Each counts 16 KiB more.
    uint64_t question_bytes_max = uint64_t{64} << 20U;
    uint64_t seed = 0;  // of the random parts; 0: from the operating system
};

// One peer and class as it is now, for metrics and administration.
struct LinkState {
    NodeId node;
    TrafficClass traffic = TrafficClass::Consensus;
    bool up_out = false;
    bool up_in = false;
    Incarnation heard;  // 0: never
    std::size_t queue_bytes = 0;
    uint64_t attempts = 0;             // to open the outgoing stream
    std::chrono::nanoseconds rtt{0};   // of the last ping; 0: none yet
    std::chrono::nanoseconds skew{0};  // its time of day is ahead by so much at least, or behind
    uint64_t bytes_out = 0;
    uint64_t bytes_in = 0;
    std::string address{};  // numeric, of the outgoing stream to a member known by name, when up
};

// Why this start of the node can have no stream again.
struct Fencing {
    std::string why;
    bool superseded = false;  // another process has started as this node
};

// What the links know of one start of a node.
struct LinkContact {
    bool connected = false;           // a stream of it is up, in either direction
    bool closed = false;              // it closed the last one itself, as a process does that ends
    std::chrono::nanoseconds ago{0};  // of silence: its own, or one stream's while others are heard
};

struct Target {
    NodeId node;
    TrafficClass traffic = TrafficClass::Consensus;
    StreamEpoch epoch{};  // 0: whichever stream is up
};

struct Question {
    std::string address;  // host:port; of a name the first address
    QuestionKind kind;
    std::chrono::milliseconds deadline{2000};
    NodeId node{};           // who has to answer; 0: anybody
    bool anonymous = false;  // asked as by a node of no cluster, so that any cluster answers
};

// All links of this node.
//
// *Thread*: every method from every thread; the handler and the replies run on the link thread.
// *Owner*: the program. The handler, metrics and logger outlive it. *Errors*: start() says what the
// operator must change; later ones are logged, counted and tried again.
class LinkHost {
  public:
    [[nodiscard]] static Result<std::unique_ptr<LinkHost>> start(const LinkOptions& options,
                                                                 LinkHandler& handler,
                                                                 Metrics& metrics, Logger& logger);
    ~LinkHost();  // as stop()
    LinkHost(const LinkHost&) = delete;
    LinkHost& operator=(const LinkHost&) = delete;

    // Where it listens.
    [[nodiscard]] uint16_t port() const;
    // Once this node is a member (its incarnation 0 until `meta` gave it one), or has a new one:
    // all streams are opened anew. They stay if it only accepts lower versions than before.
    void become(Self self);
    // The other nodes of the cluster; this node's own entry is ignored. Streams to and from nodes
    // that are not named end; a node with changed addresses is dialed at once. Entries beyond
    // members_max are ignored, with an error in the log.
    void set_members(std::vector<Member> members);

    // Queues one item, made of two parts that follow each other, and never waits. When full,
    // consensus items count as dropped (Raft sends them again); others are the caller's to keep.
    [[nodiscard]] Offer offer(const Target& target, ByteView first, ByteView second = {});
    // The same for a thread that works in turns: the item may wait for its flush(), so that
    // several leave in one message.
    [[nodiscard]] Offer gather(const Target& target, ByteView first, ByteView second = {});
    // The same for an item that nobody waits for. It leaves with the next write to that peer in its
    // class, or after kDeferredMax, and keeps its place.
    [[nodiscard]] Offer defer(const Target& target, ByteView item);
    static constexpr std::chrono::milliseconds kDeferredMax{20};
    // As offer(), for an item that leaves in fragments: see SendQueue::offer_large. The receiver's
    // handler reassembles it.
    [[nodiscard]] Offer offer_large(const Target& target, LargeItem& item);
    // Sends what was gathered, as soon as the WriteGate allows it. Where that is little and the
    // stream idle it is written by the caller, which costs it a system call and never waits. Cheap
    // when there is nothing.
    void flush();

    // Asks whoever answers at an address, member or not. Not even tried at question_bytes_max
    // or when the host has stopped; otherwise `reply` is called exactly once.
    [[nodiscard]] Status ask(Question question, std::string bytes,
                             std::function<void(Result<std::string>)> reply);

    // `told` is called, with the reason, when a member refuses this start of the node because it is
    // over or a later one was heard: it can never have a stream again. Perhaps several times.
    void when_ended(std::function<void(const Fencing&)> told);

    // All numeric addresses of host:port texts, for those that want to ask each of them; names that
    // are not known give none. As ask() otherwise.
    [[nodiscard]] Status resolve(std::vector<std::string> addresses,
                                 std::function<void(std::vector<std::string>)> reply);

    // Counts among the refusals of the links what a layer above has found in an answer.
    void count_refusal(LinkRefusal reason);
    // Whether either side has refused a greeting for its version since the start.
    [[nodiscard]] bool met_other_version() const;

    // The links as they are; asks the link thread and waits for it.
    // Requires: not called on the link thread.
    [[nodiscard]] std::vector<LinkState> states();

    // Nothing: this start of the node was never heard, or a later one was.
    [[nodiscard]] std::optional<LinkContact> contact(NodeId node, Incarnation incarnation) const;

    // Ends all streams, tells the handler, and ends the thread. Waits for it; later calls do
    // nothing.
    void stop();

    class Impl;  // only start() can make one
    explicit LinkHost(std::unique_ptr<Impl> impl);

  private:
    std::unique_ptr<Impl> impl_;
};

}  // namespace quorate::link
