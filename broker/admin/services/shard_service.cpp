#include "broker/admin/services/shard_service.h"

#include <algorithm>
#include <chrono>
#include <concepts>
#include <functional>
#include <optional>
#include <set>

#include <quorate/v1/shards.grpc.pb.h>

#include <fmt/format.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/queues/group_purge.h"
#include "broker/admin/services/queue_browser.h"
#include "broker/admin/services/retained_sweep.h"
#include "broker/admin/services/shard_leaders.h"
#include "broker/admin/services/spread_queues.h"
#include "broker/admin/tenants/tenant_views.h"
#include "broker/admin/tree/topic_tree.h"
#include "broker/admin/tree/topic_watch.h"
#include "broker/inspect/requests.h"
#include "proto/base/hash.h"
#include "proto/base/hex.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

// Most shards have one page of parts, so each node is asked for all of its shards at first.
Result<v1::SharedQueueListReply> ask_for_parts(Leaders& leaders, ShardId shard,
                                               const std::string& after) {
    v1::ListRequest question;
    leaders.prefetch<requests::ListGroupParts>(ShardId(0), question);
    question.set_after(after);
    return leaders.first_page<requests::ListGroupParts>(shard, question,
                                                        [](const auto&) { return true; });
}

// A shard can be missed twice: for its own entries, and for the parts of another shard's group.
void drop_repeated(google::protobuf::RepeatedPtrField<v1::MissingPart>& missing,
                   std::set<std::string>& named) {
    const auto repeated = [&](const v1::MissingPart& each) {
        return !named.insert(each.part()).second;
    };
    missing.erase(std::remove_if(missing.begin(), missing.end(), repeated), missing.end());
}

class ShardService final : public v1::Shards::Service {
  public:
    ShardService(const AdminTarget& target, TailLimit& tails) : target_(target), tails_(tails) {}

    grpc::Status SessionList(grpc::ServerContext* context, const v1::ListRequest* request,
                             grpc::ServerWriter<v1::SessionListReply>* writer) override {
        return tell<requests::ListSessions>(*context, *request, *writer,
                                            &v1::SessionListReply::sessions_size);
    }
    grpc::Status SessionShow(grpc::ServerContext*, const v1::NameRequest* request,
                             v1::Session* reply) override {
        return give(Leaders(target_).ask<requests::ShowSession>(client_shard(request->name()),
                                                                request->name()),
                    *reply);
    }
    grpc::Status SessionDelete(grpc::ServerContext* context, const v1::RemoveRequest* request,
                               v1::RemoveReply* reply) override {
        if (grpc::Status refused =
                spare_connector(request->name(), grpc::StatusCode::FAILED_PRECONDITION);
            !refused.ok())
            return refused;
        return remove<requests::DeleteSession>(*context, client_shard(request->name()), *request,
                                               *reply);
    }
    grpc::Status SessionDeleteAway(grpc::ServerContext* context,
                                   const v1::RemoveAwayRequest* request,
                                   v1::RemoveReply* reply) override {
        if (request->away_seconds() == 0 && !request->by_owner())
            return {grpc::StatusCode::INVALID_ARGUMENT, "away_seconds must be at least 1"};
        // Callers that delete in bulk skip a session on NOT_FOUND, and stop on other errors.
        grpc::Status status = spare_connector(request->client_id(), grpc::StatusCode::NOT_FOUND);
        if (!status.ok()) return status;
        return remove<requests::DeleteAwaySession>(*context, client_shard(request->client_id()),
                                                   *request, *reply);
    }

    grpc::Status SharedQueueList(grpc::ServerContext* context, const v1::ListRequest* request,
                                 grpc::ServerWriter<v1::SharedQueueListReply>* writer) override {
        Leaders leaders(target_);
        SpreadQueues spread(std::bind_front(ask_for_parts, std::ref(leaders)));
        const auto add_parts = [&](v1::SharedQueueListReply& page) {
            spread.complete(page, request->queued_min());
        };
        return tell<requests::ListGroupHomes>(*context, *request, *writer,
                                              &v1::SharedQueueListReply::groups_size, add_parts);
    }
    grpc::Status QueueShow(grpc::ServerContext* context, const v1::ListRequest* request,
                           grpc::ServerWriter<v1::QueueShowReply>* writer) override {
        Leaders leaders(target_);
        const Status listed = browser(*context, leaders).list(*request, [&](const auto& page) {
            return writer->Write(page);
        });
        return status_of(listed);
    }
    grpc::Status QueuePeek(grpc::ServerContext* context, const v1::PeekRequest* request,
                           v1::PeekReply* reply) override {
        Leaders leaders(target_);
        const Status found = browser(*context, leaders).peek(*request, *reply);
        return status_of(found);
    }
    grpc::Status QueuePurge(grpc::ServerContext* context, const v1::RemoveRequest* request,
                            v1::RemoveReply* reply) override {
        if (!request->shared()) {
            if (grpc::Status refused =
                    spare_history(request->name(), grpc::StatusCode::FAILED_PRECONDITION);
                !refused.ok())
                return refused;
            return remove<requests::PurgeSessionQueue>(*context, client_shard(request->name()),
                                                       *request, *reply);
        }
        AdminChange& change = AdminCall::of(*context).change;
        const grpc::Status status = purge_group(target_, *context, *request, *reply);
        change = {fmt::format("{} messages", reply->removed() + reply->kept()),
                  fmt::format("{} messages", reply->kept())};
        return status;
    }

    grpc::Status SubscriptionList(grpc::ServerContext* context, const v1::ListRequest* request,
                                  grpc::ServerWriter<v1::SubscriptionListReply>* writer) override {
        return tell<requests::ListSubscriptions>(*context, *request, *writer,
                                                 &v1::SubscriptionListReply::subscriptions_size);
    }

    grpc::Status RetainedList(grpc::ServerContext* context, const v1::ListRequest* request,
                              grpc::ServerWriter<v1::RetainedListReply>* writer) override {
        v1::ListRequest asked = *request;
        if (asked.topic().empty()) asked.set_topic("#");
        return tell<requests::ListRetained>(*context, asked, *writer,
                                            &v1::RetainedListReply::retained_size);
    }
    grpc::Status RetainedGet(grpc::ServerContext*, const v1::NameRequest* request,
                             v1::RetainedGetReply* reply) override {
        return give(Leaders(target_).ask<requests::ShowRetained>(topic_shard(request->name()),
                                                                 request->name()),
                    *reply);
    }
    grpc::Status RetainedDelete(grpc::ServerContext* context, const v1::RemoveRequest* request,
                                v1::RemoveReply* reply) override {
        return remove<requests::DeleteRetained>(*context, topic_shard(request->name()), *request,
                                                *reply);
    }
    grpc::Status RetainedDeleteMatching(grpc::ServerContext* context,
                                        const v1::RemoveMatchingRequest* request,
                                        v1::RemoveMatchingReply* reply) override {
        AdminChange& change = AdminCall::of(*context).change;
        const auto until = std::chrono::steady_clock::now() + kSweepFor;
        Leaders leaders(target_);
        const RetainedSweep sweep{
            target_.layout.shards,
            [&](ShardId shard, const v1::RemoveMatchingRequest& step) {
                return leaders.ask<requests::DeleteMatching>(
                    shard, step, step.dry_run() ? Repeat::Harmless : Repeat::OnlyIfNotDone);
            },
            [&] { return !context->IsCancelled() && std::chrono::steady_clock::now() < until; }};
        const Status swept = sweep_retained(sweep, *request, *reply);
        if (!swept.ok()) return status_of(swept.error());
        if (!request->dry_run()) change.after = sweep_outcome(*reply);
        return grpc::Status::OK;
    }

    grpc::Status TopicTree(grpc::ServerContext*, const v1::TopicTreeRequest* request,
                           v1::TopicTreeReply* reply) override {
        if (grpc::Status refused = can_browse(request->prefix()); !refused.ok()) return refused;
        // A cursor is ":" and a name, since the name may be empty.
        std::optional<std::string> after;
        if (request->after().starts_with(':')) after = decode_hex(request->after().substr(1));
        if (!after && !request->after().empty()) {
            return {grpc::StatusCode::INVALID_ARGUMENT,
                    "invalid --after: expected the `next` value of an earlier reply"};
        }
        if (const auto last = list_topic_level(target_, *request, after, *reply))
            reply->set_next(":" + encode_hex(*last));
        return grpc::Status::OK;
    }
    grpc::Status TopicWatch(grpc::ServerContext* context, const v1::TopicWatchRequest* request,
                            grpc::ServerWriter<v1::TopicWatchReply>* writer) override {
        AdminCall& call = AdminCall::of(*context);
        if (grpc::Status refused = can_browse(request->prefix()); !refused.ok()) return refused;
        const TailLimit::Slot slot(tails_, call.from_console());
        if (!slot.granted()) {
            return {grpc::StatusCode::RESOURCE_EXHAUSTED,
                    "too many traces and watches are running through this node; use another node"};
        }
        grpc::Status status;
        // Audited before it shows a payload: it may run for days, or end with the node.
        call.note(status);
        const Status ended = watch_topics(target_, *request, [&](const auto& reply) {
            status = call.admit();
            if (status.ok() && (context->IsCancelled() || !writer->Write(reply)))
                status = cancelled();
            return status.ok();
        });
        return ended.ok() ? status : status_of(ended.error());
    }

  private:
    static constexpr std::chrono::seconds kSweepFor{10};

    [[nodiscard]] ShardId client_shard(const std::string& client_id) const {
        return shard_of(client_id, target_.layout.shards);
    }
    [[nodiscard]] ShardId topic_shard(const std::string& topic) const {
        return cluster::shard_of_topic(topic, target_.layout);
    }
    template <typename Reply>
    static grpc::Status give(Result<Reply> answer, Reply& reply) {
        if (!answer.ok()) return status_of(answer.error());
        reply = std::move(*answer);
        return grpc::Status::OK;
    }
    [[nodiscard]] QueueBrowser browser(const grpc::ServerContext& context, Leaders& leaders) const {
        return {target_.layout,
                [&context, &leaders](const ListPart& part,
                                     const auto& question) -> Result<v1::QueuePart> {
                    if (context.IsCancelled())
                        return Error{ErrorCode::Unavailable, "the request was cancelled"};
                    return part.node == NodeId()
                               ? leaders.ask<requests::BrowseQueue>(part.shard, question)
                               : leaders.nodes().ask_one<requests::BrowseLoopQueue>(part.node,
                                                                                    question);
                }};
    }

    [[nodiscard]] static grpc::Status can_browse(const std::string& prefix) {
        if (prefix.empty() || mqtt::valid_topic_name(prefix)) return grpc::Status::OK;
        return {grpc::StatusCode::INVALID_ARGUMENT, "expected a prefix without wildcards"};
    }
    [[nodiscard]] grpc::Status spare_connector(const std::string& client_id,
                                               grpc::StatusCode code) const {
        const std::string name = target_.definitions.connectors().owner_of(client_id);
        if (name.empty()) return grpc::Status::OK;
        if (grpc::Status refused = spare_history(client_id, code); !refused.ok()) return refused;
        return {code, fmt::format("this session is the queue of connector {0}; use `quoratectl "
                                  "connector remove {0}`, or `quoratectl queue purge`",
                                  name)};
    }
    [[nodiscard]] grpc::Status spare_history(const std::string& client_id,
                                             grpc::StatusCode code) const {
        const std::string name = target_.definitions.connectors().owner_of(client_id);
        const auto entry =
            name.empty() ? std::nullopt : target_.definitions.connectors().find(name);
        if (!entry || !entry->history) return grpc::Status::OK;
        return {code, fmt::format("this session holds history {0}; use `quoratectl history purge "
                                  "{0}`, or `quoratectl connector remove {0}`",
                                  name)};
    }

    template <typename Request>
    grpc::Status remove(const grpc::ServerContext& context, ShardId shard,
                        typename Request::Question asked, v1::RemoveReply& reply) const {
        const bool dry_run = asked.dry_run();
        // A dry run first: it can be repeated until a leader is found that answers.
        asked.set_dry_run(true);
        Leaders leaders(target_);
        grpc::Status status = give(leaders.ask<Request>(shard, asked), reply);
        if (!status.ok() || dry_run) return status;
        if (context.IsCancelled()) return cancelled();
        asked.set_dry_run(false);
        auto done = leaders.ask<Request>(shard, asked, Repeat::OnlyIfNotDone);
        if (!done.ok() && done.error().code == ErrorCode::Unavailable) {
            return {grpc::StatusCode::DEADLINE_EXCEEDED,
                    "the outcome is unknown, and the removal may still take effect: " +
                        done.error().message};
        }
        if (status = give(std::move(done), reply); !status.ok()) return status;
        AdminCall::of(context).change = {fmt::format("{} messages", reply.removed() + reply.kept()),
                                         fmt::format("{} messages", reply.kept())};
        return status;
    }

    // `complete` gets each page that a part has answered.
    template <typename Request, typename Reply = typename Request::Reply>
    grpc::Status tell(const grpc::ServerContext& context, v1::ListRequest request,
                      grpc::ServerWriter<Reply>& writer, int (Reply::*entries)() const,
                      const std::function<void(typename Request::Reply&)>& complete = {}) const {
        const Status known = request.tenant().empty()
                                 ? Status()
                                 : use_stored_names(*target_.definitions.users(), request);
        if (!known.ok()) return status_of(known.error());
        // The subscriptions of a session that ends with its connection are on its loop.
        constexpr bool kOnLoops = std::same_as<Request, requests::ListSubscriptions>;
        ShardWalk walk(target_.layout.shards, request.limit(),
                       kOnLoops ? target_.nodes.running() : std::vector<NodeId>());
        if (!walk.resume(request.after())) {
            return {grpc::StatusCode::INVALID_ARGUMENT,
                    "invalid --after: expected the `next` value of an earlier reply, "
                    "from a node that is still running"};
        }
        Leaders leaders(target_);
        const auto read = [&] {
            if constexpr (kOnLoops) {
                if (const NodeId node = walk.part().node; node != NodeId())
                    return leaders.nodes().ask_one<requests::ListLoopSubscriptions>(node, request);
            }
            return leaders.page<Request>(walk, request, std::mem_fn(entries));
        };
        std::set<std::string> named_missing;
        while (walk.goes_on()) {
            request.set_after(walk.after());
            request.set_limit(walk.room());
            Reply page;
            if (grpc::Status status = give(read(), page); !status.ok()) {
                const bool lacks = status.error_code() == grpc::StatusCode::UNAVAILABLE;
                if (!lacks || (!kOnLoops && target_.layout.shards == 1)) return status;
                walk.part().name_missing(status.error_message(), *page.mutable_missing());
            } else if (complete) {
                complete(page);
            }
            drop_repeated(*page.mutable_missing(), named_missing);
            walk.advance(page.next(), (page.*entries)());
            page.set_next(walk.cursor());
            const bool says = !walk.goes_on() || (page.*entries)() > 0 || !page.missing().empty();
            if (context.IsCancelled() || (says && !writer.Write(page))) return cancelled();
        }
        return grpc::Status::OK;
    }

    const AdminTarget& target_;
    TailLimit& tails_;
};

}  // namespace

AdminService make_shard_service(const AdminTarget& target, TailLimit& tails) {
    return make_admin_service<v1::Shards, ShardService>(target, tails);
}

}  // namespace quorate::broker
