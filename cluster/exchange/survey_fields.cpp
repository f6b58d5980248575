// Encodes and decodes the items of a survey of retained messages; declared in traffic_fields.h.
#include <vector>

#include "cluster/exchange/traffic_fields.h"
#include "cluster/shard/record_fields.h"
#include "proto/mqtt/topic.h"

namespace quorate::cluster {
namespace {

constexpr std::size_t kShardTermBytes = 20;
constexpr std::size_t kFindingBytesMin = kShardTermBytes + 8 + SurveyQuestion::kFiltersMax / 8;

void write_shard_term(RecordWriter& out, const ShardTerm& of) {
    out.id(of.shard);
    out.id(of.replica);
    out.id(of.term);
}

ShardTerm read_shard_term(RecordReader& in) {
    const ShardTerm of{in.id<ShardId>(), in.id<ReplicaId>(), in.id<Term>()};
    if (of.term == Term()) in.fail();
    return of;
}

void write_voters(RecordWriter& out, const std::vector<ReplicaId>& voters) {
    out.u32(static_cast<uint32_t>(voters.size()));
    for (const ReplicaId voter : voters)
        out.id(voter);
}

// The IDs must be strictly ascending, so that no voter counts twice towards a quorum.
std::vector<ReplicaId> read_voters(RecordReader& in) {
    std::vector<ReplicaId> voters(read_count(in, sizeof(uint64_t)));
    ReplicaId previous;
    for (ReplicaId& voter : voters) {
        voter = in.id<ReplicaId>();
        if (voter <= previous) in.fail();
        previous = voter;
    }
    return voters;
}

void write_finding(RecordWriter& out, const ShardFinding& found) {
    write_shard_term(out, found.leader);
    write_voters(out, found.voters);
    write_voters(out, found.outgoing);
    for (std::size_t first = 0; first < found.maybe.size(); first += 8) {
        unsigned byte = 0;
        for (unsigned bit = 0; bit < 8; ++bit)
            byte |= found.maybe[first + bit] ? 1U << bit : 0U;
        out.u8(static_cast<uint8_t>(byte));
    }
}

ShardFinding read_finding(RecordReader& in) {
    ShardFinding found{read_shard_term(in), read_voters(in), read_voters(in)};
    if (found.voters.empty()) in.fail();
    for (std::size_t first = 0; first < found.maybe.size(); first += 8) {
        const unsigned byte = in.u8();
        for (unsigned bit = 0; bit < 8; ++bit)
            found.maybe[first + bit] = (byte >> bit & 1U) != 0;
    }
    return found;
}

}  // namespace

void write_field(RecordWriter& out, const SurveyQuestion& question) {
    out.u64(question.token);
    out.text(question.filters.text());
}

void read_field(RecordReader& in, SurveyQuestion& question) {
    question.token = in.u64();
    const std::string_view bytes = in.text();
    if (bytes.empty() || bytes.size() > SurveyQuestion::kBytesMax) return in.fail();
    RecordReader filters(bytes);
    for (std::size_t count = 0; !filters.rest().empty(); ++count) {
        const bool valid = mqtt::parse_filter(filters.text()).has_value();
        if (!valid || filters.failed() || count == SurveyQuestion::kFiltersMax) return in.fail();
    }
    question.filters = SharedBytes(as_bytes(bytes));
}

void write_field(RecordWriter& out, const SurveyAnswer& answer) {
    out.u64(answer.token);
    out.u32(static_cast<uint32_t>(answer.led.size()));
    for (const ShardFinding& found : answer.led)
        write_finding(out, found);
    out.u32(static_cast<uint32_t>(answer.followed.size()));
    for (const ShardTerm& of : answer.followed)
        write_shard_term(out, of);
}

void read_field(RecordReader& in, SurveyAnswer& answer) {
    answer.token = in.u64();
    answer.led.resize(read_count(in, kFindingBytesMin));
    for (ShardFinding& found : answer.led)
        found = read_finding(in);
    answer.followed.resize(read_count(in, kShardTermBytes));
    for (ShardTerm& of : answer.followed)
        of = read_shard_term(in);
}

}  // namespace quorate::cluster
