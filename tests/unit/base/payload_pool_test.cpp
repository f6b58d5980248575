#include "proto/base/payload_pool.h"

#include <string>

#include "tests/unit/catch.h"

namespace quorate {
namespace {

TEST_CASE("Equal payloads get one block, and those that differ anywhere get two") {
    PayloadPool pool;
    std::string bytes(10'000, 'a');
    const SharedBytes first = pool.share(bytes);
    CHECK(pool.share(std::string(bytes)).text().data() == first.text().data());
    CHECK(pool.share(first.text()).text().data() == first.text().data());
    CHECK(pool.bytes() == 10'000);
    bytes[5'000] = 'b';
    CHECK_FALSE(pool.holds(bytes));
    const SharedBytes second = pool.share(bytes);
    CHECK(second.text() == bytes);
    CHECK(pool.holds(bytes));
    CHECK(pool.share(bytes).text().data() == second.text().data());
    CHECK(pool.share(first.text().substr(0, 9'000)).size() == 9'000);
    CHECK(pool.bytes() == 29'000);
}

TEST_CASE("A pool keeps a block for as long as somebody else holds it") {
    PayloadPool pool;
    const std::string bytes(10'000, 'a');
    SharedBytes held = pool.share(bytes);
    pool.tidy();
    CHECK(pool.holds(bytes));
    held = {};
    pool.tidy();
    CHECK_FALSE(pool.holds(bytes));
    CHECK(pool.bytes() == 0);
}

TEST_CASE("A block that went through two pools is freed by both") {
    PayloadPool first;
    PayloadPool second;
    const SharedBytes& block = first.share(std::string(10'000, 'a'));
    CHECK(second.share(block.text(), block).text() == block.text());
    CHECK(second.holds(block.text(), &block));
    second.tidy();
    first.tidy();
    CHECK(first.bytes() == 0);
    CHECK(second.bytes() == 0);
}

TEST_CASE("A payload that is nearly all of a source is not copied, and outlives the source") {
    PayloadPool first;
    PayloadPool second;
    SharedBytes packet(as_bytes("header" + std::string(10'000, 'a')));
    const std::string_view payload = packet.text().substr(6);
    SharedBytes held;
    {
        const PayloadPool::Sources source(first, {&packet, 1});
        const SharedBytes& block = first.share(payload);
        held = second.share(block.text(), block);
        CHECK(block.text().data() == payload.data());
        CHECK(first.block_of(payload).text().data() == payload.data());
        // It would keep twice the memory that is counted.
        CHECK(first.block_of(payload.substr(0, 5'000)).text().data() != payload.data());
        CHECK(first.share(payload.substr(0, 9'900)).size() == 9'900);
    }
    CHECK(first.block_of(payload).text().data() != payload.data());
    CHECK_FALSE(packet.sole_holder());
    packet = {};
    second.tidy();
    first.sweep();
    CHECK(first.bytes() == 0);
    CHECK(second.bytes() == 10'000);
    CHECK(held.text().data() == payload.data());
    CHECK(held.text() == std::string(10'000, 'a'));
}

}  // namespace
}  // namespace quorate
