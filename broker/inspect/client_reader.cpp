#include "broker/inspect/client_reader.h"

#include <algorithm>
#include <utility>

#include <quorate/v1/inspect.pb.h>

#include <fmt/chrono.h>
#include <fmt/format.h>

#include "broker/admin/readable.h"
#include "broker/inspect/flow_fields.h"
#include "broker/inspect/traffic_fields.h"
#include "broker/mqtt/subscriber_flow.h"
#include "broker/tracing/patterns.h"
#include "proto/base/environment.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

std::string rfc3339(std::chrono::milliseconds since_1970) {
    const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(since_1970).count();
    return fmt::format("{:%Y-%m-%dT%H:%M:%SZ}", fmt::gmtime(static_cast<std::time_t>(seconds)));
}

// The channel's pacer is as of the last message that was offered, which may be long ago.
uint16_t present_hold_ms(const Channel& channel, FrontEnd& loop) {
    const SubscriberFlow* flow = channel.flow();
    if (flow == nullptr || !flow->pacer.above_threshold()) return 0;
    const MemoryQueueLimits limits = channel.queue_limits();
    const ChannelContext& context = loop.channel_context();
    QueuePacer pacer = flow->pacer;
    pacer.observe(loop.now(), {{channel.queued_messages(), channel.queued_bytes()},
                               {limits.messages_max, limits.bytes_max},
                               flow->acknowledged,
                               context.queue_pressure});
    return pacer.hold_ms(context.limits.max_pace_delay);
}

// Apart from the others, since an ACL does not judge their filters as they are written.
void add_history_subscriptions(FrontEnd& loop, const Client& client, v1::Client& out) {
    for (const SubscribeEntry& each : loop.histories().entries_of(client)) {
        v1::ClientSubscription& added = *out.add_subscribed();
        added.set_filter(each.filter);
        added.set_qos(static_cast<uint32_t>(each.qos));
    }
}

}  // namespace

Client* ClientReader::connected(uint32_t slot) {
    Client* client = front_end_.client(slot);
    if (client == nullptr || client->transport() == nullptr) return nullptr;
    return client->channel().state() == Channel::State::Connected ? client : nullptr;
}

bool ClientReader::is_wanted(const Client& client, const v1::ClientFilter& only) const {
    const Principal who = client.principal();
    return fits(only.client_id(), who.client_id) && fits(only.user(), who.username) &&
           (only.address().empty() || fits(only.address(), who.peer.host())) &&
           (only.protocol().empty() ||
            only.protocol() == mqtt::to_string(client.channel().version()));
}

uint32_t ClientReader::walk(std::optional<std::string_view> client_id, uint32_t from,
                            const std::function<bool(Client&)>& visit, uint32_t slots_max) {
    const auto fitting = [&](uint32_t slot) {
        Client* client = connected(slot);
        return client != nullptr && (!client_id || client->client_id() == *client_id) ? client
                                                                                      : nullptr;
    };
    std::vector<uint32_t> slots;
    bool more = true;
    if (client_id && front_end_.context().index.list(
                         {AffectedClients::key_of(AffectedClients::By::ClientId, *client_id)},
                         kIndexedSlotsMax, slots)) {
        for (const uint32_t slot : slots) {
            Client* client = slot >= from ? fitting(slot) : nullptr;
            if (client == nullptr) continue;
            if (!more) return slot;
            more = visit(*client);
        }
        return 0;
    }
    for (const uint32_t end = std::min(front_end_.slots(), from + slots_max); more && from < end;
         ++from) {
        if (Client* client = fitting(from)) more = visit(*client);
    }
    return from < front_end_.slots() ? from : 0;
}

uint32_t ClientReader::read(const v1::ClientPageQuestion& question, uint32_t from,
                            v1::ClientPage& out) {
    const bool alone = !question.client_id().empty();
    const auto add = [&](const Client& client) {
        if (!alone && !is_wanted(client, question.only())) return true;
        v1::Client& added = *out.add_clients();
        fill(client, added);
        if (alone) {
            for (const std::string& group : client.principal().groups) {
                if (group != kUnknownGroups) added.add_groups(readable(group));
            }
            add_subscriptions(client, added);
            add_history_subscriptions(front_end_, client, added);
        }
        return question.limit() == 0 || std::cmp_less(out.clients_size(), question.limit());
    };
    if (alone) return walk(question.client_id(), from, add);
    return walk(only_fit(question.only().client_id()), from, add);
}

uint32_t ClientReader::disconnect(std::string_view client_id, uint32_t from, v1::ClientPage& out) {
    return walk(client_id, from, [&](Client& client) {
        out.add_clients()->set_client_id(std::string(client_id));
        client.channel().disconnect(mqtt::ReasonCode::AdministrativeAction,
                                    "disconnected by an administrator");
        front_end_.after_event(client);
        return true;
    });
}

uint32_t ClientReader::subscribed(const v1::ClientFilter& only, uint32_t from,
                                  const std::function<bool(std::string_view)>& wanted,
                                  const std::function<bool(uint32_t, v1::Client&)>& visit) {
    constexpr uint32_t kFiltersATurn = kSlotsATurn * kFiltersPerClient;
    std::size_t work = 0;
    const auto look_at = [&](const Client& client) {
        if (client.session.durable) return true;
        work += client.subscriptions.filters.size() + client.memberships().size();
        if (!client.replay.reads_history &&
            std::ranges::none_of(client.subscriptions.filters, std::cref(wanted)) &&
            std::ranges::none_of(client.memberships(), std::cref(wanted),
                                 &Client::SharedMembership::filter))
            return work < kFiltersATurn;
        work += kFiltersPerClient;
        if (!is_wanted(client, only)) return work < kFiltersATurn;
        v1::Client found;
        found.set_client_id(std::string(client.channel().client_id()));
        add_subscriptions(client, found);
        add_history_subscriptions(front_end_, client, found);
        return visit(client.slot(), found) && work < kFiltersATurn;
    };
    return walk(only_fit(only.client_id()), from, look_at, kFiltersATurn);
}

void ClientReader::fill(const Client& client, v1::Client& out) const {
    const Principal who = client.principal();
    const Channel& channel = client.channel();
    out.set_client_id(std::string(who.client_id));
    out.set_user(std::string(who.username));
    if (who.tenant != nullptr) out.set_tenant(std::string(who.tenant->tenant()));
    out.set_address(who.peer.text());
    const std::size_t listener = client.transport() != nullptr ? client.transport()->listener() : 0;
    if (listener < listeners_.size()) out.set_listener(listeners_[listener]);
    out.set_protocol(mqtt::to_string(channel.version()));
    out.set_connected_at(rfc3339(SystemClock().wall() - (front_end_.now() - client.opened_at())));
    out.set_durable(client.session.durable);
    out.set_queued(channel.queued_messages());
    out.set_queued_bytes(channel.queued_bytes());
    out.set_in_flight(static_cast<uint32_t>(channel.inflight_out()));
    out.set_output_bytes(client.output_bytes());
    out.set_subscriptions(static_cast<uint32_t>(client.subscriptions.filters.size() +
                                                client.memberships().size() +
                                                front_end_.histories().entries_of(client).size()));
    if (const SubscriberFlow* flow = channel.flow()) {
        out.set_dropped(flow->dropped);
        out.set_evicted(flow->evicted);
    }
    if (!client.session.durable) {
        set_queue_limits(channel.queue_limits(), out);
        out.set_pace_delay_ms(present_hold_ms(channel, front_end_));
    }
    set_traffic_fields(client, front_end_.now(), out);
    if (const PaceAccount* account = client.paced()) {
        const LoopTime left = std::max(LoopTime(0), account->held_until() - front_end_.now());
        out.set_held_acks(account->held_answers());
        out.set_held_ms(static_cast<uint32_t>(left.count()));
    }
}

void ClientReader::add_subscriptions(const Client& client, v1::Client& out) const {
    for (const std::string& filter : client.subscriptions.filters) {
        const LocalSubscriber* found = front_end_.local().find(filter, client.slot());
        v1::ClientSubscription& added = *out.add_subscribed();
        added.set_filter(filter);
        if (found != nullptr) added.set_qos(static_cast<uint32_t>(found->qos));
    }
    for (const auto& membership : client.memberships()) {
        v1::ClientSubscription& added = *out.add_subscribed();
        added.set_filter(membership.filter);
        added.set_qos(static_cast<uint32_t>(membership.qos));
    }
}

void ClientReader::subscribers(const std::string& topic, std::size_t max, v1::TopicPart& out) {
    std::vector<LocalTarget> targets;
    std::vector<uint32_t> ids;
    (void)front_end_.local().match(topic, targets, ids);
    const auto same = [](const auto& a, const auto& b) { return a.client == b.client; };
    targets.erase(std::unique(targets.begin(), targets.end(), same), targets.end());
    for (const LocalTarget& target : targets) {
        const Client* client = front_end_.client(target.client);
        if (client == nullptr || client->session.durable) continue;
        if (static_cast<std::size_t>(out.subscribers_size()) >= max) {
            out.set_subscribers_more(out.subscribers_more() + 1);
            continue;
        }
        for (const std::string& filter : client->subscriptions.filters) {
            if (!mqtt::filter_matches(filter, topic)) continue;
            const LocalSubscriber* found = front_end_.local().find(filter, target.client);
            v1::TopicSubscriber& added = *out.add_subscribers();
            added.set_client_id(std::string(client->channel().client_id()));
            added.set_filter(filter);
            if (found != nullptr) added.set_qos(static_cast<uint32_t>(found->qos));
        }
    }
}

}  // namespace quorate::broker
