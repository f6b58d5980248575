// What the groups of one worker share: its lanes, its outgoing parcels, its route table, and the
// node's counts and limits.
//
// Thread: the worker's, except for construction. Owner: it is part of WorkerRouter. Errors: none.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <span>
#include <utility>

#include "cluster/exchange/exchange.h"
#include "cluster/routes/directory.h"
#include "cluster/sessions/shared_dispatcher.h"
#include "cluster/topics/usage_tracker.h"
#include "cluster/worker/services/body_cache.h"
#include "cluster/worker/services/feed_budget.h"
#include "cluster/worker/services/history_client.h"
#include "cluster/worker/services/leader_mode.h"
#include "cluster/worker/services/will_judge.h"
#include "cluster/worker/services/worker_lanes.h"
#include "proto/mqtt/dead_letter.h"

namespace quorate {
class Log;
class Metrics;
}  // namespace quorate

namespace quorate::cluster {

class QueueBudgets;
class QueueDefinitions;
class UserTally;

class WorkerServices {
  public:
    // The pointers may be null. Their targets outlive the router, and `budgets` the shards.
    struct Context {
        Exchange& exchange;
        Directory& directory;
        ShardLayout layout;
        WorkerId worker;
        std::atomic<int64_t>* retained = nullptr;  // counts the retained messages of all shards
        std::span<std::atomic<uint64_t>> retained_in{};  // counts them per shard; may be empty
        uint64_t retained_max = UINT64_MAX;
        const UserTally* users = nullptr;  // null if there are no limits per user
        uint64_t retained_user_max = UINT64_MAX;
        std::atomic<int64_t>* sessions = nullptr;  // counts the sessions of all shards
        const OtherNodes* others = nullptr;        // null on a standalone node
        const WillJudge* wills = nullptr;          // null if every will may be published
        const Log* log = nullptr;                  // must be set in a cluster if `metrics` is
        Metrics* metrics = nullptr;
        uint32_t feature_level = kFeatureFloor;  // used only on a standalone node
        QueueBudgets* budgets = nullptr;         // null if the node has no budgets
        const WillRewriter* rewrite_will = nullptr;
        const Clock* clock = nullptr;  // used only on a standalone node
        // Owners choose among the parts of a spread group by this. Without it they use the home.
        std::optional<SharedStrategy> part_strategy = SharedStrategy::RoundRobin;
        mqtt::SightingSink* sightings = nullptr;   // null if nothing is traced
        const WillTracer* trace_will = nullptr;    // null if nothing is traced
        UsageTracker* tenants = nullptr;           // null if there are no tenants
        const QueueDefinitions* queues = nullptr;  // null if no queue is declared
        const DelayJudge* delays = nullptr;        // null if no delayed message waits for a right
    };
    explicit WorkerServices(const Context& context)
        : context_(context),
          outbound_(context.exchange, context.exchange.port_of(context.worker), context.others),
          reader_(context.directory.reader(outbound_.self().value())) {}

    // Sets the incarnation under which commands are numbered. Call it before traffic begins.
    void set_incarnation(Incarnation incarnation) { incarnation_ = incarnation; }

    // Sends a group's answer to the thread that sent the command.
    void route_answer(GroupAnswer&& answer) {
        const Lane& lane = answer.answer.lane;
        if (lane.lane_class == LaneClass::Leader) return;  // nobody waits for the leader's own
        const PortId port(lane.producer);
        const bool ours = node_of(lane.incarnation) == node_of(incarnation_);
        // Drops an answer for an earlier incarnation of this node, or for a port that it lacks.
        if (ours && lane.incarnation != incarnation_) return;
        if (ours && port.value() >= context_.exchange.ports()) return;
        outbound_.answers({ours ? Incarnation() : lane.incarnation, port})
            .push_back(std::move(answer));
    }

    // Records that a shard of this worker has `now` retained messages, and `exempt` more that no
    // limit counts. Call it before the change is acknowledged to anybody.
    void retained_changed(ShardId shard, uint64_t before, uint64_t now, uint64_t exempt = 0) {
        if (context_.retained != nullptr)
            context_.retained->fetch_add(static_cast<int64_t>(now) - static_cast<int64_t>(before));
        if (!context_.retained_in.empty()) context_.retained_in[shard.value()].store(now + exempt);
    }

    // Adjusts the node's count of sessions.
    void sessions_changed(int64_t difference) {
        if (context_.sessions != nullptr) context_.sessions->fetch_add(difference);
    }

    // Counts a command or retained message that was refused because the disk is full.
    void note_disk_refusal() { ++disk_refusals_; }
    [[nodiscard]] uint64_t disk_refusals() const { return disk_refusals_; }

    // Returns whether an outbox message may be published, since a will's author may have lost the
    // right. Returns nothing if that is not known yet; see WillJudge.
    [[nodiscard]] std::optional<bool> may_publish(const mqtt::MessageView& message) const {
        if (message.author.empty() || context_.wills == nullptr) return true;
        if (message.author == mqtt::kTrustedAuthor) return true;
        // The leases are checked first: only rules that are read under a lease are current.
        if (!mode_->leases_valid()) return std::nullopt;
        return (*context_.wills)(message);
    }

    // Returns the tenant whose grant a queue needs to store the message. A dead letter on a
    // topic of no tenant belongs to the tenant of its original.
    [[nodiscard]] mqtt::TenantKey tenant_of(const mqtt::MessageView& message) {
        if (context_.tenants == nullptr || context_.tenants->version() == 0) [[likely]]
            return mqtt::TenantKey::None;
        return tenant_of(message.topic, mqtt::original_topic(message.forward));
    }
    [[nodiscard]] mqtt::TenantKey tenant_of(std::string_view topic, std::string_view original) {
        const uint64_t version = context_.tenants != nullptr ? context_.tenants->version() : 0;
        if (std::exchange(tenants_version_, version) != version)
            tenant_lookup_ = context_.tenants->lookup();
        if (!tenant_lookup_) return mqtt::TenantKey::None;
        mqtt::TenantKey tenant = tenant_lookup_(topic);
        if (tenant == mqtt::TenantKey::None && !original.empty()) tenant = tenant_lookup_(original);
        // Without a lease the tenants may be outdated. To store too much then loses nothing.
        const bool counts = tenant != mqtt::TenantKey::None && mode_->has(Feature::ClosedRights) &&
                            mode_->leases_valid();
        return counts ? tenant : mqtt::TenantKey::None;
    }

    [[nodiscard]] bool tracing() const {
        return context_.sightings != nullptr && context_.sightings->on();
    }
    void report(const mqtt::Sighting& sighting) const {
        if (context_.sightings != nullptr) context_.sightings->report(sighting);
    }

    // See OwnerHost::match.
    [[nodiscard]] bool match(std::string_view topic, Destinations& out, bool whole) {
        return reader_.pin().match(
            topic, out, whole ? DirectoryTable::kNoStepLimit : DirectoryTable::kMatchStepsMax);
    }

    [[nodiscard]] LeaderMode& mode() const { return *mode_; }
    [[nodiscard]] const Context& context() const { return context_; }
    [[nodiscard]] WorkerLanes& lanes() { return lanes_; }
    [[nodiscard]] FeedBudget& feed_budget() { return feed_budget_; }
    [[nodiscard]] BodyCache& bodies() { return bodies_; }
    [[nodiscard]] HistoryClient& history_client() { return history_client_; }
    // Returns null if the worker has no clock.
    [[nodiscard]] const Clock* clock() const {
        return context_.others != nullptr ? &context_.others->clock : context_.clock;
    }
    [[nodiscard]] Directory::Tables::Reader& reader() { return reader_; }
    [[nodiscard]] QueueBudgets* budgets() const { return context_.budgets; }
    [[nodiscard]] Outbound& outbound() { return outbound_; }
    [[nodiscard]] Directory& directory() { return context_.directory; }
    [[nodiscard]] Exchange& exchange() { return context_.exchange; }
    [[nodiscard]] Incarnation incarnation() const { return incarnation_; }
    [[nodiscard]] const ShardLayout& layout() const { return context_.layout; }
    [[nodiscard]] WorkerId id() const { return context_.worker; }

  protected:
    // Call it before any other method.
    void set_mode(LeaderMode& mode) { mode_ = &mode; }

  private:
    Context context_;
    LeaderMode* mode_ = nullptr;
    Incarnation incarnation_;
    Outbound outbound_;
    Directory::Tables::Reader reader_;
    WorkerLanes lanes_{outbound_, incarnation_, clock()};
    FeedBudget feed_budget_{outbound_, clock()};
    BodyCache bodies_{outbound_.payloads()};
    HistoryClient history_client_{outbound_};
    uint64_t disk_refusals_ = 0;
    TenantLookup tenant_lookup_;
    uint64_t tenants_version_ = 0;
};

}  // namespace quorate::cluster
