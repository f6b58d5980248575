#include "broker/frontend/sparkplug/sparkplug_handler.h"

#include <chrono>

#include "broker/frontend/sparkplug/stored_topics.h"

namespace quorate::broker {
namespace {

// Clock::wall() has only milliseconds, and two connections can begin within one.
std::chrono::microseconds precise_time_of_day() {
    return std::chrono::duration_cast<std::chrono::microseconds>(
        std::chrono::system_clock::now().time_since_epoch());
}

}  // namespace

void SparkplugHandler::reconfigure() {
    active_ = loop_.options.sparkplug_aware || loop_.options.sparkplug_decoded;
    // Births are missed while the handler is inactive, so the cached names could become wrong.
    if (!active_) births_.clear();
    births_.set_share(loop_.options.birth_cache_bytes);
    loop_.status.death_times.enable(loop_.options.sparkplug_death_time);
}

void SparkplugHandler::connected(const Client& client) {
    if (!loop_.options.sparkplug_aware) return;
    if (client.slot() >= connected_at_.size()) connected_at_.resize(client.slot() + 1);
    connected_at_[client.slot()] = precise_time_of_day();
}

bool SparkplugHandler::before_publish(const Client& client, std::string_view topic) {
    using enum sparkplug::MessageType;
    const auto parsed = parse_stored_sparkplug(loop_.options.tenants.get(), topic);
    if (!parsed) return true;
    // Even if the message is then denied, the edge node has given up its earlier aliases.
    if (parsed->birth() || parsed->type == NDeath || parsed->type == DDeath)
        births_.forget(client.key(), *parsed);
    // The birth counts as not kept until after_publish() has cached it.
    if (parsed->birth() && client.policy().has_session) {
        const auto [unkept, first] = unkept_.try_emplace(client.key(), topic);
        if (!first && unkept->second != topic) unkept->second.clear();
    }
    return !parsed->birth() || !certificates_.full();
}

bool SparkplugHandler::awaits_birth(const Client& client, const mqtt::MessageView& message) {
    using enum sparkplug::MessageType;
    const FrontEndOptions& options = loop_.options;
    if (!options.sparkplug_aware || options.origin_filters == nullptr) return false;
    const auto topic = parse_stored_sparkplug(loop_.options.tenants.get(), message.topic);
    if (!topic || (topic->type != NData && topic->type != DData)) return false;
    if (!client.policy().has_session || unkept_.contains(client.key())) return false;
    bool decoded = false;
    options.origin_filters->match(message.topic,
                                  [&decoded](bool decodes) { decoded = decoded || decodes; });
    return decoded && reader_.awaits(client, *topic, message.payload);
}

bool SparkplugHandler::take_page(const cluster::RetainedPage& page) {
    if (page.token < CertificateReader::kFirstToken) return false;
    reader_.on_page(page);
    return true;
}

void SparkplugHandler::read_certificates() {
    if (reader_.work()) admission_.on_credit();
}

void SparkplugHandler::after_publish(const Client& client, const mqtt::MessageView& message) {
    const auto topic = parse_stored_sparkplug(loop_.options.tenants.get(), message.topic);
    // An empty message is no birth, and as a certificate it would be a deletion.
    if (!topic || !topic->birth() || message.payload.empty()) return;
    if (loop_.options.sparkplug_aware) certificates_.add(client, connection_of(client), message);
    // A caller of the publish API may send its next birth on another connection.
    if (!client.policy().has_session) return;
    if (births_.add(client.key(), *topic, message.payload)) {
        const auto unkept = unkept_.find(client.key());
        if (unkept != unkept_.end() && unkept->second == message.topic) unkept_.erase(unkept);
    } else if (loop_.options.sparkplug_decoded) {
        loop_.log_limit({{"sparkplug_birth_not_kept",
                          "no room for the metrics of a birth; connectors get its aliases "
                          "without names"},
                         client.client_id(),
                         "decode"});
    }
    loop_.look_at_time();
}

std::string SparkplugHandler::birth_of(const Client& client,
                                       const mqtt::MessageView& message) const {
    using enum sparkplug::MessageType;
    if (births_.empty()) return {};
    const auto topic = parse_stored_sparkplug(loop_.options.tenants.get(), message.topic);
    if (!topic || (topic->type != NData && topic->type != DData)) return {};
    return births_.excerpt(client.key(), *topic, message.payload);
}

mqtt::WriterConnection SparkplugHandler::connection_of(const Client& client) const {
    std::chrono::microseconds began = precise_time_of_day();
    // A relay passes on the births of others, so the age of its own connection says nothing.
    const bool relays = client.policy().relays || client.channel().bridge();
    if (!relays) {
        const bool noted =
            client.slot() < connected_at_.size() && connected_at_[client.slot()].count() != 0;
        began = noted ? connected_at_[client.slot()] : began - (loop_.now - client.opened_at());
    }
    return {client.session.id.value(), client.session.epoch.value(),
            static_cast<uint64_t>(began.count())};
}

void SparkplugHandler::write_certificates(PublishDesk& publishes) {
    const bool was_full = certificates_.full();
    certificates_.work(publishes);
    if (!was_full || certificates_.full()) return;
    admission_.on_credit();
    certificates_.work(publishes);  // Sends the certificates of the births just resumed.
}

}  // namespace quorate::broker
