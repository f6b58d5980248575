// MQTT-SN devices that connect, sleep and wake at three gateways, which crash, on one shard whose
// replicas crash and change their leader. None of this may happen:
//   - a topic ID that was answered as stored is missing, or names another topic
//   - the will of a device that sleeps or is only awake is published
//   - a will is published early, twice, not at all, or with a text that was replaced
//   - a wake-up fails although the device sleeps, or succeeds although its sleep has run out
//   - a message is lost or out of order, or QoS 0 arrives both live and from the queue
//   - a connection finds other notes than the last that were stored
//   - a device attaches, and nobody is told to free the DTLS association of its last sleep
//
// Thread: the simulation's. Everything follows from the seed.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/sleepers/replica_set.h"

namespace quorate::sim::sleepers {

class SleeperWorld {
  public:
    // How often what matters really happened.
    struct Counts {
        uint64_t elections = 0;
        uint64_t wakes = 0;
        uint64_t wakes_taken_over = 0;
        uint64_t crashes_while_woken = 0;
        uint64_t sleeps_run_out = 0;
        uint64_t topics_refused = 0;
        uint64_t queued_qos0 = 0;
        uint64_t associations_freed = 0;
    };

    // `answers_early`: a mutant of the gateway, which acknowledges a topic ID before its commit.
    SleeperWorld(uint64_t seed, Counts& counts, bool answers_early = false);

    // What went wrong; empty: nothing.
    [[nodiscard]] std::string run();

  private:
    enum class Phase : uint8_t { Offline, Active, Asleep, Woken, Silent };
    struct Device {
        std::string id;
        Phase phase = Phase::Offline;
        bool waiting = false;  // for an answer
        bool connecting = false;
        bool leaving = false;
        bool subscribed = false;
        std::size_t gateway = 0;
        SessionId session;
        Epoch epoch;
        std::map<uint16_t, std::string> topics;
        std::set<std::string> wills;      // one of them is stored
        std::set<std::string> notes{""};  // the same
        ConnectionRef connection;
        std::optional<ConnectionRef> association;  // that a gateway keeps for it
        bool returned = false;                     // it has sent an Attach since
        uint64_t wills_published = 0;
        uint64_t wills_min = 0;
        uint64_t wills_max = 0;
        ClusterTime will_not_before;
        std::set<uint64_t> owed;
        std::set<uint64_t> live;
        std::set<uint64_t> dequeued;
        std::array<uint64_t, 2> newest{};  // from the queue, by QoS
    };
    using Done = std::function<void(const cluster::Answer&)>;
    struct Gateway {
        Incarnation incarnation;
        uint64_t last_number = 0;
        std::map<uint64_t, std::string> unanswered;  // by token
    };
    static constexpr std::size_t kGateways = 3;  // and one more lane, that of the publisher

    // The cluster.
    void step(bool faults);
    void send(std::size_t gateway, const cluster::CommandBody& body, Done done = {});
    void propose(const cluster::CommandBody& body, Done committed = {});
    void ask(Device& device, const cluster::CommandBody& body, Done done = {});
    void commit();
    void deliver_answer();
    void do_leaders_work();
    void resend();
    void crash_gateway();
    void publish();
    void watch_wills();
    void free_association(const cluster::LetGo& request);

    // A device.
    void act(Device& device, bool closing);
    void act_connected(Device& device);
    void attach(Device& device, bool wake);
    void attached(Device& device, bool wake, const cluster::AttachResult& result);
    void fall_asleep(Device& device, bool for_good);
    void register_topic(Device& device);
    void update_will(Device& device);
    void receive(Device& device);
    [[nodiscard]] bool settled(const Device& device) const;
    void complain(const Device& device, const std::string& what);

    Random random_;
    Counts& counts_;
    bool answers_early_;
    ReplicaSet shard_{random_};
    ClusterTime now_{1000};
    std::array<Gateway, kGateways + 1> gateways_;
    std::array<Device, 4> devices_;
    std::map<uint64_t, Done> pending_;      // by token
    std::deque<cluster::Answer> answers_;   // on their way from the leader
    std::vector<cluster::LetGo> releases_;  // the same
    std::set<Incarnation> ended_;
    std::set<std::pair<SessionId, Epoch>> let_go_;
    OutboxNumber wills_seen_;
    uint64_t serial_ = 0;
    uint32_t connections_ = 0;
    std::string complaint_;
};

}  // namespace quorate::sim::sleepers
