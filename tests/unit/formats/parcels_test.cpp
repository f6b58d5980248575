#include <array>

#include "cluster/exchange/parcel_codec.h"
#include "tests/unit/catch.h"
#include "tests/unit/formats/golden.h"
#include "tests/unit/formats/samples.h"

namespace quorate::cluster::formats {
namespace {

constexpr const char* kWorkerParcelsFile = "cdd5ea1/worker_parcels.txt";
constexpr const char* kLoopParcelsFile = "cdd5ea1/loop_parcels.txt";

// Adds a parcel that has one section, which `fill` sets.
template <typename Parcel, typename Fill>
void add_parcel(GoldenLines& lines, const std::string& name, Fill fill) {
    Parcel parcel;
    fill(parcel);
    lines.push_back({name, {}});
    encode_parcel(lines.back().bytes, parcel);
}

SharedBytes shared_message() {
    return SharedBytes(as_bytes(flatten(full_message())));
}

// A series of two messages, then a single message.
SharedBytes sample_run() {
    RunWriter run;
    run.add(sample_message("a", "1", mqtt::QoS::AtMostOnce));
    run.add(sample_message("a", "2", mqtt::QoS::AtMostOnce));
    run.add(sample_message("b", "3", mqtt::QoS::AtMostOnce));
    return SharedBytes(as_bytes(run.bytes()));
}

GroupRoute sample_group() {
    return make<GroupRoute>([&](auto& v) {
        v.shard = ShardId(4);
        v.group = "g/f";
    });
}

SourceFence sample_fence() {
    return make<SourceFence>([&](auto& v) {
        v.source = ShardId(3);
        v.term = Term(6);
    });
}

RetainedCursor sample_cursor() {
    return make<RetainedCursor>([&](auto& v) {
        v.shard = ShardId(3);
        v.after = "a/b";
    });
}

// The sections that both kinds of parcel have.
template <typename Parcel>
void add_common_sections(GoldenLines& lines) {
    add_parcel<Parcel>(lines, "taken", [](Parcel& parcel) {
        parcel.taken.taken.push_back(make<TakenBatch::Taken>([&](auto& v) {
            v.ticket = 1;
            v.receivers = 2;
            v.code = mqtt::ReasonCode::QuotaExceeded;
        }));
    });
    add_parcel<Parcel>(lines, "answers", [](Parcel& parcel) {
        parcel.answers.push_back(make<GroupAnswer>([&](auto& v) {
            v.group = GroupId(17);
            v.answer.lane = sample_lane(LaneClass::Publish);
            v.answer.number = CommandNumber(6);
            v.answer.result = RetainResult{};
        }));
    });
}

void add_publish_sections(GoldenLines& lines) {
    add_parcel<WorkerParcel>(lines, "commands", [](WorkerParcel& parcel) {
        CommandHeader header;
        header.lane = sample_lane(LaneClass::Control);
        header.number = CommandNumber(1);
        const std::size_t at = parcel.commands.begin(GroupId(16));
        encode_command(parcel.commands.bytes, header, Tick{});
        parcel.commands.end(at);
    });
    add_parcel<WorkerParcel>(lines, "owned", [](WorkerParcel& parcel) {
        parcel.owned.add(7, WorkerParcel::kSkipLoops, full_message());
        parcel.owned.add(0, 0, sample_message("b", "2"));
    });
    add_parcel<WorkerParcel>(lines, "live", [](WorkerParcel& parcel) {
        parcel.live.add(3, 0, sample_message("c", "3", mqtt::QoS::AtMostOnce));
    });
    add_parcel<WorkerParcel>(lines, "hand_overs", [](WorkerParcel& parcel) {
        parcel.hand_overs.push_back(make<HandOver>([&](auto& v) {
            v.source = sample_source();
            v.group = "g/f";
            v.message = shared_message();
            v.term = Term(2);
            v.attempt = 3;
            v.prev = OutboxNumber(4);
        }));
    });
    add_parcel<WorkerParcel>(lines, "done", [](WorkerParcel& parcel) {
        parcel.done.push_back(make<HandOverDone>([&](auto& v) {
            v.source = ShardId(1);
            v.target = sample_target();
            v.number = OutboxNumber(2);
        }));
    });
}

void add_group_sections(GoldenLines& lines) {
    add_parcel<WorkerParcel>(lines, "group_batch", [](WorkerParcel& parcel) {
        parcel.group_batch.add(sample_group(), 8, full_message());
    });
    add_parcel<WorkerParcel>(lines, "groups", [](WorkerParcel& parcel) {
        GroupPublish publish;
        publish.group = sample_group();
        publish.ticket = 9;
        publish.message = shared_message();
        parcel.groups.push_back(publish);
        publish.source = sample_source();
        publish.to_outbox = true;
        parcel.groups.push_back(publish);
    });
    add_parcel<WorkerParcel>(lines, "shared_acks", [](WorkerParcel& parcel) {
        using Kind = SharedAck::Kind;
        for (const Kind kind : {Kind::Settled, Kind::Unsent, Kind::UnackedQos1, Kind::UnackedQos2,
                                Kind::NoRoom, Kind::Room}) {
            parcel.shared_acks.push_back(make<SharedAck>([&](auto& v) {
                v.shard = ShardId(1);
                v.ticket = 2;
                v.kind = kind;
                v.connection = sample_connection();
                v.term = Term(3);
            }));
        }
    });
    add_parcel<WorkerParcel>(lines, "presence", [](WorkerParcel& parcel) {
        parcel.presence.push_back(make<SharedPresence>([&](auto& v) {
            v.shard = ShardId(1);
            v.group = "g/f";
            v.member = Destination::to_session(ShardId(2), SessionId(3));
            v.connected = true;
        }));
    });
}

void add_request_sections(GoldenLines& lines) {
    add_parcel<WorkerParcel>(lines, "wants", [](WorkerParcel& parcel) {
        parcel.wants.push_back(make<Want>([&](auto& v) {
            v.shard = ShardId(1);
            v.session = SessionId(2);
            v.epoch = Epoch(3);
            v.next = MessageNumber(4);
            v.credit = 5;
            v.received = 6;
            v.room = 7;
            v.again = true;
        }));
    });
    add_parcel<WorkerParcel>(lines, "retained", [](WorkerParcel& parcel) {
        RetainedQuery query;
        query.from.node = make_incarnation(NodeId(6), 7);
        query.from.port = PortId(1);
        query.token = 2;
        query.filter = "a/#";
        query.at = sample_cursor();
        query.whole_worker = true;
        query.room = 4;
        parcel.retained.push_back(query);
        query.whole_worker = false;
        query.durable = make<RetainedQuery::Durable>([&](auto& v) {
            v.shard = ShardId(5);
            v.session = SessionId(6);
            v.filter = "a/+";
            v.replay = sample_replay().id;
            v.from = sample_cursor();
            v.then = ShardId(9);
        });
        parcel.retained.push_back(query);
    });
}

void add_stream_sections(GoldenLines& lines) {
    add_parcel<WorkerParcel>(lines, "streams", [](WorkerParcel& parcel) {
        StreamParcel stream;
        stream.shard = ShardId(3);
        stream.loop = LoopId(4);
        stream.items.push_back(make<StreamItem>([&](auto& v) {
            v.attempt = 5;
            v.number = 8;
            v.prev = 7;
            v.done = 4;
            v.message = shared_message();
        }));
        parcel.streams.push_back(stream);
        stream.begin = make<StreamBegin>([&](auto& v) {
            v.attempt = 5;
            v.term = Term(6);
            v.first = 7;
        });
        stream.items.back().number = 0;
        stream.items.back().message = sample_run();
        parcel.streams.push_back(stream);
    });
    add_parcel<WorkerParcel>(lines, "copies", [](WorkerParcel& parcel) {
        NodeCopy copy;
        copy.to = make_incarnation(NodeId(2), 3);
        copy.copy.fence = sample_fence();
        copy.copy.message = sample_run();
        parcel.copies.push_back(copy);
        copy.copy.number = 8;
        copy.copy.source = sample_source();
        copy.copy.message = shared_message();
        parcel.copies.push_back(copy);
    });
    add_parcel<WorkerParcel>(lines, "copy_answers", [](WorkerParcel& parcel) {
        for (const CopyVerdict verdict :
             {CopyVerdict::Taken, CopyVerdict::Stale, CopyVerdict::Gap, CopyVerdict::Fenced}) {
            parcel.copy_answers.push_back(make<NodeCopyAnswer>([&](auto& v) {
                v.fence = sample_fence();
                v.at = make_incarnation(NodeId(2), 3);
                v.number = 8;
                v.verdict = verdict;
                v.receivers = 9;
                v.rejected = verdict == CopyVerdict::Taken;
            }));
        }
    });
}

void add_delivery_sections(GoldenLines& lines) {
    add_parcel<LoopParcel>(lines, "publishes",
                           [](LoopParcel& parcel) { parcel.publishes.add(7, 0, full_message()); });
    add_parcel<LoopParcel>(lines, "deliveries", [](LoopParcel& parcel) {
        const std::array<uint32_t, 2> ids = {8, 9};
        DeliveryView delivery;
        delivery.connection = sample_connection();
        delivery.session = SessionId(1);
        delivery.epoch = Epoch(2);
        delivery.term = Term(6);
        delivery.retain = true;
        delivery.message = sample_message("d", "4");
        parcel.deliveries.add(delivery);
        delivery.term = Term();
        delivery.number = MessageNumber(4);
        delivery.from = MessageNumber(3);
        delivery.dup = true;
        delivery.qos = mqtt::QoS::ExactlyOnce;
        delivery.subscription_ids = ids;
        parcel.deliveries.add(delivery);
        delivery.pubrec_known = true;
        parcel.deliveries.add(delivery);
    });
    add_parcel<LoopParcel>(lines, "shared", [](LoopParcel& parcel) {
        parcel.shared.push_back(make<SharedDelivery>([&](auto& v) {
            v.connection = sample_connection();
            v.ticket = 1;
            v.shard = ShardId(2);
            v.qos = mqtt::QoS::ExactlyOnce;
            v.group_hash = 3;
            v.message = shared_message();
            v.term = Term(4);
            v.number = 6;
            v.done = 5;
        }));
        parcel.shared.push_back(parcel.shared.front());
        parcel.shared.back().source = sample_source();
    });
}

void add_reply_sections(GoldenLines& lines) {
    add_parcel<LoopParcel>(lines, "retained", [](LoopParcel& parcel) {
        RetainedPage page;
        page.token = 1;
        page.worker = WorkerId(2);
        page.full = true;
        parcel.retained.push_back(page);
        page.next = sample_cursor();
        page.messages.assign(2, shared_message());
        page.noted = true;
        page.then = sample_owed_replay();
        parcel.retained.push_back(page);
    });
    add_parcel<LoopParcel>(lines, "let_go", [](LoopParcel& parcel) {
        parcel.let_go.push_back(make<LetGoRequest>([&](auto& v) {
            v.shard = ShardId(1);
            v.let_go.connection = sample_connection();
            v.let_go.session = SessionId(2);
            v.let_go.epoch = Epoch(3);
        }));
    });
    add_parcel<LoopParcel>(lines, "stream_answers", [](LoopParcel& parcel) {
        parcel.stream_answers.push_back(make<StreamAnswer>([&](auto& v) {
            v.shard = ShardId(1);
            v.attempt = 2;
            v.refused = true;
            v.number = 3;
            v.receivers = 4;
            v.code = mqtt::ReasonCode::QuotaExceeded;
        }));
    });
}

template <typename Decode>
void check_parcels_decode(const std::string& file, Decode decode) {
    for (const GoldenLine& line : read_golden(file)) {
        INFO(file << ": " << line.name);
        const auto parcel = decode(line.bytes);
        REQUIRE(parcel.ok());
        std::string again;
        encode_parcel(again, **parcel);
        CHECK(to_hex(again) == to_hex(line.bytes));
    }
}

TEST_CASE("The 16 sections of a worker parcel encode to the bytes of cdd5ea1", "[formats]") {
    GoldenLines lines;
    add_common_sections<WorkerParcel>(lines);
    add_publish_sections(lines);
    add_group_sections(lines);
    add_request_sections(lines);
    add_stream_sections(lines);
    CHECK(lines.size() == 16);
    check_golden(kWorkerParcelsFile, lines);
}

TEST_CASE("The 8 sections of a loop parcel encode to the bytes of cdd5ea1", "[formats]") {
    GoldenLines lines;
    add_common_sections<LoopParcel>(lines);
    add_delivery_sections(lines);
    add_reply_sections(lines);
    CHECK(lines.size() == 8);
    check_golden(kLoopParcelsFile, lines);
}

TEST_CASE("Parcels of cdd5ea1 decode and encode to the same bytes", "[formats]") {
    check_parcels_decode(kWorkerParcelsFile, decode_worker_parcel);
    check_parcels_decode(kLoopParcelsFile, decode_loop_parcel);
}

// Decoding copies a batch as it is, so its items need a check of their own.
TEST_CASE("Deliveries and publishes of cdd5ea1 decode to their fields", "[formats]") {
    const auto parcel = decode_loop_parcel(golden_bytes(kLoopParcelsFile, "deliveries"));
    REQUIRE(parcel.ok());
    int seen = 0;
    (*parcel)->deliveries.for_each([&](const DeliveryView& delivery) {
        const bool queued = seen > 0;
        CHECK(delivery.connection == sample_connection());
        CHECK(delivery.session == SessionId(1));
        CHECK(delivery.epoch == Epoch(2));
        CHECK(delivery.term == Term(queued ? 0 : 6));
        CHECK(delivery.number == MessageNumber(queued ? 4 : 0));
        CHECK(delivery.from == MessageNumber(queued ? 3 : 0));
        CHECK(delivery.dup == queued);
        CHECK(delivery.pubrec_known == (seen == 2));
        CHECK(delivery.retain);
        CHECK(delivery.subscription_ids.size() == (queued ? 2U : 0U));
        if (!delivery.pubrec_known) CHECK(delivery.message.payload == "4");
        ++seen;
    });
    CHECK(seen == 3);

    const auto other = decode_loop_parcel(golden_bytes(kLoopParcelsFile, "publishes"));
    REQUIRE(other.ok());
    CHECK((*other)->publishes.count == 1);
    (*other)->publishes.for_each([](Ticket ticket, uint8_t, const mqtt::MessageView& message) {
        CHECK(ticket == 7);
        CHECK(message == full_message());
    });
}

}  // namespace
}  // namespace quorate::cluster::formats
