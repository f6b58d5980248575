#include "broker/admin/queues/message_selection.h"

#include <grpcpp/support/status.h>

#include <fmt/format.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/admin_target.h"
#include "broker/history/history_position.h"
#include "cluster/sessions/job.h"
#include "proto/base/environment.h"
#include "proto/mqtt/origin.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {

bool selects_all(const v1::MessageSelection& only) {
    return only.topic().empty() && only.since().empty() && only.until().empty();
}

Result<v1::PinnedSelection> pin_times(const v1::MessageSelection& only) {
    const auto now_ms = static_cast<uint64_t>(SystemClock().wall() / std::chrono::milliseconds(1));
    const auto since = parse_history_time(only.since(), now_ms);
    const auto until = parse_history_time(only.until(), now_ms);
    const auto invalid = [](const char* field, const std::string& text) {
        return Error{ErrorCode::InvalidArgument,
                     fmt::format("{}: invalid time \"{:.64}\": expected one such as "
                                 "2027-03-02T06:00:00Z, or a duration before now such as 12h",
                                 field, text)};
    };
    if (!since && !only.since().empty()) return invalid("since", only.since());
    if (!until && !only.until().empty()) return invalid("until", only.until());
    if (since && until && *since > *until)
        return Error{ErrorCode::InvalidArgument, "since: expected a time before until"};
    if (!only.topic().empty() && !mqtt::valid_topic_filter(only.topic()))
        return Error{ErrorCode::InvalidArgument, "topic: expected a topic filter"};
    v1::PinnedSelection pinned;
    pinned.set_topic(only.topic());
    pinned.set_since_ms(since.value_or(0));
    if (until) pinned.set_until_ms(*until);
    return pinned;
}

grpc::Status pin_selection(const AdminTarget& target, const v1::MessageSelection& only, int ids,
                           v1::PinnedSelection& out) {
    using enum grpc::StatusCode;
    if (ids > kNamedLettersMax)
        return {INVALID_ARGUMENT, "a request names at most 1000 dead letters"};
    if (selects_all(only)) return grpc::Status::OK;
    if (ids > 0) return {INVALID_ARGUMENT, "expected either IDs, or a topic and times"};
    Result<v1::PinnedSelection> pinned = pin_times(only);
    if (!pinned.ok()) return status_of(pinned.error());
    out = std::move(*pinned);
    if (target.membership.has(cluster::Feature::KeptMessages)) return grpc::Status::OK;
    return {FAILED_PRECONDITION,
            "selecting by topic or time requires feature level 18; finish the upgrade first"};
}

bool is_selected(const v1::PinnedSelection& only, std::string_view topic, uint64_t time_ms) {
    return time_ms >= only.since_ms() && (!only.has_until_ms() || time_ms < only.until_ms()) &&
           (only.topic().empty() || mqtt::filter_matches(only.topic(), topic));
}

uint64_t selection_time_ms(const mqtt::MessageView& message, bool job, bool dead_letter) {
    std::optional<uint64_t> time;
    if (dead_letter)
        time = parse_history_time(cluster::job_property(message, cluster::kJobFailedAtProperty), 0);
    if (job && !time) time = cluster::job_queued_at_ms(message);
    if (time) return *time;
    const auto origin = mqtt::decode_origin(message.origin);
    return origin ? origin->received_us / 1000 : 0;
}

std::string selection_text(const v1::MessageSelection& only) {
    std::string out;
    const auto add = [&out](const char* key, const std::string& value) {
        if (!value.empty()) out += fmt::format(" {}={}", key, value);
    };
    add("since", only.since());
    add("until", only.until());
    add("topic", only.topic());
    return out;
}

}  // namespace quorate::broker
