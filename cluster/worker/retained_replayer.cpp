#include "cluster/worker/retained_replayer.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "cluster/group/group_ids.h"
#include "proto/base/assert.h"
#include "proto/base/hash.h"

namespace quorate::cluster {
namespace {

// Retained messages in one page: the worker turns to others between pages.
constexpr uint32_t kRetainedPage = 256;
// Of large pages on their way into queues. Behind more, a page would be answered after its loop has
// given it up, and would be written again and again.
constexpr uint64_t kPacedBytesMax = uint64_t{32} << 20U;
// What RetainedQuery::Kind::SmallPage may cost.
constexpr uint64_t kSmallPageBytes = uint64_t{4} << 10U;
constexpr uint32_t kSmallPageSteps = 64;
// A loop asks for many pages of a durable session at once. A worker has only so much of those on
// their way into queues.
constexpr uint64_t kBatchedBytesMax = uint64_t{16} << 20U;

bool is_batched(const RetainedQuery& query) {
    return query.durable && query.durable->small_bytes != 0;
}

}  // namespace

// At the worker of the session's shard: nothing is read before there is room for it.
void RetainedReplayer::make_room(RetainedQuery query) {
    const ShardRunner* runner = runners_.leading_shard(query.durable->shard);
    if (runner == nullptr) return;  // it is asked for again
    if (query.kind == RetainedQuery::Kind::RouteCheck)
        return send_back(query, runner->route_pending(query.durable->filter));
    if (query.kind == RetainedQuery::Kind::End) {
        RetainedPage last;
        last.token = query.token;
        last.worker = services_.id();
        return replay(query, std::move(last));
    }
    query.room = runner->replay_room(query.durable->session);
    if (query.room == 0) return ask_later(query);
    const GroupId group = group_of(query.at.shard);
    if (!services_.outbound().elsewhere(group) &&
        services_.exchange().worker_of(group) == services_.id())
        return host_.read_retained(query);
    services_.outbound().leader(group).retained.push_back(std::move(query));
}

void RetainedReplayer::send_back(const RetainedQuery& query, bool full) {
    RetainedPage page;
    page.token = query.token;
    page.worker = services_.id();
    page.next = query.at;
    page.full = full;
    services_.outbound().pages(query.from).push_back(std::move(page));
}

void RetainedReplayer::receive(const RetainedQuery& query) {
    if (query.durable && query.room == 0) return make_room(query);
    host_.read_retained(query);
}

bool RetainedReplayer::after_flush() {
    if (scans_.empty()) return false;
    for (Scan& scan : std::exchange(scans_, {})) {
        if (runners_.leading_shard(scan.query.at.shard) == nullptr)
            continue;  // it is asked for again
        if (owner_.will_distribute(scan.topic, scan.payload)) {
            scans_.push_back(std::move(scan));
        } else {
            read_page(scan.query);
        }
    }
    replay_joined();
    return true;
}

bool RetainedReplayer::cut_page(const RetainedQuery& query, RetainedPage& page) {
    std::string_view previous;
    for (std::size_t at = 0; at < page.messages.size(); ++at) {
        const auto message = mqtt::decode_message(page.messages[at].text());
        ASSERT(message.has_value(), "a message read by this process is well formed");
        if (!owner_.holds(message->topic) ||
            !owner_.will_distribute(message->topic, hash64(message->payload))) {
            previous = message->topic;
            owner_.paged(previous);
        } else if (at == 0) {
            scans_.push_back({query, std::string(message->topic), hash64(message->payload)});
            return false;
        } else {
            page.next =
                RetainedCursor{shard_of_topic(previous, services_.layout()), std::string(previous)};
            page.messages.resize(at);
        }
    }
    return true;
}

void RetainedReplayer::read_ahead(const RetainedQuery& query) {
    RetainedPage page;
    page.token = query.token;
    page.worker = services_.id();
    std::vector<ShardId> covered;
    RetainedQuery part = query;
    uint64_t bytes_left = query.durable->small_bytes;
    for (auto at = runners_.all.lower_bound(group_of(query.at.shard)); at != runners_.all.end();
         ++at) {
        auto* runner = static_cast<ShardRunner*>(at->second);
        part.at = {runner->shard(), {}};
        const std::size_t before = page.messages.size();
        const bool small =
            before < query.room && runner->accepts_work() &&
            runner->state().retained_at_most(query.filter, {}, bytes_left, kRetainedPage);
        const Result<bool> all = small ? runner->retained(part, query.room, page) : false;
        if (!all.ok() || !*all) {
            page.messages.resize(before);
            page.next = part.at;
            break;
        }
        for (std::size_t i = before; i < page.messages.size(); ++i)
            bytes_left -= std::min<uint64_t>(bytes_left, page.messages[i].size());
        covered.push_back(runner->shard());
        if (!query.whole_worker) break;
    }
    const std::size_t read = page.messages.size();
    if (!cut_page(query, page)) return;
    if (page.messages.size() != read) return send_back(query, false);
    if (read == 0) return services_.outbound().pages(query.from).push_back(std::move(page));
    if (!join(query, page)) replay(query, std::move(page), std::move(covered));
}

// A joined page must not wait in the pacer, which could withdraw it for one owner only. So it stays
// small, and is made only while no older message of its topics can be waiting there (G4).
bool RetainedReplayer::join(const RetainedQuery& query, RetainedPage& page) {
    const RetainedQuery::Durable& asked = *query.durable;
    const uint64_t bytes_max = services_.exchange().fan_out().paced_from;
    uint64_t bytes = 0;
    for (const SharedBytes& flat : page.messages)
        bytes += flat.size();
    if (query.whole_worker || bytes >= bytes_max || !services_.mode().has(Feature::JoinedPages) ||
        services_.lanes().waiting(group_of(asked.shard)).commands != 0) {
        return false;
    }
    joining_bytes_ += bytes;
    const auto [open, is_first] = open_pages_.try_emplace(
        {query.from, asked.shard, asked.session, asked.replay, asked.filter}, joining_.size());
    JoinedPage* const last = is_first ? nullptr : &joining_[open->second];
    // The session recognizes a shard that was asked for twice only in a page of its own.
    const auto has_shard = [shard = query.at.shard](const JoinedPage& each) {
        return each.query.at.shard == shard ||
               std::ranges::contains(each.others, shard, &JoinedQuery::shard);
    };
    if (last == nullptr || has_shard(*last) || last->bytes + bytes >= bytes_max ||
        last->page.messages.size() + page.messages.size() > query.room) {
        open->second = joining_.size();
        joining_.push_back({query, std::move(page), {}, bytes});
        return true;
    }
    std::ranges::move(page.messages, std::back_inserter(last->page.messages));
    last->others.push_back({query.token, query.at.shard});
    last->bytes += bytes;
    return true;
}

void RetainedReplayer::replay_joined() {
    open_pages_.clear();
    joining_bytes_ = 0;
    for (JoinedPage& each : std::exchange(joining_, {}))
        replay(each.query, std::move(each.page), {each.query.at.shard}, std::move(each.others));
}

void RetainedReplayer::read_page(const RetainedQuery& query) {
    const bool batched = is_batched(query);
    if (batched && batched_bytes_ + joining_bytes_ >= kBatchedBytesMax) return ask_later(query);
    if (query.kind == RetainedQuery::Kind::Ahead) return read_ahead(query);
    if (query.kind == RetainedQuery::Kind::SmallPage &&
        !runners_.shard_runner(query.at.shard)
             ->state()
             .retained_at_most(query.filter, query.at.after,
                               batched ? query.durable->small_bytes : kSmallPageBytes,
                               batched ? kRetainedPage : kSmallPageSteps)) {
        return send_back(query, false);
    }
    const auto is_same_large_page = [&query](const auto& each) {
        return each.second.paced_bytes != 0 && each.second.filter == query.filter;
    };
    if (query.durable && paced_bytes_ >= kPacedBytesMax &&
        std::ranges::any_of(replays_, is_same_large_page)) {
        return ask_later(query);  // without reading it
    }
    const uint32_t room = std::min(kRetainedPage, query.room);
    RetainedPage page;
    page.token = query.token;
    page.worker = services_.id();
    RetainedQuery part = query;
    for (auto at = runners_.all.lower_bound(group_of(query.at.shard)); at != runners_.all.end();
         ++at) {
        auto* runner = static_cast<ShardRunner*>(at->second);
        if (part.at.shard != runner->shard()) part.at = {runner->shard(), {}};
        const Result<bool> all = runner->retained(part, room, page);
        if (!all.ok()) {
            // After damage it is asked for again where the shard is led then.
            if (all.error().code != ErrorCode::Corrupt) ask_later(query);
            return;
        }
        if (!*all || !query.whole_worker) break;
        if (page.messages.size() >= room && std::next(at) != runners_.all.end()) {
            page.next =
                RetainedCursor{static_cast<ShardRunner*>(std::next(at)->second)->shard(), {}};
            break;
        }
    }
    if (!cut_page(query, page)) return;
    if (query.durable) {
        if (!page.next && query.durable->then) page.next = RetainedCursor{*query.durable->then, {}};
        // An empty page is worth a command only when it is the last.
        if (!page.messages.empty() || !page.next) return replay(query, std::move(page));
    }
    services_.outbound().pages(query.from).push_back(std::move(page));
}

void RetainedReplayer::replay(const RetainedQuery& query, RetainedPage&& page,
                              std::vector<ShardId> ahead, std::vector<JoinedQuery> joined) {
    LanePacer::Command paced;
    paced.group = group_of(query.durable->shard);
    // This worker leads the shard that it speaks for.
    const ShardId owner =
        query.kind == RetainedQuery::Kind::End ? query.durable->shard : query.at.shard;
    paced.owner = owner;
    Outbound& outbound = services_.outbound();
    std::vector<mqtt::TenantKey> tenants;
    for (SharedBytes& flat : page.messages) {
        // The pages of many new subscribers may wait here, with the same message.
        if (outbound.is_large(flat.text())) flat = outbound.payloads().share(flat.text());
        const mqtt::MessageView message = *mqtt::decode_message(flat.text());
        if (joined.empty()) paced.keys.push_back(WorkerLanes::topic_key(message.topic));
        paced.bytes += flat.size();
        if (const mqtt::TenantKey tenant = services_.tenant_of(message);
            tenant != mqtt::TenantKey::None) {
            tenants.resize(page.messages.size());
            tenants[static_cast<std::size_t>(&flat - page.messages.data())] = tenant;
        }
    }
    if (paced.bytes >= services_.exchange().fan_out().paced_from) paced.total_bytes = paced.bytes;
    const uint64_t paced_bytes = paced.total_bytes;
    if (paced_bytes != 0 && paced_bytes_ >= kPacedBytesMax) return ask_later(query);
    paced_bytes_ += paced_bytes;
    const uint64_t batched_bytes = is_batched(query) ? paced.bytes : 0;
    batched_bytes_ += batched_bytes;
    std::vector<SourceFence> fences;
    for (const JoinedQuery& other : joined) {
        ahead.push_back(other.shard);
        if (const auto fence = host_.page_fence(other.shard)) fences.push_back(*fence);
    }
    const uint64_t id = next_replay_++;
    paced.token = lane_token(LaneUser::Replay, id);
    paced.send = [&lanes = services_.lanes(), token = paced.token, asked = *query.durable,
                  fence = host_.page_fence(owner), messages = page.messages, next = page.next,
                  shards = std::move(ahead), owners = std::move(tenants),
                  others = std::move(fences)] {
        Replay command;
        command.session = asked.session;
        command.filter = asked.filter;
        command.id = asked.replay;
        command.from = {asked.from.shard, asked.from.after};
        command.ahead = shards;
        command.tenants = owners;
        command.fences = others;
        if (next && shards.empty()) command.next = Replay::Position{next->shard, next->after};
        for (const SharedBytes& flat : messages)
            command.messages.push_back(flat.text());
        lanes.submit(group_of(asked.shard), LaneClass::Publish, token, fence, command);
    };
    services_.lanes().pace(std::move(paced));
    replays_.emplace(id, ReplayUnderWay{query.from,
                                        query.at,
                                        std::move(page),
                                        query.durable->shard,
                                        {},
                                        query.filter,
                                        paced_bytes,
                                        batched_bytes,
                                        query.kind == RetainedQuery::Kind::Ahead,
                                        std::move(joined)});
}

RetainedReplayer::ReplayUnderWay* RetainedReplayer::replay_to(ShardId shard) {
    for (auto at = replays_.end(); at != replays_.begin();) {
        --at;
        if (at->second.to == shard && !at->second.page.messages.empty()) return &at->second;
    }
    return nullptr;
}

bool RetainedReplayer::wait_for(ReplayUnderWay& replay, uint64_t token, Term owner,
                                const mqtt::MessageView& message) {
    std::string flat;
    mqtt::encode_message(flat, message);
    const uint64_t most = services_.exchange().unread_bytes_max();
    if (behind_replays_ > 0 && behind_replays_ + flat.size() > most) {
        services_.exchange().count_drop();
        return false;
    }
    behind_replays_ += flat.size();
    replay.behind.push_back({token, SharedBytes(as_bytes(flat)), owner});
    return true;
}

void RetainedReplayer::on_withdrawn(uint64_t id) {
    Answer stale;
    stale.code = AnswerCode::StaleSource;
    on_replayed(id, stale);
}

void RetainedReplayer::on_replayed(uint64_t id, const Answer& answer) {
    const auto found = replays_.find(id);
    ASSERT(found != replays_.end(), "a replay is answered once");
    const PortRef from = found->second.from;
    const RetainedCursor at = found->second.at;
    RetainedPage page = std::move(found->second.page);
    const ShardId to = found->second.to;
    std::vector<ReplayUnderWay::Live> behind = std::move(found->second.behind);
    // An earlier page for the same shard may be answered later, and what waits for that goes first.
    const auto earlier =
        std::find_if(std::make_reverse_iterator(found), replays_.rend(), [to](const auto& each) {
            return each.second.to == to && !each.second.page.messages.empty();
        });
    if (earlier != replays_.rend()) {
        std::ranges::move(std::exchange(behind, {}), std::back_inserter(earlier->second.behind));
    }
    paced_bytes_ -= found->second.paced_bytes;
    batched_bytes_ -= found->second.batched_bytes;
    const bool ahead = found->second.ahead;
    const std::vector<JoinedQuery> joined = std::move(found->second.joined);
    replays_.erase(found);
    for (const ReplayUnderWay::Live& live : behind) {
        if (live.message.empty()) {
            host_.send_probe(to, live.token);
            continue;
        }
        behind_replays_ -= live.message.size();
        const auto message = mqtt::decode_message(live.message.text());
        ASSERT(message.has_value(), "a message kept by this process is well formed");
        host_.send_live(to, live.owner, *message);
        if (live.token != 0) owner_.on_taken({live.token, 0, mqtt::ReasonCode::Success});
    }
    page.messages.clear();
    const bool stale = answer.code == AnswerCode::StaleSource;  // to be read where it is led now
    page.noted = !stale;
    // Without a result nothing is owed any more: the subscription has ended, or was made anew.
    if (!ahead) page.next.reset();
    if (stale) page.next = at;
    if (const auto* result = std::get_if<ReplayResult>(&answer.result)) {
        if (result->left && !ahead)
            page.next = RetainedCursor{result->left->shard, result->left->after};
        page.full = result->full;
        page.then = result->then;
        page.output = result->output;
    }
    services_.outbound().pages(from).push_back(page);
    page.output.live_copies = 0;  // The loop adds them up.
    for (const JoinedQuery& other : joined) {
        page.token = other.token;
        if (stale) page.next = RetainedCursor{other.shard, {}};
        services_.outbound().pages(from).push_back(page);
    }
}

}  // namespace quorate::cluster
