// An Application Message inside the broker, free of protocol versions, aliases and packet ids, and
// its one flat encoding for logs, queues and mailboxes.
//
// Encoding, integers little-endian:
//   u8 version (1) | u8 flags | u16 topic | u32 forward | u32 payload | u32 expiry | u64 publisher
//   topic bytes | forward bytes | payload bytes [| u64 stamp] [| origin bytes | u32 their number]
//   [| author bytes | u32 their number]
// flags: bits 0-1 QoS, bit 2 retain, bit 3 "expiry is set", bit 4 "has an author", bit 5 "has a
// stamp", bit 6 "has an origin", bit 7 "exempt". Thread: any.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proto/mqtt/types.h"

namespace quorate::mqtt {

struct PublishView;

// The author of a will that is published without being judged: a client inside the process.
inline constexpr std::string_view kTrustedAuthor{"\0", 1};

// Views into bytes owned by someone else; lives as long as they do.
struct MessageView {
    std::string_view topic;
    std::string_view payload;
    std::string_view forward;  // property bytes, see PublishView::forward
    std::optional<uint32_t> message_expiry_s;
    QoS qos = QoS::AtMostOnce;
    bool retain = false;
    uint64_t publisher = 0;  // see publisher.h, for No Local
    // Of a will until it is published: who left it, for who judges then whether he still may.
    std::string_view author{};
    // When it was read from its client, in nanoseconds since the Unix epoch: of the few messages
    // whose delivery is timed, and of those that logs follow, as their name. 0: it has none.
    uint64_t stamp = 0;
    // For connectors, see origin.h. It is stored with the message and never sent to a client.
    std::string_view origin{};
    // The limits on retained messages neither count nor refuse it. Of `$events/online/` only.
    bool exempt = false;

    bool operator==(const MessageView&) const = default;
};

// The same with its own bytes, without an author or an exemption.
struct Message {
    std::string topic;
    std::string payload;
    std::string forward;
    std::optional<uint32_t> message_expiry_s;
    QoS qos = QoS::AtMostOnce;
    bool retain = false;
    uint64_t publisher = 0;
    uint64_t stamp = 0;
    std::string origin;

    Message() = default;
    explicit Message(const MessageView& view);
    [[nodiscard]] MessageView view() const;
    bool operator==(const Message&) const = default;
};

// The message of a PUBLISH whose topic is known (alias resolved).
[[nodiscard]] MessageView message_of(const PublishView& publish, std::string_view topic,
                                     uint64_t publisher);

[[nodiscard]] std::size_t encoded_message_size(const MessageView& message);
// Appends. Requires: topic <= 65,535 bytes, forward and payload <= 268,435,455 bytes.
void encode_message(std::string& out, const MessageView& message);
// Reads exactly one message; nothing for any other bytes. Views point into `in`.
[[nodiscard]] std::optional<MessageView> decode_message(std::string_view in);

}  // namespace quorate::mqtt
