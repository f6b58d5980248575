#include "broker/frontend/retained_desk.h"

#include <algorithm>
#include <string>
#include <vector>

#include "broker/frontend/node_mode.h"
#include "broker/frontend/replay_batch.h"
#include "proto/base/assert.h"
#include "proto/mqtt/message.h"
#include "proto/mqtt/origin.h"

namespace quorate::broker {
namespace {

constexpr uint32_t kPage = 256;  // messages
// A page that was asked for is waited for so long, and at most twice as long.
constexpr LoopTime kAnswer{5'000};
constexpr uint64_t kLargePageBytes = uint64_t{64} << 10U;
constexpr uint64_t kPagesBytes = uint64_t{4} << 20U;  // under way to one loop
constexpr std::size_t kRidersMax = 1'024;
constexpr uint32_t kSmallPagesPerScan = 16;
constexpr std::size_t kTogetherMax = 64;  // small pages of one replay

ReplaySchedule::Who who_of(const Client& client) {
    return {client.slot(), client.key().generation};
}

mqtt::MessageView read(const SharedBytes& flat) {
    const auto message = mqtt::decode_message(flat.text());
    ASSERT(message.has_value(), "a retained message of this process is well formed");
    return *message;
}

bool output_leaves_no_room(const Client& client, const ChannelLimits& limits) {
    return client.output_bytes() > limits.max_output_bytes / 4;
}

// No packet of the client tells that it has read QoS 0, so only the sweep would resume the replay.
void set_replay_waits(Client& client, const ChannelLimits& limits, bool waits) {
    client.replay.waits = waits;
    if (waits && output_leaves_no_room(client, limits)) client.await_drain();
}

// A standalone node's scan begins at each worker's lowest shard, and continues over its others.
std::vector<ShardId> first_shards(const cluster::LoopPort& port) {
    std::vector<ShardId> shards;
    std::vector<bool> seen(port.workers(), false);
    for (ShardId shard; shard.value() < port.layout().shards; shard = shard.next()) {
        const WorkerId worker = port.worker_of(shard);
        if (seen[worker.value()]) continue;
        seen[worker.value()] = true;
        shards.push_back(shard);
    }
    return shards;
}

// The first shard from `from` on that the replay's survey has not ruled out.
std::optional<ShardId> first_to_read(const ReplaySchedule::Replay& replay, ShardId from) {
    for (ShardId shard = from; shard.value() < replay.skipped.size(); shard = shard.next()) {
        if (!replay.skipped[shard.value()]) return shard;
    }
    return std::nullopt;
}

// Of a durable session: moves its position past such shards, unless none is left.
void pass_skipped(ReplaySchedule::Replay& replay) {
    cluster::RetainedCursor& at = replay.todo.back();
    const std::optional<ShardId> shard = first_to_read(replay, at.shard);
    if (shard && *shard != at.shard) at = {*shard, {}};
}

// Of a memory session: when `todo` is empty, moves the next shards of the survey there, the lowest
// last. False: there is nothing left to read.
bool refill(ReplaySchedule::Replay& replay) {
    if (!replay.todo.empty()) return true;
    for (auto shard = first_to_read(replay, {}); shard && replay.todo.size() < kTogetherMax;
         shard = first_to_read(replay, *shard)) {
        replay.todo.push_back({*shard, {}});
        replay.skipped[shard->value()] = true;
    }
    std::ranges::reverse(replay.todo);
    return !replay.todo.empty();
}

// The place in `todo` of the cursor that the page under way was asked for with.
std::size_t cursor_of(const ReplaySchedule::Replay& replay, uint64_t token) {
    const auto asked = replay.together.find(token);
    if (asked == replay.together.end()) return replay.todo.size() - 1;
    const auto at = std::ranges::find(replay.todo, asked->second, &cluster::RetainedCursor::shard);
    ASSERT(at != replay.todo.end(), "only its own page ends a cursor");
    return static_cast<std::size_t>(at - replay.todo.begin());
}

}  // namespace

Client* RetainedDesk::client_of(ReplaySchedule::Who who) {
    Client* client = loop_.find(who);
    return client != nullptr && client->session.attached ? client : nullptr;
}

void RetainedDesk::begin(Client& client, const SubscribeEntry& entry, uint32_t subscription_id,
                         uint64_t hold) {
    ReplaySchedule::Replay replay;
    replay.hold = hold;
    replay.entry = entry;
    replay.subscription_id = subscription_id;
    if (const auto shard = cluster::shard_of_filter(entry.filter, loop_.port->layout())) {
        replay.todo.push_back({*shard, {}});
    } else if (loop_.port->owner_distributes()) {
        replay.survey = Survey::Wanted;
    } else {
        replay.whole_worker = true;
        for (const ShardId first : first_shards(*loop_.port))
            replay.todo.push_back({first, {}});
    }
    add(client, std::move(replay));
}

void RetainedDesk::go_on(Client& client, std::string_view filter,
                         const cluster::PendingReplay& from, uint64_t hold) {
    ReplaySchedule::Replay replay;
    replay.hold = hold != 0 ? hold : holds_.begin(client, filter);
    replay.entry.filter = filter;
    replay.id = from.id;
    replay.noted = {from.shard, from.after};
    replay.todo.push_back({from.shard, from.after});
    if (loop_.port->owner_distributes() &&
        !cluster::shard_of_filter(filter, loop_.port->layout())) {
        // CONNACK does not wait for routes, as SUBACK does.
        const bool resumed = from.id.epoch != client.session.epoch;
        replay.survey = resumed ? Survey::AwaitsRoute : Survey::Wanted;
    }
    add(client, std::move(replay));
}

void RetainedDesk::add(Client& client, ReplaySchedule::Replay&& replay) {
    ++begun_;
    if (schedule_.busy(loop_.options.subscriptions.scans_max) &&
        !schedule_.takes_small(small_pages_max())) {
        ++delayed_;
    }
    holds_.end(client, schedule_.add(who_of(client), std::move(replay)));
    if (client.session.durable) {
        added_ = true;
    } else {
        ask_next();
    }
}

void RetainedDesk::cancel(Client& client, std::string_view filter) {
    for (const uint64_t hold : schedule_.cancel(who_of(client), filter))
        holds_.end(client, hold);
    ask_next();
}

void RetainedDesk::drop(Client& client) {
    holds_.drop(client);
    schedule_.drop(who_of(client));
}

uint32_t RetainedDesk::pages_max() const {
    // One page may wait for a shard without a leader.
    const uint64_t fit = std::max<uint64_t>(2, kPagesBytes / std::max<uint64_t>(1, page_bytes_));
    return static_cast<uint32_t>(std::min<uint64_t>(fit, loop_.options.subscriptions.scans_max));
}

uint32_t RetainedDesk::small_pages_max() const {
    if (!loop_.port->owner_distributes()) return 0;
    return kSmallPagesPerScan * loop_.options.subscriptions.scans_max;
}

void RetainedDesk::end_turn() {
    if (std::exchange(added_, false)) ask_next();
    if (!schedule_.wants_survey()) return;
    schedule_.fill_survey([this](std::string_view filter) { return loop_.port->survey(filter); });
    ask_next();  // of a client whose replay was cancelled while it waited
}

void RetainedDesk::on_surveyed(const cluster::SurveyResult& result) {
    loop_.metrics.add<Metric::RetainedSurveys>(1);
    schedule_.surveyed(result);
    ask_next();
}

// They have subscribed before this query leaves, so its page is as good as their own.
void RetainedDesk::add_riders(const cluster::RetainedQuery& query) {
    for (const ReplaySchedule::Who who : schedule_.ready(kRidersMax)) {
        const Client* client = client_of(who);
        ReplaySchedule::Replay& replay = *schedule_.front(who);
        if (replay.survey != Survey::None || !refill(replay)) continue;
        const cluster::RetainedCursor& at = replay.todo.back();
        if (client == nullptr || client->session.durable || replay.entry.filter != query.filter ||
            at.shard != query.at.shard || at.after != query.at.after ||
            replay.whole_worker != query.whole_worker || room(*client, replay.entry) < query.room) {
            continue;
        }
        schedule_.ride(who, next_token_++);
        ++riders_[query.token];
    }
}

void RetainedDesk::ask_next() {
    while (const auto who = schedule_.next(pages_max(), small_pages_max())) {
        Client* client = client_of(*who);
        if (client == nullptr) {
            schedule_.drop(*who);
            continue;
        }
        ReplaySchedule::Replay& replay = *schedule_.front(*who);
        if (client->session.durable) {
            pass_skipped(replay);
        } else if (!refill(replay)) {
            finish(*client, replay.hold);
            continue;
        }
        const uint32_t messages = room(*client, replay.entry);
        set_replay_waits(*client, loop_.channels.limits, messages == 0);
        if (messages == 0) {
            schedule_.wait(*who);
        } else if (client->session.durable) {
            if (!ask_batch(*client)) ask(*client, replay, messages);
        } else if (replay.todo.size() > 1 && !replay.large &&
                   schedule_.takes_small(small_pages_max())) {
            ask_together(*client, replay, messages);
        } else {
            ask(*client, replay, messages);
        }
    }
}

void RetainedDesk::finish(Client& client, uint64_t hold) {
    // The end of the hold delivers live messages, which needs the leases.
    if (!loop_.port->may_accept()) return schedule_.wait(who_of(client));
    client.replay.waits = false;
    schedule_.settle(who_of(client), Then::Done);
    holds_.end(client, hold);
}

// Only a replay that has not come anywhere yet reads ahead, and only if it has several shards.
void RetainedDesk::plan_ahead(ReplaySchedule::Replay& replay) const {
    if (replay.ahead || replay.survey != Survey::None) return;
    std::vector<ShardId>& shards = replay.ahead.emplace();
    const cluster::ShardLayout& layout = loop_.port->layout();
    if (replay.noted.shard != ShardId() || !replay.noted.after.empty() ||
        cluster::shard_of_filter(replay.entry.filter, layout)) {
        return;
    }
    if (loop_.port->owner_distributes()) {
        for (auto at = first_to_read(replay, {}); at; at = first_to_read(replay, at->next()))
            shards.push_back(*at);
        if (shards.size() == 1) shards.clear();
    } else if (const auto first = loop_.port->next_retained({});
               first && loop_.port->next_retained(first->next())) {
        shards = first_shards(*loop_.port);
        replay.skipped.assign(layout.shards, false);
    }
}

bool RetainedDesk::ask_batch(Client& client) {
    using Kind = cluster::RetainedQuery::Kind;
    using Slot = ReplaySchedule::Slot;
    const ReplaySchedule::Who who = who_of(client);
    const std::vector<ReplaySchedule::Replay*> replays = schedule_.batch(who);
    for (ReplaySchedule::Replay* const replay : replays) {
        plan_ahead(*replay);
        pass_skipped(*replay);
    }
    const auto pages = plan_batch(replays, schedule_.batch_size(who), batch_bytes());
    Slot slot = schedule_.busy(pages_max()) ? Slot::Small : Slot::Page;
    for (const BatchedPage& page : pages) {
        ReplaySchedule::Replay& replay = *page.replay;
        cluster::RetainedQuery query;
        query.token = next_token_++;
        query.filter = replay.entry.filter;
        query.at = replay.todo.back();
        query.kind = Kind::SmallPage;
        describe_durable(client, replay, query);
        query.durable->small_bytes = replay.asked_bytes = page.bytes;
        if (page.ahead) {
            query.kind = Kind::Ahead;
            query.at = {*page.ahead, {}};
            query.whole_worker = !loop_.port->owner_distributes();
            replay.together.emplace(query.token, *page.ahead);
        }
        schedule_.ask(who, replay, query.token, std::exchange(slot, Slot::Batch));
        if (query.kind == Kind::SmallPage || page.ahead)
            loop_.metrics.add<Metric::RetainedPages>(1);
        loop_.port->retained(query);
    }
    return !pages.empty();
}

// A shard that no such page covers is read in its turn.
RetainedDesk::Then RetainedDesk::take_ahead(ReplaySchedule::Replay& replay, ShardId asked,
                                            const cluster::RetainedPage& page) const {
    std::vector<ShardId> again;
    if (page.full && !page.noted) again.push_back(asked);
    const bool whole_worker = !loop_.port->owner_distributes();
    const ShardId end = whole_worker ? ShardId(loop_.port->layout().shards) : asked.next();
    for (ShardId shard = asked; !page.full && again.empty() && shard < end; shard = shard.next()) {
        if (whole_worker && loop_.port->worker_of(shard) != loop_.port->worker_of(asked)) continue;
        if (!page.next || shard < page.next->shard) {
            replay.skipped[shard.value()] = true;
        } else if (shard != asked || widen_pages(replay, batch_bytes())) {
            again.push_back(shard);
        }
    }
    if (replay.ahead) replay.ahead->insert(replay.ahead->end(), again.begin(), again.end());
    return page.full ? Then::Wait : Then::GoOn;
}

void RetainedDesk::ask(Client& client, ReplaySchedule::Replay& replay, uint32_t room) {
    using Kind = cluster::RetainedQuery::Kind;
    replay.asked_bytes = 0;
    cluster::RetainedQuery query;
    query.token = next_token_++;
    query.filter = replay.entry.filter;
    query.at = replay.todo.back();
    query.whole_worker = replay.whole_worker;
    const bool small = schedule_.busy(pages_max());
    if (small) query.kind = Kind::SmallPage;
    if (client.session.durable) {
        describe_durable(client, replay, query);
    } else {
        query.room = room;
    }
    schedule_.ask(who_of(client), query.token, small);
    if (!query.durable && !small && page_bytes_ >= kLargePageBytes) add_riders(query);
    if (query.kind == Kind::Page || query.kind == Kind::SmallPage)
        loop_.metrics.add<Metric::RetainedPages>(1);
    loop_.port->retained(query);
}

void RetainedDesk::ask_together(Client& client, ReplaySchedule::Replay& replay, uint32_t room) {
    cluster::RetainedQuery query;
    query.kind = cluster::RetainedQuery::Kind::SmallPage;
    query.filter = replay.entry.filter;
    query.room = room;
    replay.together.clear();
    for (const cluster::RetainedCursor& at : replay.todo) {
        query.token = next_token_++;
        query.at = at;
        replay.together.emplace(query.token, at.shard);
        schedule_.ask(who_of(client), query.token, true);
        loop_.port->retained(query);
    }
    loop_.metrics.add<Metric::RetainedPages>(replay.todo.size());
}

void RetainedDesk::describe_durable(const Client& client, const ReplaySchedule::Replay& replay,
                                    cluster::RetainedQuery& query) {
    query.durable = cluster::RetainedQuery::Durable{
        client.session.shard, client.session.id, replay.entry.filter, replay.id, replay.noted, {}};
    if (replay.survey == Survey::AwaitsRoute) {
        query.kind = cluster::RetainedQuery::Kind::RouteCheck;
    } else if (!replay.skipped.empty()) {
        if (!first_to_read(replay, query.at.shard)) query.kind = cluster::RetainedQuery::Kind::End;
        query.durable->then = first_to_read(replay, query.at.shard.next());
    } else if (!cluster::shard_of_filter(replay.entry.filter, loop_.port->layout())) {
        // A standalone node knows which shards are empty. The query is sent even if all are,
        // because the session's shard must record the end of the replay.
        const auto filled = loop_.port->next_retained(query.at.shard);
        if (filled && *filled != query.at.shard) query.at = {*filled, {}};
        query.durable->then = loop_.port->next_retained(query.at.shard.next());
    }
}

void RetainedDesk::on_page(const cluster::RetainedPage& page) {
    if (!page.messages.empty()) page_bytes_ = 0;
    for (const SharedBytes& flat : page.messages)
        page_bytes_ += flat.size();
    const auto riders = riders_.extract(page.token);
    for (uint64_t at = 0; at <= (riders ? riders.mapped() : 0); ++at)
        on_page(page.token + at, page);
    ask_next();
}

void RetainedDesk::on_page(uint64_t token, const cluster::RetainedPage& page) {
    ReplaySchedule::Who who;
    ReplaySchedule::Replay* replay = schedule_.arrived(token, who);
    if (replay != nullptr) {
        Client* client = client_of(who);
        if (client == nullptr) {
            schedule_.drop(who);
        } else {
            const uint64_t hold = replay->hold;
            holds_.on_page(*client, page.output);
            const Then then = take(*client, *replay, token, page);
            schedule_.settle(who, then);
            set_replay_waits(*client, loop_.channels.limits, schedule_.waits(who));
            // Unless CONNECT was answered with it: there is not room for all.
            if (page.then && !schedule_.has(who, page.then->filter))
                go_on(*client, page.then->filter, page.then->from);
            if (then == Then::Done) holds_.end(*client, hold);
        }
    }
}

void RetainedDesk::on_moved(ShardId shard) {
    bool any = false;
    for (const ReplaySchedule::Page& page : schedule_.under_way()) {
        const Client* client = client_of(page.who);
        const bool by_session =
            client != nullptr && client->session.durable && client->session.shard == shard;
        const auto together = page.replay->together.find(page.token);
        const ShardId read_at = together != page.replay->together.end()
                                    ? together->second
                                    : page.replay->todo.back().shard;
        if (!by_session && read_at != shard) continue;
        give_up(page);
        any = true;
    }
    if (any) ask_next();
}

RetainedDesk::Then RetainedDesk::take(Client& client, ReplaySchedule::Replay& replay,
                                      uint64_t token, const cluster::RetainedPage& page) {
    if (replay.survey == Survey::AwaitsRoute) {
        if (page.full) return Then::Wait;
        replay.survey = Survey::Wanted;
        return Then::GoOn;
    }
    if (client.session.durable) {
        if (const auto asked = replay.together.extract(token))
            return take_ahead(replay, asked.mapped(), page);
    }
    const std::size_t place = cursor_of(replay, token);
    cluster::RetainedCursor& at = replay.todo[place];
    if (page.next && page.next->shard == at.shard && !page.full)
        replay.large = replay.asked_bytes == 0 || page.noted || !widen_pages(replay, batch_bytes());
    for (const SharedBytes& flat : page.messages) {
        if (!takes(client, replay.entry, mqtt::counted_size(flat.text()))) {
            replay.large = true;  // or many pages would be read for each bit of room
            return Then::Wait;
        }
        const std::string_view topic = read(flat).topic;
        at = {cluster::shard_of_topic(topic, loop_.port->layout()), std::string(topic)};
        offer(client, replay, flat);
    }
    if (page.next) {
        at = *page.next;
    } else {
        replay.todo.erase(replay.todo.begin() + static_cast<std::ptrdiff_t>(place));
    }
    if (page.next && page.noted) replay.noted = *page.next;
    if (client.session.durable ? replay.todo.empty() : !refill(replay)) return Then::Done;
    return page.full ? Then::Wait : Then::GoOn;
}

void RetainedDesk::offer(Client& client, const ReplaySchedule::Replay& replay,
                         const SharedBytes& flat) {
    mqtt::MessageView message = read(flat);
    if (message.payload.size() >= PayloadPool::kBytesMin)
        message.payload = loop_.channels.payloads.share(message.payload, flat).text();
    // [MQTT-3.8.3-3] has no exception for what is retained.
    if (replay.entry.no_local && message.publisher == client.publisher()) return;
    Offer offer;
    offer.message = &message;
    offer.qos = std::min(message.qos, replay.entry.qos);
    offer.retain = true;
    offer.shared = &flat;
    if (replay.subscription_id != 0) offer.subscription_ids = {&replay.subscription_id, 1};
    holds_.offer_retained(client, offer);
}

void RetainedDesk::on_room(Client& client) {
    const ReplaySchedule::Replay* replay = schedule_.front(who_of(client));
    if (replay != nullptr && room(client, replay->entry) == 0) return;
    client.replay.waits = false;
    schedule_.wake(who_of(client));
    ask_next();
    loop_.wakeup();  // output is written after the port's flush, so the query would await a tick
}

void RetainedDesk::give_up(const ReplaySchedule::Page& page) {
    if (const Client* client = client_of(page.who)) holds_.on_page_lost(*client);
    schedule_.lost(page.token);
}

void RetainedDesk::give_up_old() {
    if (loop_.now < next_look_) return;
    next_look_ = loop_.now + kAnswer;
    const uint64_t before = std::exchange(old_before_, next_token_);
    for (const ReplaySchedule::Page& page : schedule_.under_way()) {
        if (page.token < before) give_up(page);
    }
    riders_.erase(riders_.begin(), riders_.lower_bound(before));
    ask_next();
}

void RetainedDesk::sweep() {
    for (const ReplaySchedule::Who who : schedule_.waiting()) {
        Client* client = client_of(who);
        if (client == nullptr) {
            schedule_.drop(who);
        } else {
            on_room(*client);
        }
    }
}

uint32_t RetainedDesk::room(const Client& client, const SubscribeEntry& entry) const {
    const ChannelLimits& limits = loop_.channels.limits;
    if (output_leaves_no_room(client, limits)) return 0;
    const Channel& channel = client.channel();
    // At QoS 0 they are queued only while they wait for the auth hook.
    if ((client.session.durable || entry.qos == mqtt::QoS::AtMostOnce) &&
        (loop_.options.hook_acl_at.empty() || channel.queued_messages() == 0)) {
        return kPage;
    }
    const MemoryQueueLimits share = channel.replay_limits();
    const uint32_t most = share.messages_max;
    if (channel.queued_messages() == 0) return std::clamp<uint32_t>(most, 1, kPage);
    if (channel.queued_messages() >= most || channel.queued_bytes() >= share.bytes_max / 2)
        return 0;
    // A page is worth its reading: a reader that acknowledges one by one is not asked for at each.
    const auto room = std::min(kPage, most - static_cast<uint32_t>(channel.queued_messages()));
    return room >= std::min(kPage, most / 2) ? room : 0;
}

bool RetainedDesk::takes(const Client& client, const SubscribeEntry& entry,
                         std::size_t bytes) const {
    const ChannelLimits& limits = loop_.channels.limits;
    if (client.session.durable || entry.qos == mqtt::QoS::AtMostOnce) {
        if (client.output_bytes() > limits.max_output_bytes * 3 / 4) return false;
        if (loop_.options.hook_acl_at.empty()) return true;
    }
    const Channel& channel = client.channel();
    const MemoryQueueLimits share = channel.replay_limits();
    return channel.queued_messages() == 0 || (channel.queued_messages() <= share.messages_max &&
                                              channel.queued_bytes() + bytes <= share.bytes_max);
}

}  // namespace quorate::broker
