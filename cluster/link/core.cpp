#include "cluster/link/core.h"

#include <algorithm>
#include <mutex>
#include <utility>

#include "proto/base/assert.h"
#include "proto/base/wake_batch.h"

namespace quorate::link {

namespace {

constexpr std::chrono::seconds kMetricsInterval{1};
// So long writers stay away from the map of peers when it is to be changed.
constexpr std::chrono::microseconds kPeersChange{200};

bool take(std::atomic<bool>& flag) {
    return flag.load() && flag.exchange(false);
}

}  // namespace

LinkCore::Peer::Peer(CompletionLoop& loop, const LinkOptions& options)
    : failures(options.warn_after, kFailureGrace),
      lines{Line(loop, options.queues[0]), Line(loop, options.queues[1]),
            Line(loop, options.queues[2])} {}

LinkCore::LinkCore(const Parts& parts)
    : options_(parts.options),
      handler_(parts.handler),
      metrics_(parts.metrics),
      log_(parts.log),
      transport_(parts.transport),
      loop_(parts.loop),
      random_(options_.seed != 0 ? options_.seed : system_seed()),
      self_(options_.self),
      calls_(*this),
      resolver_(loop_.door()) {}

LinkCore::~LinkCore() = default;

Offer LinkCore::gather(const Target& target, ByteView first, ByteView second, Leaves leaves) {
    const std::shared_lock lock(peers_mutex_);
    Peer* peer = find(target.node);
    if (peer == nullptr) return Offer::Down;
    Line& line = peer->lines[index_of(target.traffic)];
    const Offer offer = line.queue.offer(target.epoch, first, second);
    if (leaves == Leaves::Now) {
        line.writer.release();
        if (offer == Offer::Taken) loop_.door().wake();
    } else if (leaves == Leaves::Later && offer == Offer::Taken) {
        const WriteTimer::Time deadline = WriteTimer::now() + LinkHost::kDeferredMax;
        if (line.writer.defer_until(deadline)) timer_.call_at(deadline);
    } else {
        if (!line.gathered.load()) line.gathered.store(true);
        if (!gathered_.load()) gathered_.store(true);
    }
    return offer;
}

void LinkCore::flush() {
    if (gathered_.load() && !WakeBatch::defer(deferred_flush_)) flush_now();
}

void LinkCore::flush_now() {
    if (!take(gathered_)) return;
    if (peers_wanted_.load()) return timer_.call_at(WriteTimer::now() + kPeersChange);
    const std::shared_lock lock(peers_mutex_);
    for (std::size_t i = 0; i < kTrafficClasses; ++i)
        flush_class(static_cast<TrafficClass>(i));
}

void LinkCore::flush_class(TrafficClass traffic) {
    const auto line_of = [traffic](const auto& entry) -> Line& {
        return entry.second->lines[index_of(traffic)];
    };
    const auto writes = std::ranges::count_if(
        peers_, [&](const auto& entry) { return line_of(entry).gathered.load(); });
    if (writes == 0) return;
    const bool open = pass_gate(traffic, static_cast<std::size_t>(writes));
    for (const auto& entry : peers_) {
        Line& line = line_of(entry);
        if (open && take(line.gathered)) {
            line.writer.release();
            line.writer.write_here();
        } else if (!open && line.gathered.load() && line.queue.has_full_batch()) {
            loop_.door().wake();
        }
    }
}

bool LinkCore::pass_gate(TrafficClass traffic, std::size_t writes) {
    const bool spare = options_.cadence != nullptr && !options_.cadence->lingers();
    if (traffic == TrafficClass::Bulk || (spare && options_.pace.interval.count() == 0))
        return true;
    Gate& each = gates_[index_of(traffic)];
    const std::lock_guard lock(each.mutex);
    const WriteTimer::Time now = WriteTimer::now();
    if (now < each.gate.opens_at()) {
        ++each.waits;
        timer_.call_at(each.gate.opens_at());
        return false;
    }
    each.gate.charge(now, writes, peers_.size(), options_.pace);
    return true;
}

void LinkCore::on_timer() {
    {
        const std::shared_lock lock(peers_mutex_);
        const WriteTimer::Time now = WriteTimer::now();
        for (auto& [node, peer] : peers_) {
            for (Line& line : peer->lines) {
                const auto deadline = line.writer.deadline();
                if (deadline && *deadline > now) timer_.call_at(*deadline);
                if (deadline && *deadline <= now) line.gathered.store(true);
            }
        }
    }
    gathered_.store(true);
    flush_now();
}

Offer LinkCore::offer_large(const Target& target, LargeItem& item) {
    const std::shared_lock lock(peers_mutex_);
    Peer* peer = find(target.node);
    if (peer == nullptr) return Offer::Down;
    const Offer offer = peer->lines[index_of(target.traffic)].queue.offer_large(target.epoch, item);
    if (offer == Offer::Taken) loop_.door().wake();
    return offer;
}

void LinkCore::start() {
    accept_next();
    calls_.offer_next();
    loop_.schedule(std::chrono::steady_clock::now());
}

void LinkCore::accept_next() {
    if (stopping_) return;
    incoming_.push_back(std::make_unique<IncomingStream>(*this));
    incoming_.back()->offer();
}

void LinkCore::next_question() {
    if (!stopping_) calls_.offer_next();
}

void LinkCore::answer(uint64_t number, Result<std::string> result) {
    calls_.answer(number, std::move(result));
}

void LinkCore::resolve(std::vector<std::string> addresses, Resolver::Reply reply) {
    auto noted = [this, addresses, reply = std::move(reply)](std::vector<std::string> found) {
        if (found.empty() && !addresses.empty() && !stopping_) {
            metrics_.add<Metric::LinkReset>(LinkEnd::Unreachable);
            log_at(log_,
                   unknown_names_.note(addresses.front(), false, std::chrono::steady_clock::now()),
                   {"peer_lookup_failed", "cannot resolve the host name of a peer"},
                   {{"name", addresses.front()}});
        }
        reply(std::move(found));
    };
    resolver_.ask(std::move(addresses), std::move(noted));
}

void LinkCore::ask(Question question, std::string bytes, Asking::Reply reply) {
    if (stopping_) {
        reply(Error{ErrorCode::Unavailable, "the node is shutting down"});
        return;
    }
    ++lookups_;
    std::vector<std::string> addresses{question_address(question)};
    resolver_.ask(std::move(addresses), [this, question = std::move(question),
                                         bytes = std::move(bytes), reply = std::move(reply)](
                                            const std::vector<std::string>& found) mutable {
        --lookups_;
        if (stopping_) {
            reply(Error{ErrorCode::Unavailable, "the node is shutting down"});
        } else if (found.empty()) {
            reply(Error{ErrorCode::NotFound, "cannot resolve " + question.address});
        } else {
            calls_.ask(found.front(), std::move(question), std::move(bytes), std::move(reply));
        }
    });
}

void LinkCore::stop() {
    if (std::exchange(stopping_, true)) return;
    end_all(LinkEnd::Stopped);
    calls_.stop();
    resolver_.stop();
}

void LinkCore::server_closed() {
    server_closed_ = true;
}

void LinkCore::end_all(LinkEnd reason) {
    for (const auto& each : incoming_)
        each->end(reason);
    for (auto& [node, peer] : peers_) {
        for (Line& line : peer->lines) {
            if (line.stream) line.stream->end(reason);
        }
    }
}

void LinkCore::on_wake() {
    for (auto& [node, peer] : peers_) {
        for (Line& line : peer->lines) {
            if (line.stream) line.stream->pump();
        }
    }
    for (const auto& each : incoming_)
        each->pump();
}

void LinkCore::on_time(TimePoint now) {
    TimePoint next = now + std::chrono::hours(1);
    for (auto& [node, peer] : peers_) {
        for (std::size_t i = 0; i < kTrafficClasses; ++i) {
            Line& line = peer->lines[i];
            if (!line.stream && peer->named && now >= line.dial_at) {
                dial(*peer, static_cast<TrafficClass>(i), now);
            }
            if (line.stream) {
                next = std::min(next, line.stream->on_time(now));
            } else if (peer->named) {
                next = std::min(next, line.dial_at);
            }
        }
    }
    for (const auto& each : incoming_)
        next = std::min(next, each->on_time(now));
    if (now >= metrics_at_) {
        metrics_at_ = now + kMetricsInterval;
        refresh_metrics();
    }
    loop_.schedule(std::min(next, metrics_at_));
}

void LinkCore::on_turn_end() {
    std::erase_if(incoming_, [](const auto& each) { return each->done(); });
    calls_.reap();
    for (auto& [node, peer] : peers_) {
        for (Line& line : peer->lines) {
            if (line.stream && line.stream->done()) line.stream.reset();
        }
    }
    if (!stopping_) {
        remove_unnamed();
        return;
    }
    const bool streams = std::ranges::any_of(peers_, [](const auto& entry) {
        return std::ranges::any_of(entry.second->lines,
                                   [](const Line& line) { return line.stream != nullptr; });
    });
    // The server goes first: it still has calls to end in this queue.
    if (server_closed_ && !streams && incoming_.empty() && calls_.empty() && lookups_ == 0) {
        loop_.finish();
    }
}

std::size_t LinkCore::window_bytes(TrafficClass traffic) const {
    return options_.window_bytes[index_of(traffic)];
}

Hello LinkCore::hello(TrafficClass traffic, StreamEpoch epoch) const {
    Hello out;
    out.version_min = self_.version_min;
    out.version_max = kVersionMax;
    out.cluster_id = self_.cluster_id;
    out.peer = {self_.node, self_.incarnation};
    out.traffic = traffic;
    out.epoch = epoch;
    return out;
}

void LinkCore::lost(TrafficClass traffic, uint32_t items) {
    metrics_.add<Metric::LinkLost>(traffic, items);
}

void LinkCore::received(const StreamId& from, uint32_t items, std::size_t bytes) {
    if (Peer* peer = find(from.peer.node)) peer->lines[index_of(from.traffic)].bytes_in += bytes;
    metrics_.add<Metric::LinkItemsReceived>(from.traffic, items);
    metrics_.add<Metric::LinkBytesReceived>(from.traffic, bytes);
    metrics_.add<Metric::LinkBatchesReceived>(from.traffic);
}

void LinkCore::round_trip(const OutgoingStream& stream, std::chrono::nanoseconds time,
                          uint64_t theirs) {
    metrics_.observe<Metric::LinkRtt>(stream.route().traffic, time);
    if (Peer* peer = find(stream.route().node)) {
        Line& line = peer->lines[index_of(stream.route().traffic)];
        line.rtt = time;
        // It was read at some moment of the round trip: only what lies outside is skew.
        const std::chrono::nanoseconds now = std::chrono::system_clock::now().time_since_epoch();
        const std::chrono::nanoseconds said(static_cast<int64_t>(theirs));
        if (said.count() > 0) line.skew = said - std::clamp(said, now - time, now);
    }
}

void LinkCore::refused(LinkRefusal reason) {
    metrics_.add<Metric::LinkRefused>(reason);
    if (reason == LinkRefusal::Version) met_other_version_.store(true);
}
void LinkCore::log_refusal(LogMessage message, const std::string& from, const Hello& hello,
                           const Verdict& verdict) {
    const LinkRefusal reason = *verdict.refusal;
    std::optional<LogLevel> level = level_of(reason);
    if (level != LogLevel::Warn)
        level = refusals_.note(verdict.text, false, std::chrono::steady_clock::now());
    // The same number in another cluster is another node.
    const Peer* peer = hello.cluster_id == self_.cluster_id ? find(hello.peer.node) : nullptr;
    log_at(log_, level, message,
           {{"from", from},
            {"node", hello.peer.node.value()},
            {"node_name", peer != nullptr ? peer->member.name : std::string()},
            {"reason", to_string(reason)},
            {"text", verdict.text}});
}

void LinkCore::refused_by_peer(LinkRefusal reason) {
    metrics_.add<Metric::LinkRefusedByPeer>(reason);
    if (reason == LinkRefusal::Version) met_other_version_.store(true);
}

void LinkCore::refresh_metrics() {
    const BoundedPort::Ended ended = transport_.port().take_ended();
    if (ended.pushed_out > 0) {
        metrics_.add<Metric::LinkRefused>(LinkRefusal::Limit, ended.pushed_out);
        log_.warn({"link_connection_limit_reached",
                   "too many unauthenticated connections on the cluster port; closed the oldest"},
                  {{"closed", ended.pushed_out}});
    }
    if (ended.unheard > 0) {
        // No refusal, for which there is an alert: a member that starts gives some up, too.
        metrics_.add<Metric::LinkReset>(LinkEnd::Refused, ended.unheard);
        const std::string host = ended.last_unheard.substr(0, ended.last_unheard.rfind(':'));
        const TimePoint now = std::chrono::steady_clock::now();
        std::optional<LogLevel> level = silent_connections_.note(host, false, now);
        // The warning stays, or a member that restarts in a loop would hide a lasting failure.
        if (level == LogLevel::Info && now < member_starts_until_) level = LogLevel::Debug;
        log_at(log_, level,
               {"link_handshake_incomplete",
                "connections to the cluster port closed before the handshake: a peer that is "
                "starting, a TLS failure or another protocol"},
               {{"connections", ended.unheard}, {"last_from", ended.last_unheard}});
    }
    std::array<uint64_t, kTrafficClasses> queued{};
    for (auto& [node, peer] : peers_) {
        for (std::size_t i = 0; i < kTrafficClasses; ++i) {
            Line& line = peer->lines[i];
            const auto traffic = static_cast<TrafficClass>(i);
            const SendQueue::Figures figures = line.queue.figures();
            queued[i] += figures.bytes;
            metrics_.add<Metric::LinkFull>(traffic, figures.full);
            const StreamWriter::Sent sent = line.writer.take_sent();
            line.bytes_out += sent.bytes;
            metrics_.add<Metric::LinkItemsSent>(traffic, sent.items);
            metrics_.add<Metric::LinkBytesSent>(traffic, sent.bytes);
            metrics_.add<Metric::LinkBatchesSent>(traffic, sent.batches);
        }
    }
    std::array<uint64_t, kTrafficClasses> unread{};
    for (const auto& each : incoming_) {
        if (each->up()) unread[index_of(each->id().traffic)] += each->unread_bytes();
    }
    for (std::size_t i = 0; i < kTrafficClasses; ++i) {
        metrics_.set<Metric::LinkQueueBytes>(static_cast<TrafficClass>(i), queued[i]);
        metrics_.set<Metric::LinkUnread>(static_cast<TrafficClass>(i), unread[i]);
        const std::lock_guard lock(gates_[i].mutex);
        metrics_.add<Metric::LinkGateWaits>(static_cast<TrafficClass>(i),
                                            std::exchange(gates_[i].waits, 0));
    }
    const std::chrono::nanoseconds busy = std::max(busy_time_, loop_.busy_time());
    metrics_.add<Metric::LinkBusy>(
        static_cast<uint64_t>((busy - std::exchange(busy_time_, busy)).count()));
    metrics_.set<Metric::LinkThreads>(options_.threads);
}

std::vector<LinkState> LinkCore::states() const {
    std::vector<LinkState> out;
    for (const auto& [node, peer] : peers_) {
        if (!peer->named) continue;
        for (std::size_t i = 0; i < kTrafficClasses; ++i) {
            const Line& line = peer->lines[i];
            LinkState state;
            state.node = node;
            state.traffic = static_cast<TrafficClass>(i);
            state.up_out = line.stream != nullptr && line.stream->up();
            state.up_in = peer->incoming[i] != nullptr;
            state.heard = peer->heard;
            state.queue_bytes = line.queue.bytes();
            state.attempts = line.attempts;
            state.rtt = line.rtt;
            state.skew = line.skew;
            state.bytes_out = line.bytes_out;
            state.bytes_in = line.bytes_in;
            if (state.up_out && peer->known_by_name()) state.address = line.stream->route().address;
            out.push_back(state);
        }
    }
    return out;
}

}  // namespace quorate::link
