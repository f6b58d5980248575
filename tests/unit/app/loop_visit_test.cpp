#include "broker/inspect/loop_visit.h"

#include <atomic>
#include <thread>

#include <quorate/v1/inspect.pb.h>

#include "tests/unit/app/front_end_rig.h"
#include "tests/unit/catch.h"

namespace quorate::broker::test {
namespace {

constexpr std::chrono::seconds kLong{20};

// Somebody who needs two turns, and is met in the second if at all.
LoopVisit::Turn second_turn(bool there) {
    return [there](FrontEnd&, uint32_t from, v1::ClientPage& out) -> uint32_t {
        if (from == 0) return 256;
        if (there) out.add_clients()->set_client_id("c");
        return 0;
    };
}

// The loop turns on this thread while another one asks.
Status find(FrontEndRig& rig, std::chrono::milliseconds within, bool there, v1::ClientPage& page) {
    const LoopVisit visit({&rig.front_end}, within);
    std::atomic<bool> over = false;
    Status found;
    std::thread asks([&] {
        found = visit.find(second_turn(there), page);
        over = true;
    });
    const bool answered = rig.until([&over] { return over.load(); });
    asks.join();
    REQUIRE(answered);
    return found;
}

}  // namespace

TEST_CASE("A client that was not met on all loops in time is not said to be away") {
    FrontEndRig rig;
    v1::ClientPage page;
    CHECK(find(rig, kLong, true, page).ok());
    CHECK(page.clients_size() == 1);
    page.Clear();
    CHECK(find(rig, kLong, false, page).ok());
    CHECK(page.end());
    CHECK(page.clients_size() == 0);
    page.Clear();
    CHECK(find(rig, std::chrono::milliseconds(0), false, page).error().code ==
          ErrorCode::Unavailable);
}

}  // namespace quorate::broker::test
