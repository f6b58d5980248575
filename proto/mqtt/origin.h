// When and from whom the broker received a message: the contents of MessageView::origin.
//
// Encoding, integers little-endian:
//   u8 version (1) | u64 received_us | u32 length | client ID | user
//
// Pure. Thread: any. In a cluster, messages have an origin only from Feature::Connectors on.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quorate::mqtt {

struct Origin {
    uint64_t received_us = 0;  // since the Unix epoch; 0: unknown
    std::string_view client_id;
    std::string_view user;  // empty: anonymous

    bool operator==(const Origin&) const = default;
};

// Appends.
void encode_origin(std::string& out, const Origin& origin);
// Nothing for empty or malformed bytes. Views point into `in`.
[[nodiscard]] std::optional<Origin> decode_origin(std::string_view in);

}  // namespace quorate::mqtt
