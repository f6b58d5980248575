#include "broker/frontend/client_history.h"

#include <string>

#include "proto/mqtt/cut_text.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

ClientHistory::Event history_event_at(int64_t ms) {
    ClientHistory::Event event;
    event.at = std::chrono::milliseconds(ms);
    return event;
}

TEST_CASE("client history: a flapping client replaces only its own events") {
    ClientHistory history(1);
    const uint64_t flapper = ClientHistory::kBuckets;  // in the bucket of key 0
    history.add(0, history_event_at(0));
    for (int64_t at = 1; at <= 1000; ++at)
        history.add(flapper, history_event_at(at));
    CHECK(history.events_of(0).size() == 1);
    const auto events = history.events_of(flapper);
    REQUIRE(events.size() == ClientHistory::kEventsPerClient);
    CHECK(events.front().at.count() == 1000);
    CHECK(events.back().at.count() == 951);
}

TEST_CASE("client history: the oldest events make room for those of new clients") {
    ClientHistory history(1);
    constexpr int kClients = 100'000;
    const auto key = [&history](int client) { return history.key_of(std::to_string(client)); };
    for (int client = 0; client < kClients; ++client)
        history.add(key(client), history_event_at(client));
    std::size_t older = 0;
    std::size_t newest = 0;
    for (int client = 0; client < kClients; ++client)
        (client < kClients - 15'000 ? older : newest) += history.events_of(key(client)).size();
    CHECK(newest == 15'000);
    CHECK(older + newest == ClientHistory::kBuckets * ClientHistory::kEventsPerBucket);
}

TEST_CASE("client history: a user name is cut between characters") {
    CHECK(mqtt::cut_text("ab", 2) == "ab");
    CHECK(mqtt::cut_text("a\xC3\xA9", 2) == "a...");
}

}  // namespace
}  // namespace quorate::broker
