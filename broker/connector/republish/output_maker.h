// Makes a rule's outputs from the records of a message, by the keys of `republish`.
//
// Pure. Thread: any. Errors: as Rendering::Kind::Rejected.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/connector/definition/section.h"
#include "broker/connector/republish/rendering.h"

namespace quorate::broker::connector {

class OutputMaker {
  public:
    // For all outputs of one message, unless mqtt.max_packet_size allows a larger single one.
    static constexpr std::size_t kBytesMax = std::size_t{8} << 20U;

    // Reads the keys. The object is useless after a mistake.
    explicit OutputMaker(Section& republish);

    [[nodiscard]] const std::string& topic_text() const { return topic_text_; }
    // Matches the topic on which any output is published in the end.
    [[nodiscard]] const std::string& topic_filter() const { return topic_filter_; }
    // One output for each record, or none at all. Only the broker checks a single output against
    // `max_packet_size`.
    [[nodiscard]] Rendering make(const Message& message, std::string_view stream,
                                 std::size_t max_packet_size) const;
    // The output that passes a deletion on.
    [[nodiscard]] Result<mqtt::Message> make_deletion(Fields& fields) const;

    [[nodiscard]] bool keeps_retain() const { return retain_ == Retain::Keep; }
    [[nodiscard]] const Template& topic() const { return topic_; }
    [[nodiscard]] const Template& payload() const { return payload_; }

  private:
    enum class Retain : uint8_t { No, Yes, Keep };

    [[nodiscard]] Result<std::string> make_topic(Fields& fields) const;
    // Its payload is cut once it is larger than `bytes_max`.
    [[nodiscard]] Result<mqtt::Message> make_one(Fields& fields, const Template& payload,
                                                 std::size_t bytes_max) const;

    std::string topic_text_;
    Template topic_;
    Template target_;                // `topic_` without `$delayed/SECONDS/`
    std::optional<Template> delay_;  // SECONDS
    std::string topic_filter_;
    Template payload_;
    mqtt::QoS qos_;
    Retain retain_;
};

}  // namespace quorate::broker::connector
