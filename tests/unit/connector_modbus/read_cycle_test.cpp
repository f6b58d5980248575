#include "broker/connector/modbus/read_cycle.h"

#include <map>

#include "tests/unit/catch.h"

namespace quorate::broker::connector::modbus {
namespace {

struct CycleLog {
    std::vector<Request> requests;
    std::map<std::size_t, std::string> values;
};

// Each register holds its address. Reading `faulty` raises the exception.
CycleLog read_all(const std::vector<Point>& points, int faulty = -1,
                  Exception exception = Exception::IllegalAddress) {
    CycleLog log;
    for (ReadCycle cycle(points, sorted_points(points, 1)); !cycle.done();) {
        const Request request = log.requests.emplace_back(cycle.request());
        Reply reply;
        for (int at = request.address; at < request.address + request.count; ++at)
            reply.words.push_back(static_cast<uint16_t>(at));
        if (faulty >= request.address && faulty < request.address + request.count)
            reply = {Reply::Kind::Refused, {}, "refused", exception};
        for (const Reading& each : cycle.on_reply(reply)) {
            const std::string text = each.value.ok() ? value_text(*each.value) : "bad";
            REQUIRE(log.values.emplace(each.point, text).second);
        }
    }
    REQUIRE(log.values.size() == points.size());
    return log;
}

std::vector<Point> adjacent(Table table, Type type, int count) {
    std::vector<Point> points;
    points.reserve(static_cast<std::size_t>(count));
    for (int i = 0; i < count; ++i)
        points.push_back({"p", table, static_cast<uint16_t>(i * width_of(type)), type});
    return points;
}

TEST_CASE("adjacent and overlapping points share a request, and a hole or a table ends it") {
    const CycleLog log = read_all({{"a", Table::Holding, 14},
                                   {"b", Table::Holding, 10, Type::Uint32},
                                   {"c", Table::Input, 15},
                                   {"d", Table::Holding, 12},
                                   {"e", Table::Holding, 11},
                                   {"f", Table::Input, 65535}});
    CHECK(log.requests == std::vector<Request>{{Table::Holding, 10, 3},
                                               {Table::Holding, 14, 1},
                                               {Table::Input, 15, 1},
                                               {Table::Input, 65535, 1}});
    CHECK(log.values.at(1) == "655371");
    CHECK(log.values.at(3) == "12");
    CHECK(log.values.at(4) == "11");
}

TEST_CASE("a request has at most 125 registers or 2000 bits, and never splits a point") {
    CHECK(read_all(adjacent(Table::Holding, Type::Uint16, 126)).requests ==
          std::vector<Request>{{Table::Holding, 0, 125}, {Table::Holding, 125, 1}});
    CHECK(read_all(adjacent(Table::Input, Type::Uint32, 63)).requests ==
          std::vector<Request>{{Table::Input, 0, 124}, {Table::Input, 124, 2}});
    CHECK(read_all(adjacent(Table::Coil, Type::Bit, 2001)).requests ==
          std::vector<Request>{{Table::Coil, 0, 2000}, {Table::Coil, 2000, 1}});
}

TEST_CASE("an exception is narrowed down to its point") {
    const CycleLog log = read_all(adjacent(Table::Holding, Type::Uint16, 64), 37);
    CHECK(log.requests.size() == 13);
    for (const auto& [point, text] : log.values)
        CHECK(text == (point == 37 ? "bad" : std::to_string(point)));
}

TEST_CASE("a busy device is not asked point by point") {
    const CycleLog log = read_all(adjacent(Table::Holding, Type::Uint16, 64), 0, Exception::Busy);
    CHECK(log.requests.size() == 1);
    CHECK(log.values.at(63) == "bad");
}

TEST_CASE("the bits of a refused register are not asked one by one") {
    std::vector<Point> points(16, Point{"bit", Table::Holding, 1});
    points.push_back({"other", Table::Holding, 2});
    CHECK(read_all(points, 1).requests.size() == 3);
}

}  // namespace
}  // namespace quorate::broker::connector::modbus
