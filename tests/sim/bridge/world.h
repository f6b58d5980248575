// Holders of one bridge, each the real Protocol, between a LocalShard and a RemoteBroker.
#pragma once

#include <array>
#include <deque>
#include <functional>

#include "broker/connector/bridge/core/protocol.h"
#include "proto/base/environment.h"
#include "tests/sim/bridge/local_shard.h"
#include "tests/sim/bridge/remote_broker.h"

namespace quorate::sim::bridges {

class Tally final : public connector::Reporter {
  public:
    void count(connector::Counter counter, uint64_t amount) override {
        counts_.at(static_cast<std::size_t>(counter)) += amount;
    }
    void connected() override { retrying = false; }
    void failed(std::string_view /*cause*/) override {
        retrying = true;
        count(connector::Counter::Retries, 1);
    }
    void warn(std::string_view /*cause*/) override {}
    [[nodiscard]] uint64_t of(connector::Counter counter) const {
        return counts_.at(static_cast<std::size_t>(counter));
    }

    bool retrying = false;

  private:
    std::array<uint64_t, connector::kCounters> counts_{};
};

struct Holder {
    Holder(LocalShard& shard, const connector::bridge::Options& options, Tally& tally)
        : session(shard), protocol(options, session, tally) {}

    Attachment session;
    connector::bridge::Protocol protocol;
    Wire* wire = nullptr;
    bool runs = true;  // false: paused, or dead
    bool dials = true;
    bool reads = true;
    bool commits_acks = true;
    bool commits_inputs = true;
};

class World {
  public:
    explicit World(mqtt::ProtocolVersion version = mqtt::ProtocolVersion::V5);

    // Attaches a new holder. The one before goes on as its flags say.
    Holder& take_over();
    // Kills the present holder, with its commands that are not committed, and starts the next.
    Holder& crash();
    [[nodiscard]] Holder& holder() { return holders_.back(); }
    [[nodiscard]] std::deque<Holder>& holders() { return holders_; }

    // Everybody takes one small step; with `random`, each only by chance.
    void step(Random* random = nullptr);
    // False: it did not come true within the steps.
    bool run_until(const std::function<bool()>& done, int steps = 3000);
    void run(int steps = 150);
    // Until neither side owes anything.
    bool settle();

    connector::bridge::Options options;
    LocalShard shard;
    RemoteBroker remote;
    Tally tally;
    bool remote_reads = true;
    bool reachable = true;
    int steps_per_packet = 1;         // of the remote
    bool answers_in_batches = false;  // nothing reaches the bridge while the remote has input

  private:
    void drive(Holder& holder, std::size_t read_bytes);

    std::deque<Holder> holders_;
    std::deque<Wire> wires_;
    connector::bridge::Time now_{1000};
};

}  // namespace quorate::sim::bridges
