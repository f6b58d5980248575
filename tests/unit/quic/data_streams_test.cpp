#include "broker/edge/quic/data_streams.h"

#include <string>

#include "tests/unit/catch.h"

namespace quorate::broker::test {
namespace {

using namespace std::string_literals;

struct MergedStreams {
    MergedStreams() {
        streams.on_opened(4);
        streams.on_opened(8);
    }
    void arrive(int64_t stream, const std::string& bytes) {
        if (stream != quic::kFirstStream) return streams.on_data(stream, as_bytes(bytes), 100);
        input.insert(input.end(), as_bytes(bytes).begin(), as_bytes(bytes).end());
    }
    std::string merged(bool consumed_connect = true) {
        static_cast<void>(streams.merge_into(input, consumed_connect));
        return std::string(as_text(ByteView(input)));
    }
    void consume(std::size_t size) {
        input.erase(input.begin(), input.begin() + static_cast<std::ptrdiff_t>(size));
        streams.on_consumed(size);
    }

    ChunkPool pool{1U << 20U};
    quic::DataStreams streams{pool, 64};
    std::vector<std::byte> input;
};

// At QoS 1.
std::string publish_with_id(char id) {
    return "\x32\x06\0\1t\0"s + id + "m";
}

TEST_CASE("packets of three streams that are cut anywhere are merged whole") {
    const std::string first = publish_with_id(1);
    const std::string second = publish_with_id(2);
    const std::string third = publish_with_id(3);
    for (std::size_t cut = 1; cut < first.size(); ++cut) {
        MergedStreams rig;
        rig.arrive(0, first + first.substr(0, cut));
        rig.arrive(4, second.substr(0, cut));
        rig.arrive(8, third + third.substr(0, cut));
        CHECK(rig.merged() == first + third + first.substr(0, cut));
        rig.consume(first.size());
        rig.arrive(4, second.substr(cut));
        CHECK(rig.merged() == third + second + first.substr(0, cut));
        rig.consume(third.size() + second.size());
        rig.arrive(0, first.substr(cut));
        rig.arrive(8, third.substr(cut));
        CHECK(rig.merged() == first + third);
        CHECK(rig.streams.input_bytes() == 0);
    }
}

TEST_CASE("packets of other streams follow CONNECT and precede DISCONNECT") {
    const std::string connect = "\x10\x02.."s;
    const std::string disconnect = "\xe0\0"s;
    MergedStreams rig;
    rig.arrive(4, publish_with_id(1));
    CHECK(rig.merged(false).empty());
    rig.arrive(0, connect.substr(0, 3));
    CHECK(rig.merged(false) == connect.substr(0, 3));
    rig.arrive(0, connect.substr(3) + disconnect);
    CHECK(rig.merged(false) == connect + publish_with_id(1) + disconnect);
}

TEST_CASE("a bad fixed header on another stream is the end of the input") {
    const std::string bad = GENERATE("\0"s, "\x30\x7f"s);  // no type; above the packet limit
    MergedStreams rig;
    rig.arrive(0, "\xc0"s);
    rig.arrive(4, publish_with_id(1) + bad);
    rig.arrive(8, publish_with_id(2));
    CHECK_FALSE(rig.streams.broken());
    CHECK(rig.merged() == publish_with_id(1) + bad);
    CHECK(rig.streams.broken());
}

TEST_CASE("the end of a stream discards only its partial packet") {
    MergedStreams rig;
    rig.arrive(4, publish_with_id(1) + publish_with_id(2).substr(0, 5));
    CHECK(rig.streams.on_input_end(4));
    CHECK_FALSE(rig.streams.on_input_end(8));
    CHECK(rig.merged() == publish_with_id(1));
    rig.streams.on_closed(4);
    CHECK(rig.streams.take_answer(as_bytes("\x40\2\0\1"s)));
    CHECK(rig.streams.output_bytes() == 0);
}

TEST_CASE("each request routes one answer of its own type and Packet Identifier") {
    const auto [request, answer] = GENERATE(table<std::string, std::string>({
        {"\x32\x05\0\1t\1\2"s, "\x40\2\1\2"s},
        {"\x34\x05\0\1t\1\2"s, "\x50\2\1\2"s},
        {"\x62\2\1\2"s, "\x70\3\1\2\x92"s},
        {"\x82\x06\1\2\0\1t\0"s, "\x90\3\1\2\0"s},
        {"\xa2\x05\1\2\0\1t"s, "\xb0\2\1\2"s},
        {"\xc0\0"s, "\xd0\0"s},
    }));
    quic::AnswerRoutes routes;
    const ByteView bytes = as_bytes(request);
    const mqtt::Frame frame = mqtt::frame_of(bytes, mqtt::scan_frame(bytes, 100));
    for (const int64_t stream : {4, 4, 8})
        REQUIRE(routes.add(frame, stream));
    for (const std::string& other : {"\x40\2\2\1"s, "\x62\2\1\2"s, "\x30\3\1\2t"s, "\xe0\0"s})
        CHECK_FALSE(routes.take(as_bytes(other)));
    for (const int64_t stream : {4, 4, 8})
        CHECK(routes.take(as_bytes(answer)) == stream);
    CHECK_FALSE(routes.take(as_bytes(answer)));
    CHECK(routes.memory_bytes() == 0);
}

}  // namespace
}  // namespace quorate::broker::test
