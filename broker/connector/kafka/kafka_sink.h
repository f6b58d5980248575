// Writes batches to Kafka in rounds: it queues records, flushes, and awaits all their reports.
//
// A round is small enough to be one record batch per partition. When Kafka rejects that batch,
// nothing has passed it, and its other records can be sent again in order.
//
// An outage does not end a write, because only the same producer can repeat a record without
// duplicating it. The sink therefore reports the outage itself.
//
// Thread: one.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <unordered_set>
#include <vector>

#include "broker/connector/kafka/kafka_producer.h"
#include "broker/connector/kafka/kafka_settings.h"
#include "broker/connector/sink/batch_progress.h"
#include "broker/connector/sink/sink.h"

namespace quorate::broker::connector {

// See Driver::test.
[[nodiscard]] Result<std::string> test_kafka(KafkaSettings settings, const Secrets& secrets,
                                             const Interrupt& interrupt);

class KafkaSink final : public Sink {
  public:
    // Both outlive it.
    KafkaSink(const KafkaSettings& settings, const RunContext& context)
        : settings_(settings), context_(context) {}

    [[nodiscard]] Result<uint64_t> connect() override;
    [[nodiscard]] WriteResult write(std::span<const Message> batch) override;

  private:
    // An error of these means that the producer must be replaced.
    [[nodiscard]] Status run_round(std::span<const Message> batch);
    [[nodiscard]] Status await_round();
    [[nodiscard]] Status settle(std::span<const KafkaProducer::Report> reports);

    // The reports of records that failed at once.
    [[nodiscard]] std::vector<KafkaProducer::Report> queue_round(std::span<const Message> batch);
    [[nodiscard]] bool blames_message(const KafkaProducer::Report& report) const;

    const KafkaSettings& settings_;
    const RunContext& context_;
    std::unique_ptr<KafkaProducer> producer_;
    std::vector<std::string> credentials_;    // that the producer was made with
    std::unordered_set<std::string> topics_;  // that it has been given
    bool stalled_ = false;
    BatchProgress progress_;
};

}  // namespace quorate::broker::connector
