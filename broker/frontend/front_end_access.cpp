// What access rules mean for the clients of a loop, and what follows when the rules change (G9).
#include <utility>

#include "broker/content/content_rules.h"
#include "broker/frontend/front_end.h"
#include "broker/frontend/limit_events.h"

namespace quorate::broker {
namespace {

// Subscriptions looked at in one turn after a change; with thousands of rules some milliseconds.
constexpr std::size_t kLookedATurn = 128;

}  // namespace

PublishVerdict FrontEnd::deny(Client& client, const InboundPublish& publish) {
    log_.debug("publish denied",
               {{"client", client.channel().client_id()}, {"topic", publish.message.topic}});
    if (!options_.denied_ends) return refuse(client, publish, mqtt::ReasonCode::NotAuthorized);
    ending_.push_back({{client.slot(), client.generation()},
                       mqtt::ReasonCode::NotAuthorized,
                       "a publish was denied"});
    return {PublishVerdict::Kind::Done, mqtt::ReasonCode::NotAuthorized};
}

// A version 3 client cannot be told: it is acknowledged and goes on with what it may do, where
// closing it would only have it come back and try the same again.
PublishVerdict FrontEnd::refuse(Client& client, const InboundPublish& publish,
                                mqtt::ReasonCode reason) {
    if (client.channel().version() != mqtt::ProtocolVersion::V5) {
        return {PublishVerdict::Kind::Done, mqtt::ReasonCode::Success};
    }
    if (mqtt::is_failure(reason)) free_identifier(client, publish);
    return {PublishVerdict::Kind::Done, reason};
}

// The client uses it for another message then, also if an earlier connection had this one accepted.
void FrontEnd::free_identifier(Client& client, const InboundPublish& publish) {
    const bool outbox = client.durable_ && publish.message.qos == mqtt::QoS::ExactlyOnce;
    if (outbox && publish.dup) sessions_->forget(client, publish.packet_id);
}

ContentOutcome FrontEnd::judge_content(Client& client, mqtt::MessageView& message,
                                       std::string& place) {
    if (options_.content == nullptr) return {};
    const auto fault = options_.content->fault(message);
    look_at_time();
    if (!fault) return {};
    metrics_.add<Metric::ContentRefused>(fault->check);
    log_.info("a message is not what content rules ask for",
              {{"client", client.channel().client_id()},
               {"topic", message.topic},
               {"why", fault->why},
               {"rule_line", fault->rule->line}});
    switch (fault->rule->action) {
        case ContentAction::Reject:
            return {false, fault->check == ContentCheck::Text
                               ? mqtt::ReasonCode::PayloadFormatInvalid
                               : mqtt::ReasonCode::ImplementationSpecificError};
        case ContentAction::Drop:
            return {false, mqtt::ReasonCode::Success};
        case ContentAction::Quarantine:
            if (fault->rule->quarantine.size() + 1 + message.topic.size() > UINT16_MAX) {
                return {false, mqtt::ReasonCode::ImplementationSpecificError};
            }
            place = fault->rule->quarantine;
            place += '/';
            place += message.topic;
            message.topic = place;
            message.retain = false;
            break;
    }
    return {};
}

// The time is the node's, not the packet's: those behind it have waited as well, unread.
PublishVerdict FrontEnd::without_lease(Client& client, const InboundPublish& publish) {
    constexpr auto kNoQuorum = mqtt::ReasonCode::ImplementationSpecificError;
    if (!away_since_) away_since_ = now_;
    if (now_ - *away_since_ < options_.publish_timeout) {
        if (!client.held_) client.extras().held_since = now_;
        client.held_ = true;
        throttle(client, busy_, LimitLabel::PublishCredit);
        return {PublishVerdict::Kind::Busy, {}};
    }
    metrics_.add<Metric::PublishDropped>(DropReason::NoQuorum);
    log_unanswered(*this, client);
    if (client.durable_ && publish.message.qos == mqtt::QoS::ExactlyOnce) {
        // An earlier connection may have had it accepted: see SessionDesk::refuse_late_puts.
        ending_.push_back({{client.slot(), client.generation()},
                           kNoQuorum,
                           "no quorum answers a PUBLISH of QoS 2"});
        return {PublishVerdict::Kind::Busy, {}};
    }
    return {PublishVerdict::Kind::Done, kNoQuorum};
}

void FrontEnd::watch_lease() {
    if (port_->may_accept()) {
        if (std::exchange(away_since_, std::nullopt)) resume_busy(busy_);
    } else if (!away_since_) {
        away_since_ = now_;
    } else if (now_ - *away_since_ >= options_.publish_timeout) {
        resume_busy(busy_);
    }
}

// Not from inside the packet that was refused: a channel is ended from outside its events.
void FrontEnd::end_noted() {
    for (const auto& [who, reason, text] : std::exchange(ending_, {})) {
        Client* found = client(who.slot);
        if (found == nullptr || found->generation() != who.generation || found->closed_) continue;
        found->channel().disconnect(reason, text);
        after_event(*found);
    }
}

bool FrontEnd::may_receive(const Client& client, std::string_view topic) {
    const bool whole = !client.durable_ && !client.partly_ && !looks_again_;
    return whole || access_.may_receive(client, topic);
}

bool FrontEnd::may_leave_will(Client& client, const mqtt::MessageView& will) {
    if (will.topic.starts_with("$SYS/")) return false;
    const AccessKinds kind = publish_kind(will.qos, will.retain);
    if (!access_.may_leave_will(client, will.topic, kind)) return false;
    client.extras().will_topic = will.topic;
    client.extras().will_kind = kind;
    return true;
}

void FrontEnd::set_rules(std::shared_ptr<const AccessRules> rules, uint64_t version) {
    access_.set_rules(std::move(rules));
    context_.rights_changed = now_;
    look_at_ = 0;
    if (!std::exchange(looks_again_, true)) look_again();
    rules_version_.store(version, std::memory_order_release);
}

// Until it has seen all clients, each message is asked for before it is sent.
void FrontEnd::look_again() {
    for (std::size_t looked = 0; look_at_ < clients_.size(); ++look_at_) {
        if (looked >= kLookedATurn) {
            post([this] { look_again(); });
            return;
        }
        Client* client = clients_[look_at_].get();
        if (client == nullptr || client->closed_) continue;
        looked += 1 + subscriptions_->count_of(*client);
        client->will_denied_ = false;
        if (const Client::Extras* extras = client->extras_.get()) {
            client->will_denied_ =
                !extras->will_topic.empty() &&
                !access_.may_leave_will(*client, extras->will_topic, extras->will_kind);
        }
        look_again(*client);
    }
    if (subscriptions_ != nullptr && subscriptions_->reviewing()) {
        post([this] { look_again(); });
        return;
    }
    looks_again_ = false;
}

void FrontEnd::look_again(Client& client) {
    if (!subscriptions_->look_again(client)) subscriptions_->tell_revoked(client);
}

}  // namespace quorate::broker
