#include "cluster/worker/leader/group_runner_base.h"

#include <memory>
#include <set>
#include <utility>
#include <variant>

#include "cluster/group/follower_space.h"
#include "cluster/group/group_ids.h"
#include "proto/base/assert.h"

namespace quorate::cluster {
namespace {

// A message that was accepted before is stored on a full disk too. But every shard may store it, so
// it waits unless the disk could also take this much: a will needs little, a large one may fan out.
std::size_t spare_bytes(std::size_t command_bytes) {
    constexpr std::size_t kSmallBytes = std::size_t{16} << 10U;
    return std::size_t{command_bytes < kSmallBytes ? 4U : 128U} << 20U;
}

bool is_short(const Group& group, std::size_t bytes) {
    return group.disk(bytes) != storage::DiskState::Ample &&
           group.disk(bytes + spare_bytes(bytes)) == storage::DiskState::Stop;
}

bool waits_for_space(const Group& group, const Command& command, std::size_t bytes) {
    const bool stores = std::holds_alternative<Enqueue>(command.body) ||
                        std::holds_alternative<EnqueueGroup>(command.body);
    return stores && is_short(group, bytes);
}

// If the first command waits for space, proposes those of other lanes, which may be what frees it.
// Each lane keeps its order. True: some were proposed.
template <typename Propose>
bool overtake(const Group& group, std::deque<std::string>& waiting, const Propose& propose) {
    if (group.disk() == storage::DiskState::Stop || !is_short(group, waiting.front().size()))
        return false;
    std::set<Lane> blocked;
    std::deque<std::string> kept;
    for (std::string& command : waiting) {
        const auto decoded = decode_command(command);
        const Lane lane = decoded.ok() ? decoded->header.lane : Lane();
        if (!kept.empty() && !blocked.contains(lane) && propose(command)) continue;
        blocked.insert(lane);
        kept.push_back(std::move(command));
    }
    waiting.swap(kept);
    return waiting.size() < kept.size();
}

}  // namespace

void GroupRunnerBase::propose(std::string_view command) {
    // Among other nodes whoever asked looks for the leader again; alone there is no other.
    if (!led() && policy().lanes_resend) return;
    if (!defers(command)) propose_now(command);
}

void GroupRunnerBase::propose_now(std::string_view command) {
    if (refused_.empty() && try_propose(command)) {
        proposed_ = true;
        return;
    }
    refused_.emplace_back(command);
    schedule_work();
}

void GroupRunnerBase::propose_deferred(std::string_view command,
                                       std::chrono::milliseconds max_delay) {
    if (!refused_.empty() || group_ == nullptr || !group_->propose_deferred(command, max_delay))
        return propose_now(command);
    proposed_ = true;  // the next turn of the groups notes its deadline
}

bool GroupRunnerBase::try_propose(std::string_view command) {
    if (group_ == nullptr) return false;
    const Status proposed = group_->propose(command);
    if (proposed.ok()) return true;
    const bool too_large = proposed.error().code == ErrorCode::InvalidArgument;
    // Otherwise it waits: for what is in flight, or until somebody frees the last of the disk.
    const bool no_room =
        group_->disk(command.size()) != storage::DiskState::Ample || majority_lacks_space(*group_);
    if (!too_large && (!no_room || disk_stopped())) return false;
    // Asked late: the hot path does not look at what it proposes.
    const auto decoded = decode_command(command);
    if (too_large) {
        log_.error({"command_too_large", "command rejected: it is too large to replicate"},
                   {{"group", group_id_.value()}, {"bytes", command.size()}});
        if (!decoded.ok()) return true;
        if (!propose_refusal(decoded->header)) return false;
        on_too_large(*decoded);
        return true;
    }
    if (!decoded.ok() || !may_refuse(*decoded)) {
        if (decoded.ok() && waits_for_space(*group_, *decoded, command.size())) return false;
        return group_->propose(command, Growth::Frees).ok();
    }
    if (!propose_refusal(decoded->header)) return false;
    services_.note_disk_refusal();
    return true;
}

bool GroupRunnerBase::propose_refusal(const CommandHeader& header) {
    std::string refusal;
    encode_command(refusal, header, Void{true});
    return group_->propose(refusal, Growth::Frees).ok();
}

void GroupRunnerBase::propose_own(const CommandBody& body, uint64_t token) {
    propose(encode_own(body, token));
}

std::string GroupRunnerBase::encode_own(const CommandBody& body, uint64_t token) const {
    std::string bytes;
    CommandHeader header;
    header.token = token;
    header.lane = {services_.incarnation(), services_.exchange().port_of(services_.id()).value(),
                   LaneClass::Leader};
    encode_command(bytes, header, body);
    return bytes;
}

void GroupRunnerBase::damaged(const Error& found) {
    log_.error({"state_record_unreadable", "cannot read a state record; stopping this replica"},
               {{"group", group_id_.value()}, {"error", found.message}});
    if (damage_.empty()) damage_ = found.message;
    schedule_work();
}

bool GroupRunnerBase::run_turn() {
    proposed_ = false;
    turn();
    if (leading()) work();
    if (transfer_) continue_transfer();
    if (!damage_.empty()) {
        const std::string why = std::exchange(damage_, {});
        if (group_ != nullptr) group_->state_damaged(why);
        return true;
    }
    while (!refused_.empty() && try_propose(refused_.front())) {
        refused_.pop_front();
        proposed_ = true;
    }
    const auto propose = [this](std::string_view command) { return try_propose(command); };
    if (!refused_.empty() && group_ != nullptr && overtake(*group_, refused_, propose))
        proposed_ = true;
    work_due_ = transfer_ || !refused_.empty() || has_work();
    return proposed_;
}

void GroupRunnerBase::on_leader(Term term) {
    office_ = Office::Elected;
    if (first_term_ == Term()) first_term_ = term;
    schedule_work();
    term_ = term;
    take_office();
}

void GroupRunnerBase::take_office() {
    if (office_ == Office::None || led()) return;
    const std::optional<CommandBody> command = migration();
    if (!command) {
        office_ = Office::Led;
        schedule_work();
        if (started_) begin_leading();
        return;
    }
    // In a cluster only a finished start proves that all replicas can read the command. A
    // standalone node sends nothing twice, so its start waits for led() instead.
    if (office_ == Office::Migrating || (!started_ && policy().lanes_resend)) return;
    office_ = Office::Migrating;
    propose_now(encode_own(*command));
}

void GroupRunnerBase::on_follower(Term term) {
    office_ = Office::None;
    transfer_.reset();
    term_ = term;
    services_.mode().follow(group_id_);
    if (policy().lanes_resend) refused_.clear();
    end_leading();
}

bool GroupRunnerBase::prepare_transfer(ReplicaId to) {
    const auto shard = shard_of_group(group_id_);
    if (!shard || !leading()) return false;
    const bool draining = transfer_ && !transfer_->begun;
    if (!draining && !services_.mode().begin_drain(*shard, term_)) return false;
    transfer_ = PlannedTransfer{*shard, to};
    schedule_work();
    return true;
}

bool GroupRunnerBase::broadcasts() const {
    const auto shard = shard_of_group(group_id_);
    return shard && services_.lanes().broadcasts(*shard);
}

void GroupRunnerBase::continue_transfer() {
    if (group_ == nullptr) return transfer_.reset();
    if (!transfer_->begun) {
        if (!services_.mode().advance_drain(transfer_->shard)) return;
        transfer_->begun = true;
        group_->transfer(transfer_->to).ignore_because("a refusal is handled as a failure below");
        proposed_ = true;
    }
    const bool stays = group_->term() == term_ && group_->leader() == group_->self();
    if (group_->transferring() || !stays) return;
    services_.mode().cancel_drain(transfer_->shard);
    transfer_.reset();
}

void GroupRunnerBase::tables_shown(Term term) {
    if (leading() && term == term_) services_.mode().lead(group_id_, term);
}

bool GroupRunnerBase::confirm(std::function<void(bool)> done) {
    return leading() && group_ != nullptr && group_->read(std::move(done)).ok();
}

void GroupRunnerBase::start_serving() {
    started_ = true;
    schedule_work();
    if (led()) return begin_leading();
    take_office();
}

DirectoryOp GroupRunnerBase::directory_op(std::string_view filter,
                                          const std::vector<RouteEntry>& routes) {
    DirectoryOp op;
    op.kind = DirectoryOp::Kind::SetRoutes;
    op.filter = filter;
    for (const RouteEntry& route : routes) {
        switch (route.destination.kind) {
            case DestinationKind::Shard:
                op.shards.push_back({route.destination.shard, route.best_qos, route.selector});
                break;
            case DestinationKind::Group:
                op.groups.push_back(
                    {route.destination.shard, route.destination.group, route.parts});
                break;
            case DestinationKind::Node:
                op.nodes.push_back(route.destination.node);
                break;
            case DestinationKind::Session:  // members of groups are not routes of topics
            case DestinationKind::Connection:
                break;
        }
    }
    return op;
}

std::vector<DirectoryOp> GroupRunnerBase::all_directory_ops(const RouteTable& routes) {
    std::vector<DirectoryOp> ops;
    ops.reserve(routes.size());
    routes.for_each_filter([&ops](std::string_view filter, const std::vector<RouteEntry>& entries) {
        ops.push_back(directory_op(filter, entries));
    });
    return ops;
}

void GroupRunnerBase::show(std::vector<DirectoryOp> ops, std::vector<GroupAnswer> then) {
    auto parcel = std::make_unique<WorkerParcel>();
    parcel->shown_answers = std::move(then);
    show(std::move(ops), std::move(parcel));
}

// What follows comes through a parcel to this worker's own mailbox: `shown` runs on the directory's
// thread, which may only post.
void GroupRunnerBase::show(std::vector<DirectoryOp> ops, std::unique_ptr<WorkerParcel> then) {
    then->from = local_port(services_.outbound().self());
    Exchange& exchange = services_.exchange();
    const WorkerId worker = services_.id();
    services_.directory().change(std::move(ops),
                                 [&exchange, worker, held = std::move(then)]() mutable {
                                     exchange.post(worker, std::move(held));
                                 });
}

void GroupRunnerBase::show_all() {
    auto parcel = std::make_unique<WorkerParcel>();
    if (policy().announces) parcel->tables_shown.emplace_back(group_id_, term_);
    show(table_ops(), std::move(parcel));
}

void GroupRunnerBase::hide_all() {
    std::vector<DirectoryOp> ops = table_ops();
    for (DirectoryOp& op : ops) {
        op.shards.clear();
        op.groups.clear();
        op.nodes.clear();
    }
    show(std::move(ops), std::vector<GroupAnswer>());
}

}  // namespace quorate::cluster
