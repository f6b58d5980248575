#include "tests/sim/sinks/session_shard.h"

#include <utility>

#include "broker/connector/sink/mutants.h"
#include "tests/unit/shard/invariants.h"

namespace quorate::sim::sinks {
namespace {

constexpr std::string_view kClientId = "$connector/sink/0";

cluster::Lane only_lane() {
    return {make_incarnation(NodeId(1), 1), 0, cluster::LaneClass::Control};
}

}  // namespace

SessionShard::SessionShard(const cluster::QueueLimits& limits, uint16_t window)
    : limits_(limits), window_(window) {
    start_from_log();
}

void SessionShard::start_from_log() {
    state_ = std::make_unique<cluster::ShardState>(
        cluster::ShardState::Identity{ShardId(0), cluster::ShardLayout{1, 0}},
        cluster::ShardOptions());
    store_ = std::make_unique<storage::MemoryStateStore>();
    const Status loaded = state_->load(*store_);
    ASSERT(loaded.ok(), "an empty store loads");
    for (const std::string& command : log_)
        apply(command);
}

void SessionShard::apply(const std::string& command) {
    actions_.clear();
    storage::StateBatch batch;
    const Status applied = state_->apply(ClusterTime(1000), command, batch, actions_);
    state_->end_entry(batch);
    cluster::testing::assert_invariants(*state_);
    const Status written = store_->write(batch);
    ASSERT(applied.ok() && written.ok(), "a command applies");
}

const cluster::Answer& SessionShard::run(const cluster::CommandBody& body) {
    cluster::CommandHeader header;
    header.lane = only_lane();
    header.number = CommandNumber(log_.size() + 1);
    cluster::encode_command(log_.emplace_back(), header, body);
    apply(log_.back());
    ASSERT(!actions_.answers.empty(), "a command is answered");
    return actions_.answers.back();
}

Attachment SessionShard::attach() {
    using broker::connector::SinkMutant;
    detach();
    cluster::Attach body;
    body.client_id = kClientId;
    body.session_expiry_s = cluster::kNeverExpires;
    body.receive_maximum = window_;
    body.connection.incarnation = only_lane().incarnation;
    if (!mutated(SinkMutant::QueueUnlimited)) body.queue_limits = limits_;
    const auto result = std::get<cluster::AttachResult>(run(body).result);
    if (!result.session_present)
        run(cluster::Subscribe{result.session, result.epoch, {{"t/#", mqtt::QoS::AtLeastOnce}}});
    const std::string stream = cluster_id() + "-0-" + std::to_string(result.session.value());
    return {{cluster_id(), stream, result.epoch.value(), 0}, result.session, result.epoch};
}

void SessionShard::detach() {
    const auto session = state_->session(kClientId);
    if (!session || !session->connection) return;
    run(cluster::Detached{session->id, session->epoch, cluster::DetachHow::Lost, std::nullopt,
                          state_->queue_status(session->id)->window_end});
}

bool SessionShard::is_current(const Attachment& attachment) const {
    const auto status = state_->queue_status(attachment.session);
    return attachment.info.cluster == cluster_id() && status && status->connection &&
           status->epoch == attachment.epoch;
}

void SessionShard::remove() {
    detach();
    run(cluster::EndSession{kClientId});
}

void SessionShard::back_up() {
    backup_ = log_.size();
}

void SessionShard::restore() {
    log_.resize(backup_);
    ++restores_;
    start_from_log();
    detach();
}

bool SessionShard::enqueue(std::string_view topic, uint64_t serial) {
    const std::string payload = std::to_string(serial);
    mqtt::MessageView message;
    message.topic = topic;
    message.payload = payload;
    message.qos = mqtt::QoS::AtLeastOnce;
    std::string flat;
    mqtt::encode_message(flat, message);
    const auto& result =
        std::get<cluster::EnqueueResult>(run(cluster::Enqueue{flat, {}, {}}).result);
    return result.dropped_full + result.rejected > 0;
}

std::vector<broker::connector::Message> SessionShard::pull(const Attachment& attachment,
                                                           uint64_t after) const {
    std::vector<broker::connector::Message> messages;
    if (!is_current(attachment)) return messages;
    const MessageNumber end = state_->queue_status(attachment.session)->window_end;
    if (end.value() <= after) return messages;
    const Status read =
        state_->read_queue(attachment.session, MessageNumber(after + 1), window_, UINT64_MAX,
                           ClusterTime(1000), [&](const cluster::QueueEntryView& entry) {
                               if (entry.number > end) return false;
                               broker::connector::Message& message = messages.emplace_back();
                               message.number = entry.number.value();
                               message.packet_id = entry.packet_id.value();
                               message.dup = entry.dup;
                               message.content = mqtt::Message(entry.message);
                               return true;
                           });
    ASSERT(read.ok(), "memory does not fail");
    return messages;
}

bool SessionShard::acknowledge(const Attachment& attachment, std::vector<cluster::AckItem> items) {
    if (attachment.info.cluster != cluster_id()) return false;
    return run(cluster::Ack{attachment.session, attachment.epoch, std::move(items)}).code ==
           cluster::AnswerCode::Applied;
}

uint64_t SessionShard::queued() const {
    const auto session = state_->session(kClientId);
    return session ? session->queued : 0;
}

}  // namespace quorate::sim::sinks
