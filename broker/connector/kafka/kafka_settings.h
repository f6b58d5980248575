// The section `kafka` of a definition.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "broker/connector/definition/definition.h"
#include "broker/connector/kafka/kafka_record.h"

namespace quorate::broker::connector {

struct KafkaSettings {
    std::string brokers;      // HOST:PORT, separated by commas
    std::string fixed_topic;  // empty: each message chooses its topic
    std::string client_id;
    KafkaRecordFormat format;
    bool create_topics = false;
    std::string compression;
    std::chrono::milliseconds timeout{10'000};

    std::optional<TlsFiles> tls;
    std::string sasl_mechanism;  // as Kafka spells it; empty: no SASL
    std::string username;
    std::string password_file;
};

[[nodiscard]] KafkaSettings read_kafka_settings(Section kafka, const std::string& name);

}  // namespace quorate::broker::connector
