// This node's part of the service quorate.v1.Shards: pages of what its shards and loops hold, and
// what is removed from shards.
//
// Thread: the inspector's; pages are filled on the worker or loop. Errors: as ShardLook;
// InvalidArgument for a topic, filter or place that is none. Bounded: a page has 500 entries and
// about 512 KiB at most, of no more sessions or topics than that, so it may be empty and not the
// last.
#include <algorithm>
#include <charconv>
#include <functional>

#include <fmt/format.h>

#include "broker/admin/services/retained_sweep.h"
#include "broker/inspect/client_reader.h"
#include "broker/inspect/flow_fields.h"
#include "broker/inspect/inspected.h"
#include "broker/inspect/message_fields.h"
#include "broker/inspect/queue_reader.h"
#include "broker/inspect/session_slice.h"
#include "broker/inspect/tenant_holdings.h"
#include "broker/tracing/patterns.h"
#include "cluster/runtime/node_look.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

using cluster::SessionView;
using cluster::ShardLook;
using cluster::ShardRunner;

constexpr uint32_t kPageEntries = 500;
constexpr uint32_t kSliceSessionsMin = 16;
constexpr std::chrono::milliseconds kLoopPageWithin{100};
constexpr std::size_t kPageBytes = 512U << 10;
constexpr std::size_t kReadBytes = 4U << 20;  // of payloads, which a worker reads for one page

// What a page still takes.
class Room {
  public:
    explicit Room(const v1::ListRequest& request)
        : entries_(request.limit() == 0 ? kPageEntries : std::min(request.limit(), kPageEntries)) {}

    [[nodiscard]] uint32_t entries() const { return entries_; }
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

// The next `max` sessions above `after`; with a topic, only those that the index names for it.
// Answers the last one that it has looked at, or 0 if no more follow.
SessionId next_sessions(const cluster::ShardState& state, std::string_view ids,
                        const std::string& topic, SessionId after, uint32_t max,
                        std::vector<SessionView>& out) {
    if (topic.empty()) {
        out = session_slice(state, ids, after, max);
        return out.size() == max ? out.back().id : SessionId();
    }
    out.clear();
    const std::vector<SessionId> found = state.matching_sessions(topic, after, max);
    for (const SessionId id : found) {
        if (auto session = state.session(id)) out.push_back(std::move(*session));
    }
    return found.size() == max ? found.back() : SessionId();
}

// Visits the sessions that are asked for, until `visit` answers false or kPageEntries have been
// looked at. In the second case it answers where to go on. It copies as many at a time as the
// request has room for, so that a small page costs little.
std::string visit_sessions(const ShardRunner& shard, const v1::ListRequest& request,
                           const std::string& topic, const Place& from,
                           const std::function<bool(const SessionView&)>& visit) {
    const uint32_t slice = std::max(Room(request).entries(), kSliceSessionsMin);
    const std::chrono::seconds away_min(request.away_seconds_min());
    SessionId after(std::max<uint64_t>(from.number, 1) - 1);
    std::vector<SessionView> sessions;
    for (uint32_t seen = 0; seen < kPageEntries; seen += slice) {
        after = next_sessions(shard.state(), request.client_id(), topic, after, slice, sessions);
        for (const SessionView& each : sessions) {
            const bool wanted =
                fits(request.client_id(), each.client_id) && fits(request.user(), each.identity) &&
                each.queued >= request.queued_min() && !(request.away() && each.connection) &&
                cluster::time_away(each, shard.time()) >= away_min;
            if (wanted && !visit(each)) return "";
        }
        if (after == SessionId()) return "";
    }
    return std::to_string(after.value() + 1);
}

Status read(const ShardRunner& shard, const v1::ListRequest& request, v1::SessionListReply& out) {
    const auto from = place_of(request.after());
    if (!from.ok()) return from.error();
    Room room(request);
    const std::string next =
        visit_sessions(shard, request, "", *from, [&](const SessionView& session) {
            v1::Session& added = *out.add_sessions();
            fill(shard, session, added);
            // Scripts compare plain lists, which a new running clock would make differ every
            // second.
            if (!request.away() && request.away_seconds_min() == 0) added.clear_away_seconds();
            if (room.take(added)) return true;
            out.set_next(std::to_string(session.id.value() + 1));
            return false;
        });
    if (!next.empty()) out.set_next(next);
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
    const std::vector<std::string> names = shard.state().groups(request.list.after(), kPageEntries);
    if (names.size() == kPageEntries) out.set_next(names.back());
    Room room(request.list);
    for (auto name = names.begin(); name != names.end(); ++name) {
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
    const std::string next =
        visit_sessions(shard, request, request.topic(), *from, [&](const SessionView& session) {
            v1::Client client;
            client.set_client_id(session.client_id);
            client.set_node(node_number(session));
            client.set_durable(true);
            for (const cluster::SubscriptionView& each : shard.state().subscriptions(session.id)) {
                v1::ClientSubscription& added = *client.add_subscribed();
                added.set_filter(std::string(each.filter));
                added.set_qos(static_cast<uint32_t>(each.qos));
            }
            return page.add(session.id.value(), std::move(client));
        });
    if (!next.empty()) out.set_next(next);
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

// One turn of one loop. The number of a place has the loop in its upper half, the slot in its
// lower.
Result<v1::SubscriptionListReply> loop_subscriptions(const InspectedNode& node,
                                                     const v1::ListRequest& request,
                                                     const Place& from) {
    const uint64_t at = from.number >> 32U;
    if (at >= node.loops.size()) return v1::SubscriptionListReply();
    FrontEnd& loop = *node.loops[at];
    const bool last = at + 1 == node.loops.size();
    auto answer =
        on_loop(loop, Inspector::kWithin, [&loop, at, last, self = node.id, request, from] {
            v1::SubscriptionListReply out;
            SubscriptionPage page{request, from, out};
            v1::ClientFilter only;
            only.set_client_id(request.client_id());
            only.set_user(request.user());
            const auto add = [&](uint32_t slot, v1::Client& client) {
                client.set_node(self.value());
                return page.add(at << 32U | slot, std::move(client));
            };
            const uint32_t slot = ClientReader(loop, {}).subscribed(
                only, static_cast<uint32_t>(from.number),
                std::bind_front(&SubscriptionPage::matches, &page), add);
            if (out.next().empty() && (slot != 0 || !last)) {
                out.set_next(std::to_string(slot != 0 ? at << 32U | slot : (at + 1) << 32U));
            }
            return out;
        });
    if (!answer) return loop_is_busy();
    return std::move(*answer);
}

template <typename Reply>
Result<Reply> look_at(const InspectedShard& shard, const auto& asked) {
    return shard.read<Reply>(
        [&](const ShardRunner& runner, Reply& out) { return read(runner, asked, out); });
}

cluster::Effect effect_of(bool dry_run) {
    return dry_run ? cluster::Effect::DryRun : cluster::Effect::Real;
}

Result<v1::RemoveReply> removal_reply(const Result<cluster::Removal>& done, bool dry_run) {
    if (!done.ok()) return done.error();
    v1::RemoveReply reply;
    reply.set_removed(done->removed);
    reply.set_kept(done->kept);
    reply.set_dry_run(dry_run);
    return reply;
}

Result<v1::RemoveReply> remove(const ShardLook& look, decltype(&ShardLook::end_session) how,
                               const v1::RemoveRequest& request) {
    return removal_reply((look.*how)(request.name(), effect_of(request.dry_run())),
                         request.dry_run());
}

}  // namespace

Result<v1::SessionListReply> requests::ListSessions::answer(const InspectedShard& shard,
                                                            const Question& question) {
    return look_at<Reply>(shard, question);
}

Result<v1::Session> requests::ShowSession::answer(const InspectedShard& shard,
                                                  const Question& question) {
    return look_at<Reply>(shard, question);
}

Result<v1::SubscriptionListReply> requests::ListSubscriptions::answer(const InspectedShard& shard,
                                                                      const Question& question) {
    return look_at<Reply>(shard, question);
}

Result<v1::RetainedListReply> requests::ListRetained::answer(const InspectedShard& shard,
                                                             const Question& question) {
    return look_at<Reply>(shard, question);
}

Result<v1::RetainedGetReply> requests::ShowRetained::answer(const InspectedShard& shard,
                                                            const Question& question) {
    return look_at<Reply>(shard, question);
}

// A group with parts is listed whatever `queued_min` is, with the figures of its home, and only
// `shard` set in its `part_queues`.
Result<v1::SharedQueueListReply> requests::ListGroupHomes::answer(const InspectedShard& shard,
                                                                  const Question& question) {
    return look_at<Reply>(shard, GroupListRequest{question});
}

Result<v1::SharedQueueListReply> requests::ListGroupParts::answer(const InspectedShard& shard,
                                                                  const Question& question) {
    return look_at<Reply>(shard, GroupListRequest{question, true});
}

Result<v1::QueuePart> requests::BrowseQueue::answer(const InspectedShard& shard,
                                                    const Question& question) {
    return shard.read<Reply>([&](const ShardRunner& runner, Reply& out) {
        return read_shard_queue(runner, question, out);
    });
}

Result<v1::QueuePart> requests::BrowseLoopQueue::answer(InspectedNode& node,
                                                        const Question& question) {
    return read_memory_queue(node.loops, question, Inspector::kWithin);
}

Result<v1::TenantSweepPart> requests::SweepTenants::answer(const InspectedShard& shard,
                                                           const Question& question) {
    return sweep_shard(shard.cluster, shard.look, question);
}

Result<v1::RemoveReply> requests::DeleteSession::answer(const InspectedShard& shard,
                                                        const Question& request) {
    return remove(shard.look, &ShardLook::end_session, request);
}

Result<v1::RemoveReply> requests::PurgeSessionQueue::answer(const InspectedShard& shard,
                                                            const Question& request) {
    return remove(shard.look, &ShardLook::purge_queue, request);
}

Result<v1::RemoveReply> requests::DeleteRetained::answer(const InspectedShard& shard,
                                                         const Question& request) {
    if (!mqtt::valid_topic_name(request.name())) return no_topic();
    return remove(shard.look, &ShardLook::remove_retained, request);
}

Result<v1::RemoveReply> requests::DeleteAwaySession::answer(const InspectedShard& shard,
                                                            const Question& request) {
    const std::chrono::seconds away(request.away_seconds());
    std::optional<std::string_view> owner;
    if (request.by_owner()) owner = request.owner();
    return removal_reply(
        shard.look.end_away_session(request.client_id(), away, effect_of(request.dry_run()), owner),
        request.dry_run());
}

// One step.
Result<v1::RemoveMatchingReply> requests::DeleteMatching::answer(const InspectedShard& shard,
                                                                 const Question& request) {
    if (!mqtt::valid_topic_filter(request.filter()))
        return Error{ErrorCode::InvalidArgument, "expected a valid topic filter"};
    const auto step =
        shard.look.remove_matching(request.filter(), request.after(), effect_of(request.dry_run()));
    if (!step.ok()) return step.error();
    v1::RemoveMatchingReply reply;
    reply.set_removed(step->topics.size());
    reply.set_next(step->next);
    for (const std::string& topic : step->topics) {
        if (reply.examples_size() < RetainedSweep::kExamplesMax) reply.add_examples(topic);
    }
    return reply;
}

// Those of sessions that end with their connection.
Result<v1::SubscriptionListReply> requests::ListLoopSubscriptions::answer(InspectedNode& node,
                                                                          const Question& request) {
    auto place = place_of(request.after());
    const auto until = std::chrono::steady_clock::now() + kLoopPageWithin;
    // Turns that find nothing are not worth a question each.
    while (place.ok()) {
        auto page = loop_subscriptions(node, request, *place);
        if (!page.ok() || !page->subscriptions().empty() || page->next().empty() ||
            std::chrono::steady_clock::now() >= until)
            return page;
        place = place_of(page->next());
    }
    return place.error();
}

}  // namespace quorate::broker
