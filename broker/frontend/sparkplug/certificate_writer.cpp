#include "broker/frontend/sparkplug/certificate_writer.h"

#include <chrono>
#include <utility>

#include "broker/frontend/sparkplug/stored_topics.h"
#include "proto/mqtt/publisher.h"

namespace quorate::broker {

std::size_t CertificateWriter::Write::bytes() const {
    return sizeof(Write) + 2 * message.topic.size() + message.forward.size() +
           message.payload.size() + client_id.size() + user.size();
}

void CertificateWriter::add(const Client& from, const mqtt::WriterConnection& connection,
                            const mqtt::MessageView& birth) {
    Write write;
    write.client_id = from.client_id();
    if (from.auth.proof != nullptr) write.user = from.auth.proof->username;
    write.connection = connection;
    mqtt::Message& message = write.message;
    message.topic = stored_certificate_topic(loop_.options.tenants.get(), birth.topic);
    if (message.topic.size() > UINT16_MAX) {
        loop_.metrics.add<Metric::SparkplugEvents>(SparkplugEvent::CertificateRefused);
        return;
    }
    // The message stays at QoS 0, so only the retained store can refuse it, and no queue can.
    message.retain = true;
    // It counts among the user's retained messages, but not as a message of the connection.
    const uint64_t own = mqtt::publisher_of(message.topic, {});
    message.publisher =
        (uint64_t{mqtt::publishing_user(from.publisher())} << mqtt::kPublisherClientBits) | own;
    if (birth.payload.size() > loop_.options.retained_bytes_max) {
        refuse(write, "mqtt.retained_max_bytes");
    } else {
        message.payload = birth.payload;
        message.forward = birth.forward;
        if (loop_.options.message_expiry_max_s != kExpiryNever)
            message.message_expiry_s = loop_.options.message_expiry_max_s;
    }
    enqueue(std::move(write));
}

// Turns the write into a deletion, since the old certificate would give new aliases wrong names.
void CertificateWriter::refuse(Write& write, const char* option) {
    loop_.metrics.add<Metric::SparkplugEvents>(SparkplugEvent::CertificateRefused);
    loop_.log_limit({{"sparkplug_certificate_refused",
                      "birth certificate refused; the previous one is deleted"},
                     write.client_id,
                     option});
    std::string().swap(write.message.payload);
    std::string().swap(write.message.forward);
    write.message.message_expiry_s.reset();
}

void CertificateWriter::enqueue(Write write) {
    write.token = next_token_++;
    latest_[write.message.topic] = write.token;
    bytes_ += write.bytes();
    waiting_.push_back(std::move(write));
}

void CertificateWriter::work(PublishDesk& publishes) {
    for (const PublishDesk::OwnAnswer& answer : publishes.take_own_answers()) {
        auto node = sent_.extract(answer.token);
        if (!node.empty()) settle(std::move(node.mapped()), answer.code);
    }
    while (!waiting_.empty() && send(publishes, waiting_.front())) {
        const uint64_t token = waiting_.front().token;
        sent_.emplace(token, std::move(waiting_.front()));
        waiting_.pop_front();
    }
}

bool CertificateWriter::send(PublishDesk& publishes, const Write& write) {
    mqtt::MessageView message = write.message.view();
    std::string origin;
    const auto now = static_cast<uint64_t>(std::chrono::system_clock::now().time_since_epoch() /
                                           std::chrono::microseconds(1));
    mqtt::encode_origin(origin, {now, write.client_id, write.user, write.connection});
    message.origin = origin;
    return publishes.retain_own(message, write.token);
}

void CertificateWriter::settle(Write write, mqtt::ReasonCode code) {
    bytes_ -= write.bytes();
    const auto found = latest_.find(write.message.topic);
    const bool latest = found != latest_.end() && found->second == write.token;
    if (latest) latest_.erase(found);
    const bool deletion = write.message.payload.empty();
    if (!mqtt::is_failure(code)) {
        if (!deletion)
            loop_.metrics.add<Metric::SparkplugEvents>(SparkplugEvent::CertificateWritten);
        return;
    }
    if (code == mqtt::ReasonCode::SessionTakenOver) {
        loop_.log_limit({{"sparkplug_certificate_superseded",
                          "birth certificate ignored: a newer connection has written one"},
                         write.client_id,
                         "sparkplug.aware"});
        return;
    }
    if (code == mqtt::ReasonCode::QuotaExceeded) {
        if (deletion) return;
        refuse(write, "a limit on retained messages, or storage.disk_high_water");
    }
    if (latest) enqueue(std::move(write));
}

}  // namespace quorate::broker
