#include "cluster/sessions/session.h"

#include <algorithm>

#include "cluster/mutants.h"
#include "cluster/sessions/client_facts.h"
#include "cluster/topics/destination.h"
#include "proto/base/hash.h"
#include "proto/mqtt/origin.h"
#include "proto/mqtt/publisher.h"
#include "proto/mqtt/topic.h"

namespace quorate::cluster {

namespace {

constexpr uint8_t kVersion = 1;
constexpr uint8_t kLaneClassMax = 1;  // a waiting Attach came by a numbered lane

constexpr unsigned kDurable = 1;
constexpr unsigned kAttached = 2;
constexpr unsigned kHasWill = 4;
constexpr unsigned kWaiting = 8;
constexpr unsigned kEndOnDetach = 16;
constexpr unsigned kGateway = 32;
constexpr unsigned kWillHeld = 64;
constexpr unsigned kOfTenant = 128;

void write_will(RecordWriter& out, const Will& will) {
    out.id(will.body);
    out.u32(will.bytes);
    out.u32(will.delay_s);
    out.id(will.target);
    out.u8(static_cast<uint8_t>(will.qos | (will.expiry_s ? 0x80U : 0U) |
                                (will.later_s != 0 ? 0x40U : 0U)));
    out.u32(will.expiry_s.value_or(0));
    if (will.later_s != 0) out.u32(will.later_s);
}

Will read_will(RecordReader& in) {
    Will will;
    will.body = in.id<BodyId>();
    will.bytes = in.u32();
    will.delay_s = in.u32();
    will.target = in.id<ShardId>();
    const uint8_t flags = in.u8();
    const uint32_t expiry = in.u32();
    if ((flags & 0x80U) != 0) will.expiry_s = expiry;
    const bool later = (flags & 0x40U) != 0;
    if (later) will.later_s = in.u32();
    will.qos = flags & 0x3FU;
    if (will.qos > 2 || (later && will.later_s == 0)) in.fail();
    return will;
}

mqtt::ProtocolVersion read_version(RecordReader& in) {
    const uint8_t version = in.u8();
    if (version < 3 || version > 5) in.fail();
    return static_cast<mqtt::ProtocolVersion>(version);
}

void write_waiting(RecordWriter& out, const WaitingAttach& waiting) {
    out.id(waiting.lane_incarnation);
    out.u16(waiting.lane_producer);
    out.u8(waiting.lane_class);
    out.id(waiting.number);
    out.u64(waiting.token);
    out.u8(static_cast<uint8_t>(waiting.version));
    out.u8(static_cast<uint8_t>((waiting.clean_start ? 1U : 0U) | (waiting.will ? 2U : 0U) |
                                (waiting.queue_limits ? 4U : 0U) | (waiting.gateway ? 8U : 0U) |
                                (waiting.facts.empty() ? 0U : 16U)));
    out.u32(waiting.expiry_s);
    out.u16(waiting.receive_maximum);
    write_connection(out, waiting.connection);
    out.id(waiting.deadline);
    if (waiting.will) write_will(out, *waiting.will);
    if (waiting.queue_limits) waiting.queue_limits->write(out);
    if (waiting.gateway) waiting.gateway->write(out);
    out.raw(waiting.facts);
}

WaitingAttach read_waiting(RecordReader& in) {
    WaitingAttach waiting;
    waiting.lane_incarnation = in.id<Incarnation>();
    waiting.lane_producer = in.u16();
    waiting.lane_class = in.u8();
    if (waiting.lane_class > kLaneClassMax) in.fail();
    waiting.number = in.id<CommandNumber>();
    waiting.token = in.u64();
    waiting.version = read_version(in);
    const uint8_t flags = in.u8();
    if (flags > 31) in.fail();
    waiting.clean_start = (flags & 1U) != 0;
    waiting.expiry_s = in.u32();
    waiting.receive_maximum = in.u16();
    if (waiting.receive_maximum == 0) in.fail();
    waiting.connection = read_connection(in);
    waiting.deadline = in.id<ClusterTime>();
    if ((flags & 2U) != 0) waiting.will = read_will(in);
    if ((flags & 4U) != 0) waiting.queue_limits = QueueLimits::read(in);
    if ((flags & 8U) != 0) waiting.gateway = GatewayRequest::read(in);
    if ((flags & 16U) != 0) {
        RecordWriter facts(waiting.facts);
        ClientFacts::read(in).write(facts);
    }
    return waiting;
}

// The last two flags of an attachment.
constexpr unsigned kAnnounced = 8;
constexpr unsigned kListedOnline = 16;

void write_gateway(RecordWriter& out, const GatewayState& gateway) {
    out.u8(static_cast<uint8_t>((gateway.sleeping ? 1U : 0U) | (gateway.transient ? 2U : 0U) |
                                (gateway.will ? 4U : 0U) | (gateway.sleep_interrupted ? 8U : 0U) |
                                (gateway.notes.empty() ? 0U : 16U) |
                                (gateway.association ? 32U : 0U)));
    out.u32(gateway.sleep_s);
    out.id(gateway.sleep_until);
    if (gateway.will) write_will(out, *gateway.will);
    if (!gateway.notes.empty()) out.text(gateway.notes.view());
    if (gateway.association) write_connection(out, gateway.association.value_or({}));
}

void read_gateway(RecordReader& in, Session& session) {
    auto gateway = std::make_unique<GatewayState>();
    const uint8_t flags = in.u8();
    gateway->sleeping = (flags & 1U) != 0;
    gateway->transient = (flags & 2U) != 0;
    gateway->sleep_interrupted = (flags & 8U) != 0;
    gateway->sleep_s = in.u32();
    gateway->sleep_until = in.id<ClusterTime>();
    if ((flags & 4U) != 0) gateway->will = read_will(in);
    if ((flags & 16U) != 0) {
        gateway->notes = in.text();
        if (gateway->notes.empty()) in.fail();
    }
    if ((flags & 32U) != 0) gateway->association = read_connection(in);
    if (mutated(RuleMutant::NotesNotLoaded)) gateway->notes = std::string_view();
    if (mutated(RuleMutant::AssociationNotLoaded)) gateway->association.reset();
    const bool timed = gateway->sleep_until.value() != 0;
    const bool asleep = gateway->sleeping && !session.attached();
    if (flags > 63 || !session.durable || timed != asleep) return in.fail();
    session.durable->gateway = std::move(gateway);
}

// Flags of the cursor record's last part, which only ShardRules::FlowControl brings.
constexpr unsigned kCountsMessages = 1;
constexpr unsigned kOwnLimits = 2;
constexpr unsigned kHasDropped = 4;
constexpr unsigned kOffline = 8;
constexpr unsigned kCapped = 16;
constexpr unsigned kEvicted = 32;

void write_flow(RecordWriter& out, const DurableState& durable) {
    const SessionFlow& flow = durable.flow;
    const unsigned flags =
        (durable.queue.counts_messages() ? kCountsMessages : 0U) | (flow.limits ? kOwnLimits : 0U) |
        (flow.dropped != 0 ? kHasDropped : 0U) | (flow.offline_since.value() != 0 ? kOffline : 0U) |
        (flow.cap != 0 ? kCapped : 0U) | (flow.evicted ? kEvicted : 0U);
    if (flags == 0) return;
    out.u8(static_cast<uint8_t>(flags));
    if ((flags & kCountsMessages) != 0) durable.queue.write_window(out);
    if (flow.limits) flow.limits->write(out);
    if ((flags & kHasDropped) != 0) {
        out.u64(flow.dropped);
        out.u64(flow.confirmed);
        out.u64(flow.reported);
    }
    if ((flags & kOffline) != 0) out.id(flow.offline_since);
    if ((flags & kCapped) != 0) out.u32(flow.cap);
}

bool read_flow(RecordReader& in, DurableState& durable) {
    if (in.failed() || in.rest().empty()) return true;
    SessionFlow& flow = durable.flow;
    const uint8_t flags = in.u8();
    if (flags == 0 || flags >= 2 * kEvicted) return false;
    if ((flags & kCountsMessages) != 0 && !durable.queue.read_window(in)) return false;
    if ((flags & kOwnLimits) != 0) flow.limits = QueueLimits::read(in);
    if ((flags & kHasDropped) != 0) {
        flow.dropped = in.u64();
        flow.confirmed = in.u64();
        flow.reported = in.u64();
    }
    if ((flags & kOffline) != 0) flow.offline_since = in.id<ClusterTime>();
    if ((flags & kCapped) != 0) flow.cap = in.u32();
    flow.evicted = (flags & kEvicted) != 0;
    return flow.confirmed <= flow.dropped && flow.reported <= flow.dropped - flow.confirmed;
}

}  // namespace

bool SessionFlow::in_partition(std::string_view topic) const {
    return hash64(topic) % limits->partitions == limits->partition ||
           mutated(RuleMutant::PartitionIgnored);
}

bool GatewayState::add_topic(uint16_t id, std::string_view name) {
    const std::size_t after = topic_bytes + name.size() + kTopicOverhead;
    if (after > kTopicBytesMax) return false;
    topic_bytes = static_cast<uint32_t>(after);
    topics.emplace(id, name);
    return true;
}

void write_topic_name(RecordWriter& out, std::string_view name) {
    out.u8(kVersion);
    out.raw(name);
}

std::optional<std::string_view> read_topic_name(std::string_view value) {
    RecordReader in(value);
    if (in.u8() != kVersion || !mqtt::valid_topic_name(in.rest())) return std::nullopt;
    return in.rest();
}

void write_session(RecordWriter& out, const Session& session) {
    out.u8(kVersion);
    const unsigned flags =
        (session.durable ? kDurable : 0U) | (session.attached() ? kAttached : 0U) |
        (session.will ? kHasWill : 0U) | (session.waiting ? kWaiting : 0U) |
        (session.end_on_detach ? kEndOnDetach : 0U) | (session.of_tenant ? kOfTenant : 0U) |
        (session.gateway() != nullptr ? kGateway : 0U) | (session.will_held ? kWillHeld : 0U);
    out.u8(static_cast<uint8_t>(flags));
    out.text(session.client_id);
    out.text(session.identity);
    out.u8(static_cast<uint8_t>(session.version));
    out.u32(session.expiry_s);
    out.id(session.epoch);
    out.id(session.expires_at);
    out.id(session.will_due_at);
    if (session.attachment) {
        const uint64_t announced_as = session.attachment->announced_as;
        write_connection(out, session.attachment->connection);
        out.u64(session.attachment->token);
        out.u8(static_cast<uint8_t>((session.attachment->session_present ? 1U : 0U) |
                                    (session.attachment->replaced_will ? 2U : 0U) |
                                    (session.attachment->earlier_will ? 4U : 0U) |
                                    (announced_as != 0 ? kAnnounced : 0U) |
                                    (session.attachment->listed_online ? kListedOnline : 0U)));
        out.u16(session.attachment->receive_maximum);
        if (announced_as != 0) out.u64(announced_as);
    }
    if (session.will) write_will(out, *session.will);
    if (session.waiting) write_waiting(out, *session.waiting);
    if (const GatewayState* gateway = session.gateway()) write_gateway(out, *gateway);
}

std::unique_ptr<Session> read_session(SessionId id, std::string_view value) {
    RecordReader in(value);
    auto session = std::make_unique<Session>();
    const uint8_t version = in.u8();
    const uint8_t flags = in.u8();
    session->id = id;
    session->client_id = in.text();
    session->identity = in.text();
    session->publisher = mqtt::publisher_of(session->client_id, session->identity);
    session->version = read_version(in);
    session->expiry_s = in.u32();
    session->epoch = in.id<Epoch>();
    session->expires_at = in.id<ClusterTime>();
    session->will_due_at = in.id<ClusterTime>();
    session->of_tenant = (flags & kOfTenant) != 0;
    session->end_on_detach = (flags & kEndOnDetach) != 0;
    session->will_held = (flags & kWillHeld) != 0 && !mutated(RuleMutant::HeldWillNotLoaded);
    if ((flags & kDurable) != 0) session->durable = std::make_unique<DurableState>();
    if ((flags & kAttached) != 0) {
        Attachment attachment;
        attachment.connection = read_connection(in);
        attachment.token = in.u64();
        const uint8_t answered = in.u8();
        attachment.session_present = (answered & 1U) != 0;
        attachment.replaced_will = (answered & 2U) != 0;
        attachment.earlier_will = (answered & 4U) != 0;
        attachment.receive_maximum = in.u16();
        if (attachment.receive_maximum == 0) in.fail();
        attachment.listed_online = (answered & kListedOnline) != 0;
        if ((answered & kAnnounced) != 0) attachment.announced_as = in.u64();
        if ((answered & (kAnnounced | kListedOnline)) != 0 && attachment.announced_as == 0)
            in.fail();
        session->attachment = attachment;
    }
    if ((flags & kHasWill) != 0) session->will = std::make_unique<Will>(read_will(in));
    if ((flags & kWaiting) != 0) {
        session->waiting = std::make_unique<WaitingAttach>(read_waiting(in));
        session->takeover_at = session->waiting->deadline;
    }
    if ((flags & kGateway) != 0) read_gateway(in, *session);
    const bool sane = in.finished() && version == kVersion && id.value() != 0 &&
                      session->of_tenant == !session->own_name().tenant.empty() &&
                      (!session->will_held || session->will_due_at.value() != 0) &&
                      (!session->waiting || session->attached()) &&
                      (session->will_due_at.value() == 0 || session->will) &&
                      (session->attached() || session->durable || session->will);
    return sane ? std::move(session) : nullptr;
}

void write_subscription(RecordWriter& out, const Subscription& subscription) {
    out.u8(kVersion);
    out.u8(static_cast<uint8_t>(subscription.qos));
    out.u8(static_cast<uint8_t>(
        (subscription.no_local ? 1U : 0U) | (subscription.retain_as_published ? 2U : 0U) |
        (subscription.may_sleep ? 4U : 0U) | (subscription.own_copy ? 8U : 0U) |
        (subscription.needs_grant ? 16U : 0U)));
    out.u8(static_cast<uint8_t>(subscription.retain_handling));
    out.u32(subscription.id);
    out.u16(subscription.share);
}

std::optional<Subscription> read_subscription(std::string_view value) {
    RecordReader in(value);
    const uint8_t version = in.u8();
    const uint8_t qos = in.u8();
    const uint8_t flags = in.u8();
    const uint8_t handling = in.u8();
    Subscription subscription;
    subscription.qos = static_cast<mqtt::QoS>(qos);
    subscription.no_local = (flags & 1U) != 0;
    subscription.retain_as_published = (flags & 2U) != 0;
    subscription.may_sleep = (flags & 4U) != 0;
    subscription.own_copy = (flags & 8U) != 0;
    subscription.needs_grant = (flags & 16U) != 0;
    subscription.retain_handling = static_cast<mqtt::RetainHandling>(handling);
    subscription.id = in.u32();
    subscription.share = in.u16();
    if (!in.finished() || version != kVersion || qos > 2 || flags > 31 || handling > 2) return {};
    return subscription;
}

void write_cursor(RecordWriter& out, const Session& session) {
    const DurableState& durable = *session.durable;
    out.u8(kVersion);
    out.id(session.purge_at);
    durable.queue.write(out);
    out.u16(durable.next_share);
    out.u16(static_cast<uint16_t>(durable.shares.size()));
    for (const auto& [number, filter] : durable.shares) {
        out.u16(number);
        out.text(filter);
    }
    write_flow(out, durable);
}

bool read_cursor(std::string_view value, Session& session) {
    if (!session.durable) return false;
    DurableState& durable = *session.durable;
    RecordReader in(value);
    const uint8_t version = in.u8();
    session.purge_at = in.id<ClusterTime>();
    if (version != kVersion || !durable.queue.read(in)) return false;
    durable.next_share = in.u16();
    const uint16_t shares = in.u16();
    for (uint16_t i = 0; i < shares && !in.failed(); ++i) {
        const uint16_t number = in.u16();
        durable.shares.emplace(number, in.text());
    }
    return read_flow(in, durable) && in.finished() && durable.shares.size() == shares &&
           !durable.shares.contains(0) && durable.next_share != 0;
}

void write_received(RecordWriter& out, const DurableState& durable) {
    out.u8(kVersion);
    for (const uint16_t id : durable.received)
        out.u16(id);
}

bool read_received(std::string_view value, DurableState& durable) {
    RecordReader in(value);
    if (in.u8() != kVersion || in.rest().size() % sizeof(uint16_t) != 0) return false;
    while (!in.rest().empty())
        durable.received.push_back(in.u16());
    const auto& ids = durable.received;
    const bool rising = std::ranges::adjacent_find(ids, std::ranges::greater_equal()) == ids.end();
    return !in.failed() && rising && (ids.empty() || ids.front() != 0);
}

void write_entry_head(RecordWriter& out, const EntryRecord& entry) {
    out.u8(kVersion);
    out.u8(static_cast<uint8_t>(static_cast<unsigned>(entry.qos) | (entry.retain ? 4U : 0U) |
                                (entry.queued_at_s != 0 ? 8U : 0U)));
    if (entry.queued_at_s != 0) out.u32(entry.queued_at_s);
    out.u16(entry.share);
    out.id(entry.expires_at);
    out.u32(entry.bytes);
    out.id(entry.body);
    out.u16(static_cast<uint16_t>(entry.subscription_ids.size()));
    for (const uint32_t id : entry.subscription_ids)
        out.u32(id);
}

bool read_entry(std::string_view value, EntryRecord& entry) {
    RecordReader in(value);
    const uint8_t version = in.u8();
    const uint8_t flags = in.u8();
    entry.qos = static_cast<mqtt::QoS>(flags & 3U);
    entry.retain = (flags & 4U) != 0;
    const bool dated = (flags & 8U) != 0;
    entry.queued_at_s = dated ? in.u32() : 0;
    if (dated && entry.queued_at_s == 0) return false;
    entry.share = in.u16();
    entry.expires_at = in.id<ClusterTime>();
    entry.bytes = in.u32();
    entry.body = in.id<BodyId>();
    const uint16_t ids = in.u16();
    entry.subscription_ids.clear();
    for (uint16_t i = 0; i < ids && !in.failed(); ++i)
        entry.subscription_ids.push_back(in.u32());
    entry.message = in.rest();
    const bool inline_fits = entry.body.value() == 0
                                 ? mqtt::counted_size(entry.message) == entry.bytes
                                 : entry.message.empty();
    return !in.failed() && version == kVersion && flags < 16 && (flags & 3U) != 3 && inline_fits;
}

}  // namespace quorate::cluster
