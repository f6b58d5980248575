#include "broker/frontend/node_mode.h"

#include <algorithm>
#include <utility>

#include "broker/frontend/cluster_publisher.h"
#include "broker/frontend/front_end.h"
#include "broker/frontend/limit_events.h"
#include "broker/frontend/local_publisher.h"

namespace quorate::broker {
namespace {

class StandaloneMode final : public NodeMode {
  public:
    explicit StandaloneMode(FrontEnd& front_end)
        : front_end_(front_end), loop_(front_end.context()) {}

    std::unique_ptr<PublishDesk> make_publisher(const PublishDesk::Parts& parts) override {
        return std::make_unique<LocalPublisher>(loop_, parts);
    }
    // While a listener admits anonymous clients, the session's creator may come back for it.
    bool adopts_sessions() const override {
        return std::ranges::count(loop_.options.anonymous_at, true) == 0;
    }
    // A standalone node never resends a command, so there is no resend to give up.
    void give_up(std::vector<uint64_t>&& /*tokens*/) override {}
    bool accepts_qos0(ShardId /*shard*/, Term /*term*/) override { return true; }
    bool acks_may_wait(Client& /*client*/) const override { return false; }

    void tick() override {}
    // Every answer comes as soon as the disk allows, so only CONNECT has a timeout.
    void sweep() override {
        if (loop_.status.disk_stopped())
            return front_end_.sessions().refuse_late_attaches(LoopTime(0), kDiskIsFull);
        front_end_.sessions().refuse_late_attaches(
            loop_.options.attach_timeout,
            "the session was not stored in time; the disk is too slow or stalled");
    }

  private:
    FrontEnd& front_end_;
    LoopContext& loop_;
};

class ClusterMode final : public NodeMode {
  public:
    explicit ClusterMode(FrontEnd& front_end)
        : front_end_(front_end), loop_(front_end.context()), heard_(loop_.port->layout().shards) {}

    std::unique_ptr<PublishDesk> make_publisher(const PublishDesk::Parts& parts) override {
        return std::make_unique<ClusterPublisher>(loop_, parts);
    }
    // Another node may admit anonymous clients, so the session's creator may come back there.
    bool adopts_sessions() const override { return false; }
    void give_up(std::vector<uint64_t>&& tokens) override {
        loop_.port->give_up(std::move(tokens));
    }
    bool accepts_qos0(ShardId shard, Term term) override {
        if (term < heard_[shard.value()]) {
            loop_.port->count_stale_qos0();
            return false;
        }
        heard_[shard.value()] = term;
        return true;
    }
    // In a cluster an Ack costs as much as the message did: a log entry, and a sync on three disks.
    // Deferring it stalls nothing while it frees only a small part of the window and the queue. If
    // this node dies meanwhile, the client gets those QoS 1 messages and PUBRELs again.
    bool acks_may_wait(Client& client) const override {
        if (!client.session.acks_staged || client.session.want_again) return false;
        const auto& limits = loop_.channels.limits;
        const Client::Extras& extras = client.extras();
        const std::size_t count = extras.acks.size();
        const MemoryQueueLimits queue = client.channel().queue_limits();
        const bool few_bytes = count * extras.largest <= queue.bytes_max / 64 &&
                               extras.received + limits.max_output_bytes / 2 < extras.granted;
        // A shared group gives a new member little room, and more with each acknowledgement.
        const bool few = count <= client.channel().credit() / 4 &&
                         count <= queue.messages_max / 64 &&
                         count * 2 <= cluster::SharedPresence::kFirstRoom + extras.acks_sent;
        return few && few_bytes &&
               std::ranges::all_of(extras.acks, [](const cluster::AckItem& item) {
                   return item.kind == cluster::AckKind::Puback ||
                          item.kind == cluster::AckKind::Pubcomp;
               });
    }

    // The port is polled, because leader changes and timeouts send no message to this loop.
    void tick() override { front_end_.receive(); }
    // In a cluster an answer may never come, so requests need timeouts.
    void sweep() override {
        const LoopTime limit = loop_.options.publish_timeout;
        front_end_.sessions().refuse_late_attaches(
            limit, "no quorum confirmed the session within mqtt.publish_timeout");
        front_end_.sessions().refuse_late_puts(limit);
        front_end_.subscriptions().sweep(loop_.now, limit);
        front_end_.retained().give_up_old();
    }

  private:
    FrontEnd& front_end_;
    LoopContext& loop_;
    std::vector<Term> heard_;  // by shard: the highest term that has sent QoS 0
};

}  // namespace

std::unique_ptr<NodeMode> NodeMode::make(FrontEnd& front_end) {
    if (front_end.context().port->owner_distributes())
        return std::make_unique<ClusterMode>(front_end);
    return std::make_unique<StandaloneMode>(front_end);
}

}  // namespace quorate::broker
