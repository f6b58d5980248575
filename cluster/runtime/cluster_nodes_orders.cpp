// What operators see of the cluster and ask of its nodes.
#include <future>
#include <memory>
#include <utility>

#include "cluster/runtime/cluster_nodes.h"

namespace quorate::cluster {
namespace {

constexpr std::chrono::seconds kOrderFor{5};
constexpr std::chrono::seconds kAnswerFor{5};
constexpr std::chrono::seconds kLeadsAnswerFor{1};
// Five pings, and three announcements of a leader.
constexpr std::chrono::milliseconds kUnreachableAfter{2500};
constexpr std::chrono::seconds kLeaderlessAfter{3};
// Between nodes; the lower numbers are those of cluster/backup/state_cuts.h and before.
constexpr link::QuestionKind kBrokerQuestion{6};

}  // namespace

NodeWish ClusterNodes::wish() const {
    if (left_.load()) return NodeWish::Left;
    if (others_ == std::nullopt) return NodeWish::Serve;
    const MetaView view = meta_.view();
    const MetaNode* self = view.state->node(others_->self);
    if (self == nullptr) return NodeWish::Serve;
    switch (self->state) {
        case NodeState::Active:
            return NodeWish::Serve;
        case NodeState::Draining:
            return NodeWish::Drain;
        case NodeState::Leaving:
        case NodeState::Gone:  // that it has left is told by NodeControl
            return NodeWish::Leave;
    }
    return NodeWish::Serve;
}

bool ClusterNodes::reaches(NodeId node, Incarnation start) const {
    if (node == others_->self) return true;
    if (const auto contact = links_->contact(node, start))
        return !contact->closed && contact->ago < kUnreachableAfter;
    // A node opens its streams anew after `meta` has recorded its start.
    const PeerMap peers = peers_.all();
    const auto peer = peers.find(node);
    return peer == peers.end() || peer->second.running != start ||
           clock_.now() - peer->second.known_at < kUnreachableAfter;
}

NodeId ClusterNodes::current_leader(GroupId group) const {
    if (group == kMetaGroup) {
        // A learner never gives up its leader.
        return standing() == NodeStanding::Minority ? NodeId() : meta_leader_.load();
    }
    const NodeId leader = leaders_.at(group).node;
    const bool recent = clock_.now() - leaders_.announced_at(group) < kLeaderlessAfter;
    return leader == others_->self || recent ? leader : NodeId();
}

ClusterSummary ClusterNodes::summary() const {
    ClusterSummary out = summarize(
        *meta_.view().state, [this](GroupId group) { return current_leader(group); },
        [this](NodeId node, Incarnation start) { return reaches(node, start); });
    out.stale = !meta_lease_->valid(clock_.now());
    out.self = others_->self;
    out.not_ready = not_ready();
    return out;
}

std::optional<uint32_t> ClusterNodes::ask_leads(const std::string& address) const {
    // style-exempt(shared_ptr): the answer may come when nobody waits any more.
    const auto answered = std::make_shared<std::promise<Result<std::string>>>();
    const Status asked = links_->ask(
        {address, kLeadsQuestion, kLeadsAnswerFor}, "",
        [answered](Result<std::string> reply) { answered->set_value(std::move(reply)); });
    auto answer = answered->get_future();
    if (!asked.ok() || answer.wait_for(2 * kLeadsAnswerFor) != std::future_status::ready) return {};
    const Result<std::string> reply = answer.get();
    const Result<uint32_t> groups = reply.ok() ? decode_leads(*reply) : reply.error();
    return groups.ok() ? std::optional(*groups) : std::nullopt;
}

ClusterSummary ClusterNodes::asked_summary() const {
    ClusterSummary out = summary();
    for (NodeSummary& node : out.nodes) {
        const bool goes = node.state != NodeState::Active && node.running != Incarnation();
        if (goes && node.node != out.self)
            node.leads = ask_leads(node.address).value_or(node.leads);
    }
    return out;
}

void ClusterNodes::on_question(const link::QuestionView& question, link::AnswerDoor door) {
    if (question.kind == kLeadsQuestion) {
        if (!question.from.member || incarnation_ == Incarnation()) {
            return door.answer(Error{ErrorCode::Unavailable, "this node does not serve yet"});
        }
        uint32_t leads = 0;
        for (const NodeSummary& node : summary().nodes) {
            if (node.node == others_->self) leads = node.leads;
        }
        return door.answer(encode_leads(leads));
    }
    if (question.kind != kBackupQuestion && question.kind != kBrokerQuestion) {
        NodeControl* control = answers_.load(std::memory_order_acquire);
        if (control != nullptr) control->on_question(question, std::move(door));
        return;
    }
    StateCuts* cuts = cuts_.load(std::memory_order_acquire);
    const BrokerAnswer* brokers = brokers_.load(std::memory_order_acquire);
    const bool of_broker = question.kind == kBrokerQuestion;
    const bool answers = of_broker ? brokers != nullptr : cuts != nullptr;
    if (!question.from.member || !answers || incarnation_.load() == Incarnation()) {
        return door.answer(Error{ErrorCode::Unavailable, "this node does not serve yet"});
    }
    // style-exempt(shared_ptr): a std::function can be copied, a door cannot.
    const auto held = std::make_shared<link::AnswerDoor>(std::move(door));
    const auto reply = [held](Result<std::string> answer) { held->answer(std::move(answer)); };
    if (of_broker) return (*brokers)(std::string(as_text(question.bytes)), reply);
    const auto request = decode_cut_request(as_text(question.bytes));
    if (!request.ok()) return reply(request.error());
    cuts->ask(*request, reply);
}

void ClusterNodes::ask(NodeId node, link::QuestionKind kind, std::string bytes, BrokerReply reply) {
    const MetaView view = meta_.view();
    const MetaNode* there = view.state->node(node);
    if (there != nullptr && there->up() && !reaches(node, there->running))
        return reply(Error{ErrorCode::Unavailable, there->name + " is unreachable"});
    const std::string address = there != nullptr ? there->address : "";
    const Status asked = links_->ask({address, kind, kAnswerFor}, std::move(bytes), reply);
    if (!asked.ok()) reply(asked.error());
}

void ClusterNodes::ask_backup(NodeId node, const CutRequest& request, StateCuts::Reply reply) {
    ask(node, kBackupQuestion, encode(request), std::move(reply));
}

void ClusterNodes::ask_broker(NodeId node, std::string question, BrokerReply reply) {
    ask(node, kBrokerQuestion, std::move(question), std::move(reply));
}

std::vector<NodeId> ClusterNodes::running() const {
    std::vector<NodeId> out;
    const MetaView view = meta_.view();
    for (const auto& [id, node] : view.state->nodes()) {
        if (node.up()) out.push_back(id);
    }
    return out;
}

Result<MetaCode> ClusterNodes::order(const NodeOrder& order) {
    const auto answer = control_->asker().ask_and_wait(new_token(), command_of(order), kOrderFor);
    if (!answer.ok()) return answer.error();
    log_.info("an order for a node", {{"node", order.node.value()},
                                      {"verb", static_cast<unsigned>(order.verb)},
                                      {"note", order.note},
                                      {"answer", to_string(answer->code)}});
    return answer->code;
}

}  // namespace quorate::cluster
