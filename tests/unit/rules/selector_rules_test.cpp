// Schedules of the selectors of routes: R-4.
#include <algorithm>
#include <map>
#include <utility>

#include "cluster/routes/directory_table.h"
#include "proto/base/hash.h"
#include "tests/unit/catch.h"
#include "tests/unit/rules/network.h"

namespace quorate::cluster::rules {
namespace {

// A shard of sessions, the group that holds its routes, and an owner who follows them.
class Selecting {
  public:
    explicit Selecting(ShardRules rules = kShardRules) { set_rules(rules); }

    void set_rules(ShardRules rules) {
        owes_ = sessions_.by_leader(SetLimits{{.rules = rules}}).routes_wanted || owes_;
    }
    // With one partition it is an ordinary client.
    void connect(const std::string& client, uint16_t partition, uint16_t partitions) {
        Holder& holder = holders_[client];
        if (holder.session.session != SessionId())
            ask(Detached{holder.session.session, holder.session.epoch, DetachHow::Lost, {}, {}});
        Attach body = attach({client, connection(1), 10, {}});
        body.queue_limits = {1000, 1U << 20U, QueuePolicy::Reject, partition, partitions};
        holder = {result_of<AttachResult>(ask(body)), partition, partitions, std::nullopt};
    }
    void subscribe_all(const std::string& client) {
        Holder& holder = holders_.at(client);
        const auto result = result_of<SubscribeResult>(ask(subscribe(holder.session, "#")));
        holder.suback_at = result.filters.at(0).wait_for;
    }
    void assume_subscribed(const std::string& client) { holders_.at(client).suback_at = made_; }
    void join(const std::string& client, uint16_t partition, uint16_t partitions) {
        connect(client, partition, partitions);
        subscribe_all(client);
    }
    void leave(const std::string& client) {
        const AttachResult session = holders_.at(client).session;
        ask(Unsubscribe{session.session, session.epoch, {"#"}});
        holders_.erase(client);
    }

    // The leader sends the route that is wanted, if it has been told that there is one.
    [[nodiscard]] Wire send_route() {
        if (!std::exchange(owes_, false)) return {};
        const auto wanted = sessions_.state().wanted_routes(RouteSerial(), 1);
        if (wanted.empty()) return {};
        return routes_.send(wanted[0].route, SourceFence{sessions_.id(), sessions_.term()});
    }
    void make(const Wire& wire) {
        for (const std::string& command : wire) {
            if (routes_.deliver(topics_, {command}).at(0).code != AnswerCode::Applied) continue;
            const RouteSerial serial = std::get<Route>(decode_command(command)->body).serial;
            for (const RouteMade& each : sessions_.by_leader(Made{{{"#", {}, serial}}}).made)
                made_ = each.serial;
        }
    }
    void make() { make(send_route()); }
    // Both groups go on from snapshots, under new leaders.
    void move() {
        sessions_.move();
        topics_.move();
        routes_ = LaneEnd(NodeId(++leader_), topics_.id());
        owes_ = true;
    }

    // Publishes to many topics. Whoever has its SUBACK must get those of its partition.
    [[nodiscard]] Violation publish() {
        const std::string payload_end = "@" + std::to_string(++round_);
        for (const std::string& topic : all_topics()) {
            if (routed(topic))
                ask(Enqueue{message(topic, topic + payload_end), std::nullopt, std::nullopt});
        }
        for (const auto& [client, holder] : holders_) {
            if (!holder.suback_at || *holder.suback_at > made_) continue;
            const std::vector<std::string> queue = sessions_.queue(client);
            for (const std::string& topic : all_topics()) {
                const bool own = hash64(topic) % holder.partitions == holder.partition;
                if (own && std::ranges::count(queue, topic + payload_end) != 1)
                    return client + " has its SUBACK and lacks " + topic;
            }
        }
        return "";
    }
    // Also: everybody has its SUBACK, and the shard gets no message that nobody takes.
    [[nodiscard]] Violation settled() {
        for (const auto& [client, holder] : holders_) {
            if (holder.suback_at > made_) return client + " gets no SUBACK";
        }
        if (Violation lost = publish(); !lost.empty()) return lost;
        for (const std::string& topic : all_topics()) {
            if (routed(topic) && sessions_.state().subscribers(topic).empty())
                return "the shard commits " + topic + " for nobody";
        }
        return "";
    }

  private:
    struct Holder {
        AttachResult session;
        uint16_t partition = 0;
        uint16_t partitions = 1;
        std::optional<RouteSerial> suback_at;  // when the route is made up to this
    };

    static std::vector<std::string> all_topics() {
        std::vector<std::string> out;
        out.reserve(100);
        for (int i = 0; i < 100; ++i)
            out.push_back("t/" + std::to_string(i));
        return out;
    }
    Answer ask(const CommandBody& body) {
        Answer answer = clients_.ask(sessions_, body);
        owes_ = owes_ || clients_.actions().routes_wanted;
        return answer;
    }
    [[nodiscard]] bool routed(const std::string& topic) {
        DirectoryOp op;
        op.kind = DirectoryOp::Kind::SetRoutes;
        op.filter = "#";
        for (const RouteEntry& route : topics_.state().routes().routes_of("#"))
            op.shards.push_back({route.destination.shard, route.best_qos, route.selector});
        DirectoryTable table;
        table.apply(op);
        Destinations found;
        return table.match(topic, found) && !found.shards.empty();
    }

    ReplicatedShard sessions_{ShardId(0), 8, with_initial_limits({})};
    ReplicatedShard topics_{ShardId(7), 8};
    uint32_t leader_ = 2;
    LaneEnd clients_{NodeId(1), sessions_.id()};
    LaneEnd routes_{NodeId(leader_), topics_.id()};
    std::map<std::string, Holder> holders_;
    bool owes_ = false;
    RouteSerial made_;
    uint32_t round_ = 0;
};

// The route of the first is made, and has the QoS that the second needs.
Violation second_subscriber_takes(uint16_t partition, uint16_t partitions) {
    Selecting scene;
    scene.join("first", 1, 4);
    scene.make();
    scene.join("second", partition, partitions);
    const Wire wider = scene.send_route();
    if (Violation early = scene.publish(); !early.empty()) return early;
    scene.make(wider);
    if (Violation both = scene.settled(); !both.empty()) return both;
    scene.leave("first");
    scene.make();
    return scene.settled();
}

TEST_CASE("The SUBACK of another partition in the same shard waits for the wider route",
          "[R-4][G3]") {
    schedule([] { return second_subscriber_takes(2, 4); },
             {RuleMutant::SelectorOfFirst, RuleMutant::WiderSelectorEarly});
}

TEST_CASE("An ordinary subscriber beside a partition gets all topics", "[R-4][G3]") {
    schedule([] { return second_subscriber_takes(0, 1); },
             {RuleMutant::SelectorOfFirst, RuleMutant::WiderSelectorEarly});
}

Violation moduli_without_a_small_multiple() {
    Selecting scene;
    scene.join("first", 1, 9);
    scene.join("second", 10, 11);
    scene.make();
    return scene.publish();
}

TEST_CASE("Connectors with different numbers of partitions share a route", "[R-4][G3]") {
    schedule([] { return second_subscriber_takes(4, 6); }, {RuleMutant::ModulusIgnored});
    schedule(moduli_without_a_small_multiple, {RuleMutant::ModulusIgnored});
}

Violation subscriber_comes_to_a_moved_shard() {
    Selecting scene;
    scene.join("partition", 1, 4);
    scene.make();
    scene.move();
    scene.join("client", 0, 1);
    scene.make();
    return scene.settled();
}

Violation leader_dies_before_the_wider_route() {
    Selecting scene;
    scene.join("first", 1, 4);
    scene.make();
    scene.join("second", 2, 4);
    (void)scene.send_route();  // lost
    scene.move();
    scene.subscribe_all("second");
    if (Violation early = scene.publish(); !early.empty()) return early;
    scene.make();
    return scene.settled();
}

TEST_CASE("A new leader knows the selectors that are made, and makes those that are owed",
          "[R-4][G3]") {
    schedule(subscriber_comes_to_a_moved_shard, {RuleMutant::SelectorNotLoaded});
    schedule(leader_dies_before_the_wider_route, {RuleMutant::RouteTakenForMade});
}

Violation narrower_route_is_under_way() {
    Selecting scene;
    scene.join("first", 1, 4);
    scene.join("second", 2, 4);
    scene.make();
    scene.leave("second");
    const Wire narrower = scene.send_route();
    // What is made would do for it, but is about to be replaced.
    scene.subscribe_all("first");
    scene.join("third", 2, 4);
    const Wire wider = scene.send_route();
    scene.make(narrower);
    if (Violation early = scene.publish(); !early.empty()) return early;
    scene.make(wider);
    return scene.settled();
}

TEST_CASE("A narrower route that is under way takes nothing from a new subscriber", "[R-4][G3]") {
    schedule(narrower_route_is_under_way, {RuleMutant::WiderSelectorEarly});
}

Violation session_gets_another_partition() {
    Selecting scene;
    scene.join("client", 1, 4);
    scene.make();
    scene.connect("client", 0, 1);
    scene.make();
    // It has kept its subscription, and sends no SUBSCRIBE.
    scene.assume_subscribed("client");
    return scene.settled();
}

TEST_CASE("The routes of a session follow when it attaches as another partition", "[R-4]") {
    schedule(session_gets_another_partition, {RuleMutant::SelectorKeptAtAttach});
}

Violation upgrade_with_stored_routes() {
    Selecting scene(ShardRules::StoredGroups);
    scene.join("partition", 1, 4);
    const Wire before = scene.send_route();
    if (!std::get<Route>(decode_command(before.at(0))->body).selector.takes_all())
        return "an old entry makes another route than it did";
    scene.make(before);
    scene.move();
    scene.make();
    scene.set_rules(kShardRules);
    const Wire narrower = scene.send_route();
    if (Violation lost = scene.publish(); !lost.empty()) return lost;
    scene.make(narrower);
    return scene.settled();
}

TEST_CASE("Stored routes get selectors with their rules, and not before", "[R-4]") {
    schedule(upgrade_with_stored_routes,
             {RuleMutant::SelectorBeforeLevel, RuleMutant::SelectorsNotAdded});
}

}  // namespace
}  // namespace quorate::cluster::rules
