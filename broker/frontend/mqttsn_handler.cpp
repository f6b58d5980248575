#include "broker/frontend/mqttsn_handler.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "broker/access/will_author.h"
#include "broker/frontend/front_end.h"
#include "proto/mqtt/envelope.h"
#include "proto/mqtt/topic.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker {
namespace {

GatewayTransport* gateway_of(const Client& client) {
    return client.transport() != nullptr ? client.transport()->gateway() : nullptr;
}

StoreResult store_result(cluster::AnswerCode code) {
    switch (code) {
        case cluster::AnswerCode::Applied:
        case cluster::AnswerCode::Duplicate:
            return StoreResult::Stored;
        case cluster::AnswerCode::LimitExceeded:
        case cluster::AnswerCode::Malformed:
            return StoreResult::Refused;
        default:
            return StoreResult::Unknown;
    }
}

// Returns the will as the client gave it, except that the topic keeps its tenant's mount. If a
// content rule has moved the stored will into quarantine, that change is undone.
std::optional<GatewayWill> will_as_stored(std::string_view flat) {
    const auto message = mqtt::decode_message(flat);
    if (!message) return std::nullopt;
    GatewayWill will{std::string(message->topic), std::string(message->payload), message->qos,
                     message->retain};
    if (const auto author = read_author(message->author)) {
        will.topic.erase(0, author->prefix_bytes);
        will.retain = will.retain || author->retain;
    }
    return will;
}

}  // namespace

bool MqttSnHandler::wakes(const Client& client) {
    const GatewayTransport* const gateway = gateway_of(client);
    return gateway != nullptr && gateway->attach_mode() == GatewayAttach::Wake;
}

// Topic IDs and wills.

bool MqttSnHandler::valid_topic(std::string_view name) const {
    const mqtt::DecodeLimits& limits = loop_.channels.limits.decode;
    return mqtt::valid_topic_name(name) && mqtt::within_limits(name, limits.topics) &&
           (limits.allow_control_characters || !mqtt::has_control_character(name));
}

bool MqttSnHandler::register_topic(Client& client, uint64_t token, const RegisteredTopic& topic) {
    if (topic.id == 0 || !valid_topic(topic.name)) {
        refuse(client, token);
        return true;
    }
    return send(
        client, token,
        cluster::RegisterTopic{client.session.id, client.session.epoch, topic.id, topic.name});
}

bool MqttSnHandler::update_will(Client& client, uint64_t token,
                                const std::optional<GatewayWill>& will) {
    std::string flat;
    if (will) {
        const ChannelLimits& limits = loop_.channels.limits;
        WillRequest request;
        const std::string stored =
            client.mount() != nullptr ? client.mount()->topic(will->topic) : will->topic;
        request.message.topic = stored;
        request.message.payload = will->payload;
        request.message.qos = will->qos;
        request.message.retain = will->retain;
        const bool delayed = will->topic.starts_with(mqtt::kDelayedPrefix) && client.delays_wills();
        const bool supported =
            !delayed && valid_topic(will->topic) && stored.size() <= mqtt::kTopicBytesMax &&
            will->qos <= limits.max_qos && (!will->retain || limits.retain_available) &&
            will->topic.size() + will->payload.size() <= limits.max_packet_size;
        // The auth hook has yet to decide on this will, so the caller has to try again.
        if (supported && client.awaits_will(request.message)) return false;
        const std::string earlier_topic(client.will_topic());
        const AccessKinds earlier_kind = client.extras().will_kind;
        if (!supported ||
            mqtt::is_failure(front_end_.sessions().encode_will(client, request, flat).reason)) {
            // The ACL check records the new will in the client before a content rule can refuse it.
            // The earlier will stays in force, so its record is restored.
            client.extras().will_topic = earlier_topic;
            client.extras().will_kind = earlier_kind;
            refuse(client, token);
            return true;
        }
    } else if (client.has_extras()) {
        client.extras().will_topic.clear();
    }
    return send(client, token, cluster::SetWill{client.session.id, client.session.epoch, flat});
}

bool MqttSnHandler::send(Client& client, uint64_t token, const cluster::CommandBody& body) {
    const auto operation = front_end_.sessions().store(client, body);
    if (operation) requests_[client.key()].push_back({token, *operation, loop_.now, std::nullopt});
    return operation.has_value();
}

void MqttSnHandler::refuse(Client& client, uint64_t token) {
    requests_[client.key()].push_back({token, 0, loop_.now, StoreResult::Refused});
    loop_.post([this, key = client.key()] { answer_requests(key); });
}

void MqttSnHandler::on_stored(Client& client, uint64_t operation, cluster::AnswerCode code) {
    const auto found = requests_.find(client.key());
    if (found == requests_.end()) return;
    const auto request = std::ranges::find(found->second, operation, &Request::operation);
    if (request == found->second.end()) return;  // it has timed out
    request->result = store_result(code);
    answer_requests(client.key());
}

void MqttSnHandler::answer_requests(ClientKey key) {
    const auto found = requests_.find(key);
    if (found == requests_.end()) return;
    const Client* const client = loop_.find(key);
    GatewayTransport* const gateway = client != nullptr ? gateway_of(*client) : nullptr;
    std::deque<Request>& requests = found->second;
    for (; gateway != nullptr && !requests.empty(); requests.pop_front()) {
        const Request& request = requests.front();
        // Answers leave in the order of the requests, so an open request holds back later ones.
        if (!request.result) return;
        gateway->on_stored(request.token, *request.result);
    }
    requests_.erase(found);
}

void MqttSnHandler::expire_requests() {
    std::vector<ClientKey> due;
    for (auto& [key, requests] : requests_) {
        Request& oldest = requests.front();
        if (!oldest.result && loop_.now - oldest.since >= loop_.options.publish_timeout)
            oldest.result = StoreResult::Unknown;
        if (oldest.result || loop_.find(key) == nullptr) due.push_back(key);
    }
    for (const ClientKey key : due)
        answer_requests(key);
}

// Attaching, and the backlog of a woken client.

void MqttSnHandler::on_attached(Client& client, const cluster::AttachResult& result) {
    GatewayTransport* const gateway = gateway_of(client);
    if (gateway == nullptr) return;
    GatewaySession session;
    if (result.gateway) {
        session.topics.reserve(result.gateway->topics.size());
        for (const auto& [id, name] : result.gateway->topics)
            session.topics.push_back({id, name});
        session.will = will_as_stored(result.gateway->will);
        if (session.will && client.will_topic().empty()) {
            client.extras().will_topic = session.will->topic;
            client.extras().will_kind = publish_kind(session.will->qos, session.will->retain);
        }
        if (session.will && client.mount() != nullptr)
            session.will->topic = std::string(client.mount()->own_topic(session.will->topic));
        session.sleep_s = result.gateway->sleep_s;
        session.notes = result.gateway->notes;
    }
    // The flag means a cancelled will delay or an ended sleep, and MQTT-SN has no will delay.
    session.slept = result.replaced_will;
    gateway->on_session(std::move(session));
    if (client.session.woken) backlogs_[client.key()].end = result.next;
}

void MqttSnHandler::on_detaching(const Client& client, cluster::Detached& body) const {
    static_assert(GatewayTransport::kNotesBytesMax == cluster::GatewayFarewell::kNotesBytesMax);
    const GatewayTransport* const gateway = gateway_of(client);
    if (gateway == nullptr) return;
    cluster::GatewayFarewell farewell{gateway->notes(), gateway->tls() != nullptr};
    if (!farewell.notes.empty()) body.gateway = std::move(farewell);
}

void MqttSnHandler::release_association(const ConnectionRef& connection) const {
    for (const auto& watcher : watchers_)
        watcher({connection.slot, connection.generation});
}

void MqttSnHandler::check_caught_up(Client& client) {
    const auto found = backlogs_.find(client.key());
    const Channel& channel = client.channel();
    if (found == backlogs_.end() || channel.state() != Channel::State::Connected) return;
    const Backlog& backlog = found->second;
    if (channel.inflight_out() > 0 || std::max(channel.next_number(), backlog.passed) < backlog.end)
        return;
    backlogs_.erase(found);
    if (GatewayTransport* gateway = gateway_of(client)) gateway->on_caught_up();
}

bool MqttSnHandler::may_deliver(Client& client, MessageNumber number) {
    const auto found = backlogs_.find(client.key());
    if (found == backlogs_.end()) return false;
    if (number < found->second.end) return true;
    found->second.passed = number;
    check_caught_up(client);
    return false;
}

void MqttSnHandler::on_acknowledged(Client& client, const cluster::Answer& answer) {
    const auto found = backlogs_.find(client.key());
    const auto* const result = std::get_if<cluster::AckResult>(&answer.result);
    if (found == backlogs_.end() || result == nullptr) return;
    found->second.asked = false;
    found->second.passed = std::max(found->second.passed, result->first_unacked);
    check_caught_up(client);
}

// When the last messages of a backlog expire or are dropped, no delivery reveals it. So an empty
// Ack is sent for a stalled backlog: its answer names the first unacknowledged message, and its
// lane resends it after a change of leader.
void MqttSnHandler::ask_for_progress() {
    for (auto at = backlogs_.begin(); at != backlogs_.end();) {
        Client* const client = loop_.find(at->first);
        if (client == nullptr || !client->session.attached) {
            at = backlogs_.erase(at);
            continue;
        }
        Backlog& backlog = (at++)->second;
        const MessageNumber next = client->channel().next_number();
        const bool stalled = std::exchange(backlog.at_tick, next) == next;
        if (stalled && !backlog.asked && client->channel().inflight_out() == 0)
            backlog.asked = front_end_.sessions().fence(*client, 0);
    }
}

void MqttSnHandler::tick() {
    expire_requests();
    ask_for_progress();
}

}  // namespace quorate::broker
