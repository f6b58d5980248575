// Term witnesses on their way between two nodes.
#include "cluster/meta/replica_id.h"
#include "tests/unit/catch.h"
#include "tests/unit/router/two_nodes.h"

namespace quorate::cluster::testing {
namespace {

// Node 2 owns the shard's topics, and node 1 follows it.
struct WitnessPair {
    TestNode follower{1};
    TestNode owner{2};
    const ReplicaId replica = replica_id(NodeId(1), 7);

    WitnessPair() {
        (void)follower.leaders.learn(kGroup, Term(4), NodeId(2));
        follow(Term(4));
    }
    void follow(Term term) { follower.leaders.own_terms().set(kGroup, replica, term); }
    void stage_publish() {
        std::string flat;
        mqtt::MessageView message;
        message.topic = "t";
        mqtt::encode_message(flat, message);
        const StreamItem item{1, 1, 0, 0, SharedBytes(as_bytes(flat))};
        follower.worker->leader(kGroup).streams.push_back({kShard, LoopId(0), {}, {item}});
    }
    std::vector<WitnessReport> send() {
        follower.worker->flush();
        deliver(follower, owner);
        std::vector<WitnessReport> found;
        for (auto& parcels : owner.to_worker) {
            for (const auto& parcel : std::exchange(parcels, {}))
                found.insert(found.end(), parcel->witnesses.begin(), parcel->witnesses.end());
        }
        return found;
    }
};

TEST_CASE("Publishes take along the witness of the moment at which they leave", "[R-1]") {
    WitnessPair pair;
    pair.stage_publish();
    pair.stage_publish();
    pair.follow(Term(5));
    const auto found = pair.send();
    REQUIRE(found.size() == 1);
    CHECK(found[0].shard == kShard);
    CHECK(found[0].replica == pair.replica);
    CHECK(found[0].term == Term(5));
    CHECK(found[0].token == 0);

    for (const Term none : {Term(), Term(uint64_t{1} << 32U | 4U)}) {
        pair.stage_publish();
        pair.follow(none);
        CHECK(pair.send().empty());
    }
}

TEST_CASE("A query for a witness is answered once, in a parcel that is sent anyway", "[R-1]") {
    WitnessPair pair;
    const PortRef asker{pair.owner.incarnation, pair.owner.exchange_.port_of(WorkerId(1))};
    pair.follower.worker->owe_witness(asker, {kShard, kShard, 8});
    pair.follower.worker->owe_witness(asker, {kShard, kShard, 9});
    pair.follower.worker->flush();
    CHECK(pair.follower.sent.empty());

    pair.follower.worker->taken(asker).push_back({1, 1});
    const auto found = pair.send();
    REQUIRE(found.size() == 1);
    CHECK(found[0].token == 9);

    pair.follower.worker->taken(asker).push_back({2, 1});
    CHECK(pair.send().empty());
}

}  // namespace
}  // namespace quorate::cluster::testing
