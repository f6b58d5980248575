#include "tests/sim/sinks/checker.h"

#include <algorithm>

#include "proto/base/hash.h"

namespace quorate::sim::sinks {

void Checker::fail(const std::string& violation) {
    if (violation_.empty()) violation_ = violation;
}

void Checker::on_stored(const Row& row, bool witness) {
    const std::string name = "message " + std::to_string(row.serial);
    trace_ = hash64(row.stream, trace_ + row.serial);
    if (row.topic != kGood) fail(name + " must not be stored");
    const Key key{row.stream, row.serial};
    const auto [known, first] = ids_.try_emplace(key, row.id);
    if (const auto found = witnesses_.find(key); found != witnesses_.end()) {
        found->second = false;
        if (!witness) witnesses_.erase(found);
    }
    if (!first) {
        ++repeats_;
        if (exactly_once_) fail(name + " is stored twice");
        if (known->second != row.id) fail(name + " is repeated under another ID");
        return;
    }
    if (row.id.empty()) return;
    for (auto later = witnesses_.upper_bound(key);
         later != witnesses_.end() && later->first.first == row.stream; ++later)
        later->second = true;
    if (witness) {
        witnesses_[key] = false;
        return;
    }
    uint64_t& newest = newest_[row.stream];
    if (row.serial < newest && (exactly_once_ || !dropped_)) fail(name + " is out of order");
    newest = std::max(newest, row.serial);
}

void Checker::on_dead_letter(const Row& row) {
    if (row.topic != kRefused && row.topic != kFatal && row.topic != kUnrenderable)
        fail("message " + std::to_string(row.serial) + " is a dead letter without cause");
    dead_.insert({row.stream, row.serial});
}

void Checker::on_acknowledged(const Row& row) {
    const Key key{row.stream, row.serial};
    if (row.topic != kFiltered && !ids_.contains(key) && !dead_.contains(key))
        fail("message " + std::to_string(row.serial) + " is acknowledged but lost");
    const auto witness = witnesses_.extract(key);
    if (witness.empty()) return;
    if (witness.mapped())
        fail("message " + std::to_string(row.serial) + " stays ahead of its turn");
    newest_[row.stream] = std::max(newest_[row.stream], row.serial);
}

}  // namespace quorate::sim::sinks
