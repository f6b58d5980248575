// The leader of one shared group on a worker without threads: what it sends to loops of its node
// and proposes is kept, and nothing of it is applied by itself.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/worker/leader/shared_leader.h"
#include "tests/unit/catch.h"
#include "tests/unit/router/node.h"

namespace quorate::cluster::testing {

struct SharedRig {
    static constexpr const char* kGroup = "g/t";
    static constexpr const char* kFilter = "$share/g/t";

    // With `among`: one of several nodes.
    explicit SharedRig(const SharedLeaderOptions& leader_options = {},
                       const OtherNodes* among = nullptr, const ShardOptions& shard = pacing())
        : options(leader_options), node(shard, among) {}
    // As a node's defaults. Under another policy a backlog goes to the group's replicated queue.
    static ShardOptions pacing() {
        ShardOptions shard;
        shard.queue_full = QueuePolicy::Pace;
        return shard;
    }

    void connection(uint32_t slot, bool remove = false) {
        connection(Node::connection(slot), remove);
    }
    void connection(const ConnectionRef& member, bool remove = false) {
        node.member(kFilter, Destination::to_connection(member), ++serial, remove);
        leader.touch(kGroup);
        work();
    }
    // The shard of a durable member says that it is connected.
    void has_room(const Destination& member, uint32_t room = 10) {
        leader.touch(kGroup);
        leader.presence({ShardId(0), kGroup, member, true, room}, node.shard.state());
    }
    void publish(Ticket ticket, std::string_view payload, mqtt::QoS qos = mqtt::QoS::AtLeastOnce,
                 std::optional<uint32_t> expiry_s = {}) {
        const std::string bytes = flat("t", payload, qos, false, expiry_s);
        GroupPublish publish;
        publish.group = {ShardId(0), kGroup};
        publish.ticket = ticket;
        publish.message = SharedBytes(as_bytes(bytes));
        leader.publish(publish, node.shard.state());
    }
    void settle(uint64_t ticket, SharedAck::Kind kind = SharedAck::Kind::Settled) {
        leader.ack({ShardId(0), ticket, kind});
        work();
    }
    void work() { REQUIRE(leader.work(node.shard.state(), node.shard.now).ok()); }

    // Ends the turn; who got what, as "slot:payload".
    std::vector<std::string> sent() {
        node.turn();
        std::vector<std::string> out;
        tickets.clear();
        expiries.clear();
        taken.clear();
        for (const auto& parcel : node.to_loop) {
            for (const SharedDelivery& delivery : parcel->shared) {
                const auto message = mqtt::decode_message(delivery.message.text());
                REQUIRE(message.has_value());
                CHECK(delivery.shard == ShardId(0));
                out.push_back(std::to_string(delivery.connection.slot) + ":" +
                              std::string(message->payload));
                tickets.push_back(delivery.ticket);
                expiries.push_back(message->message_expiry_s);
            }
            for (const auto& each : parcel->taken.taken)
                taken.push_back(each);
        }
        return out;
    }

    SharedLeaderOptions options;
    Node node;
    std::vector<std::string> proposed;
    std::vector<OutboxNumber> done;
    std::vector<OutboxNumber> returned;
    std::vector<uint64_t> tokens;  // of each command, and of each further pick of a run
    std::vector<MessagePick> picks;
    std::vector<uint64_t> tickets;
    std::vector<std::optional<uint32_t>> expiries;
    std::vector<TakenBatch::Taken> taken;
    uint64_t serial = 0;
    SharedLeader leader{ShardId(0),
                        node.router,
                        options,
                        [this](const CommandBody& body, uint64_t token) {
                            proposed.push_back(command_name(body));
                            tokens.push_back(token);
                            const auto* run = std::get_if<GroupPick>(&body);
                            if (run == nullptr) return;
                            picks.push_back(run->first);
                            for (const MessagePick& pick : run->further) {
                                picks.push_back(pick);
                                tokens.push_back(++token);
                            }
                        },
                        [this](const OutboxTarget&, OutboxNumber number, HandedOver how) {
                            (how ? returned : done).push_back(number);
                        },
                        [this] { return node.shard.now; }};
};

}  // namespace quorate::cluster::testing
