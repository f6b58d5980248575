// The topics below `$events/`, and the writer of the JSON that is published there.
//
// Replicas make events when they apply an entry, and must all make the same bytes. So what these
// functions write is part of the stored format, and changes only with a feature level.
//
// Pure. Thread: any. Errors: none; any bytes give a valid Topic Name and valid JSON. Spec: G12.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quorate::mqtt {

inline constexpr std::string_view kEventPrefix = "$events/";
inline constexpr std::string_view kClientEventPrefix = "$events/client/";
inline constexpr std::string_view kOnlineEventPrefix = "$events/online/";

inline constexpr std::size_t kEventIdBytesMax = 1024;

// `prefix`, then the client ID as one topic level. `%`, `/`, `+`, `#`, control characters,
// noncharacters and what is not UTF-8 are written as `%2F` and so on. A level above
// kEventIdBytesMax is replaced by `%%` and the 16 hex digits of the ID's hash64.
[[nodiscard]] std::string event_topic(std::string_view prefix, std::string_view client_id);

// One JSON object, with its members in the order of the calls. Keys need no escaping.
class EventJson {
  public:
    // Begins with the members `event`, `client_id`, `user` (null if empty) and `time`.
    EventJson(std::string_view event, std::string_view client_id, std::string_view user,
              uint64_t wall_ms);

    // Null if it is empty. Bytes that are not UTF-8 become U+FFFD.
    void text(std::string_view key, std::string_view value);
    void number(std::string_view key, std::optional<uint64_t> value);
    void flag(std::string_view key, bool value);
    // Nothing may be called afterwards.
    [[nodiscard]] std::string finish();

  private:
    void begin_member(std::string_view key);
    void append_string(std::string_view value);

    std::string json_;
};

}  // namespace quorate::mqtt
