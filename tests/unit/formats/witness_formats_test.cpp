// The sections of parcels that carry the witnesses of a term.
#include "cluster/exchange/parcel_codec.h"
#include "tests/unit/catch.h"
#include "tests/unit/formats/golden.h"

namespace quorate::cluster::formats {
namespace {

TEST_CASE("Term witnesses and their queries keep their bytes", "[formats]") {
    WorkerParcel parcel;
    parcel.witness_queries.push_back({ShardId(3), ShardId(4), 5});
    parcel.witnesses.push_back({ShardId(6), ReplicaId(7), Term(8), 9});
    GoldenLines lines{{"worker", {}}};
    encode_parcel(lines[0].bytes, parcel);
    check_golden("level6/witnesses.txt", lines);

    const auto read = decode_worker_parcel(lines[0].bytes);
    REQUIRE(read.ok());
    std::string again;
    encode_parcel(again, **read);
    CHECK(to_hex(again) == to_hex(lines[0].bytes));
}

}  // namespace
}  // namespace quorate::cluster::formats
