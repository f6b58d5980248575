// The JSON of commands, readings, results and the status.
//
// Pure. Errors: causes never quote a payload.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/connector/gateway/point_value.h"

namespace quorate::broker::connector::gateway {

inline constexpr std::size_t kCommandBytesMax = 1024;
inline constexpr std::string_view kWillPayload = R"({"state":"offline"})";

struct CommandPayload {
    std::string id;  // as JSON, also of an invalid command if it has one; or empty
    Result<PointValue> value;
};
// A number, a string, true or false, alone or as {"value": ..., "id": ...}; or a bare word that
// read_boolean() takes. With `takes_null` also {"value": null}, which gives null_value().
[[nodiscard]] CommandPayload parse_command(std::string_view payload, bool takes_null = false);

struct Sample {
    Result<PointValue> value;  // an error means bad quality
    Milliseconds time{0};      // since the Unix epoch
    std::string uncertain{};   // why the value is in doubt; empty: it is not
    bool alarm = false;
    // If `time` is by the device's clock: when the node got the sample.
    std::optional<Milliseconds> received{};
    // Readings sets these two.
    std::optional<Milliseconds> source_time{};  // what `time` was, if it had to be later
    bool repeated = false;
};

enum class Outcome : uint8_t {
    Written,
    Rejected,  // invalid, and not sent
    Expired,   // too old, and not sent
    Failed,    // the device refused it, or could not be asked
    Unknown,   // sent, and not confirmed
};

// Times are since the Unix epoch.
[[nodiscard]] std::string reading_payload(const Sample& sample, bool gap);
// `value`: an error for every outcome but Written.
[[nodiscard]] std::string result_payload(Outcome outcome, const Result<PointValue>& value,
                                         std::string_view id, Milliseconds time);
// An empty cause means online.
[[nodiscard]] std::string status_payload(std::string_view cause, Milliseconds time);

}  // namespace quorate::broker::connector::gateway
