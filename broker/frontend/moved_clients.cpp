#include "broker/frontend/moved_clients.h"

#include "proto/base/hash.h"

namespace quorate::broker {

uint64_t MovedClients::key_of(std::string_view client_id) {
    return hash64(client_id);
}

void MovedClients::add(uint64_t key, bool own, Time now) {
    const std::lock_guard lock(mutex_);
    if (by_age_.size() >= kMax) forget_oldest();
    Move& move = moves_[key];
    move = {now, own || move.own};
    by_age_.emplace_back(key, now);
    any_.store(true, std::memory_order_relaxed);
}

bool MovedClients::turns_away(std::string_view client_id, Time now) const {
    if (now >= full_until_.load(std::memory_order_relaxed)) return false;
    const std::lock_guard lock(mutex_);
    const auto found = moves_.find(key_of(client_id));
    return found != moves_.end() && now < found->second.at + kTurnedAwayFor;
}

bool MovedClients::came_back(std::string_view client_id, Time now) const {
    if (!any_.load(std::memory_order_relaxed)) return false;
    const std::lock_guard lock(mutex_);
    const auto found = moves_.find(key_of(client_id));
    return found != moves_.end() && found->second.own && now < found->second.at + kRememberedFor;
}

void MovedClients::expire(Time now) {
    const std::lock_guard lock(mutex_);
    while (!by_age_.empty() && by_age_.front().second + kRememberedFor <= now)
        forget_oldest();
    any_.store(!by_age_.empty(), std::memory_order_relaxed);
}

void MovedClients::forget_oldest() {
    const auto [key, at] = by_age_.front();
    by_age_.pop_front();
    const auto found = moves_.find(key);
    // A client that was moved again has a later entry in by_age_, and stays until that one goes.
    if (found != moves_.end() && found->second.at == at) moves_.erase(found);
}

}  // namespace quorate::broker
