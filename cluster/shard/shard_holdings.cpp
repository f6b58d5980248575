// Reports how much of a node's budgets each account uses in the shard (G17).

#include <algorithm>
#include <cmath>
#include <map>

#include "cluster/shard/shard_impl.h"
#include "proto/base/hash.h"

namespace quorate::cluster {
namespace {

constexpr uint64_t kEntriesPerStep = 16;

// Sums shares of bodies. A broadcast is stored once, so its receivers must not rank as if each had
// a copy.
class BodyShares {
  public:
    explicit BodyShares(const MessageStore& bodies) : bodies_(bodies) {}

    // The body stands for `size` times its bytes, in `count` entries.
    void add(BodyId body, double size = 1, double count = 1) {
        const double references = bodies_.references(body);
        disk_ += size * bodies_.bytes(body) / references;
        entries_ += count / references;
    }
    // Adds `count` entries with `bytes` in all, of which the first few are the sample. `of` returns
    // an entry's body and its part of `bytes`.
    template <typename Entries, typename Of>
    void add_all(const Entries& entries, uint64_t bytes, const Of& of) {
        BodyShares sample(bodies_);
        uint64_t sampled = 0;
        uint64_t sampled_bytes = 0;
        for (auto at = entries.begin(); at != entries.end() && sampled < Holding::kExactMessages;
             ++at, ++sampled) {
            const auto [body, size] = of(at->second);
            sample.add(body);
            sampled_bytes += size;
        }
        if (sampled == 0) return;
        sampled_ = sampled_ || sampled < entries.size();
        disk_ += sample.disk_ * static_cast<double>(bytes) / static_cast<double>(sampled_bytes);
        entries_ +=
            sample.entries_ * static_cast<double>(entries.size()) / static_cast<double>(sampled);
    }
    // A long queue looks up one body for each 64th of its bytes, and a very long one is not walked
    // whole. Returns about how many entries were visited.
    uint64_t add_queue(const SessionQueue& queue) {
        constexpr uint64_t kEntriesMax = 65'536;
        if (queue.body_bytes() == 0) return 0;
        const uint64_t numbers = queue.next().value() - queue.first_unacked().value();
        sampled_ = numbers > Holding::kExactMessages;
        const uint64_t stride = queue.span() / kEntriesMax + 1;
        const uint64_t piece = sampled_ ? queue.body_bytes() / Holding::kExactMessages : 0;
        const uint64_t walked = sampled_ ? queue.span() : numbers;
        uint64_t left = queue.body_bytes();
        uint64_t bytes = 0;
        uint64_t entries = 0;
        for (uint64_t back = 0; back < walked && left > 0; back += stride) {
            const QueuedMessage* entry = queue.find(MessageNumber(queue.next().value() - 1 - back));
            if (entry == nullptr || entry->body == BodyId()) continue;
            bytes = std::min(bytes + stride * entry->bytes, left);
            entries += stride;
            if (bytes < std::min(piece, left)) continue;
            left -= bytes;
            add(entry->body, static_cast<double>(std::exchange(bytes, 0)) / entry->bytes,
                static_cast<double>(std::exchange(entries, 0)));
        }
        disk_ += static_cast<double>(left);
        return walked / stride;
    }

    void charge(Holding& holding) const {
        holding.disk += static_cast<uint64_t>(std::ceil(disk_));
        holding.index += static_cast<uint64_t>(std::ceil(entries_ * QueueUsage::kBodyIndexBytes));
        holding.sampled = sampled_;
    }
    [[nodiscard]] bool empty() const { return entries_ == 0; }

  private:
    const MessageStore& bodies_;
    double disk_ = 0;
    double entries_ = 0;
    bool sampled_ = false;
};

Holding holding_of(Holding::Kind kind, const Account& account) {
    return {.kind = kind, .holder = account.holder, .of_tenant = account.of_tenant};
}

}  // namespace

Account ShardState::Impl::account_of(const Session& session) {
    return Account::of(session.own_name().tenant, session.identity.view());
}

Account ShardState::Impl::account_of(const DelayedHolder& holder) {
    return holder.tenant.empty() ? Account{holder.user} : Account::of(holder.tenant, {});
}

Account ShardState::Impl::account_of_group(std::string_view name) const {
    if (const auto tenant = mqtt::tenant_of_share_name(name); !tenant.empty())
        return Account::of(tenant, {});
    // A spread group is an account of its own, because a part knows only some of the members.
    const SharedGroup* const group = groups_.find(name);
    const bool of_user =
        group != nullptr && group->settings.user != 0 && !group->is_spread() && !group->declared;
    return {of_user ? group->settings.user : ~hash64(name)};
}

std::size_t ShardState::Impl::add_holdings(const Session& session,
                                           std::vector<Holding>& out) const {
    const auto add = [&](Holding::Kind kind, uint64_t messages, uint64_t bytes) -> Holding& {
        Holding& added = out.emplace_back(holding_of(kind, account_of(session)));
        added.session = session.id;
        added.messages = messages;
        added.bytes = bytes;
        return added;
    };
    // These have no `bytes`, because a quota of queued bytes leaves wills out.
    BodyShares others(bodies_);
    if (session.will) others.add(session.will->body);
    if (session.waiting && session.waiting->will) others.add(session.waiting->will->body);
    if (const GatewayState* gateway = session.gateway(); gateway != nullptr && gateway->will)
        others.add(gateway->will->body);
    const ReplayHolds::Hold* const hold = holds_.find(session.id);
    if (hold != nullptr) {
        others.add_all(hold->held, hold->bytes, [](const ReplayHolds::Held& each) {
            return std::pair(each.entry.body, each.entry.bytes);
        });
    }
    if (!others.empty() || hold != nullptr) {
        Holding& holding =
            add(Holding::Kind::Untrimmed, hold != nullptr ? hold->held.size() : 0, 0);
        if (hold != nullptr)
            holding.index = (hold->held.size() + hold->marks.size()) * QueueUsage::kHoldIndexBytes;
        others.charge(holding);
    }
    std::size_t steps = 1;
    if (!session.durable) return steps;
    const SessionQueue& queue = session.durable->queue;
    const SuspendedMessages::Backlog* const aside = suspended_.find(session.id);
    if (queue.span() > 0 || session.durable->flow.cap != 0 ||
        (aside != nullptr && !aside->messages.empty())) {
        Holding& holding = add(Holding::Kind::Queue, queue.messages(), queue.bytes());
        holding.disk = queue.bytes() - queue.body_bytes();
        holding.index = queue.span() * QueueUsage::kIndexBytes;
        BodyShares shares(bodies_);
        steps += shares.add_queue(queue) / kEntriesPerStep;
        if (aside != nullptr) {
            holding.messages += aside->messages.size();
            holding.bytes += aside->bytes;
            holding.index += aside->index_bytes;
            shares.add_all(aside->messages, aside->bytes, [](const SuspendedMessages::Kept& each) {
                return std::pair(each.entry.body, each.entry.bytes);
            });
        }
        shares.charge(holding);
        const QueueLimits limits = limits_of(session);
        holding.account = limits.account;
        holding.total_bytes = limits.total_bytes;
        holding.cap = session.durable->flow.cap;
    }
    if (const auto* kept = dead_letters_.find(session.id); kept != nullptr && kept->bytes > 0) {
        Holding& holding = add(Holding::Kind::DeadLetters, kept->letters.size(), kept->bytes);
        holding.index = holding.messages * QueueUsage::kLetterIndexBytes;
        BodyShares shares(bodies_);
        shares.add_all(kept->letters, kept->bytes, [](const DeadLetters::Letter& each) {
            return std::pair(each.body, each.bytes());
        });
        shares.charge(holding);
    }
    if (const HistoryLog* log = histories_.find(session.id))
        add(Holding::Kind::History, 0, log->bytes()).disk = log->bytes();
    return steps;
}

// A connection holds its messages for as long as it likes, so those count as the group's own.
void ShardState::Impl::add_holdings(const SharedGroup& group, std::vector<Holding>& out) const {
    const Outbox::Usage held = outbox_.of_group(group.name);
    if (group.messages.empty() && held.entries == 0 && group.cap == 0) return;
    Holding& holding =
        out.emplace_back(holding_of(Holding::Kind::Group, account_of_group(group.name)));
    const QueueLimits limits = limits_of(group);
    holding.group = group.name;
    holding.messages = group.messages.size() + held.entries;
    holding.bytes = group.bytes + held.bytes;
    holding.disk = held.bytes;
    holding.index = group.messages.size() * QueueUsage::kGroupIndexBytes +
                    held.entries * QueueUsage::kBodyIndexBytes;
    holding.account = limits.account;
    holding.total_bytes = limits.total_bytes;
    holding.cap = group.cap;
    BodyShares shares(bodies_);
    shares.add_all(group.messages, group.bytes,
                   [](const GroupMessage& each) { return std::pair(each.body, each.bytes); });
    shares.charge(holding);
}

std::size_t ShardState::Impl::add_untrimmed_holdings(std::vector<Holding>& out) const {
    std::map<Account, std::pair<Holding, BodyShares>> sums;
    const auto sum_of = [&](const Account& account) -> std::pair<Holding, BodyShares>& {
        return sums.try_emplace(account, holding_of(Holding::Kind::Untrimmed, account), bodies_)
            .first->second;
    };
    for (const auto& [holder, use] : delayed_.holders()) {
        Holding& sum = sum_of(account_of(holder)).first;
        sum.messages += use.messages;
        sum.bytes += use.bytes;
        sum.disk += use.bytes;
        sum.index += use.messages * QueueUsage::kDelayedIndexBytes;
    }
    outbox_.for_each([&](const OutboxEntry& entry) {
        auto& [sum, shares] =
            sum_of(entry.group.empty() ? entry.account : account_of_group(entry.group));
        if (!entry.group.empty() && groups_.find(entry.group) != nullptr) {
            // Its group has been charged, but not for the origin, which limits leave out.
            sum.disk +=
                bodies_.bytes(entry.body) - std::min(bodies_.bytes(entry.body), entry.bytes);
            return;
        }
        ++sum.messages;
        if (!entry.event && !entry.is_will()) sum.bytes += entry.bytes;
        shares.add(entry.body);
    });
    for (const auto& [body, command] : device_commands_.all()) {
        const Session* const device = sessions_.find(command.session);
        sum_of(device != nullptr ? account_of(*device) : Account()).first.index +=
            device_commands_.memory_bytes() / device_commands_.size();
    }
    for (const auto& [account, sum] : sums)
        sum.second.charge(out.emplace_back(sum.first));
    return (outbox_.size() + device_commands_.size()) / kEntriesPerStep;
}

std::size_t ShardState::holdings(HoldingCursor& cursor, std::size_t steps_max,
                                 std::vector<Holding>& out) const {
    std::size_t steps = 0;
    if (!cursor.group) {
        for (const SessionId id : sessions_keeping(Keeping::Anything, cursor.session, steps_max)) {
            cursor.session = id;
            steps += impl_->add_holdings(*impl_->sessions_.find(id), out);
            if (steps >= steps_max) return steps;
        }
    }
    const auto& groups = impl_->groups_.all();
    for (auto at = groups.upper_bound(cursor.group.value_or(""));
         at != groups.end() && steps < steps_max; ++at, ++steps) {
        cursor.group = at->first;
        impl_->add_holdings(at->second, out);
    }
    cursor.done = steps < steps_max;
    return cursor.done ? steps + impl_->add_untrimmed_holdings(out) : steps;
}

}  // namespace quorate::cluster
