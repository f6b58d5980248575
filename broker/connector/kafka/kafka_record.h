// A message as a Kafka record.
//
// Pure. Errors: InvalidArgument when the message cannot become a record.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/connector/template/template.h"

namespace quorate::broker::connector {

// At least what a produce request adds to its records.
inline constexpr std::size_t kKafkaRequestOverhead = 1024;

struct KafkaRecord {
    std::string topic;
    std::optional<std::string> key;
    std::string value;
    std::vector<std::pair<std::string, std::string>> headers;
    int64_t timestamp_ms = 0;  // 0: the time of sending

    // At least its size on the wire, before compression.
    [[nodiscard]] std::size_t bytes() const;
};

[[nodiscard]] bool is_kafka_topic(std::string_view name);

struct KafkaRecordFormat {
    Template topic;
    Template key;  // empty: no key
    Template value;
    std::vector<std::pair<std::string, Template>> headers;
    Template time;             // empty: see receive_time
    bool receive_time = true;  // otherwise the time of sending
    std::size_t request_bytes_max = 1'000'000;

    [[nodiscard]] Result<KafkaRecord> encode(Fields& fields) const;
    [[nodiscard]] bool needs_origin() const;
};

}  // namespace quorate::broker::connector
