// Requests and replies of the publish API, whichever protocol carries them.
//
// Thread: any; values and pure functions. Errors: as HTTP status codes, also for gRPC.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "broker/net/address.h"
#include "proto/mqtt/properties.h"
#include "proto/mqtt/types.h"

namespace quorate::broker::publish {

inline constexpr std::size_t kMessagesMax = 1000;

enum class StatusCode : uint16_t {
    Ok = 200,
    BadRequest = 400,
    Unauthorized = 401,
    Forbidden = 403,
    NotFound = 404,
    MethodNotAllowed = 405,
    Timeout = 408,
    Gone = 410,
    TooLarge = 413,
    UnsupportedType = 415,
    BadContent = 422,
    Quota = 429,
    HeaderTooLarge = 431,
    Unavailable = 503,
    NotAcknowledged = 504,
};

// Of one message, or of a request that is refused as a whole.
struct Outcome {
    StatusCode status = StatusCode::Ok;
    std::string error{};
    bool no_subscribers = false;
    bool no_such_client = false;  // which tells this 404 from that of a wrong path
    std::string command_id{};
    std::string delayed_id{};
};

// As they go into CONNECT.
struct Login {
    std::optional<std::string> username{};
    std::optional<std::string> password{};  // or a token
    std::string client_id{};
    // As a trusted proxy gave it. Such a proxy sends requests of many clients on one connection.
    std::optional<PeerAddress> address{};

    // Takes the value of an Authorization header. False: it is neither Basic nor Bearer.
    [[nodiscard]] bool read_authorization(std::string_view value);
    // The time does not depend on where the passwords differ.
    [[nodiscard]] bool same_as(const Login& other) const;
};

struct Message {
    std::string topic{};
    std::string payload{};
    std::string properties{};  // encoded, without the expiry
    std::optional<uint32_t> expiry_s{};
    mqtt::QoS qos = mqtt::QoS::AtLeastOnce;
    bool retain = false;
    std::optional<uint64_t> delay_s{};
    // These four make it a command; see mqtt::Envelope.
    std::optional<std::string> target{};
    std::optional<std::string> receipt_topic{};
    std::optional<std::string> command_id{};
    std::optional<uint64_t> wait_s{};

    // False: MQTT cannot carry a text of that length.
    [[nodiscard]] bool add_property(mqtt::PropertyId id, std::string_view text);
    [[nodiscard]] bool add_user_property(std::string_view name, std::string_view value);
    void mark_utf8();
};

// The messages of a body, or why it is refused.
using Decoded = std::variant<std::vector<Message>, Outcome>;

[[nodiscard]] Outcome too_many_messages();
[[nodiscard]] Outcome body_too_large(std::size_t bytes_max);
[[nodiscard]] Outcome header_too_large();
[[nodiscard]] Outcome bad_authorization();
[[nodiscard]] Outcome address_not_allowed();

// 200 only if every message has it; 503 if any has; else the first failure.
[[nodiscard]] StatusCode overall_status(const std::vector<Outcome>& outcomes);

}  // namespace quorate::broker::publish
