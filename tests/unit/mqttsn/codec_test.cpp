#include "broker/edge/mqttsn/codec.h"

#include <string>

#include "broker/edge/mqttsn/notes.h"
#include "broker/edge/mqttsn/sleeper_table.h"
#include "broker/frontend/gateway_transport.h"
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
         {""sv, "\0"sv, "\1"sv, "\1\0\3"sv, "\2"sv, "\3\x17"sv, "\1\0\2\x17"sv, "\3\x17x"sv,
          "\2\3"sv, "\3\x18\1"sv, "\5\4\4\1\0"sv, "\6\x0C\0\0\1\0"sv, "\6\x12\1\0\1x"sv,
          "\4\xFE\0\1\2\x17"sv}) {
        CAPTURE(std::string(wire));
        CHECK_FALSE(decode(as_bytes(wire)).has_value());
    }
}

TEST_CASE("what follows the length of a message is padding") {
    CHECK((decode(as_bytes("\2\x17\0"sv)) == Message{.type = Type::Pingresp}));
    CHECK((decode(as_bytes("\3\x16xy"sv)) == Message{.type = Type::Pingreq, .data = "x"}));
    CHECK((decode(as_bytes("\1\0\4\x18\0\7"sv)) == Message{.type = Type::Disconnect}));
}

TEST_CASE("notes keep their bytes and their bound, and others count as none") {
    Notes notes{.known_topics = {1, 0x0203}};
    notes.unanswered[1] = {0x01020304, 5, 6, 7, 8};
    const std::string bytes = encode_notes(notes);
    CHECK(bytes == std::string("\1\0\1\4\3\2\1\5\0\6\0\7\0\x08\0\0\1\0\3\2"sv));
    CHECK((decode_notes(bytes) == notes));
    for (const std::string& other : {std::string(), "\2" + bytes.substr(1), bytes + "x"})
        CHECK_FALSE(decode_notes(other).has_value());
    notes.known_topics.resize(UINT16_MAX, 1);
    CHECK(encode_notes(notes).size() == GatewayTransport::kNotesBytesMax);
}

TEST_CASE("no failure of MQTT becomes an acceptance") {
    for (unsigned code = 0; code <= UINT8_MAX; ++code) {
        const bool accepted =
            return_code(static_cast<mqtt::ReasonCode>(code)) == ReturnCode::Accepted;
        CHECK(accepted == (code < 0x80));
    }
}

TEST_CASE("the sleeper table soon forgets an address, and is bounded") {
    SleeperTable table(LoopTime(20'000));
    const LoopTime now{5'000};
    CHECK_FALSE(table.find(1, now).has_value());
    table.put(1, Sleeper{"first", now, 10, true});
    table.put(1, Sleeper{"second", now, 10, true});
    CHECK(table.find(1, now).value_or(Sleeper{}).client_id == "second");
    CHECK_FALSE(table.find(1, now + LoopTime(10'000)).has_value());
    table.put(1, Sleeper{"long", now, 3'600, true});
    CHECK(table.find(1, now + LoopTime(19'999)).has_value());
    CHECK_FALSE(table.find(1, now + LoopTime(20'000)).has_value());
    table.put(1, Sleeper{std::string(SleeperTable::kClientIdBytesMax + 1, 'x'), now, 10, true});
    CHECK_FALSE(table.find(1, now).has_value());

    const uint64_t addresses = SleeperTable::kSlotsMax + 100;
    for (uint64_t address = 0; address < addresses; ++address)
        table.put(address, Sleeper{"c", now, 10, true});
    std::size_t kept = 0;
    for (uint64_t address = 0; address < addresses; ++address)
        kept += table.find(address, now) ? 1U : 0U;
    CHECK(kept == SleeperTable::kSlotsMax);
}

}  // namespace quorate::broker::mqttsn::test
