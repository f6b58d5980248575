// Each command has its stored kind, its name and its list of fields here; see field_list.h.
// Replicas of two releases apply the same log, so a list may neither accept nor refuse other bytes
// than it did, and a kind is never renumbered. A new field goes into a tail() or behind a new flag.
#include "cluster/shard/command.h"

#include <algorithm>
#include <array>
#include <functional>
#include <utility>

#include "cluster/shard/record_fields.h"
#include "proto/base/bytes.h"
#include "proto/mqtt/mount.h"

namespace quorate::cluster {
namespace {

constexpr uint8_t kVersion = 1;

struct CommandType {
    uint8_t kind = 0;
    const char* name = nullptr;
};

template <typename List>
struct CommandFields : CommandType, List {};

template <typename List>
constexpr CommandFields<List> shard_command(uint8_t kind, const char* name, List list) {
    return {{kind, name}, list};
}

}  // namespace

template <>
constexpr auto kFields<AckKind> = enum_up_to(AckKind::Expired);
template <>
constexpr auto kFields<DeadLetterFate> = enum_up_to(DeadLetterFate::OverIndexBudget);
template <>
constexpr auto kFields<DeadLetterKind> = enum_up_to(DeadLetterKind::Partial);
template <>
constexpr auto kFields<DetachHow> = enum_up_to(DetachHow::Asleep);
template <>
constexpr auto kFields<DisconnectCause> = enum_up_to(DisconnectCause::NodeDown);
template <>
constexpr auto kFields<HistoryTrim> = enum_up_to(HistoryTrim::Budget);
template <>
constexpr auto kFields<QueueBudget> = enum_up_to(QueueBudget::Total);
template <>
constexpr auto kFields<Retain::Refusal> = enum_up_to(Retain::Refusal::Decided);
template <>
constexpr auto kFields<ReturnCause> = enum_up_to(ReturnCause::Dropped);
template <>
constexpr auto kFields<SuspendChange> = enum_up_to(SuspendChange::Lapse);
template <>
constexpr auto kFields<mqtt::RetainHandling> = enum_up_to(mqtt::RetainHandling::DoNotSend);
template <>
constexpr auto kFields<mqtt::TenantKey> = kOpenEnum;

template <>
constexpr auto kFields<CommandHeader> = [](auto& io, auto& c) {
    io.bits(wide<7>(c.lane.lane_class), c.fence);
    io.require(c.lane.lane_class <= LaneClass::Leader);
    io(c.lane.incarnation, c.lane.producer, c.number, c.token);
    if (c.fence) io(*c.fence);
};

template <>
constexpr auto kFields<Attach> = shard_command(1, "attach", [](auto& io, auto& c) {
    io(c.client_id, c.identity);
    io.bits(wide<7>(c.protocol_version), c.of_tenant);  // The flags below are full.
    io.require(c.protocol_version >= mqtt::ProtocolVersion::V31 &&
               c.protocol_version <= mqtt::ProtocolVersion::V5);
    io.require([&] { return !c.of_tenant || mqtt::split_tenant_name(c.client_id); });
    io.bits(c.clean_start, c.will, c.no_new, c.adopts, c.given_up, c.gateway, c.facts,
            c.queue_limits);
    io(c.session_expiry_s, c.receive_maximum, c.connection);
    io.require(c.receive_maximum != 0);
    if (c.will) io(c.will->delay_s, c.will->message);
    if (c.queue_limits) io(*c.queue_limits);
    if (c.gateway) io(*c.gateway);
    if (c.facts) io(*c.facts);
    if (c.will && !c.gateway) io.tail(c.will->later_s);
});

template <>
constexpr auto kFields<Detached> = shard_command(2, "detached", [](auto& io, auto& c) {
    bool holds_will = c.hold_will_s != 0;
    bool recalls = !c.recalls.empty();
    io(c.session, c.epoch, c.how);
    io.bits(c.new_expiry_s, c.gateway, c.cause, holds_will, recalls, c.spares);
    if (c.new_expiry_s) io(*c.new_expiry_s);
    if (!c.new_expiry_s) io.unused(sizeof(uint32_t));
    io(c.highest_written);
    if (c.how == DetachHow::Asleep) io(c.sleep_s);
    if (c.gateway) io(*c.gateway);
    if (c.cause) io(*c.cause);
    if (holds_will) io.present(c.hold_will_s);
    if (recalls) io.present(c.recalls);
});

template <>
constexpr auto kFields<SubscriptionRequest> = [](auto& io, auto& c) {
    io(c.filter, c.qos);
    io.bits(c.no_local, c.retain_as_published, c.own_copy);
    io(c.retain_handling, c.subscription_id, c.replay);
};

template <>
constexpr auto kFields<GrantChange> = [](auto& io, auto& c) { io(c.allowed, c.keep_s); };

template <>
constexpr auto kFields<Subscribe> = shard_command(3, "subscribe", [](auto& io, auto& c) {
    io(c.session, c.epoch, c.requests, c.shared_max);
    io.tail(c.grant);
});

template <>
constexpr auto kFields<Unsubscribe> =
    shard_command(4, "unsubscribe", [](auto& io, auto& c) { io(c.session, c.epoch, c.filters); });

template <>
constexpr auto kFields<Enqueue> = shard_command(5, "enqueue", [](auto& io, auto& c) {
    bool has_sleepers = !c.sleepers.empty();
    io.bits(c.source, c.only, c.promoted, has_sleepers);
    io.require(c.promoted ? !c.source && !c.only : !has_sleepers);
    if (c.source) io(*c.source);
    if (c.only) io(c.only->filter, c.only->sessions);
    if (has_sleepers) io.present(c.sleepers);
    io.require([&] {
        return std::ranges::adjacent_find(c.sleepers, std::greater_equal()) == c.sleepers.end();
    });
    io(c.message);
    io.tail(c.tenant);
});

template <>
constexpr auto kFields<EnqueueGroup> = shard_command(6, "enqueue-group", [](auto& io, auto& c) {
    io(c.group);
    io.bits(c.source, c.drop_oldest, c.member, c.always, c.for_part, c.admitted);
    if (c.source) io(*c.source);
    if (c.member) io(*c.member);
    io(c.message);
});

template <>
constexpr auto kFields<AckItem> = [](auto& io, auto& c) { io(c.number, c.kind); };

template <>
constexpr auto kFields<FailedJob> = [](auto& io, auto& c) { io(c.number, c.failure); };

template <>
constexpr auto kFields<Ack> = shard_command(7, "ack", [](auto& io, auto& c) {
    io(c.session, c.epoch, c.items);
    io.tail(c.failed);
});

template <>
constexpr auto kFields<OutboxPut> = shard_command(
    8, "outbox-put", [](auto& io, auto& c) { io(c.session, c.epoch, c.packet_id, c.message); });

template <>
constexpr auto kFields<Release> =
    shard_command(9, "release", [](auto& io, auto& c) { io(c.session, c.epoch, c.packet_id); });

template <>
constexpr auto kFields<Retain> = shard_command(10, "retain", [](auto& io, auto& c) {
    io.unused(18);
    io(c.message);
    if (io.tail(c.source)) io.tail(c.refusal, c.audience);
});

template <>
constexpr auto kFields<OutboxDone> =
    shard_command(11, "outbox-done", [](auto& io, auto& c) { io(c.target, c.numbers); });

template <>
constexpr auto kFields<Route> = shard_command(12, "route", [](auto& io, auto& c) {
    bool has_window = c.window != 0;
    bool has_selector = !c.selector.takes_all();
    bool has_parts = !c.parts.empty();
    bool has_settings = !c.settings.empty();
    io(c.filter, c.destination, c.best_qos);
    io.bits(c.remove, has_window, has_selector, has_parts, has_settings);
    io.require(!has_selector || c.destination.kind == DestinationKind::Shard);
    io.require(!has_parts || c.destination.kind == DestinationKind::Group);
    io(c.serial);
    if (has_window) io.present(c.window);
    if (has_selector) io(c.selector);
    if (has_parts) io.present(c.parts);
    if (has_settings) io(c.settings);
});

template <>
constexpr auto kFields<MadeRoute> = [](auto& io, auto& c) { io(c.filter, c.member, c.serial); };

template <>
constexpr auto kFields<Made> = shard_command(13, "made", [](auto& io, auto& c) { io(c.routes); });

template <>
constexpr auto kFields<NodeDown> =
    shard_command(14, "node-down", [](auto& io, auto& c) { io(c.incarnation); });

template <>
constexpr auto kFields<Tick> = shard_command(15, "tick", [](auto&, auto&) {});

template <>
constexpr auto kFields<Void> = shard_command(16, "void", [](auto& io, auto& c) { io(c.refused); });

template <>
constexpr auto kFields<EndSession::Unchanged> = [](auto& io, auto& c) { io(c.session, c.epoch); };

template <>
constexpr auto kFields<EndSession> = shard_command(17, "end-session", [](auto& io, auto& c) {
    io(c.client_id);
    io.tail(c.only_if);
});

template <>
constexpr auto kFields<MessagePick> =
    [](auto& io, auto& c) { io(c.number, c.member, c.retain, c.after); };

template <>
constexpr auto kFields<GroupPick> = shard_command(18, "group-pick", [](auto& io, auto& c) {
    io(c.group, c.first.number, c.first.member);
    io.tail(c.first.retain, c.first.after, c.further);
    io.require(c.further.size() < GroupPick::kRunMax);
});

template <>
constexpr auto kFields<OutboxReturn> = shard_command(19, "outbox-return", [](auto& io, auto& c) {
    io(c.target, c.numbers);
    io.tail(c.cause, c.failure);
});

template <>
constexpr auto kFields<Replay::Position> = [](auto& io, auto& c) { io(c.shard, c.after); };

template <>
constexpr auto kFields<Replay> = shard_command(20, "replay", [](auto& io, auto& c) {
    constexpr uint8_t kAheadFollows = 2;  // Both differ from the bool that begins `next`.
    constexpr uint8_t kTenantsFollow = 3;
    bool has_tenants = !c.tenants.empty();
    io(c.session, c.filter, c.id, c.from, c.messages);
    io.mark(kTenantsFollow, has_tenants);
    io.require(!has_tenants || !c.messages.empty());
    if (has_tenants) io.items(c.tenants, c.messages.size());
    if (io.marked(kAheadFollows, c.ahead)) {
        io.tail(c.fences);
    } else {
        io(c.next);
    }
});

template <>
constexpr auto kFields<PurgeQueue> =
    shard_command(21, "purge-queue", [](auto& io, auto& c) { io(c.session, c.before); });

template <>
constexpr auto kFields<SetLimits> =
    shard_command(22, "set-limits", [](auto& io, auto& c) { io(c.limits); });

template <>
constexpr auto kFields<TrimQueue> = shard_command(
    23, "trim-queue", [](auto& io, auto& c) { io(c.session, c.epoch, c.before, c.budget); });

template <>
constexpr auto kFields<Evict> =
    shard_command(24, "evict", [](auto& io, auto& c) { io(c.session, c.epoch, c.budget); });

template <>
constexpr auto kFields<CapQueue> = shard_command(
    25, "cap-queue", [](auto& io, auto& c) { io(c.session, c.group, c.messages, c.budget); });

template <>
constexpr auto kFields<RegisterTopic> = shard_command(
    26, "register-topic", [](auto& io, auto& c) { io(c.session, c.epoch, c.id, c.name); });

template <>
constexpr auto kFields<SetWill> =
    shard_command(27, "set-will", [](auto& io, auto& c) { io(c.session, c.epoch, c.message); });

template <>
constexpr auto kFields<SetClock> =
    shard_command(28, "set-clock", [](auto& io, auto& c) { io(c.clock); });

template <>
constexpr auto kFields<KeepDeadLetter> =
    shard_command(29, "keep-dead-letter", [](auto& io, auto& c) {
        io(c.session, c.epoch, c.kind, c.number, c.messages_max, c.bytes_max, c.at_ms, c.cause,
           c.message);
        io.tail(c.notice);
    });

template <>
constexpr auto kFields<TakeDeadLetters> = shard_command(
    30, "take-dead-letters", [](auto& io, auto& c) { io(c.session, c.fate, c.before, c.numbers); });

template <>
constexpr auto kFields<SpreadGroup> =
    shard_command(31, "spread-group", [](auto& io, auto& c) { io(c.group); });

template <>
constexpr auto kFields<SetPart> = shard_command(32, "set-part", [](auto& io, auto& c) {
    io(c.group, c.id, c.members);
    for (const GroupMember& each : c.members)
        io.require(each.durable() || each.member.kind == DestinationKind::Connection);
    io.tail(c.settings);
});

template <>
constexpr auto kFields<ReturnBacklog> =
    shard_command(33, "return-backlog", [](auto& io, auto& c) { io(c.group, c.messages); });

template <>
constexpr auto kFields<AnnounceClients> =
    shard_command(34, "announce-clients", [](auto& io, auto& c) {
        io(c.sessions);
        io.require(c.sessions.size() <= AnnounceClients::kStep);
    });

template <>
constexpr auto kFields<Forward> = shard_command(35, "forward", [](auto& io, auto& c) {
    io(c.session, c.epoch, c.inputs, c.outputs);
    io.tail(c.delays_s);
    io.require(c.delays_s.empty() || c.delays_s.size() == c.outputs.size());
});

template <>
constexpr auto kFields<TrimHistory> =
    shard_command(36, "trim-history", [](auto& io, auto& c) { io(c.session, c.before, c.cause); });

template <>
constexpr auto kFields<Requeue> =
    shard_command(37, "requeue", [](auto& io, auto& c) { io(c.session, c.messages); });

template <>
constexpr auto kFields<RecallShared> =
    shard_command(38, "recall-shared", [](auto& io, auto& c) { io(c.session, c.group); });

template <>
constexpr auto kFields<DropDenied> =
    shard_command(39, "drop-denied", [](auto& io, auto& c) { io(c.group, c.number, c.for_room); });

template <>
constexpr auto kFields<BeginTimeline> = shard_command(40, "begin-timeline", [](auto& io, auto& c) {
    io(c.token);
    io.tail(c.term);
});

template <>
constexpr auto kFields<TrimGroup> =
    shard_command(41, "trim-group", [](auto& io, auto& c) { io(c.group); });

template <>
constexpr auto kFields<HoldRule> = shard_command(42, "hold-rule", [](auto& io, auto& c) {
    io(c.publisher, c.queue, c.release);
    io.tail(c.topics);
});

template <>
constexpr auto kFields<DeclareQueue> = shard_command(43, "declare-queue", [](auto& io, auto& c) {
    io(c.group);
    // A single byte is the flag, since settings are longer.
    if constexpr (Reads<decltype(io)>) c.only_if_empty = io.record().rest().size() == 1;
    if (c.only_if_empty && !c.settings) io.present(c.only_if_empty);
    io.tail(c.settings);
});

template <>
constexpr auto kFields<TakeFromGroup> = shard_command(44, "take-from-group", [](auto& io, auto& c) {
    io(c.group, c.before, c.to);
    io.tail(c.numbers);
    io.require(c.numbers.size() <= TakeFromGroup::kStep);
});

template <>
constexpr auto kFields<SendToDevice> = shard_command(45, "send-command", [](auto& io, auto& c) {
    io(c.client_id, c.of_tenant, c.message, c.audience);
    io.tail(c.fits_qos);
});

template <>
constexpr auto kFields<Delay> = shard_command(46, "delay", [](auto& io, auto& c) {
    io(c.message, c.delay_s, c.holder.tenant, c.holder.user, c.bytes_max, c.packet_id, c.session,
       c.epoch);
});

template <>
constexpr auto kFields<ReleaseDelayed> =
    shard_command(47, "release-delayed", [](auto& io, auto& c) {
        io(c.messages);
        io.tail(c.keys);
    });

template <>
constexpr auto kFields<CancelDelayed> =
    shard_command(48, "cancel-delayed", [](auto& io, auto& c) { io(c.keys); });

template <>
constexpr auto kFields<Suspend> = shard_command(
    49, "suspend", [](auto& io, auto& c) { io(c.session, c.epoch, c.change, c.next, c.rights); });

template <>
constexpr auto kFields<SetAside> = shard_command(50, "set-aside", [](auto& io, auto& c) {
    io(c.session, c.epoch, c.number, c.message, c.subscription_ids);
    io.require(c.subscription_ids.size() <= UINT16_MAX);
});

template <>
constexpr auto kFields<CancelDeviceCommands> =
    shard_command(51, "cancel-commands", [](auto& io, auto& c) { io(c.bodies); });

namespace {

// In the order of CommandBody. An alternative without a shard_command() does not compile here.
constexpr auto kCommandTypes = []<typename... Body>(std::variant<Body...>*) {
    return std::array{CommandType{kFields<Body>.kind, kFields<Body>.name}...};
}(static_cast<CommandBody*>(nullptr));

// For each stored kind, the index in CommandBody, or one beyond it.
constexpr auto kCommandIndexes = [] {
    std::array<uint8_t, UINT8_MAX + 1> indexes{};
    indexes.fill(UINT8_MAX);
    for (std::size_t index = 0; index < kCommandTypes.size(); ++index)
        indexes[kCommandTypes[index].kind] = static_cast<uint8_t>(index);
    return indexes;
}();
static_assert(kCommandIndexes.size() - std::ranges::count(kCommandIndexes, UINT8_MAX) ==
                  kCommandTypes.size(),
              "two commands have the same kind");

void write_command_header(RecordWriter& out, uint8_t kind, const CommandHeader& header) {
    FieldWriter{out}(kVersion, kind, header);
}

template <typename Body>
void encode_as(std::string& out, const CommandHeader& header, const Body& body) {
    RecordWriter writer(out);
    write_command_header(writer, kFields<Body>.kind, header);
    FieldWriter{writer}(body);
}

template <typename Body>
bool is_command(std::string_view in) {
    return in.size() > 1 && static_cast<uint8_t>(in[1]) == kFields<Body>.kind;
}

}  // namespace

void encode_command(std::string& out, const CommandHeader& header, const CommandBody& body) {
    RecordWriter writer(out);
    write_command_header(writer, kCommandTypes[body.index()].kind, header);
    FieldWriter(writer).alternative(body, body.index());
}
void encode_command(std::string& out, const CommandHeader& header, const Enqueue& body) {
    encode_as(out, header, body);
}
void encode_command(std::string& out, const CommandHeader& header, const Ack& body) {
    encode_as(out, header, body);
}
void encode_command(std::string& out, const CommandHeader& header, const OutboxPut& body) {
    encode_as(out, header, body);
}

Result<Command> decode_command(std::string_view in) {
    RecordReader reader(in);
    FieldReader io(reader);
    const uint8_t version = reader.u8();
    const uint8_t kind = reader.u8();
    Command command;
    io(command.header);
    io.alternative(command.body, kCommandIndexes[kind]);
    if (version != kVersion || !reader.finished()) {
        return Error{ErrorCode::Corrupt,
                     "the shard command is malformed or from an unsupported version"};
    }
    const bool numbered = command.header.number.value() != 0;
    if (numbered == (command.header.lane.lane_class == LaneClass::Leader)) {
        return Error{ErrorCode::Corrupt,
                     "the sequence number of a shard command does not match its producer"};
    }
    return command;
}

bool is_from_outbox(const CommandBody& body) {
    const auto has_outbox = [](const auto* command) {
        return command != nullptr && command->source &&
               command->source->stream.target.kind != OutboxTargetKind::Publisher;
    };
    return has_outbox(std::get_if<Enqueue>(&body)) || has_outbox(std::get_if<EnqueueGroup>(&body));
}

LaneClass lane_class_of(std::string_view in) {
    constexpr std::size_t kLaneByte = 2;  // behind version and kind
    const unsigned stored = in.size() > kLaneByte ? static_cast<uint8_t>(in[kLaneByte]) & 0x7FU : 0;
    return stored <= static_cast<unsigned>(LaneClass::Leader) ? static_cast<LaneClass>(stored)
                                                              : LaneClass::Control;
}

bool is_replay(std::string_view in) {
    return is_command<Replay>(in);
}

bool is_delay(std::string_view in) {
    return is_command<Delay>(in);
}

bool is_keep_dead_letter(std::string_view in) {
    return is_command<KeepDeadLetter>(in);
}

bool is_forward(std::string_view in) {
    return is_command<Forward>(in);
}

bool is_attach(std::string_view in) {
    return is_command<Attach>(in);
}

bool is_enqueue(std::string_view in) {
    return is_command<Enqueue>(in);
}

bool is_enqueue_group(std::string_view in) {
    return is_command<EnqueueGroup>(in);
}

std::optional<DeferrableAck> deferrable_ack(std::string_view in) {
    if (!is_command<Ack>(in)) return std::nullopt;
    RecordReader reader(in.substr(2));
    CommandHeader header;
    SessionId session;
    FieldReader{reader}(header, session);
    const auto delay_ms = static_cast<uint8_t>(header.token >> kAckDelayShift);
    if (delay_ms == 0 || reader.failed()) return std::nullopt;
    return DeferrableAck{session, std::chrono::milliseconds(delay_ms)};
}

const char* command_name(const CommandBody& body) {
    return kCommandTypes[body.index()].name;
}

}  // namespace quorate::cluster
