#include "broker/frontend/replay_schedule.h"

#include <algorithm>
#include <utility>

namespace quorate::broker {

uint64_t ReplaySchedule::add(Who who, Replay&& replay) {
    Client& client = clients_[who];
    const auto [first, last] = client.by_filter.equal_range(replay.entry.filter);
    const auto same =
        std::find_if(first, last, [](const auto& other) { return !other.second->begun; });
    if (same != last) {
        const auto place = same->second;
        client.by_filter.erase(same);
        const uint64_t later = std::exchange(replay.hold, place->hold);
        *place = std::move(replay);
        client.by_filter.emplace(place->entry.filter, place);
        return later;
    }
    const auto place = client.replays.insert(client.replays.end(), std::move(replay));
    client.by_filter.emplace(place->entry.filter, place);
    if (client.token == 0 && !waiting_.contains(who)) list(who, client);
    return 0;
}

std::vector<uint64_t> ReplaySchedule::cancel(Who who, std::string_view filter) {
    std::vector<uint64_t> holds;
    const auto found = clients_.find(who);
    if (found == clients_.end()) return holds;
    Client& client = found->second;
    const bool under_way = client.token != 0;
    if (under_way && client.replays.front().entry.filter == filter) client.cancelled = true;
    auto [named, last] = client.by_filter.equal_range(filter);
    while (named != last) {
        const auto place = named->second;
        holds.push_back(std::exchange(place->hold, 0));
        if (under_way && place == client.replays.begin()) {
            ++named;
        } else {
            named = client.by_filter.erase(named);
            client.replays.erase(place);
        }
    }
    if (client.replays.empty()) {
        drop(who);
    } else if (!under_way) {
        wake(who);
    }
    return holds;
}

void ReplaySchedule::drop(Who who) {
    const auto found = clients_.find(who);
    if (found == clients_.end()) return;
    ready_.erase(found->second.place);
    waiting_.erase(who);
    clients_.erase(found);
}

bool ReplaySchedule::has(Who who, std::string_view filter) const {
    const auto found = clients_.find(who);
    return found != clients_.end() && found->second.by_filter.contains(filter);
}

std::optional<ReplaySchedule::Who> ReplaySchedule::next(uint32_t pages_max) {
    if (ready_.empty() || busy(pages_max)) return std::nullopt;
    const Who who = ready_.begin()->second;
    ready_.erase(ready_.begin());
    clients_.at(who).place = 0;
    return who;
}

ReplaySchedule::Replay* ReplaySchedule::front(Who who) {
    const auto found = clients_.find(who);
    return found == clients_.end() ? nullptr : &found->second.replays.front();
}

void ReplaySchedule::ask(Who who, uint64_t token) {
    Client& client = clients_.at(who);
    client.token = token;
    client.replays.front().begun = true;
    pages_.emplace(token, who);
}

std::vector<ReplaySchedule::Who> ReplaySchedule::ready(std::size_t most) const {
    std::vector<Who> next;
    for (auto at = ready_.begin(); at != ready_.end() && next.size() < most; ++at)
        next.push_back(at->second);
    return next;
}

void ReplaySchedule::ride(Who who, uint64_t token) {
    ready_.erase(std::exchange(clients_.at(who).place, 0));
    ask(who, token);
    riding_.insert(token);
}

void ReplaySchedule::wait(Who who) {
    waiting_.insert(who);
}

ReplaySchedule::Replay* ReplaySchedule::arrived(uint64_t token, Who& who) {
    const auto page = pages_.find(token);
    if (page == pages_.end()) return nullptr;
    who = page->second;
    pages_.erase(page);
    riding_.erase(token);
    const auto found = clients_.find(who);
    if (found == clients_.end() || found->second.token != token) return nullptr;
    Client& client = found->second;
    client.token = 0;
    if (!std::exchange(client.cancelled, false)) return &client.replays.front();
    pop(who, client);
    return nullptr;
}

std::vector<ReplaySchedule::Page> ReplaySchedule::under_way() {
    std::erase_if(pages_, [&](const auto& page) {
        const auto found = clients_.find(page.second);
        return found == clients_.end() || found->second.token != page.first;
    });
    std::erase_if(riding_, [this](uint64_t token) { return !pages_.contains(token); });
    std::vector<Page> pages;
    for (const auto& [token, who] : pages_)
        pages.push_back({token, who, &clients_.at(who).replays.front()});
    return pages;
}

void ReplaySchedule::lost(uint64_t token) {
    Who who;
    if (arrived(token, who) != nullptr) settle(who, Then::GoOn);
}

void ReplaySchedule::settle(Who who, Then then) {
    Client& client = clients_.at(who);
    switch (then) {
        case Then::GoOn:
            list(who, client);
            return;
        case Then::Wait:
            wait(who);
            return;
        case Then::Done:
            pop(who, client);
            return;
    }
}

void ReplaySchedule::wake(Who who) {
    if (waiting_.erase(who) == 0) return;
    list(who, clients_.at(who));
}

std::size_t ReplaySchedule::replays() const {
    std::size_t count = 0;
    for (const auto& [who, client] : clients_)
        count += client.replays.size();
    return count;
}

void ReplaySchedule::list(Who who, Client& client) {
    if (client.place != 0) return;
    client.place = next_place_++;
    ready_.emplace(client.place, who);
}

void ReplaySchedule::pop(Who who, Client& client) {
    auto named = client.by_filter.lower_bound(client.replays.front().entry.filter);
    while (named->second != client.replays.begin())
        ++named;
    client.by_filter.erase(named);
    client.replays.pop_front();
    if (client.replays.empty()) {
        drop(who);
    } else {
        list(who, client);
    }
}

}  // namespace quorate::broker
