// What feature level 17 adds for tenants and identities, to outboxes, and to the items on links.
#include "broker/access/will_author.h"
#include "cluster/exchange/traffic_fields.h"
#include "cluster/sessions/denials.h"
#include "cluster/shard/answer_codec.h"
#include "cluster/steward/spare_capacity.h"
#include "proto/base/user_line.h"
#include "proto/mqtt/mount.h"
#include "proto/mqtt/tenant_record.h"
#include "tests/unit/formats/recorded_shard.h"
#include "tests/unit/meta/meta_harness.h"

namespace quorate::cluster::formats {
namespace {

// Checks the files of `subject`, and that a shard which loads the stored records equals this one.
void check_level17_shard(const RecordedShard& shard, const std::string& subject, uint32_t shards) {
    const std::string records = "level17/" + subject + "_records.txt";
    check_golden("level17/" + subject + "_commands.txt", shard.lines);
    check_golden(records, dump_records(shard.store));
    storage::MemoryStateStore stored;
    fill_store(stored, read_golden(records));
    ShardState loaded({ShardId(0), {shards, 0}}, RecordedShard::options());
    REQUIRE(loaded.load(stored).ok());
    CHECK(loaded.digest() == shard.state.digest());
}

broker::WillAuthor tenant_author() {
    broker::WillAuthor author;
    author.username = "acme-pump";
    author.client_id = "$tenant/acme/pump";
    author.listener = "tcp://0.0.0.0:1883";
    author.groups = {"fleet"};
    author.basis = broker::WillAuthor::Basis::ClusterUser;
    author.mark = 0x1122334455667788;
    author.delayed = author.of_tenant = true;
    return author;
}

TEST_CASE("Tenants and users without a password keep their bytes in meta", "[formats]") {
    const mqtt::TenantRecord acme{"acme", mqtt::tenant_prefix("acme"), {1, 2, 3, 4, 5, 6}};
    mqtt::TenantRecord bolt{"bolt", "customers/bolt/"};
    cluster::test::Meta meta;
    meta.ask(cluster::test::form_of({"n1"}, 1, 1));
    meta.ask(StartNode{NodeId(1), "n1", 17});
    GoldenLines commands;
    const auto put = [&](const char* step, const std::string& name, const std::string& text) {
        const ChangeUsers body{{TextChange{name, text}}};
        REQUIRE(meta.code(body) == MetaCode::Applied);
        commands.push_back({step, ""});
        encode_meta_command(commands.back().bytes, 1001, body);
    };
    put("tenant", mqtt::tenant_key(acme.name), mqtt::tenant_text(acme));
    put("tenant.prefix", mqtt::tenant_key(bolt.name), mqtt::tenant_text(bolt));
    bolt.removing = true;
    put("tenant.removing", mqtt::tenant_key(bolt.name), mqtt::tenant_text(bolt));
    const std::string entry =
        std::string(kNoPassword).append(":fleet,").append(kLoginGroup).append("certificate");
    put("user", "pump", entry_in_tenant(entry, acme.name));
    check_golden("level17/tenant_meta_commands.txt", commands);
    check_golden("level17/tenant_meta_records.txt", dump_records(meta.store));

    storage::MemoryStateStore stored;
    fill_store(stored, read_golden("level17/tenant_meta_records.txt"));
    MetaState loaded;
    REQUIRE(loaded.load(stored).ok());
    CHECK(loaded.digest() == meta.state.digest());
    const auto text_of = [&loaded](std::string_view name) {
        const std::string* text = loaded.users()->find(name);
        REQUIRE(text != nullptr);
        return *text;
    };
    CHECK(mqtt::parse_tenant("#tenant acme", text_of("#tenant acme")) == acme);
    CHECK(mqtt::parse_tenant("#tenant bolt", text_of("#tenant bolt")) == bolt);
    const std::string user = text_of("pump");
    CHECK_FALSE(has_password(user));
    CHECK(tenant_of_groups(groups_of_entry(user)) == "acme");
}

TEST_CASE("A tenant's names and the authors of level 17 keep their bytes", "[formats]") {
    const mqtt::Mount mount = mqtt::Mount::of_tenant("acme", mqtt::tenant_prefix("acme"));
    check_golden("level17/tenant_names.txt", {{"topic", mount.topic("a/b")},
                                              {"dollar-topic", mount.topic("$events/x")},
                                              {"client-id", mount.client_id("pump")},
                                              {"shared", mount.whole_filter("$share/g/a/#")}});
    broker::WillAuthor delayed = tenant_author();
    delayed.of_message = true;
    const std::string file = "level17/authors.txt";
    check_golden(file, {{"will", broker::write_author(tenant_author())},
                        {"delayed-message", broker::write_author(delayed)}});
    for (const GoldenLine& line : read_golden(file)) {
        const auto read = broker::read_author(line.bytes);
        REQUIRE(read.has_value());
        CHECK(read->of_tenant);
        CHECK(read->of_message == (line.name == "delayed-message"));
        CHECK(broker::write_author(*read) == line.bytes);
    }
}

TEST_CASE("A tenant's session, will and command keep their bytes", "[formats]") {
    RecordedShard shard;
    const std::string author = broker::write_author(tenant_author());
    mqtt::MessageView gone = sample_message("tenants/acme/will", "gone");
    gone.author = author;
    const std::string will = flatten(gone);
    Attach attach;
    attach.client_id = "$tenant/acme/pump";
    attach.identity = "acme-pump";
    attach.session_expiry_s = 600;
    attach.will = WillRequest{will, 60};
    attach.connection = sample_connection();
    attach.of_tenant = true;
    shard.add("Attach", attach);
    shard.add("Detached", Detached{SessionId(1), Epoch(1), DetachHow::Lost, {}, {}});
    const std::string command = flatten(sample_message("tenants/acme/stop", "now"));
    shard.add("SendCommand", SendToDevice{attach.client_id, true, command});
    check_level17_shard(shard, "tenant", 1);
    CHECK(shard.state.session(attach.client_id)->of_tenant);
    CHECK(shard.state.counts().wills_pending == 1);
    CHECK(shard.state.counts().device_commands_open == 1);
}

TEST_CASE("A queue's part and the outbox entries of level 17 keep their bytes", "[formats]") {
    constexpr uint32_t kShards = 4;
    RecordedShard shard(kShards);
    shard.set_rules(ShardRules::LayoutBounds);
    std::string group = "g/t";
    while (shard_of_group(group, {kShards, 0}) == ShardId(0))
        group += 't';
    const Destination worker = Destination::to_connection(sample_connection());
    const GroupMember member{worker, mqtt::QoS::AtLeastOnce, RouteSerial(8), 20};
    const QueueSettings settings{{500, 1U << 20U, QueuePolicy::Reject}, 60, 3, false, 77};
    shard.add("SetPart", SetPart{group, 7, {member}, settings});
    const std::string message = flatten(sample_message("t", "m"));
    const std::string tried = Denials::add_attempt(sample_message("t", "m"));
    for (const std::string* flat : {&message, &tried}) {
        EnqueueGroup enqueue{group, *flat, std::nullopt};
        enqueue.for_part = true;
        shard.add(flat == &tried ? "EnqueueGroup.tried" : "EnqueueGroup", enqueue);
    }
    shard.add("GroupPick", GroupPick{group, {MessageNumber(1), worker}});
    const OutboxTarget node{OutboxTargetKind::Node, {}, sample_connection().incarnation};
    shard.add("OutboxReturn", OutboxReturn{node, {OutboxNumber(1)}, ReturnCause::Unacknowledged});

    // A command for a clean session waits in the outbox, as an entry without a group.
    Attach attach;
    attach.client_id = "c";
    attach.connection = sample_connection(5);
    shard.add("Attach", attach);
    uint64_t number = 1;
    for (const ReturnCause cause :
         {ReturnCause::Rejected, ReturnCause::TooLarge, ReturnCause::Dropped}) {
        const std::string suffix = "." + std::to_string(++number);
        shard.add("SendCommand" + suffix, SendToDevice{"c", false, message});
        shard.add("OutboxReturn" + suffix, OutboxReturn{node, {OutboxNumber(number)}, cause});
    }
    shard.add("SendCommand", SendToDevice{"c", false, message});
    shard.add("Delay", Delay{message, 1});
    shard.now = ClusterTime(3000);
    shard.add("ReleaseDelayed", ReleaseDelayed{1});
    check_level17_shard(shard, "outbox", kShards);
    CHECK(shard.state.counts().device_commands_open == 1);
    CHECK(shard.state.counts().delayed == 0);
    CHECK(shard.state.counts().outbox == 3);
    CHECK(shard.state.group_queue(group).messages == 1);
}

template <typename Item>
std::string level17_link_bytes(const Item& item) {
    std::string bytes;
    RecordWriter out(bytes);
    FieldWriter{out}(item);
    RecordReader in(bytes);
    Item read;
    FieldReader{in}(read);
    CHECK(in.finished());
    std::string again;
    RecordWriter rewrite(again);
    FieldWriter{rewrite}(read);
    CHECK(again == bytes);
    return bytes;
}

TEST_CASE("The link items of level 17 keep their bytes", "[formats]") {
    AttachResult refusal;
    refusal.code = mqtt::ReasonCode::NotAuthorized;
    refusal.connection = sample_connection();
    refusal.offline =
        std::make_shared<const OfflineSession>(OfflineSession{"owner", SessionId(2), Epoch(3), 4});
    Answer answer;
    answer.lane = sample_lane(LaneClass::Control);
    answer.result = refusal;
    std::string refused;
    encode_answer(refused, answer);

    RetainedQuery query;
    query.filter = "a/#";
    query.room = 9;
    query.kind = RetainedQuery::Kind::Ahead;
    query.durable = RetainedQuery::Durable{};
    const std::string ahead = level17_link_bytes(query);
    query.durable->small_bytes = 4096;
    const auto ack = [](SharedAck::Kind kind) {
        return level17_link_bytes(SharedAck{{}, 1, kind});
    };
    const std::string file = "level17/link_items.txt";
    check_golden(file, {{"AttachResult.offline", refused},
                        {"RetainedQuery.ahead", ahead},
                        {"RetainedQuery.small_bytes", level17_link_bytes(query)},
                        {"SharedAck.rejected", ack(SharedAck::Kind::Rejected)},
                        {"SharedAck.too_large", ack(SharedAck::Kind::TooLarge)},
                        {"SharedAck.dropped", ack(SharedAck::Kind::Dropped)},
                        {"fast-client", std::string(SpareCapacity::kItem)}});

    const auto read = decode_answer(golden_bytes(file, "AttachResult.offline"));
    REQUIRE(read.ok());
    const auto& offline = std::get<AttachResult>(read->result).offline;
    REQUIRE((offline != nullptr));
    CHECK(offline->owner == "owner");
    CHECK(offline->session == SessionId(2));
    CHECK(offline->epoch == Epoch(3));
    CHECK(offline->queued == 4);
}

}  // namespace
}  // namespace quorate::cluster::formats
