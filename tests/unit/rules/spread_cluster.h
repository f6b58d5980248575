// One shared group on five shards, for schedules: the production leaders, owners and groups, each
// shard on a worker of its own. A schedule holds the links between workers, restarts leaders and
// lets time pass. The loop and its clients are a model.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "cluster/worker/leader/shard_runner.h"
#include "tests/unit/router/led_shard.h"
#include "tests/unit/rules/network.h"

namespace quorate::cluster::rules {

struct SpreadOptions {
    SharedStrategy strategy = SharedStrategy::RoundRobin;
    uint32_t spread_rate = 0;                // in periods of 100 ms; 0: only by spread()
    std::optional<uint32_t> messages_max{};  // of each queue, which then rejects
    bool paces = false;                      // instead
};

struct SpreadMember {
    ShardId shard;  // of its session, or of the part that serves its connection
    uint16_t window = 10;
    uint32_t pace = UINT32_MAX;  // messages that it acknowledges in a step
    bool durable = true;
    mqtt::QoS qos = mqtt::QoS::ExactlyOnce;
    uint64_t denied = 0;  // a bit for each publisher whose messages it may not read

    std::vector<std::string> received{};  // and acknowledged
    uint32_t retained = 0;                // of those
    ConnectionRef connection{};
    bool present = false;  // connected; if it is clean, also subscribed
    AttachResult session{};
    std::deque<SharedDelivery> deliveries{};
};

struct SpreadMessage {
    mqtt::QoS qos = mqtt::QoS::AtLeastOnce;
    bool retain = false;
    std::optional<uint32_t> expiry_s{};  // with one it is not owed
    uint64_t publisher = 0;
};

class SpreadCluster : private RemoteOffice, private TableLeases {
  public:
    static constexpr uint32_t kShards = 5;
    static constexpr std::chrono::milliseconds kStep{50};

    explicit SpreadCluster(const SpreadOptions& options = {});
    ~SpreadCluster() override;

    // All are different shards. `owner` has the topic.
    ShardId owner, home, a, b, spare;

    // Clients. Each call goes on until nothing moves.
    SpreadMember& join(SpreadMember member);
    void subscribe(SpreadMember& member);
    void unsubscribe(SpreadMember& member);
    void connect(SpreadMember& member);
    void disconnect(SpreadMember& member);
    void end_session(SpreadMember& member);
    void acknowledge(SpreadMember& member, uint32_t messages);
    // Payloads are "1", "2", ...
    void publish(uint32_t count, const SpreadMessage& like = {});
    // QoS 2 of a durable session in `spare`, whose outbox hands it to the owner.
    void publish_by_outbox();
    void spread() { ask(home, SpreadGroup{group_}); }

    // Events.
    void hold(ShardId from, ShardId to) { held_.emplace(from, to); }
    void release(ShardId from, ShardId to);
    // Also releases the link. Its sender has to learn of a new leader.
    void lose(ShardId from, ShardId to);
    // As for a backup: the leader sends no routes, so their changes merge.
    void hold_routes(ShardId shard, bool held);
    void stall_disk(ShardId shard, bool stalled);
    // A leader of the next term goes on from what is stored.
    void restart(ShardId shard);
    // In each step `also` runs, and the members acknowledge at their pace.
    void run(std::chrono::milliseconds time, const std::function<void()>& also = {});

    [[nodiscard]] const ShardState& state(ShardId shard) const;
    [[nodiscard]] ShardState::GroupQueue queue(ShardId shard) const {
        return state(shard).group_queue(group_);
    }
    [[nodiscard]] uint64_t held_by(const SpreadMember& member) const;
    [[nodiscard]] uint64_t dropped(DropReason reason) const;
    [[nodiscard]] std::size_t unanswered() const { return unanswered_.size(); }
    [[nodiscard]] std::size_t owed() const { return owed_.size(); }
    // Reports of members and parts that the home has been sent.
    [[nodiscard]] uint64_t reports() const { return reports_; }
    // The group has ended, and owes nothing of what was published so far.
    void forgive() { owed_.clear(); }
    // Within that time, each acknowledged message has reached exactly one member.
    [[nodiscard]] Violation delivered(std::chrono::milliseconds within = std::chrono::seconds(20));

  private:
    struct Site;
    using Link = std::pair<ShardId, ShardId>;

    void post(NodeId /*to*/, std::string_view /*item*/) override {}
    void pump() override {}
    [[nodiscard]] bool valid() const override { return true; }

    void choose_names();
    void open(Site& site);
    void settle();
    [[nodiscard]] bool turn(Site& site);
    [[nodiscard]] bool read_mail();
    // Nothing: the answer has not come yet.
    std::optional<Answer> ask(ShardId shard, const CommandBody& body);
    void route(const SpreadMember& member, bool remove);
    void give_back(SpreadMember& member);
    void settle_delivery(const SharedDelivery& delivery, SharedAck::Kind kind);
    void send(ShardId to, std::unique_ptr<WorkerParcel> parcel);
    [[nodiscard]] Violation undelivered() const;

    std::string group_;
    std::string filter_;
    std::unique_ptr<Logger> logger_;
    testing::StillClock clock_;
    Leaders leaders_{kFirstShardGroup + kShards};
    Peers peers_;
    OtherNodes others_{NodeId(1), leaders_, *this, peers_, *this, clock_};
    Exchange exchange_{1, kShards};
    Directory directory_{1 + kShards, [] {}};
    std::vector<std::unique_ptr<Site>> sites_;  // by shard
    std::set<Link> held_;
    std::map<Link, std::deque<std::unique_ptr<WorkerParcel>>> links_;
    std::map<std::pair<GroupId, CommandNumber>, Answer> answers_;
    std::deque<SpreadMember> members_;
    std::map<Ticket, bool> unanswered_;  // whether it will be owed; the ticket is the payload
    std::set<std::string> owed_;
    uint64_t published_ = 0;
    uint64_t serial_ = 0;
    uint32_t slot_ = 0;
    uint64_t reports_ = 0;
    bool spins_ = false;
};

}  // namespace quorate::cluster::rules
