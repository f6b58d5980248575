// Any batch as fragments: an item is complete only with all the bytes that it announced.
// And any bytes as an item: its fragments give it back.
#include <cstdint>
#include <string>

#include "cluster/link/wire/batch.h"
#include "cluster/link/wire/fragment.h"
#include "proto/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace quorate;
    using Step = link::Reassembler::Step;
    const std::string_view bytes(reinterpret_cast<const char*>(data), size);
    std::size_t announced = 0;
    const link::Reassembler::Admit admit = [&announced, size](std::size_t wanted) {
        ASSERT(wanted > 0 && wanted <= link::kLargeItemBytesMax, "a size beyond the limits");
        announced = wanted;
        return wanted <= size;
    };
    link::Reassembler hostile;
    for (link::BatchReader items(bytes); const auto item = items.next();) {
        if (hostile.add(as_text(*item), admit) == Step::Complete)
            ASSERT(hostile.take().size() == announced, "an item of another size than announced");
    }
    if (bytes.empty()) return 0;

    std::string batch;
    const std::size_t split = data[0] % size;
    link::Fragmenter large(
        {std::string(bytes.substr(0, split)), SharedBytes(as_bytes(bytes.substr(split)))});
    while (!large.done())
        large.append_next(batch, std::size_t{1} + data[size - 1]);
    link::Reassembler honest;
    Step step = Step::More;
    for (link::BatchReader items(batch); const auto item = items.next();) {
        ASSERT(step == Step::More, "fragments follow the end of their item");
        step = honest.add(as_text(*item), admit);
    }
    ASSERT(step == Step::Complete && honest.take() == bytes, "the item has changed");
    return 0;
}
