#include "tests/sim/whole/checkers/account.h"

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <string_view>
#include <tuple>

#include <fmt/format.h>

#include "proto/mqtt/topic.h"
#include "tests/sim/whole/backlog/mistakes.h"

namespace quorate::sim::whole {
namespace {

using mqtt::QoS;

std::size_t slots_held(const Reader& reader) {
    if (!reader.connected()) return reader.options().durable ? reader.options().window : 0U;
    if (reader.pace() == Pace::Hung) return reader.options().window;
    return reader.pace() == Pace::SkipsOne ? 1 : 0;
}

// All readers subscribe before the first message, so one that has kept its session and its
// subscription has been a member throughout.
bool may_have_been_alone(const Reader& member, const std::vector<const Reader*>& readers) {
    return std::ranges::none_of(readers, [&](const Reader* other) {
        return other != &member && other->sessions_ended() == 0 &&
               other->subscribed_at() != Reader::kNever;
    });
}

bool may_have_expired(const Publication& message, Micros now) {
    return message.expiry_s != 0 && now >= message.sent + message.expiry_s * kSecond_us;
}

}  // namespace

Micros Account::owed_since() const {
    Micros oldest = Reader::kNever;
    for (const Reader* reader : readers_) {
        if (reader->qos() == QoS::AtMostOnce) return Reader::kNever;
        oldest = std::min(oldest, reader->subscribed_at());
    }
    return oldest < checkpoint_ ? owed_since_ : oldest;
}

void Account::checkpoint() {
    owed_since_ = owed_since();
    checkpoint_ = stage_.now();
}

// Deliveries that may have begun go to no other member [MQTT-4.8.2-5].
uint64_t Account::qos2_at_risk() const {
    uint64_t sum = 0;
    for (const Reader* reader : readers_) {
        if (shared() && reader->qos() == QoS::ExactlyOnce)
            sum += uint64_t{reader->sessions_ended()} * reader->options().window;
    }
    return sum;
}

std::vector<Receipt> Account::live_receipts(const Reader& reader) const {
    std::vector<Receipt> live;
    for (const Receipt& each : reader.receipts()) {
        if (!each.retained && mqtt::filter_matches(filter_, journal_[each.message].topic))
            live.push_back(each);
    }
    falsify_live(stage_.plan.backlog_mistake, journal_, *this, live);
    return live;
}

Account::Balance Account::balance() const {
    std::vector<bool> consumed(journal_.size());
    for (const Reader* reader : readers_) {
        for (const Receipt& each : live_receipts(*reader)) {
            if (each.consumed) consumed[each.message] = true;
        }
    }
    const Micros since = owed_since();
    const uint64_t at_risk = qos2_at_risk();
    const uint32_t packet_max = readers_.front()->options().packet_max;
    Balance out;
    for (std::size_t message = 0; message < journal_.size(); ++message) {
        const Publication& each = journal_[message];
        if (!each.acknowledged || each.sent <= since || !mqtt::filter_matches(filter_, each.topic))
            continue;
        if (consumed[message]) {
            ++out.delivered;
        } else if (packet_max != 0 && each.padding > packet_max) {
            ++out.excused.too_large;
        } else if (may_have_expired(each, stage_.now())) {
            ++out.excused.expired;
            if (each.qos == QoS::ExactlyOnce) out.expired_qos2.push_back(message);
        } else if (each.qos == QoS::ExactlyOnce && out.excused.session_ended < at_risk) {
            ++out.excused.session_ended;
        } else {
            out.missing.push_back(message);
        }
    }
    return out;
}

bool Account::has_healthy_reader() const {
    return std::ranges::any_of(readers_, [](const Reader* reader) {
        return reader->subscribed_at() != Reader::kNever &&
               slots_held(*reader) < reader->options().window;
    });
}

std::size_t Account::stuck_slots() const {
    const auto& limits = stage_.plan.limits;
    const bool hashed = cluster::hash_of(limits.strategy, {}).has_value();
    std::size_t sum = 0;
    for (const Reader* reader : readers_) {
        // While its group is ordered, a clean member keeps the windows of both its part and the
        // home. It does not return them when another member joins.
        const bool ordered = hashed || may_have_been_alone(*reader, readers_);
        const bool twice = limits.spread_period_ms != 0 && ordered &&
                           reader->pace() == Pace::Hung && !reader->options().durable;
        sum += slots_held(*reader) * (twice ? 2 : 1);
    }
    return sum;
}

std::string Account::describe_missing(const Balance& balance) const {
    // In the order of Pace.
    constexpr std::array<std::string_view, 4> kPaces = {"", " slow", " hung", " skipping one"};
    std::string out =
        fmt::format("{} has {} and lacks {}, first {}", subscription(), balance.delivered,
                    balance.missing.size(), describe(journal_, balance.missing.front()));
    for (const Reader* reader : readers_) {
        out += fmt::format("; {} at QoS {}{}{}, connections {}", describe(reader->options()),
                           static_cast<int>(reader->qos()),
                           kPaces[static_cast<std::size_t>(reader->pace())],
                           reader->away() ? " away" : "", reader->connections());
    }
    return out;
}

std::string Account::duplicate() const {
    std::map<std::pair<std::size_t, uint32_t>, const Reader*> first;
    for (const Reader* reader : readers_) {
        for (const Receipt& each : live_receipts(*reader)) {
            if (each.qos != QoS::ExactlyOnce) continue;
            const auto [at, fresh] =
                first.try_emplace({each.message, shared() ? 0 : each.session}, reader);
            if (fresh) continue;
            return fmt::format("{} delivers {} to {} and to {}", subscription(),
                               describe(journal_, each.message), describe(at->second->options()),
                               describe(reader->options()));
        }
    }
    return "";
}

std::string Account::disorder() const {
    if (shared()) return "";
    std::set<std::size_t> seen;
    std::map<std::tuple<std::string_view, std::string_view, QoS>, std::size_t> newest;
    for (const Receipt& each : live_receipts(*readers_.front())) {
        const Publication& sent = journal_[each.message];
        if (!seen.insert(each.message).second || each.qos == QoS::AtMostOnce) continue;
        if (!sent.acknowledged || sent.maybe_refused) continue;
        // Its first copy may have come before the subscription, or have expired in its place.
        const bool missed = sent.sent <= each.subscribed_at || may_have_expired(sent, stage_.now());
        if (missed && sent.sent_again) continue;
        std::size_t& last = newest[{sent.publisher, sent.topic, sent.qos}];
        if (each.message < last) {
            return fmt::format("{} gets {} after {}", describe(readers_.front()->options()),
                               describe(journal_, each.message), describe(journal_, last));
        }
        last = each.message;
    }
    return "";
}

}  // namespace quorate::sim::whole
