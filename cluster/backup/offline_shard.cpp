#include "cluster/backup/offline_shard.h"

#include <algorithm>
#include <utility>

#include "cluster/group/group_reader.h"

namespace quorate::cluster {
namespace {

constexpr std::size_t kOfflineBatchBytes = std::size_t{1} << 20U;

// The state machine reports some refusals inside an answer that says Applied.
bool fully_applied(const Answer& answer) {
    if (answer.code != AnswerCode::Applied) return false;
    if (const auto* attach = std::get_if<AttachResult>(&answer.result))
        return attach->code == mqtt::ReasonCode::Success;
    if (const auto* enqueue = std::get_if<EnqueueResult>(&answer.result))
        return enqueue->queued > 0 && enqueue->dropped_full == 0 && enqueue->rejected == 0;
    if (const auto* ack = std::get_if<AckResult>(&answer.result)) return ack->ignored == 0;
    if (const auto* subscribe = std::get_if<SubscribeResult>(&answer.result)) {
        return std::ranges::none_of(subscribe->filters, [](const RequestedSubscription& each) {
            return mqtt::is_failure(each.code);
        });
    }
    return true;
}

}  // namespace

Status write_imported(storage::StateView& store, storage::StateBatch& batch) {
    EntryId first;
    first.index = LogIndex(1);
    first.term = Term(1);
    write_last_entry(batch, first, kImportTime);
    Status written = store.write(batch);
    batch.clear();
    return written;
}

OfflineShard::OfflineShard(const ShardState::Identity& identity, const ShardOptions& options,
                           storage::StateView store)
    : store_(std::move(store)), state_(identity, options), status_(state_.load(store_)) {
    batch_.set_prefix(store_.prefix());
}

const CommandResult& OfflineShard::apply(const CommandBody& body) {
    static const CommandResult kNone;
    if (!status_.ok()) return kNone;
    CommandHeader header;
    header.lane = {kImporter, 0, LaneClass::Leader};
    if (std::holds_alternative<Attach>(body)) {  // the one command that requires a numbered lane
        header.lane.lane_class = LaneClass::Control;
        header.number = ++last_attach_;
    }
    command_.clear();
    encode_command(command_, header, body);
    actions_.clear();
    status_ = state_.apply(kImportTime, command_, batch_, actions_);
    if (status_.ok() && (actions_.answers.size() != 1 || !fully_applied(actions_.answers[0]))) {
        status_ =
            Error{ErrorCode::LimitExceeded,
                  std::string("the data exceeds a fixed limit: a shard refused the command ") +
                      command_name(body)};
    }
    if (batch_.bytes() >= kOfflineBatchBytes) status_ = flush();
    return status_.ok() ? actions_.answers[0].result : kNone;
}

Status OfflineShard::flush() {
    if (!status_.ok()) return status_;
    state_.end_entry(batch_);
    status_ = write_imported(store_, batch_);
    batch_ = {};  // frees the buffer, which every shard would otherwise keep
    batch_.set_prefix(store_.prefix());
    return status_;
}

}  // namespace quorate::cluster
