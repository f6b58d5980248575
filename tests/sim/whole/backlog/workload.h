// The clients that a seed draws for a backlog run, and what they publish.
//
// Writers send bursts to the topics of two feeds, which shared groups and plain subscribers read.
// Bystanders have nothing to do with these: they leave wills and publish for a reader of their own.
//
// *Thread*: one. *Owner*: the backlog story.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/whole/checkers/account.h"
#include "tests/sim/whole/clients/guest.h"
#include "tests/sim/whole/clients/reader.h"
#include "tests/sim/whole/clients/writer.h"

namespace quorate::sim::whole {

// Of any node, version, kind of session and window.
[[nodiscard]] EndpointOptions draw_reader(Random& random, const Plan& plan, std::string id);

class Workload {
  public:
    // All clients begin to connect.
    Workload(Stage& stage, Lines& lines);

    void write_burst();
    void write_one_to_each_group();
    // Some of the readers that are to go away or to leave do so.
    void move_readers();
    void connect_devices();
    // Those that are connected vanish, so their wills are owed.
    void lose_devices();
    // Its index in the journal.
    std::size_t publish_as_bystander();
    void hurry_slow_readers();
    // All acknowledge at once, and those that are away return.
    void release_readers();

    [[nodiscard]] bool readers_settled() const;
    [[nodiscard]] std::size_t unfinished_publishes() const;
    // Changes whenever a client gets on.
    [[nodiscard]] uint64_t progress() const;
    [[nodiscard]] uint32_t node_of_any_reader();
    [[nodiscard]] uint32_t node_of_writer() const { return writers_.front().node(); }
    [[nodiscard]] ShardId shard_of_first_group() const;
    // That writer's messages pile up at their topic's owner, behind retained writes to slow disks.
    [[nodiscard]] bool piles_up_at_owner() const { return piles_up_; }
    [[nodiscard]] const Journal& journal() const { return journal_; }
    // The first is that of the bystanders.
    [[nodiscard]] std::deque<Account>& accounts() { return accounts_; }

  private:
    enum class Move : uint8_t { Stays, GoesAway, Leaves, Unsubscribes };
    struct Role {
        Move move = Move::Stays;
        mqtt::QoS qos = mqtt::QoS::AtLeastOnce;
        std::vector<std::string> filters;
    };
    struct Style {
        std::optional<mqtt::QoS> qos;  // none: any
        bool retains = false;
        bool expires = false;
        std::size_t large_bytes = 0;  // of one message in each burst
    };

    void add_bystanders();
    void add_group(uint32_t feed);
    void add_plain(uint32_t feed);
    void add_writer();
    [[nodiscard]] EndpointOptions next_reader();
    void add_reader(const EndpointOptions& options, mqtt::QoS qos);
    void join(std::size_t reader, Account& account);
    [[nodiscard]] std::string any_topic();

    Stage& stage_;
    Lines& lines_;
    Random random_;
    const bool one_node_;  // all readers begin on the first
    const bool piles_up_;
    const uint32_t feeds_;
    Journal journal_;
    std::deque<Reader> readers_;
    std::vector<Role> roles_;  // by reader
    std::deque<Account> accounts_;
    std::deque<Writer> writers_;  // the last is the bystander
    std::vector<Style> styles_;   // of the others
    std::deque<Guest> devices_;
    std::size_t first_will_ = 0;  // of those devices, in the journal
};

}  // namespace quorate::sim::whole
