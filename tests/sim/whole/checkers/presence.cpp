#include "tests/sim/whole/checkers/presence.h"

#include <algorithm>

#include <fmt/format.h>

#include "cluster/group/group_ids.h"
#include "proto/mqtt/encoder.h"

namespace quorate::sim::whole {

EventMonitor::EventMonitor(Stage& stage, Lines& lines, const Sites& sites, uint32_t node)
    : Endpoint(stage, lines, {.id = kId, .node = node, .durable = true, .window = 32}),
      sites_(sites),
      random_(stage.random("event options")) {
    after(1, [this] { connect(); });
}

void EventMonitor::set_options(uint32_t node, EventOptions options) {
    stage().events.at(node) = options;
    if (Process* process = sites_[node]->process()) process->follow_event_options();
}

void EventMonitor::keep_options(EventOptions options) {
    varies_ = false;
    if (!subscribed_) return after(kTick_us, [this, options] { keep_options(options); });
    for (uint32_t each = 0; each < sites_.size(); ++each)
        set_options(each, options);
}

void EventMonitor::vary_options() {
    if (!varies_) return;
    if (subscribed_) {
        const auto victim = static_cast<uint32_t>(random_.below(sites_.size()));
        set_options(victim, {random_.chance(5, 6), random_.chance(3, 4)});
    }
    after(around(random_, kSecond_us / 2), [this] { vary_options(); });
}

void EventMonitor::on_connected() {
    if (subscribed_) return;
    mqtt::SubscriptionRequest request;
    request.filter = "$events/#";
    request.qos = mqtt::QoS::ExactlyOnce;
    mqtt::Subscribe packet;
    packet.packet_id = PacketId(1);
    packet.requests.push_back(request);
    (void)mqtt::append_subscribe(output(), version(), packet);
}

void EventMonitor::on_packet(const mqtt::Frame& frame) {
    if (frame.type == mqtt::PacketType::Publish) return on_publish(frame);
    if (frame.type == mqtt::PacketType::Suback) return on_suback(frame);
    mqtt::Ack ack;
    if (frame.type != mqtt::PacketType::Pubrel ||
        !mqtt::decode_ack(version(), frame, limits(), ack).ok())
        return protocol_error("an unexpected packet");
    unreleased_.erase(ack.packet_id);
    send_ack(mqtt::PacketType::Pubcomp, ack.packet_id);
}

void EventMonitor::on_suback(const mqtt::Frame& frame) {
    mqtt::Suback packet;
    if (!mqtt::decode_suback(version(), frame, limits(), packet).ok())
        return protocol_error("a malformed SUBACK");
    subscribed_ =
        std::ranges::none_of(packet.reasons, [](auto reason) { return mqtt::is_failure(reason); });
    if (subscribed_) return;
    disconnect(true);
    after(kTick_us, [this] { connect(); });
}

void EventMonitor::on_publish(const mqtt::Frame& frame) {
    mqtt::PublishView packet;
    std::string scratch;
    if (!mqtt::decode_publish(version(), frame, limits(), scratch, packet).ok() ||
        packet.qos != mqtt::QoS::ExactlyOnce)
        return protocol_error("an event that is no PUBLISH of QoS 2");
    send_ack(mqtt::PacketType::Pubrec, packet.packet_id);
    // The retained copy that follows a SUBSCRIBE is a message of its own (G2).
    if (!unreleased_.insert(packet.packet_id).second || packet.retain) return;
    if (stage().tracing()) note(fmt::format("<- {} {}", packet.topic, packet.payload));
    const std::string violation = checker_.see(packet.topic, packet.payload);
    if (!violation.empty()) stage().violate(violation);
}

Process* EventMonitor::leader_of(GroupId group) const {
    for (uint32_t each = 0; each < sites_.size(); ++each) {
        Site& site = *sites_[each];
        if (site.serves() && !stage().asleep(each) && site.process()->leads(group))
            return site.process();
    }
    return nullptr;
}

std::string EventMonitor::unsettled() const {
    if (!connected() || !subscribed_) return "the monitor is not served";
    std::set<std::string> attached;
    uint64_t stored = 0;
    for (uint32_t shard = 0; shard < stage().plan.shards; ++shard) {
        Process* const leader = leader_of(cluster::group_of(ShardId(shard)));
        if (leader == nullptr) return "a shard without a leader";
        const cluster::ShardState& state = leader->shard(ShardId(shard)).state();
        if (state.counts().events_pending > 0) return "M16: events stay pending";
        stored += state.counts().retained_exempt;
        for (const cluster::SessionView& session : state.sessions(SessionId(), UINT32_MAX)) {
            if (session.connection) attached.insert(session.client_id);
        }
    }
    if (stored != attached.size())
        return fmt::format("M16: {} online values for {} clients", stored, attached.size());
    return checker_.at_rest(attached);
}

}  // namespace quorate::sim::whole
