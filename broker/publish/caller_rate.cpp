#include "broker/publish/caller_rate.h"

#include "proto/base/hash.h"

namespace quorate::broker::publish {

CallerRate::CallerRate(ClientRates& buckets, const LoopContext& loop, const Client& client)
    : buckets_(buckets), loop_(loop) {
    if (loop.options.publish_rate == 0 && loop.options.publish_bytes_rate == 0) return;
    const Principal who = client.principal();
    constexpr uint64_t kAddressSeed = 1;
    key_ = who.anonymous() ? who.peer.network_hash(kAddressSeed) : hash64(who.username);
}

ClientRates::Time CallerRate::message_cost() const {
    const uint32_t rate = loop_.options.publish_rate;
    return rate == 0 ? ClientRates::Time(0)
                     : ClientRates::Time(loop_.options.publish_period) / rate;
}

ClientRates::Time CallerRate::bytes_cost(std::size_t bytes) const {
    const uint64_t rate = loop_.options.publish_bytes_rate;
    return ClientRates::Time(rate == 0 ? 0 : bytes * 1'000'000'000 / rate);
}

std::optional<LimitLabel> CallerRate::take(std::size_t bytes) {
    const FrontEndOptions& options = loop_.options;
    if (!buckets_.take(key_, options.publish_rate, options.publish_period, loop_.now))
        return LimitLabel::PublishRate;
    // A second's worth may come at once and one message more, or a larger one never would.
    if (options.publish_bytes_rate == 0 ||
        buckets_.spend(~key_, bytes_cost(bytes), std::chrono::seconds(1), loop_.now))
        return std::nullopt;
    give_back(0);
    return LimitLabel::PublishBytes;
}

void CallerRate::give_back(std::size_t bytes) {
    if (loop_.options.publish_rate != 0) buckets_.give_back(key_, message_cost());
    if (loop_.options.publish_bytes_rate != 0) buckets_.give_back(~key_, bytes_cost(bytes));
}

}  // namespace quorate::broker::publish
