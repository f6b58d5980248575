#include "cluster/shard/session_claims.h"

#include <string>
#include <vector>

#include "tests/unit/catch.h"
#include "tests/unit/shard/script.h"

namespace quorate::cluster::testing {
namespace {

// A leader whose proposals are applied only when the test commits them.
class ClaimingLeader {
  public:
    void import(const std::string& client_id, const std::string& options = "") {
        run_line(harness, "attach " + client_id + options);
        run_line(harness, "detached " + client_id + " normal");
        harness.mark_never_connected(client_id);
    }
    void propose(std::string_view client_id, std::string_view identity, bool clean_start = false) {
        Attach body;
        body.client_id = client_id;
        body.identity = identity;
        body.clean_start = clean_start;
        body.session_expiry_s = 100;
        body.receive_maximum = 10;
        body.connection.incarnation = Harness::default_lane().incarnation;
        body.connection.slot = ++last_slot_;
        std::string command;
        encode_command(command, harness.header(), body);
        log_.push_back(claims.claim(command, harness.state()).value_or(command));
    }
    // Whether the last proposal was admitted.
    bool commit() {
        for (const std::string& command : log_)
            harness.apply_bytes(command, true);
        log_.clear();
        const auto& answers = harness.actions.answers;
        if (answers.empty()) return true;  // it waits for the holder to let go
        return std::get<AttachResult>(answers.back().result).code == mqtt::ReasonCode::Success;
    }
    void lose_term() {
        harness.numbers[Harness::default_lane()] =
            CommandNumber(harness.numbers[Harness::default_lane()].value() - log_.size());
        log_.clear();
        claims.clear();
    }

    Harness harness;
    SessionClaims claims;

  private:
    std::vector<std::string> log_;
    uint32_t last_slot_ = 1;
};

TEST_CASE("The first user who resumes an imported session owns it on every replica") {
    ClaimingLeader leader;
    leader.import("c");
    leader.harness.restart();
    leader.propose("c", "alice");
    SECTION("the next one comes later") {
        CHECK(leader.commit());
    }
    SECTION("the next one comes before the claim is applied") {}
    leader.propose("c", "bob");
    CHECK_FALSE(leader.commit());
    leader.propose("c", "");
    CHECK_FALSE(leader.commit());
    leader.propose("c", "alice");
    CHECK(leader.commit());
}

TEST_CASE("No user claims a session that was not imported, or that has an owner") {
    ClaimingLeader leader;
    SECTION("of an anonymous client") {
        run_line(leader.harness, "attach c");
        run_line(leader.harness, "detached c normal");
    }
    SECTION("imported with an owner") {
        leader.import("c", " identity=alice");
    }
    leader.harness.restart();
    leader.propose("c", "bob");
    CHECK_FALSE(leader.commit());
}

TEST_CASE("No user claims an imported session behind an anonymous client") {
    const bool clean_start = GENERATE(false, true);
    const bool applied = GENERATE(false, true);
    ClaimingLeader leader;
    for (const char* client_id : {"c", "d", "e"})
        leader.import(client_id);
    for (const char* client_id : {"c", "d", "e"})
        leader.propose(client_id, "", clean_start);
    if (applied) CHECK(leader.commit());
    leader.propose("c", "bob");
    CHECK_FALSE(leader.commit());
}

TEST_CASE("An anonymous Attach that was lost with its term leaves the session unclaimed") {
    ClaimingLeader leader;
    leader.import("c");
    leader.propose("c", "");
    leader.lose_term();
    leader.propose("c", "alice");
    CHECK(leader.commit());
    CHECK_FALSE(leader.harness.state().unclaimed("c"));
}

}  // namespace
}  // namespace quorate::cluster::testing
