#include "cluster/sessions/suspensions.h"

#include <algorithm>

#include "cluster/topics/destination.h"
#include "proto/mqtt/topic.h"

namespace quorate::cluster {
namespace {

constexpr auto kRightLists = {&Suspensions::filters, &Suspensions::topics};

Suspensions::State state_in(const Suspensions::Rights& rights, std::string_view name) {
    const auto found = rights.find(name);
    return found != rights.end() ? found->second.state : Suspensions::State::Allowed;
}

}  // namespace

bool Suspensions::matches(std::string_view whole_filter, std::string_view topic) {
    const auto group = shared_group_of(whole_filter);
    return mqtt::filter_matches(group ? filter_of_group(*group) : whole_filter, topic);
}

bool Suspensions::withholds(std::string_view topic) const {
    if (state_in(topics, topic) == State::Suspended) return true;
    bool suspended = false;
    for (const auto& [filter, right] : filters) {
        if (right.state == State::Lapsed || !matches(filter, topic)) continue;
        if (right.state == State::Allowed) return false;
        suspended = true;
    }
    return suspended;
}

bool Suspensions::has_lapsed(std::string_view topic) const {
    return state_in(topics, topic) == State::Lapsed ||
           std::ranges::any_of(filters, [topic](const auto& each) {
               return each.second.state == State::Lapsed && matches(each.first, topic);
           });
}

Suspensions::State Suspensions::state_of(std::string_view filter) const {
    return state_in(filters, filter);
}

bool Suspensions::any(State state) const {
    const auto has_it = [state](const auto& each) { return each.second.state == state; };
    return std::ranges::any_of(filters, has_it) || std::ranges::any_of(topics, has_it);
}

std::size_t Suspensions::bytes() const {
    constexpr std::size_t kEntryOverhead = 64;
    std::size_t sum = 0;
    for (const auto list : kRightLists) {
        for (const auto& [name, right] : this->*list)
            sum += name.size() + kEntryOverhead;
    }
    return sum;
}

Suspensions Suspensions::widened(const Suspensions& goal) const {
    if (!any(State::Suspended)) return goal;
    Suspensions step = *this;
    std::erase_if(step.filters, [&goal](const auto& each) {
        return each.second.state == State::Allowed && !goal.filters.contains(each.first);
    });
    for (const auto list : kRightLists) {
        for (const auto& [name, right] : goal.*list) {
            if (right.state == State::Suspended) (step.*list)[name] = right;
        }
    }
    return step;
}

Suspensions Suspensions::restored(const Suspensions& goal) const {
    Suspensions step = goal;
    for (const auto list : kRightLists) {
        for (auto& [name, right] : step.*list) {
            if (right.state == State::Lapsed && state_in(this->*list, name) == State::Suspended)
                right.state = State::Suspended;
        }
    }
    return step;
}

void Suspensions::date(const Suspensions& earlier, int64_t now_ms) {
    for (const auto list : kRightLists) {
        for (auto& [name, right] : this->*list) {
            const bool lost_before = state_in(earlier.*list, name) != State::Allowed;
            right.since_ms = lost_before ? (earlier.*list).find(name)->second.since_ms : now_ms;
        }
    }
}

void Suspensions::shift(int64_t by_ms) {
    for (const auto list : kRightLists) {
        for (auto& [name, right] : this->*list)
            right.since_ms += by_ms;
    }
}

void Suspensions::write(RecordWriter& out) const {
    for (const auto list : kRightLists) {
        out.u32(static_cast<uint32_t>((this->*list).size()));
        for (const auto& [name, right] : this->*list) {
            out.text(name);
            out.u8(static_cast<uint8_t>(right.state));
            out.u8(static_cast<uint8_t>(right.qos));
            out.u64(static_cast<uint64_t>(right.since_ms));
        }
    }
}

Suspensions Suspensions::read(RecordReader& in) {
    constexpr int64_t kTimeMax = int64_t{1} << 60U;  // so that no shift() overflows
    Suspensions all;
    for (const auto list : kRightLists) {
        Rights& rights = all.*list;
        for (uint32_t left = in.u32(); left > 0 && !in.failed(); --left) {
            const std::string_view name = in.text();
            const uint8_t state = in.u8();
            const uint8_t qos = in.u8();
            const auto since_ms = static_cast<int64_t>(in.u64());
            const bool named = list == &Suspensions::filters
                                   ? mqtt::parse_filter(name).has_value()
                                   : mqtt::valid_topic_name(name) && state != 0;
            if (!named || state > static_cast<uint8_t>(State::Lapsed) || qos > 2 ||
                since_ms > kTimeMax || since_ms < -kTimeMax ||
                (!rights.empty() && rights.rbegin()->first >= name)) {
                in.fail();
                break;
            }
            rights.emplace(name,
                           Right{static_cast<State>(state), static_cast<mqtt::QoS>(qos), since_ms});
        }
    }
    return all;
}

}  // namespace quorate::cluster
