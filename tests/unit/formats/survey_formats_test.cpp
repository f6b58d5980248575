// What surveys of retained messages add to parcels.
#include "cluster/exchange/parcel_codec.h"
#include "tests/unit/catch.h"
#include "tests/unit/formats/golden.h"

namespace quorate::cluster::formats {
namespace {

TEST_CASE("Surveys of retained messages and the kinds of query keep their bytes", "[formats]") {
    WorkerParcel asked;
    std::string filters;
    RecordWriter(filters).text("a/#");
    RecordWriter(filters).text("+/b");
    asked.surveys.push_back({3, SharedBytes(as_bytes(filters))});

    WorkerParcel queries;
    using enum RetainedQuery::Kind;
    for (const RetainedQuery::Kind kind : {SmallPage, RouteCheck, End}) {
        RetainedQuery& query = queries.retained.emplace_back();
        query.filter = "a/#";
        query.durable = RetainedQuery::Durable{};
        query.kind = kind;
    }

    LoopParcel answered;
    ShardFinding found{
        {ShardId(4), ReplicaId(5), Term(6)}, {ReplicaId(5), ReplicaId(7)}, {ReplicaId(8)}};
    found.maybe[1] = found.maybe[255] = true;
    answered.survey_answers.push_back({3, {found}, {{ShardId(9), ReplicaId(10), Term(11)}}});

    GoldenLines lines{{"question", {}}, {"queries", {}}, {"answer", {}}};
    encode_parcel(lines[0].bytes, asked);
    encode_parcel(lines[1].bytes, queries);
    encode_parcel(lines[2].bytes, answered);
    check_golden("level12/surveys.txt", lines);

    const auto again = [](const auto& read) {
        REQUIRE(read.ok());
        std::string bytes;
        encode_parcel(bytes, **read);
        return to_hex(bytes);
    };
    CHECK(again(decode_worker_parcel(lines[0].bytes)) == to_hex(lines[0].bytes));
    CHECK(again(decode_worker_parcel(lines[1].bytes)) == to_hex(lines[1].bytes));
    CHECK(again(decode_loop_parcel(lines[2].bytes)) == to_hex(lines[2].bytes));
}

}  // namespace
}  // namespace quorate::cluster::formats
