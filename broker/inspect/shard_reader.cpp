#include "broker/inspect/shard_reader.h"

#include <algorithm>
#include <charconv>

#include <quorate/v1/inspect.pb.h>

#include <fmt/format.h>

#include "broker/admin/services/retained_sweep.h"
#include "broker/inspect/client_reader.h"
#include "broker/inspect/dead_letter_reader.h"
#include "broker/inspect/flow_fields.h"
#include "broker/inspect/history_answers.h"
#include "broker/inspect/loop_visit.h"
#include "broker/inspect/message_fields.h"
#include "broker/inspect/own_facts.h"
#include "broker/inspect/queue_reader.h"
#include "broker/inspect/tenant_holdings.h"
#include "broker/inspect/waiting_reader.h"
#include "broker/tracing/patterns.h"
#include "cluster/runtime/node_look.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

using cluster::SessionView;
using cluster::ShardLook;
using cluster::ShardRunner;

constexpr uint32_t kPageEntries = 500;
constexpr std::size_t kPageBytes = 512U << 10;
constexpr std::size_t kReadBytes = 4U << 20;  // of payloads, which a worker reads for one page
// A shard that takes longer is asked by itself later, and holds no other up.
constexpr std::chrono::milliseconds kConfirmedWithin{250};

// What a page still takes.
class Room {
  public:
    explicit Room(const v1::ListRequest& request)
        : entries_(request.limit() == 0 ? kPageEntries : std::min(request.limit(), kPageEntries)) {}

    // False: that was the last.
    [[nodiscard]] bool take(const google::protobuf::Message& entry) {
        bytes_ += entry.ByteSizeLong();
        return --entries_ > 0 && bytes_ < kPageBytes;
    }

  private:
    uint32_t entries_;
    std::size_t bytes_ = 0;
};

// Where a list goes on, as "NUMBER" or "NUMBER:FILTER": with that session, message or slot of a
// loop, and there behind that subscription.
struct Place {
    uint64_t number = 0;
    std::string filter;
};

Result<Place> place_of(const std::string& text) {
    Place place;
    if (text.empty()) return place;
    const char* const end = text.data() + text.size();
    const auto read = std::from_chars(text.data(), end, place.number);
    if (read.ec != std::errc() || (read.ptr != end && *read.ptr != ':')) {
        return Error{
            ErrorCode::InvalidArgument,
            "invalid page cursor: \"after\" must be the \"next\" value of the previous page"};
    }
    if (read.ptr != end) place.filter.assign(read.ptr + 1, end);
    return place;
}

Error no_topic() {
    return {ErrorCode::InvalidArgument, "expected a topic name without wildcards"};
}

uint32_t node_number(const SessionView& session) {
    return session.connection ? node_of(session.connection->incarnation).value() : 0;
}

void fill(const ShardRunner& shard, const SessionView& session, v1::Session& out) {
    out.set_client_id(session.client_id);
    out.set_user(session.identity);
    out.set_tenant(std::string(session.tenant()));
    out.set_shard(shard.shard().value());
    out.set_node(node_number(session));
    out.set_durable(session.durable);
    out.set_protocol(mqtt::to_string(session.protocol_version));
    out.set_expiry_seconds(session.expiry_s);
    if (const ClusterTime now = shard.time(); session.expires_at && *session.expires_at > now) {
        const uint64_t left_ms = session.expires_at->value() - now.value();
        out.set_seconds_left(static_cast<uint32_t>((left_ms + 999) / 1000));
    }
    if (session.sleep_until) {
        const uint64_t now = shard.time().value();
        const uint64_t left_ms = std::max(session.sleep_until->value(), now + 1) - now;
        out.set_sleep_seconds_left(static_cast<uint32_t>((left_ms + 999) / 1000));
    }
    out.set_subscriptions(session.subscriptions);
    out.set_queued(session.queued);
    out.set_queued_bytes(session.queued_bytes);
    out.set_will(session.has_will);
    set_session_flow(cluster::look_at_session(shard, session), out);
}

// Of a page's worth of sessions those that are asked for; `next` is where to go on behind them.
std::vector<SessionView> sessions_from(const ShardRunner& shard, const v1::ListRequest& request,
                                       const Place& from, std::string& next) {
    const SessionId before(std::max<uint64_t>(from.number, 1) - 1);
    std::vector<SessionView> out = shard.state().sessions(before, kPageEntries);
    if (out.size() == kPageEntries) next = std::to_string(out.back().id.value() + 1);
    const std::chrono::seconds away_min(request.away_seconds_min());
    std::erase_if(out, [&](const SessionView& each) {
        return !fits(request.client_id(), each.client_id) || !fits(request.user(), each.identity) ||
               each.queued < request.queued_min() || (request.away() && each.connection) ||
               cluster::time_away(each, shard.time()) < away_min;
    });
    return out;
}

Status read(const ShardRunner& shard, const v1::ListRequest& request, v1::SessionListReply& out) {
    const auto from = place_of(request.after());
    if (!from.ok()) return from.error();
    Room room(request);
    for (const SessionView& session : sessions_from(shard, request, *from, *out.mutable_next())) {
        v1::Session& added = *out.add_sessions();
        fill(shard, session, added);
        // Scripts compare plain lists, which a new running clock would make differ every second.
        if (!request.away() && request.away_seconds_min() == 0) added.clear_away_seconds();
        if (room.take(added)) continue;
        out.set_next(std::to_string(session.id.value() + 1));
        break;
    }
    return {};
}

Status read(const ShardRunner& shard, const std::string& client_id, v1::Session& out) {
    const auto session = cluster::find_session(shard.state(), client_id);
    if (!session.ok()) return session.error();
    fill(shard, *session, out);
    return {};
}

// The other shards that hold a part of a group whose home is here, also without members.
void name_parts(const ShardRunner& shard, const std::string& group, v1::SharedQueue& out) {
    for (uint32_t other = 0; other < shard.services().layout().shards; ++other) {
        if (ShardId(other) != shard.shard() && shard.state().has_part(group, ShardId(other)))
            out.add_part_queues()->set_shard(other);
    }
    out.set_parts(static_cast<uint32_t>(out.part_queues_size()));
}

struct GroupListRequest {
    const v1::ListRequest& list;
    bool parts = false;  // instead of the groups whose home is here
};

// A place is the name of the last group that was looked at.
Status read(const ShardRunner& shard, const GroupListRequest& request,
            v1::SharedQueueListReply& out) {
    const std::vector<std::string> names = shard.state().groups();  // sorted
    Room room(request.list);
    for (auto name = std::ranges::upper_bound(names, request.list.after()); name != names.end();
         ++name) {
        const std::string& tenant = request.list.tenant();
        if (!tenant.empty() && mqtt::tenant_of_share_name(*name) != tenant) continue;
        const auto queue = shard.state().group_queue(*name);
        if ((queue.role == cluster::GroupRole::Part) != request.parts) continue;
        if (queue.declared != nullptr && queue.declared->dead_letters && queue.messages == 0)
            continue;
        v1::SharedQueue row;
        if (queue.role == cluster::GroupRole::Home) name_parts(shard, *name, row);
        row.set_stranded(shard.shared().stranded(*name));
        if (row.parts() == 0 && queue.messages + row.stranded() < request.list.queued_min())
            continue;
        const auto group = shard.state().group(*name);
        if (!group) continue;
        v1::SharedQueue& added = *out.add_groups() = std::move(row);
        added.set_group("$share/" + *name);
        added.set_shard(shard.shard().value());
        added.set_members(static_cast<uint32_t>(group->members.size()));
        added.set_queued(queue.messages);
        added.set_queued_bytes(queue.bytes);
        set_queue_limits(queue.limits, added);
        if (room.take(added)) continue;
        out.set_next(*name);
        break;
    }
    return {};
}

Status read(const ShardRunner& shard, const v1::QueueQuestion& question, v1::QueuePart& out) {
    return read_shard_queue(shard, question, out);
}

// A page that may end, and begin, in the middle of a client.
struct SubscriptionPage {
    const v1::ListRequest& request;
    const Place& from;
    v1::SubscriptionListReply& out;
    Room room{request};

    // `number`: the client's in a Place. False: the page is full.
    bool add(uint64_t number, v1::Client client) {
        auto& all = *client.mutable_subscribed();
        std::sort(all.pointer_begin(), all.pointer_end(),
                  [](const auto* a, const auto* b) { return a->filter() < b->filter(); });
        for (const v1::ClientSubscription& each : all) {
            const bool told = number == from.number && each.filter() <= from.filter;
            if (told || !matches(each.filter())) continue;
            v1::Subscription& added = *out.add_subscriptions();
            added.set_client_id(client.client_id());
            added.set_filter(each.filter());
            added.set_qos(each.qos());
            added.set_node(client.node());
            added.set_durable(client.durable());
            if (room.take(added)) continue;
            out.set_next(fmt::format("{}:{}", number, each.filter()));
            return false;
        }
        return true;
    }
    [[nodiscard]] bool matches(std::string_view filter) const {
        if (!request.group().empty() && filter != request.group()) return false;
        if (request.topic().empty()) return true;
        const auto parsed = mqtt::parse_filter(filter);
        return parsed && mqtt::filter_matches(parsed->filter, request.topic());
    }
};

Status read(const ShardRunner& shard, const v1::ListRequest& request,
            v1::SubscriptionListReply& out) {
    if (!request.topic().empty() && !mqtt::valid_topic_name(request.topic())) return no_topic();
    const auto from = place_of(request.after());
    if (!from.ok()) return from.error();
    SubscriptionPage page{request, *from, out};
    for (const SessionView& session : sessions_from(shard, request, *from, *out.mutable_next())) {
        v1::Client client;
        client.set_client_id(session.client_id);
        client.set_node(node_number(session));
        client.set_durable(true);
        for (const cluster::SubscriptionView& each : shard.state().subscriptions(session.id)) {
            v1::ClientSubscription& added = *client.add_subscribed();
            added.set_filter(std::string(each.filter));
            added.set_qos(static_cast<uint32_t>(each.qos));
        }
        if (!page.add(session.id.value(), std::move(client))) break;
    }
    return {};
}

Status read(const ShardRunner& shard, const v1::ListRequest& request, v1::RetainedListReply& out) {
    const std::string filter = request.topic().empty() ? "#" : request.topic();
    if (!mqtt::valid_topic_filter(filter)) {
        return Error{ErrorCode::InvalidArgument, "expected a valid topic filter"};
    }
    Room room(request);
    std::size_t bytes = 0;
    const auto add = [&](const cluster::RetainedView& retained) {
        v1::Retained& added = *out.add_retained();
        describe_message(retained.message, added);
        bytes += retained.message.payload.size();
        return room.take(added) && bytes < kReadBytes;
    };
    const auto next =
        shard.state().retained_scan(filter, request.after(), kPageEntries, shard.time(), add);
    if (!next.ok()) return next.error();
    out.set_next(next->value_or(""));
    return {};
}

Status read(const ShardRunner& shard, const std::string& topic, v1::RetainedGetReply& out) {
    if (!mqtt::valid_topic_name(topic)) return no_topic();
    return cluster::find_retained(shard, topic, [&](const cluster::RetainedView& retained) {
        describe_message(retained.message, *out.mutable_retained());
        copy_content(retained.message, out);
    });
}

template <typename Reply, typename Asked>
Result<std::string> look_at(const ShardLook& look, const Asked& asked) {
    Reply reply;
    const Status status =
        look.read([&](const ShardRunner& shard) { return read(shard, asked, reply); });
    if (!status.ok()) return status.error();
    return reply.SerializeAsString();
}

cluster::Effect effect_of(bool dry_run) {
    return dry_run ? cluster::Effect::DryRun : cluster::Effect::Real;
}

Result<std::string> removal_reply(const Result<cluster::Removal>& done, bool dry_run) {
    if (!done.ok()) return done.error();
    v1::RemoveReply reply;
    reply.set_removed(done->removed);
    reply.set_kept(done->kept);
    reply.set_dry_run(dry_run);
    return reply.SerializeAsString();
}

Result<std::string> remove(const ShardLook& look, decltype(&ShardLook::end_session) how,
                           const v1::RemoveRequest& request) {
    return removal_reply((look.*how)(request.name(), effect_of(request.dry_run())),
                         request.dry_run());
}

Result<std::string> remove_away(const ShardLook& look, const v1::RemoveAwayRequest& request) {
    const std::chrono::seconds away(request.away_seconds());
    std::optional<std::string_view> owner;
    if (request.by_owner()) owner = request.owner();
    return removal_reply(
        look.end_away_session(request.client_id(), away, effect_of(request.dry_run()), owner),
        request.dry_run());
}

Result<std::string> remove_matching(const ShardLook& look,
                                    const v1::RemoveMatchingRequest& request) {
    if (!mqtt::valid_topic_filter(request.filter()))
        return Error{ErrorCode::InvalidArgument, "expected a valid topic filter"};
    const auto step =
        look.remove_matching(request.filter(), request.after(), effect_of(request.dry_run()));
    if (!step.ok()) return step.error();
    v1::RemoveMatchingReply reply;
    reply.set_removed(step->topics.size());
    reply.set_next(step->next);
    for (const std::string& topic : step->topics) {
        if (reply.examples_size() < RetainedSweep::kExamplesMax) reply.add_examples(topic);
    }
    return reply.SerializeAsString();
}

Result<std::string> answer_of(const cluster::Cluster& cluster, const ShardLook& look,
                              const v1::ShardQuestion& question) {
    switch (question.about_case()) {
        case v1::ShardQuestion::kSessions:
            return look_at<v1::SessionListReply>(look, question.sessions());
        case v1::ShardQuestion::kSession:
            return look_at<v1::Session>(look, question.session());
        case v1::ShardQuestion::kEndSession:
            return remove(look, &ShardLook::end_session, question.end_session());
        case v1::ShardQuestion::kEndAwaySession:
            return remove_away(look, question.end_away_session());
        case v1::ShardQuestion::kSharedQueues:
            return look_at<v1::SharedQueueListReply>(look,
                                                     GroupListRequest{question.shared_queues()});
        case v1::ShardQuestion::kSharedParts:
            return look_at<v1::SharedQueueListReply>(
                look, GroupListRequest{question.shared_parts(), true});
        case v1::ShardQuestion::kBrowse:
            return look_at<v1::QueuePart>(look, question.browse());
        case v1::ShardQuestion::kPurgeQueue:
            return remove(look, &ShardLook::purge_queue, question.purge_queue());
        case v1::ShardQuestion::kSubscriptions:
            return look_at<v1::SubscriptionListReply>(look, question.subscriptions());
        case v1::ShardQuestion::kRetained:
            return look_at<v1::RetainedListReply>(look, question.retained());
        case v1::ShardQuestion::kRetainedTopic:
            return look_at<v1::RetainedGetReply>(look, question.retained_topic());
        case v1::ShardQuestion::kRemoveRetained:
            if (!mqtt::valid_topic_name(question.remove_retained().name())) return no_topic();
            return remove(look, &ShardLook::remove_retained, question.remove_retained());
        case v1::ShardQuestion::kRemoveMatching:
            return remove_matching(look, question.remove_matching());
        case v1::ShardQuestion::kDeadLetters:
            return answer_of_dead_letters(look, question.dead_letters());
        case v1::ShardQuestion::kWaiting:
            return answer_of_waiting(look, question.waiting());
        case v1::ShardQuestion::kTenantSweep:
            return sweep_shard(cluster, look, question.tenant_sweep());
        case v1::ShardQuestion::kPurgeHistory:  // see answer_of_shard()
        case v1::ShardQuestion::kHistoryExcess:
        case v1::ShardQuestion::kPlanRequeue:
        case v1::ShardQuestion::kRequeue:
        case v1::ShardQuestion::ABOUT_NOT_SET:
            break;
    }
    return unknown_question();
}

}  // namespace

Result<std::string> answer_of_shard(const cluster::Cluster& cluster,
                                    const v1::ShardQuestion& question) {
    if (question.shard() >= cluster.layout().shards) {
        return Error{ErrorCode::InvalidArgument,
                     fmt::format("shard {} does not exist", question.shard())};
    }
    if (question.has_purge_history() || question.has_history_excess() ||
        question.has_plan_requeue() || question.has_requeue())
        return answer_of_history(cluster.look(), question);
    return answer_of(cluster, cluster.look().shard(ShardId(question.shard())), question);
}

std::string first_pages(const cluster::Cluster& cluster, const v1::ShardQuestion& question) {
    std::vector<ShardLook> looks;
    for (uint32_t shard = question.shard(); shard < cluster.layout().shards; ++shard)
        looks.emplace_back(cluster.look().shard(ShardId(shard))).ask_ahead();
    const auto until = std::chrono::steady_clock::now() + kConfirmedWithin;
    v1::FirstPages out;
    std::size_t bytes = 0;
    for (uint32_t at = 0; at < looks.size() && bytes < kPageBytes; ++at) {
        if (std::chrono::steady_clock::now() > until + kConfirmedWithin) break;
        if (!looks[at].confirmed_by(until)) continue;
        auto answer = answer_of(cluster, looks[at], question);
        if (!answer.ok()) continue;
        bytes += answer->size();
        v1::FirstPages::Page& page = *out.add_pages();
        page.set_shard(question.shard() + at);
        page.set_answer(std::move(*answer));
    }
    return out.SerializeAsString();
}

// The number of a place has the loop in its upper half, the slot in its lower.
Result<std::string> subscriptions_on_loops(const std::vector<FrontEnd*>& loops, NodeId self,
                                           const v1::ListRequest& request,
                                           std::chrono::milliseconds within) {
    const auto place = place_of(request.after());
    if (!place.ok()) return place.error();
    const uint64_t at = place->number >> 32U;
    if (at >= loops.size()) return std::string();
    FrontEnd& loop = *loops[at];
    const bool last = at + 1 == loops.size();
    const auto answer = on_loop(loop, within, [&loop, at, last, self, request, from = *place] {
        v1::SubscriptionListReply out;
        SubscriptionPage page{request, from, out};
        v1::ClientFilter only;
        only.set_client_id(request.client_id());
        only.set_user(request.user());
        const auto add = [&](uint32_t slot, v1::Client& client) {
            client.set_node(self.value());
            return page.add(at << 32U | slot, std::move(client));
        };
        const uint32_t slot =
            ClientReader(loop, {}).subscribed(only, static_cast<uint32_t>(from.number), add);
        if (out.next().empty() && (slot != 0 || !last)) {
            out.set_next(std::to_string(slot != 0 ? at << 32U | slot : (at + 1) << 32U));
        }
        return out.SerializeAsString();
    });
    if (!answer) return loop_is_busy();
    return *answer;
}

}  // namespace quorate::broker
