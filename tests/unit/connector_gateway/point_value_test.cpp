#include "broker/connector/gateway/point_value.h"

#include "tests/unit/catch.h"

namespace quorate::broker::connector::gateway {
namespace {

TEST_CASE("a number has changed only beyond the deadband, and any other value at once") {
    CHECK(beyond_deadband(0, UINT64_MAX, UINT64_MAX - 1));
    CHECK_FALSE(beyond_deadband(0, 1.5, 1.5));
    CHECK_FALSE(beyond_deadband(0.1, 0.3, 0.4));
    CHECK(beyond_deadband(0.1, 0.41, 0.3));
    CHECK(beyond_deadband(5, std::string("A"), std::string("B")));
    CHECK(beyond_deadband(5, true, false));
    CHECK(beyond_deadband(5, RawJson{"[1]"}, RawJson{"[2]"}));
    CHECK(beyond_deadband(5, int64_t{0}, std::string()));
}

TEST_CASE("a value fits a type only within its range and the limits, also after rounding") {
    const WriteLimits any;
    CHECK(*integer_of(UINT64_MAX, any, 0, UINT64_MAX) == UINT64_MAX);
    CHECK(*integer_of(3.0, any, 0, 255) == 3);
    for (const PointValue& value : {PointValue(int64_t{-1}), PointValue(256.0), PointValue(1.5),
                                    PointValue(true), PointValue(std::string("1")), null_value()})
        CHECK_FALSE(integer_of(value, any, 0, 255).ok());
    CHECK_FALSE(integer_of(int64_t{11}, {{}, 0, 10}, 0, 255).ok());
    CHECK(*float_of(0.1, {{}, 0, 0.1}) == 0.1F);
    CHECK_FALSE(float_of(1e39, any).ok());
    CHECK_FALSE(float_of(int64_t{16'777'219}, {{}, 0, 16'777'219}).ok());
    CHECK_FALSE(double_of(-1.0, {{}, 0, 1}).ok());
    CHECK(*boolean_of(std::string("on")));
    CHECK_FALSE(boolean_of(null_value()).ok());
}

}  // namespace
}  // namespace quorate::broker::connector::gateway
