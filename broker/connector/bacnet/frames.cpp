#include "broker/connector/bacnet/frames.h"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>

#include "broker/connector/bacnet/tags.h"
#include "proto/base/bytes.h"

namespace quorate::broker::connector::bacnet {
namespace {

constexpr uint8_t kBvlcType = 0x81;
constexpr uint8_t kForwardedNpdu = 0x04;
constexpr uint8_t kOriginalUnicast = 0x0a;
constexpr uint8_t kOriginalBroadcast = 0x0b;

// The control byte of an NPDU.
constexpr unsigned kIsNetworkMessage = 0x80;
constexpr unsigned kHasDestination = 0x20;
constexpr unsigned kHasSource = 0x08;
constexpr unsigned kExpectsReply = 0x04;

enum class PduType : uint8_t {
    ConfirmedRequest,
    UnconfirmedRequest,
    SimpleAck,
    ComplexAck,
    SegmentAck,
    Error,
    Reject,
    Abort,
};
constexpr unsigned kSegmentedPdu = 0x08;
constexpr unsigned kAbortByServer = 0x01;

uint16_t read_u16(RecordReader& in) {
    return static_cast<uint16_t>(from_big_endian(in.raw(2)));
}

// The property has the tag `number`, and its index the next one.
std::string property_tags(const Reference& reference, uint8_t number) {
    std::string out =
        context_tag(number, unsigned_bytes(static_cast<uint32_t>(reference.property)));
    if (reference.index)
        out += context_tag(static_cast<uint8_t>(number + 1), unsigned_bytes(*reference.index));
    return out;
}

std::string parameters_of(const Request& request) {
    const std::vector<Reference>& references = request.references;
    std::string out;
    if (request.service != Service::ReadPropertyMultiple) {
        out = context_tag(0, object_bytes(references[0].object)) + property_tags(references[0], 1);
        if (request.service == Service::WriteProperty)
            out += enclose(3, request.value) + context_tag(4, unsigned_bytes(request.priority));
        return out;
    }
    for (std::size_t at = 0; at < references.size();) {
        const ObjectId object = references[at].object;
        std::string properties;
        for (; at < references.size() && references[at].object == object; ++at)
            properties += property_tags(references[at], 0);
        out += context_tag(0, object_bytes(object)) + enclose(1, properties);
    }
    return out;
}

Error property_error(uint32_t code, std::string cause) {
    constexpr uint32_t kUnknownProperty = 32;
    return {code == kUnknownProperty ? ErrorCode::NotFound : ErrorCode::Unavailable,
            std::move(cause)};
}

Reply malformed_reply() {
    return {Reply::Kind::Malformed, "the answer is malformed"};
}

Reply decode_error(std::string_view tags) {
    TagReader in(tags);
    // Some devices enclose it, as the errors of other services are.
    if (const auto inside = in.enclosed(0)) in = TagReader(*inside);
    const auto error_class = in.number(DataType::Enumerated);
    const auto code = in.number(DataType::Enumerated);
    if (!error_class || !code) return malformed_reply();
    return {Reply::Kind::Error, error_text(*error_class, *code), *code};
}

struct ReadResult {
    // Builds the result in place: GCC 14 takes the move of a temporary one for an unset read.
    template <typename ValueOrError>
    ReadResult(const Reference& of, ValueOrError read) : reference(of), value(std::move(read)) {}

    Reference reference;
    Encoded value;
};

// The property has the tag `number`; its index, value and error have the following ones.
bool read_result(TagReader& in, uint32_t object, uint8_t number, std::vector<ReadResult>& out) {
    const auto property = in.context_number(number++);
    if (!property) return false;
    const Reference reference{object_of(object), static_cast<Property>(*property),
                              in.context_number(number++)};
    if (const auto value = in.enclosed(number++)) {
        out.emplace_back(reference, std::string(*value));
        return true;
    }
    const Reply error = decode_error(in.enclosed(number).value_or(""));
    out.emplace_back(reference, property_error(error.code, error.cause));
    return error.kind == Reply::Kind::Error;
}

bool read_results(std::string_view tags, Service service, std::vector<ReadResult>& out) {
    TagReader in(tags);
    do {
        const auto object = in.context_number(0);
        if (!object) return false;
        if (service == Service::ReadProperty)
            return read_result(in, *object, 1, out) && in.at_end();
        const auto list = in.enclosed(1);
        if (!list) return false;
        for (TagReader results(*list); !results.at_end();) {
            if (!read_result(results, *object, 2, out)) return false;
        }
    } while (!in.at_end());
    return true;
}

std::optional<Reply> decode_read_ack(std::string_view tags, const Request& request) {
    std::vector<ReadResult> results;
    if (!read_results(tags, request.service, results)) return malformed_reply();
    if (results.size() != request.references.size()) return std::nullopt;
    Reply reply;
    for (std::size_t i = 0; i < results.size(); ++i) {
        Reference asked = request.references[i];
        if (asked.object == ObjectId{})
            asked.object.instance = results[i].reference.object.instance;
        if (asked != results[i].reference) return std::nullopt;
        reply.values.push_back(std::move(results[i].value));
    }
    return reply;
}

std::optional<Reply> decode_i_am(const Frame& frame) {
    if (!frame.whole || frame.forwarded ||
        !frame.payload.starts_with(std::string_view("\x10\x00", 2)))
        return std::nullopt;
    const auto device = TagReader(frame.payload.substr(2)).number(DataType::ObjectIdentifier);
    if (!device) return std::nullopt;
    Reply reply;
    reply.values.emplace_back(
        application_tag(DataType::ObjectIdentifier, to_big_endian(*device, 4)));
    return reply;
}

}  // namespace

Encoded Reply::only_value() const {
    if (ok()) return values.front();
    return property_error(kind == Kind::Error ? code : 0, cause);
}

bool Reply::left_unchanged() const {
    // They refuse the object, the property, the value or the client. Others, such as `timeout`,
    // may come from a gateway that has passed the write on.
    constexpr std::array<uint32_t, 14> kRefusals{9,  20, 29, 31, 32, 36, 37,
                                                 40, 41, 45, 47, 67, 80, 85};
    if (kind == Kind::Error) return std::ranges::find(kRefusals, code) != kRefusals.end();
    // The standard reasons are faults of syntax. An Abort can come at any stage.
    return kind == Kind::Reject && code >= 1 && code <= 9;
}

std::string encode_request(const Request& request, const Route& to, uint8_t invoke_id) {
    constexpr uint8_t kUnsegmentedUpTo1476 = 0x05;
    constexpr uint8_t kHopCount = 255;
    const bool confirmed = request.service != Service::WhoIs;
    std::string npdu;
    RecordWriter out(npdu);
    out.u8(1);
    out.u8(static_cast<uint8_t>((confirmed ? kExpectsReply : 0U) |
                                (to.network != 0 ? kHasDestination : 0U)));
    if (to.network != 0) {
        out.raw(to_big_endian(to.network, 2));
        out.u8(static_cast<uint8_t>(to.mac.size()));
        out.raw(to.mac);
        out.u8(kHopCount);
    }
    out.u8(confirmed ? 0x00 : 0x10);
    if (confirmed) {
        out.u8(kUnsegmentedUpTo1476);
        out.u8(invoke_id);
    }
    out.u8(static_cast<uint8_t>(request.service));
    if (confirmed) out.raw(parameters_of(request));
    return to_big_endian(kBvlcType << 8U | kOriginalUnicast, 2) +
           to_big_endian(4 + npdu.size(), 2) + npdu;
}

std::optional<Frame> decode_frame(std::string_view datagram) {
    constexpr uint16_t kAllNetworks = 0xffff;
    RecordReader in(datagram);
    if (in.u8() != kBvlcType) return std::nullopt;
    const uint8_t function = in.u8();
    Frame frame;
    frame.whole = read_u16(in) == datagram.size();
    frame.forwarded = function == kForwardedNpdu;
    if (frame.forwarded) {
        (void)in.raw(6);
    } else if (function != kOriginalUnicast && function != kOriginalBroadcast) {
        return std::nullopt;
    }
    if (in.u8() != 1) return std::nullopt;
    const unsigned control = in.u8();
    if ((control & kHasDestination) != 0) {
        if (read_u16(in) != kAllNetworks) return std::nullopt;
        (void)in.raw(in.u8());
    }
    if ((control & kHasSource) != 0) {
        frame.source.network = read_u16(in);
        frame.source.mac = in.raw(in.u8());
    }
    if ((control & kHasDestination) != 0) (void)in.u8();
    if ((control & kIsNetworkMessage) != 0) frame.network_message = in.u8();
    if (in.failed()) return std::nullopt;
    frame.payload = in.rest();
    return frame;
}

std::optional<Reply> decode_answer(const Frame& frame, const Request& request, uint8_t invoke_id) {
    if (frame.network_message) return std::nullopt;
    if (request.service == Service::WhoIs) return decode_i_am(frame);
    RecordReader in(frame.payload);
    const unsigned first = in.u8();
    const auto type = static_cast<PduType>(first >> 4U);
    if (in.u8() != invoke_id) return std::nullopt;
    const bool segmented = type == PduType::ComplexAck && (first & kSegmentedPdu) != 0;
    if (segmented) (void)in.raw(2);
    const uint8_t choice = in.u8();  // the service, or a reason
    if (in.failed()) return std::nullopt;
    if (type == PduType::Reject && frame.whole)
        return Reply{Reply::Kind::Reject, "the request was rejected: " + reject_name(choice),
                     choice};
    if (type == PduType::Abort && frame.whole && (first & kAbortByServer) != 0)
        return Reply{Reply::Kind::Abort, "the request was aborted: " + abort_name(choice), choice};
    const bool writes = request.service == Service::WriteProperty;
    if (choice != static_cast<uint8_t>(request.service) ||
        (type != PduType::Error && type != (writes ? PduType::SimpleAck : PduType::ComplexAck)))
        return std::nullopt;
    if (!frame.whole) return Reply{Reply::Kind::Malformed, "the answer is truncated or too long"};
    if (segmented) return Reply{Reply::Kind::Abort, "the answer is segmented"};
    if (type == PduType::Error) return decode_error(in.rest());
    if (writes) return in.finished() ? Reply{} : malformed_reply();
    return decode_read_ack(in.rest(), request);
}

std::optional<std::string> router_complaint(const Frame& frame, uint16_t network) {
    constexpr uint8_t kRejectMessageToNetwork = 3;
    constexpr uint8_t kRouterBusyToNetwork = 4;
    RecordReader in(frame.payload);
    if (frame.network_message == kRejectMessageToNetwork) {
        const uint8_t reason = in.u8();
        if (read_u16(in) != network) return std::nullopt;
        return fmt::format("the router sent Reject-Message-To-Network for network {}: {}", network,
                           router_reject_name(reason));
    }
    if (frame.network_message != kRouterBusyToNetwork) return std::nullopt;
    bool named = frame.payload.empty();  // which means all of its networks
    while (!in.rest().empty())
        named = read_u16(in) == network || named;
    if (!named) return std::nullopt;
    return fmt::format("the router sent Router-Busy-To-Network for network {}", network);
}

}  // namespace quorate::broker::connector::bacnet
