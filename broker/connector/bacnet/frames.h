// Requests as datagrams, and datagrams as their answers.
//
// Pure. Views point into the input. Spec: ASHRAE 135 Annex J (BVLC), §6.2 (NPDU), §20.1 (APDU),
// §15.5, §15.7, §15.9 and §16.10 (the services).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/connector/bacnet/names.h"
#include "proto/base/result.h"

namespace quorate::broker::connector::bacnet {

inline constexpr std::size_t kApduBytesMin = 50;
inline constexpr std::size_t kApduBytesMax = 1476;

// A device's address behind a router.
struct Route {
    uint16_t network = 0;  // 0: it is not behind one
    std::string mac{};

    bool operator==(const Route&) const = default;
};

enum class Service : uint8_t {
    WhoIs = 8,  // unconfirmed
    ReadProperty = 12,
    ReadPropertyMultiple = 14,
    WriteProperty = 15,
};

struct Request {
    Service service = Service::ReadProperty;
    std::vector<Reference> references{};
    std::string value{};  // of a write, with its tag
    uint8_t priority = 0;
};

// The tags of a property's value. NotFound: the object lacks the property.
using Encoded = Result<std::string>;

struct Reply {
    enum class Kind : uint8_t {
        Ack,
        Error,
        Reject,
        Abort,      // also a segmented answer
        Malformed,  // it has the header of the answer
        Timeout,
        Unsent,
    };

    Kind kind = Kind::Ack;
    std::string cause{};  // of all but Ack
    uint32_t code = 0;    // of Error, Reject and Abort
    // One for each reference of a read. Who-Is has the device's identifier.
    std::vector<Encoded> values{};

    [[nodiscard]] bool ok() const { return kind == Kind::Ack; }
    [[nodiscard]] bool answered() const { return kind != Kind::Timeout && kind != Kind::Unsent; }
    [[nodiscard]] bool lacks_object() const { return kind == Kind::Error && code == 31; }
    // Of a ReadProperty.
    [[nodiscard]] Encoded only_value() const;
    // Of a write: the device has certainly not executed it.
    [[nodiscard]] bool left_unchanged() const;
};

struct Frame {
    Route source;
    std::optional<uint8_t> network_message{};  // its type; none: `payload` is an APDU
    std::string_view payload{};
    bool whole = true;       // it has the length that it states
    bool forwarded = false;  // by a BBMD, perhaps for another device
};

[[nodiscard]] std::string encode_request(const Request& request, const Route& to,
                                         uint8_t invoke_id);
// None: it is not BACnet/IP, or is meant for another network.
[[nodiscard]] std::optional<Frame> decode_frame(std::string_view datagram);
// None: it is not the answer to this request. The caller checks where it came from.
[[nodiscard]] std::optional<Reply> decode_answer(const Frame& frame, const Request& request,
                                                 uint8_t invoke_id);
// What a router says about `network`, if the frame says that it cannot be reached.
[[nodiscard]] std::optional<std::string> router_complaint(const Frame& frame, uint16_t network);

}  // namespace quorate::broker::connector::bacnet
