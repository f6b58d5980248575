#include "broker/connector/modbus/pacer.h"

#include "tests/unit/catch.h"

namespace quorate::broker::connector::modbus {
namespace {

TEST_CASE("dead units get half of the time, in turn, and one that stops asking loses its place") {
    Pacer pacer;
    const auto postpones = [&pacer](int now, uint8_t unit, bool doubtful = true) {
        Request request;
        request.unit = unit;
        request.doubtful = doubtful;
        return pacer.postpones(Milliseconds(now), request);
    };
    pacer.on_reply(Milliseconds(0), Milliseconds(0), 1, {});
    pacer.on_reply(Milliseconds(0), Milliseconds(1000), 2, {Reply::Kind::Lost});
    CHECK_FALSE(postpones(1000, 1, false));
    CHECK(postpones(1000, 3));
    CHECK(postpones(1010, 4));
    CHECK(postpones(1999, 2));
    CHECK(postpones(2000, 2));
    CHECK_FALSE(postpones(2010, 3));
    CHECK(postpones(2050, 2));
    CHECK_FALSE(postpones(2300, 2));
}

}  // namespace
}  // namespace quorate::broker::connector::modbus
