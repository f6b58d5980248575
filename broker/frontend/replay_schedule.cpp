#include "broker/frontend/replay_schedule.h"

#include <algorithm>
#include <utility>

namespace quorate::broker {
namespace {

// Of a client's replays, only the first so many take part in a survey: others get their turn.
constexpr std::size_t kSurveyedAhead = 256;

bool waits_for_survey(const ReplaySchedule::Replay& replay) {
    return replay.survey == ReplaySchedule::Survey::Wanted ||
           replay.survey == ReplaySchedule::Survey::Asked;
}

}  // namespace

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
    auto [named, last] = client.by_filter.equal_range(filter);
    while (named != last) {
        const auto place = named->second;
        holds.push_back(std::exchange(place->hold, 0));
        if (place->awaited > 0) {
            place->cancelled = true;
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
    unlist(found->second);
    in_survey_.erase(who);
    waiting_.erase(who);
    clients_.erase(found);
}

bool ReplaySchedule::has(Who who, std::string_view filter) const {
    const auto found = clients_.find(who);
    return found != clients_.end() && found->second.by_filter.contains(filter);
}

std::optional<ReplaySchedule::Who> ReplaySchedule::next(uint32_t pages_max, uint32_t small_max) {
    while (!ready_.empty()) {
        const Who who = ready_.begin()->second;
        Client& client = clients_.at(who);
        const Replay& replay = client.replays.front();
        if (busy(pages_max) && (replay.large || !takes_small(small_max))) break;
        unlist(client);
        if (!waits_for_survey(replay)) return who;
        list(who, client);  // the replay that it was listed for has been cancelled or replaced
    }
    return std::nullopt;
}

void ReplaySchedule::fill_survey(const AddFilter& add) {
    while (!unsurveyed_.empty()) {
        const Who who = unsurveyed_.begin()->second;
        Client& client = clients_.at(who);
        std::size_t looked = 0;
        for (Replay& replay : client.replays) {
            if (looked++ == kSurveyedAhead) break;
            if (replay.survey != Survey::Wanted) continue;
            const std::optional<uint32_t> place = add(replay.entry.filter);
            if (!place) break;
            replay.survey = Survey::Asked;
            replay.survey_place = *place;
            in_survey_.insert(who);
        }
        if (client.replays.front().survey == Survey::Wanted) return;
        unlist(client);
        list(who, client);
    }
}

void ReplaySchedule::surveyed(const cluster::SurveyResult& result) {
    for (const Who who : std::exchange(in_survey_, {})) {
        Client& client = clients_.at(who);
        std::size_t looked = 0;
        for (Replay& replay : client.replays) {
            if (looked++ == kSurveyedAhead) break;
            if (replay.survey != Survey::Asked) continue;
            replay.survey = Survey::None;
            replay.skipped = result.at(replay.survey_place);
        }
        if (client.token == 0 && !waiting_.contains(who)) list(who, client);
    }
}

ReplaySchedule::Replay* ReplaySchedule::front(Who who) {
    const auto found = clients_.find(who);
    return found == clients_.end() ? nullptr : &found->second.replays.front();
}

void ReplaySchedule::ask(Who who, uint64_t token, bool small) {
    ask(who, clients_.at(who).replays.front(), token, small ? Slot::Small : Slot::Page);
}

void ReplaySchedule::ask(Who who, Replay& replay, uint64_t token, Slot slot) {
    Client& client = clients_.at(who);
    if (slot == Slot::Small) small_.insert(token);
    if (slot == Slot::Batch) batched_.insert(token);
    if (client.awaited++ == 0) client.token = token;
    ++replay.awaited;
    replay.begun = true;
    pages_.emplace(token, Asked{who, &replay});
}

uint32_t ReplaySchedule::batch_size(Who who) const {
    // The first page of a round takes another slot.
    return std::min(clients_.at(who).batch,
                    1 + kBatchedMax - static_cast<uint32_t>(batched_.size()));
}

std::vector<ReplaySchedule::Replay*> ReplaySchedule::batch(Who who) {
    const std::size_t most = batch_size(who);
    std::vector<Replay*> out;
    std::size_t looked = 0;
    for (Replay& replay : clients_.at(who).replays) {
        if (looked++ == most) break;
        if (out.empty() || (!replay.large && !waits_for_survey(replay))) out.push_back(&replay);
    }
    return out;
}

std::vector<ReplaySchedule::Who> ReplaySchedule::ready(std::size_t most) const {
    std::vector<Who> next;
    for (auto at = ready_.begin(); at != ready_.end() && next.size() < most; ++at)
        next.push_back(at->second);
    return next;
}

void ReplaySchedule::ride(Who who, uint64_t token) {
    unlist(clients_.at(who));
    ask(who, token);
    riding_.insert(token);
}

void ReplaySchedule::wait(Who who) {
    waiting_.insert(who);
}

ReplaySchedule::Replay* ReplaySchedule::arrived(uint64_t token, Who& who) {
    const auto page = pages_.find(token);
    if (page == pages_.end()) return nullptr;
    who = page->second.who;
    Replay* const replay = page->second.replay;
    pages_.erase(page);
    riding_.erase(token);
    small_.erase(token);
    batched_.erase(token);
    const auto found = clients_.find(who);
    if (found == clients_.end() || !found->second.awaits(token)) return nullptr;
    Client& client = found->second;
    if (--client.awaited == 0) client.token = 0;
    --replay->awaited;
    if (!replay->cancelled) return client.arrived = replay;
    if (replay->awaited == 0) erase(client, *replay);
    ++client.advanced;
    end_round(who, client);
    return nullptr;
}

std::vector<ReplaySchedule::Page> ReplaySchedule::under_way() {
    std::erase_if(pages_, [&](const auto& page) {
        const auto found = clients_.find(page.second.who);
        return found == clients_.end() || !found->second.awaits(page.first);
    });
    const auto gone = [this](uint64_t token) { return !pages_.contains(token); };
    std::erase_if(riding_, gone);
    std::erase_if(small_, gone);
    std::erase_if(batched_, gone);
    std::vector<Page> pages;
    pages.reserve(pages_.size());
    for (const auto& [token, asked] : pages_)
        pages.push_back({token, asked.who, asked.replay});
    return pages;
}

void ReplaySchedule::lost(uint64_t token) {
    Who who;
    if (arrived(token, who) != nullptr) settle(who, Then::GoOn);
}

void ReplaySchedule::settle(Who who, Then then) {
    Client& client = clients_.at(who);
    const Replay* const arrived = std::exchange(client.arrived, nullptr);
    const Replay& replay = arrived != nullptr ? *arrived : client.replays.front();
    if (replay.awaited > 0) return;
    if (then == Then::Wait) {
        client.refused = true;
    } else {
        ++client.advanced;
    }
    if (then == Then::Done) erase(client, replay);
    end_round(who, client);
}

void ReplaySchedule::end_round(Who who, Client& client) {
    if (client.awaited > 0) return;
    const uint32_t advanced = std::exchange(client.advanced, 0);
    const bool refused = std::exchange(client.refused, false);
    client.batch = std::clamp(2 * (refused ? advanced : client.batch), 1U, kBatchMax);
    if (client.replays.empty()) {
        drop(who);
    } else if (advanced == 0) {
        wait(who);
    } else {
        list(who, client);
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
    const Survey survey = client.replays.front().survey;
    if (client.place != 0 || survey == Survey::Asked) return;  // surveyed() lists it
    client.place = next_place_++;
    (survey == Survey::Wanted ? unsurveyed_ : ready_).emplace(client.place, who);
}

void ReplaySchedule::unlist(Client& client) {
    ready_.erase(client.place);
    unsurveyed_.erase(client.place);
    client.place = 0;
}

void ReplaySchedule::erase(Client& client, const Replay& replay) {
    auto named = client.by_filter.lower_bound(replay.entry.filter);
    while (&*named->second != &replay)
        ++named;
    const auto place = named->second;
    client.by_filter.erase(named);
    client.replays.erase(place);
}

}  // namespace quorate::broker
