#include "cluster/node/admission.h"

#include <string>

#include "cluster/control/placement.h"
#include "cluster/group/group_ids.h"
#include "cluster/meta/replica_id.h"
#include "cluster/node/meta_asker.h"
#include "cluster/node/names.h"
#include "cluster/node/standing.h"
#include "storage/state_store.h"
#include "tests/unit/catch.h"

using namespace quorate;
using namespace quorate::cluster;

namespace {

// A cluster of three founders.
class Meta {
  public:
    Meta() {
        FormCluster form{9, ShardLayout{4, 0}, 3, {}, founding_groups(3, 3, 4)};
        form.nodes = {{"a", "h:1"}, {"b", "h:2"}, {"c", "h:3"}};
        tell(form);
    }
    MetaAnswer tell(const MetaCommandBody& body) {
        std::string command;
        encode_meta_command(command, ++token_, body);
        storage::StateBatch batch;
        const auto answer = state.apply(command, batch);
        REQUIRE(answer.ok());
        return *answer;
    }
    MetaState state;

  private:
    uint64_t token_ = 0;
};

}  // namespace

TEST_CASE("a newcomer is told to wait until meta has placed a copy on it", "[node]") {
    Meta meta;
    const NodeId joined = meta.tell(JoinNode{"d", "h:4"}).node;
    REQUIRE(joined == NodeId(4));
    Admission waits = admission_of(meta.state, joined);
    CHECK(waits.replica == ReplicaId());
    CHECK(waits.cluster_id == 9);
    CHECK(waits.members.size() == 4);

    const MetaGroup& group = *meta.state.group(kMetaGroup);
    REQUIRE(meta.tell(PlaceGroup{
                          kMetaGroup, group.version, {NodeId(1), NodeId(2), NodeId(3)}, {joined}})
                .code == MetaCode::Applied);
    const Admission placed = admission_of(meta.state, joined);
    CHECK(placed.replica == replica_id(joined, 1));
    CHECK(placed.configuration.voters.size() == 3);
    CHECK_FALSE(placed.configuration.contains(placed.replica));
}

TEST_CASE("a newcomer whom the leader of meta added at once still begins as one", "[node]") {
    Meta meta;
    const NodeId joined = meta.tell(JoinNode{"d", "h:4"}).node;
    meta.tell(PlaceGroup{kMetaGroup, 1, {NodeId(1), NodeId(2), NodeId(3)}, {joined}});
    meta.tell(Configured{kMetaGroup, LogIndex(7), meta.state.group(kMetaGroup)->target()});
    const Admission placed = admission_of(meta.state, joined);
    CHECK(placed.replica == replica_id(joined, 1));
    CHECK_FALSE(placed.configuration.contains(placed.replica));
    CHECK(raft::valid(placed.configuration));
}

TEST_CASE("admissions and requests for them read back, and cut ones do not", "[node]") {
    Meta meta;
    Admission out = admission_of(meta.state, NodeId(2));
    out.replica = ReplicaId(5);
    const std::string bytes = encode(out);
    const auto again = decode_admission(bytes);
    REQUIRE(again.ok());
    CHECK(again->members == out.members);
    CHECK(again->configuration == out.configuration);
    CHECK(again->node == NodeId(2));
    for (std::size_t size = 0; size < bytes.size(); ++size)
        CHECK_FALSE(decode_admission(bytes.substr(0, size)).ok());

    Admission refused;
    refused.code = MetaCode::Exists;
    refused.node = NodeId(3);
    const auto why = decode_admission(encode(refused));
    REQUIRE(why.ok());
    CHECK(why->code == MetaCode::Exists);

    const std::string request = encode(AdmissionRequest{4, "d", "h:4"});
    REQUIRE(decode_admission_request(request).ok());
    for (std::size_t size = 0; size < request.size(); ++size)
        CHECK_FALSE(decode_admission_request(request.substr(0, size)).ok());
    CHECK_FALSE(decode_admission_request(encode(AdmissionRequest{0, "d", "h:4"})).ok());
    CHECK_FALSE(
        decode_admission_request(encode(AdmissionRequest{4, std::string(5000, 'd'), "h:4"})).ok());
}

TEST_CASE("the links of a node are to all others that are not gone", "[node]") {
    Meta meta;
    const auto members = link_members(meta.state, NodeId(2));
    REQUIRE(members.size() == 2);
    CHECK(members[0].node == NodeId(1));
    CHECK(members[0].name == "a");
    CHECK(members[1].addresses == std::vector<std::string>{"h:3"});
}

TEST_CASE("what others know of members adds to the links, and says where they are now", "[node]") {
    Meta meta;
    auto members = link_members(meta.state, NodeId(2));
    meta.tell(JoinNode{"d", "h:4"});
    meta.tell(StartNode{NodeId(3), "h:33"});
    add_members(members, admission_of(meta.state, NodeId(2)), NodeId(2));
    REQUIRE(members.size() == 3);
    CHECK(members[1].addresses == std::vector<std::string>{"h:33"});
    CHECK(members[2].node == NodeId(4));
    CHECK(members[2].name == "d");
    add_addresses(members, {"h:33", "seed:7"});
    CHECK(members[0].addresses == std::vector<std::string>{"h:1", "h:33", "seed:7"});
    CHECK(members[1].addresses == std::vector<std::string>{"h:33", "seed:7"});
}

TEST_CASE("a start that is down is fenced, and superseded once its node has a later one",
          "[node]") {
    Meta meta;
    const StartNode start{NodeId(1), "h:1", kFeatureLevel};
    const Incarnation first = meta.tell(start).incarnation;
    CHECK_FALSE(fencing_of(meta.state, first));
    CHECK_FALSE(fencing_of(meta.state, Incarnation()));

    REQUIRE(meta.tell(IncarnationDown{first}).code == MetaCode::Applied);
    CHECK(fencing_of(meta.state, first).value().superseded == false);
    CHECK_FALSE(fencing_of(meta.state, Incarnation(first.value() + 1)));

    const Incarnation second = meta.tell(start).incarnation;
    CHECK(fencing_of(meta.state, first).value().superseded);
    CHECK_FALSE(fencing_of(meta.state, second));
}

TEST_CASE("a node that is gone or forgotten has left, and no other", "[node]") {
    Meta meta;
    const auto left = [&](uint64_t cluster, uint32_t node) {
        return has_left(meta.state, StandingRequest{cluster, NodeId(node)});
    };
    CHECK_FALSE(left(9, 3));
    CHECK_FALSE(left(9, 4));  // not known here yet
    CHECK_FALSE(left(9, 0));
    const NodeId joined = meta.tell(JoinNode{"d", "h:4"}).node;
    CHECK(meta.tell(DecommissionNode{joined, "", true}).code == MetaCode::Applied);
    CHECK_FALSE(left(9, 4));
    CHECK(meta.tell(NodeGone{joined}).code == MetaCode::Applied);
    CHECK(left(9, 4));
    CHECK_FALSE(left(8, 4));
    CHECK(meta.tell(ForgetNode{joined}).code == MetaCode::Applied);
    CHECK(left(9, 4));
    CHECK_FALSE(has_left(MetaState(), StandingRequest{0, NodeId(1)}));
}

TEST_CASE("what is asked and said about a node survives, anything else is refused", "[node]") {
    const StandingRequest request{0x1234, NodeId(7)};
    const auto read = decode_standing_request(encode(request));
    REQUIRE(read.ok());
    CHECK(*read == request);
    CHECK_FALSE(decode_standing_request(encode(request) + "x").ok());
    CHECK_FALSE(decode_standing_request("").ok());
    for (const bool said : {false, true}) {
        const auto reply = decode_standing_reply(encode(StandingReply{said, {}, {}}));
        REQUIRE(reply.ok());
        CHECK(reply->left == said);
        CHECK(reply->as_of == LogIndex());
    }
    CHECK_FALSE(decode_standing_reply(std::string("\x01\x02", 2)).ok());
    const Meta meta;
    const std::string bytes =
        encode(StandingReply{false, LogIndex(5), admission_of(meta.state, NodeId(2))});
    const auto reply = decode_standing_reply(bytes);
    REQUIRE(reply.ok());
    CHECK(reply->as_of == LogIndex(5));
    CHECK(reply->members.members.size() == 3);
    for (std::size_t size = 0; size < bytes.size(); ++size)
        CHECK(decode_standing_reply(bytes.substr(0, size)).ok() == (size == 2));
    CHECK_FALSE(decode_standing_reply(bytes + "x").ok());
}

TEST_CASE("answers between nodes about commands read back, and cut ones do not", "[node]") {
    MetaReply reply;
    reply.leader_at = "127.0.0.1:7400";
    const auto where = decode_meta_reply(encode(reply));
    REQUIRE(where.ok());
    CHECK(where->leader_at == reply.leader_at);
    CHECK_FALSE(where->answer);
    reply.answer = MetaAnswer{7, MetaCode::Stale, 8, NodeId(9), Incarnation(10), ReplicaId(11)};
    const std::string bytes = encode(reply);
    const auto answer = decode_meta_reply(bytes);
    REQUIRE(answer.ok());
    REQUIRE(answer->answer);
    CHECK(answer->answer->token == 7);
    CHECK(answer->answer->code == MetaCode::Stale);
    CHECK(answer->answer->replica == ReplicaId(11));
    for (std::size_t size = 0; size < bytes.size(); ++size)
        CHECK_FALSE(decode_meta_reply(bytes.substr(0, size)).ok());
    CHECK_FALSE(decode_meta_reply(bytes + "x").ok());
}
