// Writes batches to Kafka in rounds: it queues records, flushes, and awaits all their reports.
//
// A round is small enough to be one record batch per partition. When Kafka rejects that batch,
// nothing has passed it, and its other records can be sent again in order.
//
// An outage does not end a write, because only the same producer can repeat a record without
// duplicating it. The sink therefore reports the outage itself. But when brokers keep accepting
// connections and losing the request, its size or content may be the cause, and the write ends.
//
// Thread: one.
#pragma once

#include <memory>
#include <optional>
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
    struct Failure {
        WriteResult::Kind kind = WriteResult::Kind::Retry;
        std::string cause;
        std::vector<std::size_t> suspects{};
    };
    struct Round {
        std::vector<std::size_t> members;
        std::vector<KafkaProducer::Report> failed_at_once;
    };

    [[nodiscard]] std::optional<Failure> run_round(std::span<const Message> batch,
                                                   BatchProgress& progress);
    [[nodiscard]] Round queue_round(std::span<const Message> batch, BatchProgress& progress);
    [[nodiscard]] std::optional<Failure> await_round();
    [[nodiscard]] std::optional<Failure> judge(
        std::span<const KafkaProducer::Report> reports) const;
    [[nodiscard]] WriteResult::Kind kind_of(KafkaProducer::Outcome outcome) const;

    const KafkaSettings& settings_;
    const RunContext& context_;
    std::unique_ptr<KafkaProducer> producer_;
    std::vector<std::string> credentials_;    // that the producer was made with
    std::unordered_set<std::string> topics_;  // that it has been given
    bool stalled_ = false;
    bool gave_up_ = false;  // the last round, for its losses
};

}  // namespace quorate::broker::connector
