// A translator on a real channel, with a model of the session's shard behind it and of the
// gateway's routing before it. The shard answers when commit() is called.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "broker/edge/mqttsn/translator.h"
#include "broker/mqtt/channel.h"

namespace quorate::broker::mqttsn::test {

struct Stored {
    std::string topic{};
    std::string payload{};
    mqtt::QoS qos = mqtt::QoS::AtLeastOnce;
    bool retain = false;
    bool written = false;
    bool received = false;  // its PUBREC is committed
};

struct Shard {
    std::map<uint16_t, std::string> topics;
    std::optional<GatewayWill> will;
    std::optional<uint32_t> sleep_s;
    std::string notes;
    std::deque<Stored> queue;
    uint64_t first_number = 1;  // of the queue
    std::set<uint16_t> unreleased;
    std::set<std::string> filters;
    std::vector<Stored> published;
    int attaches = 0;
    int losses = 0;  // connections that ended so that a will is due

    // What the next requests are answered with.
    mqtt::ReasonCode verdict = mqtt::ReasonCode::Success;
    StoreResult store_result = StoreResult::Stored;
};

class Rig {
  public:
    Rig();
    ~Rig();

    void receive(const Message& message);
    // Gives the shard's oldest answer, or delivers. False: it has nothing to do.
    bool commit_one();
    void commit();
    // A live message of QoS 0.
    void offer(const std::string& topic, const std::string& payload);
    void pass(LoopTime time);
    // The node dies with all that it has not committed.
    void crash();
    [[nodiscard]] bool connected() const { return connection_ != nullptr; }

    ChannelContext channels;
    Settings settings{channels.limits};
    Shard shard;
    LoopTime now{1'000'000};
    uint32_t random = 0x0100'0100;
    bool address_proved = false;
    std::size_t path_bytes_max = kMessageBytesMax;
    std::deque<std::string> sent;  // datagrams
    std::vector<Discard> discarded;
    std::vector<Exceeded> exceeded;
    std::vector<std::string> refused;  // events of the log
    std::string failure;               // of the last connection that had one
    std::string channel_error;  // the channel ended a connection for what the translator sent

  private:
    class Peer;

    void run();
    void close(Translator::Ending ending);

    std::unique_ptr<Peer> connection_;
    CompletedRequests parked_;
    std::string deferred_;
};

}  // namespace quorate::broker::mqttsn::test
