// What NodeControl looks after while the node runs, and how it admits others.
#include <algorithm>
#include <utility>

#include "cluster/group/group_ids.h"
#include "cluster/node/node_control.h"
#include "cluster/node/standing.h"

namespace quorate::cluster {
namespace {

constexpr std::chrono::seconds kLookEvery{1};
constexpr std::chrono::seconds kLostAfter{3};
// A start that hears nobody is most often a start of all nodes, so waiting only prolongs the
// outage.
constexpr std::chrono::seconds kLostAtStartAfter{1};
constexpr std::chrono::seconds kJoinFor{2};
constexpr std::chrono::seconds kWidenFor{10};
constexpr std::chrono::milliseconds kStandingWithin{2000};
// A serving node's `meta` is at most a lease behind, so by then it has heard of every join
// before this start.
constexpr std::chrono::seconds kUnknownAfter{8};

}  // namespace

void NodeControl::run() {
    std::unique_lock lock(mutex_);
    while (!stopped_) {
        poked_ = false;
        const std::optional<link::Fencing> ended = ended_;
        lock.unlock();
        look();
        // Its own copy of `meta` may hear of it much later, or never.
        if (ended && incarnation_.load() != 0) fence(*ended);
        ask_whether_it_left();
        renew_meta();
        cache_addresses();
        lock.lock();
        changed_.wait_for(lock, kLookEvery, [this] { return poked_ || stopped_; });
    }
}

void NodeControl::look() {
    const MetaView now = meta_.view();
    const MetaState& meta = *now.state;
    learn_level(meta);
    name_members(now);
    if (meta.node(identity_.node) == nullptr) return;
    look_at(meta);
    const Incarnation own(incarnation_.load());
    if (const auto fencing = fencing_of(meta, own); fencing && !fence_told_)
        meta.node(identity_.node)->state == NodeState::Gone ? tell_that_it_left() : fence(*fencing);
    // It holds what was committed after this start.
    const Incarnation running = meta.node(identity_.node)->running;
    if (own.value() != 0 && running >= own) caught_up_ = true;
    if (!caught_up_ || meta.cluster().feature_level < kFeatureFloor) return;
    name_reconciler_.step(meta, identity_.node, clock_.now());
    zone_reconciler_.step(meta, identity_.node, clock_.now());
    widen(meta);
    if (!arrival_.record.founded) note_founded();
    keep_files();
    keeper_->step(meta, arrival_.record.founded);
}

void NodeControl::learn_level(const MetaState& meta) {
    const std::lock_guard lock(mutex_);
    const uint32_t version_min = gate_.link_version_min();
    gate_.learn(meta, identity_.node);
    if (gate_.link_version_min() != version_min) introduce_self();
    changed_.notify_all();
}

// A node that was away may not know yet who has joined, and who leads `meta` now: it could hear of
// neither from `meta`, so what others say counts until its own copy has come as far.
void NodeControl::name_members(const MetaView& now) {
    Admission told;
    {
        const std::lock_guard lock(mutex_);
        if (told_.as_of <= now.applied) told_ = StandingReply();
        told = told_.members;
    }
    // Before `meta` is formed, the founders are known from the bootstrap alone.
    const bool unformed = now.state->node(identity_.node) == nullptr && told.members.empty();
    std::vector<link::Member> members =
        unformed ? members_ : link_members(*now.state, identity_.node);
    add_members(members, told, identity_.node);
    if (is_lost()) add_addresses(members, seeds_elsewhere());
    if (members != members_) set_members(std::move(members));
    std::vector<ReplicaId> speakers;
    told.configuration.for_each([&](ReplicaId replica) { speakers.push_back(replica); });
    if (speakers == speakers_) return;
    speakers_ = speakers;
    if (hooks_.speakers) hooks_.speakers(speakers_);
}

void NodeControl::set_members(std::vector<link::Member> members) {
    members_ = members;
    address_cache_.fill_in(members);
    links_.set_members(std::move(members));
}

void NodeControl::cache_addresses() {
    if (clock_.now() < cache_at_) return;
    cache_at_ = clock_.now() + kLookEvery;
    std::vector<link::LinkState> links = links_.states();
    for (link::LinkState& each : links) {
        // The links report only what a name has led to.
        const auto member = std::ranges::find(members_, each.node, &link::Member::node);
        if (each.up_out && each.address.empty() && member != members_.end() &&
            !member->addresses.empty())
            each.address = member->addresses.front();
    }
    if (const Status written = address_cache_.update(links); !written.ok())
        log_.debug({"peer_cache_write_failed", "cannot write the peer address cache"},
                   {{"error", written.error().message}});
}

// For so long that the others have likely changed their addresses, all of them at once: none could
// tell `meta` where it is.
bool NodeControl::is_lost() {
    const Time now = clock_.now();
    if (heard_at_ == Time() || standing() != NodeStanding::Minority) heard_at_ = now;
    return now >= heard_at_ + (caught_up_ ? kLostAfter : kLostAtStartAfter);
}

std::vector<std::string> NodeControl::seeds_elsewhere() const {
    std::vector<std::string> seeds = options_.bootstrap.seeds;
    std::erase(seeds, options_.bootstrap.address);
    return seeds;
}

void NodeControl::look_at(const MetaState& meta) {
    std::vector<PeerState> peers;
    for (const auto& [id, node] : meta.nodes())
        peers.push_back({id, node.running, node.first_up});
    if (peers == peers_) return;
    peers_ = std::move(peers);
    if (hooks_.peers) hooks_.peers(peers_);
}

void NodeControl::fence(const link::Fencing& fencing) {
    if (std::exchange(fence_told_, true)) return;
    {
        const std::lock_guard lock(mutex_);
        fenced_ = true;
    }
    if (hooks_.fenced) hooks_.fenced(fencing);
}

void NodeControl::tell_that_it_left() {
    if (std::exchange(fence_told_, true)) return;
    {
        const std::lock_guard lock(mutex_);
        fenced_ = true;
        left_ = true;
        changed_.notify_all();
    }
    const std::string why = "this node was decommissioned and holds no replicas";
    log_.info({"node_left", "node has left the cluster"}, {{"why", why}});
    if (incarnation_.load() != 0 && hooks_.left) hooks_.left(why);
}

std::vector<std::string> NodeControl::other_addresses() const {
    std::vector<std::string> others = elsewhere_;
    for (const link::Member& member : members_) {
        if (member.node != identity_.node && !member.addresses.empty())
            others.push_back(member.addresses.front());
    }
    return others;
}

void NodeControl::renew_meta() {
    if (incarnation_.load() == 0 || fence_told_) return;
    if (renewal_ == nullptr) {
        renewal_ = std::make_unique<MetaRenewal>(
            MetaRenewal::Context{host_, asker_, links_, start_token_, hooks_.cannot_rejoin}, log_);
    }
    renewal_->step(other_addresses(), caught_up_);
}

// Its groups tell it nothing once they are without it, and nobody whom it does not know.
void NodeControl::ask_whether_it_left() {
    bool left = false;
    {
        const std::lock_guard lock(mutex_);
        left = left_;
        if (asking_standing_ && !left) return;
    }
    if (left) return tell_that_it_left();
    if (fence_told_ || clock_.now() < standing_at_) return;
    const MetaView view = meta_.view();
    const MetaNode* self = view.state->node(identity_.node);
    const bool leaving = self != nullptr && !self->stays();
    const bool deaf = !caught_up_ || standing() == NodeStanding::Minority;
    if (!leaving && !deaf) return;
    const std::vector<std::string> others = other_addresses();
    if (others.empty()) return;
    standing_at_ = clock_.now() + kLookEvery;
    {
        const std::lock_guard lock(mutex_);
        asking_standing_ = true;
    }
    const std::string& address = others[asked_standing_++ % others.size()];
    const Status asked =
        links_.ask({address, kStandingQuestion, kStandingWithin},
                   encode(StandingRequest{identity_.cluster_id, identity_.node}),
                   [this](const Result<std::string>& reply) { take_reply(reply); });
    if (asked.ok()) return;
    const std::lock_guard lock(mutex_);
    asking_standing_ = false;
}

void NodeControl::take_reply(const Result<std::string>& reply) {
    auto said = reply.ok() ? decode_standing_reply(*reply) : Result<StandingReply>(reply.error());
    const std::lock_guard lock(mutex_);
    asking_standing_ = false;
    if (!said.ok() && said.error().code == ErrorCode::Stale &&
        clock_.now() >= made_at_ + kUnknownAfter) {
        unknown_ = true;
        changed_.notify_all();
    }
    if (!said.ok()) return;
    if (said->left) left_ = true;
    if (said->as_of > told_.as_of) told_ = std::move(*said);
    poked_ = true;
    changed_.notify_all();
}

// All that it begins with is on the disk: what is missing from now on was lost.
void NodeControl::note_founded() {
    const auto stored = host_.engine().log().groups();
    if (!stored.ok()) return;
    const auto there = [&](GroupId id) { return std::ranges::find(*stored, id) != stored->end(); };
    if (!there(kMetaGroup)) return;
    if (arrival_.founding) {
        for (const GroupReport& report : host_.reports()) {
            if (!there(report.id)) return;
        }
    }
    NodeRecord record = arrival_.record;
    record.founded = true;
    if (Status written = file_.write(record); !written.ok()) {
        log_.error({"node_file_write_failed", "cannot write the node identity file"},
                   {{"error", written.error().message}});
        return;
    }
    arrival_.record = std::move(record);
}

// A start needs both files before it can hear of `meta`. If one is deleted or damaged while the
// node runs, it is written again.
void NodeControl::keep_files() {
    // Only this thread changes the gate.
    const uint32_t level = gate_.level_to_keep();
    if (clock_.now() < files_at_ && level == level_kept_) return;
    files_at_ = clock_.now() + kLookEvery;
    level_kept_ = level;
    Status written = level != 0 ? file_.keep_level(level) : Status();
    const auto stored = file_.read();
    const bool lost = stored.ok() ? !*stored : stored.error().code == ErrorCode::Corrupt;
    if (lost) written = file_.write(arrival_.record);
    if (lost && written.ok()) {
        log_.warn({"storage_file_rewritten",
                   "a stored file was damaged or deleted, and was written again from memory"},
                  {{"error", options_.data_dir + "/node is damaged or missing"}});
    }
    if (!written.ok()) {
        log_.error({"node_file_write_failed", "cannot write the node identity file"},
                   {{"error", written.error().message}});
    }
}

// A node that ran alone had one copy of everything; with others to come there are to be more.
void NodeControl::widen(const MetaState& meta) {
    const uint32_t wanted = options_.bootstrap.replication_factor;
    // Others may have joined already: after a restore they are waiting for this node.
    // Departed members remain in `meta`, so the lowest ID may belong to a node that never runs.
    const auto lowest =
        std::ranges::find_if(meta.nodes(), [](const auto& each) { return each.second.stays(); });
    const bool first = lowest != meta.nodes().end() && lowest->first == identity_.node;
    if (!first || meta.cluster().replication_factor != 1 || wanted <= 1) return;
    if (clock_.now() < widen_at_) return;
    widen_at_ = clock_.now() + kWidenFor;
    asker_.ask(SetReplication{wanted}, kWidenFor, [this](const Result<MetaAnswer>& answer) {
        if (!answer.ok()) {
            log_.warn({"replication_factor_raise_failed",
                       "cannot raise the replication factor from 1; retrying"},
                      {{"error", answer.error().message}});
        }
    });
}

void NodeControl::on_question(const link::QuestionView& question, link::AnswerDoor door) {
    if (question.kind == kBootstrapQuestion) {
        BootstrapDriver* driver = driving_.load();
        if (driver != nullptr) driver->on_question(question.bytes, std::move(door));
        return;
    }
    if (!serving_.load()) {
        return door.answer(Error{ErrorCode::Unavailable, "the node has not joined a cluster yet"});
    }
    if (question.kind == kStandingQuestion) {
        const auto request = decode_standing_request(as_text(question.bytes));
        if (!request.ok()) return door.answer(request.error());
        const MetaView view = meta_.view();
        StandingReply reply{has_left(*view.state, *request), {}, {}};
        // It is an error, because told that it has left, a pod clears its volume.
        if (is_unknown(*view.state, *request) && standing() == NodeStanding::Serving)
            return door.answer(Error{ErrorCode::Stale, "the cluster has no record of this node"});
        if (question.from.member && !reply.left && view.state->node(request->node) != nullptr) {
            reply.as_of = view.applied;
            reply.members = admission_of(*view.state, request->node);
        }
        return door.answer(encode(reply));
    }
    if (question.kind == kMetaQuestion) return asker_.on_question(question, std::move(door));
    if (question.kind == kAdmissionQuestion) return admit(question, std::move(door));
    door.answer(Error{ErrorCode::InvalidArgument, "unknown request type"});
}

void NodeControl::admit(const link::QuestionView& question, link::AnswerDoor door) {
    const auto request = decode_admission_request(as_text(question.bytes));
    if (!request.ok()) return door.answer(request.error());
    const MetaView view = meta_.view();
    if (view.state->cluster_id() == 0) {
        return door.answer(Error{ErrorCode::Unavailable, "the node has not joined a cluster yet"});
    }
    if (view.state->cluster().feature_level < kFeatureFloor)
        return door.answer(Error{ErrorCode::Unavailable, "the node is still starting"});
    // Whoever joins under the name of a node that does not run takes its place.
    if (!question.from.may_be(link_cluster_id(view.state->cluster_id()), request->name)) {
        return door.answer(Error{ErrorCode::NotAuthorized,
                                 "the certificate is not issued for node name " + request->name});
    }
    for (const auto& [id, node] : view.state->nodes()) {
        // Of a newcomer, or of a node whose copy of `meta` begins anew.
        if (node.join_token != request->token && node.start_token != request->token) continue;
        return door.answer(encode(admission_of(*view.state, id)));
    }
    if (request->name.empty()) {
        return door.answer(
            Error{ErrorCode::Unavailable,
                  "the join request has no node name, and its token matches no cluster member"});
    }
    // A newcomer checks this node's certificate against the name in its admission.
    if (view.state->nodes().size() == 1 && name_reconciler_.pending(*view.state, identity_.node)) {
        return door.answer(Error{ErrorCode::Unavailable, "the node is being renamed"});
    }
    if (request->feature_level < view.state->cluster().feature_level) {
        log_.warn({"node_join_refused",
                   "refused a joining node that does not support the cluster's feature level; "
                   "upgrade it"},
                  {{"name", request->name}, {"feature_level", request->feature_level}});
        Admission refusal;
        refusal.code = MetaCode::TooOld;
        return door.answer(encode(refusal));
    }
    {
        const std::lock_guard lock(mutex_);
        const bool full = newcomers_.size() >= kNewcomersMax;
        if (full || !newcomers_.try_emplace(request->token, std::move(door)).second) return;
    }
    log_.info({"node_join_requested", "node requested to join the cluster"},
              {{"name", request->name}, {"address", request->address}});
    asker_.ask(request->token, JoinNode{request->name, request->address}, kJoinFor,
               [this, token = request->token](const Result<MetaAnswer>& answer) {
                   admitted(token, answer);
               });
}

void NodeControl::admitted(uint64_t token, const Result<MetaAnswer>& answer) {
    std::optional<link::AnswerDoor> door;
    {
        const std::lock_guard lock(mutex_);
        auto found = newcomers_.extract(token);
        if (!found) return;
        door = std::move(found.mapped());
    }
    if (!answer.ok()) return door->answer(answer.error());
    Admission admission;
    if (answer->code == MetaCode::Applied)
        admission = admission_of(*meta_.view().state, answer->node);
    admission.code = answer->code;
    admission.node = answer->node;
    door->answer(encode(admission));
}

}  // namespace quorate::cluster
