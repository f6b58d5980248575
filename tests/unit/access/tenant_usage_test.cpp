#include "broker/tenants/tenant_usage.h"

#include "tests/unit/catch.h"

namespace quorate::broker {

TEST_CASE("A tenant's connections count on all nodes, and a takeover needs no room", "[G17]") {
    TenantUsage usage("acme");
    usage.set_quotas({.connections = 2});
    REQUIRE(usage.enter(1));
    usage.settle({.connections = 1, .clients = {2}});
    CHECK_FALSE(usage.enter(3));
    CHECK(usage.enter(1));
    usage.leave(1);
    CHECK_FALSE(usage.enter(3));
    CHECK(usage.enter(2));
    usage.leave(2);
    usage.leave(1);
    CHECK(usage.enter(3));
    CHECK(usage.read().refused == 2);
}

TEST_CASE("A tenant above a retained quota can still update and shrink its topics", "[G17]") {
    TenantUsage usage("acme");
    usage.set_quotas({.retained = 2, .retained_bytes = 100});
    REQUIRE(usage.may_retain(40, std::nullopt));
    CHECK_FALSE(usage.may_retain(61, std::nullopt));
    usage.settle({.retained = 5, .retained_bytes = 500});
    CHECK_FALSE(usage.may_retain(1, std::nullopt));
    CHECK_FALSE(usage.may_retain(41, 40));
    CHECK(usage.may_retain(40, 40));
    CHECK(usage.may_retain(10, 40));
    CHECK(usage.read().retained_bytes == 10);
}

TEST_CASE("Nodes share a tenant's publish rate by their demand", "[G17]") {
    CHECK(rate_share(100, {{}, {}}) == 1);
    CHECK(rate_share(100, {{25, false}, {}}) == 0.75);
    CHECK(rate_share(100, {{90, false}}) == 0.5);
    CHECK(rate_share(100, {{100, true}, {0, true}, {50, true}}) == 0.25);
}

}  // namespace quorate::broker
