#include "cluster/stream/owner_gate.h"

#include "cluster/mutants.h"

namespace quorate::cluster {

void OwnerGate::lead(Term term) {
    follow();
    term_ = term;
    leading_ = true;
}

void OwnerGate::first_entry_applied(Term term) {
    if (leading_ && term == term_) ready_ = true;
}

void OwnerGate::follow() {
    leading_ = ready_ = false;
    open_.clear();
    witnessed_ = 0;
    wanted_ = 0;
    round_.reset();
}

bool OwnerGate::may_act(const ActGate& tables, BootTime meta, BootTime wildcards,
                        BootTime now) const {
    return tables.check(meta, wildcards, now).has_value() && leading_ && ready_;
}

bool OwnerGate::open(uint64_t token, bool witnessed) {
    if (!accepts()) return false;
    Open entry;
    // The mutant lets a publish join the round that was under way when it was read.
    if (mutated(RuleMutant::OldConfirmation) && round_) entry.confirmation = Confirmation::Begun;
    if (witnessed || mutated(RuleMutant::AnswerUnconfirmed))
        entry.confirmation = Confirmation::Done;
    if (!open_.emplace(token, entry).second) return false;
    if (entry.confirmation == Confirmation::Wanted) ++wanted_;
    return true;
}

void OwnerGate::answer_if_done(std::map<uint64_t, Open>::iterator at,
                               std::vector<uint64_t>& answers) {
    const bool complete = at->second.complete || mutated(RuleMutant::AnswerIncomplete);
    if (!complete || at->second.confirmation != Confirmation::Done) return;
    answers.push_back(at->first);
    open_.erase(at);
}

void OwnerGate::complete(uint64_t token, std::vector<uint64_t>& answers) {
    const auto found = open_.find(token);
    if (found == open_.end()) return;
    found->second.complete = true;
    if (found->second.confirmation == Confirmation::Asked) {
        found->second.confirmation = Confirmation::Wanted;
        ++wanted_;
    }
    answer_if_done(found, answers);
}

void OwnerGate::stale() {
    follow();
}

bool OwnerGate::wants_confirmation(uint64_t token) const {
    const auto found = open_.find(token);
    return found != open_.end() && found->second.confirmation == Confirmation::Wanted;
}

void OwnerGate::await_witness(uint64_t token) {
    const auto found = open_.find(token);
    if (found == open_.end() || found->second.confirmation != Confirmation::Wanted) return;
    found->second.confirmation = Confirmation::Asked;
    --wanted_;
}

void OwnerGate::witnessed(uint64_t token, std::vector<uint64_t>& answers) {
    const uint64_t last = mutated(RuleMutant::OldWitness) ? UINT64_MAX : token;
    for (auto at = open_.upper_bound(witnessed_); at != open_.end() && at->first <= last;) {
        const auto next = std::next(at);
        if (at->second.confirmation == Confirmation::Wanted) --wanted_;
        at->second.confirmation = Confirmation::Done;
        witnessed_ = at->first;
        answer_if_done(at, answers);
        at = next;
    }
}

bool OwnerGate::wants_round() const {
    return leading_ && ready_ && !round_ && wanted_ > 0;
}

void OwnerGate::round_begun(uint64_t id) {
    round_ = id;
    for (auto& [token, entry] : open_) {
        if (entry.confirmation != Confirmation::Done) entry.confirmation = Confirmation::Begun;
    }
    wanted_ = 0;
}

void OwnerGate::round_confirmed(uint64_t id, std::vector<uint64_t>& answers) {
    if (!round_ || *round_ != id) return;
    round_.reset();
    for (auto at = open_.begin(); at != open_.end();) {
        const auto next = std::next(at);
        if (at->second.confirmation == Confirmation::Begun) {
            at->second.confirmation = Confirmation::Done;
            answer_if_done(at, answers);
        }
        at = next;
    }
}

void OwnerGate::round_failed(uint64_t id) {
    if (!round_ || *round_ != id) return;
    round_.reset();
    for (auto& [token, entry] : open_) {
        if (entry.confirmation != Confirmation::Begun) continue;
        entry.confirmation = Confirmation::Wanted;
        ++wanted_;
    }
}

}  // namespace quorate::cluster
