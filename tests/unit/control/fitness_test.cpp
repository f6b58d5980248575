#include "cluster/control/fitness.h"

#include "cluster/lease/lease.h"
#include "tests/unit/catch.h"

namespace quorate::cluster {
namespace {

using std::chrono::milliseconds;

TEST_CASE("A node is in doubt before it is unfit, and unfit while its leases are good", "[R-10]") {
    const FitnessTimes times;
    const auto after = [](milliseconds age) {
        NodeCondition condition;
        condition.lease_age = age;
        return fitness(condition);
    };
    CHECK(after(LeaseTimes().renew + milliseconds(100)) == Fitness::Fit);
    CHECK(after(times.lease_doubt) == Fitness::Doubtful);
    CHECK(after(times.lease_unfit) == Fitness::Unfit);
    CHECK(times.lease_unfit + milliseconds(500) < LeaseTimes().held());
    // Two nodes may have asked last as far apart as that; priorities travel with heartbeats.
    CHECK(times.lease_unfit - times.lease_doubt > LeaseTimes().renew + milliseconds(300));
}

TEST_CASE("The worst that holds of a node decides") {
    NodeCondition condition;
    CHECK(fitness(condition) == Fitness::Fit);
    condition.unheard = FitnessTimes().unheard_doubt;
    CHECK(fitness(condition) == Fitness::Doubtful);
    condition.disk = DiskSpeed::Slow;
    CHECK(fitness(condition) == Fitness::Unfit);
    condition.leaving = true;
    CHECK(fitness(condition) == Fitness::Leaving);
    // What leaders hear of it.
    CHECK(priority_of(Fitness::Fit) == raft::kNormalPriority);
    CHECK(priority_of(Fitness::Doubtful) < priority_of(Fitness::Fit));
    CHECK(priority_of(Fitness::Unfit) < priority_of(Fitness::Doubtful));
    CHECK(priority_of(Fitness::Leaving) == 0);
    CHECK(std::string(to_string(Fitness::Unfit)) == "unhealthy");
}

TEST_CASE("A silent peer is suspected only while another one is heard") {
    NodeCondition condition;
    condition.add_peer(NodeId(2), FitnessTimes().unheard_unfit);
    condition.add_peer(NodeId(3), FitnessTimes().unheard_doubt);
    CHECK(fitness(condition) == Fitness::Unfit);
    CHECK_FALSE(condition.suspects(NodeId(2)));
    condition.add_peer(NodeId(4), milliseconds(500));
    CHECK(condition.suspects(NodeId(2)));
    CHECK(condition.suspects(NodeId(3)));
    CHECK_FALSE(condition.suspects(NodeId(4)));
}

}  // namespace
}  // namespace quorate::cluster
