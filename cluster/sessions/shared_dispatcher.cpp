#include "cluster/sessions/shared_dispatcher.h"

#include <algorithm>
#include <utility>

#include "cluster/topics/group_parts.h"

namespace quorate::cluster {

// From the last one on, so that a walk through all members takes linear time.
SharedDispatcher::Member* SharedDispatcher::find(const Destination& member) {
    for (std::size_t left = members_.size(), at = last_found_; left > 0; --left, ++at) {
        if (at >= members_.size()) at = 0;
        if (members_[at].member.member != member) continue;
        last_found_ = at;
        return &members_[at];
    }
    return nullptr;
}

void SharedDispatcher::set_members(std::span<const GroupMember> members) {
    std::vector<Member> kept;
    kept.reserve(members.size());
    granted_ = {};
    any_limited_ = false;
    for (const GroupMember& member : members) {
        if (const auto& grant = member.settings.grant) {
            granted_.add(*grant);
            any_limited_ = any_limited_ || !grant->is_all();
        }
        Member* old = find(member.member);
        if (old == nullptr) next_look_ms_ = 0;
        Member next = old == nullptr ? Member{} : std::move(*old);
        next.member = member;
        if (old == nullptr) next.id = Denials::id_of(member.member);
        kept.push_back(std::move(next));
    }
    members_ = std::move(kept);
    if (next_ >= members_.size()) next_ = 0;
}

void SharedDispatcher::apply_windows(uint32_t unknown,
                                     const std::function<uint32_t(const Destination&)>& under_way) {
    for (Member& each : members_) {
        if (each.member.durable()) continue;
        const bool told = each.member.window != 0 && each.member.qos != mqtt::QoS::AtMostOnce;
        const uint32_t window = told ? each.member.window : unknown;
        if (each.window == 0) each.credit = -int64_t{under_way(each.member.member)};
        each.credit += int64_t{window} - std::exchange(each.window, window);
    }
}

void SharedDispatcher::use_credit(const Destination& member) {
    Member* found = find(member);
    if (found == nullptr) return;
    if (found->member.durable()) {
        ++found->in_transit;
    } else {
        --found->credit;
    }
}

void SharedDispatcher::set_connected(const Destination& member, bool connected) {
    Member* found = find(member);
    if (found == nullptr || std::exchange(found->connected, connected) == connected) return;
    found->away_since_ms.reset();
    found->recalled = false;
    next_look_ms_ = 0;
}

std::vector<Destination> SharedDispatcher::take_overdue(uint64_t now_ms, uint64_t delay_ms) {
    std::vector<Destination> overdue;
    if (!next_look_ms_ || now_ms < *next_look_ms_) return overdue;
    next_look_ms_.reset();
    const bool any_taker = any_connected();
    for (Member& each : members_) {
        if (each.connected || each.recalled) continue;
        if (!each.away_since_ms) each.away_since_ms = now_ms;
        if (!any_taker) continue;
        const uint64_t due_ms = *each.away_since_ms + delay_ms;
        each.recalled = due_ms <= now_ms;
        if (each.recalled) {
            overdue.push_back(each.member.member);
        } else {
            next_look_ms_ = std::min(due_ms, next_look_ms_.value_or(due_ms));
        }
    }
    return overdue;
}

void SharedDispatcher::all_durable_away() {
    next_look_ms_ = 0;
    for (Member& member : members_)
        member.connected = !member.member.durable();
}

std::optional<mqtt::QoS> SharedDispatcher::granted(const Destination& member) const {
    const auto* found = const_cast<SharedDispatcher*>(this)->find(member);  // reads only
    if (found == nullptr) return std::nullopt;
    return found->member.qos;
}

SharedDispatcher::Rank SharedDispatcher::rank(const Member& member) {
    if (!member.connected) return Rank::Away;
    return member.busy ? Rank::Busy : Rank::Connected;
}

std::optional<std::size_t> SharedDispatcher::from(std::size_t start,
                                                  const SharedMessage& message) const {
    std::optional<std::size_t> best;
    Rank best_rank = Rank::Away;
    for (std::size_t i = 0; i < members_.size(); ++i) {
        const std::size_t at = (start + i) % members_.size();
        const Rank its_rank = rank(members_[at]);
        if (!takes(members_[at], message) || (best && its_rank >= best_rank)) continue;
        best = at;
        best_rank = its_rank;
        if (best_rank == Rank::Connected) break;
    }
    return best;
}

std::optional<std::size_t> SharedDispatcher::preferred_in_part(const SharedMessage& message) {
    const auto count =
        static_cast<uint64_t>(std::ranges::count(members_, message.part, &Member::part));
    if (count == 0) return std::nullopt;
    uint64_t turn = strategy_ == SharedStrategy::Random ? random_.next() : part_turn_++;
    // Other bits than those that have chosen the part.
    if (const auto hash = hash_of(strategy_, message))
        turn = (*hash * 0x9E3779B97F4A7C15ULL) >> 32U;
    std::size_t at = 0;
    for (uint64_t skip = turn % count; members_[at].part != message.part || skip-- > 0;)
        ++at;
    return at;
}

std::size_t SharedDispatcher::preferred(const SharedMessage& message) {
    if (message.part && strategy_ != SharedStrategy::Sticky) {
        if (const auto at = preferred_in_part(message)) return *at;
    }
    switch (strategy_) {
        case SharedStrategy::RoundRobin:
            return next_;
        case SharedStrategy::Random:
            return random_.below(members_.size());
        case SharedStrategy::HashClientId:
            return message.publisher % members_.size();
        case SharedStrategy::HashTopic:
            return message.topic_hash % members_.size();
        case SharedStrategy::Sticky: {
            const auto at = std::ranges::find_if(members_, [this](const Member& m) {
                return favoured_.has_value() && m.member.member == *favoured_;
            });
            if (at == members_.end()) return random_.below(members_.size());
            return static_cast<std::size_t>(at - members_.begin());
        }
    }
    return 0;
}

std::optional<GroupMember> SharedDispatcher::pick(const SharedMessage& message) {
    if (members_.empty()) return std::nullopt;
    std::size_t first = preferred(message);
    // The next member with the grant stands in, always the same, so that a hash keeps its order.
    for (std::size_t left = members_.size();
         left > 0 && !members_[first].member.settings.stores(message.tenant); --left)
        first = (first + 1) % members_.size();
    Member& wanted = members_[first];
    const bool keeps_together =
        strategy_ == SharedStrategy::HashClientId || strategy_ == SharedStrategy::HashTopic ||
        (strategy_ == SharedStrategy::Sticky && favoured_ == wanted.member.member);
    if (keeps_together && wanted.connected && message.denials.empty() && !takes(wanted, message)) {
        // Another queue may have filled its window, so the last pick here says nothing of it.
        if (!wanted.awaited_since_ms) wanted.awaited_since_ms = message.now_ms;
        if (message.now_ms <
            std::max(*wanted.awaited_since_ms, wanted.progress_at_ms) + kPatience_ms)
            return std::nullopt;
    }
    const auto at = from(first, message);
    if (!at) return std::nullopt;
    Member& member = members_[*at];
    if (member.member.durable()) {
        ++member.in_transit;
    } else {
        --member.credit;
    }
    if (message.qos != mqtt::QoS::AtMostOnce) {
        if (message.now_ms >= member.progress_at_ms + kBurstPause_ms) member.burst_bytes = 0;
        member.burst_bytes += message.bytes;
        member.progress_at_ms = message.now_ms;
        member.awaited_since_ms.reset();
    }
    next_ = (*at + 1) % members_.size();
    favoured_ = member.member.member;
    return member.member;
}

void SharedDispatcher::unpick(const Destination& member, uint64_t bytes) {
    Member* found = find(member);
    if (found == nullptr) return;
    if (!found->member.durable()) {
        if (found->credit < found->window) ++found->credit;
        found->burst_bytes -= std::min(bytes, found->burst_bytes);
        if (found->credit == found->window) found->burst_bytes = 0;
    } else if (found->in_transit > 0) {  // of an earlier leader's picks only a window is counted
        --found->in_transit;
        if (std::exchange(found->recalled, false)) next_look_ms_ = 0;  // it may have come later
    }
}

bool SharedDispatcher::takes(const Member& member, const SharedMessage& message) {
    if (message.denials.contains(member.id) || !member.member.settings.stores(message.tenant))
        return false;
    if (message.qos == mqtt::QoS::AtMostOnce) return true;
    if (member.member.durable()) return member.connected && member.room > member.in_transit;
    const bool pauses = message.bytes > 0 && member.burst_bytes >= kBurstBytes &&
                        message.now_ms < member.progress_at_ms + kBurstPause_ms;
    return member.credit > 0 && !pauses;
}

void SharedDispatcher::set_room(const Destination& member, uint32_t room, uint64_t now_ms) {
    Member* found = find(member);
    if (found == nullptr) return;
    if (room > found->room) found->progress_at_ms = now_ms;
    found->room = room;
}

bool SharedDispatcher::hears(const Destination& member, Term term) {
    Member* found = find(member);
    if (found == nullptr || term < found->term) return false;
    found->term = term;
    return true;
}

GroupParts SharedDispatcher::assign_parts(ShardId home, const ShardLayout& layout) {
    std::map<ShardId, uint32_t> sizes;
    for (Member& each : members_)
        ++sizes[each.part.emplace(part_of(each.member, home, layout))];
    return GroupParts(sizes);
}

SharedDispatcher::PartStatus SharedDispatcher::status_of(ShardId part) const {
    PartStatus status;
    for (const Member& each : members_) {
        if (each.part != part) continue;
        status = {true, status.any_connected || each.connected, takes(each, {})};
        if (status.any_takes) break;
    }
    return status;
}

void SharedDispatcher::set_busy(const std::function<bool(ShardId)>& busy) {
    for (Member& each : members_)
        each.busy = each.part && busy(*each.part);
}

uint64_t SharedDispatcher::idle_room() const {
    uint64_t room = 0;
    for (const Member& each : members_) {
        if (each.busy || !takes(each, {})) continue;
        room += each.member.durable() ? each.room - each.in_transit
                                      : static_cast<uint64_t>(each.credit);
    }
    return room;
}

bool SharedDispatcher::any_takes(Denials except, mqtt::TenantKey tenant) const {
    const SharedMessage message{.denials = except, .tenant = tenant};
    return std::ranges::any_of(members_, [&](const Member& each) { return takes(each, message); });
}

bool SharedDispatcher::all_in(Denials denials, bool only_connected, mqtt::TenantKey tenant) const {
    return std::ranges::all_of(members_, [&](const Member& each) {
        return (only_connected && !each.connected) || denials.contains(each.id) ||
               !each.member.settings.stores(tenant);
    });
}

bool SharedDispatcher::any_barred(mqtt::TenantKey tenant) const {
    return any_limited_ && std::ranges::any_of(members_, [tenant](const Member& each) {
               return !each.member.settings.stores(tenant);
           });
}

bool SharedDispatcher::any_granted(mqtt::TenantKey tenant) const {
    return granted_.covers(tenant);
}

void SharedDispatcher::set_stranded(const Destination& member, uint32_t messages) {
    if (Member* found = find(member)) found->stranded = messages;
}

uint64_t SharedDispatcher::stranded() const {
    uint64_t sum = 0;
    for (const Member& each : members_)
        sum += each.stranded;
    return sum;
}

std::size_t SharedDispatcher::connected() const {
    return static_cast<std::size_t>(std::ranges::count_if(members_, &Member::connected));
}

bool SharedDispatcher::any_connected() const {
    return std::ranges::any_of(members_, &Member::connected);
}

}  // namespace quorate::cluster
