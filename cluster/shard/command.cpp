// Long, because it is one table: what is written on one page is read on the next, in one order.
#include "cluster/shard/command.h"

#include <utility>

#include "cluster/shard/record_fields.h"
#include "proto/base/bytes.h"
#include "proto/mqtt/mount.h"

namespace quorate::cluster {

namespace {

constexpr uint8_t kVersion = 1;
constexpr std::size_t kRetainReserved = 18;  // bytes of the stored format that say nothing

// Part of the stored format: never renumber.
enum class Kind : uint8_t {
    Attach = 1,
    Detached = 2,
    Subscribe = 3,
    Unsubscribe = 4,
    Enqueue = 5,
    EnqueueGroup = 6,
    Ack = 7,
    OutboxPut = 8,
    Release = 9,
    Retain = 10,
    OutboxDone = 11,
    Route = 12,
    Made = 13,
    NodeDown = 14,
    Tick = 15,
    Void = 16,
    EndSession = 17,
    GroupPick = 18,
    OutboxReturn = 19,
    Replay = 20,
    PurgeQueue = 21,
    SetLimits = 22,
    TrimQueue = 23,
    Evict = 24,
    CapQueue = 25,
    RegisterTopic = 26,
    SetWill = 27,
    SetClock = 28,
    KeepDeadLetter = 29,
    TakeDeadLetters = 30,
    SpreadGroup = 31,
    SetPart = 32,
    ReturnBacklog = 33,
    AnnounceClients = 34,
    Forward = 35,
    TrimHistory = 36,
    Requeue = 37,
    RecallShared = 38,
    DropDenied = 39,
    BeginTimeline = 40,
    TrimGroup = 41,
    HoldRule = 42,
    DeclareQueue = 43,
    TakeFromGroup = 44,
    SendToDevice = 45,
    Delay = 46,
    ReleaseDelayed = 47,
    CancelDelayed = 48,
    Suspend = 49,
    SetAside = 50,
};

template <typename Enum>
Enum read_enum(RecordReader& in, uint8_t max) {
    const uint8_t value = in.u8();
    if (value > max) in.fail();
    return static_cast<Enum>(value > max ? 0 : value);
}

mqtt::QoS read_qos(RecordReader& in) {
    return read_enum<mqtt::QoS>(in, 2);
}

void write_header(RecordWriter& out, Kind kind, const CommandHeader& header) {
    out.u8(kVersion);
    out.u8(static_cast<uint8_t>(kind));
    out.u8(static_cast<uint8_t>(static_cast<unsigned>(header.lane.lane_class) |
                                (header.fence ? 0x80U : 0U)));
    out.id(header.lane.incarnation);
    out.u16(header.lane.producer);
    out.id(header.number);
    out.u64(header.token);
    if (header.fence) {
        out.id(header.fence->source);
        out.id(header.fence->term);
    }
}

constexpr uint8_t kReplayAhead = 2;    // in place of the flag for Replay::next
constexpr uint8_t kReplayTenants = 3;  // before that flag

// Bodies, writing.

constexpr unsigned kAttachOfTenant = 0x80;  // in the protocol version, since the flags are full

void write(RecordWriter& out, const Attach& body) {
    out.text(body.client_id);
    out.text(body.identity);
    out.u8(static_cast<uint8_t>(static_cast<unsigned>(body.protocol_version) |
                                (body.of_tenant ? kAttachOfTenant : 0U)));
    out.u8(static_cast<uint8_t>((body.clean_start ? 1U : 0U) | (body.will ? 2U : 0U) |
                                (body.no_new ? 4U : 0U) | (body.adopts ? 8U : 0U) |
                                (body.given_up ? 16U : 0U) | (body.gateway ? 32U : 0U) |
                                (body.facts ? 64U : 0U) | (body.queue_limits ? 128U : 0U)));
    out.u32(body.session_expiry_s);
    out.u16(body.receive_maximum);
    write_connection(out, body.connection);
    if (body.will) {
        out.u32(body.will->delay_s);
        out.text(body.will->message);
    }
    if (body.queue_limits) body.queue_limits->write(out);
    if (body.gateway) body.gateway->write(out);
    if (body.facts) body.facts->write(out);
}

void write(RecordWriter& out, const Detached& body) {
    out.id(body.session);
    out.id(body.epoch);
    out.u8(static_cast<uint8_t>(body.how));
    out.u8(static_cast<uint8_t>((body.new_expiry_s ? 1U : 0U) | (body.gateway ? 2U : 0U) |
                                (body.cause ? 4U : 0U) | (body.hold_will_s != 0 ? 8U : 0U) |
                                (body.recalls.empty() ? 0U : 16U)));
    out.u32(body.new_expiry_s.value_or(0));
    out.id(body.highest_written);
    if (body.how == DetachHow::Asleep) out.u32(body.sleep_s);
    if (body.gateway) body.gateway->write(out);
    if (body.cause) out.u8(static_cast<uint8_t>(*body.cause));
    if (body.hold_will_s != 0) out.u32(body.hold_will_s);
    if (!body.recalls.empty()) out.u32(static_cast<uint32_t>(body.recalls.size()));
    for (const std::string& filter : body.recalls)
        out.text(filter);
}

void write(RecordWriter& out, const Subscribe& body) {
    out.id(body.session);
    out.id(body.epoch);
    out.u32(static_cast<uint32_t>(body.requests.size()));
    for (const SubscriptionRequest& request : body.requests) {
        out.text(request.filter);
        out.u8(static_cast<uint8_t>(request.qos));
        out.u8(static_cast<uint8_t>((request.no_local ? 1U : 0U) |
                                    (request.retain_as_published ? 2U : 0U) |
                                    (request.own_copy ? 4U : 0U)));
        out.u8(static_cast<uint8_t>(request.retain_handling));
        out.u32(request.subscription_id);
        out.u8(request.replay ? 1 : 0);
    }
    out.u32(body.shared_max);
    if (!body.grant) return;
    body.grant->allowed.write(out);
    out.u32(body.grant->keep_s);
}

void write(RecordWriter& out, const Unsubscribe& body) {
    out.id(body.session);
    out.id(body.epoch);
    out.u32(static_cast<uint32_t>(body.filters.size()));
    for (const std::string_view filter : body.filters)
        out.text(filter);
}

void write(RecordWriter& out, const Enqueue& body) {
    out.u8(static_cast<uint8_t>((body.source ? 1U : 0U) | (body.only ? 2U : 0U) |
                                (body.promoted ? 4U : 0U) | (body.sleepers.empty() ? 0U : 8U)));
    if (body.source) body.source->write(out);
    if (body.only) {
        out.text(body.only->filter);
        out.u32(static_cast<uint32_t>(body.only->sessions.size()));
        for (const SessionId session : body.only->sessions)
            out.id(session);
    }
    if (!body.sleepers.empty()) {
        out.u32(static_cast<uint32_t>(body.sleepers.size()));
        for (const SessionId session : body.sleepers)
            out.id(session);
    }
    out.text(body.message);
    if (body.tenant != mqtt::TenantKey::None) out.u64(std::to_underlying(body.tenant));
}

void write(RecordWriter& out, const EnqueueGroup& body) {
    out.text(body.group);
    out.u8(static_cast<uint8_t>((body.source ? 1U : 0U) | (body.drop_oldest ? 2U : 0U) |
                                (body.member ? 4U : 0U) | (body.always ? 8U : 0U) |
                                (body.for_part ? 16U : 0U) | (body.admitted ? 32U : 0U)));
    if (body.source) body.source->write(out);
    if (body.member) body.member->write(out);
    out.text(body.message);
}

void write(RecordWriter& out, const Ack& body) {
    out.id(body.session);
    out.id(body.epoch);
    out.u32(static_cast<uint32_t>(body.items.size()));
    for (const AckItem& item : body.items) {
        out.id(item.number);
        out.u8(static_cast<uint8_t>(item.kind));
    }
}

void write(RecordWriter& out, const OutboxPut& body) {
    out.id(body.session);
    out.id(body.epoch);
    out.id(body.packet_id);
    out.text(body.message);
}

void write(RecordWriter& out, const Release& body) {
    out.id(body.session);
    out.id(body.epoch);
    out.id(body.packet_id);
}

void write(RecordWriter& out, const Retain& body) {
    out.raw(std::string(kRetainReserved, '\0'));
    out.text(body.message);
    if (body.source) body.source->write(out);
    if (body.source && (body.refusal != Retain::Refusal::Forgotten || !body.audience.empty()))
        out.u8(static_cast<uint8_t>(body.refusal));
    if (body.source && !body.audience.empty()) out.text(body.audience);
}

void write_entries(RecordWriter& out, const OutboxTarget& target,
                   const std::vector<OutboxNumber>& numbers) {
    target.write(out);
    out.u32(static_cast<uint32_t>(numbers.size()));
    for (const OutboxNumber number : numbers)
        out.id(number);
}

void write(RecordWriter& out, const OutboxDone& body) {
    write_entries(out, body.target, body.numbers);
}

void write(RecordWriter& out, const OutboxReturn& body) {
    write_entries(out, body.target, body.numbers);
    if (body.cause != ReturnCause::Unsent) out.u8(static_cast<uint8_t>(body.cause));
}

// The flags of a Route. Optional fields follow its serial, in this order.
constexpr unsigned kRouteRemoves = 1;
constexpr unsigned kRouteHasWindow = 2;
constexpr unsigned kRouteHasSelector = 4;
constexpr unsigned kRouteHasParts = 8;
constexpr unsigned kRouteHasSettings = 16;
constexpr unsigned kRouteFlags =
    kRouteRemoves | kRouteHasWindow | kRouteHasSelector | kRouteHasParts | kRouteHasSettings;

void write(RecordWriter& out, const Route& body) {
    out.text(body.filter);
    body.destination.write(out);
    out.u8(static_cast<uint8_t>(body.best_qos));
    out.u8(static_cast<uint8_t>((body.remove ? kRouteRemoves : 0U) |
                                (body.window != 0 ? kRouteHasWindow : 0U) |
                                (body.selector.takes_all() ? 0U : kRouteHasSelector) |
                                (body.parts.empty() ? 0U : kRouteHasParts) |
                                (body.settings.empty() ? 0U : kRouteHasSettings)));
    out.id(body.serial);
    if (body.window != 0) out.u16(body.window);
    if (!body.selector.takes_all()) body.selector.write(out);
    if (!body.parts.empty()) body.parts.write(out);
    if (!body.settings.empty()) body.settings.write(out);
}

void write(RecordWriter& out, const Made& body) {
    out.u32(static_cast<uint32_t>(body.routes.size()));
    for (const MadeRoute& route : body.routes) {
        out.text(route.filter);
        out.id(route.member);
        out.id(route.serial);
    }
}

void write(RecordWriter& out, const NodeDown& body) {
    out.id(body.incarnation);
}
void write(RecordWriter&, const Tick&) {}
void write(RecordWriter& out, const Void& body) {
    out.u8(body.refused ? 1 : 0);
}
void write(RecordWriter& out, const EndSession& body) {
    out.text(body.client_id);
    if (!body.only_if) return;
    out.id(body.only_if->session);
    out.id(body.only_if->epoch);
}
void write(RecordWriter& out, const PurgeQueue& body) {
    out.id(body.session);
    out.id(body.before);
}
void write(RecordWriter& out, const SetLimits& body) {
    body.limits.write(out);
}
void write(RecordWriter& out, const TrimQueue& body) {
    out.id(body.session);
    out.id(body.epoch);
    out.id(body.before);
    out.u8(static_cast<uint8_t>(body.budget));
}

void write(RecordWriter& out, const Evict& body) {
    out.id(body.session);
    out.id(body.epoch);
    out.u8(static_cast<uint8_t>(body.budget));
}

void write(RecordWriter& out, const CapQueue& body) {
    out.id(body.session);
    out.text(body.group);
    out.u32(body.messages);
    out.u8(static_cast<uint8_t>(body.budget));
}

void write(RecordWriter& out, const RegisterTopic& body) {
    out.id(body.session);
    out.id(body.epoch);
    out.u16(body.id);
    out.text(body.name);
}

void write(RecordWriter& out, const SetWill& body) {
    out.id(body.session);
    out.id(body.epoch);
    out.text(body.message);
}

void write(RecordWriter& out, const SetClock& body) {
    body.clock.write(out);
}

void write(RecordWriter& out, const KeepDeadLetter& body) {
    out.id(body.session);
    out.id(body.epoch);
    out.u8(static_cast<uint8_t>(body.kind));
    out.id(body.number);
    out.u32(body.messages_max);
    out.u64(body.bytes_max);
    out.u64(body.at_ms);
    out.text(body.cause);
    out.text(body.message);
    if (!body.notice.empty()) out.text(body.notice);
}

void write(RecordWriter& out, const TakeDeadLetters& body) {
    out.id(body.session);
    out.u8(static_cast<uint8_t>(body.fate));
    out.u64(body.before);
    out.u32(static_cast<uint32_t>(body.numbers.size()));
    for (const uint64_t number : body.numbers)
        out.u64(number);
}

void write(RecordWriter& out, const GroupPick& body) {
    out.text(body.group);
    out.id(body.number);
    body.member.write(out);
    const bool follows = body.after != MessageNumber();
    if (body.retain || follows) write_flag(out, body.retain);
    if (follows) out.id(body.after);
}

void write(RecordWriter& out, const DropDenied& body) {
    out.text(body.group);
    out.id(body.number);
    write_flag(out, body.for_room);
}

void write(RecordWriter& out, const TrimGroup& body) {
    out.text(body.group);
}

void write(RecordWriter& out, const HoldRule& body) {
    out.u64(body.publisher);
    out.u64(body.queue);
    write_flag(out, body.release);
    if (body.topics) body.topics->write(out);
}

void write(RecordWriter& out, const BeginTimeline& body) {
    out.u64(body.token);
    if (body.term != Term()) out.id(body.term);
}

void write(RecordWriter& out, const SpreadGroup& body) {
    out.text(body.group);
}

void write(RecordWriter& out, const SetPart& body) {
    out.text(body.group);
    out.u64(body.id);
    out.u32(static_cast<uint32_t>(body.members.size()));
    for (const GroupMember& member : body.members)
        member.write(out);
    if (body.settings) body.settings->write(out);
}

void write(RecordWriter& out, const DeclareQueue& body) {
    out.text(body.group);
    if (body.settings) body.settings->write(out);
    if (!body.settings && body.only_if_empty) write_flag(out, true);
}

void write(RecordWriter& out, const TakeFromGroup& body) {
    out.text(body.group);
    out.id(body.before);
    out.text(body.to);
}

void write(RecordWriter& out, const SendToDevice& body) {
    out.text(body.client_id);
    write_flag(out, body.of_tenant);
    out.text(body.message);
    body.audience.write(out);
}

void write(RecordWriter& out, const Delay& body) {
    out.text(body.message);
    out.u32(body.delay_s);
    out.text(body.holder.tenant);
    out.u64(body.holder.user);
    out.u64(body.bytes_max);
    out.id(body.packet_id);
    out.id(body.session);
    out.id(body.epoch);
}

void write_keys(RecordWriter& out, const std::vector<DelayedKey>& keys) {
    out.u32(static_cast<uint32_t>(keys.size()));
    for (const DelayedKey& key : keys) {
        out.id(key.due);
        out.id(key.body);
    }
}

void write(RecordWriter& out, const ReleaseDelayed& body) {
    out.u32(body.messages);
    if (!body.keys.empty()) write_keys(out, body.keys);
}

void write(RecordWriter& out, const CancelDelayed& body) {
    write_keys(out, body.keys);
}

void write(RecordWriter& out, const Suspend& body) {
    out.id(body.session);
    out.id(body.epoch);
    out.u8(static_cast<uint8_t>(body.change));
    out.id(body.next);
    body.rights.write(out);
}

void write(RecordWriter& out, const SetAside& body) {
    out.id(body.session);
    out.id(body.epoch);
    out.id(body.number);
    out.text(body.message);
    out.u32(static_cast<uint32_t>(body.subscription_ids.size()));
    for (const uint32_t id : body.subscription_ids)
        out.u32(id);
}

void write(RecordWriter& out, const RecallShared& body) {
    out.id(body.session);
    out.text(body.group);
}

void write(RecordWriter& out, const ReturnBacklog& body) {
    out.text(body.group);
    out.u32(body.messages);
}

void write(RecordWriter& out, const AnnounceClients& body) {
    out.u32(static_cast<uint32_t>(body.sessions.size()));
    for (const SessionId session : body.sessions)
        out.id(session);
}

void write_messages(RecordWriter& out, const std::vector<std::string_view>& messages) {
    out.u32(static_cast<uint32_t>(messages.size()));
    for (const std::string_view message : messages)
        out.text(message);
}

void write(RecordWriter& out, const Forward& body) {
    out.id(body.session);
    out.id(body.epoch);
    out.u32(static_cast<uint32_t>(body.inputs.size()));
    for (const MessageNumber number : body.inputs)
        out.id(number);
    write_messages(out, body.outputs);
}

void write(RecordWriter& out, const TrimHistory& body) {
    out.id(body.session);
    out.u64(body.before);
    out.u8(static_cast<uint8_t>(body.cause));
}

void write(RecordWriter& out, const Requeue& body) {
    out.id(body.session);
    write_messages(out, body.messages);
}

void write(RecordWriter& out, const Replay& body) {
    out.id(body.session);
    out.text(body.filter);
    out.id(body.id.epoch);
    out.id(body.id.number);
    out.id(body.from.shard);
    out.text(body.from.after);
    write_messages(out, body.messages);
    if (!body.tenants.empty()) out.u8(kReplayTenants);
    for (const mqtt::TenantKey tenant : body.tenants)
        out.u64(std::to_underlying(tenant));
    if (!body.ahead.empty()) {
        out.u8(kReplayAhead);
        out.u32(static_cast<uint32_t>(body.ahead.size()));
        for (const ShardId shard : body.ahead)
            out.id(shard);
        return;
    }
    out.u8(body.next ? 1 : 0);
    if (!body.next) return;
    out.id(body.next->shard);
    out.text(body.next->after);
}

// Bodies, reading.

Attach read_attach(RecordReader& in) {
    Attach body;
    body.client_id = in.text();
    body.identity = in.text();
    const unsigned marked = in.u8();
    const unsigned version = marked & ~kAttachOfTenant;
    body.of_tenant = marked != version;
    if (version < 3 || version > 5 || (body.of_tenant && !mqtt::split_tenant_name(body.client_id)))
        in.fail();
    if (!in.failed()) body.protocol_version = static_cast<mqtt::ProtocolVersion>(version);
    const uint8_t flags = in.u8();
    body.clean_start = (flags & 1U) != 0;
    body.no_new = (flags & 4U) != 0;
    body.adopts = (flags & 8U) != 0;
    body.given_up = (flags & 16U) != 0;
    body.session_expiry_s = in.u32();
    body.receive_maximum = in.u16();
    if (body.receive_maximum == 0) in.fail();
    body.connection = read_connection(in);
    if ((flags & 2U) != 0) {
        WillRequest will;
        will.delay_s = in.u32();
        will.message = in.text();
        body.will = will;
    }
    if ((flags & 128U) != 0) body.queue_limits = QueueLimits::read(in);
    if ((flags & 32U) != 0) body.gateway = GatewayRequest::read(in);
    if ((flags & 64U) != 0) body.facts = ClientFacts::read(in);
    return body;
}

Detached read_detached(RecordReader& in) {
    Detached body;
    body.session = in.id<SessionId>();
    body.epoch = in.id<Epoch>();
    body.how = read_enum<DetachHow>(in, static_cast<uint8_t>(DetachHow::Asleep));
    const uint8_t flags = in.u8();
    if (flags > 31) in.fail();
    const uint32_t expiry = in.u32();
    if ((flags & 1U) != 0) body.new_expiry_s = expiry;
    body.highest_written = in.id<MessageNumber>();
    if (body.how == DetachHow::Asleep) body.sleep_s = in.u32();
    if ((flags & 2U) != 0) body.gateway = GatewayFarewell::read(in);
    if ((flags & 4U) != 0) {
        body.cause =
            read_enum<DisconnectCause>(in, static_cast<uint8_t>(DisconnectCause::NodeDown));
    }
    if ((flags & 8U) != 0) body.hold_will_s = in.u32();
    if ((flags & 8U) != 0 && body.hold_will_s == 0) in.fail();
    if ((flags & 16U) == 0) return body;
    body.recalls.resize(read_count(in, 4));
    for (std::string& filter : body.recalls)
        filter = in.text();
    if (body.recalls.empty()) in.fail();
    return body;
}

Subscribe read_subscribe(RecordReader& in) {
    Subscribe body;
    body.session = in.id<SessionId>();
    body.epoch = in.id<Epoch>();
    const uint32_t count = read_count(in, 12);
    body.requests.reserve(count);
    for (uint32_t i = 0; i < count && !in.failed(); ++i) {
        SubscriptionRequest request;
        request.filter = in.text();
        request.qos = read_qos(in);
        const uint8_t flags = in.u8();
        if (flags > 7) in.fail();
        request.own_copy = (flags & 4U) != 0;
        request.no_local = (flags & 1U) != 0;
        request.retain_as_published = (flags & 2U) != 0;
        request.retain_handling = read_enum<mqtt::RetainHandling>(in, 2);
        request.subscription_id = in.u32();
        request.replay = read_flag(in);
        body.requests.push_back(request);
    }
    body.shared_max = in.u32();
    if (!in.failed() && !in.rest().empty())
        body.grant = GrantChange{mqtt::TenantGrant::read(in), in.u32()};
    return body;
}

Unsubscribe read_unsubscribe(RecordReader& in) {
    Unsubscribe body;
    body.session = in.id<SessionId>();
    body.epoch = in.id<Epoch>();
    const uint32_t count = read_count(in, 4);
    body.filters.reserve(count);
    for (uint32_t i = 0; i < count && !in.failed(); ++i)
        body.filters.push_back(in.text());
    return body;
}

Enqueue read_enqueue(RecordReader& in) {
    Enqueue body;
    const uint8_t flags = in.u8();
    if (flags > 4 && flags != 12) in.fail();
    body.promoted = (flags & 4U) != 0;
    if ((flags & 1U) != 0) body.source = OutboxSource::read(in);
    if ((flags & 2U) != 0) {
        Restriction only;
        only.filter = in.text();
        const uint32_t count = read_count(in, 8);
        only.sessions.reserve(count);
        for (uint32_t i = 0; i < count && !in.failed(); ++i) {
            only.sessions.push_back(in.id<SessionId>());
        }
        body.only = std::move(only);
    }
    if ((flags & 8U) != 0) {
        const uint32_t count = read_count(in, 8);
        if (count == 0) in.fail();
        body.sleepers.reserve(count);
        for (uint32_t i = 0; i < count && !in.failed(); ++i) {
            body.sleepers.push_back(in.id<SessionId>());
            if (i > 0 && body.sleepers[i] <= body.sleepers[i - 1]) in.fail();
        }
    }
    body.message = in.text();
    if (in.failed() || in.rest().empty()) return body;
    body.tenant = mqtt::TenantKey{in.u64()};
    if (body.tenant == mqtt::TenantKey::None) in.fail();
    return body;
}

EnqueueGroup read_enqueue_group(RecordReader& in) {
    EnqueueGroup body;
    body.group = in.text();
    const uint8_t flags = in.u8();
    if (flags > 63) in.fail();
    body.admitted = (flags & 32U) != 0;
    body.for_part = (flags & 16U) != 0;
    body.always = (flags & 8U) != 0;
    if ((flags & 1U) != 0) body.source = OutboxSource::read(in);
    body.drop_oldest = (flags & 2U) != 0;
    if ((flags & 4U) != 0) body.member = Destination::read(in);
    body.message = in.text();
    return body;
}

Ack read_ack(RecordReader& in) {
    Ack body;
    body.session = in.id<SessionId>();
    body.epoch = in.id<Epoch>();
    const uint32_t count = read_count(in, 9);
    body.items.reserve(count);
    for (uint32_t i = 0; i < count && !in.failed(); ++i) {
        AckItem item;
        item.number = in.id<MessageNumber>();
        item.kind = read_enum<AckKind>(in, static_cast<uint8_t>(AckKind::Expired));
        body.items.push_back(item);
    }
    return body;
}

OutboxPut read_outbox_put(RecordReader& in) {
    OutboxPut body;
    body.session = in.id<SessionId>();
    body.epoch = in.id<Epoch>();
    body.packet_id = in.id<PacketId>();
    body.message = in.text();
    return body;
}

Release read_release(RecordReader& in) {
    Release body;
    body.session = in.id<SessionId>();
    body.epoch = in.id<Epoch>();
    body.packet_id = in.id<PacketId>();
    return body;
}

Retain read_retain(RecordReader& in) {
    Retain body;
    (void)in.raw(kRetainReserved);
    body.message = in.text();
    if (!in.failed() && !in.rest().empty()) body.source = OutboxSource::read(in);
    if (in.failed() || in.rest().empty()) return body;
    body.refusal = read_enum<Retain::Refusal>(in, 2);
    const bool more = !in.failed() && !in.rest().empty();
    if (more) body.audience = in.text();
    if (more ? body.audience.empty() : body.refusal == Retain::Refusal::Forgotten) in.fail();
    return body;
}

template <typename Body>
Body read_entries(RecordReader& in) {
    Body body;
    body.target = OutboxTarget::read(in);
    const uint32_t count = read_count(in, 8);
    body.numbers.reserve(count);
    for (uint32_t i = 0; i < count && !in.failed(); ++i) {
        body.numbers.push_back(in.id<OutboxNumber>());
    }
    return body;
}

Route read_route(RecordReader& in) {
    Route body;
    body.filter = in.text();
    body.destination = Destination::read(in);
    body.best_qos = read_qos(in);
    const uint8_t flags = in.u8();
    if ((flags & ~kRouteFlags) != 0) in.fail();
    body.remove = (flags & kRouteRemoves) != 0;
    body.serial = in.id<RouteSerial>();
    if ((flags & kRouteHasWindow) != 0) {
        body.window = in.u16();
        if (body.window == 0) in.fail();
    }
    if ((flags & kRouteHasSelector) != 0) {
        body.selector = Selector::read(in);
        if (body.destination.kind != DestinationKind::Shard) in.fail();
    }
    if ((flags & kRouteHasParts) != 0) {
        body.parts = GroupParts::read(in);
        if (body.parts.empty() || body.destination.kind != DestinationKind::Group) in.fail();
    }
    if ((flags & kRouteHasSettings) != 0) body.settings = MemberSettings::read(in);
    return body;
}

Made read_made(RecordReader& in) {
    Made body;
    const uint32_t count = read_count(in, 20);
    body.routes.reserve(count);
    for (uint32_t i = 0; i < count && !in.failed(); ++i) {
        MadeRoute route;
        route.filter = in.text();
        route.member = in.id<SessionId>();
        route.serial = in.id<RouteSerial>();
        body.routes.push_back(route);
    }
    return body;
}

Void read_void(RecordReader& in) {
    return Void{read_flag(in)};
}
GroupPick read_group_pick(RecordReader& in) {
    GroupPick body;
    body.group = in.text();
    body.number = in.id<MessageNumber>();
    body.member = Destination::read(in);
    if (in.failed() || in.rest().empty()) return body;
    body.retain = read_flag(in);
    if (body.retain && in.rest().empty()) return body;
    body.after = in.id<MessageNumber>();
    if (body.after == MessageNumber()) in.fail();
    return body;
}

std::optional<QueueSettings> read_last_settings(RecordReader& in) {
    if (in.failed() || in.rest().empty()) return std::nullopt;
    return QueueSettings::read(in);
}

SetPart read_set_part(RecordReader& in) {
    SetPart body;
    body.group = in.text();
    body.id = in.u64();
    const uint32_t count = read_count(in, 20);
    body.members.reserve(count);
    for (uint32_t i = 0; i < count && !in.failed(); ++i) {
        const DestinationKind kind = body.members.emplace_back(GroupMember::read(in)).member.kind;
        if (kind != DestinationKind::Session && kind != DestinationKind::Connection) in.fail();
    }
    body.settings = read_last_settings(in);
    return body;
}

std::vector<std::string_view> read_messages(RecordReader& in) {
    std::vector<std::string_view> messages;
    const uint32_t count = read_count(in, 4);
    messages.reserve(count);
    for (uint32_t i = 0; i < count && !in.failed(); ++i)
        messages.push_back(in.text());
    return messages;
}

Forward read_forward(RecordReader& in) {
    Forward body;
    body.session = in.id<SessionId>();
    body.epoch = in.id<Epoch>();
    const uint32_t count = read_count(in, 8);
    body.inputs.reserve(count);
    for (uint32_t i = 0; i < count && !in.failed(); ++i)
        body.inputs.push_back(in.id<MessageNumber>());
    body.outputs = read_messages(in);
    return body;
}

Replay read_replay(RecordReader& in) {
    Replay body;
    body.session = in.id<SessionId>();
    body.filter = in.text();
    body.id.epoch = in.id<Epoch>();
    body.id.number = in.id<CommandNumber>();
    body.from.shard = in.id<ShardId>();
    body.from.after = in.text();
    body.messages = read_messages(in);
    if (!body.messages.empty() && in.rest().starts_with(static_cast<char>(kReplayTenants))) {
        (void)in.u8();
        body.tenants.resize(body.messages.size());
        for (mqtt::TenantKey& tenant : body.tenants)
            tenant = mqtt::TenantKey{in.u64()};
    }
    if (in.rest().starts_with(static_cast<char>(kReplayAhead))) {
        (void)in.u8();
        body.ahead.resize(read_count(in, sizeof(uint32_t)));
        for (ShardId& shard : body.ahead)
            shard = in.id<ShardId>();
        if (body.ahead.empty()) in.fail();
        return body;
    }
    if (!read_flag(in)) return body;
    const auto shard = in.id<ShardId>();
    body.next = Replay::Position{shard, in.text()};
    return body;
}

KeepDeadLetter read_keep_dead_letter(RecordReader& in) {
    KeepDeadLetter body;
    body.session = in.id<SessionId>();
    body.epoch = in.id<Epoch>();
    body.kind = read_enum<DeadLetterKind>(in, static_cast<uint8_t>(DeadLetterKind::Partial));
    body.number = in.id<MessageNumber>();
    body.messages_max = in.u32();
    body.bytes_max = in.u64();
    body.at_ms = in.u64();
    body.cause = in.text();
    body.message = in.text();
    if (in.failed() || in.rest().empty()) return body;
    body.notice = in.text();
    if (body.notice.empty()) in.fail();
    return body;
}

TakeDeadLetters read_take_dead_letters(RecordReader& in) {
    TakeDeadLetters body;
    body.session = in.id<SessionId>();
    body.fate =
        read_enum<DeadLetterFate>(in, static_cast<uint8_t>(DeadLetterFate::OverIndexBudget));
    body.before = in.u64();
    const uint32_t count = read_count(in, 8);
    body.numbers.reserve(count);
    for (uint32_t i = 0; i < count && !in.failed(); ++i)
        body.numbers.push_back(in.u64());
    return body;
}

QueueBudget read_budget(RecordReader& in) {
    return read_enum<QueueBudget>(in, static_cast<uint8_t>(QueueBudget::Total));
}

CommandHeader read_header(RecordReader& in) {
    CommandHeader header;
    const uint8_t lane_class = in.u8();
    if ((lane_class & 0x7FU) > static_cast<uint8_t>(LaneClass::Leader)) in.fail();
    header.lane.lane_class = static_cast<LaneClass>(lane_class & 3U);
    header.lane.incarnation = in.id<Incarnation>();
    header.lane.producer = in.u16();
    header.number = in.id<CommandNumber>();
    header.token = in.u64();
    if ((lane_class & 0x80U) != 0) {
        SourceFence fence;
        fence.source = in.id<ShardId>();
        fence.term = in.id<Term>();
        header.fence = fence;
    }
    return header;
}

EndSession read_end_session(RecordReader& in) {
    EndSession body{in.text()};
    if (!in.failed() && !in.rest().empty())
        body.only_if = EndSession::Unchanged{in.id<SessionId>(), in.id<Epoch>()};
    return body;
}

AnnounceClients read_announce_clients(RecordReader& in) {
    AnnounceClients body;
    const uint32_t count = read_count(in, 8);
    if (count > AnnounceClients::kStep) in.fail();
    for (uint32_t i = 0; i < count && !in.failed(); ++i)
        body.sessions.push_back(in.id<SessionId>());
    return body;
}

DeclareQueue read_declare_queue(RecordReader& in) {
    DeclareQueue body{in.text(), std::nullopt};
    body.only_if_empty = in.rest().size() == 1;  // Settings are longer.
    if (body.only_if_empty && !read_flag(in)) in.fail();
    body.settings = read_last_settings(in);
    return body;
}

std::vector<DelayedKey> read_keys(RecordReader& in) {
    std::vector<DelayedKey> keys(read_count(in, 16));
    for (DelayedKey& key : keys)
        key = {in.id<ClusterTime>(), in.id<BodyId>()};
    return keys;
}

ReleaseDelayed read_release_delayed(RecordReader& in) {
    ReleaseDelayed body{in.u32()};
    if (in.failed() || in.rest().empty()) return body;
    body.keys = read_keys(in);
    if (body.keys.empty()) in.fail();
    return body;
}

HoldRule read_hold_rule(RecordReader& in) {
    HoldRule body{in.u64(), in.u64(), read_flag(in)};
    if (!in.failed() && !in.rest().empty()) body.topics = TopicHold::read(in);
    return body;
}

CommandBody read_suspension_body(RecordReader& in, Kind kind) {
    if (kind == Kind::Suspend) {
        return Suspend{in.id<SessionId>(), in.id<Epoch>(),
                       read_enum<SuspendChange>(in, static_cast<uint8_t>(SuspendChange::Lapse)),
                       in.id<MessageNumber>(), Suspensions::read(in)};
    }
    SetAside body{in.id<SessionId>(), in.id<Epoch>(), in.id<MessageNumber>(), in.text()};
    body.subscription_ids.resize(read_count(in, 4));
    if (body.subscription_ids.size() > UINT16_MAX) in.fail();
    for (uint32_t& id : body.subscription_ids)
        id = in.u32();
    return body;
}

CommandBody read_waiting_body(RecordReader& in, Kind kind) {
    if (kind == Kind::DeclareQueue) return read_declare_queue(in);
    if (kind == Kind::TakeFromGroup)
        return TakeFromGroup{in.text(), in.id<MessageNumber>(), in.text()};
    if (kind == Kind::SendToDevice)
        return SendToDevice{in.text(), read_flag(in), in.text(), ReceiptAudience::read(in)};
    if (kind == Kind::Delay) {
        return Delay{in.text(),     in.u32(),          {std::string(in.text()), in.u64()},
                     in.u64(),      in.id<PacketId>(), in.id<SessionId>(),
                     in.id<Epoch>()};
    }
    if (kind == Kind::ReleaseDelayed) return read_release_delayed(in);
    if (kind == Kind::Suspend || kind == Kind::SetAside) return read_suspension_body(in, kind);
    if (kind != Kind::CancelDelayed) in.fail();
    return CancelDelayed{read_keys(in)};
}

CommandBody read_later_body(RecordReader& in, Kind kind) {
    if (kind == Kind::SpreadGroup) return SpreadGroup{in.text()};
    if (kind == Kind::SetPart) return read_set_part(in);
    if (kind == Kind::ReturnBacklog) return ReturnBacklog{in.text(), in.u32()};
    if (kind == Kind::AnnounceClients) return read_announce_clients(in);
    if (kind == Kind::Forward) return read_forward(in);
    if (kind == Kind::TrimHistory) {
        return TrimHistory{in.id<SessionId>(), in.u64(),
                           read_enum<HistoryTrim>(in, static_cast<uint8_t>(HistoryTrim::Budget))};
    }
    if (kind == Kind::DropDenied)
        return DropDenied{in.text(), in.id<MessageNumber>(), read_flag(in)};
    if (kind == Kind::TrimGroup) return TrimGroup{in.text()};
    if (kind == Kind::HoldRule) return read_hold_rule(in);
    if (kind == Kind::BeginTimeline) {
        BeginTimeline body{in.u64()};
        if (in.rest().empty()) return body;
        body.term = in.id<Term>();
        if (body.term == Term()) in.fail();
        return body;
    }
    if (kind == Kind::RecallShared) return RecallShared{in.id<SessionId>(), in.text()};
    if (kind == Kind::Requeue) return Requeue{in.id<SessionId>(), read_messages(in)};
    return read_waiting_body(in, kind);
}

OutboxReturn read_outbox_return(RecordReader& in) {
    auto body = read_entries<OutboxReturn>(in);
    if (in.failed() || in.rest().empty()) return body;
    body.cause = read_enum<ReturnCause>(in, static_cast<uint8_t>(ReturnCause::Dropped));
    if (body.cause == ReturnCause::Unsent) in.fail();
    return body;
}

CommandBody read_body(RecordReader& in, Kind kind) {
    switch (kind) {
        case Kind::Attach:
            return read_attach(in);
        case Kind::Detached:
            return read_detached(in);
        case Kind::Subscribe:
            return read_subscribe(in);
        case Kind::Unsubscribe:
            return read_unsubscribe(in);
        case Kind::Enqueue:
            return read_enqueue(in);
        case Kind::EnqueueGroup:
            return read_enqueue_group(in);
        case Kind::Ack:
            return read_ack(in);
        case Kind::OutboxPut:
            return read_outbox_put(in);
        case Kind::Release:
            return read_release(in);
        case Kind::Retain:
            return read_retain(in);
        case Kind::OutboxDone:
            return read_entries<OutboxDone>(in);
        case Kind::Route:
            return read_route(in);
        case Kind::Made:
            return read_made(in);
        case Kind::NodeDown:
            return NodeDown{in.id<Incarnation>()};
        case Kind::Tick:
            return Tick{};
        case Kind::Void:
            return read_void(in);
        case Kind::EndSession:
            return read_end_session(in);
        case Kind::GroupPick:
            return read_group_pick(in);
        case Kind::OutboxReturn:
            return read_outbox_return(in);
        case Kind::Replay:
            return read_replay(in);
        case Kind::PurgeQueue:
            return PurgeQueue{in.id<SessionId>(), in.id<MessageNumber>()};
        case Kind::SetLimits:
            return SetLimits{ShardLimits::read(in)};
        case Kind::TrimQueue:
            return TrimQueue{in.id<SessionId>(), in.id<Epoch>(), in.id<MessageNumber>(),
                             read_budget(in)};
        case Kind::Evict:
            return Evict{in.id<SessionId>(), in.id<Epoch>(), read_budget(in)};
        case Kind::CapQueue:
            return CapQueue{in.id<SessionId>(), in.text(), in.u32(), read_budget(in)};
        case Kind::RegisterTopic:
            return RegisterTopic{in.id<SessionId>(), in.id<Epoch>(), in.u16(), in.text()};
        case Kind::KeepDeadLetter:
            return read_keep_dead_letter(in);
        case Kind::TakeDeadLetters:
            return read_take_dead_letters(in);
        case Kind::SetClock:
            return SetClock{MessageClock::read(in)};
        case Kind::SetWill:
            return SetWill{in.id<SessionId>(), in.id<Epoch>(), in.text()};
        default:
            return read_later_body(in, kind);
    }
}

// The alternatives of CommandBody stand in the order of Kind.
Kind kind_of(const CommandBody& body) {
    return static_cast<Kind>(body.index() + 1);
}

template <typename Body>
void encode_as(std::string& out, Kind kind, const CommandHeader& header, const Body& body) {
    RecordWriter writer(out);
    write_header(writer, kind, header);
    write(writer, body);
}

}  // namespace

void encode_command(std::string& out, const CommandHeader& header, const CommandBody& body) {
    std::visit([&](const auto& b) { encode_as(out, kind_of(body), header, b); }, body);
}
void encode_command(std::string& out, const CommandHeader& header, const Enqueue& body) {
    encode_as(out, Kind::Enqueue, header, body);
}
void encode_command(std::string& out, const CommandHeader& header, const Ack& body) {
    encode_as(out, Kind::Ack, header, body);
}
void encode_command(std::string& out, const CommandHeader& header, const OutboxPut& body) {
    encode_as(out, Kind::OutboxPut, header, body);
}

Result<Command> decode_command(std::string_view in) {
    RecordReader reader(in);
    const uint8_t version = reader.u8();
    const auto kind = static_cast<Kind>(reader.u8());
    Command command;
    command.header = read_header(reader);
    command.body = read_body(reader, kind);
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
    return in.size() > 1 && static_cast<Kind>(in[1]) == Kind::Replay;
}

bool is_delay(std::string_view in) {
    return in.size() > 1 && static_cast<Kind>(in[1]) == Kind::Delay;
}

bool is_keep_dead_letter(std::string_view in) {
    return in.size() > 1 && static_cast<Kind>(in[1]) == Kind::KeepDeadLetter;
}

bool is_forward(std::string_view in) {
    return in.size() > 1 && static_cast<Kind>(in[1]) == Kind::Forward;
}

bool is_attach(std::string_view in) {
    return in.size() > 1 && static_cast<Kind>(in[1]) == Kind::Attach;
}

bool is_enqueue(std::string_view in) {
    return in.size() > 1 && static_cast<Kind>(in[1]) == Kind::Enqueue;
}

bool is_enqueue_group(std::string_view in) {
    return in.size() > 1 && static_cast<Kind>(in[1]) == Kind::EnqueueGroup;
}

std::optional<DeferrableAck> deferrable_ack(std::string_view in) {
    if (in.size() < 2 || static_cast<Kind>(in[1]) != Kind::Ack) return std::nullopt;
    RecordReader reader(in.substr(2));
    const auto delay_ms = static_cast<uint8_t>(read_header(reader).token >> kAckDelayShift);
    const auto session = reader.id<SessionId>();
    if (delay_ms == 0 || reader.failed()) return std::nullopt;
    return DeferrableAck{session, std::chrono::milliseconds(delay_ms)};
}

const char* command_name(const CommandBody& body) {
    static constexpr const char* kNames[] = {"attach",
                                             "detached",
                                             "subscribe",
                                             "unsubscribe",
                                             "enqueue",
                                             "enqueue-group",
                                             "ack",
                                             "outbox-put",
                                             "release",
                                             "retain",
                                             "outbox-done",
                                             "route",
                                             "made",
                                             "node-down",
                                             "tick",
                                             "void",
                                             "end-session",
                                             "group-pick",
                                             "outbox-return",
                                             "replay",
                                             "purge-queue",
                                             "set-limits",
                                             "trim-queue",
                                             "evict",
                                             "cap-queue",
                                             "register-topic",
                                             "set-will",
                                             "set-clock",
                                             "keep-dead-letter",
                                             "take-dead-letters",
                                             "spread-group",
                                             "set-part",
                                             "return-backlog",
                                             "announce-clients",
                                             "forward",
                                             "trim-history",
                                             "requeue",
                                             "recall-shared",
                                             "drop-denied",
                                             "begin-timeline",
                                             "trim-group",
                                             "hold-rule",
                                             "declare-queue",
                                             "take-from-group",
                                             "send-command",
                                             "delay",
                                             "release-delayed",
                                             "cancel-delayed",
                                             "suspend",
                                             "set-aside"};
    static_assert(std::size(kNames) == std::variant_size_v<CommandBody>);
    return kNames[body.index()];
}

}  // namespace quorate::cluster
