#include <algorithm>
#include <random>
#include <string>
#include <vector>

#include <quorate/v1/inspect.pb.h>

#include "broker/admin/clients/delivery_verdict.h"
#include "broker/admin/clients/near_miss.h"
#include "broker/admin/clients/ranked_page.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

// The IDs of all pages, where each of `nodes` ranks its own clients first.
std::vector<std::string> page_through(v1::ClientSearchRequest request,
                                      const std::vector<std::vector<ClientPosition>>& nodes) {
    std::vector<std::string> out;
    for (;;) {
        const auto selection = ClientSelection::parse(request);
        REQUIRE(selection.ok());
        RankedPage merged(*selection);
        for (const std::vector<ClientPosition>& clients : nodes) {
            RankedPage own(*selection);
            for (const ClientPosition& each : clients)
                own.add(each);
            for (const ClientPosition& each : own.positions())
                merged.add(each);
            if (own.end()) merged.end_at(*own.end());
        }
        std::size_t bytes = 0;
        for (const ClientPosition& each : merged.positions()) {
            out.push_back(each.client_id);
            bytes += each.client_id.size();
        }
        REQUIRE(merged.positions().size() <= request.limit());
        REQUIRE(bytes <= RankedPage::kBytesMax);
        if (!merged.end()) return out;
        request.set_after(selection->cursor_of(*merged.end()));
    }
}

TEST_CASE("client search: merged pages are the sorted list, also when long IDs cut them") {
    std::mt19937 random(7);
    for (const bool descending : {false, true}) {
        std::vector<std::vector<ClientPosition>> nodes(3);
        std::vector<std::pair<int64_t, std::string>> sorted;
        for (int at = 0; at < 200; ++at) {
            const std::string id = std::to_string(at) + std::string(at % 5 == 0 ? 60'000 : 1, '.');
            const uint64_t queued = random() % 4 * 127;
            nodes[random() % 3].push_back({number_key(queued), id});
            sorted.emplace_back(static_cast<int64_t>(queued) * (descending ? -1 : 1), id);
        }
        std::ranges::sort(sorted);
        v1::ClientSearchRequest request;
        request.set_sort("queued");
        request.set_descending(descending);
        for (const uint32_t limit : {7U, 500U}) {
            request.set_limit(limit);
            CHECK(std::ranges::equal(page_through(request, nodes), sorted, {}, {},
                                     [](const auto& each) { return each.second; }));
        }
    }
}

TEST_CASE("client search: a cursor is valid only for its own order") {
    v1::ClientSearchRequest request;
    request.set_after(ClientSelection::parse(request)->cursor_of({"", "a"}));
    CHECK(ClientSelection::parse(request).ok());
    request.set_descending(true);
    CHECK(!ClientSelection::parse(request).ok());
    for (const char* after : {"client_id.desc.", "client_id.desc..6", "client_id.desc.zz.61"}) {
        request.set_after(after);
        CHECK(!ClientSelection::parse(request).ok());
    }
}

TEST_CASE("near miss: common mistakes are named, and unrelated filters are not") {
    const auto says = [](const char* filter, const char* topic, const char* part) {
        return near_miss(filter, topic).find(part) != std::string_view::npos;
    };
    CHECK(says("#", "$SYS/a", "begin with $"));
    CHECK(says("A/+", "a/b", "letter case"));
    CHECK(says("a/b ", "a/b", "white space"));
    CHECK(says("a/#", "/a/b", "leading slash"));
    CHECK(says("a/b", "a/b/", "trailing slash"));
    CHECK(says("a/*", "a/b/c", "not a wildcard"));
    CHECK(says("a/c", "a/b/c", "level more"));
    CHECK(says("b/#", "a/b/c", "level more"));
    CHECK(says("a/+/+", "a/b", "level fewer"));
    CHECK(near_miss("x/#", "a/b").empty());
    CHECK(near_miss("A/#", "a" + std::string(65'000, '/')).empty());
    CHECK(near_miss("a/x/#", "a/b").empty());
    CHECK(near_miss("a/x", "a/b").empty());
    CHECK(near_miss("x", "a").empty());
}

struct DurableSubscriber {
    DurableSubscriber() {
        facts.set_leads_shard(true);
        for (v1::Client* client : {facts.mutable_connection()->mutable_client(), &session()}) {
            client->set_node(2);
            client->set_durable(true);
            client->set_queue_messages_max(10);
        }
        v1::DeliveryPart::Filter& filter = *facts.mutable_session()->add_filters();
        filter.set_filter("a/#");
        filter.set_qos(1);
    }
    v1::Client& session() { return *facts.mutable_session()->mutable_client(); }
    std::string outcome() {
        reply.Clear();
        judge_delivery(facts, route, reply);
        return reply.outcome();
    }

    v1::DeliveryPart facts;
    DeliveryRoute route;
    v1::DeliveryExplainReply reply;
};

TEST_CASE("delivery verdict: a missing fact makes the outcome unknown") {
    DurableSubscriber client;
    REQUIRE(client.outcome() == "delivered");
    SECTION("its node") {
        client.facts.clear_connection();
    }
    SECTION("its shard") {
        client.facts.clear_session();
        client.facts.set_leads_shard(false);
    }
    SECTION("the topic's shard") {
        client.route.topic_has_leader = false;
    }
    SECTION("the members of its group") {
        client.facts.mutable_session()->mutable_filters(0)->set_filter("$share/g/a/#");
    }
    CHECK(client.outcome() == "unknown");
}

TEST_CASE("delivery verdict: a full queue is judged by its policy") {
    DurableSubscriber client;
    client.session().set_queued(10);
    client.session().set_queue_policy("reject");
    CHECK(client.outcome() == "not_delivered");
    client.session().set_queue_policy("pace");
    client.session().set_pace_delay_ms(40);
    CHECK(client.outcome() == "unknown");
    CHECK(client.reply.DebugString().find("held for 40 ms") != std::string::npos);
    client.facts.clear_connection();
    client.session().set_node(0);
    client.session().set_evicted(true);
    CHECK(client.outcome() == "queued");
    CHECK(client.reply.DebugString().find("disconnected for a full queue") != std::string::npos);
}

}  // namespace
}  // namespace quorate::broker
