#include "tests/sim/bacnet/model_device.h"

#include <algorithm>

namespace quorate::sim {
namespace {

using namespace bacnet;

const std::string kUnknownObjectTags = "\x91\x01\x91\x1f";

std::optional<std::string> model_read(const ModelDevice& device, Reference reference, int64_t ms) {
    const ObjectId own{ObjectType::Device, device.instance};
    if (reference.object.type == ObjectType::Device) {
        if (reference.object != own && reference.object != ObjectId{}) return std::nullopt;
        if (reference.property == Property::ObjectIdentifier)
            return application_tag(DataType::ObjectIdentifier, object_bytes(own));
        return application_tag(DataType::Unsigned, unsigned_bytes(device.max_apdu));
    }
    if (reference.object.instance == ModelDevice::kMissingObject) return std::nullopt;
    if (reference.property == Property::StatusFlags)
        return application_tag(DataType::BitString, to_big_endian(0x0400, 2));
    return application_tag(
        DataType::Unsigned,
        unsigned_bytes(ModelDevice::value_of(device.instance, reference.object.instance, ms)));
}

std::string model_apdu(const ModelDevice& device, const SentRequest& sent, int64_t ms) {
    const Request& request = sent.request;
    const auto header = [&sent](uint64_t type, auto choice) {
        return to_big_endian(type << 16U | sent.invoke_id * 256U | static_cast<uint8_t>(choice), 3);
    };
    if (request.service == Service::WriteProperty) {
        if (decode_number(request.value, DataType::Unsigned).value_or(0) %
                ModelDevice::kRefusedValue !=
            0)
            return header(0x20, request.service);
        return header(0x50, request.service) + "\x91\x02\x91\x25";
    }
    if (request.service == Service::ReadPropertyMultiple && !device.multiple)
        return header(0x60, 9);
    std::string apdu = header(0x30, request.service);
    for (const Reference& reference : request.references) {
        const std::optional<std::string> value = model_read(device, reference, ms);
        const std::string property = unsigned_bytes(static_cast<uint32_t>(reference.property));
        apdu += context_tag(0, object_bytes(reference.object));
        if (request.service == Service::ReadPropertyMultiple) {
            apdu += enclose(1, context_tag(2, property) +
                                   (value ? enclose(4, *value) : enclose(5, kUnknownObjectTags)));
        } else if (value) {
            apdu += context_tag(1, property) + enclose(3, *value);
        } else {
            return header(0x50, request.service) + kUnknownObjectTags;
        }
    }
    return apdu.size() <= device.max_apdu ? apdu : header(0x71, 4);
}

}  // namespace

SentRequest parse_bacnet_request(std::string_view datagram) {
    const bool routed = (datagram[5] & 0x20) != 0;
    datagram.remove_prefix(routed ? 11 : 6);
    SentRequest sent{{static_cast<Service>(datagram[3])}, static_cast<uint8_t>(datagram[2])};
    TagReader in(datagram.substr(4));
    while (const auto object = in.context_number(0)) {
        const auto add = [&](uint32_t property) {
            sent.request.references.push_back(
                {object_of(*object), static_cast<Property>(property)});
        };
        if (const auto only = in.context_number(1)) add(*only);
        TagReader list(in.enclosed(1).value_or(""));
        while (const auto property = list.context_number(0))
            add(*property);
    }
    sent.request.value = in.enclosed(3).value_or("");
    return sent;
}

std::optional<std::string> ModelDevice::answer(const SentRequest& sent, int64_t ms) const {
    const auto is_silent = [](const Reference& each) {
        return each.object.type != ObjectType::Device && each.object.instance == kSilentObject;
    };
    if (std::ranges::any_of(sent.request.references, is_silent)) return std::nullopt;
    std::string npdu = to_big_endian(route.network == 0 ? 0x0100 : 0x0108, 2);
    if (route.network != 0) npdu += to_big_endian(route.network * 256U + 1, 3) + route.mac;
    npdu += model_apdu(*this, sent, ms);
    return to_big_endian(0x810a0000U + 4 + npdu.size(), 4) + npdu;
}

}  // namespace quorate::sim
