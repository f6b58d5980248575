#include "broker/admin/services/queue_browser.h"

#include <algorithm>
#include <optional>

#include "broker/admin/queues/message_selection.h"
#include "proto/base/hash.h"
#include "proto/base/hex.h"
#include "proto/base/number.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

constexpr std::string_view kQueuePartPrefix = "shard-";
constexpr std::string_view kQueueGroupPrefix = "$share/";

}  // namespace

Status QueueBrowser::select(const std::string& client_id, const std::string& group) {
    if (group.empty()) {
        question_.set_client_id(client_id);
        at_ = home_ = shard_of(client_id, layout_.shards);
        return {};
    }
    if (!client_id.empty())
        return Error{ErrorCode::InvalidArgument, "expected a client ID or a group, not both"};
    if (!group.starts_with(kQueueGroupPrefix) || !mqtt::parse_filter(group)) {
        return Error{ErrorCode::InvalidArgument,
                     "expected a shared subscription of the form $share/NAME/FILTER"};
    }
    question_.set_group(group.substr(kQueueGroupPrefix.size()));
    at_ = home_ = cluster::shard_of_group(question_.group(), layout_);
    return {};
}

Result<ShardId> QueueBrowser::part_named(std::string_view name) const {
    const auto number = name.starts_with(kQueuePartPrefix)
                            ? parse_number<uint64_t>(name.substr(kQueuePartPrefix.size()))
                            : std::nullopt;
    if (number && *number < layout_.shards &&
        (*number == home_.value() || !question_.group().empty()))
        return ShardId(static_cast<uint32_t>(*number));
    return Error{ErrorCode::InvalidArgument,
                 "invalid --part: expected the part of a message in `queue show --shared`"};
}

// A cursor is "PART:" and, in hexadecimal, the decimal number to go on with, as in other lists.
Status QueueBrowser::resume(const std::string& cursor) {
    const std::size_t colon = cursor.find(':');
    const Result<ShardId> part = part_named(std::string_view(cursor).substr(0, colon));
    std::optional<uint64_t> from;
    if (colon != std::string::npos) {
        if (const auto text = decode_hex(cursor.substr(colon + 1)))
            from = text->empty() ? 0 : parse_number<uint64_t>(*text);
    }
    if (!part.ok() || !from) {
        return Error{ErrorCode::InvalidArgument,
                     "invalid --after: expected the `next` value of an earlier reply"};
    }
    if (*part != home_) {
        question_.set_limit(1);
        if (const auto home = step(); !home.ok()) return home.error();  // for its parts
    }
    at_ = *part;
    question_.set_from(*from);
    return {};
}

Result<v1::QueuePart> QueueBrowser::step() {
    Result<v1::QueuePart> part = ask_({at_, holder_}, question_);
    if (part.ok() && part->node() != 0) {
        holder_ = NodeId(part->node());
        question_.set_loop(part->loop());
        question_.set_slot(part->slot());
        part = ask_({at_, holder_}, question_);
    }
    if (!part.ok()) return part;
    if (at_ == home_) parts_.assign(part->parts().begin(), part->parts().end());
    if (question_.group().empty()) return part;
    for (v1::QueueEntry& entry : *part->mutable_messages())
        entry.set_part(ListPart{at_}.name());
    return part;
}

Status QueueBrowser::next_page(v1::QueueShowReply& out) {
    Result<v1::QueuePart> part = step();
    if (part.ok()) {
        out.mutable_messages()->Swap(part->mutable_messages());
        out.set_scanned(out.scanned() + part->scanned());
    } else if (at_ == home_) {
        return part.error();
    } else if (part.error().code != ErrorCode::NotFound) {  // else it has ended meanwhile
        ListPart{at_}.name_missing(part.error().message, *out.mutable_missing());
    }
    question_.set_from(part.ok() ? part->next() : 0);
    out.clear_next();
    if (question_.from() == 0) {
        const auto next =
            at_ == home_ ? parts_.begin() : std::ranges::upper_bound(parts_, at_.value());
        if (next == parts_.end()) return {};
        at_ = ShardId(*next);
    }
    const std::string from = question_.from() == 0 ? "" : std::to_string(question_.from());
    out.set_next(ListPart{at_}.name() + ":" + encode_hex(from));
    return {};
}

Status QueueBrowser::list(const v1::ListRequest& request, const Write& write) {
    Status status = select(request.client_id(), request.group());
    if (status.ok() && !request.after().empty()) status = resume(request.after());
    if (!status.ok()) return status;
    v1::MessageSelection only;
    only.set_since(request.since());
    only.set_until(request.until());
    const Result<v1::PinnedSelection> times = pin_times(only);
    if (!times.ok()) return times.error();
    if (!selects_all(only)) *question_.mutable_times() = *times;
    question_.set_topic(request.topic());
    question_.set_newest_first(request.newest_first());
    question_.set_limit(request.limit());
    uint64_t scanned = 0;  // for the pages that were written
    v1::QueueShowReply page;
    for (uint32_t steps = 1;; ++steps) {
        if (status = next_page(page); !status.ok()) return status;
        const auto entries = static_cast<uint32_t>(page.messages_size());
        const bool full = request.limit() != 0 && entries >= question_.limit();
        const bool spent = (!request.topic().empty() || question_.has_times()) &&
                           (scanned + page.scanned() >= kScannedMax || steps >= kStepsMax);
        const bool last = page.next().empty() || full || spent;
        if (!last && entries == 0 && page.missing().empty()) continue;
        if (!write(page) || last) return {};
        if (request.limit() != 0) question_.set_limit(question_.limit() - entries);
        scanned += page.scanned();
        page.Clear();
    }
}

Status QueueBrowser::peek(const v1::PeekRequest& request, v1::PeekReply& out) {
    if (Status status = select(request.client_id(), request.group()); !status.ok()) return status;
    if (!request.part().empty()) {
        const Result<ShardId> part = part_named(request.part());
        if (!part.ok()) return part.error();
        at_ = *part;
    }
    question_.set_from(request.number());
    question_.set_content(true);
    Result<v1::QueuePart> part = step();
    if (!part.ok()) return part.error();
    if (part->messages().empty()) return cluster::invalid_reply();
    out.mutable_message()->Swap(part->mutable_messages(0));
    out.mutable_payload()->swap(*part->mutable_payload());
    out.mutable_properties()->Swap(part->mutable_properties());
    return {};
}

}  // namespace quorate::broker
