#include "cluster/topics/group_parts.h"

#include <algorithm>
#include <array>
#include <string>

#include "cluster/mutants.h"
#include "proto/base/assert.h"
#include "proto/base/hash.h"

namespace quorate::cluster {
namespace {

constexpr std::array kLoadCodes{mqtt::ReasonCode::Success, mqtt::ReasonCode::ServerBusy,
                                mqtt::ReasonCode::ServerUnavailable,
                                mqtt::ReasonCode::QuotaExceeded};

}  // namespace

mqtt::ReasonCode code_of(PartLoad load) {
    return kLoadCodes.at(static_cast<std::size_t>(load));
}

PartLoad load_of(mqtt::ReasonCode code) {
    const auto* found = std::ranges::find(kLoadCodes, code);
    return found == kLoadCodes.end() ? PartLoad::Closed
                                     : static_cast<PartLoad>(found - kLoadCodes.begin());
}

// A clean session has no state in any shard that a group could use, so any even choice will do. A
// member of QoS 0 stays at the home: a part learns late that a member has left, and QoS 0 messages
// that it sent meanwhile could not be returned.
ShardId part_of(const GroupMember& member, ShardId home, const ShardLayout& layout) {
    if (member.durable()) return member.member.shard;
    if (member.qos == mqtt::QoS::AtMostOnce && !mutated(RuleMutant::Qos0MemberInPart)) return home;
    std::string bytes;
    RecordWriter out(bytes);
    write_connection(out, member.member.connection);
    return shard_of(bytes, layout.shards);
}

GroupParts::GroupParts(const std::map<ShardId, uint32_t>& members) {
    std::string bytes;
    RecordWriter out(bytes);
    for (const auto& [shard, count] : members) {
        out.u32(shard.value());
        out.u32(count);
    }
    if (!bytes.empty()) bytes_ = SharedBytes(as_bytes(bytes));
}

GroupParts::Part GroupParts::at(std::size_t index) const {
    RecordReader in(bytes_.text().substr(index * kPartBytes, kPartBytes));
    const ShardId shard(in.u32());
    return {shard, in.u32()};
}

std::size_t GroupParts::index_of(uint64_t hash) const {
    uint64_t members = 0;
    for (std::size_t i = 0; i < size(); ++i)
        members += at(i).members;
    ASSERT(members > 0, "a group without parts");
    std::size_t index = 0;
    for (uint64_t slot = hash % members; slot >= at(index).members; ++index)
        slot -= at(index).members;
    return index;
}

GroupParts GroupParts::read(RecordReader& in) {
    GroupParts parts;
    const std::string_view bytes = in.text();
    if (bytes.size() % kPartBytes != 0) in.fail();
    if (in.failed() || bytes.empty()) return parts;
    parts.bytes_ = SharedBytes(as_bytes(bytes));
    for (std::size_t i = 0; i < parts.size(); ++i) {
        const Part part = parts.at(i);
        if (part.members == 0 || (i > 0 && part.shard <= parts.at(i - 1).shard)) in.fail();
    }
    return parts;
}

}  // namespace quorate::cluster
