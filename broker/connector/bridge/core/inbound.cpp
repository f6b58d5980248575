#include "broker/connector/bridge/core/inbound.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "broker/connector/bridge/core/mutants.h"
#include "proto/mqtt/topic.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker::connector::bridge {
namespace {

constexpr uint64_t kInboundLetterTokens = uint64_t{1} << 61U;
constexpr std::size_t kInboundBytesMax = std::size_t{16} << 20U;
constexpr std::size_t kReleasesMax = 65'536;
constexpr Time kQuotaPatience{30'000};
constexpr Time kStalledAfter{3000};

}  // namespace

Inbound::Inbound(Parts& parts)
    : parts_(parts),
      letters_(parts, kInboundLetterTokens),
      backoff_(parts.options.retry, parts.options.seed) {}

bool Inbound::full() const {
    return bytes_ > std::min(kInboundBytesMax, parts_.session.allowance()) ||
           parts_.session.backlog_full();
}

bool Inbound::reads() const {
    return releases_.size() <= kReleasesMax && (stalled_ || left_ || !full());
}

// Nothing may pass a message that was left, or the order would break.
bool Inbound::leaves(const mqtt::PublishView& publish) {
    if (publish.qos != mqtt::QoS::AtMostOnce) {
        left_ = left_ || (stalled_ && full());
        return left_;
    }
    if (!(stalled_ || left_) || !full()) return false;
    parts_.reporter.count(Counter::Dropped, 1);
    left_ = left_ || publish.retain;
    return true;
}

Time Inbound::watch_stall(Time now, bool moved) {
    const Options& options = parts_.options;
    // Only a session that outlasts the connection sends again what was left.
    const bool may_leave =
        !options.out.empty() && !options.clean_start && options.session_expiry_s != 0;
    if (moved || !full()) stalls_at_ = kNever;
    if (may_leave && full()) stalls_at_ = std::min(stalls_at_, now + kStalledAfter);
    stalled_ = now >= stalls_at_;
    return stalled_ ? kNever : stalls_at_;
}

void Inbound::on_connected(bool session_present) {
    free_ids_.reset();
    const bool holds_ids =
        std::ranges::count(parts_.options.in, mqtt::QoS::ExactlyOnce, &Rule::qos) > 0;
    if (session_present || !holds_ids || mutated(Mutant::IdsKept)) return;
    parts_.session.release(Session::kAllPacketIds);
    ++clearing_all_;
    free_ids_.set();
}

void Inbound::on_closed() {
    first_token_ += entries_.size();
    next_token_ = first_token_;
    entries_.clear();
    letters_.clear();
    refused_topics_.clear();
    bytes_ = 0;
    publishing_ = 0;
    stalls_at_ = kNever;
    stalled_ = left_ = witness_due_ = false;
    ++connection_;
}

Inbound::Entry& Inbound::add(mqtt::QoS qos, uint16_t packet_id) {
    Entry& entry = entries_.emplace_back();
    entry.message.content.qos = qos;
    entry.message.packet_id = packet_id;
    entry.bytes = sizeof(Entry);
    bytes_ += entry.bytes;
    return entry;
}

Inbound::Entry* Inbound::find(uint64_t token) {
    const bool known = token >= first_token_ && token - first_token_ < entries_.size();
    return known ? &entries_[token - first_token_] : nullptr;
}

bool Inbound::translate(const mqtt::PublishView& publish, mqtt::Message& out) const {
    const Options& options = parts_.options;
    if (options.via && parts_.via.has_passed(publish.forward)) return false;
    std::optional<HubMessage> hub;
    if (options.iot_hub) {
        hub = parse_hub_topic(options.client_id, publish.topic);
        if (!hub) return false;
    }
    std::optional<std::string> topic = map_topic(options.in, hub ? hub->topic : publish.topic);
    // The remote's copy of the state may be that of an earlier connection.
    if (!topic || (*topic == options.local_state_topic && !topic->empty())) return false;
    out.topic = std::move(*topic);
    out.payload = publish.payload;
    out.forward = hub ? hub->properties : publish.forward;
    if (options.via) parts_.via.mark_entering(out.forward);
    out.message_expiry_s = publish.message_expiry_s;
    out.retain = publish.retain;
    return true;
}

const mqtt::Message* Inbound::on_publish(const mqtt::PublishView& publish) {
    if (leaves(publish)) return nullptr;
    const uint16_t id = publish.packet_id.value();
    Entry& entry = add(publish.qos, id);
    const bool wanted = translate(publish, entry.message.content);
    if (!wanted || entry.message.content.topic.size() > UINT16_MAX) {
        parts_.reporter.count(wanted ? Counter::Dropped : Counter::Filtered, 1);
        return nullptr;
    }
    entry.message.dup = publish.dup;
    entry.state = State::Waiting;
    entry.bytes += entry.message.bytes();
    bytes_ += entry.message.bytes();
    if (publish.qos != mqtt::QoS::ExactlyOnce) return &entry.message.content;
    // With DUP 0 it is new, even if the session holds its ID from a remote session that has ended.
    if (!publish.dup && !free_ids_[id] && !mutated(Mutant::HeldIdIsRepeat)) {
        entry.state = State::Clearing;
        releases_.push_back({id, connection_, first_token_ + entries_.size() - 1});
        parts_.session.release(id);
    }
    free_ids_.reset(id);
    return &entry.message.content;
}

void Inbound::reject(const mqtt::PublishView& start, std::string_view cause) {
    if (leaves(start)) return;
    Entry& entry = add(start.qos, start.packet_id.value());
    mqtt::Message& content = entry.message.content;
    const bool named = mqtt::valid_topic_name(start.topic) && mqtt::valid_utf8(start.topic);
    if (named && !translate(start, content)) return parts_.reporter.count(Counter::Filtered, 1);
    entry.bytes += entry.message.bytes();
    bytes_ += entry.message.bytes();
    if (start.qos == mqtt::QoS::AtMostOnce || !mqtt::valid_topic_name(content.topic) ||
        content.topic.size() > UINT16_MAX) {
        parts_.reporter.count(Counter::Dropped, 1);
        return parts_.reporter.warn(
            std::string("dropped a message from the remote broker: ").append(cause));
    }
    entry.state = State::Rejected;
    letters_.send(entry.message, cause, position(), DeadLetters::Extent::Start);
}

void Inbound::on_pubrel(uint16_t packet_id) {
    releases_.push_back({packet_id, connection_, 0});
    parts_.session.release(packet_id);
}

void Inbound::on_released(uint16_t packet_id) {
    if (packet_id == Session::kAllPacketIds && clearing_all_ != 0) --clearing_all_;
    const auto found = std::ranges::find(releases_, packet_id, &Release::packet_id);
    if (found == releases_.end()) return;
    const Release release = *found;
    releases_.erase(found);
    if (release.connection != connection_) return;
    if (release.token == 0) {
        free_ids_.set(packet_id);
        parts_.send_ack(mqtt::PacketType::Pubcomp, packet_id);
    } else if (Entry* entry = find(release.token)) {
        entry->state = State::Waiting;
    }
}

void Inbound::on_published(Time now, const Published& answer) {
    if (const std::optional<uint64_t> token = letters_.on_published(now, answer)) {
        if (Entry* rejected = find(*token)) rejected->state = State::Done;
        return;
    }
    Entry* const entry = find(answer.token);
    if (entry == nullptr || entry->state != State::Publishing) return;
    --publishing_;
    const mqtt::Message& content = entry->message.content;
    const bool refused = mqtt::is_failure(answer.reason);
    const bool retried = std::exchange(retried_token_, 0) == answer.token;
    if (!refused) ++accepted_;
    const bool quota = answer.reason == mqtt::ReasonCode::QuotaExceeded;
    if (refused && !is_permanent(answer.reason) && !(quota && gives_up(now, *entry, retried))) {
        if (refused_topics_.empty() || retried) {
            retry_at_ = now + backoff_.next();
            parts_.reporter.count(Counter::Retries, 1);
            parts_.reporter.warn("the broker refused a message from the remote broker for now: " +
                                 mqtt::describe(answer.reason));
        }
        refused_topics_.insert(content.topic);
        entry->state = State::Waiting;
        return;
    }
    if (retried) {
        refused_topics_.clear();
        backoff_.reset();
        witnesses_ = 0;
    }
    if (refused) {
        entry->state = State::Rejected;
        letters_.send(entry->message, "the broker answered " + mqtt::describe(answer.reason),
                      answer.token);
    } else if (content.qos == mqtt::QoS::AtLeastOnce && refused_topics_.contains(content.topic)) {
        entry->state = State::Waiting;  // it has passed a refused message, and follows it again
    } else {
        entry->state = State::Done;
        parts_.reporter.count(Counter::Received, 1);
    }
}

// A full queue drains, and is waited for. But the quota of retained messages can stay exceeded.
bool Inbound::gives_up(Time now, Entry& entry, bool retried) {
    if (!entry.message.content.retain) return false;
    if (entry.give_up_at == kNever) {
        entry.give_up_at = now + kQuotaPatience;
        entry.accepted_before = accepted_;
    }
    if (now < entry.give_up_at) return false;
    if (accepted_ > entry.accepted_before) return true;
    witness_due_ = retried;
    return false;
}

// In turn: the first message of each other topic, then the later ones of the oldest one's topic.
void Inbound::publish_witness() {
    std::vector<uint64_t> candidates;
    std::vector<uint64_t> followers;
    std::unordered_set<std::string_view> topics;
    std::string_view refused;
    for (std::size_t i = 0; i < entries_.size() && entries_[i].state != State::Clearing; ++i) {
        const mqtt::Message& content = entries_[i].message.content;
        if (entries_[i].state != State::Waiting || content.qos == mqtt::QoS::AtMostOnce) continue;
        if (topics.empty()) refused = content.topic;
        if (!topics.insert(content.topic).second) {
            if (content.topic == refused) followers.push_back(first_token_ + i);
        } else if (content.topic != refused) {
            candidates.push_back(first_token_ + i);
        }
    }
    candidates.insert(candidates.end(), followers.begin(), followers.end());
    if (candidates.empty()) return;
    const uint64_t token = candidates[witnesses_++ % candidates.size()];
    publish(token, *find(token));
}

void Inbound::publish(uint64_t token, Entry& entry) {
    Outgoing outgoing;
    outgoing.token = token;
    outgoing.packet_id = entry.message.packet_id;
    outgoing.dup = entry.message.dup;
    if (entry.message.content.qos == mqtt::QoS::AtMostOnce) {
        outgoing.message = std::exchange(entry.message.content, {});
        entry.state = State::Done;
        parts_.reporter.count(Counter::Received, 1);
    } else {
        outgoing.message = entry.message.content;
        entry.state = mutated(Mutant::AckBeforeTaken) ? State::Done : State::Publishing;
        ++publishing_;
    }
    parts_.session.publish(std::move(outgoing));
}

// After a refusal, the oldest message is retried alone until the broker takes it.
void Inbound::publish_waiting(Time now) {
    const bool retrying = !refused_topics_.empty();
    if (retrying && publishing_ == 0 && std::exchange(witness_due_, false)) publish_witness();
    if (retrying && (publishing_ != 0 || now < retry_at_)) return;
    if (retrying || next_token_ < first_token_) next_token_ = first_token_;
    for (Entry* entry = nullptr; (entry = find(next_token_)) != nullptr; ++next_token_) {
        if (entry->state == State::Clearing) return;
        if (entry->state != State::Waiting) continue;
        publish(next_token_, *entry);
        if (retrying && entry->state == State::Publishing) {
            retried_token_ = next_token_;
            return;
        }
    }
}

Time Inbound::work(Time now) {
    publish_waiting(now);
    const uint64_t first_before = first_token_;
    // Always with success: some brokers close the connection on a negative acknowledgement.
    for (; !entries_.empty() && entries_.front().state == State::Done; ++first_token_) {
        const Message& message = entries_.front().message;
        if (message.content.qos != mqtt::QoS::AtMostOnce) {
            const bool twice = message.content.qos == mqtt::QoS::ExactlyOnce;
            parts_.send_ack(twice ? mqtt::PacketType::Pubrec : mqtt::PacketType::Puback,
                            message.packet_id);
        }
        bytes_ -= entries_.front().bytes;
        entries_.pop_front();
    }
    const bool waits = !refused_topics_.empty() && now < retry_at_;
    return std::min({letters_.resend(now), waits ? retry_at_ : kNever,
                     watch_stall(now, first_token_ != first_before)});
}

}  // namespace quorate::broker::connector::bridge
