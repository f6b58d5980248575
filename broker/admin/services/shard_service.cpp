#include "broker/admin/services/shard_service.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <set>

#include <quorate/v1/inspect.pb.h>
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
#include "proto/base/hash.h"
#include "proto/base/hex.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

using Question = v1::ShardQuestion;

// Where entries of a list live.
struct Part {
    ShardId shard;
    NodeId node;  // 0: in the shard

    [[nodiscard]] std::string name() const {
        return node == NodeId() ? fmt::format("shard-{}", shard.value())
                                : fmt::format("node-{}", node.value());
    }
};

template <typename Reply>
struct List {
    std::vector<Part> parts;
    v1::ListRequest* (Question::*about)();
    int (Reply::*entries)() const;
    std::function<void(Reply&)> complete{};  // a page that a part has answered
};

// Most shards have one page of parts, so each node is asked for all of its shards at first.
SpreadQueues::Ask ask_for_parts(Leaders& leaders) {
    return [&leaders, first = std::optional<std::map<ShardId, std::string>>()](
               ShardId shard, const std::string& after) mutable -> Result<std::string> {
        v1::NodeQuestion question;
        if (!first) {
            (void)question.mutable_first_pages()->mutable_shared_parts();
            first = leaders.first_pages(question);
        }
        if (after.empty() && first->contains(shard)) return first->at(shard);
        question.mutable_shard()->set_shard(shard.value());
        question.mutable_shard()->mutable_shared_parts()->set_after(after);
        return leaders.ask(question, true);
    };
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
        return tell(*context, *request, *writer,
                    {shards(), &Question::mutable_sessions, &v1::SessionListReply::sessions_size});
    }
    grpc::Status SessionShow(grpc::ServerContext*, const v1::NameRequest* request,
                             v1::Session* reply) override {
        v1::NodeQuestion question = of(client_shard(request->name()));
        question.mutable_shard()->set_session(request->name());
        return look(question, *reply);
    }
    grpc::Status SessionDelete(grpc::ServerContext* context, const v1::RemoveRequest* request,
                               v1::RemoveReply* reply) override {
        return remove(*context, *request, *reply,
                      {client_shard(request->name()), &Question::mutable_end_session});
    }
    grpc::Status SessionDeleteAway(grpc::ServerContext* context,
                                   const v1::RemoveAwayRequest* request,
                                   v1::RemoveReply* reply) override {
        AdminChange& change = AdminCall::of(*context).change;
        if (request->away_seconds() == 0 && !request->by_owner())
            return {grpc::StatusCode::INVALID_ARGUMENT, "away_seconds must be at least 1"};
        // Callers that delete in bulk skip a session on NOT_FOUND, and stop on other errors.
        grpc::Status status = spare_connector(request->client_id(), grpc::StatusCode::NOT_FOUND);
        if (!status.ok()) return status;
        v1::NodeQuestion question = of(client_shard(request->client_id()));
        v1::RemoveAwayRequest& asked = *question.mutable_shard()->mutable_end_away_session();
        asked = *request;
        asked.set_dry_run(true);  // as in remove()
        Leaders leaders(target_);
        status = read(leaders.ask(question, true), *reply);
        if (!status.ok() || request->dry_run()) return status;
        asked.set_dry_run(false);
        if (context->IsCancelled()) return cancelled();
        return read_removal(leaders.ask(question, false), *reply, change);
    }

    grpc::Status SharedQueueList(grpc::ServerContext* context, const v1::ListRequest* request,
                                 grpc::ServerWriter<v1::SharedQueueListReply>* writer) override {
        Leaders leaders(target_);
        SpreadQueues spread(ask_for_parts(leaders));
        const auto add_parts = [&](v1::SharedQueueListReply& page) {
            spread.complete(page, request->queued_min());
        };
        return tell(*context, *request, *writer,
                    {shards(), &Question::mutable_shared_queues,
                     &v1::SharedQueueListReply::groups_size, add_parts});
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
        if (!request->shared())
            return remove(*context, *request, *reply,
                          {client_shard(request->name()), &Question::mutable_purge_queue});
        AdminChange& change = AdminCall::of(*context).change;
        const grpc::Status status = purge_group(target_, *context, *request, *reply);
        change = {fmt::format("{} messages", reply->removed() + reply->kept()),
                  fmt::format("{} messages", reply->kept())};
        return status;
    }

    grpc::Status SubscriptionList(grpc::ServerContext* context, const v1::ListRequest* request,
                                  grpc::ServerWriter<v1::SubscriptionListReply>* writer) override {
        std::vector<Part> parts = shards();
        for (const NodeId node : target_.nodes.running())
            parts.push_back({ShardId(), node});
        return tell(*context, *request, *writer,
                    {parts, &Question::mutable_subscriptions,
                     &v1::SubscriptionListReply::subscriptions_size});
    }

    grpc::Status RetainedList(grpc::ServerContext* context, const v1::ListRequest* request,
                              grpc::ServerWriter<v1::RetainedListReply>* writer) override {
        v1::ListRequest asked = *request;
        if (asked.topic().empty()) asked.set_topic("#");
        return tell(*context, asked, *writer,
                    {shards(), &Question::mutable_retained, &v1::RetainedListReply::retained_size});
    }
    grpc::Status RetainedGet(grpc::ServerContext*, const v1::NameRequest* request,
                             v1::RetainedGetReply* reply) override {
        v1::NodeQuestion question = of(topic_shard(request->name()));
        question.mutable_shard()->set_retained_topic(request->name());
        return look(question, *reply);
    }
    grpc::Status RetainedDelete(grpc::ServerContext* context, const v1::RemoveRequest* request,
                                v1::RemoveReply* reply) override {
        return remove(*context, *request, *reply,
                      {topic_shard(request->name()), &Question::mutable_remove_retained});
    }
    grpc::Status RetainedDeleteMatching(grpc::ServerContext* context,
                                        const v1::RemoveMatchingRequest* request,
                                        v1::RemoveMatchingReply* reply) override {
        AdminChange& change = AdminCall::of(*context).change;
        const auto until = std::chrono::steady_clock::now() + kSweepFor;
        Leaders leaders(target_);
        const RetainedSweep sweep{
            target_.layout.shards,
            [&](const v1::NodeQuestion& question, bool harmless) {
                return leaders.ask(question, harmless);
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

    struct Removal {
        ShardId shard;
        v1::RemoveRequest* (Question::*about)();
    };

    [[nodiscard]] ShardId client_shard(const std::string& client_id) const {
        return shard_of(client_id, target_.layout.shards);
    }
    [[nodiscard]] ShardId topic_shard(const std::string& topic) const {
        return cluster::shard_of_topic(topic, target_.layout);
    }
    [[nodiscard]] std::vector<Part> shards() const {
        std::vector<Part> out;
        for (uint32_t shard = 0; shard < target_.layout.shards; ++shard)
            out.push_back({ShardId(shard), NodeId()});
        return out;
    }
    static v1::NodeQuestion of(ShardId shard) {
        v1::NodeQuestion question;
        question.mutable_shard()->set_shard(shard.value());
        return question;
    }
    static grpc::Status read(const Result<std::string>& answer, google::protobuf::Message& reply) {
        const Status parsed = read_answer(answer, reply);
        return status_of(parsed);
    }
    [[nodiscard]] QueueBrowser browser(const grpc::ServerContext& context, Leaders& leaders) const {
        return {target_.layout,
                [&context, &leaders](NodeId node, const auto& question) -> Result<std::string> {
                    if (context.IsCancelled())
                        return Error{ErrorCode::Unavailable, "the request was cancelled"};
                    return node == NodeId() ? leaders.ask(question, true)
                                            : leaders.ask(node, question);
                }};
    }
    grpc::Status look(const v1::NodeQuestion& question, google::protobuf::Message& reply) const {
        return read(Leaders(target_).ask(question, true), reply);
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

    static grpc::Status read_removal(const Result<std::string>& answer, v1::RemoveReply& reply,
                                     AdminChange& change) {
        if (!answer.ok() && answer.error().code == ErrorCode::Unavailable) {
            return {grpc::StatusCode::DEADLINE_EXCEEDED,
                    "the outcome is unknown, and the removal may still take effect: " +
                        answer.error().message};
        }
        grpc::Status status = read(answer, reply);
        if (status.ok()) {
            change = {fmt::format("{} messages", reply.removed() + reply.kept()),
                      fmt::format("{} messages", reply.kept())};
        }
        return status;
    }

    grpc::Status remove(const grpc::ServerContext& context, const v1::RemoveRequest& request,
                        v1::RemoveReply& reply, const Removal& what) const {
        AdminChange& change = AdminCall::of(context).change;
        v1::NodeQuestion question = of(what.shard);
        v1::RemoveRequest& asked = *(question.mutable_shard()->*what.about)();
        asked.set_name(request.name());
        // A dry run first: it can be repeated until a leader is found that answers.
        asked.set_dry_run(true);
        Leaders leaders(target_);
        grpc::Status status;
        if (question.shard().has_end_session())
            status = spare_connector(request.name(), grpc::StatusCode::FAILED_PRECONDITION);
        if (question.shard().has_purge_queue())
            status = spare_history(request.name(), grpc::StatusCode::FAILED_PRECONDITION);
        if (status.ok()) status = read(leaders.ask(question, true), reply);
        if (!status.ok() || request.dry_run()) return status;
        if (context.IsCancelled()) return cancelled();
        asked.set_dry_run(false);
        return read_removal(leaders.ask(question, false), reply, change);
    }

    // A place is "PART:" and what that part has said as its own.
    template <typename Reply>
    grpc::Status tell(const grpc::ServerContext& context, v1::ListRequest request,
                      grpc::ServerWriter<Reply>& writer, const List<Reply>& list) const {
        const Status known = request.tenant().empty()
                                 ? Status()
                                 : use_stored_names(*target_.definitions.users(), request);
        if (!known.ok()) return status_of(known.error());
        auto part = list.parts.begin();
        if (!request.after().empty()) {
            part = std::ranges::find_if(list.parts, [&](const Part& each) {
                return request.after().starts_with(each.name() + ":");
            });
            const auto place = decode_hex(request.after().substr(request.after().find(':') + 1));
            if (part == list.parts.end() || !place) {
                return {grpc::StatusCode::INVALID_ARGUMENT,
                        "invalid --after: expected the `next` value of an earlier reply, "
                        "from a node that is still running"};
            }
            request.set_after(*place);
        }
        Leaders leaders(target_);
        std::map<ShardId, std::string> first;
        if (list.parts.size() > 1 && part->node == NodeId()) {
            v1::NodeQuestion question;
            question.mutable_first_pages()->set_shard(part->shard.value());
            (*(question.mutable_first_pages()->*list.about)() = request).clear_after();
            first = leaders.first_pages(question);
        }
        std::set<std::string> named_missing;
        for (bool last = false; !last;) {
            v1::NodeQuestion question = of(part->shard);
            const bool in_shard = part->node == NodeId();
            *(in_shard ? (question.mutable_shard()->*list.about)()
                       : question.mutable_subscriptions()) = request;
            Reply page;
            const bool at_hand = in_shard && request.after().empty() &&
                                 first.contains(part->shard) &&
                                 page.ParseFromString(first.at(part->shard));
            const auto has = static_cast<uint32_t>((page.*list.entries)());
            grpc::Status status;
            if (!at_hand || (request.limit() != 0 && has > request.limit())) {
                page.Clear();
                status =
                    read(in_shard ? leaders.ask(question, true) : leaders.ask(part->node, question),
                         page);
            }
            if (status.ok() && list.complete) list.complete(page);
            if (!status.ok()) {
                const bool lacks = status.error_code() == grpc::StatusCode::UNAVAILABLE;
                if (!lacks || list.parts.size() == 1) return status;
                v1::MissingPart& missing = *page.add_missing();
                missing.set_part(part->name());
                missing.set_why(status.error_message());
            }
            drop_repeated(*page.mutable_missing(), named_missing);
            request.set_after(page.next());
            if (page.next().empty()) ++part;
            last = part == list.parts.end();
            // Places hold topics and filters, which clients choose, and are pasted into shells.
            if (!last) page.set_next(part->name() + ":" + encode_hex(page.next()));
            const auto entries = static_cast<uint32_t>((page.*list.entries)());
            if (request.limit() != 0) {
                last = last || entries >= request.limit();
                if (!last) request.set_limit(request.limit() - entries);
            }
            const bool says = last || entries > 0 || !page.missing().empty();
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
