#include "cluster/runtime/node_look.h"

#include <algorithm>
#include <future>
#include <latch>
#include <thread>
#include <utility>

#include "cluster/shard/queue_ages.h"
#include "proto/base/hash.h"
#include "proto/mqtt/topic.h"

namespace quorate::cluster {

SessionLook look_at_session(const ShardRunner& shard, const SessionView& session) {
    const uint32_t now_s = QueueAges::second_of(shard.time());
    const uint32_t queued_at_s = std::min(now_s, session.oldest_queued_at_s.value_or(now_s));
    SessionLook look{session,
                     {},
                     time_away(session, shard.time()),
                     shard.supervisor().hold_ms(session.id),
                     std::chrono::seconds(now_s - queued_at_s)};
    // An idle shard's last entry may be older than the history's age.
    if (session.history)
        look.session.history = shard.state().history(session.client_id, shard.time());
    return look;
}

void NodeLook::on_workers(const std::function<void(WorkerId)>& read) const {
    for (uint32_t at = 0; at < host_.workers(); ++at) {
        const WorkerId worker(static_cast<uint16_t>(at));
        std::latch done(1);
        host_.worker(worker).post_reserved([&] {
            read(worker);
            done.count_down();
        });
        done.wait();
    }
}

std::vector<SessionLook> NodeLook::sessions(const std::vector<std::string>& client_ids,
                                            bool with_subscriptions,
                                            std::vector<std::string>* unled) const {
    std::vector<SessionLook> out;
    on_workers([&](WorkerId worker) {
        for (const std::string& client_id : client_ids) {
            const ShardRunner& shard = *shards_[shard_of(client_id, layout_.shards).value()];
            if (shard.services().id() != worker) continue;
            if (!shard.serving()) {
                if (unled != nullptr) unled->push_back(client_id);
                continue;
            }
            const auto session = shard.state().session(client_id);
            if (!session) continue;
            SessionLook& look = out.emplace_back(look_at_session(shard, *session));
            if (!with_subscriptions) continue;
            for (const SubscriptionView& each : shard.state().subscriptions(session->id))
                look.subscriptions.push_back({std::string(each.filter), each.qos});
        }
    });
    return out;
}

std::optional<NodeId> NodeLook::leader_of(std::string_view client_id) const {
    const ShardId shard = shard_of(client_id, layout_.shards);
    const auto* const others = shards_[shard.value()]->services().context().others;
    if (others == nullptr) return std::nullopt;
    return others->leaders.at(group_of(shard)).node;
}

HistoryPage NodeLook::read_history(const HistoryQuery& query,
                                   std::chrono::milliseconds within) const {
    constexpr std::chrono::milliseconds kPause{100};
    const auto until = std::chrono::steady_clock::now() + within;
    for (;;) {
        HistoryPage page = ask_history(query, until);
        if (page.code != HistoryCode::Unavailable ||
            std::chrono::steady_clock::now() + kPause >= until)
            return page;
        std::this_thread::sleep_for(kPause);
    }
}

HistoryPage NodeLook::ask_history(const HistoryQuery& query,
                                  std::chrono::steady_clock::time_point until) const {
    constexpr std::chrono::milliseconds kLeaderPoll{50};
    const ShardId shard = shard_of(query.client_id, layout_.shards);
    WorkerServices& services = shards_[shard.value()]->services();
    const auto leader = [others = services.context().others, shard] {
        return others != nullptr ? others->leaders.at(group_of(shard)) : Leaders::Place();
    };
    const Leaders::Place asked = leader();
    const uint64_t token = ++history_tokens_;
    // style-exempt(shared_ptr): the answer may come when nobody waits any more.
    const auto answered = std::make_shared<std::promise<HistoryPage>>();
    auto answer = answered->get_future();
    Worker& worker = host_.worker(services.id());
    worker.post_reserved([&services, shard, token, query, answered] {
        services.history_client().ask(shard, token, query, [answered](const HistoryPage& page) {
            answered->set_value(page);
        });
    });
    while (leader() == asked && std::chrono::steady_clock::now() < until) {
        if (answer.wait_for(kLeaderPoll) == std::future_status::ready) return answer.get();
    }
    worker.post_reserved([&services, token] { services.history_client().forget(token); });
    return {.code = HistoryCode::Unavailable};
}

ShardLook NodeLook::shard(ShardId id) const {
    ShardRunner& runner = *shards_[id.value()];
    return {host_.worker(runner.services().id()), runner};
}

std::vector<Group*> NodeLook::groups_of(WorkerId worker) const {
    std::vector<GroupId> all{kMetaGroup, kWildcardsGroup};
    for (const auto& shard : shards_)
        all.push_back(shard->group_id());
    std::vector<Group*> out;
    for (const GroupId id : all) {
        if (&host_.worker_of(id) != &host_.worker(worker)) continue;
        if (Group* group = host_.group(id)) out.push_back(group);
    }
    return out;
}

void NodeLook::on_groups(const std::function<void(Group&)>& visit) const {
    on_workers([&](WorkerId worker) {
        for (Group* group : groups_of(worker))
            visit(*group);
    });
}

void NodeLook::follow_tenants() const {
    on_workers([this](WorkerId worker) {
        for (const auto& shard : shards_) {
            if (shard->services().id() == worker) shard->follow_tenants();
        }
    });
}

bool NodeLook::post(WorkerId worker, ReadReplicas read) const {
    Task task([this, worker, held = std::move(read)] {
        std::vector<const Group*> replicas;
        for (const Group* group : groups_of(worker)) {
            if (group->health() != GroupHealth::Removed) replicas.push_back(group);
        }
        held(replicas);
    });
    return host_.worker(worker).post(task);
}

bool NodeLook::post_to_shard(ShardId id, std::function<void(const ShardRunner&)> read) const {
    const ShardRunner& shard = *shards_[id.value()];
    Task task([&shard, held = std::move(read)] { held(shard); });
    return host_.worker(shard.services().id()).post(task);
}

std::vector<ReplicaLook> NodeLook::replicas() const {
    std::vector<ReplicaLook> out;
    on_groups([&out](const Group& group) {
        if (group.health() == GroupHealth::Removed) return;
        ReplicaLook& look = out.emplace_back();
        look.group = group.id();
        look.sound = group.health() == GroupHealth::Sound;
        const bool votes = group.configuration().votes(group.self());
        if (!look.sound) {
            look.failure = group.failure();
            look.stateless = votes && group.health() == GroupHealth::Stateless;
            if (look.stateless) look.committed = group.committed();
            return;
        }
        look.role = group.leading() ? "leader" : votes ? "follower" : "learner";
        look.term = group.term();
        look.committed = group.committed();
        look.applied = group.digest();
        look.checkpoint = group.checkpoint();
        look.log_bytes = group.log_bytes();
        LogIndex least = look.committed;
        for (const GroupFollower& follower : group.followers()) {
            least = std::min(least, follower.match);
            if (!follower.keeps_up && group.configuration().votes(follower.replica))
                look.stalled.push_back(node_of(follower.replica));
        }
        look.long_stalled = group.has_stalled_voter();
        look.lag = look.committed.value() - least.value();
    });
    return out;
}

Status NodeLook::hand_over(GroupId id, NodeId to) const {
    Status status =
        Error{ErrorCode::NotLeader,
              "this node is not the leader of the group, or the target node is not a voter"};
    on_groups([&](Group& group) {
        if (group.id() != id || !group.leading()) return;
        const raft::Configuration now = group.configuration();
        for (const ReplicaId voter : now.voters) {
            if (node_of(voter) == to) status = group.plan_transfer(voter);
        }
    });
    return status;
}

TopicLook NodeLook::topic(const std::string& name) const {
    TopicLook out;
    out.shard = shard_of_topic(name, layout_);
    on_workers([&](WorkerId worker) {
        for (const auto& shard : shards_) {
            if (shard->services().id() == worker && shard->serving()) read_topic(*shard, name, out);
        }
    });
    return out;
}

void NodeLook::read_topic(const ShardRunner& shard, const std::string& name, TopicLook& out) const {
    const ShardState& state = shard.state();
    if (shard.shard() == out.shard) {
        TopicOwner& owner = out.owner.emplace();
        (void)shard.services().match(name, owner.destinations, false);
        const auto found = state.retained_get(name, state.now(), [&](const RetainedView& retained) {
            owner.retained_bytes = retained.message.payload.size();
        });
        // The index knows that there is one, and its size together with topic and properties.
        if (!found.ok()) owner.retained_bytes = state.retained_from(name, state.now()).second;
    }
    for (const SessionId id : state.subscribers(name)) {
        if (out.subscribers.size() >= kSubscribersMax) {
            ++out.subscribers_more;
            continue;
        }
        const auto session = state.session(id);
        for (const SubscriptionView& each : state.subscriptions(id)) {
            const bool shared = shared_group_of(each.filter).has_value();
            if (shared || !mqtt::filter_matches(each.filter, name)) continue;
            out.subscribers.push_back({session->client_id, std::string(each.filter), each.qos,
                                       session->connection.value_or(ConnectionRef()).incarnation});
        }
    }
    for (const std::string& group : state.groups_near(name)) {
        const QueueSettings* const declared = state.group_queue(group).declared;
        if (declared != nullptr && declared->dead_letters) continue;  // No route leads there.
        if (!mqtt::filter_matches(filter_of_group(group), name)) continue;
        const auto view = state.group(group);
        out.groups.push_back({group, static_cast<uint32_t>(view->members.size()), view->queued,
                              view->role == GroupRole::Part});
    }
}

}  // namespace quorate::cluster
