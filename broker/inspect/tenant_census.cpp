#include "broker/inspect/tenant_census.h"

#include <future>
#include <string>
#include <utility>

#include "cluster/runtime/node_look.h"

namespace quorate::broker {
namespace {

constexpr uint32_t kCensusPageEntries = 2048;
constexpr std::chrono::seconds kCensusPageWithin{2};

// A worker may come to its page after the caller has given up, so they share it.
class CensusWalk {
  public:
    explicit CensusWalk(std::shared_ptr<const TenantTable> tenants) : tenants_(std::move(tenants)) {
        census_.held.resize(tenants_->all().size());
        census_.led.resize(tenants_->all().size());
        census_.delayed_bytes.resize(tenants_->all().size());
    }

    // True: that was the shard's last page.
    bool read_page(const cluster::ShardRunner& shard) {
        const auto began = std::chrono::steady_clock::now();
        if (!shard.loaded()) census_.complete = false;
        const bool done = !shard.loaded() || (read_sessions(shard) && read_retained(shard));
        if (done) place_ = {};
        census_.work += std::chrono::steady_clock::now() - began;
        return done;
    }
    [[nodiscard]] TenantCensus take() { return std::move(census_); }

  private:
    struct Place {
        SessionId session{};
        bool sessions_done = false;
        std::string topic{};
    };
    using Amounts = mqtt::TenantQuotas;

    void add(const cluster::ShardRunner& shard, const Tenant* tenant, uint64_t Amounts::*field,
             uint64_t amount) {
        if (tenant == nullptr || tenant->record.removed) return;
        census_.held[tenants_->index_of(*tenant)].*field += amount;
        if (shard.leading()) census_.led[tenants_->index_of(*tenant)].*field += amount;
    }

    bool read_sessions(const cluster::ShardRunner& shard) {
        if (place_.sessions_done) return true;
        const cluster::ShardState& state = shard.state();
        place_.session = state.tenant_sessions(
            place_.session, kCensusPageEntries, [&](std::string_view name, uint64_t queued_bytes) {
                const Tenant* const tenant = tenants_->find(name);
                add(shard, tenant, &Amounts::sessions, 1);
                add(shard, tenant, &Amounts::queued_bytes, queued_bytes);
            });
        if (place_.session != SessionId()) return false;
        for (const std::string& group : state.groups()) {
            const cluster::ShardState::GroupQueue queue = state.group_queue(group);
            add(shard, tenants_->of_share_name(group), &Amounts::queued_bytes,
                queue.bytes + queue.held_bytes);
        }
        for (const auto& [holder, use] : state.delayed().holders()) {
            const Tenant* const tenant = tenants_->find(holder.tenant);
            add(shard, tenant, &Amounts::queued_bytes, use.bytes);
            if (tenant != nullptr) census_.delayed_bytes[tenants_->index_of(*tenant)] += use.bytes;
        }
        place_.sessions_done = true;
        return true;
    }

    bool read_retained(const cluster::ShardRunner& shard) {
        place_.topic = shard.state().walk_retained(
            place_.topic, kCensusPageEntries,
            [&](std::string_view topic, uint32_t bytes, bool exempt) {
                const Tenant* const tenant = exempt ? nullptr : tenants_->owner_of(topic);
                add(shard, tenant, &Amounts::retained, 1);
                add(shard, tenant, &Amounts::retained_bytes, bytes);
            });
        return place_.topic.empty();
    }

    const std::shared_ptr<const TenantTable> tenants_;
    TenantCensus census_;
    Place place_;
};

}  // namespace

std::optional<TenantCensus> take_census(const cluster::Cluster& cluster,
                                        std::shared_ptr<const TenantTable> tenants) {
    if (tenants->all().empty()) return TenantCensus();  // Only tombstones are left.
    const auto walk = std::make_shared<CensusWalk>(std::move(tenants));
    for (uint32_t shard = 0; shard < cluster.layout().shards;) {
        const auto read = std::make_shared<std::promise<bool>>();
        std::future<bool> last = read->get_future();
        const bool posted = cluster.look().post_to_shard(
            ShardId(shard), [walk, read](const cluster::ShardRunner& runner) {
                read->set_value(walk->read_page(runner));
            });
        if (!posted || last.wait_for(kCensusPageWithin) != std::future_status::ready)
            return std::nullopt;
        if (last.get()) ++shard;
    }
    return walk->take();
}

}  // namespace quorate::broker
