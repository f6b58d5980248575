// When and from whom the broker received a message: the contents of MessageView::origin.
//
// Encoding, integers little-endian:
//   u8 version (1) | u64 received_us | u32 length | client ID | user
//   u8 version (2) | u64 received_us | u32 length | client ID | u32 length | user | u8 has a writer
//   [| u64 session | u64 epoch | u64 connected_us] | birth
//   u8 version (3) | as version 1
//   u8 version (4) | u32 shard of the rule | one of the others
// Version 2 is written only for a writer or a birth. Version 3 is a brief origin, which every
// message has that may be stored and that no connector needs an origin of.
//
// Pure. Thread: any. A message that an earlier release stored may have no origin.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quorate::mqtt {

struct MessageView;

// A brief origin cuts a longer client ID or user to this, and ends it with "...".
inline constexpr std::size_t kBriefNameBytesMax = 256;

// A connection of the client that Origin names.
struct WriterConnection {
    uint64_t session = 0;  // rises with each new session of a client ID; 0: it has none
    uint64_t epoch = 0;    // rises with each connection of the session
    uint64_t connected_us = 0;

    bool operator==(const WriterConnection&) const = default;
};

struct Origin {
    uint64_t received_us = 0;  // since the Unix epoch; 0: unknown
    std::string_view client_id;
    std::string_view user;  // empty: anonymous
    // Of a retained message that an older connection must not replace.
    std::optional<WriterConnection> writer{};
    // The part of a Sparkplug birth that names the message's metrics.
    std::string_view birth{};
    // Its size is bounded, and limits of queues and retained messages leave it out. Requires: no
    // writer and no birth.
    bool brief = false;
    // Of a rule's output: where the rule's session is. The rest describes its input.
    std::optional<uint32_t> rule_shard{};

    bool operator==(const Origin&) const = default;
};

// Appends.
void encode_origin(std::string& out, const Origin& origin);
// Nothing for empty or malformed bytes. Views point into `in`.
[[nodiscard]] std::optional<Origin> decode_origin(std::string_view in);

// Origin::rule_shard, without decoding the rest.
[[nodiscard]] std::optional<uint32_t> rule_shard_of(const MessageView& message);
// Whom a retained message counts for, as publishing_user(): of a rule's output, the input's user.
[[nodiscard]] uint32_t charged_user(const MessageView& message);

// The bytes that a brief origin adds to the flat message; 0 for any other origin.
[[nodiscard]] std::size_t uncounted_size(const MessageView& message);
// The size of a flat message as limits count it. It depends on the bytes alone, so replicas agree.
[[nodiscard]] uint32_t counted_size(std::string_view flat);

}  // namespace quorate::mqtt
