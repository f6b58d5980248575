#include "broker/admin/services/retained_sweep.h"

#include <string_view>

#include <quorate/v1/shards.pb.h>

#include <fmt/format.h>

#include "broker/admin/shard_walk.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

// The cursor of a sweep is that of its walk without this.
constexpr std::string_view kSweepCursorPrefix = "shard-";

Result<v1::RemoveMatchingReply> sweep_step(const RetainedSweep& sweep,
                                           v1::RemoveMatchingRequest asked, const ShardWalk& walk) {
    const bool dry_run = asked.dry_run();
    asked.set_after(walk.after());
    // A dry run first: it can be repeated until a leader is found that answers.
    asked.set_dry_run(true);
    auto step = sweep.ask(walk.part().shard, asked);
    if (!step.ok() || dry_run || step->removed() == 0) return step;
    asked.set_dry_run(false);
    step = sweep.ask(walk.part().shard, asked);
    if (step.ok() || step.error().code != ErrorCode::Unavailable) return step;
    return Error{ErrorCode::Unavailable,
                 "more may have been removed than is counted: " + step.error().message};
}

}  // namespace

Status sweep_retained(const RetainedSweep& sweep, const v1::RemoveMatchingRequest& request,
                      v1::RemoveMatchingReply& reply) {
    if (!mqtt::valid_topic_filter(request.filter()))
        return Error{ErrorCode::InvalidArgument, "expected a valid topic filter"};
    ShardWalk walk(sweep.shards);
    if (!request.after().empty() &&
        !walk.resume(std::string(kSweepCursorPrefix) + request.after())) {
        return Error{ErrorCode::InvalidArgument,
                     "invalid `after`: expected the `next` value of an earlier reply"};
    }
    reply.set_dry_run(request.dry_run());
    do {
        const auto step = sweep_step(sweep, request, walk);
        if (step.ok()) {
            reply.set_removed(reply.removed() + step->removed());
            for (const std::string& topic : step->examples()) {
                if (reply.examples_size() < RetainedSweep::kExamplesMax) reply.add_examples(topic);
            }
        } else {
            walk.part().name_missing(step.error().message, *reply.mutable_missing());
        }
        walk.advance(step.ok() ? step->next() : "");
        if (walk.ended()) return {};
    } while (sweep.go_on());
    reply.set_next(walk.cursor().substr(kSweepCursorPrefix.size()));
    return {};
}

std::string sweep_outcome(const v1::RemoveMatchingReply& reply) {
    std::string out = fmt::format("{} messages removed", reply.removed());
    if (!reply.missing().empty()) out += fmt::format("; {} shards failed", reply.missing_size());
    if (!reply.next().empty()) out += "; stopped before the end";
    return out;
}

}  // namespace quorate::broker
