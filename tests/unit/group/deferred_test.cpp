// Commands that nobody waits for start no write of their own until their time is up.
#include <chrono>

#include "tests/unit/catch.h"
#include "tests/unit/group/lone_group.h"

namespace quorate::cluster::test {
namespace {

struct DeferringGroups : Bench {
    DeferringGroups() {
        GroupOptions options;
        options.id = GroupId(17);
        const auto added = runner->add(options, other_machine);
        REQUIRE(added.ok());
        other = *added;
        settle();
    }
    ~DeferringGroups() { runner.reset(); }
    static void defer(Group& to, uint64_t number, int ms) {
        const std::string command = ToyMachine::command(1, number, "x");
        REQUIRE(to.propose_deferred(command, std::chrono::milliseconds(ms)).ok());
    }
    // Entries in the one request that a turn makes so much later; 0 without a request.
    std::size_t entries_after(int ms) {
        clock.time += std::chrono::milliseconds(ms);
        runner->turn();
        REQUIRE(sink.waiting.size() <= 1);
        const std::size_t entries = runner->figures().entries_written;
        settle();
        return entries;
    }
    [[nodiscard]] uint64_t pending() const { return runner->counters().proposals_pending; }

    ToyMachine other_machine;
    Group* other = nullptr;
};

TEST_CASE("A deferred command shares the entry of an urgent one, before or behind it") {
    DeferringGroups groups;
    DeferringGroups::defer(*groups.group, 1, 80);
    CHECK(groups.entries_after(0) == 0);
    REQUIRE(groups.propose(2).ok());
    DeferringGroups::defer(*groups.group, 3, 80);
    CHECK(groups.entries_after(0) == 1);
    CHECK(groups.pending() == 0);
}

TEST_CASE("Deferred commands of all groups leave in one request at the earliest deadline", "[G5]") {
    DeferringGroups groups;
    DeferringGroups::defer(*groups.group, 1, 50);
    DeferringGroups::defer(*groups.group, 2, 90);
    DeferringGroups::defer(*groups.other, 1, 90);
    CHECK(groups.entries_after(0) == 0);
    CHECK(groups.runner->next_tick() == groups.clock.time + std::chrono::milliseconds(50));
    CHECK(groups.entries_after(49) == 0);
    CHECK(groups.entries_after(1) == 2);
    CHECK(groups.pending() == 0);
}

TEST_CASE("Near their deadline deferred commands join the request of another group") {
    DeferringGroups groups;
    DeferringGroups::defer(*groups.other, 1, 90);
    REQUIRE(groups.propose(1).ok());
    CHECK(groups.entries_after(0) == 1);
    REQUIRE(groups.propose(2).ok());
    CHECK(groups.entries_after(80) == 2);
    CHECK(groups.pending() == 0);
}

}  // namespace
}  // namespace quorate::cluster::test
