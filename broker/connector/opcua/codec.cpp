#include "broker/connector/opcua/codec.h"

#include <algorithm>
#include <cmath>
#include <cstring>
#include <span>
#include <string_view>
#include <utility>

#include <open62541/nodeids.h>
#include <open62541/types_generated_handling.h>

#include <fmt/format.h>

#include "broker/connector/template/time_reader.h"
#include "proto/base/base64.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker::connector::opcua {
namespace {

// Of the last moment of the year 9999.
constexpr UA_DateTime kDateTimeMax = 2'650'467'743'999'999'999;
constexpr std::size_t kNameBytesMax = 256;
constexpr double kRevisedMsMax = 48 * 3'600'000.0;

// The library marks an empty array with a pointer that is not null.
template <typename T>
std::span<const T> span_of(const T* data, std::size_t size) {
    return size == 0 ? std::span<const T>() : std::span<const T>(data, size);
}

std::string_view view_of(const UA_String& text) {
    if (text.length == 0) return {};
    return {reinterpret_cast<const char*>(text.data), text.length};
}

UA_String borrow_text(const std::string& text) {
    return {text.size(), reinterpret_cast<UA_Byte*>(const_cast<char*>(text.data()))};
}

UA_NodeId borrow_node(const NodeId& id) {
    UA_NodeId out = UA_NODEID_NUMERIC(id.index, id.number);
    if (id.kind == NodeId::Kind::Guid) {
        const auto number = [&id](std::size_t at, std::size_t bytes) {
            uint32_t sum = 0;
            for (const char byte : std::string_view(id.bytes).substr(at, bytes))
                sum = sum << 8U | static_cast<uint8_t>(byte);
            return sum;
        };
        out.identifierType = UA_NODEIDTYPE_GUID;
        out.identifier.guid = {number(0, 4),
                               static_cast<uint16_t>(number(4, 2)),
                               static_cast<uint16_t>(number(6, 2)),
                               {}};
        std::memcpy(out.identifier.guid.data4, &id.bytes[8], sizeof out.identifier.guid.data4);
    } else if (id.kind != NodeId::Kind::Numeric) {
        out.identifierType =
            id.kind == NodeId::Kind::String ? UA_NODEIDTYPE_STRING : UA_NODEIDTYPE_BYTESTRING;
        out.identifier.string = borrow_text(id.bytes);
    }
    return out;
}

NodeId node_of(const UA_NodeId& id) {
    NodeId out{id.namespaceIndex};
    if (id.identifierType == UA_NODEIDTYPE_NUMERIC) {
        out.number = id.identifier.numeric;
    } else if (id.identifierType == UA_NODEIDTYPE_GUID) {
        const UA_Guid& guid = id.identifier.guid;
        const uint64_t head =
            uint64_t{guid.data1} << 32U | uint64_t{guid.data2} << 16U | guid.data3;
        out.kind = NodeId::Kind::Guid;
        for (int shift = 56; shift >= 0; shift -= 8)
            out.bytes += static_cast<char>(head >> shift);
        out.bytes.append(reinterpret_cast<const char*>(guid.data4), sizeof guid.data4);
    } else {
        out.kind =
            id.identifierType == UA_NODEIDTYPE_STRING ? NodeId::Kind::String : NodeId::Kind::Opaque;
        out.bytes = view_of(id.identifier.string);
    }
    return out;
}

Error formless(std::string cause) {
    return {ErrorCode::InvalidArgument, std::move(cause)};
}

Error oversized() {
    return formless(fmt::format("the value is larger than {} KiB", kValueBytesMax >> 10U));
}

Result<PointValue> text_value(std::string_view text) {
    if (text.size() > kValueBytesMax) return oversized();
    if (!mqtt::valid_utf8_payload(text)) return formless("the string is not UTF-8");
    return PointValue(std::string(text));
}

Result<PointValue> real_value(double number) {
    if (!std::isfinite(number)) return formless("the value is not a finite number");
    return PointValue(number);
}

PointValue time_value(UA_DateTime time) {
    time = std::clamp<UA_DateTime>(time, 0, kDateTimeMax);
    return time_text({time / UA_DATETIME_SEC - UA_DATETIME_UNIX_EPOCH / UA_DATETIME_SEC,
                      static_cast<uint32_t>(time % UA_DATETIME_SEC * 100)});
}

template <typename T>
const T& as(const void* data) {
    return *static_cast<const T*>(data);
}

Result<PointValue> variant_value(const UA_Variant& variant);

Result<PointValue> scalar_value(const UA_DataType& type, const void* data) {
    switch (type.typeKind) {
        case UA_DATATYPEKIND_BOOLEAN:
            return PointValue(as<UA_Byte>(data) != 0);
        case UA_DATATYPEKIND_SBYTE:
            return PointValue(int64_t{as<UA_SByte>(data)});  // NOLINT: it is a number
        case UA_DATATYPEKIND_BYTE:
            return PointValue(uint64_t{as<UA_Byte>(data)});
        case UA_DATATYPEKIND_INT16:
            return PointValue(int64_t{as<UA_Int16>(data)});
        case UA_DATATYPEKIND_UINT16:
            return PointValue(uint64_t{as<UA_UInt16>(data)});
        case UA_DATATYPEKIND_INT32:
            return PointValue(int64_t{as<UA_Int32>(data)});
        case UA_DATATYPEKIND_UINT32:
            return PointValue(uint64_t{as<UA_UInt32>(data)});
        case UA_DATATYPEKIND_INT64:
            return PointValue(int64_t{as<UA_Int64>(data)});
        case UA_DATATYPEKIND_UINT64:
            return PointValue(uint64_t{as<UA_UInt64>(data)});
        case UA_DATATYPEKIND_FLOAT:
            return real_value(gateway::through_decimal(as<UA_Float>(data)));
        case UA_DATATYPEKIND_DOUBLE:
            return real_value(as<UA_Double>(data));
        case UA_DATATYPEKIND_STRING:
        case UA_DATATYPEKIND_XMLELEMENT:
            return text_value(view_of(as<UA_String>(data)));
        case UA_DATATYPEKIND_DATETIME:
            return time_value(as<UA_DateTime>(data));
        case UA_DATATYPEKIND_GUID:
            return text_value(
                node_text({{}, node_of(UA_NODEID_GUID(0, as<UA_Guid>(data)))}).substr(2));
        case UA_DATATYPEKIND_BYTESTRING:
            if (as<UA_ByteString>(data).length > kValueBytesMax) return oversized();
            return text_value(encode_base64(view_of(as<UA_ByteString>(data)), Base64::Padded));
        case UA_DATATYPEKIND_NODEID:
            return text_value(node_text({{}, node_of(as<UA_NodeId>(data))}));
        case UA_DATATYPEKIND_STATUSCODE:
            return text_value(UA_StatusCode_name(as<UA_StatusCode>(data)));
        case UA_DATATYPEKIND_QUALIFIEDNAME:
            return text_value(view_of(as<UA_QualifiedName>(data).name));
        case UA_DATATYPEKIND_LOCALIZEDTEXT:
            return text_value(view_of(as<UA_LocalizedText>(data).text));
        case UA_DATATYPEKIND_VARIANT:  // the library limits the nesting
            return variant_value(as<UA_Variant>(data));
        default:
            return formless("the value is a structure; name its members instead");
    }
}

Result<PointValue> variant_value(const UA_Variant& variant) {
    if (variant.type == nullptr) return formless("the node has no value");
    const UA_DataType& type = *variant.type;
    if (UA_Variant_isScalar(&variant)) return scalar_value(type, variant.data);
    const bool real =
        type.typeKind == UA_DATATYPEKIND_FLOAT || type.typeKind == UA_DATATYPEKIND_DOUBLE;
    std::string text = "[";
    for (std::size_t i = 0; i < variant.arrayLength; ++i) {
        const Result<PointValue> element =
            scalar_value(type, static_cast<const char*>(variant.data) + i * type.memSize);
        if (!element.ok() && !real) return element.error();
        if (i > 0) text += ',';
        text += element.ok() ? gateway::value_text(*element) : "null";
        if (text.size() >= kValueBytesMax) return oversized();
    }
    return PointValue(gateway::RawJson{text + "]"});
}

DataValue data_of(const UA_DataValue& value) {
    DataValue out{status_code(value.hasStatus ? value.status : 0), variant_value(value.value)};
    for (const UA_DateTime time : {value.serverTimestamp, value.sourceTimestamp}) {
        if (time > UA_DATETIME_UNIX_EPOCH && time < kDateTimeMax)
            out.time = Milliseconds((time - UA_DATETIME_UNIX_EPOCH) / UA_DATETIME_MSEC);
    }
    return out;
}

DataValue read_data_of(const UA_DataValue& value) {
    DataValue out = data_of(value);
    const UA_Variant& variant = value.value;
    if (variant.type == nullptr) return out;
    const unsigned kind = variant.type->typeKind;
    if (kind <= UA_DATATYPEKIND_DATETIME || kind == UA_DATATYPEKIND_BYTESTRING ||
        kind == UA_DATATYPEKIND_LOCALIZEDTEXT)
        out.type = static_cast<Builtin>(kind + 1);
    out.array = !UA_Variant_isScalar(&variant);
    out.type_name = variant.type->typeName;
    if (out.array && kind == UA_DATATYPEKIND_STRING && variant.arrayLength <= UINT16_MAX) {
        for (const UA_String& text :
             span_of(static_cast<const UA_String*>(variant.data), variant.arrayLength))
            out.texts.emplace_back(view_of(text));
    } else if (!out.array && kind == UA_DATATYPEKIND_NODEID) {
        out.node = node_of(as<UA_NodeId>(variant.data));
    } else if (!out.array && variant.type == &UA_TYPES[UA_TYPES_EUINFORMATION]) {
        out.texts.emplace_back(view_of(as<UA_EUInformation>(variant.data).displayName.text));
    }
    return out;
}

// Holds a scalar of any type that can be written.
union Scalar {
    UA_LocalizedText localized;
    UA_String text;
    UA_Boolean boolean;
    UA_Byte bits8;
    UA_UInt16 bits16;
    UA_UInt32 bits32;
    UA_UInt64 bits64;
    UA_Float single;
    UA_Double real;
};

Scalar scalar_of(const Write& write, const UA_DataType& type) {
    if (const auto* text = std::get_if<std::string>(&write.value)) {
        if (write.type == Builtin::LocalizedText) return {.localized = {{}, borrow_text(*text)}};
        return {.text = borrow_text(*text)};
    }
    if (const auto* real = std::get_if<double>(&write.value)) {
        if (write.type == Builtin::Float) return {.single = static_cast<float>(*real)};
        return {.real = *real};
    }
    if (const auto* boolean = std::get_if<bool>(&write.value)) return {.boolean = *boolean};
    const auto* number = std::get_if<int64_t>(&write.value);
    const int64_t offset = write.type == Builtin::DateTime ? UA_DATETIME_UNIX_EPOCH : 0;
    const uint64_t bits = number != nullptr ? static_cast<uint64_t>(*number + offset)
                                            : std::get<uint64_t>(write.value);
    if (type.memSize == 1) return {.bits8 = static_cast<UA_Byte>(bits)};
    if (type.memSize == 2) return {.bits16 = static_cast<UA_UInt16>(bits)};
    if (type.memSize == 4) return {.bits32 = static_cast<UA_UInt32>(bits)};
    return {.bits64 = bits};
}

UA_ReadValueId borrow_read_id(const NodeId& node, Attribute attribute) {
    UA_ReadValueId out{};
    out.nodeId = borrow_node(node);
    out.attributeId = static_cast<UA_UInt32>(attribute);
    return out;
}

struct RequestEncoder {
    const Submit& submit;

    void operator()(const Read& read) const {
        std::vector<UA_ReadValueId> ids;
        ids.reserve(read.items.size());
        for (const ReadItem& item : read.items)
            ids.push_back(borrow_read_id(item.node, item.attribute));
        UA_ReadRequest out{{},
                           static_cast<double>(read.max_age.count()),
                           UA_TIMESTAMPSTORETURN_BOTH,
                           ids.size(),
                           ids.data()};
        submit(&out, UA_TYPES[UA_TYPES_READREQUEST], UA_TYPES[UA_TYPES_READRESPONSE]);
    }
    // Without a status or a time, which many servers refuse.
    void operator()(const Write& write) const {
        const UA_DataType& type = UA_TYPES[static_cast<std::size_t>(write.type) - 1];
        Scalar scalar = scalar_of(write, type);
        UA_WriteValue value{borrow_node(write.node), UA_ATTRIBUTEID_VALUE, {}, {}};
        UA_Variant_setScalar(&value.value.value, &scalar, &type);
        value.value.hasValue = true;
        UA_WriteRequest out{{}, 1, &value};
        submit(&out, UA_TYPES[UA_TYPES_WRITEREQUEST], UA_TYPES[UA_TYPES_WRITERESPONSE]);
    }
    void operator()(const CreateSubscription& wanted) const {
        UA_CreateSubscriptionRequest out{};
        out.requestedPublishingInterval = static_cast<double>(wanted.interval.count());
        out.requestedLifetimeCount = wanted.lifetime_count;
        out.requestedMaxKeepAliveCount = wanted.keep_alive_count;
        out.maxNotificationsPerPublish = wanted.changes_max;
        out.publishingEnabled = true;
        submit(&out, UA_TYPES[UA_TYPES_CREATESUBSCRIPTIONREQUEST],
               UA_TYPES[UA_TYPES_CREATESUBSCRIPTIONRESPONSE]);
    }
    void operator()(const CreateItems& wanted) const {
        std::vector<UA_MonitoredItemCreateRequest> items;
        items.reserve(wanted.items.size());
        for (const MonitoredItem& item : wanted.items) {
            items.push_back(
                {borrow_read_id(item.node, Attribute::Value),
                 UA_MONITORINGMODE_REPORTING,
                 {item.handle, static_cast<double>(item.sample.count()), {}, item.queue, true}});
        }
        UA_CreateMonitoredItemsRequest out{
            {}, wanted.subscription, UA_TIMESTAMPSTORETURN_BOTH, items.size(), items.data()};
        submit(&out, UA_TYPES[UA_TYPES_CREATEMONITOREDITEMSREQUEST],
               UA_TYPES[UA_TYPES_CREATEMONITOREDITEMSRESPONSE]);
    }
    void operator()(const DeleteItems& unwanted) const {
        std::vector<UA_UInt32> ids = unwanted.ids;
        UA_DeleteMonitoredItemsRequest out{{}, unwanted.subscription, ids.size(), ids.data()};
        submit(&out, UA_TYPES[UA_TYPES_DELETEMONITOREDITEMSREQUEST],
               UA_TYPES[UA_TYPES_DELETEMONITOREDITEMSRESPONSE]);
    }
    void operator()(const Publish& publish) const {
        std::vector<UA_SubscriptionAcknowledgement> acks;
        acks.reserve(publish.acknowledged.size());
        for (const uint32_t sequence : publish.acknowledged)
            acks.push_back({publish.subscription, sequence});
        UA_PublishRequest out{
            {},
            acks.size(),
            acks.empty() ? static_cast<UA_SubscriptionAcknowledgement*>(UA_EMPTY_ARRAY_SENTINEL)
                         : acks.data()};
        submit(&out, UA_TYPES[UA_TYPES_PUBLISHREQUEST], UA_TYPES[UA_TYPES_PUBLISHRESPONSE]);
    }
    void operator()(const Republish& again) const {
        UA_RepublishRequest out{{}, again.subscription, again.sequence};
        submit(&out, UA_TYPES[UA_TYPES_REPUBLISHREQUEST], UA_TYPES[UA_TYPES_REPUBLISHRESPONSE]);
    }

    void operator()(const Browse& browse) const {
        std::vector<UA_BrowseDescription> nodes;
        nodes.reserve(browse.nodes.size());
        for (const NodeId& node : browse.nodes) {
            nodes.push_back({borrow_node(node), UA_BROWSEDIRECTION_FORWARD,
                             UA_NODEID_NUMERIC(0, UA_NS0ID_HIERARCHICALREFERENCES), true,
                             UA_NODECLASS_OBJECT | UA_NODECLASS_VARIABLE, UA_BROWSERESULTMASK_ALL});
        }
        UA_BrowseRequest out{{}, {}, browse.children_max, nodes.size(), nodes.data()};
        submit(&out, UA_TYPES[UA_TYPES_BROWSEREQUEST], UA_TYPES[UA_TYPES_BROWSERESPONSE]);
    }
    void operator()(const BrowseNext& next) const {
        std::vector<UA_ByteString> points(next.continuations.size());
        std::ranges::transform(next.continuations, points.begin(), borrow_text);
        UA_BrowseNextRequest out{{}, next.release, points.size(), points.data()};
        submit(&out, UA_TYPES[UA_TYPES_BROWSENEXTREQUEST], UA_TYPES[UA_TYPES_BROWSENEXTRESPONSE]);
    }
    void operator()(const GetEndpoints& get) const {
        UA_GetEndpointsRequest out{};
        out.endpointUrl = borrow_text(get.url);
        submit(&out, UA_TYPES[UA_TYPES_GETENDPOINTSREQUEST],
               UA_TYPES[UA_TYPES_GETENDPOINTSRESPONSE]);
    }
    void operator()(const CloseSession& /*close*/) const {
        UA_CloseSessionRequest out{{}, true};
        submit(&out, UA_TYPES[UA_TYPES_CLOSESESSIONREQUEST],
               UA_TYPES[UA_TYPES_CLOSESESSIONRESPONSE]);
    }
};

Children children_in(const UA_BrowseResult& result) {
    Children out{
        status_code(result.statusCode), {}, std::string(view_of(result.continuationPoint))};
    for (const UA_ReferenceDescription& each : span_of(result.references, result.referencesSize)) {
        const bool variable = each.nodeClass == UA_NODECLASS_VARIABLE;
        if (each.nodeId.serverIndex != 0 || (!variable && each.nodeClass != UA_NODECLASS_OBJECT))
            continue;
        const std::string_view name = view_of(each.browseName.name);
        out.found.push_back(
            {node_of(each.nodeId.nodeId), std::string(view_of(each.nodeId.namespaceUri)),
             std::string(name.substr(0, kNameBytesMax)), variable, name == "EngineeringUnits"});
    }
    return out;
}

Endpoint endpoint_of(const UA_EndpointDescription& endpoint) {
    Endpoint out{SecurityMode::Invalid, std::string(view_of(endpoint.securityPolicyUri)),
                 std::string(view_of(endpoint.serverCertificate))};
    // The server can send any number for an enumeration.
    uint32_t number = 0;
    std::memcpy(&number, &endpoint.securityMode, sizeof number);
    const std::string_view transport = view_of(endpoint.transportProfileUri);
    if (number <= UA_MESSAGESECURITYMODE_SIGNANDENCRYPT &&
        (transport.empty() || transport.ends_with("/uatcp-uasc-uabinary")))
        out.mode = static_cast<SecurityMode>(number);
    for (const UA_UserTokenPolicy& token :
         span_of(endpoint.userIdentityTokens, endpoint.userIdentityTokensSize)) {
        std::memcpy(&number, &token.tokenType, sizeof number);
        out.tokens.push_back({static_cast<TokenPolicy::Kind>(std::min(number, 2U)),
                              std::string(view_of(token.policyId)),
                              std::string(view_of(token.securityPolicyUri))});
    }
    return out;
}

// Each call is false if the response does not fit its request.
struct ResponseDecoder {
    const void* response;
    Reply& reply;

    template <typename Response, typename Out, typename Convert>
    bool results(std::size_t expected, std::vector<Out>& out, const Convert& convert) const {
        const auto& in = as<Response>(response);
        if (in.resultsSize != expected) return false;
        out.reserve(expected);
        for (const auto& result : span_of(in.results, in.resultsSize))
            out.push_back(convert(result));
        return true;
    }
    bool operator()(const Read& read) const {
        return results<UA_ReadResponse>(read.items.size(), reply.values, read_data_of);
    }
    bool operator()(const Write& /*write*/) const {
        const auto& in = as<UA_WriteResponse>(response);
        if (in.resultsSize == 1) reply.written = status_code(in.results[0]);
        return in.resultsSize == 1;
    }
    bool operator()(const CreateSubscription& wanted) const {
        const auto& in = as<UA_CreateSubscriptionResponse>(response);
        const double keep_alive =
            in.revisedPublishingInterval * std::max(in.revisedMaxKeepAliveCount, 1U);
        if (!(keep_alive >= 0 && keep_alive <= kRevisedMsMax)) return false;
        reply.subscribed = {in.subscriptionId,
                            std::max(Milliseconds(std::lround(keep_alive)), wanted.interval)};
        return true;
    }
    bool operator()(const CreateItems& wanted) const {
        return results<UA_CreateMonitoredItemsResponse>(
            wanted.items.size(), reply.items, [](const UA_MonitoredItemCreateResult& result) {
                const double sample = result.revisedSamplingInterval;
                return CreatedItem{
                    status_code(result.statusCode), result.monitoredItemId,
                    Milliseconds(sample > 0 ? std::lround(std::min(sample, kRevisedMsMax)) : 0),
                    result.revisedQueueSize};
            });
    }
    bool operator()(const Publish& publish) const {
        const auto& in = as<UA_PublishResponse>(response);
        return in.subscriptionId == publish.subscription && notification(in.notificationMessage);
    }

    bool operator()(const Republish& /*again*/) const {
        return notification(as<UA_RepublishResponse>(response).notificationMessage);
    }

    [[nodiscard]] bool notification(const UA_NotificationMessage& message) const {
        Notification& out = reply.notification;
        out = {message.sequenceNumber, message.notificationDataSize == 0};
        for (const UA_ExtensionObject& data :
             span_of(message.notificationData, message.notificationDataSize)) {
            if (data.encoding < UA_EXTENSIONOBJECT_DECODED) return false;
            const auto& [type, content] = data.content.decoded;
            if (type == &UA_TYPES[UA_TYPES_STATUSCHANGENOTIFICATION])
                out.ended = status_code(as<UA_StatusChangeNotification>(content).status);
            if (type != &UA_TYPES[UA_TYPES_DATACHANGENOTIFICATION]) continue;
            const auto& changes = as<UA_DataChangeNotification>(content);
            for (const auto& item : span_of(changes.monitoredItems, changes.monitoredItemsSize))
                out.changes.push_back({item.clientHandle, data_of(item.value)});
        }
        return true;
    }
    bool operator()(const Browse& browse) const {
        return results<UA_BrowseResponse>(browse.nodes.size(), reply.children, children_in);
    }
    bool operator()(const BrowseNext& next) const {
        return next.release || results<UA_BrowseNextResponse>(next.continuations.size(),
                                                              reply.children, children_in);
    }
    bool operator()(const GetEndpoints& /*get*/) const {
        const auto& in = as<UA_GetEndpointsResponse>(response);
        for (const UA_EndpointDescription& endpoint : span_of(in.endpoints, in.endpointsSize))
            reply.endpoints.push_back(endpoint_of(endpoint));
        return true;
    }
    bool operator()(const DeleteItems& /*unwanted*/) const { return true; }
    bool operator()(const CloseSession& /*close*/) const { return true; }
};

}  // namespace

StatusCode status_code(uint32_t bits) {
    if (bits >> 16U == 0) return {bits};
    const std::string_view name = UA_StatusCode_name(bits);
    return {bits, name.starts_with("Unknown ") ? fmt::format("status 0x{:08X}", bits & 0xFFFF0000U)
                                               : std::string(name)};
}

void encode_request(const Request& request, const Submit& submit) {
    std::visit(RequestEncoder{submit}, request);
}

Reply decode_response(const Request& request, const void* response) {
    Reply reply{.status = status_code(as<UA_ResponseHeader>(response).serviceResult)};
    if (reply.status.bad() || std::visit(ResponseDecoder{response, reply}, request)) return reply;
    return {.status = status_code(UA_STATUSCODE_BADUNKNOWNRESPONSE)};
}

}  // namespace quorate::broker::connector::opcua
