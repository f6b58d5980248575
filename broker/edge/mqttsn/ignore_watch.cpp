#include "broker/edge/mqttsn/ignore_watch.h"

#include <algorithm>
#include <utility>

namespace quorate::broker::mqttsn {
namespace {

constexpr uint16_t kDoubtfulFrom = 2;
// Ordinary loss rarely needs more repeats, and a probe costs the client's battery. So without a
// doubt only the last two are probed, before the client would be lost.
constexpr uint32_t kProbeFromRepeat = 3;
// For a request like one that was given up, so that a backlog of them does not take hours.
constexpr uint32_t kProofsForALikeOne = 3;
constexpr uint32_t kHintsWithoutLimit = 4;
// Stands for the size of REGISTER and PUBREL, which are not ignored for their size.
constexpr uint16_t kAnySize = 1;
// In the place of that size: no REGACK is expected, but on less evidence than giving up takes.
constexpr uint16_t kNoRegack = 2;

void count_up(uint16_t& count) {
    if (count < UINT16_MAX) ++count;
}

}  // namespace

UnansweredByKind IgnoreWatch::result(bool visit) const {
    UnansweredByKind result = unanswered_;
    if (!open_) return result;
    Unanswered& open = result.at(kind_);
    if (visit) count_up(open.visits);
    if (proved_) {
        count_up(open.ignored);
        count_up(open.proved);
    }
    return result;
}

void IgnoreWatch::begin(Asked kind, uint32_t subject, std::size_t size) {
    kind_ = static_cast<uint8_t>(kind);
    size_ = kind == Asked::Publish ? static_cast<uint16_t>(size) : kAnySize;
    if (current().subject != subject) {
        current() = {.subject = subject, .given_up = current().given_up};
        hints_ = 0;
    }
    open_ = true;
    hinted_ = proved_ = false;
}

bool IgnoreWatch::like_one_given_up() const {
    return current().given_up != 0 && size_ >= current().given_up;
}

bool IgnoreWatch::doubtful() const {
    if (kind_ == static_cast<uint8_t>(Asked::Register) && current().given_up != 0) return true;
    return current().ignored >= kDoubtfulFrom || current().visits >= kDoubtfulFrom ||
           like_one_given_up();
}

bool IgnoreWatch::wants_probe(uint32_t repeats, uint32_t retries) const {
    if (current().visits >= kDoubtfulFrom || like_one_given_up()) return true;
    if (repeats >= kProbeFromRepeat && repeats + 1 >= retries) return true;
    return repeats > 0 && (doubtful() || kind_ == static_cast<uint8_t>(Asked::Register));
}

bool IgnoreWatch::on_timeout() {
    const bool proved = std::exchange(proved_, false);
    const bool hinted = std::exchange(hinted_, false);
    const uint32_t hints_max = limit_ != 0 ? std::max(limit_ / 3, 1U) : kHintsWithoutLimit;
    if (proved) {
        count_up(current().proved);
        count_up(current().ignored);
    } else if (hinted && hints_ < hints_max) {
        ++hints_;
        count_up(current().ignored);
    }
    return proved;
}

bool IgnoreWatch::exhausted() const {
    return limit_ != 0 && (current().ignored >= limit_ ||
                           (like_one_given_up() && current().proved >= kProofsForALikeOne));
}

void IgnoreWatch::on_answered() {
    const bool smaller = kind_ == static_cast<uint8_t>(Asked::Publish) && !like_one_given_up();
    current() = {.given_up = smaller ? current().given_up : uint16_t{0}};
    open_ = hinted_ = proved_ = false;
}

void IgnoreWatch::give_up() {
    current() = {.given_up = like_one_given_up() ? current().given_up : size_};
    open_ = false;
}

void IgnoreWatch::expect_no_regack() {
    uint16_t& given_up = unanswered_.at(static_cast<std::size_t>(Asked::Register)).given_up;
    if (given_up == 0) given_up = kNoRegack;
}

void IgnoreWatch::expect_regack() {
    unanswered_.at(static_cast<std::size_t>(Asked::Register)) = {};
}

}  // namespace quorate::broker::mqttsn
