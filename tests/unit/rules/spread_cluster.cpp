#include "tests/unit/rules/spread_cluster.h"

#include <algorithm>

#include "cluster/topics/group_parts.h"
#include "cluster/worker/worker_router.h"

namespace quorate::cluster::rules {
namespace {

constexpr Incarnation kSpreadNode = make_incarnation(NodeId(1), 1);
constexpr ShardLayout kSpreadLayout{SpreadCluster::kShards, 0};
constexpr std::string_view kSpreadTopic = "jobs";

std::string client_of(const SpreadMember& member) {
    return "member-" + std::to_string(member.connection.slot);
}

bool may_read(const SpreadMember& member, const mqtt::MessageView& message) {
    return (member.denied >> (message.publisher % 64) & 1U) == 0;
}

WorkerOptions without_thread() {
    WorkerOptions options;
    options.awake = [] {};
    return options;
}

}  // namespace

struct SpreadCluster::Site {
    Site(ShardId shard, const WorkerRouter::Context& context, const Clock& clock)
        : id(shard), timers(without_thread(), {log, state, clock}, disk), router(context) {}

    ShardId id;
    storage::MemoryLogStore log;
    storage::MemoryStateStore state;
    testing::NoLinks no_links;
    testing::PromptLog disk{log};
    Worker timers;  // without groups, so that it outlives a restart
    WorkerRouter router;
    std::unique_ptr<ShardRunner> runner;
    std::unique_ptr<GroupRunner> groups;
    CommandNumber asked;
    bool stalled = false;
};

SpreadCluster::SpreadCluster(const SpreadOptions& options) {
    choose_names();
    LogOptions quiet;
    quiet.level = LogLevel::Error;
    logger_ = std::move(Logger::open(quiet)).value();
    peers_.learn_feature_level(kFeatureLevel);
    peers_.learn(NodeId(1), kSpreadNode, kSpreadNode);
    exchange_.set_loop(LoopId(0), [](auto) {});
    exchange_.set_workers([this](WorkerId worker, std::unique_ptr<WorkerParcel> parcel) {
        const auto shard_at = [](WorkerId at) {
            return ShardId((at.value() + kShards - kFirstShardGroup % kShards) % kShards);
        };
        const PortId port = parcel->from.port;
        const ShardId from =
            exchange_.is_loop(port) ? ShardId(kShards) : shard_at(exchange_.worker_at(port));
        if (shard_at(worker) == home) reports_ += parcel->presence.size();
        links_[{from, shard_at(worker)}].push_back(std::move(parcel));
    });
    ShardOptions limits;
    limits.queue_full =
        options.messages_max && !options.paces ? QueuePolicy::Reject : QueuePolicy::Pace;
    if (options.messages_max)
        limits.queue_messages_max = limits.group_messages_max = *options.messages_max;
    SharedLeaderOptions shared;
    shared.strategy = options.strategy;
    shared.spread_rate = options.spread_rate;
    shared.spread_period_ms = 100;
    for (uint32_t number = 0; number < kShards; ++number) {
        const ShardId shard(number);
        WorkerRouter::Context context{exchange_, directory_, kSpreadLayout,
                                      exchange_.worker_of(group_of(shard))};
        context.others = &others_;
        context.part_strategy = options.strategy;
        Site& site = *sites_.emplace_back(std::make_unique<Site>(shard, context, clock_));
        site.router.set_incarnation(kSpreadNode);
        site.runner = std::make_unique<ShardRunner>(shard, limits, shared, site.router,
                                                    Log(*logger_, "test"));
        site.runner->set_worker(&site.timers);
        site.router.add_runner(group_of(shard), *site.runner);
        open(site);
        site.router.start_serving();
    }
    settle();
}

SpreadCluster::~SpreadCluster() = default;

void SpreadCluster::choose_names() {
    owner = home = shard_of_topic(kSpreadTopic, kSpreadLayout);
    for (uint32_t i = 0; home == owner; ++i) {
        group_ = "g" + std::to_string(i) + "/" + std::string(kSpreadTopic);
        home = shard_of_group(group_, kSpreadLayout);
    }
    filter_ = share_filter_of(group_);
    std::vector<ShardId> rest;
    for (uint32_t number = 0; number < kShards; ++number) {
        if (ShardId(number) != owner && ShardId(number) != home) rest.emplace_back(number);
    }
    a = rest.at(0);
    b = rest.at(1);
    spare = rest.at(2);
}

void SpreadCluster::open(Site& site) {
    GroupRunnerOptions runner_options;
    runner_options.post_log_done = [&site] { site.groups->log_done(); };
    site.groups = std::make_unique<GroupRunner>(
        GroupContext{site.log, site.state, clock_, nullptr, &site.no_links}, site.disk,
        runner_options);
    GroupOptions options;
    options.id = group_of(site.id);
    const auto added = site.groups->add(options, *site.runner);
    ASSERT(added.ok(), "a group in memory opens");
    site.runner->set_group(*added);
}

bool SpreadCluster::turn(Site& site) {
    bool moved = false;
    for (auto& [link, parcels] : links_) {
        if (link.second != site.id || held_.contains(link)) continue;
        for (; !parcels.empty(); parcels.pop_front(), moved = true)
            site.router.receive(*parcels.front());
    }
    (void)site.timers.turn();
    while (site.groups->turn() || (!site.stalled && site.disk.complete()))
        moved = true;
    return site.router.end_turn() || moved;
}

bool SpreadCluster::read_mail() {
    std::vector<std::unique_ptr<LoopParcel>> mail;
    exchange_.mailbox(LoopId(0)).take(mail);
    for (const auto& parcel : mail) {
        for (const GroupAnswer& each : parcel->answers)
            answers_[{each.group, each.answer.number}] = each.answer;
        for (const TakenBatch::Taken& taken : parcel->taken.taken) {
            const auto sent = unanswered_.extract(taken.ticket);
            if (sent && sent.mapped() && !mqtt::is_failure(taken.code))
                owed_.insert(std::to_string(taken.ticket));
        }
        for (const SharedDelivery& delivery : parcel->shared) {
            std::ranges::find(members_, delivery.connection, &SpreadMember::connection)
                ->deliveries.push_back(delivery);
        }
        exchange_.done(PortId(0), parcel->message_bytes());
    }
    return !mail.empty();
}

void SpreadCluster::settle() {
    constexpr uint32_t kQuietRounds = 3;
    constexpr uint32_t kRoundsMax = 2'000;
    for (uint32_t round = 0, quiet = 0; quiet < kQuietRounds && !spins_; ++round) {
        bool moved = false;
        for (const auto& site : sites_)
            moved = turn(*site) || moved;
        directory_.turn();
        quiet = read_mail() || moved ? 0 : quiet + 1;
        spins_ = round == kRoundsMax;
    }
}

std::optional<Answer> SpreadCluster::ask(ShardId shard, const CommandBody& body) {
    Site& site = *sites_[shard.value()];
    CommandHeader header;
    header.lane = {kSpreadNode, 0, LaneClass::Control};
    header.number = ++site.asked;
    std::string command;
    encode_command(command, header, body);
    site.runner->propose(command);
    settle();
    const auto answer = answers_.extract({group_of(shard), header.number});
    return answer ? std::optional(answer.mapped()) : std::nullopt;
}

void SpreadCluster::send(ShardId to, std::unique_ptr<WorkerParcel> parcel) {
    parcel->from = local_port(PortId(0));
    exchange_.post(exchange_.worker_of(group_of(to)), std::move(parcel));
}

// Clients.

SpreadMember& SpreadCluster::join(SpreadMember member) {
    const auto in_its_part = [&] {
        const GroupMember as{Destination::to_connection(member.connection), mqtt::QoS::AtLeastOnce,
                             RouteSerial()};
        return member.durable || part_of(as, home, kSpreadLayout) == member.shard;
    };
    do {
        member.connection = connection(1, ++slot_);
    } while (!in_its_part());
    SpreadMember& joined = members_.emplace_back(std::move(member));
    if (joined.durable) connect(joined);
    subscribe(joined);
    return joined;
}

void SpreadCluster::route(const SpreadMember& member, bool remove) {
    ask(home, Route{filter_, Destination::to_connection(member.connection), member.qos, remove,
                    RouteSerial(++serial_), member.window});
}

void SpreadCluster::subscribe(SpreadMember& member) {
    member.present = true;
    if (!member.durable) return route(member, false);
    ask(member.shard,
        Subscribe{
            member.session.session, member.session.epoch, {{filter_, member.qos, false, true}}});
}

void SpreadCluster::unsubscribe(SpreadMember& member) {
    if (member.durable) {
        ask(member.shard, Unsubscribe{member.session.session, member.session.epoch, {filter_}});
        return;
    }
    member.present = false;
    route(member, true);
    give_back(member);
}

void SpreadCluster::connect(SpreadMember& member) {
    const std::string client = client_of(member);
    const auto answer = ask(member.shard, attach({client, member.connection, member.window, {}}));
    member.session = result_of<AttachResult>(answer.value_or(Answer{}));
    member.present = true;
}

void SpreadCluster::disconnect(SpreadMember& member) {
    member.present = false;
    ask(member.shard,
        Detached{member.session.session, member.session.epoch, DetachHow::Lost, {}, {}});
}

void SpreadCluster::end_session(SpreadMember& member) {
    if (member.present) disconnect(member);
    ask(member.shard, EndSession{client_of(member)});
}

void SpreadCluster::settle_delivery(const SharedDelivery& delivery, SharedAck::Kind kind) {
    auto parcel = std::make_unique<WorkerParcel>();
    parcel->shared_acks.push_back({delivery.shard, delivery.ticket, kind, {}, delivery.term});
    send(delivery.shard, std::move(parcel));
}

void SpreadCluster::give_back(SpreadMember& member) {
    for (const SharedDelivery& delivery : std::exchange(member.deliveries, {}))
        settle_delivery(delivery, SharedAck::Kind::Unsent);
    settle();
}

void SpreadCluster::acknowledge(SpreadMember& member, uint32_t messages) {
    if (!member.present) return give_back(member);
    if (!member.durable) {
        for (; messages > 0 && !member.deliveries.empty(); --messages) {
            const SharedDelivery& delivery = member.deliveries.front();
            const bool reads = may_read(member, *mqtt::decode_message(delivery.message.text()));
            if (reads) member.received.push_back(payload_of(delivery.message.text()));
            settle_delivery(delivery, reads ? SharedAck::Kind::Settled : SharedAck::Kind::Denied);
            member.deliveries.pop_front();
        }
        return settle();
    }
    Ack ack{member.session.session, member.session.epoch, {}};
    const auto take = [&](const QueueEntryView& entry) {
        if (!may_read(member, entry.message)) {
            ack.items.push_back({entry.number, AckKind::Denied});
            return true;
        }
        member.received.emplace_back(entry.message.payload);
        if (entry.message.retain) ++member.retained;
        const bool once = entry.message.qos == mqtt::QoS::ExactlyOnce;
        if (once) ack.items.push_back({entry.number, AckKind::PubrecOk});
        ack.items.push_back({entry.number, once ? AckKind::Pubcomp : AckKind::Puback});
        return true;
    };
    const uint32_t most = std::min<uint32_t>(messages, member.window);
    if (most == 0) return;
    const ShardState& at = state(member.shard);
    const Status read = at.read_queue(ack.session, {}, most, UINT64_MAX, at.now(), take);
    ASSERT(read.ok(), "a queue in memory is read");
    if (!ack.items.empty()) ask(member.shard, ack);
}

void SpreadCluster::publish(uint32_t count, const SpreadMessage& like) {
    auto parcel = std::make_unique<WorkerParcel>();
    for (uint32_t i = 0; i < count; ++i) {
        const std::string payload = std::to_string(++published_);
        mqtt::MessageView view;
        view.topic = kSpreadTopic;
        view.payload = payload;
        view.qos = like.qos;
        view.retain = like.retain;
        view.publisher = like.publisher;
        view.message_expiry_s = like.expiry_s;
        const bool answered = like.qos != mqtt::QoS::AtMostOnce;
        if (answered) unanswered_[published_] = !like.expiry_s;
        parcel->owned.add(answered ? published_ : 0, 0, view);
    }
    send(owner, std::move(parcel));
    settle();
}

void SpreadCluster::publish_by_outbox() {
    const std::string payload = std::to_string(++published_);
    const auto answer = ask(spare, attach({payload, connection(1, ++slot_), 10, {}}));
    const auto session = result_of<AttachResult>(answer.value_or(Answer{}));
    ask(spare,
        OutboxPut{session.session, session.epoch, PacketId(1), message(kSpreadTopic, payload, 2)});
    owed_.insert(payload);
}

// Events.

void SpreadCluster::release(ShardId from, ShardId to) {
    held_.erase({from, to});
    settle();
}

void SpreadCluster::lose(ShardId from, ShardId to) {
    links_[{from, to}].clear();
    release(from, to);
}

void SpreadCluster::hold_routes(ShardId shard, bool held) {
    sites_[shard.value()]->runner->hold(held);
    settle();
}

void SpreadCluster::stall_disk(ShardId shard, bool stalled) {
    sites_[shard.value()]->stalled = stalled;
    settle();
}

void SpreadCluster::restart(ShardId shard) {
    Site& site = *sites_[shard.value()];
    site.runner->on_follower(site.runner->term());
    site.runner->unloaded();
    site.groups.reset();
    open(site);
    settle();
}

void SpreadCluster::run(std::chrono::milliseconds time, const std::function<void()>& also) {
    for (; time.count() > 0; time -= kStep) {
        clock_.time += kStep;
        settle();
        if (also) also();
        for (SpreadMember& member : members_)
            acknowledge(member, member.pace);
    }
}

// Observations.

const ShardState& SpreadCluster::state(ShardId shard) const {
    return sites_[shard.value()]->runner->state();
}

uint64_t SpreadCluster::dropped(DropReason reason) const {
    uint64_t sum = 0;
    for (const auto& site : sites_)
        sum += site->runner->counted().dropped[reason];
    return sum;
}

uint64_t SpreadCluster::held_by(const SpreadMember& member) const {
    return state(member.shard)
        .queue_status(member.session.session)
        .value_or(QueueStatus{})
        .messages;
}

Violation SpreadCluster::undelivered() const {
    if (spins_) return "the shards never come to rest";
    if (!unanswered_.empty()) return "a publish is not answered";
    std::set<std::string> seen;
    for (const SpreadMember& member : members_) {
        for (const std::string& payload : member.received) {
            if (!seen.insert(payload).second) return payload + " came twice";
        }
    }
    for (const std::string& payload : owed_) {
        if (!seen.contains(payload)) return payload + " was acknowledged and has not come";
    }
    return "";
}

Violation SpreadCluster::delivered(std::chrono::milliseconds within) {
    for (; within.count() > 0 && !undelivered().empty(); within -= 5 * kStep)
        run(5 * kStep);
    run(2 * kStep);  // a repeat would come now
    return undelivered();
}

}  // namespace quorate::cluster::rules
