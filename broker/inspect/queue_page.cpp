#include "broker/inspect/queue_page.h"

#include <algorithm>
#include <optional>
#include <vector>

#include <quorate/v1/inspect.pb.h>

#include "broker/admin/queues/message_selection.h"
#include "broker/admin/readable.h"
#include "broker/inspect/message_fields.h"
#include "cluster/sessions/job.h"
#include "proto/base/number.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kQueuePageBytes = 512U << 10;  // of an answer

struct ScannedMessage {
    uint64_t number = 0;
    std::optional<v1::QueueEntry> entry;  // none: it does not match
};

void describe_job(const mqtt::MessageView& message, v1::QueueEntry& out) {
    const auto text = [&message](std::string_view name) {
        constexpr std::size_t kShownBytes = 1100;  // a client ID may have 64 KiB
        return readable(std::string(cluster::job_property(message, name).substr(0, kShownBytes)));
    };
    out.set_job_id(text(cluster::kJobIdProperty));
    out.set_attempt(parse_number<uint32_t>(text(cluster::kJobAttemptProperty)).value_or(0));
    out.set_failure(text(cluster::kJobFailureProperty));
    out.set_failed_at(text(cluster::kJobFailedAtProperty));
    out.set_worker(text(cluster::kJobWorkerProperty));
}

v1::QueueEntry queue_entry(const QueueSource& source, uint64_t number,
                           const mqtt::MessageView& message, const char* state) {
    v1::QueueEntry entry;
    describe_message(message, entry);
    entry.set_number(number);
    entry.set_state(state);
    if (!source.jobs) return entry;
    describe_job(message, entry);
    if (MessageNumber(number) >= cluster::kFirstRetry) {
        entry.set_state("retrying");
        entry.set_due_at(
            utc_text(source.retry_epoch_ms + cluster::retry_due(MessageNumber(number)).value()));
    }
    return entry;
}

Status read_queue_content(const QueueSource& source, const v1::QueueQuestion& question,
                          v1::QueuePart& out) {
    const uint64_t wanted = question.from();
    const auto take = [&](uint64_t number, const mqtt::MessageView& message, const char* state) {
        if (wanted != 0 && number != wanted) return false;
        *out.add_messages() = queue_entry(source, number, message, state);
        copy_content(message, out);
        return false;
    };
    Status status = source.read(wanted, 1, take);
    if (!status.ok() || !out.messages().empty()) return status;
    const std::string whose =
        question.group().empty() ? "client " + question.client_id() : "$share/" + question.group();
    return Error{ErrorCode::NotFound, "no such message is queued for " + whose};
}

// Moves matches to `out` until it is full. False: some of `scanned` were not reached.
bool fill_queue_page(std::vector<ScannedMessage>& scanned, uint32_t limit, v1::QueuePart& out) {
    std::size_t bytes = 0;
    for (ScannedMessage& each : scanned) {
        if (static_cast<uint32_t>(out.messages_size()) == limit || bytes >= kQueuePageBytes) {
            out.set_next(each.number);
            return false;
        }
        out.set_scanned(out.scanned() + 1);
        if (!each.entry) continue;
        bytes += each.entry->ByteSizeLong();
        *out.add_messages() = std::move(*each.entry);
    }
    return true;
}

}  // namespace

Status read_queue_page(const QueueSource& source, const v1::QueueQuestion& question,
                       v1::QueuePart& out) {
    if (question.content()) return read_queue_content(source, question, out);
    const std::string& filter = question.topic();
    if (!filter.empty() && !mqtt::valid_topic_filter(filter))
        return Error{ErrorCode::InvalidArgument, "expected a valid topic filter"};
    const uint32_t limit =
        question.limit() == 0 ? kQueueStepMessages : std::min(question.limit(), kQueueStepMessages);
    const uint32_t count = filter.empty() && !question.has_times() ? limit : kQueueStepMessages;

    // Stores read forwards, so a step from the newest end reads its range and turns it round.
    const bool backwards = question.newest_first();
    uint64_t begin = question.from();
    uint64_t end = source.end;
    if (backwards) {
        if (question.from() != 0 && question.from() < end) end = question.from() + 1;
        begin = source.page_before(end, count);
    }
    std::vector<ScannedMessage> scanned;
    uint64_t bytes = 0;
    const auto scan = [&](uint64_t number, const mqtt::MessageView& message, const char* state) {
        if (number >= end) return false;
        ScannedMessage& added = scanned.emplace_back();
        added.number = number;
        const bool in_time =
            !question.has_times() ||
            is_selected(question.times(), message.topic,
                        selection_time_ms(message, source.jobs, source.dead_letters));
        if (in_time && (filter.empty() || mqtt::filter_matches(filter, message.topic)))
            added.entry = queue_entry(source, number, message, state);
        bytes += mqtt::encoded_message_size(message);
        return backwards ? number + 1 < end : bytes < kQueueStepBytes;
    };
    if (begin < end) {
        if (Status status = source.read(begin, count, scan); !status.ok()) return status;
    }
    if (backwards) std::ranges::reverse(scanned);
    if (!fill_queue_page(scanned, limit, out)) return {};
    if (backwards) {
        if (const uint64_t older = source.page_before(begin, 1); older < begin) out.set_next(older);
    } else if (!scanned.empty() && scanned.back().number + 1 < end) {
        out.set_next(scanned.back().number + 1);
    }
    return {};
}

}  // namespace quorate::broker
