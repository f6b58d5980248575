#include "broker/connector/sink/inquiry.h"

#include <algorithm>
#include <cstddef>

#include "broker/connector/sink/mutants.h"

namespace quorate::broker::connector {
namespace {

constexpr Inquiry::Time kUnroutablePatience{15'000};
constexpr Inquiry::Time kUnansweredPatience{5'000};
constexpr unsigned kUnansweredFailures = 3;
constexpr uint64_t kUnansweredCost = 5;  // of the ration; the far side may be overloaded
constexpr Inquiry::Time kRoundMax{1'000};
constexpr Inquiry::Time kLaterPassInterval{5'000};
constexpr Inquiry::Time kConvictionMemory = std::chrono::minutes(10);

}  // namespace

bool Inquiry::on_head_failed(Time now, uint64_t head, Failure failure, Failure before) {
    if (mutated(SinkMutant::BlameWithoutWitness)) return true;
    const bool witnessed = is_witnessed(head) && failure == before;
    if (!witnessed && (head != case_.head || case_.witness != 0)) {
        case_ = {};
        case_.opened = now;
        case_.tried = head;
    }
    if (head != case_.head) case_.failures = 0;
    case_.head = head;
    case_.failure = failure;
    case_.round_began = now;
    ++case_.failures;
    const bool ripe = now >= patient_until() &&
                      (failure != Failure::Unanswered || case_.failures >= kUnansweredFailures);
    case_.searching = ripe && !witnessed;
    if (!ripe || !witnessed) return false;
    if (!convicted_lately(failure)) longest_search_ = 0;
    longest_search_ = std::max(longest_search_, case_.spent);
    convicted_at_.at(static_cast<std::size_t>(failure)) = now;
    case_.head = 0;
    return true;
}

std::optional<uint64_t> Inquiry::witness_behind(Time now, uint64_t newest) const {
    // The head gets its turn even if each witness takes a timeout.
    if (!case_.searching || newest == case_.head || now - case_.round_began > kRoundMax)
        return std::nullopt;
    if (case_.tried < newest) {
        if (case_.spent >= ration(now)) return std::nullopt;
        return case_.tried;
    }
    // They may have failed for the set-up, and only the head for its own fault.
    if (now < case_.retry_at) return std::nullopt;
    return case_.retried < newest ? std::max(case_.head, case_.retried) : case_.head;
}

void Inquiry::on_witness_failed(Time now, uint64_t witness, Failure failure) {
    case_.retry_at = now + kLaterPassInterval;
    if (witness <= case_.tried) {
        case_.retried = witness;
        return;
    }
    case_.tried = witness;
    if (failure != Failure::None)
        case_.spent += failure == Failure::Unanswered ? kUnansweredCost : 1;
}

void Inquiry::on_witness_accepted(uint64_t witness) {
    case_.witness = witness;
    case_.failures = 0;
    case_.searching = false;
}

bool Inquiry::on_outage() {
    return case_.failure == Failure::Unanswered && ++case_.outages > 1;
}

Inquiry::Time Inquiry::patient_until() const {
    if (convicted_lately(case_.failure)) return case_.opened;
    if (case_.failure == Failure::Unroutable) return case_.opened + kUnroutablePatience;
    if (case_.failure == Failure::Unanswered) return case_.opened + kUnansweredPatience;
    return case_.opened;
}

bool Inquiry::convicted_lately(Failure failure) const {
    const std::optional<Time>& at = convicted_at_.at(static_cast<std::size_t>(failure));
    return at && case_.opened - *at < kConvictionMemory;
}

// 2 at once, 72 within 10 s and a window of 4,000 within 90 s. Eight times as many if they cannot
// overtake.
uint64_t Inquiry::ration(Time now) const {
    const auto ms = static_cast<uint64_t>(
        std::clamp<Time>(now - patient_until(), Time(0), std::chrono::hours(1)).count());
    const uint64_t earned = 2 + ms / 500 + ms * ms / 2'000'000;
    return earned * (probes_store_ ? 1 : 8) +
           (convicted_lately(case_.failure) ? 4 * longest_search_ : 0);
}

}  // namespace quorate::broker::connector
