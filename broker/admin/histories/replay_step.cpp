#include "broker/admin/histories/replay_step.h"

#include <algorithm>
#include <map>
#include <span>

#include <grpcpp/server_context.h>
#include <quorate/v1/histories.pb.h>

#include <fmt/format.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/histories/history_source.h"
#include "broker/admin/histories/recorded_message.h"
#include "broker/admin/queues/queue_views.h"
#include "broker/admin/services/change_wait.h"
#include "broker/admin/services/shard_leaders.h"
#include "broker/history/history_position.h"
#include "broker/inspect/requests.h"
#include "proto/base/hash.h"
#include "proto/mqtt/dead_letter.h"
#include "proto/mqtt/origin.h"

namespace quorate::broker {
namespace {

constexpr std::chrono::seconds kReplayStepFor{1};
// A larger message does not travel in a question.
constexpr std::size_t kRequeueInlineBytes = std::size_t{2} << 20U;

struct ReplayItem {
    enum class Fate : uint8_t { Queued, Expired, Unmatched };
    uint64_t number = 0;
    Fate fate = Fate::Queued;
    std::size_t partition = 0;
    std::string topic{};
    std::string flat{};
};

// Of the items from the first on, those that one question can carry.
std::span<ReplayItem> requeue_batch(std::span<ReplayItem> items) {
    std::size_t count = 1;
    std::size_t bytes = items.front().flat.size();
    for (; count < items.size(); ++count) {
        bytes += items[count].flat.size();
        if (bytes > kRequeueInlineBytes) break;
    }
    return items.first(count);
}

class ReplayStep {
  public:
    ReplayStep(const ReplayCall& call, const v1::HistoryReplayRequest& request,
               v1::HistoryReplayReply& reply)
        : call_(call), request_(request), reply_(reply) {}

    [[nodiscard]] grpc::Status run() {
        grpc::Status status = source_.open(request_.name());
        if (status.ok()) status = source_.select(request_.range(), query_);
        if (status.ok()) status = open_target();
        if (status.ok()) status = fix_range();
        if (!status.ok()) return status;
        do {
            status = take_page();
        } while (status.ok() && goes_on());
        // What is confirmed is reported first. The next step meets the error again.
        const bool in_doubt = status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED;
        return reply_.replayed() > 0 && !in_doubt ? grpc::Status::OK : status;
    }

  private:
    using enum grpc::StatusCode;
    using Fate = ReplayItem::Fate;
    using Steady = std::chrono::steady_clock;
    struct Queue {
        std::string client_id;
        uint64_t session = 0;  // as of the last plan
        std::string group{};   // of a declared queue, in place of the two above
    };

    [[nodiscard]] uint64_t taken() const {
        return reply_.replayed() + reply_.expired() + reply_.unmatched();
    }
    [[nodiscard]] bool out_of_time() const { return Steady::now() >= until_ || wait_.over(); }
    [[nodiscard]] bool goes_on() const {
        return !reply_.complete() && !reply_.waiting() && !out_of_time() &&
               (request_.dry_run() || reply_.replayed() == 0) &&
               (request_.limit() == 0 || taken() < request_.limit());
    }

    [[nodiscard]] grpc::Status open_target() {
        if (request_.has_to_queue()) return open_declared(request_.to_queue());
        if (!request_.tenant().empty()) return {INVALID_ARGUMENT, "only a queue has a tenant"};
        if (request_.has_to_client()) return open_client(request_.to_client());
        if (!request_.has_to_connector())
            return {INVALID_ARGUMENT,
                    "a replay needs a client, a connector or a queue as its target"};
        const std::string& name = request_.to_connector();
        const std::optional<ConnectorEntry> entry =
            call_.target.definitions.connectors().find(name);
        if (!entry || entry->version.removing) return not_found("connector", name);
        if (!entry->error.empty()) {
            return {FAILED_PRECONDITION,
                    fmt::format("this node cannot read connector {}: {:.512}", name, entry->error)};
        }
        if (!entry->makes_records) {
            return {INVALID_ARGUMENT,
                    fmt::format("connector {} is of the kind {}; only a sink or a rule takes a "
                                "replay",
                                name, entry->kind)};
        }
        dead_letter_topic_ = entry->dead_letter_topic;
        for (uint32_t partition = 0; partition < entry->partitions; ++partition)
            queues_.push_back({call_.target.definitions.connectors().queue_of(name, partition)});
        return grpc::Status::OK;
    }

    [[nodiscard]] grpc::Status open_client(const std::string& client_id) {
        if (request_.dead_letters())
            return {INVALID_ARGUMENT, "dead letters can be replayed only to their connector"};
        if (client_id.empty() || client_id.size() > UINT16_MAX)
            return {INVALID_ARGUMENT, "expected a client ID of 1 to 65535 bytes"};
        if (call_.target.definitions.connectors().is_reserved(client_id)) {
            return {INVALID_ARGUMENT,
                    "this client ID is reserved for the queue of a connector; name the connector "
                    "with --to-connector"};
        }
        queues_.push_back({client_id});
        // Also an empty range is refused for a target that does not exist.
        v1::RequeuePlan plan;
        return ask_plan(queues_.front(), {}, plan);
    }

    [[nodiscard]] grpc::Status open_declared(const std::string& name) {
        if (request_.dead_letters())
            return {INVALID_ARGUMENT, "dead letters can be replayed only to their connector"};
        const auto record = stored_queue(*call_.target.definitions.users(),
                                         stored_queue_name(name, request_.tenant()));
        if (!record) return not_found("queue", name);
        if (!call_.target.membership.has(cluster::Feature::KeptMessages)) {
            return {FAILED_PRECONDITION,
                    "a replay into a queue requires feature level 18; finish the upgrade first"};
        }
        queues_.push_back({"", 0, record->group()});
        return grpc::Status::OK;
    }

    [[nodiscard]] grpc::Status fix_range() {
        cluster::HistoryQuery ends = query_;
        ends.messages = 0;
        cluster::HistoryPage page;
        if (grpc::Status failed = source_.read(ends, page); !failed.ok()) return failed;
        query_.session = page.session;
        query_.through = std::min(query_.through, page.newest);
        reply_.set_through(source_.position(query_.session, query_.through));
        reply_.set_next(request_.range().after());
        reply_.set_dry_run(request_.dry_run());
        if (!request_.range().since().empty())
            reply_.set_since(format_history_time(query_.since_ms));
        if (!request_.range().until().empty())
            reply_.set_until(format_history_time(query_.until_ms));
        return grpc::Status::OK;
    }

    [[nodiscard]] grpc::Status take_page() {
        if (request_.limit() != 0) {
            query_.messages = static_cast<uint32_t>(std::min<uint64_t>(
                request_.limit() - taken(), cluster::HistoryQuery::kMessagesMax));
        }
        cluster::HistoryPage page;
        if (grpc::Status failed = source_.read(query_, page); !failed.ok()) return failed;
        std::vector<ReplayItem> items;
        items.reserve(page.messages.size());
        for (const cluster::HistoryMessage& message : std::exchange(page.messages, {}))
            items.push_back(item_of(message));
        // A step that only waits names a position too, so that the next one notices a deletion.
        if (!items.empty()) advance(items.front().number - 1);
        for (std::span<ReplayItem> left = items; !left.empty();) {
            std::span<ReplayItem> batch = requeue_batch(left);
            grpc::Status status = plan(batch);
            if (status.ok() && !request_.dry_run()) status = commit(batch);
            if (!status.ok()) return status;
            for (const ReplayItem& item : batch)
                count(item);
            left = left.subspan(batch.size());
            reply_.set_waiting(batch.empty());
            if (!left.empty() && (out_of_time() || (batch.empty() && !pause())))
                return grpc::Status::OK;
        }
        advance(page.next);
        reply_.set_complete(page.complete);
        return grpc::Status::OK;
    }

    [[nodiscard]] ReplayItem item_of(const cluster::HistoryMessage& recorded) const {
        const auto message = mqtt::decode_message(recorded.flat);
        if (!message || (request_.dead_letters() && !is_from_target(*message)))
            return {recorded.number, Fate::Unmatched};
        if (recorded.expired) return {recorded.number, Fate::Expired};
        std::optional<std::string> flat = replayed_message(*message, request_.dead_letters());
        if (!flat) return {recorded.number, Fate::Unmatched};
        std::string topic(mqtt::decode_message(*flat)->topic);
        const std::size_t partition = hash64(topic) % queues_.size();
        return {recorded.number, Fate::Queued, partition, std::move(topic), std::move(*flat)};
    }

    // A rule that reads dead letters gives its outputs their origin, but never a topic below `$`.
    [[nodiscard]] bool is_from_target(const mqtt::MessageView& message) const {
        if (message.topic != dead_letter_topic_ && !message.topic.starts_with('$')) return false;
        const auto origin = mqtt::decode_origin(message.origin);
        return origin && std::ranges::count(queues_, origin->client_id, &Queue::client_id) > 0;
    }

    // The places of the items that are to be queued, by partition.
    [[nodiscard]] static std::map<std::size_t, std::vector<std::size_t>> shares_of(
        std::span<const ReplayItem> items) {
        std::map<std::size_t, std::vector<std::size_t>> shares;
        for (std::size_t at = 0; at < items.size(); ++at) {
            if (items[at].fate == Fate::Queued) shares[items[at].partition].push_back(at);
        }
        return shares;
    }

    [[nodiscard]] ShardId shard_of_queue(const Queue& queue) const {
        if (!queue.group.empty()) return cluster::shard_of_group(queue.group, call_.target.layout);
        return shard_of(queue.client_id, call_.target.layout.shards);
    }

    [[nodiscard]] grpc::Status ask_plan(Queue& queue, v1::RequeuePlanQuestion about,
                                        v1::RequeuePlan& plan) {
        const int count = about.messages_size();
        about.set_client_id(queue.client_id);
        about.set_group(queue.group);
        auto answer = leaders_.ask<requests::PlanRequeue>(shard_of_queue(queue), about);
        if (!answer.ok()) return status_of(answer.error());
        plan = std::move(*answer);
        if (plan.durable() && plan.matches_size() != count)
            return status_of(cluster::invalid_reply());
        queue.session = plan.session();
        if (plan.durable()) return grpc::Status::OK;
        if (!queue.group.empty())
            return {UNAVAILABLE, "the shard of the queue is not ready; try again"};
        return {NOT_FOUND, fmt::format("{:.256} has no durable session, and only such a session "
                                       "takes a replay",
                                       queue.client_id)};
    }

    // Marks what no subscription matches, and cuts the batch to what every queue has room for.
    [[nodiscard]] grpc::Status plan(std::span<ReplayItem>& batch) {
        std::size_t fitting = batch.size();
        for (const auto& [partition, places] : shares_of(batch)) {
            if (places.front() >= fitting) continue;
            v1::RequeuePlanQuestion about;
            for (const std::size_t at : places) {
                v1::RequeuePlanQuestion::Entry& entry = *about.add_messages();
                entry.set_topic(batch[at].topic);
                if (const auto message = mqtt::decode_message(batch[at].flat))
                    entry.set_original_topic(std::string(mqtt::original_topic(message->forward)));
                entry.set_bytes(mqtt::counted_size(batch[at].flat));
            }
            v1::RequeuePlan answer;
            if (grpc::Status failed = ask_plan(queues_[partition], std::move(about), answer);
                !failed.ok())
                return failed;
            for (std::size_t at = 0; at < places.size(); ++at) {
                if (!answer.matches(static_cast<int>(at))) batch[places[at]].fate = Fate::Unmatched;
            }
            if (request_.dry_run() || answer.fitting() >= places.size()) continue;
            fitting = std::min(fitting, places[answer.fitting()]);
            if (fitting == 0 && mqtt::counted_size(batch.front().flat) > answer.bytes_max())
                return too_large(batch.front());
        }
        batch = batch.first(fitting);
        return grpc::Status::OK;
    }

    [[nodiscard]] grpc::Status too_large(const ReplayItem& item) const {
        return {FAILED_PRECONDITION,
                fmt::format("message {0} has {1} bytes, which is more than the target's queue may "
                            "hold; raise its limit, or skip the message with --after {0}",
                            source_.position(query_.session, item.number), item.flat.size())};
    }

    [[nodiscard]] v1::RequeueQuestion requeue_question(
        const Queue& queue, std::span<const ReplayItem> batch,
        const std::vector<std::size_t>& places) const {
        v1::RequeueQuestion about;
        about.set_session(queue.session);
        about.set_group(queue.group);
        if (batch.front().flat.size() <= kRequeueInlineBytes) {
            for (const std::size_t at : places)
                about.add_messages(batch[at].flat);
            return about;
        }
        v1::RequeueQuestion::Recorded& recorded = *about.mutable_recorded();
        recorded.set_client_id(source_.client_id());
        recorded.set_session(query_.session.value());
        recorded.set_number(batch.front().number);
        recorded.set_dead_letter(request_.dead_letters());
        return about;
    }

    // Empties the batch if the first queue has lost its room since the plan.
    [[nodiscard]] grpc::Status commit(std::span<ReplayItem>& batch) {
        bool begun = false;
        for (const auto& [partition, places] : shares_of(batch)) {
            const v1::RequeueQuestion question =
                requeue_question(queues_[partition], batch, places);
            for (;;) {
                const auto answer = leaders_.ask<requests::RequeueRecorded>(
                    shard_of_queue(queues_[partition]), question, Repeat::OnlyIfNotDone);
                if (!answer.ok()) {
                    const bool known = !begun && answer.error().code != ErrorCode::Unavailable;
                    return known ? status_of(answer.error()) : in_doubt(answer.error().message);
                }
                if (answer->refused().empty()) break;
                if (!begun) {
                    batch = {};
                    return grpc::Status::OK;
                }
                // Other partitions have their share, which a later step would repeat.
                if (!wait_.pause()) return in_doubt(answer->refused());
            }
            begun = true;
        }
        return grpc::Status::OK;
    }

    // After UNAVAILABLE, a caller would repeat it through another node without saying so.
    [[nodiscard]] static grpc::Status in_doubt(const std::string& cause) {
        return {DEADLINE_EXCEEDED,
                "the replay stopped, and its last messages may or may not be queued: " + cause};
    }

    [[nodiscard]] bool pause() {
        if (!slot_) slot_.emplace(call_.waits);
        return slot_->granted() && wait_.pause();
    }

    void count(const ReplayItem& item) {
        if (item.fate == Fate::Queued) reply_.set_replayed(reply_.replayed() + 1);
        if (item.fate == Fate::Expired) reply_.set_expired(reply_.expired() + 1);
        if (item.fate == Fate::Unmatched) reply_.set_unmatched(reply_.unmatched() + 1);
        advance(item.number);
    }

    void advance(uint64_t number) {
        query_.after = number;
        reply_.set_next(source_.position(query_.session, number));
    }

    const ReplayCall& call_;
    const v1::HistoryReplayRequest& request_;
    v1::HistoryReplayReply& reply_;
    const Steady::time_point until_ = Steady::now() + kReplayStepFor;
    HistorySource source_{call_.target};
    Leaders leaders_{call_.target};
    ChangeWait wait_{call_.context};
    std::optional<WaitSlots::Slot> slot_;
    cluster::HistoryQuery query_;
    std::vector<Queue> queues_;  // by partition
    std::string dead_letter_topic_;
};

}  // namespace

grpc::Status replay_step(const ReplayCall& call, const v1::HistoryReplayRequest& request,
                         v1::HistoryReplayReply& reply) {
    return ReplayStep(call, request, reply).run();
}

}  // namespace quorate::broker
