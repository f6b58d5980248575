#include "cluster/meta/meta_command.h"

#include <utility>

#include "cluster/field_list.h"

namespace quorate::cluster {
namespace {

constexpr uint8_t kVersion = 2;

}  // namespace

template <>
constexpr auto kFields<FoundingNode> = [](auto& io, auto& c) { io(c.name, c.address); };

template <>
constexpr auto kFields<FoundingGroup> =
    [](auto& io, auto& c) { io(c.group, c.voters, c.learners); };

template <>
constexpr auto kFields<FormCluster> = [](auto& io, auto& c) {
    io(c.cluster_id, c.layout.shards, c.layout.topic_hash_levels, c.replication_factor, c.nodes,
       c.groups);
};

template <>
constexpr auto kFields<JoinNode> = [](auto& io, auto& c) { io(c.name, c.address); };

template <>
constexpr auto kFields<StartNode> =
    [](auto& io, auto& c) { io(c.node, c.address, c.feature_level); };

template <>
constexpr auto kFields<IncarnationDown> = [](auto& io, auto& c) { io(c.incarnation); };

template <>
constexpr auto kFields<ForgetNode> = [](auto& io, auto& c) { io(c.node); };

template <>
constexpr auto kFields<SetReplication> = [](auto& io, auto& c) { io(c.factor); };

template <>
constexpr auto kFields<DrainNode> = [](auto& io, auto& c) { io(c.node, c.note); };

template <>
constexpr auto kFields<UndrainNode> = [](auto& io, auto& c) { io(c.node); };

template <>
constexpr auto kFields<DecommissionNode> = [](auto& io, auto& c) { io(c.node, c.note, c.force); };

template <>
constexpr auto kFields<NodeGone> = [](auto& io, auto& c) { io(c.node); };

template <>
constexpr auto kFields<PlaceGroup> =
    [](auto& io, auto& c) { io(c.group, c.version, c.voters, c.learners); };

template <>
constexpr auto kFields<ReplaceReplica> = [](auto& io, auto& c) { io(c.group, c.replica); };

template <>
constexpr auto kFields<Configured> = [](auto& io, auto& c) {
    io(c.group, c.index);
    if constexpr (Reads<decltype(io)>) {
        auto configuration = raft::decode_configuration(io.record().text());
        io.require(static_cast<bool>(configuration));
        if (configuration) c.configuration = std::move(*configuration);
    } else {
        io.record().text(raft::encode(c.configuration));
    }
};

template <>
constexpr auto kFields<PutUser> = [](auto& io, auto& c) { io(c.name, c.text); };

template <>
constexpr auto kFields<RemoveUser> = [](auto& io, auto& c) { io(c.name); };

template <>
constexpr auto kFields<PutRules> = [](auto& io, auto& c) { io(c.name, c.text); };

template <>
constexpr auto kFields<RemoveRules> = [](auto& io, auto& c) { io(c.name); };

template <>
constexpr auto kFields<ReplaceUser> = [](auto& io, auto& c) { io(c.name, c.text, c.was); };

template <>
constexpr auto kFields<RenameNode> = [](auto& io, auto& c) { io(c.node, c.name); };

template <>
constexpr auto kFields<ChangeConnector> = [](auto& io, auto& c) { io(c.name, c.text, c.was); };

template <>
constexpr auto kFields<SetZone> = [](auto& io, auto& c) { io(c.node, c.zone); };

// An empty text is a removal.
template <>
constexpr auto kFields<TextChange> = [](auto& io, auto& c) {
    std::string_view text = c.text.value_or("");
    io(c.name, text);
    if constexpr (Reads<decltype(io)>) {
        if (!text.empty()) c.text = text;
    }
};

template <>
constexpr auto kFields<ChangeUsers> = [](auto& io, auto& c) { io(c.changes); };

template <>
constexpr auto kFields<ChangeRules> = [](auto& io, auto& c) { io(c.changes); };

template <>
constexpr auto kFields<GrantRepair::Group> = [](auto& io, auto& c) { io(c.group, c.version); };

template <>
constexpr auto kFields<GrantRepair> =
    [](auto& io, auto& c) { io(c.node, c.groups, c.restarts, c.last_restart); };

template <>
constexpr auto kFields<EndRepair> = [](auto& io, auto& c) { io(c.node, c.groups); };

template <>
constexpr auto kFields<RecordChange> = [](auto& io, auto& c) {
    bool replaces_any = !c.was;
    bool names_tenants = !c.tenants.empty();
    io.number(c.kind);
    io.require(c.kind >= RecordKind::User && c.kind <= RecordKind::Connector);
    io(c.name, c.writer);
    // All flags but the first need Feature::Revisions.
    io.bits(c.keeps, replaces_any, c.if_revision, names_tenants, c.same_revision);
    if constexpr (Reads<decltype(io)>) {
        if (replaces_any) c.was.reset();
    }
    if (!c.keeps) io(c.text);
    if (!c.keeps && c.was) io(*c.was);
    if (c.if_revision) io(*c.if_revision);
    if (names_tenants) io.present(c.tenants);
};

template <>
constexpr auto kFields<StageChanges> =
    [](auto& io, auto& c) { io(c.stage, c.base, c.part, c.bytes_max, c.changes); };

template <>
constexpr auto kFields<SwitchStage> = [](auto& io, auto& c) { io(c.stage, c.parts); };

template <>
constexpr auto kFields<DropStage> = [](auto& io, auto& c) { io(c.stage, c.parts); };

template <>
constexpr auto kFields<RaiseLevel> = [](auto&, auto&) {};

template <>
constexpr auto kFields<ChangeDefinitions> = [](auto& io, auto& c) { io(c.changes); };

void write_staged(RecordWriter& out, const std::vector<RecordChange>& changes) {
    FieldWriter{out}(changes);
}

void read_staged(RecordReader& in, std::vector<RecordChange>& changes) {
    FieldReader{in}(changes);
}

void encode_meta_command(std::string& out, uint64_t token, const MetaCommandBody& body) {
    RecordWriter writer(out);
    writer.u8(kVersion);
    writer.u8(static_cast<uint8_t>(body.index()));
    writer.u64(token);
    FieldWriter(writer).alternative(body, body.index());
}

Result<MetaCommand> decode_meta_command(std::string_view in) {
    RecordReader reader(in);
    const uint8_t version = reader.u8();
    const uint8_t kind = reader.u8();
    MetaCommand command;
    command.token = reader.u64();
    FieldReader(reader).alternative(command.body, kind);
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
