#include "broker/connector/definition/definition.h"

#include <array>

#include "broker/connector/bacnet/bacnet.h"
#include "tests/unit/catch.h"

namespace quorate::broker::connector::bacnet {
namespace {

// Empty: there is none.
std::string mistake_in(const std::string& device, const std::string& more = "",
                       bool needs_points = true) {
    static constexpr std::array kKinds{Kind{"bacnet", Queues::Commands, read_bacnet, ""}};
    const std::string text = "connectors:\n  c:\n    to: floor\n    bacnet:\n      devices:\n" +
                             ("        - {name: a, " + device + "}\n") + more;
    const auto read = read_definitions({text, "c.yaml", false, {}, needs_points}, kKinds);
    return read.ok() ? "" : read.error().message;
}

std::string with_point(const std::string& keys) {
    return "address: h, instance: 1, points: [{name: p, " + keys + "}]";
}

TEST_CASE("a BACnet definition names its mistakes") {
    const std::string points = ", instance: 1, points: [{name: p, object: '0:1'}]";
    const std::string write = "write: {max_age: 1s, priority: 8";
    for (const auto& [device, cause] : std::initializer_list<std::pair<std::string, const char*>>{
             {"address: 255.255.255.255" + points, "not a broadcast"},
             {"address: '[::1]'" + points, "IPv4"},
             {"address: h, network: 65535, mac: '01'" + points, "1 to 65534"},
             {"address: h, network: 1" + points, "mac"},
             {"address: h, network: 1, mac: 7" + points, "two hexadecimal digits"},
             {"address: h, network: 1, mac: ff" + points, "broadcast"},
             {"address: h", "instance"},
             {"address: h, instance: 1", "needs points"},
             {with_point("object: 'analog:1'"), "TYPE:INSTANCE"},
             {with_point("object: '0:4194303'"), "TYPE:INSTANCE"},
             {with_point("object: '0:1', property: 8"), "several properties"},
             {with_point("object: '2:1', write: {max_age: 1s}"), "priority"},
             {with_point("object: '2:1', write: {max_age: 1s, priority: 6}"), "7 to 16"},
             {with_point("object: '2:1', " + write + ", type: string}"), "leave it out"},
             {with_point("object: '5:1', " + write + ", max: 0}"), "max"},
             {with_point("object: '130:1', " + write + "}"), "write.type"}}) {
        const std::string mistake = mistake_in(device);
        CAPTURE(device, mistake);
        CHECK(mistake.find(cause) != std::string::npos);
    }
    const std::string sound =
        with_point("object: '2:1', property: high-limit, " + write + ", type: real}");
    CHECK(mistake_in(sound).empty());
    CHECK(mistake_in(sound, "    partitions: 2\n").find("no partitions") != std::string::npos);
    CHECK(mistake_in(sound, "      bind: eth0\n").find("IPv4") != std::string::npos);
    CHECK(mistake_in("address: h", "", false).empty());
}

}  // namespace
}  // namespace quorate::broker::connector::bacnet
