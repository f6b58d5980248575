#include <utility>

#include "broker/connector/bacnet/values.h"
#include "proto/base/hex.h"
#include "tests/unit/catch.h"

namespace quorate::broker::connector::bacnet {
namespace {

constexpr Reference kSupply{{ObjectType::AnalogInput, 1}};

std::string bytes_of(std::string hex) {
    std::erase(hex, ' ');
    return decode_hex(hex).value();
}

// To a request with the invoke ID 7.
std::optional<Reply> reply_of(const std::string& apdu, Service service) {
    const std::string payload = bytes_of(apdu);
    return decode_answer({{}, {}, payload}, {service, {kSupply}}, 7);
}

std::string shown(const std::string& hex, Reference reference = {{}, Property::ObjectName}) {
    const Result<PointValue> value = decode_value(reference, bytes_of(hex));
    return value.ok() ? gateway::value_text(*value) : value.error().message;
}

std::string sent(ObjectType type, const PointValue& value) {
    const Reference reference{{type, 1}};
    const Encoded encoded = encode_value(reference, {{{}, -200, 300}, *type_of(reference)}, value);
    return encoded.ok() ? encode_hex(*encoded) : "rejected";
}

TEST_CASE("a routed write has its destination, value and priority") {
    const Request write{Service::WriteProperty, {kSupply}, bytes_of("4441ac0000"), 10};
    CHECK(encode_request(write, {2001, "\7"}, 3) ==
          bytes_of("810a001f 0124 07d1 0107 ff 0005030f 0c00000001 1955 3e4441ac00003f 490a"));
}

TEST_CASE("an answer needs the request's invoke ID, service, object, property and index") {
    const auto read = [](const char* apdu) { return reply_of(apdu, Service::ReadProperty); };
    CHECK(read("30070c 0c00000001 1955 3e 2105 3f")->values.at(0).value() == bytes_of("2105"));
    for (const char* other :
         {"30080c 0c00000001 1955 3e 2105 3f", "30070e 0c00000001 1955 3e 2105 3f",
          "30070c 0c00000002 1955 3e 2105 3f", "30070c 0c00000001 1956 3e 2105 3f",
          "30070c 0c00000001 1955 2901 3e 2105 3f", "20070c", "50070f 9101 911f", "700704"}) {
        CAPTURE(other);
        CHECK_FALSE(read(other));
    }
    CHECK(read("30070c 0c00000001 1955 3e 2105")->kind == Reply::Kind::Malformed);
    CHECK(read("3c0700040c 0c")->cause == "the answer is segmented");
    CHECK(read("50070c 9101 911f")->cause == "error unknown-object (class object)");
}

TEST_CASE("a write has certainly failed only after a refusal") {
    const auto failed = [](const char* apdu) {
        return reply_of(apdu, Service::WriteProperty)->left_unchanged();
    };
    CHECK(failed("50070f 9102 9128"));
    CHECK(failed("600709"));
    for (const char* open : {"20070f", "50070f 9100 911e", "50070f 9102", "600700", "710709"})
        CHECK_FALSE(failed(open));
}

TEST_CASE("each data type has its JSON, or an error that names the cause") {
    for (const auto& [hex, text] : std::initializer_list<std::pair<const char*, const char*>>{
             {"443dcccccd", "0.1"},
             {"447fc00000", "the value is NaN or infinite"},
             {"2508ffffffffffffffff", "18446744073709551615"},
             {"32ff38", "-200"},
             {"11 00 9103", "[true,null,3]"},
             {"7305e441", "\"\u00e4A\""},
             {"75050400e420ac", "\"\u00e4\u20ac\""},
             {"7505030001f600", "\"\U0001f600\""},
             {"7304d800", "the string is not valid in its character set"},
             {"720241", "character set 2 is not supported"},
             {"8205a0", "[true,false,true]"},
             {"620102", R"("AQI=")"},
             {"a47e03ff01 b40c05ffff", R"(["2026-03-*","12:05:*.*"])"},
             {"c400800003", R"("analog-value:3")"},
             {"0e19010f", "the value is a structure"},
             {"d100", "data type 13 is not supported"},
             {"4100", "the value has the wrong size for its type"}})
        CHECK(shown(hex) == text);
    CHECK(shown("9101", {{ObjectType::BinaryInput, 1}}) == "true");
    CHECK(shown("9102", {{ObjectType::BinaryInput, 1}}) ==
          "the value is neither active nor inactive");
    CHECK(shown("00", kSupply) == "the device gave null or a list instead of a value");
}

TEST_CASE("a name that declares UTF-8 and is none is read as ISO 8859-1") {
    CHECK(decode_name(bytes_of("7300c3a4")) == "\u00e4");
    CHECK(decode_name(bytes_of("7300e441")) == "\u00e4A");
    CHECK(decode_name(bytes_of("2105")).empty());
}

TEST_CASE("an I-Am that a BBMD forwards is not its own") {
    const auto answers = [](const std::string& bvlc) {
        const std::string datagram = bytes_of(bvlc + "0100 1000 c402000007");
        return decode_answer(decode_frame(datagram).value(), {Service::WhoIs}, 0).has_value();
    };
    CHECK(answers("810a000d"));
    CHECK_FALSE(answers("81040013 0a000002bac0"));
}

TEST_CASE("a command's value gets the type of its object, within the limits") {
    using enum ObjectType;
    CHECK(sent(AnalogValue, 21.5) == "4441ac0000");
    CHECK(sent(BinaryOutput, true) == "9101");
    CHECK(sent(IntegerValue, int64_t{-128}) == "3180");
    CHECK(sent(IntegerValue, uint64_t{128}) == "320080");
    CHECK(sent(AnalogValue, gateway::null_value()) == "00");
    CHECK(sent(AnalogValue, 300.5) == "rejected");
    CHECK(sent(AnalogValue, std::string("400")) == "rejected");
    CHECK(sent(AnalogValue, true) == "rejected");
    CHECK(sent(BinaryOutput, uint64_t{2}) == "rejected");
    CHECK(sent(MultiStateValue, uint64_t{0}) == "rejected");
    CHECK(sent(MultiStateValue, 1.5) == "rejected");
    CHECK(sent(PositiveIntegerValue, int64_t{-1}) == "rejected");
    CHECK_FALSE(encode_value({kSupply.object, Property::OutOfService}, {{}, DataType::Boolean},
                             gateway::null_value())
                    .ok());
}

}  // namespace
}  // namespace quorate::broker::connector::bacnet
