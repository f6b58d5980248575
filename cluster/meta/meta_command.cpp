#include "cluster/meta/meta_command.h"

#include <optional>
#include <utility>

#include "proto/base/bytes.h"

namespace quorate::cluster {
namespace {

constexpr uint8_t kVersion = 2;

// The flags of a StagedChange. All but the first need Feature::Revisions.
constexpr unsigned kKeepsText = 1;
constexpr unsigned kReplacesAny = 2;
constexpr unsigned kHasCondition = 4;
constexpr unsigned kNamesTenants = 8;
constexpr unsigned kSameRevision = 16;

void write_nodes(RecordWriter& out, const std::vector<NodeId>& nodes) {
    out.u32(static_cast<uint32_t>(nodes.size()));
    for (const NodeId node : nodes)
        out.id(node);
}

// Of items of at least `bytes` each: more than the input could hold is a mistake.
uint32_t read_count(RecordReader& in, std::size_t bytes) {
    const uint32_t count = in.u32();
    if (in.rest().size() / bytes >= count) return count;
    in.fail();
    return 0;
}

std::vector<NodeId> read_nodes(RecordReader& in) {
    std::vector<NodeId> nodes(read_count(in, sizeof(uint32_t)));
    for (NodeId& node : nodes)
        node = in.id<NodeId>();
    return nodes;
}

void write_body(RecordWriter& out, const FormCluster& body) {
    out.u64(body.cluster_id);
    out.u32(body.layout.shards);
    out.u32(body.layout.topic_hash_levels);
    out.u32(body.replication_factor);
    out.u32(static_cast<uint32_t>(body.nodes.size()));
    for (const FoundingNode& node : body.nodes) {
        out.text(node.name);
        out.text(node.address);
    }
    out.u32(static_cast<uint32_t>(body.groups.size()));
    for (const FoundingGroup& group : body.groups) {
        out.id(group.group);
        write_nodes(out, group.voters);
        write_nodes(out, group.learners);
    }
}
void write_body(RecordWriter& out, const SetReplication& body) {
    out.u32(body.factor);
}
void write_body(RecordWriter& out, const JoinNode& body) {
    out.text(body.name);
    out.text(body.address);
}
void write_body(RecordWriter& out, const StartNode& body) {
    out.id(body.node);
    out.text(body.address);
    out.u32(body.feature_level);
}
void write_body(RecordWriter& out, const RenameNode& body) {
    out.id(body.node);
    out.text(body.name);
}
void write_body(RecordWriter& out, const SetZone& body) {
    out.id(body.node);
    out.text(body.zone);
}
void write_body(RecordWriter& out, const DrainNode& body) {
    out.id(body.node);
    out.text(body.note);
}
void write_body(RecordWriter& out, const UndrainNode& body) {
    out.id(body.node);
}
void write_body(RecordWriter& out, const DecommissionNode& body) {
    out.id(body.node);
    out.text(body.note);
    out.u8(body.force ? 1 : 0);
}
void write_body(RecordWriter& out, const NodeGone& body) {
    out.id(body.node);
}
void write_body(RecordWriter& out, const ForgetNode& body) {
    out.id(body.node);
}
void write_body(RecordWriter& out, const IncarnationDown& body) {
    out.id(body.incarnation);
}
void write_body(RecordWriter& out, const PlaceGroup& body) {
    out.id(body.group);
    out.u64(body.version);
    write_nodes(out, body.voters);
    write_nodes(out, body.learners);
}
void write_body(RecordWriter& out, const ReplaceReplica& body) {
    out.id(body.group);
    out.id(body.replica);
}
void write_body(RecordWriter& out, const Configured& body) {
    out.id(body.group);
    out.id(body.index);
    out.text(raft::encode(body.configuration));
}
void write_body(RecordWriter& out, const GrantRepair& body) {
    out.id(body.node);
    out.u32(static_cast<uint32_t>(body.groups.size()));
    for (const GrantRepair::Group& each : body.groups) {
        out.id(each.group);
        out.u64(each.version);
    }
    out.id(body.restarts);
    out.id(body.last_restart);
}
void write_body(RecordWriter& out, const EndRepair& body) {
    out.id(body.node);
    out.u32(static_cast<uint32_t>(body.groups.size()));
    for (const GroupId group : body.groups)
        out.id(group);
}

void write_body(RecordWriter& out, const PutUser& body) {
    out.text(body.name);
    out.text(body.text);
}
void write_body(RecordWriter& out, const ReplaceUser& body) {
    out.text(body.name);
    out.text(body.text);
    out.u64(body.was);
}
void write_body(RecordWriter& out, const RemoveUser& body) {
    out.text(body.name);
}
void write_body(RecordWriter& out, const PutRules& body) {
    out.text(body.name);
    out.text(body.text);
}
void write_body(RecordWriter& out, const RemoveRules& body) {
    out.text(body.name);
}
void write_body(RecordWriter& out, const ChangeConnector& body) {
    out.text(body.name);
    out.text(body.text);
    out.u64(body.was);
}

void write_changes(RecordWriter& out, const std::vector<TextChange>& changes) {
    out.u32(static_cast<uint32_t>(changes.size()));
    for (const TextChange& change : changes) {
        out.text(change.name);
        out.text(change.text.value_or(""));
    }
}
void write_body(RecordWriter& out, const ChangeUsers& body) {
    write_changes(out, body.changes);
}
void write_body(RecordWriter& out, const ChangeRules& body) {
    write_changes(out, body.changes);
}

void write_body(RecordWriter& out, const StageChanges& body) {
    out.u64(body.stage);
    out.u64(body.base);
    out.u32(body.part);
    out.u64(body.bytes_max);
    write_staged(out, body.changes);
}
void write_body(RecordWriter& out, const SwitchStage& body) {
    out.u64(body.stage);
    out.u32(body.parts);
}
void write_body(RecordWriter& out, const DropStage& body) {
    write_body(out, SwitchStage{body.stage, body.parts});
}
void write_body(RecordWriter& /*out*/, const RaiseLevel& /*body*/) {}
void write_body(RecordWriter& out, const ChangeDefinitions& body) {
    write_staged(out, body.changes);
}

// An empty text is a removal.
std::vector<TextChange> read_changes(RecordReader& in) {
    std::vector<TextChange> changes(read_count(in, 2 * sizeof(uint32_t)));
    for (TextChange& change : changes) {
        change.name = in.text();
        if (const std::string_view text = in.text(); !text.empty()) change.text = text;
    }
    return changes;
}

FormCluster read_form(RecordReader& in) {
    FormCluster body;
    body.cluster_id = in.u64();
    body.layout.shards = in.u32();
    body.layout.topic_hash_levels = in.u32();
    body.replication_factor = in.u32();
    body.nodes.resize(read_count(in, 2 * sizeof(uint32_t)));
    for (FoundingNode& node : body.nodes) {
        node.name = in.text();
        node.address = in.text();
    }
    body.groups.resize(read_count(in, 3 * sizeof(uint32_t)));
    for (FoundingGroup& group : body.groups) {
        group.group = in.id<GroupId>();
        group.voters = read_nodes(in);
        group.learners = read_nodes(in);
    }
    return body;
}

PlaceGroup read_place(RecordReader& in) {
    PlaceGroup body;
    body.group = in.id<GroupId>();
    body.version = in.u64();
    body.voters = read_nodes(in);
    body.learners = read_nodes(in);
    return body;
}

Configured read_configured(RecordReader& in) {
    Configured body;
    body.group = in.id<GroupId>();
    body.index = in.id<LogIndex>();
    auto configuration = raft::decode_configuration(in.text());
    if (configuration) {
        body.configuration = std::move(*configuration);
    } else {
        in.fail();
    }
    return body;
}

DecommissionNode read_decommission(RecordReader& in) {
    DecommissionNode body;
    body.node = in.id<NodeId>();
    body.note = in.text();
    const uint8_t force = in.u8();
    if (force > 1) in.fail();
    body.force = force == 1;
    return body;
}

GrantRepair read_grant(RecordReader& in) {
    GrantRepair body;
    body.node = in.id<NodeId>();
    body.groups.resize(read_count(in, sizeof(uint32_t) + sizeof(uint64_t)));
    for (GrantRepair::Group& each : body.groups)
        each = {in.id<GroupId>(), in.u64()};
    body.restarts = in.id<Incarnation>();
    body.last_restart = in.id<Incarnation>();
    return body;
}

EndRepair read_end_repair(RecordReader& in) {
    EndRepair body;
    body.node = in.id<NodeId>();
    body.groups.resize(read_count(in, sizeof(uint32_t)));
    for (GroupId& group : body.groups)
        group = in.id<GroupId>();
    return body;
}

StageChanges read_stage(RecordReader& in) {
    StageChanges body{in.u64(), in.u64(), in.u32(), in.u64(), {}};
    read_staged(in, body.changes);
    return body;
}

ChangeDefinitions read_definitions(RecordReader& in) {
    ChangeDefinitions body;
    read_staged(in, body.changes);
    return body;
}

// The index of the alternative in MetaCommandBody.
MetaCommandBody read_body(RecordReader& in, uint8_t kind) {
    switch (kind) {
        case 0:
            return read_form(in);
        case 1:
            return JoinNode{in.text(), in.text()};
        case 2:
            return StartNode{in.id<NodeId>(), in.text(), in.u32()};
        case 3:
            return IncarnationDown{in.id<Incarnation>()};
        case 4:
            return ForgetNode{in.id<NodeId>()};
        case 5:
            return SetReplication{in.u32()};
        case 6:
            return DrainNode{in.id<NodeId>(), in.text()};
        case 7:
            return UndrainNode{in.id<NodeId>()};
        case 8:
            return read_decommission(in);
        case 9:
            return NodeGone{in.id<NodeId>()};
        case 10:
            return read_place(in);
        case 11: {
            const auto group = in.id<GroupId>();
            return ReplaceReplica{group, in.id<ReplicaId>()};
        }
        case 12:
            return read_configured(in);
        case 13:
            return PutUser{in.text(), in.text()};
        case 14:
            return RemoveUser{in.text()};
        case 15: {
            const std::string_view name = in.text();
            return PutRules{name, in.text()};
        }
        case 16:
            return RemoveRules{in.text()};
        case 17:
            return ReplaceUser{in.text(), in.text(), in.u64()};
        case 18:
            return RenameNode{in.id<NodeId>(), in.text()};
        case 19:
            return ChangeConnector{in.text(), in.text(), in.u64()};
        case 20:
            return SetZone{in.id<NodeId>(), in.text()};
        case 21:
            return ChangeUsers{read_changes(in)};
        case 22:
            return ChangeRules{read_changes(in)};
        case 23:
            return read_grant(in);
        case 24:
            return read_end_repair(in);
        case 25:
            return read_stage(in);
        case 26:
            return SwitchStage{in.u64(), in.u32()};
        case 27:
            return DropStage{in.u64(), in.u32()};
        case 28:
            return RaiseLevel{};
        case 29:
            return read_definitions(in);
        default:
            in.fail();
            return ForgetNode{};
    }
}
static_assert(std::variant_size_v<MetaCommandBody> == 30);

}  // namespace

void write_staged(RecordWriter& out, const std::vector<StagedChange>& changes) {
    out.u32(static_cast<uint32_t>(changes.size()));
    for (const StagedChange& change : changes) {
        out.u8(static_cast<uint8_t>(change.kind));
        out.text(change.name);
        out.text(change.writer);
        out.u8(static_cast<uint8_t>((change.keeps ? kKeepsText : 0) |
                                    (change.was ? 0 : kReplacesAny) |
                                    (change.if_revision ? kHasCondition : 0) |
                                    (change.tenants.empty() ? 0 : kNamesTenants) |
                                    (change.same_revision ? kSameRevision : 0)));
        if (!change.keeps) out.text(change.text);
        if (!change.keeps && change.was) out.u64(*change.was);
        if (change.if_revision) out.u64(*change.if_revision);
        if (!change.tenants.empty()) out.text(change.tenants);
    }
}

void read_staged(RecordReader& in, std::vector<StagedChange>& changes) {
    for (uint32_t left = read_count(in, 2 * sizeof(uint32_t)); left > 0; --left) {
        StagedChange& change = changes.emplace_back();
        change.kind = static_cast<RecordKind>(in.u8());
        change.name = in.text();
        change.writer = in.text();
        const unsigned flags = in.u8();
        change.keeps = (flags & kKeepsText) != 0;
        change.same_revision = (flags & kSameRevision) != 0;
        if ((flags & kReplacesAny) != 0) change.was.reset();
        if (!change.keeps) change.text = in.text();
        if (!change.keeps && change.was) change.was = in.u64();
        if ((flags & kHasCondition) != 0) change.if_revision = in.u64();
        if ((flags & kNamesTenants) != 0) change.tenants = in.text();
        if (flags >= 2 * kSameRevision ||
            change.tenants.empty() != ((flags & kNamesTenants) == 0) ||
            change.kind < RecordKind::User || change.kind > RecordKind::Connector)
            in.fail();
    }
}

void encode_meta_command(std::string& out, uint64_t token, const MetaCommandBody& body) {
    RecordWriter writer(out);
    writer.u8(kVersion);
    writer.u8(static_cast<uint8_t>(body.index()));
    writer.u64(token);
    std::visit([&writer](const auto& b) { write_body(writer, b); }, body);
}

Result<MetaCommand> decode_meta_command(std::string_view in) {
    RecordReader reader(in);
    const uint8_t version = reader.u8();
    const uint8_t kind = reader.u8();
    MetaCommand command;
    command.token = reader.u64();
    command.body = read_body(reader, kind);
    if (version == kVersion && reader.finished() && command.token != 0) return command;
    return Error{ErrorCode::Corrupt, "malformed meta command"};
}

const char* to_string(MetaCode code) {
    switch (code) {
        case MetaCode::Applied:
            return "done";
        case MetaCode::NotFormed:
            return "the cluster has not been formed yet";
        case MetaCode::Exists:
            return "already exists";
        case MetaCode::AddressTaken:
            return "a running node already uses this address";
        case MetaCode::NotFound:
            return "not found in the cluster metadata";
        case MetaCode::Running:
            return "the node is running";
        case MetaCode::Holds:
            return "the node still holds replicas";
        case MetaCode::Gone:
            return "the node has permanently left the cluster";
        case MetaCode::LastNode:
            return "no other node would remain";
        case MetaCode::Stale:
            return "the request conflicts with a newer change";
        case MetaCode::Invalid:
            return "the requested change is invalid";
        case MetaCode::LimitExceeded:
            return "a count or size limit of the cluster metadata is exceeded: 1,024 nodes, "
                   "2,000,000 users, 10,000 bans and tokens, 64 ACL lists of 256 KiB, 1,024 bytes "
                   "for a name, a note or a user";
        case MetaCode::TooFew:
            return "too few nodes would remain to hold all replicas";
        case MetaCode::TooOld:
            return "a node does not support the required feature level (see cluster.feature_level)";
        case MetaCode::Conflict:
            return "the definition does not have the expected revision";
    }
    return "unknown";
}

}  // namespace quorate::cluster
