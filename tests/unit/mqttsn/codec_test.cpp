#include "broker/mqttsn/codec.h"

#include <string>

#include "broker/mqttsn/sleeper_table.h"
#include "tests/unit/catch.h"

namespace quorate::broker::mqttsn::test {
namespace {

using namespace std::string_view_literals;

void check_wire(const Message& message, std::string_view wire) {
    CAPTURE(static_cast<int>(message.type));
    std::string out;
    encode(message, out);
    CHECK(out == std::string(wire));
    CHECK(encoded_size(message) == wire.size());
    CHECK((decode(as_bytes(wire)) == message));
}

}  // namespace

TEST_CASE("messages have the layout of the specification") {
    using enum Type;
    check_wire({.type = Advertise, .number = 1, .duration = 0x0203}, "\5\0\1\2\3"sv);
    check_wire({.type = SearchGw, .number = 2}, "\3\1\2");
    check_wire({.type = GwInfo, .number = 1}, "\3\2\1");
    check_wire({.type = Connect, .flags = 4, .number = 1, .duration = 0x0102, .data = "id"},
               "\x08\4\4\1\1\2id");
    check_wire({.type = Connack, .code = ReturnCode::NotSupported}, "\3\5\3");
    check_wire({.type = WillTopic, .flags = 0x30, .data = "w"}, "\4\7\x30w");
    check_wire({.type = WillTopic}, "\2\7");
    check_wire({.type = Register, .topic_id = 0x0102, .message_id = 0x0304, .data = "t"},
               "\7\x0A\1\2\3\4t");
    check_wire({.type = Puback, .topic_id = 0x0102, .message_id = 0x0304}, "\7\x0D\1\2\3\4\0"sv);
    check_wire({.type = Publish, .flags = 0x61, .topic_id = 0x0102, .data = "p"},
               "\x08\x0C\x61\1\2\0\0p"sv);
    check_wire({.type = Pubrel, .message_id = 0x0102}, "\4\x10\1\2");
    check_wire({.type = Subscribe, .flags = 0x20, .message_id = 0x0102, .data = "#"},
               "\6\x12\x20\1\2#");
    check_wire({.type = Suback, .flags = 0x20, .topic_id = 0x0102, .message_id = 0x0304},
               "\x08\x13\x20\1\2\3\4\0"sv);
    check_wire({.type = Pingreq, .data = "id"}, "\4\x16id");
    check_wire({.type = Disconnect}, "\2\x18");
    check_wire({.type = Disconnect, .duration = 0x0102}, "\4\x18\1\2");
}

TEST_CASE("the length has three bytes above 255") {
    const std::string fits(253, 'x');
    check_wire({.type = Type::WillMsg, .data = fits}, "\xFF\x09" + fits);
    const std::string longer(254, 'x');
    check_wire({.type = Type::WillMsg, .data = longer}, "\1\1\2\x09" + longer);
    CHECK((decode(as_bytes("\1\0\4\x17"sv)) == Message{.type = Type::Pingresp}));
}

TEST_CASE("malformed datagrams are refused") {
    for (const std::string_view wire :
         {""sv, "\0"sv, "\1"sv, "\1\0\3"sv, "\2"sv, "\3\x17"sv, "\2\x17x"sv, "\3\x17x"sv, "\2\3"sv,
          "\3\x18\1"sv, "\5\4\4\1\0"sv, "\6\x0C\0\0\1\0"sv, "\6\x12\1\0\1x"sv,
          "\4\xFE\0\1\2\x17"sv}) {
        CAPTURE(std::string(wire));
        CHECK_FALSE(decode(as_bytes(wire)).has_value());
    }
}

TEST_CASE("no failure of MQTT becomes an acceptance") {
    for (unsigned code = 0; code <= UINT8_MAX; ++code) {
        const bool accepted =
            return_code(static_cast<mqtt::ReasonCode>(code)) == ReturnCode::Accepted;
        CHECK(accepted == (code < 0x80));
    }
}

TEST_CASE("the sleeper table forgets a sleep that is over, and is bounded") {
    SleeperTable table;
    const LoopTime now{5'000};
    CHECK(table.find(1, now) == nullptr);
    table.put(1, "first", now, 10, true);
    table.put(1, "second", now, 10, true);
    REQUIRE(table.find(1, now) != nullptr);
    CHECK(std::string(table.find(1, now)->client_id()) == "second");
    CHECK(table.find(1, now + LoopTime(10'000)) == nullptr);
    table.put(1, std::string(SleeperTable::kClientIdBytesMax + 1, 'x'), now, 10, true);
    CHECK(table.find(1, now) == nullptr);

    const uint64_t addresses = SleeperTable::kSlotsMax + 100;
    for (uint64_t address = 0; address < addresses; ++address)
        table.put(address, "c", now, 10, true);
    std::size_t kept = 0;
    for (uint64_t address = 0; address < addresses; ++address)
        kept += table.find(address, now) != nullptr ? 1U : 0U;
    CHECK(kept == SleeperTable::kSlotsMax);
}

}  // namespace quorate::broker::mqttsn::test
