// The session of a bridge on the real ShardState. Its commands take effect only in commit(), so a
// crash can lose them, and the shard's epoch refuses those of an earlier holder.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "broker/connector/api/session.h"
#include "cluster/shard/shard_state.h"
#include "storage/memory_stores.h"

namespace quorate::sim::bridges {

namespace connector = broker::connector;

class LocalShard {
  public:
    LocalShard();

    // A client's publish.
    void enqueue(const std::string& topic, const std::string& payload, mqtt::QoS qos);
    void retain(const std::string& topic, const std::string& payload, mqtt::QoS qos);
    // Stores it if it is retained, and gives it to the session if that subscribes to it.
    void route(const mqtt::Message& message);
    void deliver(const mqtt::Message& message);
    // Ends the present holder's node, and attaches the next holder.
    [[nodiscard]] cluster::AttachResult attach();
    // As `connector remove` does: the next holder gets a new queue.
    void remove_session();
    cluster::Answer apply(const cluster::CommandBody& body);
    void drain_outbox();
    [[nodiscard]] const cluster::ShardState& state() const { return state_; }
    [[nodiscard]] uint64_t queued() const;

    std::vector<mqtt::Message> published;  // by the bridge, dead letters included
    std::function<mqtt::ReasonCode(const mqtt::Message&)> verdict;
    std::map<std::string, mqtt::Message> retained;
    std::deque<mqtt::Message> live;  // QoS 0 on its way to the present holder
    bool no_local = true;
    bool marked = false;

  private:
    void end_node();

    storage::MemoryStateStore store_;
    cluster::ShardState state_;
    CommandNumber number_;
    uint32_t starts_ = 0;
};

class Attachment final : public connector::Session {
  public:
    explicit Attachment(LocalShard& shard);

    const connector::SessionInfo& info() const override { return info_; }
    void acknowledge(uint16_t packet_id, connector::Ack kind) override;
    void fence(uint64_t token) override;
    void publish(connector::Outgoing outgoing) override;
    void release(uint16_t packet_id) override;
    std::size_t publish_backlog() const override { return 0; }
    void resubscribe(const connector::Resubscription& request) override;
    void mark(bool marked) override;

    // Commits the oldest command. Acknowledgements pass publishes, as Session allows.
    void commit_ack();
    void commit_input();
    // Adds what the window admits to `events`.
    void feed();

    std::deque<connector::SessionEvent> events;

  private:
    [[nodiscard]] bool current() const;
    void feed_queue();
    [[nodiscard]] bool applied(const cluster::CommandBody& body);
    [[nodiscard]] mqtt::ReasonCode take(const connector::Outgoing& outgoing);

    LocalShard& shard_;
    cluster::AttachResult attached_;
    connector::SessionInfo info_;
    MessageNumber next_;
    std::map<uint16_t, MessageNumber> numbers_;
    std::deque<std::function<void()>> acks_;
    std::deque<std::function<void()>> inputs_;
};

}  // namespace quorate::sim::bridges
