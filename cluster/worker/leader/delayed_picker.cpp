#include "cluster/worker/leader/delayed_picker.h"

#include <algorithm>

#include "proto/base/hash.h"
#include "proto/mqtt/origin.h"

namespace quorate::cluster {
namespace {

constexpr std::size_t kPacedAccountsMax = 256;
// These two bound the work of one pick(), and what it adds to the outbox.
constexpr uint32_t kDelayedReadsMax = 1024;
constexpr uint64_t kDelayedReadBytesMax = uint64_t{4} << 20U;

bool joins(const SourceHolds& holds, const TopicHold& line, const mqtt::MessageView& message) {
    return line.filters.empty()
               ? line.account == Account::number_of(message)
               : message.qos != mqtt::QoS::AtMostOnce && holds.covers(line, message);
}

}  // namespace

void DelayedPicker::pace(uint64_t account, ClusterTime until) {
    if (paced_.size() >= kPacedAccountsMax && !paced_.contains(account)) return;
    paced_[account] = std::max(paced_[account], until);
}

uint64_t DelayedPicker::denied() const {
    uint64_t messages = 0;
    for (const auto& [cause, keys] : denied_)
        messages += keys.size();
    return messages;
}

void DelayedPicker::clear() {
    paced_.clear();
    lines_.clear();
    denied_.clear();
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
    std::optional<ClusterTime> first = state.next_delayed(any_waits() ? seen_ : DelayedKey());
    if (!denied_.empty()) first = std::min(denied_due_, first.value_or(denied_due_));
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
    if (!any_waits()) seen_ = {};
    now_ = now;
    read_bytes_ = 0;
    const bool may_choose = state.limits().has(ShardRules::KeptMessages);
    if (!any_waits() && paced_.empty() && !(may_choose && holds_.any())) {
        const uint32_t due = state.delayed_due(now, most);
        if (!may_choose || rights_ == nullptr || due == 0) {
            out.messages = due;
            return {};
        }
        Status allowed = pick_allowed(state, due, out);
        if (!allowed.ok() || !out.keys.empty()) return allowed;
        read_bytes_ = 0;
    }
    most = std::min(most, kDelayedReadsMax / 2);
    Status read = pick_denied(state, most, out);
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
            bool denied = false;
            const DelayedKey before{key.due, BodyId(key.body.value() - 1)};
            Status read = state.read_delayed(before, state.now(), [&](const DelayedView& each) {
                blocker = blocker_of(each.message);
                denied = !blocker && set_aside(state, each);
                read_bytes_ += each.message.payload.size();
                return false;
            });
            if (blocker) line.blocker = *blocker;
            if (blocker || !read.ok()) return read;
            if (!denied) out.keys.push_back(key);
            --most;
        }
        line.keys.pop_front();
    }
    return {};
}

bool DelayedPicker::awaits_right(const ShardState& state, const DelayedView& due) const {
    const std::string_view author = due.message.author;
    if (rights_ == nullptr || author.empty() || author == mqtt::kTrustedAuthor ||
        !state.limits().has(ShardRules::KeptMessages))
        return false;
    const DelayedKey before{due.key.due, BodyId(due.key.body.value() - 1)};
    const ClusterTime since = std::min(state.next_delayed(before).value_or(now_), now_);
    return (*rights_)(
        due.message, std::chrono::milliseconds(static_cast<int64_t>(now_.value() - since.value())));
}

bool DelayedPicker::set_aside(const ShardState& state, const DelayedView& due) {
    const uint64_t stream = hash64(due.message.topic, due.message.publisher);
    if (!denied_.contains(stream) && !awaits_right(state, due)) return false;
    denied_[stream].insert(due.key);
    return true;
}

Status DelayedPicker::pick_allowed(const ShardState& state, uint32_t due, ReleaseDelayed& out) {
    return state.read_delayed({}, state.now(), [&](const DelayedView& each) {
        if (awaits_right(state, each)) return false;
        read_bytes_ += each.message.payload.size();
        out.keys.push_back(each.key);
        last_picked_ = each.key;
        return out.keys.size() < due && read_bytes_ < kDelayedReadBytesMax;
    });
}

// One whose time is up leaves like any other, and the outbox then drops it as denied.
Status DelayedPicker::pick_denied(const ShardState& state, std::size_t most, ReleaseDelayed& out) {
    constexpr uint64_t kRoundEveryMs = 1000;
    if (now_ < denied_due_) return {};
    auto line = denied_.lower_bound(next_denied_);
    for (uint32_t steps = 0; line != denied_.end(); ++steps) {
        next_denied_ = line->first;
        if (out.keys.size() >= most || steps == kDelayedReadsMax ||
            read_bytes_ >= kDelayedReadBytesMax)
            return {};
        const DelayedKey key = *line->second.begin();
        bool waits = false;
        if (state.delayed().all().contains(key)) {  // Otherwise it was cancelled.
            const DelayedKey before{key.due, BodyId(key.body.value() - 1)};
            Status read = state.read_delayed(before, state.now(), [&](const DelayedView& each) {
                waits = blocker_of(each.message) || awaits_right(state, each);
                read_bytes_ += each.message.payload.size();
                return false;
            });
            if (!read.ok()) return read;
            if (!waits) out.keys.push_back(key);
        }
        if (waits) {
            ++line;
        } else if (line->second.erase(key); line->second.empty()) {
            line = denied_.erase(line);
        }
    }
    next_denied_ = 0;
    denied_due_ = ClusterTime(now_.value() + kRoundEveryMs);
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
            lines_, [&](const Line& one) { return joins(holds_, one.takes, each.message); });
        if (line != lines_.end()) {
            line->keys.push_back(each.key);
        } else if (const auto blocker = blocker_of(each.message)) {
            lines_.push_back({*blocker, *blocker, {each.key}});
        } else if (!set_aside(state, each)) {
            out.keys.push_back(each.key);
        }
        return goes_on();
    });
}

}  // namespace quorate::cluster
