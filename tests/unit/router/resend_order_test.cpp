#include "cluster/worker/publish/resend_order.h"

#include "cluster/stream/publish_stream.h"
#include "tests/unit/catch.h"

namespace quorate::cluster::resend_order_test {

constexpr mqtt::QoS kOnce = mqtt::QoS::AtLeastOnce;
constexpr Tenure kOwner{Incarnation(1), Term(7)};

TEST_CASE("An audience has the destinations that filter repeats, and is read as written", "[R-2]") {
    Destinations matched;
    matched.nodes = {Incarnation(3), kOwner.node};
    matched.shards = {
        {ShardId(9), kOnce}, {ShardId(4), mqtt::QoS::AtMostOnce}, {ShardId(0), kOnce}};
    const Audience audience = Audience::of(kOnce, matched, kOwner);
    CHECK(audience == Audience{kOwner.term, {Incarnation(3)}, {ShardId(0), ShardId(9)}});
    CHECK(Audience::decode(audience.encode()) == audience);
    using namespace std::string_view_literals;
    CHECK(audience.encode() == "\7\0\0\0\0\0\0\0\1\0\3\0\0\0\0\0\0\0\1\2"sv);

    matched.loops = 1;
    CHECK(Audience::of(kOnce, matched, kOwner).nodes == std::vector{kOwner.node, Incarnation(3)});
    matched.shards.push_back({ShardId(5), kOnce});
    matched.groups.push_back({ShardId(5), "g/t"});
    audience.narrow(matched, kOnce, kOwner.node);
    CHECK(matched.loops == 0);
    CHECK(matched.nodes == std::vector{Incarnation(3)});
    CHECK(matched.shards.size() == 2);
    CHECK(matched.groups.size() == 1);
}

TEST_CASE("A resend is in time only behind resends of its own stream", "[R-2]") {
    const ShardId shard(1);
    const OutboxStream one{ShardId(1), {}, {}};
    const OutboxStream other{ShardId(2), {}, {}};
    constexpr uint64_t kTopic = 0;
    constexpr uint64_t kPaged = uint64_t{1} << 24U;
    ShownTopics shown;
    shown.show(shard, kPaged);
    CHECK_FALSE(shown.resend(shard, kPaged, one));
    CHECK(shown.resend(shard, kTopic, one));
    CHECK(shown.resend(shard, kTopic, one));
    CHECK_FALSE(shown.resend(shard, kTopic, other));
    CHECK_FALSE(shown.resend(shard, kTopic, one));
    shown.forget(shard);
    CHECK(shown.resend(shard, kTopic, other));
}

TEST_CASE("A stream marks what a later message of its topic may have overtaken", "[R-2]") {
    PublishStream stream;
    stream.begin(Term(1), true);
    for (const char* topic : {"a", "b", "a", "b"}) {
        mqtt::MessageView message;
        message.topic = topic;
        std::string flat;
        mqtt::encode_message(flat, message);
        REQUIRE(stream.add({.message = SharedBytes(as_bytes(flat))}));
    }
    const auto resent = [&stream](bool marks) {
        stream.begin(Term(2), marks);
        std::string out;
        for (const StreamItem& item : stream.take().items)
            out += item.overtaken ? 'x' : '-';
        return out;
    };
    CHECK(resent(false) == "----");
    // The owner has taken all but the last.
    CHECK(stream.refused(2, 4));
    CHECK(resent(true) == "x---");
    CHECK(resent(true) == "xx--");
    stream.answered(4, 4, mqtt::ReasonCode::Success, 1);
    CHECK(resent(true) == "xxx");
}

}  // namespace quorate::cluster::resend_order_test
