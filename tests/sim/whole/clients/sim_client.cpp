#include "tests/sim/whole/clients/sim_client.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "cluster/exchange/large_message.h"
#include "cluster/group/grace_period.h"
#include "proto/mqtt/encoder.h"

namespace quorate::sim::whole {
namespace {

constexpr Micros kAnswer_us = 20 * kSecond_us;
constexpr uint32_t kExpiry_s = 100'000;
constexpr uint32_t kWillDelay_s = 2;
// The server may have noticed the end so much before the client, and clocks differ.
constexpr Micros kWillMargin_us = 300'000;

mqtt::QoS any_qos(Random& random) {
    return static_cast<mqtt::QoS>(random.below(3));
}

mqtt::ProtocolVersion draw_version(const Stage& stage, uint32_t client) {
    using enum mqtt::ProtocolVersion;
    Random random = stage.random(fmt::format("version {}", client));
    return stage.plan.mqtt3 ? one_of(random, {V5, V311, V311, V31}) : V5;
}

// Of four clients, two at a time, so that their messages meet.
Micros draw_large_time(const Stage& stage, uint32_t client) {
    if (!stage.plan.large || client >= 4) return 0;
    return 1 +
           stage.random(fmt::format("large {}", client / 2)).below(stage.plan.seconds * kSecond_us);
}

}  // namespace

std::string topic_name(uint32_t topic) {
    return fmt::format("t/{}", topic);
}

std::string retained_name(uint32_t topic) {
    return fmt::format("r/{}", topic);
}

SimClient::SimClient(Stage& stage, Lines& lines, Ledger& ledger, uint32_t index)
    : stage_(stage),
      lines_(lines),
      ledger_(ledger),
      index_(index),
      random_(stage.random(fmt::format("client {}", index))),
      sizes_(stage.random(fmt::format("sizes {}", index))),
      version_(draw_version(stage, index)),
      durable_(random_.chance(2, 3)),
      id_(fmt::format("client-{}", index)),
      large_at_(draw_large_time(stage, index)) {
    limits_.sender = mqtt::Sender::Server;
    limits_.topic_alias_maximum = 0;
    for (uint32_t i = 0; i < stage.plan.nodes; ++i)
        nodes_.push_back(i);
    // Filters of one client do not overlap: how often a message comes is then known.
    const uint64_t style = random_.below(4);
    if (style == 0) wishes_.push_back({"#", any_qos(random_), true, false, false, {}});
    if (style == 1) wishes_.push_back({"t/+", any_qos(random_), true, false, false, {}});
    for (uint32_t t = 0; style > 1 && t < stage.plan.topics; ++t) {
        if (random_.chance(1, 2)) {
            wishes_.push_back({topic_name(t), any_qos(random_), true, false, false, {}});
        }
    }
    for (uint32_t t = 0; style > 0 && t < stage.plan.retained; ++t) {
        wishes_.push_back({retained_name(t), mqtt::QoS::AtLeastOnce, false, false, false, {}});
    }
    if (style > 1 && stage.plan.wills) {
        wishes_.push_back({"w/+", mqtt::QoS::ExactlyOnce, true, false, false, {}});
    }
    const Members own = durable_ ? Members::Durable : Members::InMemory;
    member_ = style > 0 && (stage.plan.members == own || stage.plan.members == Members::Both);
    if (member_) {
        wishes_.push_back(
            {std::string(kSharedFilter), mqtt::QoS::ExactlyOnce, true, false, false, {}});
    }
}

SimClient::~SimClient() = default;

void SimClient::begin() {
    stage_.after(random_.below(kSecond_us), [this] { act(); });
}

void SimClient::act() {
    switch (state_) {
        case State::Away:
            connect();
            break;
        case State::Connecting:
            if (stage_.now() - since_ > kAnswer_us) give_up_line();
            break;
        case State::Connected:
            act_connected();
            break;
        case State::Leaving:
            if (stage_.now() - since_ > kAnswer_us) give_up_line();
            break;
    }
    stage_.after(around(random_, stage_.plan.think_us), [this] { act(); });
}

void SimClient::act_connected() {
    if (settled()) {
        answered_ = stage_.now();
    } else if (stage_.now() - answered_ > kAnswer_us) {
        return give_up_line();
    }
    if (calm_) return;
    const Plan& plan = stage_.plan;
    const uint64_t what = random_.below(100);
    if (what < plan.publishes) {
        const mqtt::QoS qos = any_qos(random_);
        if (qos != mqtt::QoS::AtMostOnce && outgoing_.size() >= plan.window) return;
        if (plan.members != Members::None && random_.chance(1, 3))
            return publish(std::string(kSharedTopic), qos);
        const bool retained = index_ < plan.retained && random_.chance(1, 3);
        publish(retained ? retained_name(index_)
                         : topic_name(static_cast<uint32_t>(random_.below(plan.topics))),
                qos);
    } else if (what < plan.publishes + plan.subscribes) {
        change_wishes();
    } else if (what < plan.publishes + plan.subscribes + plan.leaves) {
        leave();
    } else if (what < plan.publishes + plan.subscribes + plan.leaves + plan.takeovers) {
        take_over();
    }
}

void SimClient::connect() {
    if (stage_.now() < since_) return;
    node_ = stage_.present_from(nodes_[random_.below(nodes_.size())]);
    state_ = State::Connecting;
    since_ = stage_.now();
    input_.clear();
    line_ = lines_.open(*this, node_);
    mqtt::Connect packet;
    packet.version = version_;
    packet.clean_start = !durable_;
    packet.client_id = id_;
    std::string properties;
    mqtt::PropertyWriter writer(properties);
    if (durable_) writer.four_byte(mqtt::PropertyId::SessionExpiryInterval, kExpiry_s);
    writer.two_byte(mqtt::PropertyId::ReceiveMaximum,
                    static_cast<uint16_t>(stage_.plan.receive_maximum));
    if (v5()) packet.properties = mqtt::PropertyView(properties);
    told_off_ = false;
    will_ = {};
    std::string of_will;
    if (stage_.plan.wills) add_will(packet, of_will);
    std::string bytes;
    (void)mqtt::append_connect(bytes, packet);
    out(std::move(bytes));
}

void SimClient::add_will(mqtt::Connect& packet, std::string& properties) {
    const mqtt::QoS qos = any_qos(random_);
    will_topic_ = fmt::format("w/{}", index_);
    will_.message = ledger_.will(index_, will_topic_, qos);
    will_.delay_s = durable_ && random_.chance(1, 2) && v5() ? kWillDelay_s : 0;
    will_.since = stage_.now();
    will_payload_ = Ledger::payload_of(will_.message);
    mqtt::Will will;
    will.topic = will_topic_;
    will.payload = will_payload_;
    will.qos = qos;
    if (will_.delay_s != 0 && stage_.plan.mistake != Mistake::WillThoughResumed) {
        mqtt::PropertyWriter(properties)
            .four_byte(mqtt::PropertyId::WillDelayInterval, will_.delay_s);
    }
    will.properties = mqtt::PropertyView(properties);
    packet.will = will;
}

void SimClient::judge_will(bool good_bye) {
    const Will will = std::exchange(will_, {});
    if (will.message == 0 || !will.in_force) return;  // the CONNACK may have been lost
    // For the cluster the connection was lost with the start of its node, before anybody saw that.
    const bool ended = stage_.ended_since(node_, will.since);
    if (ended && (good_bye || will.delay_s != 0)) return;
    if (good_bye) {
        ++stage_.counts[Count::GoodByes];
        if (!v5()) ++stage_.counts[Count::Mqtt3GoodByes];
        ledger_.will_void(will.message);
    } else if (state_ != State::Leaving && will.delay_s == 0) {
        ledger_.will_owed(will.message);
    } else if (state_ != State::Leaving) {
        last_will_ = will;
        last_will_.lost = stage_.now();
    }
}

// Within the delay: the will is void for ever.
void SimClient::will_resumed() {
    const Will will = std::exchange(last_will_, {});
    if (will.message == 0) return;
    const Micros delay = uint64_t{will.delay_s} * kSecond_us;
    if (stage_.now() + kWillMargin_us >= will.lost + delay) return;
    ++stage_.counts[Count::WillsVoid];
    ledger_.will_void(will.message);
}

void SimClient::out(std::string bytes) {
    lines_.send(line_, std::move(bytes));
}

// Nobody answers: it tries elsewhere.
void SimClient::give_up_line() {
    lines_.reset(line_);
}

void SimClient::went_away(Micros again) {
    state_ = State::Away;
    since_ = stage_.now() + again;
    if (durable_) return;
    last_will_ = {};
    ledger_.session_ended(index_);
    session_ = false;
    for (const Outgoing& message : outgoing_)
        ledger_.given_up(message.message);
    outgoing_.clear();
    incoming_.clear();
    ids_.clear();
}

void SimClient::leave() {
    if (random_.chance(1, 2)) return lines_.reset(line_);
    std::string bytes;
    mqtt::Disconnect packet;
    if (stage_.plan.mistake == Mistake::WillAfterGoodBye) {
        packet.reason = mqtt::ReasonCode::DisconnectWithWill;
    }
    (void)mqtt::append_disconnect(bytes, version_, packet);
    out(std::move(bytes));
    state_ = State::Leaving;
    since_ = stage_.now();
}

void SimClient::take_over() {
    if (former_ != 0) return;
    ++stage_.counts[Count::TakenOver];
    if (durable_ && !(outgoing_.empty() && incoming_.empty()))
        ++stage_.counts[Count::TakenOverInFlight];
    if (stage_.tracing()) stage_.note(fmt::format("client {} connects once more", index_));
    former_ = line_;
    judge_will(false);
    went_away(0);
    connect();
}

void SimClient::haunt() {
    ++stage_.counts[Count::Haunted];
    Outgoing message;
    message.topic = topic_name(static_cast<uint32_t>(random_.below(stage_.plan.topics)));
    message.qos = any_qos(random_);
    message.message = ledger_.publish(index_, node_, message.topic, message.qos);
    message.id = PacketId(UINT16_MAX);
    ledger_.forbid(message.message);
    const uint64_t line = line_;
    if (stage_.plan.mistake != Mistake::NotLetGo) line_ = former_;
    send_publish(message, false);
    line_ = line;
}

void SimClient::on_lost(uint64_t line, bool orderly) {
    if (line == former_) former_ = 0;
    if (line != line_ || state_ == State::Away) return;
    if (stage_.tracing()) stage_.note(fmt::format("client {} has lost its connection", index_));
    const bool left = state_ == State::Leaving;
    // MQTT 3 is not told when the server has reasons of its own. Then it closes at once, or for a
    // PUBLISH that it refuses; after DISCONNECT it waits for a commit.
    const bool read = v5() ? !told_off_ : outgoing_.empty() && lines_.outlived_last_send(line);
    judge_will(left && orderly && read);
    went_away(random_.below(left ? 2 * kSecond_us : 500'000));
}

void SimClient::publish(const std::string& topic, mqtt::QoS qos) {
    Outgoing message;
    message.topic = topic;
    message.qos = qos;
    message.message = ledger_.publish(index_, node_, message.topic, qos);
    if (stage_.plan.large) ledger_.pad(message.message, draw_padding());
    static constexpr Count kCounted[] = {Count::PublishedQos0, Count::PublishedQos1,
                                         Count::PublishedQos2};
    ++stage_.counts[kCounted[static_cast<std::size_t>(qos)]];
    if (qos != mqtt::QoS::AtMostOnce) {
        message.id = next_id();
        outgoing_.push_back(message);
        return send_publish(outgoing_.back(), false);
    }
    send_publish(message, false);
}

// Just beyond where the memory gate, fragments and grace periods begin. The size for fragments also
// falls just short, so that a header decides. Now and then, one that fills a buffer or a batch.
std::size_t SimClient::draw_padding() {
    const bool due = large_at_ != 0 && stage_.now() >= large_at_;
    if (!due || packet_max_ <= cluster::kUnfragmentedPacketMax)
        return sizes_.chance(1, 100) ? sizes_.below(300'000) : 0;
    large_at_ = 0;
    return one_of<std::size_t>(sizes_, {cluster::kUnfragmentedPacketMax, link::kItemBytesMax - 192,
                                        link::kItemBytesMax, cluster::GracePeriod::kBytesMin}) +
           sizes_.below(256);
}

void SimClient::send_publish(Outgoing& message, bool dup) {
    message.sent = stage_.now();
    if (dup) ledger_.sent_again(message.message, node_);
    mqtt::PublishFields fields;
    const std::string payload = ledger_.padded_payload_of(message.message);
    fields.topic = message.topic;
    fields.payload = payload;
    fields.qos = message.qos;
    fields.dup = dup;
    fields.retain = is_retained(message.topic);
    fields.packet_id = message.id;
    std::string bytes;
    (void)mqtt::append_publish(bytes, version_, fields);
    out(std::move(bytes));
}

void SimClient::send_pubrel(const Outgoing& message) {
    answer(mqtt::PacketType::Pubrel, message.id);
}

PacketId SimClient::next_id() {
    do {
        ++last_id_;
    } while (last_id_ == 0 || ids_.contains(last_id_));
    ids_.insert(last_id_);
    return PacketId(last_id_);
}

void SimClient::change_wishes() {
    if (wishes_.empty()) return;
    Wish& wish = wishes_[random_.below(wishes_.size())];
    if (wish.asked) return;
    wish.wanted = !wish.wanted;
    ask_for(wish);
}

void SimClient::ask_for(Wish& wish) {
    wish.asked = true;
    wish.id = next_id();
    std::string bytes;
    if (wish.wanted) {
        ledger_.subscribing(index_, wish.filter, wish.qos);
        mqtt::Subscribe packet;
        packet.packet_id = wish.id;
        mqtt::SubscriptionRequest request;
        request.filter = wish.filter;
        request.qos = wish.qos;
        packet.requests.push_back(request);
        (void)mqtt::append_subscribe(bytes, version_, packet);
    } else {
        ledger_.unsubscribing(index_, wish.filter);
        mqtt::Unsubscribe packet;
        packet.packet_id = wish.id;
        const bool stays = stage_.plan.mistake == Mistake::AfterUnsubscribe;
        packet.filters.push_back(stays ? std::string_view("another") : wish.filter);
        (void)mqtt::append_unsubscribe(bytes, version_, packet);
    }
    out(std::move(bytes));
}

// In the order in which they were first sent [MQTT-4.6.0-1], then what else was not answered.
void SimClient::resume() {
    for (Outgoing& message : outgoing_) {
        if (message.received) {
            ++stage_.counts[Count::PubrelsResumed];
            send_pubrel(message);
        } else {
            send_publish(message, true);
        }
    }
    for (Wish& wish : wishes_) {
        if (wish.asked) ids_.erase(wish.id.value());
        wish.asked = false;
        if (wish.wanted != wish.granted) ask_for(wish);
    }
}

void SimClient::calm(std::vector<uint32_t> nodes) {
    calm_ = true;
    nodes_ = std::move(nodes);
}

bool SimClient::settled() const {
    if (state_ != State::Connected || !outgoing_.empty() || !incoming_.empty()) return false;
    return std::ranges::none_of(wishes_, [](const Wish& wish) { return wish.asked; });
}

KnownSession SimClient::known() const {
    const auto granted = std::ranges::count_if(wishes_, &Wish::granted);
    return {id_, durable_, static_cast<uint32_t>(granted), last_id_,
            member_ && wishes_.back().granted};
}

void SimClient::probe() {
    if (member_) publish(std::string(kSharedTopic), mqtt::QoS::AtLeastOnce);
    for (uint32_t topic = 0; topic < stage_.plan.topics; ++topic) {
        publish(topic_name(topic), mqtt::QoS::AtLeastOnce);
    }
}

std::string SimClient::describe() const {
    static constexpr const char* kStates[] = {"away", "connecting", "connected", "leaving"};
    std::string what =
        fmt::format("client {} (protocol level {}) is {} at node {}", index_,
                    static_cast<int>(version_), kStates[static_cast<int>(state_)], node_ + 1);
    if (!outgoing_.empty()) {
        what += fmt::format(", {} messages unanswered, the first {} (QoS {}{})", outgoing_.size(),
                            outgoing_.front().message, static_cast<int>(outgoing_.front().qos),
                            outgoing_.front().received ? ", received" : "");
    }
    if (!incoming_.empty()) what += fmt::format(", {} not released", incoming_.size());
    for (const Wish& wish : wishes_) {
        if (wish.asked) what += fmt::format(", waits for {}", wish.filter);
    }
    return what;
}

}  // namespace quorate::sim::whole
