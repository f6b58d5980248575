#include "cluster/link/wire/fragment.h"

#include <string>
#include <vector>

#include "cluster/link/send_queue.h"
#include "cluster/link/wire/batch.h"
#include "tests/unit/catch.h"

namespace quorate::link {
namespace {

using Step = Reassembler::Step;

bool admit_all(std::size_t /*bytes*/) {
    return true;
}

std::vector<std::string> fragments_of(LargeItem item, std::size_t bytes_max) {
    std::string batch;
    for (Fragmenter large(std::move(item)); !large.done();)
        large.append_next(batch, bytes_max);
    std::vector<std::string> out;
    for (BatchReader items(batch); const auto each = items.next();)
        out.emplace_back(as_text(*each));
    return out;
}

TEST_CASE("Fragments of any size give the item back", "[link]") {
    Reassembler reassembler;
    for (std::size_t size = 1; size <= 10; ++size) {
        const auto parts =
            fragments_of({"head", SharedBytes(as_bytes(std::string_view("-tail")))}, size);
        for (const std::string& part : parts) {
            CHECK(reassembler.add(part, admit_all) ==
                  (&part == &parts.back() ? Step::Complete : Step::More));
        }
        CHECK(reassembler.take() == "head-tail");
    }
}

TEST_CASE("A fragment that does not continue its item is refused", "[link]") {
    const auto parts = fragments_of({"abcdef"}, 2);
    const std::string of_another = fragments_of({"abcdefg"}, 2)[1];
    for (const std::string& wrong :
         {parts[0], parts[2], of_another, parts[1] + "too long", parts[1].substr(0, 9)}) {
        Reassembler reassembler;
        REQUIRE(reassembler.add(parts[0], admit_all) == Step::More);
        CHECK(reassembler.add(wrong, admit_all) == Step::Malformed);
        CHECK(reassembler.add(parts[1], admit_all) == Step::Malformed);
        CHECK(reassembler.take().empty());
    }
    std::string huge;
    RecordWriter out(huge);
    out.u8(kFragment);
    out.u32(kLargeItemBytesMax + 1);
    out.u32(0);
    out.u8(1);
    CHECK(Reassembler().add(huge, admit_all) == Step::Malformed);
}

TEST_CASE("An item that is not admitted takes no memory", "[link]") {
    const auto parts = fragments_of({"abcd"}, 2);
    Reassembler reassembler;
    CHECK(reassembler.add(parts[0], [](std::size_t bytes) { return bytes != 4; }) == Step::More);
    CHECK(reassembler.add(parts[1], admit_all) == Step::Skipped);
    CHECK(reassembler.take().empty());
}

TEST_CASE("A queue sends a large item in its place, and once", "[link]") {
    SendQueue queue({1000, 10});
    const std::string bytes(2 * kFragmentBytes + 1, 'x');
    LargeItem item{bytes, {}, 7};
    LargeItem again = item;
    CHECK(queue.offer_large({}, item) == Offer::Down);
    queue.open(StreamEpoch(1));
    REQUIRE(queue.offer({}, as_bytes(std::string_view("a")), {}) == Offer::Taken);
    REQUIRE(queue.offer_large({}, item) == Offer::Taken);
    REQUIRE(queue.offer_large({}, again) == Offer::Taken);
    REQUIRE(queue.offer({}, as_bytes(std::string_view("b")), {}) == Offer::Taken);

    std::vector<std::string> arrived;
    Reassembler reassembler;
    for (std::string batch; queue.take(batch) != 0;) {
        REQUIRE(count_items(batch) == 1U);
        const std::string_view each = as_text(BatchReader(batch).next().value_or(ByteView()));
        if (each.size() == 1) {
            arrived.emplace_back(each);
        } else if (reassembler.add(each, admit_all) == Step::Complete) {
            arrived.push_back(reassembler.take());
        }
    }
    CHECK((arrived == std::vector<std::string>{"a", bytes, "b"}));
    CHECK(queue.bytes() == 0);
}

}  // namespace
}  // namespace quorate::link
