#include "broker/inspect/tenant_holdings.h"

#include <algorithm>
#include <memory>
#include <utility>

#include <quorate/v1/inspect.pb.h>

#include "broker/access/filter_sets.h"
#include "broker/admin/readable.h"
#include "broker/admin/tenants/tenant_views.h"
#include "broker/frontend/internal_client.h"
#include "broker/inspect/loop_visit.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

constexpr uint32_t kSweepPageEntries = 500;
constexpr uint32_t kSweptQueueMessages = 1024;  // of another client's queue
constexpr uint64_t kSweptQueueBytes = 4U << 20U;
constexpr std::size_t kEndedQueuesMax = 32;  // in one pass, because each is a commit
constexpr std::chrono::milliseconds kSweepStepTakes{250};

// Null: they are not sorted, or one is not valid.
std::shared_ptr<const TenantTable> swept_tenants(const v1::TenantSweepQuestion& question) {
    std::vector<mqtt::TenantRecord> records;
    for (const v1::TenantPutRequest& each : question.tenants()) {
        if (mqtt::tenant_prefix_fault(each.prefix()) != nullptr ||
            (!records.empty() && records.back().name >= each.name()))
            return nullptr;
        records.push_back({each.name(), each.prefix()});
    }
    return std::make_shared<const TenantTable>(std::move(records));
}

Error no_swept_tenants() {
    return {ErrorCode::InvalidArgument, "expected tenants with prefixes, sorted by name"};
}

class Findings {
  public:
    using Counter = void (v1::TenantHoldings::*)(uint64_t);

    // `tenant` may be null.
    void add(const Tenant* tenant, Counter counter, std::string_view example) {
        if (tenant == nullptr) return;
        v1::TenantHoldings one;
        (one.*counter)(1);
        one.add_examples(readable(std::string(example.substr(0, kExampleBytesMax))));
        add_holdings(one, (*part_.mutable_found())[tenant->record.name]);
    }
    void add_subscription(const TenantTable& tenants, std::string_view filter) {
        const auto parsed = mqtt::parse_filter(filter);
        if (!parsed) return;
        const Tenant* const by_name = tenants.of_share_name(parsed->share_name);
        add(by_name != nullptr ? by_name : tenants.owner_of(parsed->filter),
            &v1::TenantHoldings::set_subscriptions, filter);
    }
    [[nodiscard]] v1::TenantSweepPart& part() { return part_; }

  private:
    static constexpr std::size_t kExampleBytesMax = 200;
    v1::TenantSweepPart part_;
};

class ShardSweep {
  public:
    ShardSweep(const TenantTable& tenants, const v1::TenantSweepQuestion& question)
        : tenants_(tenants), question_(question), place_(question.from()) {}

    Status read_page(const cluster::ShardRunner& shard) {
        if (!place_.sessions_done()) return read_sessions(shard);
        place_.set_topic(shard.state().walk_retained(
            place_.topic(), kSweepPageEntries,
            [this](std::string_view topic, uint32_t, bool exempt) {
                const Tenant* const owner = tenants_.owner_of(topic);
                found_.add(owner, &v1::TenantHoldings::set_retained, topic);
                // One that is exempt ends with its client's connection (G12).
                if (owner != nullptr && question_.remove() && !exempt) topics_.emplace_back(topic);
            }));
        done_ = place_.topic().empty();
        return {};
    }

    [[nodiscard]] bool goes_on() const {
        return !done_ && client_ids_.size() + topics_.size() < kSweepPageEntries;
    }

    Result<std::string> finish(const cluster::ShardLook& look) {
        if (const Status removed = look.remove_all(client_ids_, topics_); !removed.ok())
            return removed.error();
        if (!delayed_.keys.empty()) {
            if (const auto cancelled = look.commit(delayed_); !cancelled.ok())
                return cancelled.error();
        }
        for (const std::string& group : queues_) {
            const auto ended = look.commit(cluster::DeclareQueue{group, std::nullopt});
            if (!ended.ok() && ended.error().code != ErrorCode::NotFound) return ended.error();
        }
        if (!done_) *found_.part().mutable_next() = place_;
        return found_.part().SerializeAsString();
    }

  private:
    Status read_sessions(const cluster::ShardRunner& shard) {
        const auto page = shard.state().sessions(SessionId(place_.session()), kSweepPageEntries);
        for (const cluster::SessionView& session : page) {
            place_.set_session(session.id.value());
            if (const Tenant* const tenant = tenants_.of_client(session.client_id)) {
                found_.add(tenant, &v1::TenantHoldings::set_sessions, session.client_id);
                if (question_.remove()) client_ids_.push_back(session.client_id);
            } else if (Status read = read_other_session(shard, session); !read.ok()) {
                return read;
            }
        }
        if (page.size() == kSweepPageEntries) return {};
        place_.set_sessions_done(true);
        read_delayed(shard.state().delayed());
        const Status read = read_groups(shard);
        return read.ok() && question_.leaving() ? read_outbox(shard) : read;
    }

    // Connectors may read every tenant, so theirs do not count.
    Status read_other_session(const cluster::ShardRunner& shard,
                              const cluster::SessionView& session) {
        if (session.of_tenant || session.client_id.starts_with(kInternalClientPrefix)) return {};
        const bool older = session.queued > 0 && question_.leaving() &&
                           cluster::look_at_session(shard, session).oldest >=
                               std::chrono::seconds(question_.closed_s());
        const Tenant* reached = nullptr;
        for (const cluster::SubscriptionView& each : shard.state().subscriptions(session.id)) {
            if (!question_.leaving()) found_.add_subscription(tenants_, each.filter);
            if (older && reached == nullptr) reached = first_reached(each.filter);
        }
        if (reached == nullptr) return {};
        const Tenant* owner = nullptr;
        uint64_t seen = 0;
        const Status read = shard.state().read_queue(
            session.id, session.first_unacked, kSweptQueueMessages, kSweptQueueBytes, shard.time(),
            [&](const cluster::QueueEntryView& entry) {
                ++seen;
                owner = tenants_.owner_of(entry.message.topic);
                return owner == nullptr;
            });
        // The part of a long queue that was not read may have one too.
        if (owner == nullptr && seen < session.queued) owner = reached;
        found_.add(owner, &v1::TenantHoldings::set_other_queues, session.client_id);
        return read;
    }

    void read_delayed(const cluster::DelayedMessages& delayed) {
        constexpr std::size_t kCancelledMax = 32'768;  // The next pass takes more.
        bool any = false;
        for (const auto& [holder, use] : delayed.holders()) {
            if (tenants_.find(holder.tenant) == nullptr) continue;
            v1::TenantHoldings& held = (*found_.part().mutable_found())[holder.tenant];
            held.set_delayed(use.messages);
            any = question_.remove();
        }
        for (auto at = delayed.all().begin();
             any && at != delayed.all().end() && delayed_.keys.size() < kCancelledMax; ++at) {
            if (tenants_.find(at->holder->first.tenant) != nullptr)
                delayed_.keys.push_back(at->key);
        }
    }

    Status read_groups(const cluster::ShardRunner& shard) {
        for (const std::string& group : shard.state().groups()) {
            const std::string filter = "$share/" + group;
            const Tenant* const tenant = tenants_.of_share_name(group);
            found_.add(tenant, &v1::TenantHoldings::set_shared_queues, filter);
            const auto queue = shard.state().group_queue(group);
            // A queue that has only lost its definition keeps its messages.
            if (tenant != nullptr && question_.remove() && queue.declared != nullptr &&
                shard.is_undefined_queue(group) && queues_.size() < kEndedQueuesMax)
                queues_.push_back(group);
            if (!question_.leaving() || queue.messages == 0 ||
                !mqtt::tenant_of_share_name(group).empty() || first_reached(filter) == nullptr)
                continue;
            const Tenant* owner = nullptr;
            Status read =
                shard.state().read_group(group, queue.first, kSweptQueueMessages, shard.time(),
                                         [&](MessageNumber, const mqtt::MessageView& message) {
                                             owner = tenants_.owner_of(message.topic);
                                             return owner == nullptr;
                                         });
            if (!read.ok()) return read;
            found_.add(owner, &v1::TenantHoldings::set_other_queues, filter);
        }
        return {};
    }

    // A will or a QoS 2 message could otherwise be retained after the last look at its topic.
    Status read_outbox(const cluster::ShardRunner& shard) {
        for (const cluster::OutboxTarget& target : shard.state().outbox_targets()) {
            const Tenant* owner = nullptr;
            Status read =
                shard.state().outbox_window(target, {}, kSweptQueueMessages, shard.time(),
                                            [&](const cluster::OutboxEntryView& entry) {
                                                if (owner == nullptr)
                                                    owner = tenants_.owner_of(entry.message.topic);
                                            });
            if (!read.ok()) return read;
            found_.add(owner, &v1::TenantHoldings::set_other_queues, "an outbox");
        }
        return {};
    }

    [[nodiscard]] const Tenant* first_reached(std::string_view whole_filter) const {
        const auto parsed = mqtt::parse_filter(whole_filter);
        if (!parsed) return nullptr;
        if (!mqtt::has_wildcard(parsed->filter)) return tenants_.owner_of(parsed->filter);
        for (const Tenant& tenant : tenants_.all()) {
            if (common_filter(parsed->filter, tenant.record.prefix + "#") ||
                common_filter(parsed->filter, mqtt::tenant_root(tenant.record.name) + "#"))
                return &tenant;
        }
        return nullptr;
    }

    const TenantTable& tenants_;
    const v1::TenantSweepQuestion& question_;
    v1::TenantSweepQuestion::Place place_;
    bool done_ = false;
    Findings found_;
    std::vector<std::string> client_ids_;
    std::vector<std::string> topics_;
    std::vector<std::string> queues_;
    cluster::CancelDelayed delayed_;
};

// The node that asks may be behind, and the name may be a new tenant's by now.
bool are_being_removed(const cluster::Cluster& cluster, const TenantTable& tenants) {
    const auto records = cluster.users();
    return std::ranges::all_of(tenants.all(), [&](const Tenant& each) {
        const std::optional<mqtt::TenantRecord> stored = stored_tenant(*records, each.record.name);
        return stored && stored->removing && stored->prefix == each.record.prefix;
    });
}

struct LoopFindings {
    Findings found;
    uint32_t next_slot = 0;  // 0: that was all
};

LoopFindings sweep_slots(FrontEnd& loop, const TenantTable& tenants, uint32_t from) {
    constexpr uint32_t kSweptPerTurn = 2048;
    LoopFindings out;
    const uint32_t end = std::min(loop.slots(), from + kSweptPerTurn);
    for (uint32_t slot = from; slot < end; ++slot) {
        const Client* const client = loop.client(slot);
        if (client == nullptr || client->policy().trusted || client->tenant() != nullptr ||
            client->session.durable || client->lifecycle.closed)
            continue;
        for (const std::string& filter : client->subscriptions.filters)
            out.found.add_subscription(tenants, filter);
        for (const auto& membership : client->memberships())
            out.found.add_subscription(tenants, membership.filter);
    }
    out.next_slot = end < loop.slots() ? end : 0;
    return out;
}

}  // namespace

Result<std::string> sweep_shard(const cluster::Cluster& cluster, const cluster::ShardLook& look,
                                const v1::TenantSweepQuestion& question) {
    const auto tenants = swept_tenants(question);
    if (tenants == nullptr) return no_swept_tenants();
    ShardSweep sweep(*tenants, question);
    const auto until = std::chrono::steady_clock::now() + kSweepStepTakes;
    do {
        const Status read = look.read(std::bind_front(&ShardSweep::read_page, &sweep));
        if (!read.ok()) return read.error();
    } while (sweep.goes_on() && std::chrono::steady_clock::now() < until);
    if (question.remove() && !are_being_removed(cluster, *tenants))
        return Error{ErrorCode::Unavailable, "the shard's leader does not know of the removal"};
    return sweep.finish(look);
}

Result<std::string> sweep_loops(const std::vector<FrontEnd*>& loops,
                                const v1::TenantSweepQuestion& question,
                                std::chrono::milliseconds within) {
    const auto tenants = swept_tenants(question);
    if (tenants == nullptr) return no_swept_tenants();
    v1::TenantSweepPart all;
    for (FrontEnd* const loop : loops) {
        uint32_t slot = 0;
        do {
            auto turn = on_loop(*loop, within, [loop, tenants, slot] {
                return sweep_slots(*loop, *tenants, slot);
            });
            if (!turn) return loop_is_busy();
            for (const auto& [name, holdings] : turn->found.part().found())
                add_holdings(holdings, (*all.mutable_found())[name]);
            slot = turn->next_slot;
        } while (slot != 0);
    }
    return all.SerializeAsString();
}

}  // namespace quorate::broker
