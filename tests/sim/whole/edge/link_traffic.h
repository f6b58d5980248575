// Counts what the nodes send to each other. A message is one write to a link; it carries items.
//
// *Thread*: one. *Owner*: the Links; a copy is a reading.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace quorate::sim::whole {

enum class Purpose : uint8_t {
    Publishes,  // the publish streams
    Shards,     // Raft of the shards, and the heartbeats of workers
    Tables,     // Raft of `meta` and `wildcards`
    Leases,
};
inline constexpr std::size_t kPurposes = static_cast<std::size_t>(Purpose::Leases) + 1;

class LinkTraffic {
  public:
    struct OfNode {
        std::array<uint64_t, kPurposes> sent{};  // messages, by the purpose of their first item
        uint64_t received = 0;                   // messages
        uint64_t items = 0;                      // sent
    };

    explicit LinkTraffic(uint32_t nodes) : nodes_(nodes), last_step_(std::size_t{nodes} * nodes) {}

    void count_batch(uint32_t from, uint32_t to, uint32_t items) {
        count_message(from, to, Purpose::Publishes);
        nodes_[from].items += items;
    }
    // Items of one step share a message, as those of a worker's turn do on a real link.
    void count_item(uint32_t from, uint32_t to, Purpose purpose, uint64_t step) {
        uint64_t& last = last_step_[from * nodes_.size() + to];
        if (last != step) count_message(from, to, purpose);
        last = step;
        ++nodes_[from].items;
    }

    [[nodiscard]] const std::vector<OfNode>& nodes() const { return nodes_; }

  private:
    void count_message(uint32_t from, uint32_t to, Purpose purpose) {
        ++nodes_[from].sent[static_cast<std::size_t>(purpose)];
        ++nodes_[to].received;
    }

    std::vector<OfNode> nodes_;
    std::vector<uint64_t> last_step_;  // by sender and receiver
};

}  // namespace quorate::sim::whole
