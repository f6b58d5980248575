// libFuzzer target: any datagram from a BACnet device, after a request that the first byte chooses.
// Oracle: an acknowledgement has the request's invoke ID and service, and one value for each
// reference. It is none without its last byte. Any bytes as a value give a reading of valid JSON.
#include <array>
#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "broker/connector/bacnet/values.h"
#include "proto/base/json_text.h"

namespace {

using namespace quorate::broker::connector::bacnet;

constexpr uint8_t kInvokeId = 7;
constexpr ObjectId kInput{ObjectType::AnalogInput, 1};

Request chosen_request(uint8_t choice) {
    const Reference identifier{{ObjectType::Device, 1001}, Property::ObjectIdentifier};
    const std::array<Request, 5> requests{
        {{Service::ReadProperty, {{kInput}}},
         {Service::ReadPropertyMultiple, {identifier, {kInput}, {kInput, Property::StatusFlags}}},
         {Service::ReadProperty, {{kInput, Property::ObjectName}}},
         {Service::WriteProperty, {{kInput}}},
         {Service::WhoIs}}};
    return requests[choice % requests.size()];
}

void check_value(const Encoded& encoded) {
    for (const Reference reference : {Reference{kInput}, Reference{kInput, Property::ObjectName},
                                      Reference{{ObjectType::BinaryValue, 1}}}) {
        Sample sample{decode_value(reference, encoded)};
        apply_status_flags(encoded, sample);
        if (!quorate::check_json(reading_payload(sample, false), "reading").ok()) std::abort();
    }
}

std::optional<Reply> reply_in(std::string_view datagram, const Request& request) {
    const std::optional<Frame> frame = decode_frame(datagram);
    if (!frame) return std::nullopt;
    (void)router_complaint(*frame, 2001);
    std::optional<Reply> reply = decode_answer(*frame, request, kInvokeId);
    if (reply && reply->ok() && request.service != Service::WhoIs) {
        const std::size_t values =
            request.service == Service::WriteProperty ? 0 : request.references.size();
        if (frame->payload[1] != char{kInvokeId} ||
            frame->payload[2] != static_cast<char>(request.service) ||
            reply->values.size() != values)
            std::abort();
    }
    return reply;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    if (size == 0) return 0;
    const Request request = chosen_request(data[0]);
    const std::string_view datagram(reinterpret_cast<const char*>(data) + 1, size - 1);
    check_value(std::string(datagram));
    const std::optional<Reply> reply = reply_in(datagram, request);
    if (!reply || !reply->ok()) return 0;
    for (const Encoded& value : reply->values)
        check_value(value);
    const std::optional<Reply> cut = reply_in(datagram.substr(0, datagram.size() - 1), request);
    if (cut && cut->ok()) std::abort();
    return 0;
}
