#include "broker/admin/rebalance/rebalancer.h"

#include <algorithm>
#include <utility>

#include <pthread.h>

#include <fmt/format.h>

#include "broker/admin/rebalance/rebalance_plan.h"
#include "broker/inspect/requests.h"

namespace quorate::broker {
namespace {

using cluster::NodeState;
using cluster::NodeSummary;

// The nodes that take clients. One that is drained may be down.
Result<std::vector<NodeSummary>> serving_nodes(const Result<cluster::ClusterSummary>& summary) {
    if (!summary.ok()) return summary.error();
    std::vector<NodeSummary> nodes;
    for (const NodeSummary& node : summary->nodes) {
        if (node.state != NodeState::Active || node.replaced_by != NodeId()) continue;
        if (node.running == Incarnation())
            return Error{ErrorCode::Unavailable, node.name + " is down or unreachable"};
        nodes.push_back(node);
    }
    if (nodes.empty()) return Error{ErrorCode::Unavailable, "no node takes clients"};
    return nodes;
}

std::vector<Incarnation> starts_of(const std::vector<NodeSummary>& nodes) {
    std::vector<Incarnation> starts(nodes.size());
    std::ranges::transform(nodes, starts.begin(), &NodeSummary::running);
    return starts;
}

// Empty if the clients are spread evenly.
std::string why_ended(RebalancePlan::End end) {
    switch (end) {
        case RebalancePlan::End::Even:
            return "";
        case RebalancePlan::End::NoGain:
            return "the disconnected clients do not connect to the other nodes; check that the "
                   "load balancer or the DNS name includes them";
        case RebalancePlan::End::NoneMovable:
            return "the remaining clients must stay: they know only their node, use MQTT-SN or are "
                   "their node's last member of a shared group";
        case RebalancePlan::End::LimitReached:
            return "1.5 times the necessary number of clients has been disconnected, and too many "
                   "of them came back to the busy nodes; another rebalance continues from here";
    }
    return "";
}

}  // namespace

// The orders of one rebalance, and their answers.
class Rebalancer::Run {
  public:
    Run(const Rebalancer& owner, std::vector<NodeSummary> nodes)
        : owner_(owner), nodes_(std::move(nodes)) {}

    [[nodiscard]] Status begin(uint32_t rate, NodeId self) {
        const auto parts = ask(std::vector<v1::MoveOrder>(nodes_.size()));
        if (!parts.ok()) return parts.error();
        std::vector<uint64_t> clients(nodes_.size());
        std::ranges::transform(*parts, clients.begin(), &v1::MovePart::clients);
        plan_.emplace(clients, rate, owner_.clock_.now());
        head_.set_rate(rate);
        head_.set_coordinator(self.value());
        head_.set_started_ms(
            static_cast<uint64_t>(owner_.clock_.wall() / std::chrono::milliseconds(1)));
        return check_room(*parts);
    }

    // Nothing while it goes on. Otherwise why it has stopped, or an empty text when it is done.
    [[nodiscard]] std::optional<std::string> step() {
        const auto serving = serving_nodes(owner_.summary_());
        if (!serving.ok()) return serving.error().message;
        if (starts_of(*serving) != starts_of(nodes_))
            return "a node has joined, restarted or begun to drain";
        if (const auto end = plan_->step(owner_.clock_.now())) return why_ended(*end);
        std::vector<v1::MoveOrder> orders(nodes_.size(), std::exchange(next_, {}));
        for (std::size_t i = 0; i < nodes_.size(); ++i) {
            orders[i].set_run(id_);
            orders[i].set_pick(plan_->nodes()[i].pick);
            orders[i].set_full(plan_->nodes()[i].clients >= plan_->target());
        }
        const auto parts = ask(orders);
        if (!parts.ok()) return parts.error().message;
        std::vector<RebalancePlan::Report> reports;
        for (const v1::MovePart& part : *parts) {
            next_.mutable_moving()->MergeFrom(part.picked());
            reports.push_back(
                {part.clients(), static_cast<uint64_t>(part.picked_size()), part.disconnected()});
        }
        plan_->reported(reports, owner_.clock_.now());
        const Status room = check_room(*parts);
        return room.ok() ? std::nullopt : std::optional(room.error().message);
    }

    // Nobody waits for the answers: a node that misses this forgets the run within seconds.
    void end() const {
        v1::MoveOrder question;
        question.set_run(id_);
        question.set_last(true);
        for (const NodeSummary& node : nodes_)
            NodeAsker(owner_.door_).tell<requests::MoveClients>(node.node, question);
    }

    [[nodiscard]] v1::RebalanceReply describe(const char* state) const {
        v1::RebalanceReply reply = head_;
        reply.set_state(state);
        reply.set_surplus(plan_->necessary());
        reply.set_moved(plan_->moved());
        for (std::size_t i = 0; i < nodes_.size(); ++i) {
            const RebalancePlan::Node& node = plan_->nodes()[i];
            v1::RebalanceNode& row = *reply.add_nodes();
            row.set_node(nodes_[i].node.value());
            row.set_clients_before(node.before);
            row.set_clients(node.clients);
            row.set_target(plan_->target());
            row.set_moved(node.moved);
        }
        return reply;
    }

  private:
    [[nodiscard]] Result<std::vector<v1::MovePart>> ask(
        const std::vector<v1::MoveOrder>& orders) const {
        auto answers =
            NodeAsker(owner_.door_).ask_each<requests::MoveClients>(nodes_, [&](NodeId node) {
                return orders[static_cast<std::size_t>(
                    std::ranges::find(nodes_, node, &NodeSummary::node) - nodes_.begin())];
            });
        std::vector<v1::MovePart> parts;
        for (const NodeSummary& each : nodes_) {
            if (answers.missing.contains(each.node))
                return Error{ErrorCode::Unavailable,
                             each.name + ": " + answers.missing[each.node].message};
            parts.push_back(std::move(answers.parts[each.node]));
        }
        return parts;
    }

    // A busy node may be short of memory because of its clients, and is then the one to relieve.
    [[nodiscard]] Status check_room(const std::vector<v1::MovePart>& parts) const {
        for (std::size_t i = 0; i < nodes_.size(); ++i) {
            const bool busy = plan_->nodes()[i].before >= plan_->target();
            const std::string& why = parts[i].not_ready();
            if (why.empty() || (busy && why.starts_with("memory"))) continue;
            return Error{ErrorCode::Unavailable,
                         fmt::format("{} is not ready: {}", nodes_[i].name, parts[i].not_ready())};
        }
        return {};
    }

    const Rebalancer& owner_;
    const std::vector<NodeSummary> nodes_;
    const uint64_t id_ = system_seed() | 1U;
    std::optional<RebalancePlan> plan_;
    v1::RebalanceReply head_;
    v1::MoveOrder next_;
};

Rebalancer::Rebalancer(NodeDoor door, Summary summary, const quorate::Clock& clock, const Log& log)
    : door_(std::move(door)),
      summary_(std::move(summary)),
      clock_(clock),
      log_(log),
      status_(std::make_unique<v1::RebalanceReply>()) {
    status_->set_state("idle");
}

Rebalancer::~Rebalancer() {
    close();
}

Result<std::unique_ptr<Rebalancer::Run>> Rebalancer::prepare(uint32_t rate) const {
    const auto summary = summary_();
    auto nodes = serving_nodes(summary);
    if (!nodes.ok()) return nodes.error();
    auto run = std::make_unique<Run>(*this, std::move(nodes).value());
    if (const Status begun = run->begin(rate, summary->self); !begun.ok()) return begun.error();
    return run;
}

Result<v1::RebalanceReply> Rebalancer::start(uint32_t rate, bool dry_run) {
    auto run = prepare(rate != 0 ? rate : rate_.load());
    if (!run.ok()) return run.error();
    if (dry_run) return (*run)->describe("planned");
    const std::lock_guard lock(mutex_);
    if (closed_) return Error{ErrorCode::Unavailable, "the node is shutting down"};
    if (running_) return *status_;
    *status_ = (*run)->describe("running");
    launch(std::move(run).value());
    return *status_;
}

void Rebalancer::launch(std::unique_ptr<Run> run) {
    if (thread_.joinable()) thread_.join();
    running_ = true;
    stop_.reset();
    thread_ = std::thread([this, given = std::move(run)]() mutable {
        ::pthread_setname_np(::pthread_self(), "rebalance");
        auto prepared = given != nullptr ? std::move(given) : prepare(rate_.load());
        if (prepared.ok()) return coordinate(**prepared);
        log_.warn({"rebalance_postponed", "cannot begin the automatic rebalance; trying again"},
                  {{"why", prepared.error().message}});
        postponed_.store(true);
        const std::lock_guard lock(mutex_);
        running_ = false;
    });
}

void Rebalancer::coordinate(Run& run) {
    v1::RebalanceReply now = run.describe("running");
    log_.info({"rebalance_started", "rebalance of clients started"},
              {{"surplus", now.surplus()}, {"rate", now.rate()}});
    std::optional<std::string> why;
    while (!why) {
        why = run.step();
        std::unique_lock lock(mutex_);
        if (!stop_) *status_ = run.describe("running");
        if (!why && stopping_.wait_for(lock, kStep, [this] { return stop_.has_value(); }))
            why = stop_;
    }
    run.end();
    now = run.describe(why->empty() ? "done" : "stopped");
    now.set_why(*why);
    if (why->empty()) {
        log_.info({"rebalance_finished", "rebalance of clients finished"},
                  {{"moved", now.moved()}});
    } else {
        log_.warn({"rebalance_stopped", "rebalance of clients stopped"},
                  {{"moved", now.moved()}, {"why", *why}});
    }
    const std::lock_guard lock(mutex_);
    *status_ = now;
    running_ = false;
}

v1::RebalanceReply Rebalancer::status() const {
    const std::lock_guard lock(mutex_);
    return *status_;
}

void Rebalancer::stop(const std::string& why) {
    const std::lock_guard lock(mutex_);
    if (!running_ || stop_) return;
    stop_ = why;
    status_->set_state("stopped");
    status_->set_why(why);
    stopping_.notify_all();
}

// Every node follows the same changes, and the first of them acts.
void Rebalancer::supervise(std::optional<std::chrono::milliseconds> after, uint32_t rate) {
    rate_.store(rate);
    if (!after) return;
    const auto summary = summary_();
    const auto nodes = serving_nodes(summary);
    const std::vector<Incarnation> members = nodes.ok() ? starts_of(*nodes) : members_;
    if (std::exchange(members_, members) != members || !nodes.ok() || postponed_.exchange(false))
        changed_at_ = clock_.now();
    if (!changed_at_ || clock_.now() < *changed_at_ + *after || summary->moving > 0) return;
    const std::lock_guard lock(mutex_);
    if (running_ || closed_) return;
    changed_at_.reset();
    if (nodes->size() > 1 && nodes->front().node == summary->self) launch(nullptr);
}

void Rebalancer::close() {
    {
        const std::lock_guard lock(mutex_);
        closed_ = true;
    }
    stop("its coordinator is shutting down");
    if (thread_.joinable()) thread_.join();
}

}  // namespace quorate::broker
