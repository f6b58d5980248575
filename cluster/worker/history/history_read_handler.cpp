#include "cluster/worker/history/history_read_handler.h"

#include <algorithm>
#include <utility>

#include "cluster/history/histories.h"
#include "cluster/mutants.h"

namespace quorate::cluster {
namespace {

std::size_t query_bytes(const HistoryQuery& query) {
    return query.client_id.size() + query.filter.size();
}

std::optional<uint64_t> newest_recorded(const ShardRunner* runner, SessionId session) {
    const HistoryLog* log = runner != nullptr ? runner->state().histories().find(session) : nullptr;
    return log != nullptr ? std::optional(log->next() - 1) : std::nullopt;
}

void report_unreadable(ShardRunner* runner, const HistoryRequest& request) {
    if (runner == nullptr) return;
    if (const Log* log = runner->services().context().log) {
        log->error({"history_unreadable", "cannot read a history: a record is missing or damaged"},
                   {{"shard", request.shard.value()}, {"client", request.query.client_id}});
    }
    runner->history_unreadable(request.query.client_id);
}

// Returns the key for the FairQueue, in which requesting threads take turns. A thread's readers
// near the end of a history have a key of their own, so that long scans do not delay them.
uint64_t turn_of(const PortRef& asker, const HistoryQuery& query, uint64_t newest) {
    const bool near_end =
        query.after && newest - std::min(newest, *query.after) <= HistoryQuery::kMessagesMax;
    return uint64_t{node_of(asker.node).value()} << 32U | uint64_t{asker.port.value()} << 1U |
           (near_end ? 1U : 0U);
}

}  // namespace

ShardRunner* HistoryReadHandler::serving(ShardId shard) const {
    ShardRunner* runner = runners_.leading_shard(shard);
    return runner != nullptr && runner->serving() ? runner : nullptr;
}

void HistoryReadHandler::receive(const PortRef& asker, const HistoryRequest& request) {
    const ShardRunner* runner = serving(request.shard);
    if (runner == nullptr || std::max(requests_.size(), confirmed_.size()) >= kRequestsMax ||
        request_bytes_ >= kRequestBytesMax) {
        services_.outbound().history_replies(asker).push_back(
            {request.token, {.code = HistoryCode::Unavailable}});
        return;
    }
    const Time now = worker_.clock().now();
    const uint64_t id = next_id_++;
    HistoryQuery& query =
        requests_.emplace(id, Pending{asker, request, now + kWithin}).first->second.request.query;
    query.messages = std::min(query.messages, HistoryQuery::kMessagesMax);
    query.bytes = std::min(query.bytes, HistoryQuery::kBytesMax);
    request_bytes_ += query_bytes(query);
    if (query.waits) {
        const auto status = runner->state().history(query.client_id, runner->time());
        if (status && followers_.park(id, request.shard, query, *status, now)) return;
    }
    unconfirmed_[request.shard].push_back(id);
}

void HistoryReadHandler::follow(ShardId shard) {
    if (scans_ > 0) executor_.cancel(shard);
    unconfirmed_.erase(shard);
    for (auto at = requests_.begin(); at != requests_.end();) {
        const auto& [id, pending] = *at++;
        if (pending.request.shard == shard) refuse(id);
    }
}

bool HistoryReadHandler::work() {
    const Time now = worker_.clock().now();
    const auto lookup = [this](ShardId shard, SessionId session) {
        return newest_recorded(serving(shard), session);
    };
    for (const uint64_t id : followers_.release(lookup, now)) {
        if (const auto found = requests_.find(id); found != requests_.end())
            unconfirmed_[found->second.request.shard].push_back(id);
    }
    bool begun = false;
    for (const auto& [shard, ids] : std::exchange(unconfirmed_, {}))
        begun = begin_round(shard, ids) || begun;
    while (!requests_.empty() && requests_.begin()->second.deadline <= now)
        refuse(requests_.begin()->first);
    while (scans_ < kScansMax && !confirmed_.empty())
        begin_scan(*confirmed_.pop());
    if (!requests_.empty()) {
        const Time deadline = requests_.begin()->second.deadline;
        wake_at(std::min(deadline, followers_.next_release(now).value_or(deadline)), now);
    }
    return begun;
}

bool HistoryReadHandler::begin_round(ShardId shard, const std::vector<uint64_t>& ids) {
    ShardRunner* runner = serving(shard);
    const bool skipped = mutated(RuleMutant::HistoryWithoutRound);
    const bool begun = runner != nullptr && !skipped &&
                       runner->confirm([this, shard, ids](bool led) { on_round(shard, ids, led); });
    if (!begun) on_round(shard, ids, skipped);
    return begun;
}

void HistoryReadHandler::on_round(ShardId shard, const std::vector<uint64_t>& ids, bool confirmed) {
    const ShardRunner* runner = confirmed ? serving(shard) : nullptr;
    for (const uint64_t id : ids) {
        const auto found = requests_.find(id);
        if (found == requests_.end()) continue;
        if (runner == nullptr) {
            refuse(id);
            continue;
        }
        const HistoryQuery& query = found->second.request.query;
        const uint64_t newest = newest_recorded(runner, query.session).value_or(UINT64_MAX);
        confirmed_.push(turn_of(found->second.asker, query, newest), id);
    }
}

// Runs at the end of an iteration, when the store has everything that was applied.
void HistoryReadHandler::begin_scan(uint64_t id) {
    constexpr std::chrono::milliseconds kScanMin{5};
    const auto found = requests_.find(id);
    if (found == requests_.end()) return;
    const HistoryRequest& request = found->second.request;
    const ShardRunner* runner = serving(request.shard);
    if (runner == nullptr || is_congested(found->second.asker)) return refuse(id);
    HistoryScan scan = runner->state().plan_history_read(request.query, runner->time());
    if (!scan.reads_store()) return answer(id, scan.read(runner->store(), [] { return false; }));
    // The readers divide the time of one scan among them, so that none waits long.
    const auto readers = static_cast<int64_t>(++scans_ + confirmed_.size());
    const Time share = std::max<Time>(kScanMin, Time(HistoryQuery::kScanMax) / readers);
    const auto done = [this, id](HistoryPage page) {
        worker_.post_reserved([this, id, held = std::move(page)]() mutable {
            --scans_;
            answer(id, std::move(held));
        });
    };
    scan.on_failed_read([this, shard = request.shard](const Error& error) {
        worker_.post_reserved([this, shard, error] {
            if (ShardRunner* leader = serving(shard)) leader->warn_of_read(error);
        });
    });
    executor_.submit({request.shard, std::move(scan), &runner->store(), share, done});
}

void HistoryReadHandler::answer(uint64_t id, HistoryPage page) {
    const auto found = requests_.extract(id);
    if (!found) return;
    const Pending& pending = found.mapped();
    request_bytes_ -= query_bytes(pending.request.query);
    if (page.code == HistoryCode::Failed)
        report_unreadable(serving(pending.request.shard), pending.request);
    HistoryReply reply{pending.request.token, std::move(page)};
    const OtherNodes* others = services_.context().others;
    const uint64_t bytes = reply.message_bytes();
    if (others != nullptr && bytes > kUnfragmentedPacketMax &&
        !others->office.admit_large(LargeUse::Delivery, bytes)) {
        reply.page = {.code = HistoryCode::Unavailable};
    }
    services_.outbound().history_replies(pending.asker).push_back(std::move(reply));
}

// Pages must not use up the room that the requesting thread has for QoS 0.
bool HistoryReadHandler::is_congested(const PortRef& asker) const {
    if (!asker.local()) return services_.context().others->office.congested(node_of(asker.node));
    const Exchange& exchange = services_.exchange();
    return exchange.unread(asker.port) > exchange.unread_bytes_max() / 2;
}

// Every iteration of the worker does what is due, so the timer only has to cause one.
void HistoryReadHandler::wake_at(Time time, Time now) {
    if (timer_at_ && *timer_at_ <= time) return;
    if (timer_at_) worker_.cancel(timer_);
    timer_at_.reset();
    const auto timer = worker_.call_later(time - now, [this] { timer_at_.reset(); });
    if (!timer.ok()) return;  // other timers also cause iterations
    timer_ = *timer;
    timer_at_ = time;
}

}  // namespace quorate::cluster
