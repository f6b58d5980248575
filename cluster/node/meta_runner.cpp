#include "cluster/node/meta_runner.h"

#include <algorithm>
#include <utility>

#include "cluster/meta/replica_id.h"

namespace quorate::cluster {
namespace {

constexpr std::chrono::milliseconds kTick{50};
// A node that is silent for so long is watched with each kTick. Below all of LivenessTimes.
constexpr std::chrono::seconds kSuspectAfter{1};
constexpr std::chrono::seconds kAgain{1};
// Far above what may be asked and not answered.
constexpr std::size_t kChangesMax = 1024;
constexpr uint32_t kFewParts = 8;  // may be staged while a disk is full

bool is_import(std::string_view command) {
    const auto decoded = decode_meta_command(command);
    if (!decoded.ok()) return false;
    if (const auto* const staged = std::get_if<StageChanges>(&decoded->body))
        return staged->part > kFewParts && staged->changes.size() > kFewUsers;
    if (const auto* const many = std::get_if<ChangeDefinitions>(&decoded->body))
        return many->changes.size() > kFewUsers && !many->changes.front().text.empty();
    const auto* const users = std::get_if<ChangeUsers>(&decoded->body);
    return users != nullptr && users->changes.size() > kFewUsers && users->changes.front().text;
}

// It changes who may do what, or tries to.
bool is_of_rights(std::string_view command) {
    const auto decoded = decode_meta_command(command);
    if (!decoded.ok()) return false;
    const MetaCommandBody& body = decoded->body;
    if (const auto* const definitions = std::get_if<ChangeDefinitions>(&body))
        return !definitions->changes.empty();
    return std::holds_alternative<PutUser>(body) || std::holds_alternative<RemoveUser>(body) ||
           std::holds_alternative<PutRules>(body) || std::holds_alternative<RemoveRules>(body) ||
           std::holds_alternative<ReplaceUser>(body) || std::holds_alternative<ChangeUsers>(body) ||
           std::holds_alternative<ChangeRules>(body) || std::holds_alternative<SwitchStage>(body) ||
           std::holds_alternative<ChangeConnector>(body);
}

}  // namespace

uint64_t new_token() {
    const uint64_t token = system_seed();
    return token != 0 ? token : 1;
}

MetaRunner::MetaRunner(const Log& log, const PlannerOptions& options)
    : log_(log), planner_(options), tokens_(system_seed()) {
    // style-exempt(shared_ptr): see MetaView.
    view_.state = std::make_shared<const MetaState>();
    newest_ = view_;
}

void MetaRunner::set_leadership(std::function<void(Term)> leads, std::function<void()> follows) {
    leads_ = std::move(leads);
    follows_ = std::move(follows);
}

void MetaRunner::answer_when_made(std::function<void(LogIndex)> obeyed,
                                  std::function<void()> behind) {
    obeyed_ = std::move(obeyed);
    behind_ = std::move(behind);
}

void MetaRunner::set_formation(const FormCluster& formation) {
    formation_.clear();
    encode_meta_command(formation_, new_token(), formation);
}

void MetaRunner::begin(Worker& worker, Group& group, bool planning) {
    worker_ = &worker;
    group_ = &group;
    planning_ = planning;
    if (leading_) tick();
}

void MetaRunner::end() {
    group_ = nullptr;
}

// What leads a cluster out of trouble must pass on a disk that is nearly full, and is little.
Status MetaRunner::propose(std::string_view command) {
    if (group_ == nullptr)
        return Error{ErrorCode::NotLeader, "this node has no replica of the meta group"};
    return group_->propose(command, is_import(command) ? Growth::Grows : Growth::Frees);
}

MetaView MetaRunner::view() const {
    const std::lock_guard lock(mutex_);
    return view_;
}

MetaView MetaRunner::newest_view() const {
    const std::lock_guard lock(mutex_);
    return newest_;
}

Status MetaRunner::load(storage::StateStore& store, LogIndex applied, ClusterTime) {
    answers_.clear();
    if (falls_back_ && applied < view().applied) falls_back_();
    if (Status loaded = state_.load(store); !loaded.ok()) return loaded;
    publish(applied, true);
    return {};
}

Status MetaRunner::apply(const CommandEntry& entry, storage::StateBatch& batch) {
    CommandReader reader = entry.commands;
    while (const auto command = reader.next()) {
        auto answer = state_.apply(*command, batch);
        if (!answer.ok()) return answer.error();
        answers_.push_back({*answer, obeyed_ && is_of_rights(*command)});
    }
    if (!reader.finished())
        return Error{ErrorCode::Corrupt, "the log entry holds corrupt commands"};
    return {};
}

void MetaRunner::applied(LogIndex index) {
    std::vector<Applied> answers = std::exchange(answers_, {});
    const bool changed = !answers.empty();
    // Before it can be said that they are made.
    std::erase_if(answers, [&](const Applied& each) { return holds_back(each, index); });
    publish(index, changed);
    for (const auto& [answer, of_rights] : answers) {
        planned_.erase(answer.token);
        if (answered_) answered_(answer);
    }
    if (leading_ && planned_.empty()) {
        plan_at_ = {};
        work_soon();
    }
}

bool MetaRunner::holds_back(const Applied& each, LogIndex index) {
    if (!each.of_rights) return false;
    const MetaAnswer first = first_answer(each.answer);
    if (!leading_) return true;
    const bool waits = std::ranges::any_of(
        unmade_, [&](const auto& other) { return other.second.token == each.answer.token; });
    if (waits) return true;
    if (first.code != MetaCode::Applied) return false;
    unmade_.emplace_back(index, first);
    return true;
}

MetaAnswer MetaRunner::first_answer(const MetaAnswer& answer) {
    const auto found = std::ranges::find(changed_rights_, answer.token, &MetaAnswer::token);
    if (found != changed_rights_.end()) return *found;
    if (answer.code != MetaCode::Applied) return answer;
    changed_rights_.push_back(answer);
    if (changed_rights_.size() > kChangesMax) changed_rights_.pop_front();
    return answer;
}

void MetaRunner::made(LogIndex index) {
    while (!unmade_.empty() && unmade_.front().first <= index) {
        const MetaAnswer answer = unmade_.front().second;
        unmade_.pop_front();
        if (answered_) answered_(answer);
    }
}

// style-exempt(shared_ptr): see MetaState::users.
void MetaRunner::obey(std::shared_ptr<const MetaUsers> users,
                      std::shared_ptr<const MetaRules> rules,  // style-exempt(shared_ptr): same
                      // style-exempt(shared_ptr): the same.
                      std::shared_ptr<const MetaTexts> connectors) {
    obeyed_users_ = std::move(users);
    obeyed_rules_ = std::move(rules);
    obeyed_connectors_ = std::move(connectors);
    tell_obeyed();
}

void MetaRunner::tell_obeyed() {
    if (!obeyed_) return;
    const MetaView now = view();
    const bool follows =
        obeyed_users_ == nullptr ||
        (obeyed_users_ == now.state->users() && obeyed_rules_ == now.state->rules() &&
         obeyed_connectors_ == now.state->connectors());
    if (follows) {
        obeyed_(now.applied);
    } else if (behind_) {
        behind_();
    }
}

void MetaRunner::publish(LogIndex applied, bool changed) {
    MetaView now;
    {
        const std::lock_guard lock(mutex_);
        // style-exempt(shared_ptr): see MetaView.
        if (changed) view_.state = std::make_shared<const MetaState>(state_);
        view_.applied = applied;
        if (applied >= newest_.applied) newest_ = view_;
        now = view_;
    }
    for (const Watcher& watcher : watchers_)
        watcher(now);
    tell_obeyed();
}

void MetaRunner::on_leader(Term term) {
    log_.debug({"meta_leader_elected", "became the meta leader"}, {{"term", term.value()}});
    leading_ = true;
    planner_.begin();
    planned_.clear();
    started_.clear();
    ended_at_.clear();
    plan_at_ = form_at_ = {};
    if (leads_) leads_(term);
    tick();
}

void MetaRunner::on_follower(Term) {
    all_heard_ = false;
    leading_ = false;
    unmade_.clear();  // who asked comes again
    planned_.clear();
    if (follows_) follows_();
}

void MetaRunner::unloaded() {
    if (leading_) on_follower(Term());
    end();
}

// Not within the turn in which it was applied: what is proposed there waits for the next anyway.
void MetaRunner::work_soon() {
    if (worker_ == nullptr || !planning_ || std::exchange(working_soon_, true)) return;
    worker_->post_reserved([this] {
        working_soon_ = false;
        work();
    });
}

void MetaRunner::tick() {
    if (worker_ == nullptr || !planning_ || !leading_ || ticking_) return;
    work_soon();
    const auto again = [this] {
        ticking_ = false;
        tick();
    };
    if (all_heard_) worker_->runner().at_next_tick(again);
    ticking_ = all_heard_ || worker_->call_later(kTick, again).ok();
    if (!ticking_)
        log_.error({"meta_timer_failed",
                    "cannot schedule the meta leader's timer; replica placement and failure "
                    "detection have stopped"});
}

void MetaRunner::work() {
    if (!leading_ || group_ == nullptr) return;
    const Time now = worker_->clock().now();
    if (state_.cluster_id() == 0) {
        if (formation_.empty() || now < form_at_) return;
        form_at_ = now + kAgain;
        propose(formation_).ignore_because("proposed again in a second");
        return;
    }
    if (state_.cluster().feature_level < kFeatureFloor) return;
    if (now >= plan_at_) {
        plan_at_ = now + kAgain;
        plan(now);
    }
    end_incarnations(now);
}

void MetaRunner::raise_level(bool older_nodes_run) {
    if (!leading_ || group_ == nullptr || state_.cluster().feature_level >= kFeatureFloor) return;
    // Half of the members suffice if the others are missing, as one of two may be.
    if (state_.lead_at_floor() < (older_nodes_run ? 1 : 0)) return;
    const Time now = worker_->clock().now();
    if (now < raise_at_) return;
    raise_at_ = now + kAgain;
    log_.warn({"feature_level_raised_early",
               "raising the feature level without the nodes that have not started; they can "
               "return only with this release or a later one"},
              {{"from", state_.cluster().feature_level}, {"to", kFeatureFloor}});
    propose_own(RaiseLevel{});
}

void MetaRunner::plan(Time now) {
    planned_.clear();
    for (const MetaCommandBody& body : planner_.plan(state_, now))
        propose_own(body);
    for (const DropStage& abandoned : stages_.abandoned(*state_.staging(), now))
        propose_own(abandoned);
    if (state_.awaits_revisions()) propose_own(ChangeDefinitions{});
}

void MetaRunner::end_incarnations(Time now) {
    if (!reports_) return;
    for (const auto& [node, known] : state_.nodes()) {
        auto& [running, since] = started_[node];
        if (running != known.running) started_[node] = {known.running, now};
    }
    const auto contact = [&](NodeId node, Incarnation incarnation) {
        return contact_of(node, incarnation, now);
    };
    const std::vector<TableGranter::Report> reports = reports_();
    const auto heard = [&](const TableGranter::Report& report) {
        const MetaNode* known = state_.node(report.node);
        if (known == nullptr || !known->up()) return true;
        return report.incarnation == known->running && report.unheard < kSuspectAfter &&
               contact(report.node, known->running).ago < kSuspectAfter;
    };
    all_heard_ = !reports.empty() && std::ranges::all_of(reports, heard);
    for (const IncarnationDown& down : incarnations_down(state_, reports, contact)) {
        const NodeId node = node_of(down.incarnation);
        const auto [last, first] = ended_at_.try_emplace(node, now);
        if (!first && now < last->second + kAgain) continue;
        last->second = now;
        const NodeContact links = contact(node, down.incarnation);
        log_.warn({"node_marked_down", "node is unresponsive; marking it down"},
                  {{"node", node.value()},
                   {"incarnation", down.incarnation.value()},
                   {"connected", links.connected},
                   {"closed", links.closed},
                   {"witness", to_string(links.witness)},
                   {"links_heard", links.heard},
                   {"links_ago_ms", links.ago / std::chrono::milliseconds(1)}});
        propose_own(down);
    }
}

NodeContact MetaRunner::contact_of(NodeId node, Incarnation incarnation, Time now) const {
    NodeContact out;
    if (const auto seen = started_.find(node); seen != started_.end()) {
        out.known_for = now - seen->second.second;
    }
    out.witness = Fitness::Unfit;
    for (const GroupFollower& other : group_->followers()) {
        if (other.replica == group_->self() || node_of(other.replica) == node) continue;
        if (other.recently_active && group_->configuration().votes(other.replica))
            out.witness = std::min(out.witness, fitness_of(other.priority));
    }
    if (!contacts_) return out;
    if (const auto links = contacts_(node, incarnation)) {
        out.heard = true;
        out.connected = links->connected;
        out.closed = links->closed;
        out.ago = links->ago;
    }
    return out;
}

void MetaRunner::propose_own(const MetaCommandBody& body) {
    uint64_t token = 0;
    while (token == 0)
        token = tokens_.next();
    std::string command;
    encode_meta_command(command, token, body);
    if (propose(command).ok()) planned_.insert(token);
}

}  // namespace quorate::cluster
