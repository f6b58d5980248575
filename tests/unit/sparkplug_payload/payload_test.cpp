#include "proto/sparkplug/payload.h"

#include <string>

#include "proto/sparkplug/metric_values.h"
#include "proto/sparkplug/topic.h"
#include "tests/unit/catch.h"
#include "tests/unit/sparkplug_payload/wire.h"

namespace quorate::sparkplug {
namespace {

using namespace wire;

std::string hex(const std::string& digits) {
    std::string out;
    for (std::size_t at = 0; at < digits.size(); at += 2)
        out.push_back(static_cast<char>(std::stoi(digits.substr(at, 2), nullptr, 16)));
    return out;
}

std::string json(const std::string& payload, const BirthMetrics* birth = nullptr) {
    const auto out = to_json(payload, birth);
    return out.ok() ? *out : "error: " + out.error().message;
}

// "TYPE VALUE" of the only metric.
std::string only(const std::string& payload) {
    const auto values = metric_values(payload, nullptr, 2).value();
    REQUIRE(values.first.size() == 1);
    return std::string(values.first[0].datatype) + " " + values.first[0].value;
}

std::string array(uint64_t datatype, const std::string& digits) {
    return only(metric(typed(datatype) + bytes(16, hex(digits))));
}

TEST_CASE("topics have a group, a type, an edge node and, by type, a device", "[sparkplug]") {
    const auto device = parse_topic("spBv1.0/g/DBIRTH/e/d");
    REQUIRE(device);
    CHECK((device->group == "g" && device->edge_node == "e" && device->device == "d"));
    CHECK((device->type == MessageType::DBirth && device->birth()));
    CHECK(parse_topic("spBv1.0/g/NDEATH/e")->type == MessageType::NDeath);
    CHECK(parse_topic("spBv1.0/STATE/NCMD/e")->type == MessageType::NCmd);
    CHECK(parse_topic("spBv1.0/g/DCMD/e/d")->type == MessageType::DCmd);
    for (const char* other :
         {"", "spBv1.0", "spBv1.0/", "spBv1.0/STATE/host", "spBv1.0/g/NDATA", "spBv1.0/g/NDATA/",
          "spBv1.0//NDATA/e", "spBv1.0/g/NDATA/e/", "spBv1.0/g/NDATA/e/d", "spBv1.0/g/DDATA/e",
          "spBv1.0/g/DDATA/e/d/x", "spBv1.0/g/ndata/e", "spAv1.0/g/NDATA/e",
          "$sparkplug/certificates/spBv1.0/g/NBIRTH/e"}) {
        INFO(other);
        CHECK_FALSE(parse_topic(other));
    }
}

// The bytes are what the npm package sparkplug-payload encodes for these values.
TEST_CASE("values as the JavaScript client sends them", "[sparkplug]") {
    CHECK(only(hex("120820015080ffffff0f")) == "Int8 -128");
    CHECK(only(hex("1208200250fcffffff0f")) == "Int16 -4");
    CHECK(only(hex("12082003508080808008")) == "Int32 -2147483648");
    CHECK(only(hex("120d20045880808080808080808001")) == "Int64 -9223372036854775808");
    CHECK(only(hex("1205200550ff01")) == "UInt8 255");
    CHECK(only(hex("1206200650ffff03")) == "UInt16 65535");
    CHECK(only(hex("1208200758ffffffff0f")) == "UInt32 4294967295");
    CHECK(only(hex("120d200858ffffffffffffffffff01")) == "UInt64 18446744073709551615");
    CHECK(only(hex("1207200965cdcccc3d")) == "Float 0.1");
    CHECK(only(hex("12072009650000c07f")) == "Float \"NaN\"");
    CHECK(only(hex("120b200a69000000000000f0ff")) == "Double \"-Infinity\"");
    CHECK(only(hex("120b200a699c7500883ce4377e")) == "Double 1e+300");
    CHECK(only(hex("1204200b7001")) == "Boolean true");
    CHECK(only(hex("1208200c7a04c3a9220a")) == "String \"\xC3\xA9\\\"\\n\"");
    CHECK(only(hex("1209200d5880d095ffbc31")) == "DateTime 1700000000000");
    CHECK(only(hex("1205200e7a0174")) == "Text \"t\"");
    CHECK(only(hex("1205200f7a0175")) == "UUID \"u\"");
    CHECK(only(hex("1207201182010200ff")) == "Bytes \"AP8=\"");
    CHECK(only(hex("12082012820103616263")) == "File \"YWJj\"");
    CHECK(only(hex("120420033801")) == "Int32 null");
}

TEST_CASE("data sets, templates and properties as the JavaScript client sends them",
          "[sparkplug]") {
    CHECK(only(hex("122b20108a012608021201611201621801180c220d0a0608ffffffff0f0a0332017822090a0208"
                   "020a03320179")) ==
          R"(DataSet {"columns":["a","b"],"types":["Int8","String"],"rows":[[-1,"x"],[2,"y"]]})");
    CHECK(only(hex("122720139201220a0131120b0a0173200150fdffffff0f1a0b0a0170100218feffffff0f22016d"
                   "2800")) ==
          R"(Template {"version":"1","template_ref":"m","is_definition":false,)"
          R"("parameters":[{"name":"p","datatype":"Int16","value":-2}],)"
          R"("metrics":[{"name":"s","datatype":"Int8","value":-3}]})");
    CHECK(json(hex(
              "124c0a016110031805200128013001420518032a01664a340a01750a016e0a016c1205080c4201"
              "43120408011001121c081552180a160a016b121108144a0d0a01691208080318ffffffff0f5001")) ==
          R"({"metrics":[{"name":"a","alias":3,"timestamp":5,"datatype":"Int8",)"
          R"("is_historical":true,"is_transient":true,"metadata":{"size":3,"file_name":"f"},)"
          R"("properties":{"u":{"datatype":"String","value":"C"},)"
          R"("n":{"datatype":"Int8","value":null},"l":{"datatype":"PropertySetList","value":)"
          R"([{"k":{"datatype":"PropertySet","value":{"i":{"datatype":"Int32","value":-1}}}}]}},)"
          R"("value":1}]})");
}

TEST_CASE("integers in their own width, or in the other field", "[sparkplug]") {
    CHECK(only(metric(typed(1) + integer(0xFF))) == "Int8 -1");
    CHECK(only(metric(typed(2) + integer(0x8000))) == "Int16 -32768");
    CHECK(only(metric(typed(2) + integer(0x7FFF))) == "Int16 32767");
    CHECK(only(metric(typed(3) + integer(UINT64_MAX))) == "Int32 -1");
    CHECK(only(metric(typed(3) + number(11, UINT64_MAX))) == "Int32 -1");
    CHECK(only(metric(typed(7) + integer(UINT32_MAX))) == "UInt32 4294967295");
    CHECK(only(metric(typed(99) + integer(UINT32_MAX))) == " \"untyped:4294967295\"");
}

TEST_CASE("arrays are packed little-endian", "[sparkplug]") {
    CHECK(array(22, "ff7f") == "Int8Array [-1,127]");
    CHECK(array(23, "feff0001") == "Int16Array [-2,256]");
    CHECK(array(24, "fdffffff") == "Int32Array [-3]");
    CHECK(array(25, "fcffffffffffffff") == "Int64Array [-4]");
    CHECK(array(26, "ff00") == "UInt8Array [255,0]");
    CHECK(array(27, "feff") == "UInt16Array [65534]");
    CHECK(array(28, "ffffffff") == "UInt32Array [4294967295]");
    CHECK(array(29, "ffffffffffffffff") == "UInt64Array [18446744073709551615]");
    CHECK(array(30, "0000c03f0000807f") == "FloatArray [1.5,\"Infinity\"]");
    CHECK(array(31, "00000000000004c0") == "DoubleArray [-2.5]");
    CHECK(array(32, "03000000bf") == "BooleanArray [true,false,true]");
    CHECK(array(33, "610000626300") == R"(StringArray ["a","","bc"])");
    CHECK(array(34, "e803000000000000") == "DateTimeArray [1000]");
    CHECK(array(24, "") == "Int32Array []");
    CHECK(array(24, "616263") == "Int32Array \"YWJj\"");
    CHECK(array(32, "ffffffff0000") == "BooleanArray \"/////wAA\"");
}

TEST_CASE("bytes that are not UTF-8 are replaced", "[sparkplug]") {
    const std::string payload = metric(named("a\xFF") + bytes(15, "\xC3"));
    CHECK(json(payload) ==
          "{\"metrics\":[{\"name\":\"a\xEF\xBF\xBD\",\"value\":\"\xEF\xBF\xBD\"}]}");
    CHECK(metric_values(payload, nullptr, 1)->first.at(0).name == "a\xEF\xBF\xBD");
}

TEST_CASE("control characters have JSON's short escapes, and DEL has none", "[sparkplug]") {
    CHECK(json(metric(named("\b\n\x1f\x7f"))).find("\"\\b\\n\\u001f\x7f\"") == 20);
}

TEST_CASE("a birth, or its excerpt, supplies names and types", "[sparkplug]") {
    const auto birth = BirthMetrics::parse(
        metric(named("a") + aliased(0) + typed(2)) + metric(named("b") + typed(1)) +
        metric(named("unused") + aliased(7) + typed(1)) + metric(named("c") + aliased(5)) +
        metric(named("d") + aliased(5)) +
        metric(named("t") + aliased(2) + typed(19) + members(metric(named("b") + typed(2)))));
    REQUIRE(birth.ok());
    const std::string data = number(1, 1) + number(3, 2) + metric(aliased(0) + integer(0xFFFC)) +
                             metric(named("b") + integer(0xFF)) + metric(aliased(5)) +
                             metric(aliased(2) + members(metric(named("b") + integer(0xFF))));
    const std::string expected =
        R"({"timestamp":1,"seq":2,"metrics":[{"name":"a","alias":0,"datatype":"Int16","value":-4},)"
        R"({"name":"b","datatype":"Int8","value":-1},{"alias":5},)"
        R"({"name":"t","alias":2,"datatype":"Template",)"
        R"("value":{"metrics":[{"name":"b","datatype":"Int16","value":255}]}}]})";
    CHECK(json(data, &*birth) == expected);
    const auto part = BirthMetrics::parse(birth->excerpt(data).value());
    CHECK(json(data, &*part) == expected);
    CHECK(part->by_alias(7).name.empty());
    CHECK(part->bytes() < birth->bytes());
    const auto values = metric_values(data, &*birth, 1).value();
    CHECK((values.first.at(0).name == "a" && values.first.at(0).timestamp == 1));
    CHECK(values.omitted == 3);
}

TEST_CASE("malformed, deep and large payloads are refused", "[sparkplug]") {
    CHECK(json("") == R"({"metrics":[]})");
    for (const std::string& bad : {hex("1205"), hex("00"), hex("0c"), std::string("hello")}) {
        CHECK(json(bad).starts_with("error: not a Sparkplug B payload"));
        CHECK_FALSE(BirthMetrics::parse(bad).ok());
        CHECK_FALSE(with_timestamp(bad, 1).ok());
    }
    std::string nested;
    for (int depth = 1; depth <= 17; ++depth) {
        nested = metric(members(nested));
        CHECK(to_json(nested, nullptr).ok() == (depth <= 16));
    }
    CHECK(json(bytes(5, std::string(4U << 20U, 'x'))).ends_with("the limit of 4 MiB"));
    const auto birth = BirthMetrics::parse(metric(named(std::string(1024, 'n')) + aliased(1)));
    std::string many;
    for (int count = 0; count < 33'000; ++count)
        many += metric(aliased(1));
    CHECK(json(many, &*birth).ends_with("the limit of 32 MiB"));
    CHECK(birth->excerpt(many)->size() < 1100);
}

TEST_CASE("a new timestamp leaves the rest, unknown fields included", "[sparkplug]") {
    const std::string rest = metric(named("bdSeq") + number(3, 4)) + bytes(9, "extension");
    CHECK(with_timestamp(number(1, 4) + rest, 300).value() == number(1, 300) + rest);
    CHECK(with_timestamp(rest, 300).value() == number(1, 300) + rest);
}

}  // namespace
}  // namespace quorate::sparkplug
