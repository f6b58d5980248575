// The three partitions of a connector and an ordinary subscriber on one shard, with a publisher of
// QoS 0 and 1. They come and go, and remember through every crash what they were told. None of
// this may happen:
//   - a partition receives a topic of another one, or messages of a topic and QoS out of order
//   - a message is lost that was committed after its partition's SUBACK, attached or not
//   - a promoted QoS 0 message reaches the ordinary subscriber, which has had it live
//   - a QoS 2 packet ID is still held after all were released, or is free before
//   - an empty Ack, the fence of a holder, is answered Applied for an epoch that has ended
//
// Thread: the simulation's. Owner: a test; outlives the lives of the broker.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "cluster/shard/shard_state.h"
#include "tests/sim/disk_simulation.h"

namespace quorate::sim {

class PartitionWorld {
  public:
    // How often what matters really happened.
    struct Counts {
        uint64_t promoted = 0;  // QoS 0 messages that a partition has received
        uint64_t promoted_offline = 0;
        uint64_t ids_freed = 0;
        uint64_t stale_fences = 0;
    };

    // The real ShardState, as a fresh process has it.
    [[nodiscard]] std::unique_ptr<Subject> make_subject();

    void begin_life();
    [[nodiscard]] std::optional<std::string> next(const cluster::ShardState& state, Random& random);
    void applied(const cluster::Actions& actions);
    void close() { closing_ = true; }
    void judge();

    [[nodiscard]] const std::string& complaint() const { return complaint_; }
    [[nodiscard]] const Counts& counts() const { return counts_; }

  private:
    static constexpr uint16_t kPartitions = 3;
    struct Holder {
        std::string client_id;
        std::optional<uint16_t> partition;  // none: the ordinary subscriber
        SessionId session;
        Epoch epoch;
        bool attached = false;
        bool subscribed = false;
        bool waiting = false;                    // for an answer
        std::map<uint16_t, bool> held;           // QoS 2 packet IDs, where that is certain
        std::set<std::string> owed;              // payloads
        std::set<std::string> received;          // the same
        std::map<std::string, uint64_t> newest;  // by topic and QoS
    };
    using Done = std::function<void(const cluster::Answer&)>;

    [[nodiscard]] Incarnation incarnation() const;
    [[nodiscard]] std::string propose(cluster::LaneClass lane, const cluster::CommandBody& body,
                                      Done done);
    [[nodiscard]] std::string ask(Holder& holder, const cluster::CommandBody& body, Done done);
    [[nodiscard]] std::string publish(const cluster::ShardState& state, Random& random);
    [[nodiscard]] std::optional<std::string> act(Holder& holder, const cluster::ShardState& state,
                                                 Random& random);
    [[nodiscard]] std::string attach(Holder& holder);
    [[nodiscard]] std::optional<std::string> receive(Holder& holder,
                                                     const cluster::ShardState& state);
    void take(Holder& holder, const mqtt::MessageView& message);
    [[nodiscard]] std::string put(Holder& holder, uint16_t packet_id);
    [[nodiscard]] std::string release_all(Holder& holder);
    [[nodiscard]] std::string fence(Holder& holder, Epoch epoch);
    void complain(const std::string& what);

    std::array<Holder, kPartitions + 1> holders_;
    uint32_t life_ = 0;
    bool earlier_lives_ended_ = false;
    uint64_t last_number_ = 0;  // of this life's lane
    uint64_t last_token_ = 0;
    uint64_t published_ = 0;
    std::map<uint64_t, Done> pending_;  // by token
    bool closing_ = false;
    std::string complaint_;
    Counts counts_;
};

}  // namespace quorate::sim
