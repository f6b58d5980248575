// What feature level 6 adds to the commands of shards.
#include "cluster/shard/command.h"
#include "tests/unit/catch.h"
#include "tests/unit/formats/golden.h"
#include "tests/unit/formats/samples.h"

namespace quorate::cluster::formats {
namespace {

TEST_CASE("The shard commands of level 6 keep their bytes", "[formats]") {
    const std::string message = flatten(full_message());
    const Destination member = Destination::to_session(ShardId(5), SessionId(6));
    std::string bytes;
    encode_command(bytes, {sample_lane(LaneClass::Leader), CommandNumber(), 7, {}},
                   EnqueueGroup{"g/b", message, sample_source(), false, member});
    const auto decoded = decode_command(bytes);
    REQUIRE(decoded.ok());
    GoldenLines lines{{"EnqueueGroup.member", {}}};
    encode_command(lines[0].bytes, decoded->header, decoded->body);
    CHECK(lines[0].bytes == bytes);
    check_golden("level6/shard_commands.txt", lines);
}

}  // namespace
}  // namespace quorate::cluster::formats
