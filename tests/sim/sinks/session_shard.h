// The connector's durable session in a real ShardState. Each command is committed when applied.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/connector/api/session.h"
#include "cluster/shard/shard_state.h"
#include "storage/memory_stores.h"

namespace quorate::sim::sinks {

struct Attachment {
    broker::connector::SessionInfo info;
    SessionId session;
    Epoch epoch;
};

class SessionShard {
  public:
    SessionShard(const cluster::QueueLimits& limits, uint16_t window);

    // Takes the session from its holder, who is not told.
    [[nodiscard]] Attachment attach();
    void detach();
    [[nodiscard]] bool is_current(const Attachment& attachment) const;
    // Ends the session; the next attach() creates one whose numbers start again.
    void remove();
    void back_up();
    // Returns to the last backup, under a new cluster ID.
    void restore();

    // Whether a message was dropped or refused for it.
    [[nodiscard]] bool enqueue(std::string_view topic, uint64_t serial);
    // What the window allows above `after`.
    [[nodiscard]] std::vector<broker::connector::Message> pull(const Attachment& attachment,
                                                               uint64_t after) const;
    // False: the attachment is superseded.
    [[nodiscard]] bool acknowledge(const Attachment& attachment,
                                   std::vector<cluster::AckItem> items);
    [[nodiscard]] uint64_t queued() const;

  private:
    void start_from_log();
    const cluster::Answer& run(const cluster::CommandBody& body);
    void apply(const std::string& command);
    [[nodiscard]] std::string cluster_id() const { return "c" + std::to_string(restores_); }

    const cluster::QueueLimits limits_;
    const uint16_t window_;
    std::unique_ptr<storage::MemoryStateStore> store_;
    std::unique_ptr<cluster::ShardState> state_;
    cluster::Actions actions_;
    std::vector<std::string> log_;
    std::size_t backup_ = 0;  // a length of the log
    uint64_t restores_ = 0;
};

}  // namespace quorate::sim::sinks
