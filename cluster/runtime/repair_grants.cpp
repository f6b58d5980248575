#include "cluster/runtime/repair_grants.h"

#include <algorithm>
#include <variant>

#include "cluster/meta/replica_id.h"
#include "cluster/node/names.h"

namespace quorate::cluster {
namespace {

constexpr std::chrono::seconds kAskForGrantEvery{1};
constexpr std::chrono::seconds kGrantWithin{2};
constexpr std::chrono::minutes kLogWaitingEvery{1};
constexpr const char* kOtherRestarts = "another node is about to restart for its repair";

}  // namespace

void RepairGrants::start(Incarnation self) {
    self_ = self;
    thread_.start(kAskForGrantEvery, [this] { return run_round(); });
}

void RepairGrants::stop() {
    thread_.stop();
    const std::lock_guard lock(mutex_);
    questions_.clear();
}

void RepairGrants::set_lost(const std::set<GroupId>& lost) {
    const std::lock_guard lock(mutex_);
    if (!std::ranges::includes(std::exchange(lost_, lost), lost)) thread_.wake();
}

std::optional<std::set<GroupId>> RepairGrants::may_restart(bool wanted) {
    const std::lock_guard lock(mutex_);
    restart_wanted_ = wanted;
    if (!wanted) restart_granted_.reset();
    return restart_granted_;
}

std::string RepairGrants::waits_for() const {
    const std::lock_guard lock(mutex_);
    return waits_for_;
}

void RepairGrants::on_question(NodeId from, std::string_view bytes, BrokerReply reply) {
    const Result<MetaCommand> command = decode_meta_command(bytes);
    const auto* const grant = command.ok() ? std::get_if<GrantRepair>(&command->body) : nullptr;
    if (grant == nullptr || grant->node != from)
        return reply(Error{ErrorCode::InvalidArgument, "malformed request for a repair"});
    std::unique_lock lock(mutex_);
    if (thread_.stopping() || questions_.size() >= kQuestionsMax) {
        lock.unlock();
        return reply(Error{ErrorCode::Unavailable, "the node cannot check a repair now"});
    }
    Question& question = questions_.emplace_back(Question{from, {}, std::move(reply)});
    for (const GrantRepair::Group& each : grant->groups)
        question.groups.insert(each.group);
    thread_.wake();
}

PeriodicThread::Pause RepairGrants::run_round() {
    std::unique_lock lock(mutex_);
    std::optional<Question> question;
    if (!questions_.empty()) {
        question = std::move(questions_.front());
        questions_.pop_front();
    }
    if (!questions_.empty()) thread_.wake();
    const std::set<GroupId> lost = lost_;
    const bool restart = restart_wanted_;
    lock.unlock();
    if (question) answer(*question);
    step(lost, restart);
    return kAskForGrantEvery;
}

void RepairGrants::step(const std::set<GroupId>& lost, bool restart) {
    const MetaView view = context_.nodes.meta().view();
    end_grants(*view.state, restart);
    std::string objection;
    if (restart || !lost.empty()) {
        const ClusterSurvey survey = context_.survey();
        if (!lost.empty()) objection = ask_to_replace(lost, *view.state, survey);
        std::string other = restart ? ask_to_restart(*view.state, survey) : "";
        if (objection.empty()) objection = std::move(other);
    }
    note_waiting(std::move(objection));
}

RepairGrants::Verdict RepairGrants::check(NodeId node, const std::set<GroupId>& groups,
                                          const MetaState& meta, const ClusterSurvey& survey) {
    Verdict verdict{{node, {}}};
    if (meta.node(node) == nullptr) verdict.objection = "the cluster's metadata is not known yet";
    for (const GroupId id : groups) {
        const MetaGroup* group = meta.group(id);
        if (group == nullptr) continue;
        // A node that already holds a grant is checked again, because the grant may be old.
        if (const std::string why = why_needed(node, id, *group, survey); why.empty()) {
            verdict.grant.groups.push_back({id, group->version});
        } else if (verdict.objection.empty()) {
            verdict.objection = group_display_name(id) + " " + why;
        }
    }
    return verdict;
}

std::string RepairGrants::commit(const GrantRepair& grant) {
    const Result<MetaCode> code = context_.nodes.change(grant, kGrantWithin);
    if (!code.ok()) return code.error().message;
    if (*code == MetaCode::Running) return kOtherRestarts;
    return *code == MetaCode::Applied ? "" : to_string(*code);
}

std::string RepairGrants::ask_to_replace(const std::set<GroupId>& lost, const MetaState& meta,
                                         const ClusterSurvey& survey) {
    const Verdict verdict = check(node_of(self_), lost, meta, survey);
    if (verdict.grant.groups.empty()) return verdict.objection;
    const std::string refusal = commit(verdict.grant);
    return refusal.empty() ? verdict.objection : refusal;
}

std::string RepairGrants::ask_to_restart(const MetaState& meta, const ClusterSurvey& survey) {
    const NodeId node = node_of(self_);
    std::set<GroupId> damaged = context_.scrubber.state().damaged_groups;
    Verdict verdict = check(node, damaged, meta, survey);
    // A node that is about to restart may have answered the survey, and be gone before this node's
    // command is committed.
    const Incarnation other = meta.cluster().restarting;
    if (verdict.objection.empty() && other != Incarnation() && other != self_ && !meta.down(other))
        verdict.objection = kOtherRestarts;
    // The restart takes all of this node's replicas away briefly, so every group must bear that.
    for (const auto& [id, group] : meta.groups()) {
        const std::string why = why_needed(node, id, group, survey, Absence::Brief);
        if (verdict.objection.empty() && !why.empty())
            verdict.objection = group_display_name(id) + " " + why;
    }
    if (!verdict.objection.empty()) return verdict.objection;
    verdict.grant.restarts = self_;
    verdict.grant.last_restart = meta.cluster().restarting;
    if (std::string refusal = commit(verdict.grant); !refusal.empty()) return refusal;
    const std::lock_guard lock(mutex_);
    if (restart_wanted_) restart_granted_ = std::move(damaged);
    return {};
}

void RepairGrants::answer(const Question& question) {
    const MetaView view = context_.nodes.meta().view();
    Verdict verdict = check(question.node, question.groups, *view.state, context_.survey());
    if (verdict.objection.empty()) verdict.objection = commit(verdict.grant);
    question.reply(std::move(verdict.objection));
}

void RepairGrants::end_grants(const MetaState& meta, bool restart) {
    const NodeId node = node_of(self_);
    const auto holds = [node](const auto& each) { return each.second.repairs_on(node); };
    const bool has_turn = meta.cluster().restarting == self_;
    // Nothing ends if this node still needs its turn to restart, or holds neither turn nor grant.
    if (has_turn ? restart : std::ranges::none_of(meta.groups(), holds)) return;
    if (const std::lock_guard lock(mutex_); restart_granted_) return;
    // Grants also end while another repair waits, or two nodes could block each other for ever.
    const std::set<GroupId> damaged =
        restart ? context_.scrubber.state().damaged_groups : std::set<GroupId>();
    EndRepair end{node, {}};
    for (const GroupReport& report : context_.host.reports()) {
        const MetaGroup* group = meta.group(report.id);
        if (group != nullptr && report.health == GroupHealth::Sound &&
            !damaged.contains(report.id) &&
            std::ranges::count(group->repairing, report.replica) > 0 &&
            group->configured_on(node) == report.replica)
            end.groups.push_back(report.id);
    }
    if (end.groups.empty() && !has_turn) return;
    context_.nodes.change(end, kGrantWithin).ignore_because("it is asked again in a second");
}

void RepairGrants::note_waiting(std::string objection) {
    if (objection.empty()) {
        logged_at_.reset();
    } else if (!logged_at_ || clock_.now() >= *logged_at_ + kLogWaitingEvery) {
        logged_at_ = clock_.now();
        log_.warn({"storage_repair_waiting",
                   "the repair waits until the cluster is safe without this node's replicas"},
                  {{"for", objection}});
    }
    const std::lock_guard lock(mutex_);
    waits_for_ = std::move(objection);
}

}  // namespace quorate::cluster
