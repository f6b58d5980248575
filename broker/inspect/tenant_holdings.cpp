#include "broker/inspect/tenant_holdings.h"

#include <algorithm>
#include <memory>
#include <set>
#include <tuple>
#include <utility>

#include <quorate/v1/inspect.pb.h>

#include "broker/admin/readable.h"
#include "broker/admin/tenants/tenant_views.h"
#include "broker/frontend/internal_client.h"
#include "broker/inspect/loop_visit.h"
#include "broker/inspect/tenant_messages.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

constexpr uint32_t kSweepPageEntries = 500;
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

std::vector<std::string> prefixes_of(const TenantTable& tenants) {
    std::vector<std::string> prefixes;
    for (const Tenant& each : tenants.all()) {
        prefixes.push_back(each.record.prefix);
        prefixes.push_back(mqtt::tenant_root(each.name()));
    }
    return prefixes;
}

std::vector<std::string> groups_of_tenant(const cluster::ShardState& state, const Tenant& tenant) {
    std::string before = tenant.mount->share_name("x");
    before.pop_back();  // That leaves what all their names begin with.
    std::vector<std::string> names;
    for (auto next = state.groups(before, 1); !next.empty() && next[0].starts_with(before);
         next = state.groups(names.back(), 1))
        names.push_back(std::move(next[0]));
    return names;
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
        : tenants_(tenants), question_(question), place_(question.from()) {
        for (const Tenant& each : tenants.all()) {
            for (cluster::TopicRange& range :
                 cluster::topics_of_tenant(each.name(), each.record.prefix))
                ranges_.push_back(std::move(range));
        }
        std::ranges::sort(ranges_, {}, &cluster::TopicRange::from);
    }

    Status read_page(const cluster::ShardRunner& shard) {
        if (!place_.sessions_done()) {
            read_sessions(shard);
            return {};
        }
        if (place_.retained_done()) return messages_.read_page(shard);
        read_retained(shard.state());
        return place_.retained_done() ? messages_.read_page(shard) : Status();
    }

    [[nodiscard]] bool goes_on() const {
        return !messages_.done() && !messages_.has_batch() &&
               client_ids_.size() + topics_.size() < kSweepPageEntries;
    }

    Result<v1::TenantSweepPart> finish(const cluster::ShardLook& look) {
        if (const Status removed = look.remove_all(client_ids_, topics_); !removed.ok())
            return removed.error();
        if (const Status removed = messages_.remove(look); !removed.ok()) return removed.error();
        for (const std::string& group : queues_) {
            const auto ended = look.commit(cluster::DeclareQueue{group, std::nullopt});
            if (!ended.ok() && ended.error().code != ErrorCode::NotFound) return ended.error();
        }
        if (!messages_.done()) *found_.part().mutable_next() = place_;
        return found_.part();
    }

  private:
    void read_sessions(const cluster::ShardRunner& shard) {
        const auto page =
            shard.state().sessions_under(prefixes_, SessionId(place_.session()), kSweepPageEntries);
        for (const SessionId id : page) {
            const cluster::SessionView session = shard.state().session(id).value();
            place_.set_session(id.value());
            if (const Tenant* const tenant = tenants_.of_client(session.client_id)) {
                found_.add(tenant, &v1::TenantHoldings::set_sessions, session.client_id);
                if (question_.remove()) client_ids_.push_back(session.client_id);
            } else if (!question_.leaving()) {
                read_subscriptions(shard, session);
            }
        }
        if (page.size() == kSweepPageEntries) return;
        place_.set_sessions_done(true);
        for (const Tenant& tenant : tenants_.all())
            read_groups(shard, tenant);
    }

    // Connectors may read every tenant, so theirs do not count.
    void read_subscriptions(const cluster::ShardRunner& shard,
                            const cluster::SessionView& session) {
        if (session.of_tenant || session.client_id.starts_with(kInternalClientPrefix)) return;
        for (const cluster::SubscriptionView& each : shard.state().subscriptions(session.id))
            found_.add_subscription(tenants_, each.filter);
    }

    void read_retained(const cluster::ShardState& state) {
        uint32_t room = kSweepPageEntries;
        const auto visit = [&](std::string_view topic, uint32_t, bool exempt) {
            --room;
            const Tenant* const owner = tenants_.owner_of(topic);
            found_.add(owner, &v1::TenantHoldings::set_retained, topic);
            // One that is exempt ends with its client's connection (G12).
            if (owner != nullptr && question_.remove() && !exempt) topics_.emplace_back(topic);
        };
        for (const cluster::TopicRange& range : ranges_) {
            if (range.to <= place_.topic()) continue;
            std::string next =
                state.walk_retained({std::max(range.from, place_.topic()), range.to}, room, visit);
            if (!next.empty()) return place_.set_topic(std::move(next));
        }
        place_.set_retained_done(true);
    }

    void read_groups(const cluster::ShardRunner& shard, const Tenant& tenant) {
        for (const std::string& group : groups_of_tenant(shard.state(), tenant)) {
            found_.add(&tenant, &v1::TenantHoldings::set_shared_queues, "$share/" + group);
            // A queue that has only lost its definition keeps its messages.
            if (question_.remove() && shard.state().group_queue(group).declared != nullptr &&
                shard.is_undefined_queue(group) && queues_.size() < kEndedQueuesMax)
                queues_.push_back(group);
        }
    }

    const TenantTable& tenants_;
    const v1::TenantSweepQuestion& question_;
    v1::TenantSweepQuestion::Place place_;
    const std::vector<std::string> prefixes_ = prefixes_of(tenants_);
    std::vector<cluster::TopicRange> ranges_;  // of their topics, in order
    Findings found_;
    TenantMessageSearch messages_{tenants_, question_, place_, found_.part()};
    std::vector<std::string> client_ids_;
    std::vector<std::string> topics_;
    std::vector<std::string> queues_;
};

// The node that asks may be behind, and the name may be a new tenant's by now.
bool are_being_removed(const cluster::Cluster& cluster, const TenantTable& tenants) {
    const auto records = cluster.users();
    return std::ranges::all_of(tenants.all(), [&](const Tenant& each) {
        const std::optional<mqtt::TenantRecord> stored =
            tenant_or_tombstone(*records, each.record.name);
        return stored && stored->gone() && stored->prefix == each.record.prefix;
    });
}

struct LoopFindings {
    Findings found;
    uint32_t next_slot = 0;  // 0: that was all
};

LoopFindings sweep_slots(FrontEnd& loop, const TenantTable& tenants, uint32_t from) {
    constexpr uint32_t kSweptPerTurn = 2048;
    LoopFindings out;
    const auto ids = loop.subscriptions().filters().find(prefixes_of(tenants), from, kSweptPerTurn);
    for (const uint64_t id : ids) {
        const Client* const client = loop.client(static_cast<uint32_t>(id - 1));
        if (client == nullptr || client->policy().trusted || client->tenant() != nullptr ||
            client->session.durable || client->lifecycle.closed)
            continue;
        for (const std::string& filter : client->subscriptions.filters)
            out.found.add_subscription(tenants, filter);
        for (const auto& membership : client->memberships())
            out.found.add_subscription(tenants, membership.filter);
    }
    out.next_slot = ids.size() == kSweptPerTurn ? static_cast<uint32_t>(ids.back()) : 0;
    return out;
}

// The listeners and the lines of password files that put clients into these tenants. They come as
// leftovers, of which `other_queues` is the number.
Result<v1::TenantSweepPart> sweep_options(FrontEnd& loop, const TenantTable& tenants,
                                          std::chrono::milliseconds within) {
    constexpr int kNamedMax = 3;  // for each tenant
    const auto read = on_loop(loop, within, [&loop] {
        const FrontEndOptions& options = loop.context().options;
        return std::tuple(options.auth, options.tenant_at, options.listener_urls);
    });
    if (!read) return loop_is_busy();
    const auto& [chain, tenant_at, urls] = *read;
    v1::TenantSweepPart part;
    const auto note = [&](const std::string& tenant, const char* kind, const std::string& name) {
        if (tenants.find(tenant) == nullptr) return;
        v1::TenantHoldings& held = (*part.mutable_found())[tenant];
        held.set_other_queues(held.other_queues() + 1);
        if (held.leftovers_size() == kNamedMax) return;
        v1::TenantLeftover& added = *held.add_leftovers();
        added.set_kind(kind);
        added.set_name(readable(name.substr(0, 100)));
    };
    for (std::size_t at = 0; at < std::min(tenant_at.size(), urls.size()); ++at)
        note(tenant_at[at], "listener", urls[at]);
    if (chain == nullptr) return part;
    std::set<const PasswordFile*> seen{nullptr};
    for (std::size_t at = 0; at < urls.size(); ++at) {
        const PasswordFile* const file = chain->password_file(at);
        if (!seen.insert(file).second) continue;
        for (const PasswordUser& user : file->all()) {
            for (const std::string& tenant : tenants_among(user.groups))
                note(tenant, "password file user", user.name);
        }
    }
    return part;
}

}  // namespace

Result<v1::TenantSweepPart> sweep_shard(const cluster::Cluster& cluster,
                                        const cluster::ShardLook& look,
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

Result<v1::TenantSweepPart> sweep_loops(const std::vector<FrontEnd*>& loops,
                                        const v1::TenantSweepQuestion& question,
                                        std::chrono::milliseconds within) {
    const auto tenants = swept_tenants(question);
    if (tenants == nullptr) return no_swept_tenants();
    if (question.leaving() && !loops.empty())
        return sweep_options(*loops.front(), *tenants, within);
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
    return all;
}

}  // namespace quorate::broker
