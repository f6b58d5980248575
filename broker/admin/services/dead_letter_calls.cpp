#include "broker/admin/services/dead_letter_calls.h"

#include <algorithm>
#include <set>

#include <grpcpp/server_context.h>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/connector_views.h"
#include "broker/admin/queues/message_selection.h"
#include "broker/admin/services/change_wait.h"
#include "broker/admin/services/shard_leaders.h"
#include "broker/inspect/requests.h"
#include "proto/base/hash.h"
#include "proto/base/number.h"

namespace quorate::broker {
namespace {

constexpr uint32_t kLettersPerPage = 500;
constexpr uint32_t kLettersSkippedMax = 1000;
// A redrive gives up when the connector makes no room in its queue for so long.
constexpr std::chrono::seconds kRedriveStall{5};

struct LetterId {
    uint32_t partition = 0;
    uint64_t number = 0;
};

// The partitions of one connector, each at the leader of its shard.
class LetterQueues {
  public:
    explicit LetterQueues(const AdminTarget& target) : target_(target) {}

    // Before any other method.
    [[nodiscard]] grpc::Status open(const std::string& name) {
        std::optional<ConnectorEntry> entry = target_.definitions.connectors().find(name);
        if (!entry || entry->version.removing) return not_found("connector", name);
        if (entry->history) {
            return {grpc::StatusCode::INVALID_ARGUMENT,
                    fmt::format("connector {0} is a history, which has no queue and no dead "
                                "letters; see `quoratectl history read {0}`",
                                name)};
        }
        entry_ = std::move(*entry);
        return grpc::Status::OK;
    }
    [[nodiscard]] const ConnectorEntry& entry() const { return entry_; }

    [[nodiscard]] Result<LetterId> parse(std::string_view id) const {
        const std::size_t dash = id.find('-');
        const auto partition = parse_number<uint32_t>(id.substr(0, dash));
        const auto number = parse_number<uint64_t>(id.substr(dash + 1));
        if (dash == std::string_view::npos || !partition || !number || *number == UINT64_MAX) {
            return Error{ErrorCode::InvalidArgument,
                         "expected the ID of a dead letter, such as 0-17"};
        }
        if (*partition >= entry_.partitions) return absent({*partition, *number});
        return LetterId{*partition, *number};
    }
    [[nodiscard]] Error absent(const LetterId& id) const {
        return {ErrorCode::NotFound, fmt::format("connector {} has no dead letter {}-{}",
                                                 entry_.name, id.partition, id.number)};
    }

    // Every question may be repeated: a dead letter is taken only once.
    [[nodiscard]] Result<v1::DeadLetterPart> ask(uint32_t partition,
                                                 v1::DeadLetterQuestion about) const {
        about.set_partition(partition);
        about.set_client_id(target_.definitions.connectors().queue_of(entry_.name, partition));
        return Leaders(target_).ask<requests::HandleDeadLetters>(
            shard_of(about.client_id(), target_.layout.shards), about);
    }
    [[nodiscard]] Result<v1::DeadLetterPart> read(const LetterId& from, uint32_t limit,
                                                  bool payload) const {
        v1::DeadLetterQuestion question;
        question.mutable_read()->set_from(from.number);
        question.mutable_read()->set_limit(limit);
        question.mutable_read()->set_payload(payload);
        return ask(from.partition, std::move(question));
    }
    // A page may be empty and not the last. `before` 0 sets no limit.
    [[nodiscard]] Result<v1::DeadLetterPart> select(const LetterId& from, uint32_t limit,
                                                    const v1::PinnedSelection& only,
                                                    uint64_t before = 0) const {
        v1::DeadLetterQuestion question;
        question.mutable_read()->set_from(from.number);
        question.mutable_read()->set_limit(limit);
        question.mutable_read()->set_before(before);
        *question.mutable_read()->mutable_only() = only;
        return ask(from.partition, std::move(question));
    }
    [[nodiscard]] Result<v1::DeadLetterPart> head(uint32_t partition, uint32_t count,
                                                  uint64_t through) const {
        v1::DeadLetterQuestion question;
        question.mutable_head()->set_count(count);
        question.mutable_head()->set_through(through);
        return ask(partition, std::move(question));
    }

  private:
    const AdminTarget& target_;
    ConnectorEntry entry_;
};

// What a redrive or a purge has still to take from one partition.
struct LetterShare {
    uint32_t partition = 0;
    v1::DeadLetterQuestion question{};
    uint64_t left = 0;
};

// Fixes the dead letters that the call is about, so that one that is rejected again stays.
Result<std::vector<LetterShare>> plan_shares(const LetterQueues& queues,
                                             const v1::DeadLetterChangeRequest& request,
                                             bool redrive) {
    std::vector<std::set<uint64_t>> named(queues.entry().partitions);
    for (const std::string& text : request.ids()) {
        const Result<LetterId> id = queues.parse(text);
        if (!id.ok()) return id.error();
        named[id->partition].insert(id->number);
    }
    std::vector<LetterShare> shares;
    for (uint32_t partition = 0; partition < named.size(); ++partition) {
        if (!request.ids().empty() && named[partition].empty()) continue;
        const auto counts = queues.read({partition, 0}, 0, false);
        if (!counts.ok()) return counts.error();
        LetterShare& share = shares.emplace_back(LetterShare{partition});
        v1::DeadLetterQuestion::Take& take = *share.question.mutable_take();
        take.set_redrive(redrive);
        take.set_before(counts->next_number());
        take.mutable_numbers()->Add(named[partition].begin(), named[partition].end());
        take.set_dry_run(true);
        const auto chosen = queues.ask(partition, share.question);
        if (!chosen.ok()) return chosen.error();
        take.set_dry_run(false);
        share.left = chosen->left();
        if (share.left >= named[partition].size()) continue;
        return Error{ErrorCode::NotFound,
                     fmt::format("nothing was changed: {} of the IDs name no dead letter of "
                                 "connector {}{}",
                                 named[partition].size() - share.left, queues.entry().name,
                                 redrive ? " that can be redriven" : "")};
    }
    return shares;
}

uint64_t letters_left(const std::vector<LetterShare>& shares) {
    uint64_t sum = 0;
    for (const LetterShare& share : shares)
        sum += share.left;
    return sum;
}

// Steps through the partitions in turn, until nothing is left or nothing moves.
Status take_shares(const LetterQueues& queues, ChangeWait& wait, std::vector<LetterShare>& shares) {
    auto moved_at = std::chrono::steady_clock::now();
    for (;;) {
        const uint64_t before = letters_left(shares);
        for (LetterShare& share : shares) {
            if (share.left == 0) continue;
            const auto step = queues.ask(share.partition, share.question);
            if (!step.ok()) return step.error();
            share.left = step->left();
        }
        const uint64_t left = letters_left(shares);
        const auto now = std::chrono::steady_clock::now();
        if (left < before) moved_at = now;
        if (left == 0 || wait.over() || now - moved_at > kRedriveStall) return {};
        if (left == before && !wait.pause()) return {};
    }
}

// Takes the selected dead letters of one share page by page, so that no question grows with them.
// Once a redrive has found no room, it only counts what is left.
Status take_selected(const LetterQueues& queues, ChangeWait& wait, const LetterShare& whole,
                     const v1::PinnedSelection& only, v1::DeadLetterChangeReply& reply) {
    bool stalled = false;
    for (LetterId from{whole.partition, 0};;) {
        const auto part =
            queues.select(from, kLettersPerPage, only, whole.question.take().before());
        if (!part.ok()) return part.error();
        std::vector<LetterShare> page{whole};
        v1::DeadLetterQuestion::Take& take = *page[0].question.mutable_take();
        for (const v1::DeadLetter& letter : part->page().dead_letters()) {
            const Result<LetterId> id = queues.parse(letter.id());
            if (!id.ok()) return id.error();
            if (!take.redrive() || letter.kind() != "partial") take.add_numbers(id->number);
        }
        const auto chosen = static_cast<uint64_t>(take.numbers_size());
        page[0].left = chosen;
        const Status taken =
            reply.dry_run() || stalled ? Status() : take_shares(queues, wait, page);
        const uint64_t left = reply.dry_run() ? 0 : page[0].left;
        stalled = stalled || left > 0;
        reply.set_messages(reply.messages() + chosen - left);
        reply.set_left(reply.left() + left);
        if (!taken.ok() || part->page().next().empty()) return taken;
        if (wait.over()) return Error{ErrorCode::Unavailable, "the time ran out"};
        const Result<LetterId> last = queues.parse(part->page().next());
        if (!last.ok()) return last.error();
        from.number = last->number + 1;
    }
}

grpc::Status take_dead_letters(const DeadLetterCall& call,
                               const v1::DeadLetterChangeRequest& request, bool redrive,
                               v1::DeadLetterChangeReply& reply) {
    ChangeWait wait(call.context);
    LetterQueues queues(call.target);
    if (grpc::Status refused = queues.open(request.name()); !refused.ok()) return refused;
    v1::PinnedSelection only;
    if (grpc::Status bad = pin_selection(call.target, request.only(), request.ids_size(), only);
        !bad.ok())
        return bad;
    Result<std::vector<LetterShare>> shares = plan_shares(queues, request, redrive);
    if (!shares.ok()) return status_of(shares.error());
    const uint64_t chosen = letters_left(*shares);
    reply.set_name(request.name());
    reply.set_dry_run(request.dry_run());
    if (call.context.IsCancelled()) return cancelled();
    Status taken;
    if (!selects_all(request.only())) {
        for (const LetterShare& share : *shares) {
            if (taken.ok() && share.left > 0)
                taken = take_selected(queues, wait, share, only, reply);
        }
    } else {
        if (!request.dry_run()) taken = take_shares(queues, wait, *shares);
        reply.set_left(request.dry_run() ? 0 : letters_left(*shares));
        reply.set_messages(chosen - reply.left());
    }
    if (taken.ok()) return grpc::Status::OK;
    // After UNAVAILABLE, a caller would repeat it through another node, for newer ones too.
    return {grpc::StatusCode::DEADLINE_EXCEEDED,
            fmt::format("it stopped after at least {} of {} dead letters, and can be repeated: {}",
                        reply.messages(), chosen, taken.error().message)};
}

AdminChange letters_change(const v1::DeadLetterChangeReply& reply, const char* done) {
    return {fmt::format("{} dead letters", reply.messages() + reply.left()),
            fmt::format("{} {}, {} left", reply.messages(), done, reply.left())};
}

Result<uint32_t> partition_to_skip(const DeadLetterCall& call, const ConnectorEntry& entry,
                                   const v1::ConnectorSkipRequest& request) {
    const auto invalid = [](std::string text) {
        return Error{ErrorCode::InvalidArgument, std::move(text)};
    };
    if (request.which_case() == v1::ConnectorSkipRequest::kPartition) {
        if (request.partition() < entry.partitions) return request.partition();
        return invalid(
            fmt::format("connector {} has no partition {}", entry.name, request.partition()));
    }
    if (entry.partitions == 1) return 0U;
    if (request.through() != 0)
        return invalid("each partition numbers its own messages, so name the partition too");
    const auto summary = call.target.membership.summary();
    if (!summary.ok()) return summary.error();
    v1::ConnectorStatusQuestion question;
    question.set_name(entry.name);
    v1::ConnectorStatusPart status;
    NodeAsker(call.target.nodes)
        .ask<requests::ReportConnectors>(chosen(*summary, ""), question)
        .merge_into(status);
    v1::ConnectorShowReply view;
    describe_connector(entry, status, true, view);
    std::vector<uint32_t> waiting;
    std::vector<uint32_t> retrying;
    for (const v1::ConnectorPartition& each : view.partitions()) {
        if (each.lag_known() && each.lag() == 0) continue;
        waiting.push_back(each.partition());
        if (each.state() == "retrying") retrying.push_back(each.partition());
    }
    if (waiting.size() <= 1) return waiting.empty() ? 0U : waiting.front();
    if (retrying.size() == 1) return retrying.front();
    return invalid(fmt::format("the partitions {} of connector {} have messages; name one of them",
                               fmt::join(waiting, ", "), entry.name));
}

// It asks again and again, since the partition may move to another node meanwhile.
grpc::Status await_skip(const DeadLetterCall& call, const LetterQueues& queues,
                        v1::DeadLetterPart head, v1::ConnectorSkipReply& reply) {
    constexpr unsigned kPollsPerRequest = 10;
    ChangeWait wait(call.context);
    v1::ConnectorSkipQuestion skip;
    skip.set_name(reply.name());
    skip.set_partition(reply.partition());
    skip.set_through(reply.through());
    skip.set_window(head.window());
    for (unsigned polls = 0; head.head().skipped() > 0; ++polls) {
        // Without waiting, or a silent node would hold up every poll.
        for (const NodeId node : call.target.nodes.running()) {
            if (polls % kPollsPerRequest == 0)
                NodeAsker(call.target.nodes).tell<requests::SkipConnectorHead>(node, skip);
        }
        if (!wait.pause()) {
            return {grpc::StatusCode::DEADLINE_EXCEEDED,
                    fmt::format("message {} of partition {} is not skipped yet, and may still be",
                                reply.through(), reply.partition())};
        }
        auto now = queues.head(reply.partition(), reply.skipped(), reply.through());
        if (now.ok()) head = std::move(now).value();
    }
    reply.set_dead_letter(head.head().dead_letter());
    return grpc::Status::OK;
}

grpc::Status check_head(const v1::ConnectorSkipRequest& request, const v1::DeadLetterPart& head) {
    using enum grpc::StatusCode;
    if (request.through() == 0) {
        if (head.head().skipped() > 0) return grpc::Status::OK;
        return {NOT_FOUND, fmt::format("connector {} has no message to skip", request.name())};
    }
    if (request.through() >= head.queue_next())
        return {NOT_FOUND, fmt::format("the queue has never held message {}", request.through())};
    if (!head.more()) return grpc::Status::OK;
    return {FAILED_PRECONDITION,
            fmt::format("more than {} queued messages have a number up to {}; raise the count to "
                        "skip them all",
                        head.head().skipped(), request.through())};
}

}  // namespace

grpc::Status list_dead_letters(const DeadLetterCall& call, const v1::DeadLetterListRequest& request,
                               v1::DeadLetterListReply& reply) {
    LetterQueues queues(call.target);
    if (grpc::Status refused = queues.open(request.name()); !refused.ok()) return refused;
    const Result<LetterId> after =
        request.after().empty() ? LetterId() : queues.parse(request.after());
    if (!after.ok()) return status_of(after.error());
    v1::PinnedSelection only;
    if (grpc::Status bad = pin_selection(call.target, request.only(), 0, only); !bad.ok())
        return bad;
    const uint32_t limit =
        request.limit() == 0 ? kLettersPerPage : std::min(request.limit(), kLettersPerPage);
    constexpr std::size_t kReplyBytesMax = 512U << 10;
    for (LetterId from{after->partition, after->number + 1};
         from.partition < queues.entry().partitions; from = {from.partition + 1, 0}) {
        const uint32_t room = limit - static_cast<uint32_t>(reply.dead_letters_size());
        const bool full = room == 0 || reply.ByteSizeLong() >= kReplyBytesMax;
        const auto part = queues.select(from, full ? 1 : room, only);
        if (!part.ok()) return status_of(part.error());
        if (full && !part->page().dead_letters().empty()) {
            reply.set_next(reply.dead_letters().rbegin()->id());
        } else {
            reply.MergeFrom(part->page());
        }
        if (!reply.next().empty()) break;
    }
    return grpc::Status::OK;
}

grpc::Status show_dead_letter(const DeadLetterCall& call, const v1::DeadLetterShowRequest& request,
                              v1::DeadLetterShowReply& reply) {
    LetterQueues queues(call.target);
    if (grpc::Status refused = queues.open(request.name()); !refused.ok()) return refused;
    const bool any = request.id().empty();
    const Result<LetterId> id = any ? LetterId() : queues.parse(request.id());
    if (!id.ok()) return status_of(id.error());
    for (LetterId from = *id; from.partition < queues.entry().partitions; ++from.partition) {
        const auto part = queues.read(from, 1, true);
        if (!part.ok()) return status_of(part.error());
        reply = part->shown();
        if (any && !reply.has_dead_letter()) continue;
        if (any || reply.dead_letter().id() == fmt::format("{}-{}", id->partition, id->number))
            return grpc::Status::OK;
        return status_of(queues.absent(*id));
    }
    return {grpc::StatusCode::NOT_FOUND,
            fmt::format("connector {} has no dead letters", request.name())};
}

grpc::Status redrive_dead_letters(const DeadLetterCall& call,
                                  const v1::DeadLetterChangeRequest& request,
                                  v1::DeadLetterChangeReply& reply, AdminChange& change) {
    grpc::Status status = take_dead_letters(call, request, true, reply);
    if (!reply.name().empty()) change = letters_change(reply, "redriven");
    return status;
}

grpc::Status purge_dead_letters(const DeadLetterCall& call,
                                const v1::DeadLetterChangeRequest& request,
                                v1::DeadLetterChangeReply& reply, AdminChange& change) {
    grpc::Status status = take_dead_letters(call, request, false, reply);
    if (!reply.name().empty()) change = letters_change(reply, "purged");
    return status;
}

grpc::Status skip_head(const DeadLetterCall& call, const v1::ConnectorSkipRequest& request,
                       v1::ConnectorSkipReply& reply, AdminChange& change) {
    using enum grpc::StatusCode;
    if (request.count() > kLettersSkippedMax)
        return {INVALID_ARGUMENT, "a request skips at most 1000 messages"};
    if (request.through() == 0 && !request.dry_run())
        return {INVALID_ARGUMENT, "`through` is required; a dry run gives its value"};
    LetterQueues queues(call.target);
    if (grpc::Status refused = queues.open(request.name()); !refused.ok()) return refused;
    const Result<uint32_t> partition = partition_to_skip(call, queues.entry(), request);
    if (!partition.ok()) return status_of(partition.error());
    const auto head = queues.head(*partition, std::max(request.count(), 1U), request.through());
    if (!head.ok()) return status_of(head.error());
    if (grpc::Status refused = check_head(request, *head); !refused.ok()) return refused;
    reply = head->head();
    reply.set_name(request.name());
    reply.set_partition(*partition);
    reply.set_dry_run(request.dry_run());
    if (reply.skipped() == 0) reply.set_through(request.through());
    change = {fmt::format("partition {}: {} messages through number {}", *partition,
                          reply.skipped(), reply.through()),
              "dead letters"};
    if (reply.skipped() == 0) return grpc::Status::OK;
    if (call.target.definitions.connectors().placement(queues.entry()).empty()) {
        return {FAILED_PRECONDITION,
                fmt::format("no node may run connector {}, so none can skip its messages; see "
                            "`nodes` in its definition",
                            request.name())};
    }
    if (request.dry_run()) return grpc::Status::OK;
    if (call.context.IsCancelled()) return cancelled();
    return await_skip(call, queues, *head, reply);
}

}  // namespace quorate::broker
