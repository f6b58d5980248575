#include "broker/edge/quic/send_buffer.h"

#include <algorithm>
#include <array>
#include <deque>
#include <random>

#include "tests/unit/catch.h"

namespace quorate::broker::quic {
namespace {

TEST_CASE("sent bytes stay in place and in order until they are acknowledged") {
    ChunkPool pool(1U << 20U);
    SendBuffer buffer(pool);
    std::mt19937 dice(1);
    const auto byte_at = [](std::size_t offset) { return static_cast<std::byte>(offset % 251); };
    std::size_t written = 0;
    std::size_t sent = 0;
    std::size_t acknowledged = 0;
    std::deque<ByteView> in_flight;
    for (int step = 0; step < 3'000 || buffer.size() > 0; ++step) {
        if (step < 3'000 && dice() % 3 == 0) {
            const std::size_t room = dice() % 50 == 0 ? 40'000 : 1 + dice() % 2'000;
            const std::size_t size = dice() % 4 == 0 ? 0 : room;
            std::generate_n(buffer.prepare(room), size, [&] { return byte_at(written++); });
            buffer.commit(size);
        }
        std::array<ByteView, 2> pieces;
        std::size_t taken = 0;
        for (const ByteView piece : std::span(pieces).first(buffer.peek(pieces))) {
            in_flight.push_back(piece.first(std::min<std::size_t>(piece.size(), 1'200)));
            taken += in_flight.back().size();
            if (in_flight.back().size() < piece.size()) break;
        }
        buffer.mark_sent(taken);
        sent += taken;
        for (; !in_flight.empty() && dice() % 2 == 0; in_flight.pop_front()) {
            REQUIRE(std::ranges::all_of(in_flight.front(), [&](std::byte each) {
                return each == byte_at(acknowledged++);
            }));
            buffer.acknowledge(in_flight.front().size());
        }
        REQUIRE(buffer.size() == written - acknowledged);
        REQUIRE(buffer.unsent() == written - sent);
    }
    buffer.clear();
    CHECK(pool.bytes_in_use() == 0);
}

}  // namespace
}  // namespace quorate::broker::quic
