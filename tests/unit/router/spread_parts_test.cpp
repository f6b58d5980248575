// The pure classes of spread groups.
#include <map>
#include <vector>

#include "cluster/sessions/shared_dispatcher.h"
#include "cluster/worker/flow/queue_budgets.h"
#include "cluster/worker/leader/home_reports.h"
#include "cluster/worker/leader/part_balancer.h"
#include "cluster/worker/leader/part_monitor.h"
#include "cluster/worker/publish/part_chooser.h"
#include "proto/base/hash.h"
#include "tests/unit/catch.h"

namespace quorate::cluster::spread_tests {
namespace {

using namespace std::chrono_literals;
using Shares = std::map<uint32_t, uint32_t>;  // by shard

constexpr ShardId kOne(1);
constexpr ShardId kTwo(2);
constexpr uint32_t kHome = 0;

GroupParts one_and_three() {
    return GroupParts({{kOne, 1}, {kTwo, 3}});
}

TEST_CASE("A part gets as many hashes as it has members", "[R-13]") {
    Shares shares;
    for (uint64_t hash = 0; hash < 40; ++hash)
        ++shares[one_and_three().at(one_and_three().index_of(hash)).shard.value()];
    CHECK((shares == Shares{{1, 10}, {2, 30}}));
}

TEST_CASE("A list of parts is read only if it ascends and each has a member", "[R-13]") {
    const auto reads = [](const std::vector<uint32_t>& words) {
        std::string list;
        RecordWriter inner(list);
        for (const uint32_t word : words)
            inner.u32(word);
        std::string bytes;
        RecordWriter(bytes).text(list);
        RecordReader in(bytes);
        (void)GroupParts::read(in);
        return in.finished();
    };
    CHECK(reads({1, 1, 2, 3}));
    CHECK_FALSE(reads({2, 1, 1, 3}));
    CHECK_FALSE(reads({1, 1, 1, 3}));
    CHECK_FALSE(reads({1, 0}));
    CHECK_FALSE(reads({1, 1, 2}));
}

TEST_CASE("A load is told by its reason code, and an unknown code closes the part", "[R-13]") {
    using enum PartLoad;
    for (const PartLoad load : {Ready, Lagging, Stalled, Closed})
        CHECK((load_of(code_of(load)) == load));
    CHECK((load_of(mqtt::ReasonCode::NotAuthorized) == Closed));
}

// An owner whose parts answer at once with their load, unless they have none.
struct Choosing {
    Shares send(uint32_t count, std::optional<uint64_t> hash = {}) {
        Shares shares;
        for (uint32_t i = 0; i < count; ++i) {
            const auto choice = chooser.choose(route, hash, now);
            ++shares[choice ? choice->shard.value() : kHome];
            if (!choice) continue;
            tolerated = choice->tolerated;
            chooser.sent(route.group, choice->shard, now);
            if (loads.contains(choice->shard))
                chooser.answered(route.group, choice->shard, loads.at(choice->shard), now);
        }
        return shares;
    }

    GroupRoute route{ShardId(kHome), "g/t", one_and_three()};
    std::map<ShardId, PartLoad> loads{{kOne, PartLoad::Ready}, {kTwo, PartLoad::Ready}};
    PartChooser chooser{1};
    PartChooser::Time now = 10s;
    PartLoad tolerated = PartLoad::Ready;
};

TEST_CASE("Parts take turns by their number of members", "[R-13]") {
    Choosing owner;
    CHECK((owner.send(40) == Shares{{1, 10}, {2, 30}}));
    owner.route.parts = GroupParts({{kOne, 1}});
    CHECK((owner.send(5) == Shares{{1, 5}}));
}

TEST_CASE("A part that lags is passed over, and tried again now and then", "[R-13]") {
    Choosing owner;
    owner.loads[kTwo] = PartLoad::Lagging;
    CHECK(owner.send(40)[2] == 1);
    CHECK(owner.send(40)[2] == 0);
    owner.now += PartChooser::kTryAgainAfter;
    CHECK(owner.send(40)[2] == 1);
    owner.loads[kTwo] = PartLoad::Ready;
    owner.now += PartChooser::kTryAgainAfter;
    CHECK(owner.send(40)[2] >= 29);
}

TEST_CASE("Stalled parts are used if all are, and closed ones never", "[R-13]") {
    Choosing owner;
    owner.loads = {{kOne, PartLoad::Stalled}, {kTwo, PartLoad::Stalled}};
    (void)owner.send(4);
    CHECK((owner.send(40) == Shares{{1, 10}, {2, 30}}));
    CHECK((owner.tolerated == PartLoad::Stalled));
    owner.loads = {{kOne, PartLoad::Closed}, {kTwo, PartLoad::Closed}};
    CHECK(owner.send(40)[kHome] == 38);
}

TEST_CASE("A part that does not answer gets less, and after a second nothing", "[R-13]") {
    Choosing owner;
    owner.loads.erase(kOne);
    const uint32_t unanswered = owner.send(400)[1];
    CHECK(unanswered < 80);
    owner.now += PartChooser::kSilentAfter;
    CHECK(owner.send(40)[1] == 0);
    for (uint32_t i = 0; i < unanswered; ++i)
        owner.chooser.answered("g/t", kOne, PartLoad::Ready, owner.now);
    CHECK(owner.send(40)[1] >= 9);
}

TEST_CASE("A hash stays with its part unless that is closed", "[R-13]") {
    Choosing owner;
    owner.loads[kOne] = PartLoad::Stalled;
    CHECK((owner.send(10, 4) == Shares{{1, 10}}));
    owner.loads[kOne] = PartLoad::Closed;
    CHECK((owner.send(10, 4) == Shares{{kHome, 9}, {1, 1}}));
}

TEST_CASE("A part lags when it has had no room for a while, and stalls without progress",
          "[R-13]") {
    PartMonitor monitor;
    CHECK((monitor.load(0) == PartLoad::Closed));
    monitor.observe({true, false, false, 0}, 0);
    CHECK((monitor.load(0) == PartLoad::Stalled));
    monitor.observe({true, true, true, 0}, 1'000);
    monitor.observe({true, true, false, 0}, 9'000);
    CHECK((monitor.load(9'000 + PartMonitor::kLagMs - 1) == PartLoad::Ready));
    CHECK((monitor.load(9'000 + PartMonitor::kLagMs) == PartLoad::Lagging));
    CHECK((monitor.load(9'000 + PartMonitor::kStallMs) == PartLoad::Stalled));
    monitor.observe({true, true, false, 1}, 20'000);
    CHECK((monitor.load(20'000) == PartLoad::Lagging));
    monitor.observe({true, true, true, 1}, 20'000);
    CHECK((monitor.load(90'000) == PartLoad::Ready));
}

TEST_CASE("A part reports changes once, and repeats only what is bad", "[R-13]") {
    PartMonitor monitor;
    monitor.observe({true, false, false, 0}, 0);
    CHECK(monitor.take_report(false, 0));
    CHECK_FALSE(monitor.take_report(false, 1));
    CHECK(monitor.take_report(true, 2));
    CHECK_FALSE(monitor.take_report(true, 3));
    monitor.asked();
    CHECK(monitor.take_report(true, 4));
    CHECK(monitor.take_report(true, 4 + PartMonitor::kRepeatMs));
    monitor.observe({true, true, true, 0}, 5'000);
    CHECK(monitor.take_report(false, 5'000));
    CHECK_FALSE(monitor.take_report(false, 90'000));
}

Shares asked(PartBalancer& balancer, const PartBalancer::Home& home, uint64_t now_ms = 0) {
    Shares shares;
    for (const PartBalancer::Request& request : balancer.requests(home, now_ms))
        shares[request.part.value()] = request.messages;
    return shares;
}

TEST_CASE("The home asks a stalled part once for each report, when it can pass messages on",
          "[R-13]") {
    constexpr uint32_t kMax = PartBalancer::kRequestMax;
    PartBalancer balancer;
    balancer.hear(kOne, PartLoad::Stalled, 1'000'000, 0);
    CHECK(asked(balancer, {false, false, 0, 0}).empty());
    CHECK(asked(balancer, {true, true, 0, 0}).empty());
    CHECK((asked(balancer, {false, true, 0, 0}) == Shares{{1, kMax}}));
    CHECK(asked(balancer, {false, true, 0, 0}).empty());
    balancer.hear(kOne, PartLoad::Stalled, 5, 0);
    CHECK((asked(balancer, {true, true, 0, uint64_t{2} * kMax}) == Shares{{1, 5}}));
    balancer.hear(kOne, PartLoad::Stalled, 5, 0);
    CHECK(asked(balancer, {false, true, 0, 0}, PartBalancer::kReportValidMs).empty());
    CHECK_FALSE(balancer.active());
}

TEST_CASE("Parts that lag take turns at the room of idle members", "[R-13]") {
    PartBalancer balancer;
    for (const uint32_t shard : {1U, 2U, 1U}) {
        balancer.hear(kOne, PartLoad::Lagging, 100, 0);
        balancer.hear(kTwo, PartLoad::Lagging, 100, 0);
        CHECK(asked(balancer, {false, true, 0, 0}).empty());
        CHECK((asked(balancer, {false, true, 30, 0}) == Shares{{shard, 30}}));
    }
}

TEST_CASE("A group spreads after two busy periods in a row, and not for a burst", "[R-13]") {
    SpreadTrigger trigger;
    const auto spreads = [&trigger](uint64_t from_ms, uint64_t to_ms, uint64_t every_ms) {
        bool any = false;
        for (uint64_t now = from_ms; now < to_ms; now += every_ms)
            any = trigger.count(500, 1'000, now) || any;
        return any;
    };
    CHECK_FALSE(spreads(0, 10'000, 3));
    CHECK_FALSE(spreads(20'000, 21'500, 1));
    CHECK_FALSE(spreads(30'000, 32'000, 2));
    CHECK(spreads(32'000, 32'001, 2));
}

TEST_CASE("The home hears of room at intervals, and at once while it picks", "[R-13]") {
    const SessionId member(1);
    HomeReports reports;
    CHECK(reports.report(member, {true, 10, 0, false}, 1'000) == 0U);
    CHECK_FALSE(reports.report(member, {true, 10, 6, false}, 1'001));
    CHECK(reports.take_withheld().contains(member));
    CHECK(reports.report(member, {true, 10, 6, true}, 1'002) == 3U);
    reports.picked(member, 1'003);
    CHECK(reports.report(member, {true, 10, 6, false}, 1'004) == 2U);
    CHECK(reports.report(member, {true, 10, 600, false}, 9'000) == 5U);
    CHECK(reports.report(member, {false, 0, 0, false}, 9'001).has_value());
}

SharedDispatcher dispatcher_of(const std::vector<GroupMember>& members) {
    SharedDispatcher out(SharedStrategy::HashTopic, 1);
    out.set_members(members);
    out.assign_parts(ShardId(kHome), {4, 0});
    for (const GroupMember& each : members)
        out.set_room(each.member, 1'000, 0);
    return out;
}

TEST_CASE("Owner, part and home agree on the member for a hash, and use all members", "[R-13]") {
    std::vector<GroupMember> all;
    std::map<ShardId, std::vector<GroupMember>> of_part;
    for (uint64_t id = 1; id <= 6; ++id) {
        const ShardId shard = id % 3 == 0 ? kOne : kTwo;
        all.push_back({Destination::to_session(shard, SessionId(id)), mqtt::QoS::AtLeastOnce, {}});
        of_part[shard].push_back(all.back());
    }
    const GroupRoute route{ShardId(kHome), "g/t", GroupParts({{kOne, 2}, {kTwo, 4}})};
    PartChooser owner(1);
    SharedDispatcher home = dispatcher_of(all);
    std::map<SessionId, uint32_t> shares;
    for (int topic = 0; topic < 600; ++topic) {
        SharedMessage message{0, hash64(std::to_string(topic))};
        message.part = owner.choose(route, message.topic_hash, 1s).value().shard;
        const Destination member =
            dispatcher_of(of_part[*message.part]).pick(message).value().member;
        message.part = route.parts.at(route.parts.index_of(message.topic_hash)).shard;
        REQUIRE((home.pick(message).value().member == member));
        ++shares[member.session];
    }
    CHECK(shares.size() == 6);
    for (const auto& [session, share] : shares)
        CHECK(share > 60);
}

TEST_CASE("The home prefers the members of parts that keep up", "[R-13]") {
    const Destination busy = Destination::to_session(kOne, SessionId(1));
    const Destination idle = Destination::to_session(kTwo, SessionId(2));
    SharedDispatcher home =
        dispatcher_of({{busy, mqtt::QoS::AtLeastOnce, {}}, {idle, mqtt::QoS::AtLeastOnce, {}}});
    home.set_room(busy, 5, 0);
    home.set_room(idle, 2, 0);
    home.set_busy([](ShardId part) { return part == kOne; });
    CHECK(home.idle_room() == 2);
    for (const Destination& expected : {idle, idle, busy})
        CHECK((home.pick({}).value().member == expected));
    CHECK(home.idle_room() == 0);
    CHECK(home.status_of(kOne).any_takes);
    CHECK_FALSE(home.status_of(kTwo).any_takes);
    CHECK_FALSE(home.status_of(ShardId(3)).any);
}

TEST_CASE("Spread groups pace when their parts together use half a budget", "[R-13][G11]") {
    QueueBudgets budgets({1'000, 100}, 1);
    QueueUsage part;
    part.spread_disk = 250;
    budgets.change({}, part);
    CHECK_FALSE(budgets.spread_pressure());
    budgets.change({}, part);
    CHECK((budgets.spread_pressure() == QueueBudget::Disk));
    CHECK_FALSE(budgets.pressure());
    budgets.change(part, {});
    CHECK_FALSE(budgets.spread_pressure());
    part.spread_index = 50;
    budgets.change({}, part);
    CHECK((budgets.spread_pressure() == QueueBudget::Index));
}

}  // namespace
}  // namespace quorate::cluster::spread_tests
