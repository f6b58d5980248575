// A librdkafka producer. The library's own threads connect, send and retry.
//
// Thread: one. No call blocks for longer than its limit, the destructor for half a second
// unless no thread can be started. Errors: Unavailable.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/connector/kafka/kafka_record.h"

namespace quorate::broker::connector {

class KafkaProducer {
  public:
    using Properties = std::vector<std::pair<std::string, std::string>>;
    enum class Outcome : uint8_t {
        Stored,
        BadRecord,  // it, or another record in the same record batch
        BadTopic,   // missing, or not allowed
        Failed,     // for another reason; it may be stored
    };
    struct Report {
        std::size_t index = 0;
        Outcome outcome = Outcome::Stored;
        const char* cause = "";  // static
    };
    // What went wrong since a record was last stored.
    struct Trouble {
        std::string cause;
        bool all_down = false;
        bool refused = false;  // by TLS or SASL
        bool fatal = false;    // this producer sends nothing more
    };
    struct Metadata {
        int brokers = 0;
        int partitions = 0;
        std::string topic_error;
        bool topic_missing = false;
    };

    KafkaProducer();
    // Drops the records that have not left.
    ~KafkaProducer();
    KafkaProducer(const KafkaProducer&) = delete;
    KafkaProducer& operator=(const KafkaProducer&) = delete;

    // Once; the calls below require its success.
    [[nodiscard]] Status open(const Properties& properties);

    // Once. It asks until the cluster answers, also about `topic` unless that is empty.
    [[nodiscard]] Status request_metadata(const std::string& topic);
    [[nodiscard]] std::optional<Metadata> await_metadata(std::chrono::milliseconds limit);

    // Copies the record. A report, if it fails at once.
    [[nodiscard]] std::optional<Report> produce(const KafkaRecord& record, std::size_t index);
    // Sends without lingering. True when all records have their reports.
    [[nodiscard]] bool flush(std::chrono::milliseconds limit);
    // Fails the records that wait to be sent.
    void purge_unsent();
    [[nodiscard]] std::vector<Report> take_reports();
    [[nodiscard]] Trouble trouble() const;

  private:
    struct Shared;

    std::shared_ptr<Shared> shared_;
};

}  // namespace quorate::broker::connector
