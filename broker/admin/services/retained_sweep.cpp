#include "broker/admin/services/retained_sweep.h"

#include <optional>
#include <string_view>
#include <utility>

#include <quorate/v1/inspect.pb.h>

#include <fmt/format.h>

#include "proto/base/hex.h"
#include "proto/base/number.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

// Its text is "SHARD:" and the topic in hexadecimal.
struct SweepCursor {
    uint32_t shard = 0;
    std::string after;
};

std::optional<SweepCursor> sweep_cursor(std::string_view text, uint32_t shards) {
    if (text.empty()) return SweepCursor();
    const std::size_t colon = text.find(':');
    if (colon == std::string_view::npos) return std::nullopt;
    const auto shard = parse_number<uint32_t>(text.substr(0, colon));
    auto after = decode_hex(text.substr(colon + 1));
    if (!shard || *shard >= shards || !after) return std::nullopt;
    return SweepCursor{*shard, std::move(*after)};
}

Result<v1::RemoveMatchingReply> ask_for_step(const RetainedSweep& sweep, const std::string& filter,
                                             const SweepCursor& at, bool dry_run) {
    v1::NodeQuestion question;
    question.mutable_shard()->set_shard(at.shard);
    v1::RemoveMatchingRequest& asked = *question.mutable_shard()->mutable_remove_matching();
    asked.set_filter(filter);
    asked.set_after(at.after);
    asked.set_dry_run(dry_run);
    const Result<std::string> answer = sweep.ask(question, dry_run);
    v1::RemoveMatchingReply step;
    if (answer.ok() && step.ParseFromString(*answer)) return step;
    Error error = answer.ok() ? Error{ErrorCode::Unavailable, "a node sent an invalid response"}
                              : answer.error();
    if (!dry_run && error.code == ErrorCode::Unavailable)
        error.message = "more may have been removed than is counted: " + error.message;
    return error;
}

Result<v1::RemoveMatchingReply> sweep_step(const RetainedSweep& sweep,
                                           const v1::RemoveMatchingRequest& request,
                                           const SweepCursor& at) {
    // A dry run first: it can be repeated until a leader is found that answers.
    auto found = ask_for_step(sweep, request.filter(), at, true);
    if (!found.ok() || request.dry_run() || found->removed() == 0) return found;
    return ask_for_step(sweep, request.filter(), at, false);
}

}  // namespace

Status sweep_retained(const RetainedSweep& sweep, const v1::RemoveMatchingRequest& request,
                      v1::RemoveMatchingReply& reply) {
    if (!mqtt::valid_topic_filter(request.filter()))
        return Error{ErrorCode::InvalidArgument, "expected a valid topic filter"};
    std::optional<SweepCursor> at = sweep_cursor(request.after(), sweep.shards);
    if (!at) {
        return Error{ErrorCode::InvalidArgument,
                     "invalid `after`: expected the `next` value of an earlier reply"};
    }
    reply.set_dry_run(request.dry_run());
    do {
        const auto step = sweep_step(sweep, request, *at);
        if (step.ok()) {
            reply.set_removed(reply.removed() + step->removed());
            for (const std::string& topic : step->examples()) {
                if (reply.examples_size() < RetainedSweep::kExamplesMax) reply.add_examples(topic);
            }
        } else {
            v1::MissingPart& missing = *reply.add_missing();
            missing.set_part(fmt::format("shard-{}", at->shard));
            missing.set_why(step.error().message);
        }
        at->after = step.ok() ? step->next() : "";
        if (at->after.empty() && ++at->shard == sweep.shards) return {};
    } while (sweep.go_on());
    reply.set_next(fmt::format("{}:{}", at->shard, encode_hex(at->after)));
    return {};
}

std::string sweep_outcome(const v1::RemoveMatchingReply& reply) {
    std::string out = fmt::format("{} messages removed", reply.removed());
    if (!reply.missing().empty()) out += fmt::format("; {} shards failed", reply.missing_size());
    if (!reply.next().empty()) out += "; stopped before the end";
    return out;
}

}  // namespace quorate::broker
