#include "proto/mqtt/message.h"

#include <string>

#include "proto/mqtt/origin.h"
#include "proto/mqtt/packets.h"
#include "tests/unit/catch.h"

using namespace quorate::mqtt;

namespace {

MessageView sample() {
    MessageView message;
    message.topic = "plant/7/temp";
    message.payload = std::string_view("21.5\0C", 6);
    message.forward = std::string_view("\x01\x01", 2);
    message.message_expiry_s = 60;
    message.qos = QoS::ExactlyOnce;
    message.retain = true;
    message.publisher = 0x0123456789ABCDEFU;
    return message;
}

}  // namespace

TEST_CASE("an encoded message decodes to itself") {
    for (const bool expires : {false, true}) {
        for (const bool retain : {false, true}) {
            for (const QoS qos : {QoS::AtMostOnce, QoS::AtLeastOnce, QoS::ExactlyOnce}) {
                MessageView message = sample();
                message.qos = qos;
                message.retain = retain;
                if (!expires) message.message_expiry_s.reset();
                std::string out = "before";
                encode_message(out, message);
                REQUIRE(out.size() == 6 + encoded_message_size(message));
                const auto decoded = decode_message(std::string_view(out).substr(6));
                REQUIRE(decoded.has_value());
                CHECK(*decoded == message);
            }
        }
    }
    std::string out;
    encode_message(out, MessageView{});
    CHECK(out.size() == 24);
    CHECK(decode_message(out) == MessageView{});
}

TEST_CASE("who left a will travels with it, and an author that is cut off spoils the message") {
    MessageView message = sample();
    message.author = "\x01 alice";
    std::string out;
    encode_message(out, message);
    REQUIRE(out.size() == encoded_message_size(message));
    CHECK(decode_message(out) == message);
    CHECK(Message(message).view().author.empty());
    for (std::size_t size = 0; size < out.size(); ++size)
        CHECK_FALSE(decode_message(std::string_view(out).substr(0, size)).has_value());
    for (const char last : {'\0', '\x08', '\x7F'}) {
        std::string bad = out;
        bad[bad.size() - 4] = last;
        CHECK_FALSE(decode_message(bad).has_value());
    }
}

TEST_CASE("the encoding of a message is the one on disk") {
    std::string out;
    encode_message(out, sample());
    CHECK(out == std::string("\x01\x0E\x0C\x00\x02\x00\x00\x00\x06\x00\x00\x00\x3C\x00\x00\x00"
                             "\xEF\xCD\xAB\x89\x67\x45\x23\x01plant/7/temp\x01\x01"
                             "21.5\0C",
                             44));
}

TEST_CASE("bytes that are not exactly one message decode to nothing") {
    std::string out;
    encode_message(out, sample());
    for (std::size_t size = 0; size < out.size(); ++size) {
        CHECK_FALSE(decode_message(std::string_view(out).substr(0, size)).has_value());
    }
    CHECK_FALSE(decode_message(out + "x").has_value());
    std::string other = out;
    other[0] = 2;
    CHECK_FALSE(decode_message(other).has_value());
    other = out;
    other[1] = 0x0F;
    CHECK_FALSE(decode_message(other).has_value());
    other[1] = 0x1E;
    CHECK_FALSE(decode_message(other).has_value());
    other[1] = 0x06;  // an expiry that the flags do not announce
    CHECK_FALSE(decode_message(other).has_value());
}

TEST_CASE("a message keeps what a PUBLISH said and owns its bytes when asked to") {
    PublishView publish;
    publish.topic_alias = 3;
    publish.payload = "p";
    publish.qos = QoS::AtLeastOnce;
    publish.retain = true;
    publish.message_expiry_s = 9;
    publish.forward = "f";
    const MessageView view = message_of(publish, "resolved", 77);
    CHECK(view.topic == "resolved");
    CHECK(view.payload == "p");
    CHECK(view.forward == "f");
    CHECK(view.qos == QoS::AtLeastOnce);
    CHECK(view.retain);
    CHECK(view.message_expiry_s == 9U);
    CHECK(view.publisher == 77);
    const Message owned(view);
    CHECK(owned.view() == view);
    CHECK(owned.view().payload.data() != view.payload.data());
}

TEST_CASE("a brief origin is bounded, cuts names between characters, and is not counted") {
    std::string name;
    for (int each = 0; each < 200; ++each)
        name += "\xC3\xA4";
    for (const bool brief : {false, true}) {
        std::string bytes;
        encode_origin(bytes, {1, name, "user", std::nullopt, {}, brief});
        const auto origin = decode_origin(bytes);
        REQUIRE(origin.has_value());
        CHECK(origin->client_id == (brief ? name.substr(0, 252) + "..." : name));
        MessageView message;
        const std::size_t plain = encoded_message_size(message);
        message.origin = bytes;
        std::string flat;
        encode_message(flat, message);
        CHECK(counted_size(flat) == (brief ? plain : flat.size()));
    }
}

TEST_CASE("an origin travels with its message, also beside a stamp and an author") {
    const Origin origin{1'700'000'000'000'001, "client", "user"};
    std::string bytes;
    encode_origin(bytes, origin);
    CHECK(decode_origin(bytes) == origin);
    for (std::size_t size = 0; size < bytes.size() - origin.user.size(); ++size)
        CHECK_FALSE(decode_origin(std::string_view(bytes).substr(0, size)).has_value());
    MessageView message = sample();
    message.origin = bytes;
    CHECK(Message(message).view() == message);
    for (const std::string_view author : {"", "somebody"}) {
        message.author = author;
        message.stamp = author.size();
        std::string out;
        encode_message(out, message);
        CHECK(out.size() == encoded_message_size(message));
        CHECK(decode_message(out) == message);
        for (std::size_t size = 0; size < out.size(); ++size)
            CHECK_FALSE(decode_message(std::string_view(out).substr(0, size)).has_value());
    }
}

TEST_CASE("a stamp travels with its message, also beside an author, and is never 0") {
    MessageView message = sample();
    message.stamp = 0x1122334455667788U;
    CHECK(Message(message).view() == message);
    std::string out;
    for (const std::string_view author : {"somebody", ""}) {
        message.author = author;
        out.clear();
        encode_message(out, message);
        CHECK(decode_message(out) == message);
    }
    for (std::size_t size = 0; size < out.size(); ++size)
        CHECK_FALSE(decode_message(std::string_view(out).substr(0, size)).has_value());
    out.replace(out.size() - 8, 8, 8, '\0');
    CHECK_FALSE(decode_message(out).has_value());
}
