#include "cluster/worker/leader/delayed_picker.h"

#include <algorithm>

namespace quorate::cluster {
namespace {

constexpr std::size_t kPacedAccountsMax = 256;
// These two bound the work of one pick(), and what it adds to the outbox.
constexpr uint32_t kDelayedReadsMax = 1024;
constexpr uint64_t kDelayedReadBytesMax = uint64_t{4} << 20U;

bool joins(const TopicHold& line, const mqtt::MessageView& message) {
    return line.filters.empty() ? line.account == Account::number_of(message)
                                : message.qos != mqtt::QoS::AtMostOnce && line.covers(message);
}

}  // namespace

void DelayedPicker::pace(uint64_t account, ClusterTime until) {
    if (paced_.size() >= kPacedAccountsMax && !paced_.contains(account)) return;
    paced_[account] = std::max(paced_[account], until);
}

void DelayedPicker::clear() {
    paced_.clear();
    lines_.clear();
    seen_ = last_picked_ = {};
}

std::optional<ClusterTime> DelayedPicker::free_at(const TopicHold& blocker) const {
    if (!blocker.filters.empty())
        return holds_.has(blocker) ? std::nullopt : std::optional(ClusterTime());
    const auto paced = paced_.find(blocker.account);
    return paced != paced_.end() ? paced->second : ClusterTime();
}

std::optional<TopicHold> DelayedPicker::blocker_of(const mqtt::MessageView& message) const {
    const TopicHold* const hold =
        message.qos != mqtt::QoS::AtMostOnce ? holds_.covering(message) : nullptr;
    if (hold != nullptr) return *hold;
    const uint64_t account = Account::number_of(message);
    return paced_.contains(account) ? std::optional(TopicHold{.account = account}) : std::nullopt;
}

std::optional<ClusterTime> DelayedPicker::next(const ShardState& state) const {
    std::optional<ClusterTime> first = state.next_delayed(lines_.empty() ? DelayedKey() : seen_);
    for (const Line& line : lines_) {
        if (const auto at = free_at(line.blocker)) first = std::min(*at, first.value_or(*at));
    }
    return first;
}

Status DelayedPicker::pick(const ShardState& state, ClusterTime now, uint32_t most,
                           ReleaseDelayed& out) {
    // The outbox's room is known only when the last choice has been applied.
    if (state.delayed().all().contains(last_picked_)) return {};
    std::erase_if(paced_, [now](const auto& each) { return each.second <= now; });
    if (lines_.empty()) seen_ = {};
    const bool may_choose = state.limits().has(ShardRules::KeptMessages);
    if (lines_.empty() && paced_.empty() && !(may_choose && holds_.any())) {
        out.messages = state.delayed_due(now, most);
        return {};
    }
    read_bytes_ = 0;
    most = std::min(most, kDelayedReadsMax / 2);
    Status read;
    for (Line& line : lines_) {
        if (read.ok() && free_at(line.blocker) == ClusterTime())
            read = pick_from(line, state, std::max<std::size_t>(most / lines_.size(), 1), out);
    }
    std::erase_if(lines_, [](const Line& line) { return line.keys.empty(); });
    if (read.ok()) read = pick_new(state, out.keys.size() + most, out);
    if (!out.keys.empty()) last_picked_ = out.keys.back();
    return read;
}

Status DelayedPicker::pick_from(Line& line, const ShardState& state, std::size_t most,
                                ReleaseDelayed& out) {
    for (uint32_t steps = 0; most > 0 && !line.keys.empty() && steps < kDelayedReadsMax &&
                             read_bytes_ < kDelayedReadBytesMax;
         ++steps) {
        const DelayedKey key = line.keys.front();
        if (state.delayed().all().contains(key)) {  // Otherwise it was cancelled.
            std::optional<TopicHold> blocker;
            const DelayedKey before{key.due, BodyId(key.body.value() - 1)};
            Status read = state.read_delayed(before, state.now(), [&](const DelayedView& each) {
                blocker = blocker_of(each.message);
                read_bytes_ += each.message.payload.size();
                return false;
            });
            if (blocker) line.blocker = *blocker;
            if (blocker || !read.ok()) return read;
            out.keys.push_back(key);
            --most;
        }
        line.keys.pop_front();
    }
    return {};
}

// Only what is due by the state's own time is looked at. No later command can then add a message
// below seen_.
Status DelayedPicker::pick_new(const ShardState& state, std::size_t most, ReleaseDelayed& out) {
    uint32_t reads = 0;
    const auto goes_on = [&] {
        return out.keys.size() < most && reads < kDelayedReadsMax &&
               read_bytes_ < kDelayedReadBytesMax &&
               state.next_delayed(seen_).value_or(state.now().next()) <= state.now();
    };
    if (!goes_on()) return {};
    return state.read_delayed(seen_, state.now(), [&](const DelayedView& each) {
        seen_ = each.key;
        ++reads;
        read_bytes_ += each.message.payload.size();
        const auto line = std::ranges::find_if(
            lines_, [&each](const Line& one) { return joins(one.takes, each.message); });
        if (line != lines_.end()) {
            line->keys.push_back(each.key);
        } else if (const auto blocker = blocker_of(each.message)) {
            lines_.push_back({*blocker, *blocker, {each.key}});
        } else {
            out.keys.push_back(each.key);
        }
        return goes_on();
    });
}

}  // namespace quorate::cluster
