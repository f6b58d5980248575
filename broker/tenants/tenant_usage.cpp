#include "broker/tenants/tenant_usage.h"

#include <algorithm>
#include <utility>

namespace quorate::broker {
namespace {

bool exceeds_quota(int64_t use, uint64_t quota) {
    return quota != 0 && std::cmp_greater(use, quota);
}

}  // namespace

void TenantUsage::set_quotas(const mqtt::TenantQuotas& quotas) {
    const std::lock_guard lock(mutex_);
    quotas_ = quotas;
    queued_bytes_max_.store(quotas.queued_bytes, kAnyOrder);
    update_publish_cost();
}

void TenantUsage::settle(Elsewhere elsewhere, const UsageTotals& totals) {
    const std::lock_guard lock(mutex_);
    elsewhere_ = std::move(elsewhere);
    totals_ = totals;
    update_publish_cost();
}

void TenantUsage::update_publish_cost() {
    const double rate = static_cast<double>(quotas_.publish_rate) * elsewhere_.rate_share;
    publish_cost_ns_.store(rate > 0 ? static_cast<int64_t>(1e9 / rate) : 0, kAnyOrder);
}

void TenantUsage::list() {
    if (listed_.exchange(true)) return;
    const std::lock_guard lock(changed_.mutex);
    changed_.names.push_back(name_);
}

TenantUsage::Reading TenantUsage::read() {
    listed_ = false;
    const std::lock_guard lock(mutex_);
    return {connections_.size(), published_,      waits_, refused_,
            retained_,           retained_bytes_, held_,  led_};
}

UsageTotals TenantUsage::totals() const {
    const std::lock_guard lock(mutex_);
    return totals_;
}

std::vector<uint64_t> TenantUsage::clients() const {
    const std::lock_guard lock(mutex_);
    std::vector<uint64_t> all;
    all.reserve(connections_.size());
    for (const auto& each : connections_)
        all.push_back(each.first);
    std::ranges::sort(all);
    return all;
}

bool TenantUsage::enter(uint64_t client) {
    const std::lock_guard lock(mutex_);
    const bool full = quotas_.connections != 0 &&
                      connections_.size() + elsewhere_.connections >= quotas_.connections;
    if (full && !connections_.contains(client) &&
        !std::ranges::binary_search(elsewhere_.clients, client)) {
        note_refused();
        return false;
    }
    ++connections_[client];
    note_change();
    return true;
}

void TenantUsage::leave(uint64_t client) {
    const std::lock_guard lock(mutex_);
    if (--connections_.at(client) == 0) connections_.erase(client);
    note_change();
}

void TenantUsage::stored_changed(const cluster::StoredUsage& change, int64_t held, int64_t led) {
    const std::lock_guard lock(mutex_);
    held_.add(change, held);
    led_.add(change, led);
    delayed_bytes_.store(static_cast<uint64_t>(held_.delayed_bytes), kAnyOrder);
    note_change();
}

bool TenantUsage::sessions_full() const {
    const std::lock_guard lock(mutex_);
    return exceeds_quota(held_.sessions + static_cast<int64_t>(elsewhere_.sessions) + 1,
                         quotas_.sessions);
}

// What does not grow is always taken, so a tenant above a lowered quota can update its topics.
const char* TenantUsage::obstacle(int64_t messages, int64_t bytes) const {
    if (messages > 0 && exceeds_quota(retained_ + elsewhere_.retained + messages, quotas_.retained))
        return "max_retained of the tenant";
    const int64_t after = retained_bytes_ + elsewhere_.retained_bytes + bytes;
    return bytes > 0 && exceeds_quota(after, quotas_.retained_bytes)
               ? "max_retained_bytes of the tenant"
               : nullptr;
}

bool TenantUsage::may_retain(uint64_t bytes, std::optional<uint64_t> replaced) {
    const int64_t messages = replaced ? 0 : 1;
    const int64_t growth = static_cast<int64_t>(bytes) - static_cast<int64_t>(replaced.value_or(0));
    const std::lock_guard lock(mutex_);
    if (obstacle(messages, growth) != nullptr) {
        note_refused();
        return false;
    }
    retained_ += messages;
    retained_bytes_ += growth;
    note_change();
    return true;
}

const char* TenantUsage::retained_obstacle(uint64_t bytes) const {
    const std::lock_guard lock(mutex_);
    return obstacle(1, static_cast<int64_t>(bytes));
}

double rate_share(uint64_t quota, const std::vector<RateDemand>& others) {
    double left = 1;
    double hungry = 1;
    double active = 1;
    for (const RateDemand& other : others) {
        if (other.waits) hungry += 1;
        if (other.waits || other.rate > 0) active += 1;
        if (!other.waits) left -= other.rate / static_cast<double>(quota);
    }
    return std::max(left / hungry, 1 / active);
}

}  // namespace quorate::broker
