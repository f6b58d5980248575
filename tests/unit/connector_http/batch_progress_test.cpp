#include "broker/connector/sink/batch_progress.h"

#include "tests/unit/catch.h"

namespace quorate::broker::connector {
namespace {

using Indexes = std::vector<std::size_t>;

std::vector<Message> numbered(std::initializer_list<uint64_t> numbers) {
    std::vector<Message> batch;
    for (const uint64_t number : numbers)
        batch.emplace_back().number = number;
    return batch;
}

TEST_CASE("outcomes last until the batch is finished") {
    BatchProgress progress;
    progress.begin(numbered({1, 0, 2}));
    progress.confirm(Indexes{0});
    progress.reject(1, "bad");
    progress.begin(numbered({1, 0, 2, 3}));
    CHECK(progress.next_open(0) == 2);
    progress.confirm(Indexes{2, 3});
    REQUIRE(progress.done());
    const WriteResult result = progress.finish();
    REQUIRE(result.rejected.size() == 1);
    CHECK(result.rejected[0].index == 1);
    progress.begin(numbered({1}));
    CHECK(progress.next_open(0) == 0);
}

TEST_CASE("an outcome does not pass to another message") {
    BatchProgress progress;
    progress.begin(numbered({1, 2, 3}));
    progress.confirm(Indexes{0});
    progress.reject(1, "bad");
    progress.begin(numbered({1, 3}));
    CHECK(progress.next_open(0) == 1);
    progress.confirm(Indexes{1});
    CHECK(progress.finish().rejected.empty());
}

TEST_CASE("only a suspect that is alone is rejected") {
    BatchProgress progress;
    progress.begin(numbered({1, 2, 3}));
    progress.suspect(Indexes{0, 1, 2}, "bad");
    CHECK(progress.limit() == 1);
    CHECK(progress.next_open(0) == 0);
    progress.suspect(Indexes{0}, "bad");
    CHECK(progress.next_open(0) == 1);
    progress.confirm(Indexes{1});
    CHECK(progress.limit() == 2);
}

}  // namespace
}  // namespace quorate::broker::connector
