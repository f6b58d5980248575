#include "tests/unit/formats/samples.h"

namespace quorate::cluster::formats {

ConnectionRef sample_connection(uint32_t slot) {
    ConnectionRef connection;
    connection.incarnation = make_incarnation(NodeId(1), 2);
    connection.loop = LoopId(3);
    connection.slot = slot;
    connection.generation = 5;
    return connection;
}

Lane sample_lane(LaneClass lane_class) {
    Lane lane;
    lane.incarnation = make_incarnation(NodeId(1), 2);
    lane.producer = 3;
    lane.lane_class = lane_class;
    return lane;
}

OutboxTarget sample_target() {
    OutboxTarget target;
    target.kind = OutboxTargetKind::Group;
    target.shard = ShardId(3);
    return target;
}

OutboxSource sample_source() {
    OutboxSource source;
    source.stream.source = ShardId(1);
    source.stream.generation = Generation(2);
    source.stream.target = sample_target();
    source.number = OutboxNumber(9);
    source.high = OutboxNumber(8);
    source.unfinished = {OutboxNumber(5), OutboxNumber(7)};
    return source;
}

PendingReplay sample_replay() {
    PendingReplay replay;
    replay.id.epoch = Epoch(11);
    replay.id.number = CommandNumber(12);
    replay.shard = ShardId(13);
    replay.after = "a/after";
    return replay;
}

OwedReplay sample_owed_replay() {
    OwedReplay owed;
    owed.filter = "a/#";
    owed.from = sample_replay();
    return owed;
}

ShardLimits sample_limits() {
    ShardLimits limits = kInitialLimits;
    limits.queue_messages_max = 501;
    limits.queue_bytes_max = 502'000;
    limits.queue_full = QueuePolicy::Reject;
    limits.queue_qos0 = true;
    limits.subscriptions_max = 503;
    limits.outbox_entries_max = 504;
    limits.retained_max = 505;
    limits.shared_handover_on_disconnect = true;
    return limits;
}

mqtt::MessageView sample_message(std::string_view topic, std::string_view payload, mqtt::QoS qos) {
    mqtt::MessageView message;
    message.topic = topic;
    message.payload = payload;
    message.qos = qos;
    return message;
}

mqtt::MessageView full_message() {
    mqtt::MessageView message = sample_message("a/full", "payload", mqtt::QoS::ExactlyOnce);
    message.forward = "\x01\x01";  // Payload Format Indicator: UTF-8
    message.message_expiry_s = 600;
    message.retain = true;
    message.publisher = 0x1122334455667788;
    message.author = "author";
    message.stamp = 1'700'000'000'000'000'000;
    return message;
}

std::string flatten(const mqtt::MessageView& message) {
    std::string bytes;
    mqtt::encode_message(bytes, message);
    return bytes;
}

}  // namespace quorate::cluster::formats
