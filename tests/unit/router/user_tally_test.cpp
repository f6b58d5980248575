#include "cluster/worker/leader/user_tally.h"

#include "proto/base/hash.h"
#include "proto/mqtt/publisher.h"
#include "tests/unit/catch.h"

namespace quorate::cluster {
namespace {

using Of = UserCounts::Of;

TEST_CASE("What a user has in all shards is added up, and nobody in particular is not counted") {
    UserTally tally(2);
    tally.shards_changed(1);
    tally.shards_changed(1);
    const uint64_t alice = hash64("alice");
    tally.changed(Of::Sessions, alice, 1);
    tally.changed(Of::Sessions, alice, 1);
    tally.changed(Of::Sessions, hash64("bob"), 1);
    tally.changed(Of::Retained, alice, 1);
    tally.changed(Of::Sessions, 0, 1);
    CHECK(tally.sessions("alice") == 2);
    CHECK(tally.sessions("bob") == 1);
    CHECK(tally.sessions("") == 0);
    tally.changed(Of::Sessions, alice, -1);
    tally.changed(Of::Sessions, alice, -1);
    CHECK(tally.sessions("alice") == 0);
}

TEST_CASE("A node that has replicas of every other shard takes the whole to be twice as much") {
    UserTally tally(4);
    tally.shards_changed(1);
    tally.shards_changed(1);
    tally.changed(Of::Retained, 7, 1);
    tally.changed(Of::Retained, 7, 1);
    tally.changed(Of::Retained, 7, 1);
    CHECK(tally.retained(7) == 6);
}

TEST_CASE("A publisher's number tells users apart and clients of one user") {
    using mqtt::publisher_of;
    using mqtt::publishing_user;
    CHECK(publishing_user(publisher_of("c", "")) == 0);
    CHECK(publishing_user(publisher_of("c", "alice")) != 0);
    CHECK(publishing_user(publisher_of("c", "alice")) ==
          publishing_user(publisher_of("d", "alice")));
    CHECK(publishing_user(publisher_of("c", "alice")) != publishing_user(publisher_of("c", "bob")));
    CHECK(publisher_of("c", "alice") != publisher_of("d", "alice"));
}

}  // namespace
}  // namespace quorate::cluster
