// Writes an encoded message as JSON, in protobuf's mapping with the names of the .proto file and
// with default values. Protobuf's own printer takes several times as long as the broker needs to
// make a list.
//
// Pure. Thread: any.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace google::protobuf {
class Descriptor;
}

namespace quorate::broker::console {

// Nothing: the bytes are no such message, or it has a kind of field that the admin API does not
// use.
[[nodiscard]] std::optional<std::string> message_json(const google::protobuf::Descriptor& type,
                                                      std::string_view bytes);

}  // namespace quorate::broker::console
