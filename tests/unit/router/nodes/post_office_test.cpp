#include "cluster/exchange/post_office.h"

#include <memory>
#include <utility>
#include <vector>

#include "cluster/exchange/announcements.h"
#include "cluster/exchange/parcel_address.h"
#include "cluster/link/wire/batch.h"
#include "cluster/steward/lease_items.h"
#include "proto/base/log.h"
#include "tests/unit/catch.h"

namespace quorate::cluster {
namespace {

constexpr NodeId kSelf(1);
constexpr NodeId kPeer(2);
constexpr NodeId kOther(3);

// Links with room for so many items.
struct Door final : ItemDoor {
    std::size_t room = SIZE_MAX;
    bool up = true;
    std::vector<std::string> taken;
    link::Offer offer(NodeId to, std::string_view item) override {
        if (!up) return link::Offer::Down;
        if (to == kPeer && room == 0) return link::Offer::Full;
        if (to == kPeer) --room;
        taken.emplace_back(item);
        return link::Offer::Taken;
    }
    link::Offer offer_large(NodeId to, link::LargeItem& item) override {
        return offer(to, item.head);
    }
};

struct HandClock final : Clock {
    std::chrono::nanoseconds time{};
    [[nodiscard]] std::chrono::nanoseconds now() const override { return time; }
    [[nodiscard]] std::chrono::milliseconds wall() const override { return {}; }
};

struct Office {
    Leaders leaders{16};
    Peers peers;
    GroupPost groups{[](ReplicaId) { return NodeId(); }};
    std::vector<std::string> leases;
    uint64_t free_memory = UINT64_MAX;
    HandClock clock;
    std::unique_ptr<Logger> logger = std::move(Logger::open({}).value());
    Log log{*logger, "test"};
    PostOffice office{{leaders, peers, groups,
                       [this](NodeId, std::string item) { leases.push_back(std::move(item)); },
                       [](const link::QuestionView&, link::AnswerDoor) {}, &log,
                       [this] { return free_memory; }, &clock}};
    Door door;
    Office() { office.connect(door); }

    void arrives(std::string_view item, Incarnation from = make_incarnation(kPeer, 1)) {
        link::StreamId stream;
        stream.peer.node = kPeer;
        stream.peer.incarnation = from;
        stream.traffic = TrafficClass::Publishes;
        stream.direction = link::Direction::In;
        std::string bytes;
        link::append_item(bytes, as_bytes(item), {});
        office.on_batch(stream, link::ReceivedBatch(bytes, 1, {}));
    }
    void up(link::Direction direction) {
        link::StreamId stream;
        stream.peer.node = kPeer;
        stream.traffic = TrafficClass::Publishes;
        stream.direction = direction;
        office.on_up(stream);
    }
    std::vector<std::string> taken() { return std::exchange(door.taken, {}); }
};
using Items = std::vector<std::string>;

TEST_CASE("What a full link refused waits, and leaves in order when there is room",
          "[remote][R-9]") {
    Office node;
    node.door.room = 1;
    node.office.post(kPeer, "a");
    node.office.post(kPeer, "b");
    node.office.post(kPeer, "c");
    node.office.post(kOther, "x");  // held up by nobody
    CHECK(node.taken() == Items{"a", "x"});
    node.door.room = 1;
    node.office.post(kPeer, "d");  // never before those that wait
    node.office.pump();
    CHECK(node.taken() == Items{"b"});
    node.door.room = 9;
    node.office.pump();
    CHECK(node.taken() == Items{"c", "d"});
    node.office.post(kPeer, "e");
    CHECK(node.taken() == Items{"e"});
    CHECK(node.peers.changes() == 0);
}

TEST_CASE("When too much waits both nodes send again what is unanswered", "[remote][R-9]") {
    Office node;
    node.leaders.learn(GroupId(5), Term(1), kPeer);
    const auto place = node.leaders.at(GroupId(5));
    node.door.room = 0;
    constexpr std::size_t kFit = 32;
    const std::string large(PostOffice::kWaitingMax / kFit, 'x');
    for (std::size_t i = 0; i < kFit; ++i)
        node.office.post(kPeer, large);
    node.office.post(kPeer, "dropped");
    node.office.post(kPeer, "also");  // there would be room, but not in order
    CHECK(node.office.dropped() == 2);
    CHECK(node.peers.changes() == 0);
    node.door.room = SIZE_MAX;
    node.office.pump();
    const Items taken = node.taken();
    REQUIRE(taken.size() == kFit + 1);
    CHECK(taken.back() == std::string(1, static_cast<char>(PostOffice::kSendAgain)));
    CHECK(node.peers.all().at(kPeer).links == 1);
    CHECK(node.leaders.at(GroupId(5)) != place);
    // At the node that should have got it, it is as if the link had begun anew.
    Office peer;
    peer.arrives(taken.back());
    CHECK(peer.peers.all().at(kPeer).links == 1);
}

TEST_CASE("A large item keeps its place", "[remote][R-2]") {
    Office node;
    const std::string large(link::kItemBytesMax + 1, 'x');
    node.door.room = 0;
    node.office.post_large(kPeer, std::string(large));
    node.office.post(kPeer, "b");
    node.office.post_large(kPeer, large + "y");
    node.office.pump();
    node.door.room = SIZE_MAX;
    node.office.pump();
    CHECK((node.taken() == Items{large, "b", large + "y"}));
}

TEST_CASE("Items without memory are skipped, and both nodes send again once", "[remote][R-9]") {
    Office node;
    const std::string item = std::string(1, static_cast<char>(kLeaseItem)) + "in fragments";
    const auto send = [&] {
        std::string batch;
        for (link::Fragmenter large({item}); !large.done();)
            large.append_next(batch, 4);
        for (link::BatchReader items(batch); const auto each = items.next();)
            node.arrives(as_text(*each));
    };
    REQUIRE(node.office.admit_large(LargeUse::Parcel, link::kLargeItemBytesMax));
    node.free_memory = 0;
    // As long as they keep coming, up to a limit.
    const std::chrono::nanoseconds lasts = GENERATE(0, 1) * SkippedParcels::kDelayMax;
    for (int i = 0; i < 3 || node.clock.time < lasts; ++i) {
        node.office.pump();
        REQUIRE(node.taken().empty());
        send();
        node.clock.time += SkippedParcels::kQuiet / 2;
    }
    if (lasts.count() == 0) node.clock.time += SkippedParcels::kQuiet / 2;
    node.office.pump();
    node.office.pump();
    CHECK(node.leases.empty());
    CHECK(node.taken() == Items{std::string(1, static_cast<char>(PostOffice::kSendAgain))});
    CHECK(node.peers.all().at(kPeer).links == 1);
    node.free_memory = UINT64_MAX;
    send();
    CHECK(node.leases == Items{item});
    CHECK(node.office.refused() == 0);
}

TEST_CASE("Large messages are admitted as memory allows", "[R-9]") {
    using std::chrono::seconds;
    constexpr uint64_t kBytes = uint64_t{32} << 20U;
    constexpr uint64_t kNeeds = kBytes * kLargeMessageCopies;
    LargeMessageGate gate;
    CHECK_FALSE(gate.admit(LargeUse::Publish, kBytes, seconds(0), kNeeds - 1));
    CHECK(gate.admit(LargeUse::Publish, kBytes, seconds(0), kNeeds));
    CHECK_FALSE(gate.admit(LargeUse::Publish, kBytes, seconds(0), kNeeds));
    CHECK(gate.admit(LargeUse::Publish, kBytes, seconds(1), kNeeds));
    // What was accepted moves on without memory, one message at a time.
    CHECK(gate.admit(LargeUse::Delivery, kBytes, seconds(1), 0));
    CHECK_FALSE(gate.admit(LargeUse::Delivery, kBytes, seconds(1), 0));
    CHECK(gate.admit(LargeUse::Delivery, 4 * kBytes, seconds(2), 0));
    CHECK_FALSE(gate.admit(LargeUse::Delivery, kBytes, seconds(2), UINT64_MAX));
}

TEST_CASE("A notice starts a grace period that grows with the message", "[remote]") {
    Office node;
    node.arrives(GracePeriod::encode_notice(GracePeriod::kBytesMin - 1));
    CHECK(node.groups.grace_until().count() == 0);
    node.arrives(GracePeriod::encode_notice(GracePeriod::kBytesMin));
    const auto first = node.groups.grace_until();
    CHECK(first.count() > 0);
    node.arrives(GracePeriod::encode_notice(SIZE_MAX));
    CHECK(node.groups.grace_until() > first + std::chrono::seconds(7));
    node.arrives(GracePeriod::encode_notice(1) + "x");
    CHECK(node.office.refused() == 1);
}

TEST_CASE("A link that begins, in either direction, is a reason to send again", "[remote][R-3]") {
    Office node;
    node.door.room = 0;
    node.office.post(kPeer, "of the older link");
    node.up(link::Direction::Out);
    CHECK(node.peers.all().at(kPeer).links == 1);
    node.door.room = SIZE_MAX;
    node.office.pump();
    CHECK(node.taken().empty());
    node.up(link::Direction::In);
    CHECK(node.peers.all().at(kPeer).links == 2);
}

TEST_CASE("Whose answers came before the way to it was up is told to ask again", "[remote][R-3]") {
    Office node;
    node.door.up = false;
    node.office.post(kPeer, "an answer");
    node.door.up = true;
    node.up(link::Direction::Out);
    CHECK(node.taken() == Items{std::string(1, static_cast<char>(PostOffice::kSendAgain))});
}

TEST_CASE("Without a link items are dropped and wait for nothing", "[remote]") {
    Office node;
    node.door.up = false;
    node.office.post(kPeer, "a");
    node.door.up = true;
    node.office.pump();
    node.office.post(kPeer, "b");
    CHECK(node.taken() == Items{"b"});
}

TEST_CASE("What a node says it leads is learned, and damaged words are refused", "[remote]") {
    const std::string item = encode_announcement({{GroupId(4), Term(7)}, {GroupId(9), Term(2)}});
    const auto read = decode_announcement(item);
    REQUIRE(read);
    CHECK(*read == LedGroups{{GroupId(4), Term(7)}, {GroupId(9), Term(2)}});
    Office node;
    for (std::size_t size = 2; size < item.size(); ++size) {
        if ((size - 1) % 12 != 0) node.arrives(item.substr(0, size));
    }
    CHECK(node.office.refused() == item.size() - 3);
    CHECK(node.leaders.at(GroupId(4)).node == NodeId());
    node.arrives(item);
    CHECK(node.leaders.at(GroupId(4)).node == kPeer);
    CHECK(node.leaders.term(GroupId(9)) == Term(2));
    // Of groups that there are not, nothing is kept.
    node.arrives(encode_announcement({{GroupId(UINT32_MAX), Term(7)}}));
}

TEST_CASE("Items of no kind, and parcels of no member, are refused and counted", "[remote][R-0]") {
    Office node;
    node.arrives("\x7f");
    CHECK(node.office.refused() == 1);
    node.arrives(std::string(1, static_cast<char>(kLeaseItem)) + "lease");
    CHECK(node.leases.size() == 1);
    Exchange exchange(1, 1);
    exchange.set_loop(LoopId(0), [](auto) {});
    Ingress ingress(exchange, {8, 0}, make_incarnation(kSelf, 1));
    node.office.open(ingress);
    const std::string parcel(1, static_cast<char>(ParcelAddress::kParcel));
    node.arrives(parcel, Incarnation());
    node.peers.learn(kPeer, make_incarnation(kPeer, 2), make_incarnation(kPeer, 2));
    node.arrives(parcel, make_incarnation(kPeer, 1));
    CHECK(node.office.refused() == 3);
    // The late parcel of a node that has stopped causes no warning.
    CHECK(node.logger->lines(LogLevel::Warn) + node.logger->suppressed_lines() == 2);
    CHECK(ingress.refused() == 0);
    node.arrives(parcel, make_incarnation(kPeer, 2));
    CHECK(ingress.refused() == 1);
}

}  // namespace
}  // namespace quorate::cluster
