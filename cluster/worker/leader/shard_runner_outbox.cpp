// What a shard owes to others, handed over by its leader: R-5.
#include <utility>

#include "cluster/group/group_ids.h"
#include "cluster/worker/leader/shard_runner.h"

namespace quorate::cluster {
namespace {

constexpr std::chrono::milliseconds kJudgeAgain{100};

}  // namespace

bool ShardRunner::has_ended(const OutboxTarget& target) const {
    return target.kind == OutboxTargetKind::Node && router_.ended(target.node);
}

void ShardRunner::drive_outbox() {
    outbox_dirty_ = false;
    for (const OutboxTarget& target : state_->outbox_targets()) {
        if (has_ended(target)) continue;  // NodeDown takes its entries back
        auto found = handed_over_.find(target);
        if (found == handed_over_.end()) {
            found = handed_over_.emplace(target, HandingOver{++attempts_, {}, {}}).first;
        }
        HandingOver& to = found->second;
        bool waits = false;  // and all behind it, since they leave in order
        const Status status = state_->outbox_window(
            target, to.read, options_.outbox_window, group_->time(),
            [&](const OutboxEntryView& entry) {
                const auto allowed = waits ? std::nullopt : router_.may_publish(entry.message);
                waits = !allowed;
                if (waits) return;
                to.read = entry.source.number;
                if (*allowed) {
                    take_entry(target, entry, to);
                } else {
                    done_[target].push_back(entry.source.number);
                }
            });
        if (!status.ok()) {
            damaged(status.error());
            return;
        }
        if (waits) judge_later();
    }
}

void ShardRunner::judge_later() {
    if (judge_scheduled_ || worker_ == nullptr) return;
    judge_scheduled_ = worker_
                           ->call_later(kJudgeAgain,
                                        [this] {
                                            judge_scheduled_ = false;
                                            outbox_dirty_ = true;
                                        })
                           .ok();
}

void ShardRunner::take_entry(const OutboxTarget& target, const OutboxEntryView& entry,
                             HandingOver& to) {
    if (entry.expired) {
        if (target.kind == OutboxTargetKind::Session)
            shared_.handed_over(entry.group, entry.member);
        done_[target].push_back(entry.source.number);
        return;
    }
    std::string flat;
    mqtt::MessageView message = entry.message;
    message.author = {};
    mqtt::encode_message(flat, message);
    switch (target.kind) {
        case OutboxTargetKind::Topic: {
            HandOver item{entry.source, {},         SharedBytes(as_bytes(flat)),
                          term(),       to.attempt, to.sent};
            to.sent = entry.source.number;
            router_.outbound().leader(group_of(target.shard)).hand_overs.push_back(std::move(item));
            return;
        }
        case OutboxTargetKind::Group: {
            GroupPublish publish;
            publish.from = local_port(router_.outbound().self());
            publish.group = {target.shard, std::string(entry.group)};
            publish.message = SharedBytes(as_bytes(flat));
            publish.source = entry.source;
            publish.to_outbox = true;
            router_.outbound().leader(group_of(target.shard)).groups.push_back(std::move(publish));
            return;
        }
        case OutboxTargetKind::Session: {
            const uint32_t token = next_hand_over_++;
            session_hand_overs_[token] = {target, entry.source.number, std::string(entry.group),
                                          entry.member};
            const std::string filter = "$share/" + std::string(entry.group);
            Enqueue command;
            command.message = flat;
            command.source = entry.source;
            command.only = Restriction{{entry.member.session}, filter};
            const uint64_t rest = (static_cast<uint64_t>(shard_.value()) << 32) | token;
            router_.submit(group_of(target.shard), LaneClass::Publish,
                           lane_token(LaneUser::HandOver, rest), SourceFence{shard_, term()},
                           command);
            return;
        }
        case OutboxTargetKind::Node:
            shared_.send_picked(target, entry, SharedBytes(as_bytes(flat)));
            return;
        case OutboxTargetKind::Publisher:
        case OutboxTargetKind::Retained:
            return;  // never in an outbox
    }
}

void ShardRunner::hand_over_answered(uint32_t token) {
    const auto found = session_hand_overs_.find(token);
    if (found == session_hand_overs_.end()) return;
    done_[found->second.target].push_back(found->second.number);
    shared_.handed_over(found->second.group, found->second.member);
    session_hand_overs_.erase(found);
}

void ShardRunner::hand_over_done(const HandOverDone& done) {
    if (!leading()) return;
    done_[done.target].push_back(done.number);
    if (done.hold_ms == 0 || done.target.kind != OutboxTargetKind::Topic) return;
    // The outbox is shared by all clients of the shard and is never held; the publisher is (G11).
    const ClusterTime now = group_->time();
    const Status read = state_->outbox_window(
        done.target, OutboxNumber(done.number.value() - 1), 1, now,
        [&](const OutboxEntryView& entry) {
            if (entry.source.number == done.number)
                supervisor_.pace_publisher(entry.message.publisher, done.hold_ms, now);
        });
    if (!read.ok()) damaged(read.error());
}

}  // namespace quorate::cluster
