// What an admin request about one client, tenant or topic reads of a shard.
#include <algorithm>
#include <string>
#include <vector>

#include "broker/inspect/session_slice.h"
#include "proto/mqtt/topic.h"
#include "tests/unit/catch.h"
#include "tests/unit/shard/harness.h"

namespace quorate::cluster::testing {
namespace {

void store_session(Harness& harness, const std::string& client_id) {
    Attach attach;
    attach.client_id = client_id;
    attach.session_expiry_s = 60;
    attach.connection.incarnation = Harness::default_lane().incarnation;
    harness.apply(harness.header(), attach, false);
}

TEST_CASE("A list of one client ID or one tenant reads no other session") {
    Harness harness(ShardOptions(), 1);
    for (int at = 0; at < 100; ++at)
        store_session(harness, "device-" + std::to_string(at));
    for (const char* id : {"$tenant/a/1", "$tenant/b/1", "$tenant/a/2"})
        store_session(harness, id);
    const auto read = [&harness](std::string_view pattern, SessionId after = {}) {
        return broker::session_slice(harness.state(), pattern, after, 50);
    };
    const auto one = read("device-77");
    REQUIRE(one.size() == 1);
    CHECK(one[0].client_id == "device-77");
    CHECK(read("device-77", one[0].id).empty());
    CHECK(read("absent").empty());
    const auto of_tenant = read("$tenant/a/*");
    REQUIRE(of_tenant.size() == 2);
    CHECK(of_tenant[0].client_id == "$tenant/a/1");
    CHECK(read("$tenant/a/*", of_tenant[0].id).at(0).client_id == "$tenant/a/2");
    for (const char* pattern : {"", "device-*", "$tenant/*/1", "$tenant/a*"})
        CHECK(read(pattern).size() == 50);
}

TEST_CASE("The groups of a topic are found without a look at those of other topics") {
    Harness harness(ShardOptions(), 1);
    const auto declare = [&harness](const std::string& group) {
        harness.apply(harness.header(), DeclareQueue{group, QueueSettings{.limits = {9, 4096}}},
                      false);
    };
    for (int at = 0; at < 100; ++at) {
        declare("exact/jobs/" + std::to_string(at));
        declare("wild/sites/" + std::to_string(at) + "/#");
    }
    for (const char* filter : {"#", "+/7", "jobs/+", "jobs/7/#", "jobs/7/+", "jobs/7/x", "/+"})
        declare(std::string("other/") + filter);
    for (int loads = 0; loads < 2; ++loads) {
        for (const char* topic : {"jobs/7", "jobs/7/x", "sites/7", "sites/7/a/b", "/", "jobs"}) {
            const auto misses = [topic](const std::string& group) {
                return !mqtt::filter_matches(filter_of_group(group), topic);
            };
            std::vector<std::string> expected = harness.state().groups();
            REQUIRE(expected.size() == 207);
            std::erase_if(expected, misses);
            std::vector<std::string> found = harness.state().groups_near(topic);
            CHECK(found.size() <= expected.size() + 2);
            std::erase_if(found, misses);
            CHECK(found == expected);
        }
        harness.restart();
    }
}

TEST_CASE("A filter of prefixes covers every topic that a tenant can own") {
    const auto covers = [](std::string_view prefix, std::string_view topic) {
        PrefixFilter filter;
        filter.add(prefix);
        return filter.may_cover(prefix_hash(flat(topic, "")));
    };
    for (const std::string prefix : {"a/", "a/b/", "a/b/c/", "/a/", "tenants/", "tenants//",
                                     "tenants/a/", "tenants/a/b/", "tenantsx/", "$tenant/a/"}) {
        CAPTURE(prefix);
        for (const char* rest : {"", "x", "x/y", "/"})
            CHECK(covers(prefix, prefix + rest));
        CHECK(covers(prefix, prefix.substr(0, prefix.size() - 1)));
    }
    for (const auto& [prefix, others] : {std::pair("customers/bolt/", "customers/"),
                                         {"tenants/a/", "site-"},
                                         {"acme/", "site-"}}) {
        int covered = 0;
        for (int at = 0; at < 1000; ++at)
            covered += covers(prefix, others + std::to_string(at) + "/x") ? 1 : 0;
        CHECK(covered < 100);
    }
    CHECK(PrefixFilter().may_cover(prefix_hash("no message")));
}

TEST_CASE("A search passes over the messages of other prefixes, also after a restart") {
    Harness harness(ShardOptions(), 1);
    // Both get the first half of the messages as shared bodies, and one the rest in its records.
    for (const auto& [client, filter] : {std::pair("all", "#"), std::pair("some", "+/+/both")}) {
        store_session(harness, client);
        const SessionView view = harness.state().session(client).value();
        harness.apply(harness.header(),
                      Subscribe{view.id, view.epoch, {{filter, mqtt::QoS::AtLeastOnce}}});
    }
    harness.apply(harness.header(), DeclareQueue{"q/#", QueueSettings{.limits = {999, 1 << 20}}});
    for (int at = 1; at <= 40; ++at) {
        const std::string message = flat(
            std::string(at % 10 == 7 ? "tenants/a/" : "tenants/b/") + (at <= 20 ? "both" : "x"),
            std::string(200, 'p'));
        harness.apply(harness.header(), Enqueue{message, {}, {}});
        harness.apply(harness.header(), EnqueueGroup{"q/#", message, {}});
        harness.apply(harness.header(), Delay{message, static_cast<uint32_t>(100 + at)});
    }
    PrefixFilter filter;
    filter.add("tenants/a/");
    int passed = 0;
    const auto passes = [&](PrefixHash hash) { return !filter.may_cover(hash) && ++passed > 0; };
    for (int loads = 0; loads < 2; ++loads) {
        const ShardState& state = harness.state();
        const SessionId all = state.session("all").value().id;
        for (const auto& [after, last] : {std::pair(0U, 6U), {7, 16}, {17, 26}, {37, 40}}) {
            CHECK(state.pass_queue(all, MessageNumber(after), passes) == MessageNumber(last));
            CHECK(state.pass_group("q/#", MessageNumber(after), passes) == MessageNumber(last));
        }
        passed = 0;
        CHECK(state.pass_delayed({}, passes) != DelayedKey());
        CHECK(passed == 6);
        harness.restart();
    }
}

}  // namespace
}  // namespace quorate::cluster::testing
