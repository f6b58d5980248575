#include "broker/inspect/client_reader.h"

#include <atomic>
#include <thread>

#include <quorate/v1/inspect.pb.h>

#include "broker/inspect/client_scan.h"
#include "broker/inspect/rules_trial.h"
#include "tests/unit/app/front_end_rig.h"
#include "tests/unit/catch.h"

namespace quorate::broker::test {
namespace {

// "wanted" is behind more slots than a scan passes in one turn.
struct CrowdedLoop {
    CrowdedLoop() {
        for (uint32_t at = 0; at < 3 * ClientReader::kSlotsATurn; ++at)
            (void)rig.front_end.take_slot();
    }

    FrontEndRig rig;
    const std::vector<std::string> listeners;
    ClientReader reader{rig.front_end, listeners};
};

struct VisitedIds {
    void visit(FrontEnd&, const broker::Client& client) { ids.emplace_back(client.client_id()); }

    std::vector<std::string> ids;
};

// The loop turns on this thread while another one asks.
void ask_beside(FrontEndRig& rig, const std::function<void()>& ask) {
    std::atomic<bool> over = false;
    std::thread asks([&] {
        ask();
        over = true;
    });
    const bool answered = rig.until([&over] { return over.load(); });
    asks.join();
    REQUIRE(answered);
}

}  // namespace

TEST_CASE("A request about one client ID takes one turn, however many slots a loop has") {
    CrowdedLoop loop;
    const auto other = loop.rig.memory_client("other");
    const auto wanted = loop.rig.memory_client("wanted");
    v1::ClientPageQuestion question;
    v1::ClientPage page;
    SECTION("show") {
        question.set_client_id("wanted");
        CHECK(loop.reader.read(question, 0, page) == 0);
    }
    SECTION("list") {
        question.mutable_only()->set_client_id("wanted");
        CHECK(loop.reader.read(question, 0, page) == 0);
    }
    SECTION("subscriptions") {
        loop.rig.subscribe(*other, "t:1");
        loop.rig.subscribe(*wanted, "t:1");
        question.mutable_only()->set_client_id("wanted");
        const auto any_filter = [](std::string_view) { return true; };
        const auto add = [&page](uint32_t, v1::Client& found) {
            *page.add_clients() = found;
            return true;
        };
        CHECK(loop.reader.subscribed(question.only(), 0, any_filter, add) == 0);
    }
    SECTION("disconnect") {
        CHECK(loop.reader.disconnect("wanted", 0, page) == 0);
        CHECK(loop.reader.disconnect("wanted", 0, page) == 0);
        CHECK(loop.reader.disconnect("", 0, page) == 0);
    }
    REQUIRE(page.clients_size() == 1);
    CHECK(page.clients(0).client_id() == "wanted");
}

TEST_CASE("A pattern of client IDs is matched in slices") {
    CrowdedLoop loop;
    const auto wanted = loop.rig.memory_client("wanted");
    v1::ClientPageQuestion question;
    question.mutable_only()->set_client_id("want*");
    v1::ClientPage page;
    int turns = 1;
    for (uint32_t from = 0; (from = loop.reader.read(question, from, page)) != 0;)
        ++turns;
    CHECK(turns == 4);
    CHECK(page.clients_size() == 1);
}

TEST_CASE("A search for some client IDs visits no other client") {
    FrontEndRig rig;
    const auto other = rig.memory_client("other");
    const auto wanted = rig.memory_client("wanted");
    AffectedClients only;
    for (const char* id : {"absent", "wanted", "wanted"})
        only.add(AffectedClients::By::ClientId, id);
    auto visitor = std::make_unique<VisitedIds>();
    Result<bool> found = false;
    ask_beside(rig, [&] {
        found = scan_clients({&rig.front_end}, std::chrono::seconds(20), only, visitor);
    });
    REQUIRE((found.ok() && *found));
    CHECK(visitor->ids == std::vector<std::string>{"wanted"});
}

TEST_CASE("A trial of rules judges only the clients that the change can concern") {
    FrontEndRig rig;
    std::vector<std::unique_ptr<FrontEndRig::Mqtt>> clients;
    for (const char* id : {"a", "b", "c"})
        rig.subscribe(*clients.emplace_back(rig.memory_client(id)), "news");
    // These rules allow nothing, so each client that is judged is counted.
    TriedRules tried{std::make_shared<const AccessRules>()};
    v1::RulesTrialQuestion question;
    const auto judged = [&] {
        Result<v1::RulesTrialPart> part = v1::RulesTrialPart();
        ask_beside(rig, [&] { part = try_on_loops({&rig.front_end}, tried, question); });
        REQUIRE(part.ok());
        return part->counts().clients_affected();
    };
    CHECK(judged() == 0);
    tried.affected.add(AffectedClients::By::ClientId, "b");
    CHECK(judged() == 1);
    question.mutable_context()->add_removed_tenants("acme");
    CHECK(judged() == 3);
}

}  // namespace quorate::broker::test
