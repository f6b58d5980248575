#include "tests/sim/sleepers/sleeper_world.h"

#include <algorithm>
#include <vector>

#include <fmt/format.h>

namespace quorate::sim::sleepers {
namespace {

using cluster::Answer;
using cluster::AnswerCode;
using cluster::DetachHow;
using mqtt::QoS;

constexpr uint32_t kSteps = 4000;
constexpr uint32_t kLongSleep_s = 1'000'000;  // never runs out
constexpr uint32_t kShortSleep_s = 2;
constexpr uint64_t kTopicIds = 64;

std::string flat_of(std::string_view topic, std::string_view payload, QoS qos) {
    mqtt::MessageView message;
    message.topic = topic;
    message.payload = payload;
    message.qos = qos;
    std::string flat;
    mqtt::encode_message(flat, message);
    return flat;
}

bool stored(const Answer& answer) {
    return answer.code == AnswerCode::Applied || answer.code == AnswerCode::Duplicate;
}

}  // namespace

SleeperWorld::SleeperWorld(uint64_t seed, Counts& counts, bool answers_early)
    : random_(seed), counts_(counts), answers_early_(answers_early) {
    for (uint32_t i = 0; i < gateways_.size(); ++i)
        gateways_[i].incarnation = make_incarnation(NodeId(i + 1), 1);
    for (std::size_t i = 0; i < devices_.size(); ++i) {
        devices_[i].id = std::to_string(i);
        devices_[i].wills = {"first"};
    }
}

std::string SleeperWorld::run() {
    const auto sound = [this] { return complaint_.empty() && shard_.fault().empty(); };
    const auto at_rest = [this] {
        return shard_.idle() && answers_.empty() &&
               std::ranges::all_of(devices_, [this](const Device& each) { return settled(each); });
    };
    for (uint32_t i = 0; i < kSteps && sound(); ++i)
        step(true);
    for (uint32_t i = 0; i < 10 * kSteps && sound() && !at_rest(); ++i)
        step(false);
    for (const Device& device : devices_) {
        if (!settled(device)) complain(device, "does not come to rest");
        for (const uint64_t number : device.owed) {
            if (!device.dequeued.contains(number)) complain(device, "misses a message");
        }
    }
    return shard_.fault().empty() ? complaint_ : shard_.fault();
}

bool SleeperWorld::settled(const Device& device) const {
    return device.phase == Phase::Active && !device.waiting &&
           shard_.leader().session(device.id).value_or(cluster::SessionView()).queued == 0;
}

void SleeperWorld::complain(const Device& device, const std::string& what) {
    if (complaint_.empty()) complaint_ = fmt::format("device {} {}", device.id, what);
}

// The cluster.

void SleeperWorld::step(bool faults) {
    now_ = ClusterTime(now_.value() + random_.below(100));
    act(devices_[random_.below(devices_.size())], !faults);
    if (!shard_.idle() && random_.chance(3, 4)) commit();
    if (!answers_.empty() && random_.chance(3, 4)) deliver_answer();
    if (random_.chance(1, 16)) do_leaders_work();
    if (!faults) return;
    if (random_.chance(1, 30)) publish();
    if (random_.chance(1, 100)) shard_.let_a_follower_catch_up();
    if (random_.chance(1, 100)) crash_gateway();
    if (random_.chance(1, 200) && shard_.crash_a_replica()) resend();
    if (random_.chance(1, 50)) {
        shard_.elect();
        resend();
    }
}

void SleeperWorld::send(std::size_t gateway, const cluster::CommandBody& body, Done done) {
    Gateway& from = gateways_[gateway];
    const cluster::CommandHeader header{{from.incarnation, 0, cluster::LaneClass::Control},
                                        CommandNumber(++from.last_number),
                                        ++serial_,
                                        {}};
    std::string& command = from.unanswered[header.token];
    cluster::encode_command(command, header, body);
    pending_[header.token] = std::move(done);
    shard_.propose(command);
}

void SleeperWorld::propose(const cluster::CommandBody& body, Done committed) {
    const cluster::CommandHeader header{{{}, 0, cluster::LaneClass::Leader}, {}, ++serial_, {}};
    std::string command;
    cluster::encode_command(command, header, body);
    pending_[header.token] = std::move(committed);
    shard_.propose(std::move(command));
}

void SleeperWorld::ask(Device& device, const cluster::CommandBody& body, Done done) {
    device.waiting = true;
    send(device.gateway, body, [&device, then = std::move(done)](const Answer& answer) {
        device.waiting = false;
        if (then) then(answer);
    });
}

void SleeperWorld::commit() {
    cluster::Actions actions = shard_.commit(now_);
    for (Answer& answer : actions.answers) {
        auto* attach = std::get_if<cluster::AttachResult>(&answer.result);
        if (attach != nullptr && attach->gateway) {
            const auto will = shard_.leader().stored_will(attach->session);
            if (will.ok()) attach->gateway->will = *will;
        }
        if (answer.lane.lane_class != cluster::LaneClass::Leader) {
            answers_.push_back(std::move(answer));
        } else if (const auto done = pending_.extract(answer.token); done && done.mapped()) {
            done.mapped()(answer);
        }
    }
    for (const cluster::LetGo& request : actions.let_go) {
        if (request.association) releases_.push_back(request);
    }
    watch_wills();
}

void SleeperWorld::free_association(const cluster::LetGo& request) {
    for (Device& device : devices_) {
        if (device.association != request.connection) continue;
        if (!device.returned) complain(device, "loses its association while it sleeps");
        device.association.reset();
        ++counts_.associations_freed;
    }
}

void SleeperWorld::deliver_answer() {
    for (const cluster::LetGo& request : std::exchange(releases_, {}))
        free_association(request);
    const Answer answer = std::move(answers_.front());
    answers_.pop_front();
    for (Gateway& gateway : gateways_) {
        if (gateway.unanswered.erase(answer.token) == 0) continue;
        if (const auto done = pending_.extract(answer.token); done.mapped()) done.mapped()(answer);
    }
}

void SleeperWorld::do_leaders_work() {
    const auto deadline = shard_.leader().next_deadline();
    if (deadline && *deadline <= now_) propose(cluster::Tick{});
    for (const Incarnation each : shard_.leader().attached_incarnations()) {
        if (ended_.contains(each) && random_.chance(1, 2)) propose(cluster::NodeDown{each});
    }
    std::vector<cluster::LetGo> requests;
    shard_.leader().let_gos(requests);
    for (const cluster::LetGo& request : requests) {
        const Incarnation holder = request.connection.incarnation;
        if (ended_.contains(holder) || !let_go_.emplace(request.session, request.epoch).second)
            continue;
        ++counts_.wakes_taken_over;
        send(node_of(holder).value() - 1,
             cluster::Detached{request.session, request.epoch, DetachHow::TakenOver, {}, {}});
    }
}

// The answers of the last leader are lost, and the lanes repeat their commands.
void SleeperWorld::resend() {
    ++counts_.elections;
    answers_.clear();
    releases_.clear();
    for (const Gateway& gateway : gateways_) {
        for (const auto& [token, command] : gateway.unanswered)
            shard_.propose(command);
    }
}

void SleeperWorld::crash_gateway() {
    const std::size_t victim = random_.below(kGateways);
    Gateway& gateway = gateways_[victim];
    ended_.insert(gateway.incarnation);
    gateway = {gateway.incarnation.next(), 0, {}};
    for (Device& device : devices_) {
        if (device.gateway != victim) continue;
        if (device.phase == Phase::Woken) {
            ++counts_.crashes_while_woken;
            device.phase = Phase::Asleep;
        } else if (device.phase == Phase::Active || device.connecting) {
            if (!device.connecting && !device.leaving) ++device.wills_min;
            ++device.wills_max;
            device.will_not_before = ClusterTime();
            device.phase = Phase::Offline;
        }
        device.waiting = device.connecting = device.leaving = false;
    }
}

// QoS 0 as ShardRunner::publish_live treats it.
void SleeperWorld::publish() {
    const uint64_t number = ++serial_;
    const bool qos0 = random_.chance(2, 3);
    const std::string flat =
        flat_of("t", std::to_string(number), qos0 ? QoS::AtMostOnce : QoS::AtLeastOnce);
    cluster::Enqueue command;
    command.message = flat;
    std::vector<Device*> receivers;
    for (Device& device : devices_) {
        const bool sleeps =
            (device.phase == Phase::Asleep || device.phase == Phase::Woken) && !device.connecting;
        if (device.subscribed && (sleeps || !qos0)) receivers.push_back(&device);
    }
    const auto note = [&](const cluster::MatchedSession& match) {
        if (match.sleeper) command.sleepers.push_back(match.session);
        for (Device& device : devices_) {
            if (device.session != match.session) continue;
            if (match.sleeper) receivers.push_back(&device);
            if (!match.sleeper) device.live.insert(number);
        }
    };
    if (qos0) shard_.leader().match("t", 0, note);
    const auto owe = [receivers, number](const Answer& /*answer*/) {
        for (Device* device : receivers)
            device->owed.insert(number);
    };
    if (!qos0) return send(kGateways, command, owe);
    command.promoted = !command.sleepers.empty();
    command.promoted ? propose(command, owe) : propose(cluster::Tick{}, owe);
}

void SleeperWorld::watch_wills() {
    const auto note = [this](const cluster::OutboxEntryView& entry) {
        wills_seen_ = entry.source.number;
        Device& device = devices_.at(std::stoul(std::string(entry.message.topic)));
        if (++device.wills_published > device.wills_max) complain(device, "has its will published");
        if (now_ < device.will_not_before) complain(device, "has its will published early");
        if (!device.wills.contains(std::string(entry.message.payload)))
            complain(device, "has a will published that it has replaced");
    };
    const cluster::OutboxTarget target{cluster::OutboxTargetKind::Topic, ShardId(0), {}};
    if (!shard_.leader().outbox_window(target, wills_seen_, 100, now_, note).ok())
        complaint_ = "the outbox cannot be read";
}

// A device.

void SleeperWorld::act(Device& device, bool closing) {
    if (device.waiting) return;
    switch (device.phase) {
        case Phase::Offline:
            return attach(device, false);
        case Phase::Asleep:
            if (closing || random_.chance(1, 4)) attach(device, !closing && random_.chance(3, 4));
            return;
        case Phase::Silent:
            if (device.wills_published >= device.wills_min) attach(device, true);
            return;
        case Phase::Woken:
            if (closing) return fall_asleep(device, false);
            return random_.chance(1, 10) ? attach(device, true) : act_connected(device);
        case Phase::Active:
            return closing ? receive(device) : act_connected(device);
    }
}

void SleeperWorld::act_connected(Device& device) {
    if (!device.subscribed) {
        const cluster::Subscribe body{device.session, device.epoch, {{"t", QoS::AtLeastOnce}}};
        return ask(device, body, [&device](const Answer& /*answer*/) { device.subscribed = true; });
    }
    switch (random_.below(10)) {
        case 0:
        case 1:
            return fall_asleep(device, device.phase == Phase::Active && random_.chance(1, 3));
        case 2:
        case 3:
            return register_topic(device);
        case 4:
            return update_will(device);
        default:
            return receive(device);
    }
}

// A device that was woken before leaves that connection behind, to be taken over.
void SleeperWorld::attach(Device& device, bool wake) {
    if (device.phase == Phase::Woken) device.phase = Phase::Asleep;
    device.gateway = random_.below(kGateways);
    device.connecting = !wake;
    device.returned = true;
    const std::string will = flat_of(device.id, "first", QoS::AtLeastOnce);
    cluster::Attach body;
    body.client_id = device.id;
    body.session_expiry_s = cluster::kNeverExpires;
    body.receive_maximum = 1;
    body.connection.incarnation = gateways_[device.gateway].incarnation;
    body.connection.generation = ++connections_;
    body.gateway = cluster::GatewayRequest{.wake = wake};
    if (device.session == SessionId()) body.will = cluster::WillRequest{will, 0};
    ask(device, body, [this, &device, wake](const Answer& answer) {
        device.connecting = false;
        const auto* result = std::get_if<cluster::AttachResult>(&answer.result);
        if (result == nullptr) return complain(device, "gets no result for its Attach");
        const bool not_sleeping = result->code == cluster::kNotSleeping;
        if (not_sleeping != (device.phase == Phase::Silent))
            return complain(device, not_sleeping ? "cannot wake" : "wakes after its will");
        if (not_sleeping) {
            ++counts_.sleeps_run_out;
            device.phase = Phase::Offline;
        }
        if (!mqtt::is_failure(result->code)) attached(device, wake, *result);
    });
}

void SleeperWorld::attached(Device& device, bool wake, const cluster::AttachResult& result) {
    device.phase = wake ? Phase::Woken : Phase::Active;
    device.session = result.session;
    device.epoch = result.epoch;
    device.connection = result.connection;
    if (device.association) complain(device, "holds two associations");
    if (wake) ++counts_.wakes;
    if (device.wills_published < device.wills_min) complain(device, "has died without its will");
    device.wills_min = device.wills_max = device.wills_published;
    device.will_not_before = ClusterTime();
    if (!result.gateway) return complain(device, "finds no state");
    if (!device.notes.contains(result.gateway->notes)) complain(device, "finds other notes");
    device.notes = {result.gateway->notes};
    for (const auto& [id, name] : device.topics) {
        if (std::ranges::count(result.gateway->topics, cluster::GatewayResult::Topic{id, name}) ==
            0)
            complain(device, "has lost a topic ID");
    }
    const auto will = mqtt::decode_message(result.gateway->will).value_or(mqtt::MessageView());
    if (!device.wills.contains(std::string(will.payload))) complain(device, "finds another will");
    device.wills = {std::string(will.payload)};
}

void SleeperWorld::fall_asleep(Device& device, bool for_good) {
    device.leaving = true;
    if (for_good) {
        ++device.wills_max;
        device.will_not_before = ClusterTime(now_.value() + uint64_t{kShortSleep_s} * 1000);
    }
    const std::string notes = std::to_string(device.connection.generation);
    device.notes.insert(notes);
    const cluster::Detached body{device.session,
                                 device.epoch,
                                 DetachHow::Asleep,
                                 {},
                                 {},
                                 for_good ? kShortSleep_s : kLongSleep_s,
                                 cluster::GatewayFarewell{notes, true}};
    ask(device, body, [&device, for_good, notes](const Answer& /*answer*/) {
        device.notes = {notes};
        device.association = device.connection;
        device.returned = false;
        device.leaving = false;
        device.phase = for_good ? Phase::Silent : Phase::Asleep;
        if (for_good) ++device.wills_min;
    });
}

void SleeperWorld::register_topic(Device& device) {
    const auto id = static_cast<uint16_t>(1 + random_.below(kTopicIds));
    const std::string name = fmt::format("topic/{}", ++serial_);
    if (answers_early_ && !device.topics.contains(id)) device.topics[id] = name;
    ask(device, cluster::RegisterTopic{device.session, device.epoch, id, name},
        [this, &device, id, name](const Answer& answer) {
            if (!stored(answer)) ++counts_.topics_refused;
            if (stored(answer) && device.topics.emplace(id, name).first->second != name)
                complain(device, "is given one ID for two topics");
        });
}

// Now and then by an earlier connection, which must change nothing.
void SleeperWorld::update_will(Device& device) {
    const std::string text = std::to_string(++serial_);
    const std::string will = flat_of(device.id, text, QoS::AtLeastOnce);
    if (random_.chance(1, 3))
        return ask(device, cluster::SetWill{device.session, Epoch(device.epoch.value() - 1), will});
    device.wills.insert(text);
    ask(device, cluster::SetWill{device.session, device.epoch, will},
        [this, &device, text](const Answer& answer) {
            if (!stored(answer)) complain(device, "cannot update its will");
            device.wills = {text};
        });
}

void SleeperWorld::receive(Device& device) {
    cluster::Ack ack{device.session, device.epoch, {}};
    const auto take = [&](const cluster::QueueEntryView& entry) {
        ack.items.push_back({entry.number, cluster::AckKind::Puback});
        const uint64_t number = std::stoull(std::string(entry.message.payload));
        if (device.live.contains(number)) complain(device, "gets a QoS 0 message twice");
        if (!device.dequeued.insert(number).second) return true;
        const auto qos = static_cast<std::size_t>(entry.message.qos);
        if (std::exchange(device.newest.at(qos), number) > number)
            complain(device, "gets a message out of order");
        if (qos == 0) ++counts_.queued_qos0;
        return true;
    };
    if (!shard_.leader().read_queue(device.session, {}, 1, UINT64_MAX, now_, take).ok())
        complain(device, "has a queue that cannot be read");
    if (!ack.items.empty()) ask(device, ack);
}

}  // namespace quorate::sim::sleepers
