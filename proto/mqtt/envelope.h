// A PUBLISH that asks for more than to be published now: its topic has a prefix, and the message
// itself is for the topic behind that.
//
//   $delayed/SECONDS/TOPIC   is published later, as in EMQX
//   $command/TOPIC           goes to one client, whom the user property `quorate-target` names
//
// A broker that knows neither takes both for topics that nobody has subscribed to. A command that
// only had a property would reach every subscriber there.
//
// Pure. Thread: any. Errors: as Envelope::fault. Spec: G19, G20.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proto/mqtt/message.h"

namespace quorate::mqtt {

inline constexpr std::string_view kDelayedPrefix = "$delayed/";
inline constexpr std::string_view kDeviceCommandPrefix = "$command/";
// A larger number is a Unix time, which may be this far away.
inline constexpr uint32_t kDelaySecondsMax = 42'949'669;

// The user property of a PUBACK or PUBREC that names the delayed message.
inline constexpr std::string_view kDelayedIdProperty = "quorate-delayed-id";

// The user properties of a command. The device does not get them.
inline constexpr std::string_view kTargetProperty = "quorate-target";
inline constexpr std::string_view kReceiptProperty = "quorate-receipt-topic";
inline constexpr std::string_view kDeviceCommandIdProperty = "quorate-command-id";
inline constexpr std::string_view kWaitProperty = "quorate-wait";  // seconds
inline constexpr uint32_t kWaitSecondsMax = 300;
inline constexpr std::size_t kDeviceCommandIdBytesMax = 128;

// Views point into the packet.
struct Envelope {
    enum class Kind : uint8_t { Delayed, Command };

    Kind kind = Kind::Delayed;
    std::string_view topic{};
    const char* fault = nullptr;  // why it is refused; static
    uint64_t seconds = 0;         // as written in the topic; see delay_of()
    std::string_view target{};
    std::string_view receipt_topic{};
    std::string_view command_id{};
    uint32_t wait_s = 0;
    std::string forward{};  // the properties of a command without those above
};

// Nothing: it is an ordinary topic. `delays`: whether `$delayed/` has its meaning.
[[nodiscard]] std::optional<Envelope> open_envelope(std::string_view topic,
                                                    std::string_view forward, bool delays);
// Nothing: it is a Unix time that is too far away. One that has passed gives 0.
[[nodiscard]] std::optional<uint32_t> delay_of(uint64_t seconds, uint64_t unix_time_s);

// Returns the QoS at which a device gets a command. `subscribed` is the best of its subscriptions
// that match, and `reported` says that a receipt or a caller needs its acknowledgement.
[[nodiscard]] QoS command_qos(QoS sent, std::optional<QoS> subscribed, bool reported);
// A command is never retained, so between the nodes that flag says that it is not reported.
inline void mark_unreported(MessageView& command) {
    command.retain = true;
}
[[nodiscard]] inline bool is_reported(const MessageView& command) {
    return !command.retain;
}

// What a shard tells the loop of a caller who waits for the end of a command.
struct DeviceCommandEnd {
    uint64_t ticket = 0;
    std::string_view reason;  // why it was not delivered; empty: it was

    // It has an author, which no command has.
    [[nodiscard]] MessageView message() const;
    [[nodiscard]] static std::optional<DeviceCommandEnd> of(const MessageView& message);
};

}  // namespace quorate::mqtt
