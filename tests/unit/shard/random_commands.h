// Commands of all kinds over few names and numbers, so that they meet each other: sessions come and
// go, nodes die, groups change while messages are on their way. Some are stale, some impossible.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "cluster/sessions/subscription_index.h"
#include "cluster/shard/command.h"
#include "cluster/shard/shard_state.h"
#include "proto/mqtt/message.h"

namespace quorate::cluster::testing {

class RandomCommands {
  public:
    // `below(n)` answers a number in [0, n): from a seeded generator or from a fuzzer's bytes.
    // `spread`: those of spread groups too, which need a layout of several shards.
    explicit RandomCommands(std::function<uint64_t(uint64_t)> below, bool spread = false)
        : below_(std::move(below)), spread_(spread) {}

    // From now on those of client events too.
    void add_events() { events_ = true; }

    // And those of rules and histories.
    void add_rules() { rules_ = true; }

    // And those of declared queues, commands to devices and delayed messages.
    void add_waiting() { waiting_ = true; }

    // And those of flow control and the message clock.
    void add_budgets() { budgets_ = true; }

    // And those of subscriptions that have lost their right.
    void add_suspensions() { suspensions_ = true; }

    // One group is then a tenant's. Requires: add_waiting(), which brings that tenant's client.
    void add_tenant_group() { tenant_group_ = true; }

    // Most commands then name one of these sessions and its epoch, and so take effect.
    void aim_at(std::vector<SessionView> sessions) { aims_ = std::move(sessions); }

    // Of each SetLimits from now on.
    void set_shard_rules(ShardRules rules) { shard_rules_ = rules; }

    // The encoded next command.
    [[nodiscard]] std::string next() {
        CommandBody body = spread_ && below_(4) == 0 ? of_spread_group() : this->body();
        if (events_) add_events_to(body);
        if (rules_) add_rules_to(body);
        if (waiting_) add_waiting_to(body);
        if (budgets_) add_budgets_to(body);
        if (suspensions_) add_suspensions_to(body);
        if (shard_rules_ >= ShardRules::KeptMessages && (waiting_ || rules_)) add_jobs_to(body);
        if (auto* set = std::get_if<SetLimits>(&body)) set->limits.rules = shard_rules_;
        CommandHeader header;
        const bool leader =
            std::holds_alternative<Tick>(body) || std::holds_alternative<NodeDown>(body) ||
            std::holds_alternative<GroupPick>(body) || std::holds_alternative<OutboxDone>(body) ||
            std::holds_alternative<OutboxReturn>(body) || std::holds_alternative<Made>(body);
        if (leader) {
            header.lane.lane_class = LaneClass::Leader;
        } else {
            header.lane.incarnation = incarnation();
            header.lane.producer = static_cast<uint16_t>(below_(2));
            header.number = ++numbers_[header.lane];
            if (below_(30) == 0 && header.number.value() > 1) {
                header.number = CommandNumber(header.number.value() - 1);
            }
            if (below_(10) == 0) header.fence = SourceFence{ShardId(1), Term(1 + below_(3))};
        }
        std::string out;
        encode_command(out, header, body);
        return out;
    }

  private:
    [[nodiscard]] Incarnation incarnation() {
        const auto node = static_cast<uint32_t>(1 + below_(2));
        return make_incarnation(NodeId(node), starts_[node]);
    }
    [[nodiscard]] ConnectionRef connection() {
        return {incarnation(), LoopId(), static_cast<uint32_t>(below_(4)), 0};
    }
    [[nodiscard]] std::string_view client() {
        static constexpr std::string_view kClients[] = {"a", "b", "c", "d"};
        return kClients[below_(4)];
    }
    [[nodiscard]] SessionId session() {
        aimed_epoch_.reset();
        if (!aims_.empty() && below_(8) != 0) {
            const SessionView& aim = aims_[below_(aims_.size())];
            aimed_epoch_ = aim.epoch;
            return aim.id;
        }
        const uint64_t newest = 1 + sessions_;
        return SessionId(newest > 6 ? newest - below_(6) : 1 + below_(6));
    }
    [[nodiscard]] Epoch epoch() { return aimed_epoch_ ? *aimed_epoch_ : Epoch(1 + below_(3)); }
    [[nodiscard]] std::string_view filter() {
        static constexpr std::string_view kFilters[] = {
            "t", "t/x", "t/+", "#", "$share/g/t/+", "$share/g/t/+", "$share/h/t", "bad/#/x"};
        const std::string_view picked = kFilters[below_(8)];
        return tenant_group_ && picked == "$share/h/t" ? "$share/$tenant:acme:h/t" : picked;
    }
    [[nodiscard]] std::string_view group() {
        if (below_(3) != 0) return "g/t/+";
        return tenant_group_ ? "$tenant:acme:h/t" : "h/t";
    }
    [[nodiscard]] mqtt::QoS qos() { return static_cast<mqtt::QoS>(below_(3)); }
    [[nodiscard]] std::string_view message() {
        static constexpr std::string_view kTopics[] = {"t", "t/x", "u"};
        mqtt::MessageView view;
        view.topic = kTopics[below_(3)];
        view.payload = below_(5) == 0 ? "" : "payload";
        view.qos = qos();
        view.retain = below_(2) == 0;
        if (below_(3) == 0) view.message_expiry_s = static_cast<uint32_t>(below_(10));
        message_.clear();
        mqtt::encode_message(message_, view);
        return message_;
    }
    [[nodiscard]] std::vector<std::string_view> copies(std::string_view flat) {
        std::vector<std::string_view> out(below_(3), flat);
        return out;
    }
    [[nodiscard]] OutboxTarget target() {
        OutboxTarget out;
        out.kind = static_cast<OutboxTargetKind>(below_(5));
        if (out.kind >= OutboxTargetKind::Node) out.node = incarnation();
        if (out.kind == OutboxTargetKind::Publisher) {
            out.loop = LoopId(static_cast<uint16_t>(below_(2)));
        }
        return out;
    }
    [[nodiscard]] std::optional<OutboxSource> source() {
        if (below_(3) > 0) return std::nullopt;
        OutboxSource out;
        out.stream = {ShardId(static_cast<uint32_t>(below_(2))), Generation(1), target()};
        out.number = OutboxNumber(1 + below_(12));
        out.high = OutboxNumber(below_(8));
        for (uint64_t n = 1; n < out.high.value(); ++n) {
            if (below_(3) == 0) out.unfinished.emplace_back(n);
        }
        return out;
    }
    [[nodiscard]] Destination member() {
        if (below_(2) == 0) return Destination::to_session(ShardId(0), session());
        return Destination::to_connection(connection());
    }

    // To the session and filter that `like` is restricted to.
    [[nodiscard]] CommandBody replay(const Enqueue& like) {
        Replay out{like.only->sessions[0], like.only->filter, {}, {}, {like.message}, {}};
        out.id = {epoch(), CommandNumber(1 + below_(60))};
        if (below_(2) == 0) out.next = Replay::Position{ShardId(0), "t"};
        return out;
    }

    [[nodiscard]] CommandBody body() {
        switch (below_(20)) {
            case 0:
            case 1:
                return attach();
            case 2: {
                Detached out{session(),
                             epoch(),
                             static_cast<DetachHow>(below_(6)),
                             {},
                             MessageNumber(below_(12))};
                if (below_(4) == 0) out.new_expiry_s = static_cast<uint32_t>(below_(20));
                return out;
            }
            case 3:
            case 4:
                return subscribe();
            case 5:
                return Unsubscribe{session(), epoch(), {filter()}};
            case 6:
            case 7:
            case 8: {
                Enqueue out{message(), source(), std::nullopt};
                if (below_(3) == 0) {
                    out.only = Restriction{{session()}, filter()};
                    if (below_(4) == 0) out.only->sessions.push_back(session());
                    if (below_(2) == 0) {
                        return replay(out);
                    }
                }
                return out;
            }
            case 9:
                return EnqueueGroup{group(), message(), source(), false,
                                    below_(2) == 0 ? std::optional(member()) : std::nullopt};
            case 10:
            case 11: {
                Ack out{session(), epoch(), {}};
                for (uint64_t i = 1 + below_(4); i > 0; --i) {
                    out.items.push_back(
                        {MessageNumber(1 + below_(20)), static_cast<AckKind>(below_(7))});
                }
                return out;
            }
            case 12:
                return OutboxPut{session(), epoch(), PacketId(static_cast<uint16_t>(below_(5))),
                                 message()};
            case 13:
                return Release{session(), epoch(), PacketId(static_cast<uint16_t>(below_(5)))};
            case 14:
                return Retain{message(), source()};
            case 15:
                if (below_(4) == 0) return OutboxReturn{target(), {OutboxNumber(1 + below_(12))}};
                return OutboxDone{target(), {OutboxNumber(1 + below_(12))}};
            case 16:
                return route();
            case 17:
                return Made{{{filter(), below_(2) == 0 ? SessionId() : session(),
                              RouteSerial(1 + below_(30))}}};
            case 18:
                return GroupPick{group(), {MessageNumber(1 + below_(8)), member()}};
            default:
                return rare();
        }
    }

    [[nodiscard]] CommandBody attach() {
        Attach out;
        out.client_id = client();
        out.identity = below_(10) == 0 ? "other" : "";
        out.clean_start = below_(4) == 0;
        out.no_new = below_(8) == 0;
        out.adopts = below_(2) == 0;
        out.session_expiry_s = static_cast<uint32_t>(below_(3) * 10);
        out.receive_maximum = static_cast<uint16_t>(1 + below_(4));
        out.connection = connection();
        if (below_(2) == 0) {
            out.will = WillRequest{message(), static_cast<uint32_t>(below_(10))};
        }
        // Some are partitions, of three or of four.
        if (out.receive_maximum > 2) {
            const auto partition = static_cast<uint16_t>(out.connection.slot % out.receive_maximum);
            out.queue_limits = {4, 1U << 20U, QueuePolicy::DropOldest, partition,
                                out.receive_maximum};
        }
        if (sessions_ < 1000) ++sessions_;
        return out;
    }

    [[nodiscard]] CommandBody subscribe() {
        Subscribe out{session(), epoch(), {}};
        if (below_(4) == 0) out.shared_max = static_cast<uint32_t>(below_(2));
        for (uint64_t i = 1 + below_(2); i > 0; --i) {
            out.requests.push_back({filter(), qos(), below_(2) == 0, below_(2) == 0,
                                    static_cast<mqtt::RetainHandling>(below_(3)),
                                    static_cast<uint32_t>(below_(3)), below_(2) == 0});
            out.requests.back().own_copy = out.requests.back().subscription_id == 2;
        }
        // A grant for all, or the loss of one that is kept for a second.
        if (const SubscriptionRequest& first = out.requests[0]; first.subscription_id == 1)
            out.grant = {first.no_local ? mqtt::TenantGrant::for_all() : mqtt::TenantGrant(), 1};
        return out;
    }

    [[nodiscard]] CommandBody route() {
        const std::string_view name = filter();
        const bool shared = name.starts_with("$share") != (below_(20) == 0);
        Route out{name,
                  shared           ? member()
                  : below_(2) == 0 ? Destination::to_node(incarnation())
                                   : Destination::to_shard(ShardId(1)),
                  qos(), below_(3) == 0, RouteSerial(1 + below_(30))};
        if (out.destination.kind == DestinationKind::Shard)
            out.selector = Selector::of_partition(0, static_cast<uint32_t>(out.serial.value()));
        return out;
    }

    [[nodiscard]] CommandBody of_spread_group() {
        const auto shard = [this] { return ShardId(static_cast<uint32_t>(below_(4))); };
        switch (below_(8)) {
            case 0:
                return SpreadGroup{group()};
            case 1:
            case 2: {
                SetPart out{group(), below_(3)};
                for (uint64_t i = below_(4); i > 0; --i)
                    out.members.push_back({member(), qos(), RouteSerial(1 + below_(8))});
                return out;
            }
            case 3:
                return ReturnBacklog{group(), static_cast<uint32_t>(below_(4))};
            case 4:
                return Made{{{filter(), RouteKey::of_part({}, shard()).member,
                              RouteSerial(1 + below_(30))}}};
            case 5: {
                Route out{"t", Destination::to_group(shard(), "h/t"), qos(), false,
                          RouteSerial(1 + below_(30))};
                out.parts = GroupParts({{shard(), 1}, {shard(), 2}});
                return out;
            }
            case 6:
                return GroupPick{group(),
                                 {MessageNumber(1 + below_(8)), member(), true},
                                 {{MessageNumber(1 + below_(8)), member()}}};
            default:
                return EnqueueGroup{group(), message(), std::nullopt, false, member(), true, true};
        }
    }

    void add_events_to(CommandBody& body) {
        if (below_(12) == 0) body = AnnounceClients{{session(), session()}};
        if (below_(25) == 0) body = SetLimits{};
        if (auto* set = std::get_if<SetLimits>(&body)) {
            set->limits.client_events = below_(5) > 0;
            set->limits.online_events = below_(3) > 0;
        } else if (auto* connect = std::get_if<Attach>(&body)) {
            if (below_(3) > 0) connect->facts = ClientFacts{"n", "\xFF", "", 1};
            if (below_(3) == 0) connect->gateway = GatewayRequest{.wake = below_(2) == 0};
        } else if (auto* detached = std::get_if<Detached>(&body)) {
            if (below_(2) == 0) detached->cause = static_cast<DisconnectCause>(below_(12));
            if (below_(4) == 0) detached->how = DetachHow::Asleep;
        }
    }

    void add_rules_to(CommandBody& body) {
        if (auto* connect = std::get_if<Attach>(&body)) {
            if (below_(3) != 0) return;
            connect->queue_limits = {4,
                                     100 + below_(8) * 1000,
                                     QueuePolicy::Pace,
                                     0,
                                     1,
                                     below_(2) == 0,
                                     static_cast<uint32_t>(1 + below_(20))};
            return;
        }
        const uint64_t choice = below_(20);
        if (choice == 0) {
            body = TrimHistory{session(), below_(12), static_cast<HistoryTrim>(below_(2))};
        } else if (choice == 1) {
            body = Requeue{session(), copies(message())};
        } else if (choice == 3) {
            body = RecallShared{session(), group()};
        } else if (choice == 4) {
            body = DropDenied{group(), MessageNumber(1 + below_(4))};
        } else if (choice == 5) {
            body = BeginTimeline{below_(4), Term(below_(3))};
        } else if (choice == 6) {
            body = TrimGroup{group()};
        } else if (choice == 2) {
            body = Forward{session(), epoch(), {MessageNumber(1 + below_(4))}, copies(message())};
        }
    }

    void add_waiting_to(CommandBody& body) {
        if (auto* connect = std::get_if<Attach>(&body)) {
            // One client is a tenant's, so that accounts of each kind meet in a budget.
            connect->of_tenant = connect->client_id == "d";
            if (connect->of_tenant) connect->client_id = "$tenant/acme/d";
        }
        if (auto* job = std::get_if<EnqueueGroup>(&body); job != nullptr && job->source)
            job->source->mark = static_cast<OutboxMark>(below_(4));
        if (auto* back = std::get_if<OutboxReturn>(&body)) {
            back->cause = static_cast<ReturnCause>(below_(6));
            return;
        }
        if (auto* detached = std::get_if<Detached>(&body)) {
            if (below_(2) == 0) detached->recalls = {"$share/g/t/+"};
            return;
        }
        const auto few = [this](uint64_t bound) { return static_cast<uint32_t>(below_(bound)); };
        const uint64_t choice = below_(30);
        if (choice < 2) {
            const bool dead = below_(3) == 0;
            const QueueSettings settings{
                {1 + few(6), 1U << 20U, static_cast<QueuePolicy>(below_(4))},
                few(3),
                dead ? 0 : few(3),
                dead};
            body = DeclareQueue{dead ? "g:dead/t/+" : group(),
                                below_(5) == 0 ? std::nullopt : std::optional(settings),
                                below_(2) == 0};
        } else if (choice == 2) {
            body = TakeFromGroup{"g:dead/t/+", MessageNumber(below_(9)),
                                 below_(2) == 0 ? "g/t/+" : ""};
        } else if (choice < 6) {
            const std::string receipt(below_(2) == 0 ? message() : "");
            body = SendToDevice{client(), false, message(), {receipt, below_(2), connection()}};
        } else if (choice < 8) {
            body = Delay{message(),
                         few(4),
                         below_(3) == 0 ? DelayedHolder{"acme"} : DelayedHolder{"", below_(2)},
                         below_(2) * 100,
                         PacketId(static_cast<uint16_t>(below_(3))),
                         session(),
                         epoch()};
        } else if (choice == 8) {
            body = ReleaseDelayed{few(4)};
        } else if (choice == 9) {
            body = OutboxReturn{{OutboxTargetKind::Node, ShardId(), incarnation()},
                                {OutboxNumber(1 + below_(6))},
                                static_cast<ReturnCause>(below_(6))};
        }
    }

    [[nodiscard]] JobFailure failure() {
        return {static_cast<JobFailure::Cause>(1 + below_(6)), SharedBytes(as_bytes(client())), {}};
    }

    // What feature level 18 adds to jobs, commands to devices and delayed messages.
    void add_jobs_to(CommandBody& body) {
        const auto few = [this](uint64_t bound) { return static_cast<uint32_t>(below_(bound)); };
        if (auto* connect = std::get_if<Attach>(&body)) {
            if (connect->will && !connect->gateway) connect->will->later_s = few(3);
        } else if (auto* forward = std::get_if<Forward>(&body)) {
            while (forward->delays_s.size() < forward->outputs.size())
                forward->delays_s.push_back(few(3));
        } else if (!waiting_) {
            return;
        } else if (auto* ack = std::get_if<Ack>(&body)) {
            for (uint64_t i = below_(3); i > 0; --i)
                ack->failed.push_back({MessageNumber(1 + below_(6)), failure()});
        } else if (auto* back = std::get_if<OutboxReturn>(&body)) {
            if (below_(2) == 0) back->failure = failure();
        } else if (auto* detached = std::get_if<Detached>(&body)) {
            detached->spares = below_(2) == 0;
        } else if (auto* job = std::get_if<EnqueueGroup>(&body)) {
            if (below_(2) != 0) return;
            // A number of its own, so that it does not pass for a repeat.
            job->source = {{ShardId(1), Generation(2), {OutboxTargetKind::Group, ShardId(), {}}},
                           OutboxNumber(++failed_jobs_),
                           OutboxNumber(failed_jobs_ - 1),
                           {},
                           OutboxMark::Failed};
        } else if (auto* declare = std::get_if<DeclareQueue>(&body)) {
            if (declare->settings && below_(3) != 0)
                declare->settings->jobs = {few(3) * 700, few(3) * 5000, few(2) * 1000,
                                           static_cast<uint16_t>(below_(3)), below_(2) == 0};
        } else if (auto* take = std::get_if<TakeFromGroup>(&body)) {
            if (below_(2) == 0) *take = {group(), MessageNumber(below_(9))};
            for (uint64_t i = below_(3); i > 0; --i)
                take->numbers.emplace_back(1 + below_(8));
        } else if (auto* sent = std::get_if<SendToDevice>(&body)) {
            sent->fits_qos = below_(2) == 0;
        } else if (std::holds_alternative<Release>(body) && below_(2) == 0) {
            CancelDeviceCommands cancel;
            for (uint64_t id = 1 + below_(3); id < 200; id += 1 + below_(3))
                cancel.bodies.emplace_back(id);
            body = std::move(cancel);
        }
    }

    void add_budgets_to(CommandBody& body) {
        if (auto* set = std::get_if<SetLimits>(&body)) {
            if (below_(2) == 0) set->limits.queue_full = QueuePolicy::Pace;
            return;
        }
        if (auto* connect = std::get_if<Attach>(&body)) {
            if (connect->queue_limits)
                connect->queue_limits->policy = static_cast<QueuePolicy>(below_(4));
            return;
        }
        const uint64_t choice = below_(30);
        if (choice == 0) {
            body = TrimQueue{session(), epoch(), MessageNumber(below_(20))};
        } else if (choice == 1) {
            body = Evict{session(), epoch()};
        } else if (choice == 2) {
            body = CapQueue{session(), below_(2) == 0 ? group() : "",
                            static_cast<uint32_t>(below_(4))};
        } else if (choice == 3) {
            downtime_ms_ += below_(5) * 1000;
            body = SetClock{{Term(1), ClusterTime(1), 1, downtime_ms_}};
        }
    }

    void add_suspensions_to(CommandBody& body) {
        const uint64_t choice = below_(12);
        if (choice == 0) {
            Suspend out{session(), epoch(), static_cast<SuspendChange>(below_(3)),
                        MessageNumber(below_(20))};
            for (const char* name : {"#", "t/+", "$share/g/t/+"}) {
                if (below_(2) == 0)
                    out.rights.filters[name] = {static_cast<Suspensions::State>(below_(3))};
            }
            if (below_(2) == 0) out.rights.topics["t"] = {Suspensions::State::Suspended};
            body = std::move(out);
        } else if (choice == 1) {
            body = SetAside{session(), epoch(), MessageNumber(1 + below_(8)), message(), {1}};
        }
    }

    [[nodiscard]] CommandBody rare() {
        switch (below_(7)) {
            case 0: {
                const auto node = static_cast<uint32_t>(1 + below_(2));
                const Incarnation down = make_incarnation(NodeId(node), starts_[node]);
                if (below_(2) == 0) ++starts_[node];
                return NodeDown{down};
            }
            case 1:
                return EndSession{client()};
            case 2:
                return Void{below_(2) == 0};
            case 3:
                return PurgeQueue{session(), MessageNumber(below_(20))};
            case 4: {
                ShardLimits limits;
                limits.queue_messages_max = static_cast<uint32_t>(1 + below_(8));
                limits.queue_full = static_cast<QueuePolicy>(below_(3));
                limits.outbox_entries_max = 1 + below_(8);
                limits.retained_max = 1 + below_(4);
                return SetLimits{limits};
            }
            default:
                return Tick{};
        }
    }

    std::function<uint64_t(uint64_t)> below_;
    bool spread_;
    bool events_ = false;
    bool rules_ = false;
    bool tenant_group_ = false;
    bool waiting_ = false;
    bool budgets_ = false;
    bool suspensions_ = false;
    ShardRules shard_rules_ = kShardRules;
    uint64_t downtime_ms_ = 0;
    std::vector<SessionView> aims_;
    std::optional<Epoch> aimed_epoch_;  // of the last session()
    std::map<Lane, CommandNumber> numbers_;
    std::map<uint32_t, uint32_t> starts_;
    std::string message_;
    uint64_t sessions_ = 0;
    uint64_t failed_jobs_ = 0;
};

}  // namespace quorate::cluster::testing
