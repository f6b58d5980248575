// The requests and replies of a session as plain values, so that no decision needs the library.
//
// Spec: OPC 10000-4.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "broker/connector/gateway/point_value.h"
#include "broker/connector/opcua/address.h"
#include "broker/connector/opcua/request_limit.h"

namespace quorate::broker::connector::opcua {

using gateway::kNever;
using gateway::Milliseconds;
using gateway::Now;
using gateway::PointValue;

inline constexpr uint32_t kNamespaceArray = 2255;

struct StatusCode {
    uint32_t bits = 0;
    std::string name{};  // such as BadNodeIdUnknown; empty for Good

    [[nodiscard]] bool bad() const { return (bits >> 31U) != 0; }
    [[nodiscard]] bool uncertain() const { return (bits >> 30U) == 1; }
    // These two are faults of a request, and say nothing about its nodes.
    [[nodiscard]] bool too_large() const {
        return name == "BadTooManyOperations" || name == "BadRequestTooLarge" ||
               name == "BadTcpMessageTooLarge";
    }
    [[nodiscard]] bool busy() const {
        return name == "BadTooManyOperations" || name == "BadServerTooBusy" ||
               name == "BadTcpServerTooBusy";
    }
    // Of a request, or of one of its values.
    [[nodiscard]] bool answer_too_large() const {
        return name == "BadResponseTooLarge" || name == "BadEncodingLimitsExceeded";
    }
    // The server's queue has dropped values before this one.
    [[nodiscard]] bool overflow() const { return (bits & 0xC80U) == 0x480U; }
};

// By their node IDs. Only those that can be written.
enum class Builtin : uint8_t {
    Other = 0,
    Boolean = 1,
    SByte = 2,
    Byte = 3,
    Int16 = 4,
    UInt16 = 5,
    Int32 = 6,
    UInt32 = 7,
    Int64 = 8,
    UInt64 = 9,
    Float = 10,
    Double = 11,
    String = 12,
    DateTime = 13,
    ByteString = 15,
    LocalizedText = 21,
};

struct DataValue {
    StatusCode status{};
    Result<PointValue> value = Error{};  // an error: it has no form as a reading
    std::optional<Milliseconds> time{};  // of the source, else of the server
    Builtin type = Builtin::Other;
    bool array = false;
    // The rest is set only for a read.
    std::string type_name{};
    std::optional<NodeId> node{};      // a value of that type
    std::vector<std::string> texts{};  // of an array of strings, or the symbol of a unit
};

enum class Attribute : uint8_t { Value = 13, DataType = 14, ValueRank = 15, UserAccessLevel = 18 };

struct ReadItem {
    NodeId node;
    Attribute attribute = Attribute::Value;
};
struct Read {
    std::vector<ReadItem> items;
    Milliseconds max_age{0};  // of a value from the server's cache
};

// `value` is a bool, an int64_t or a uint64_t by the type's sign, a double, or a string. A DateTime
// is an int64_t of 100 ns since 1970.
struct Write {
    NodeId node;
    Builtin type = Builtin::Other;
    PointValue value;
};

struct CreateSubscription {
    Milliseconds interval{0};
    uint32_t keep_alive_count = 1;
    uint32_t lifetime_count = 3;
    uint32_t changes_max = 0;  // of one notification
};
struct MonitoredItem {
    NodeId node;
    uint32_t handle = 0;
    Milliseconds sample{0};
    uint32_t queue = 1;
};
struct CreateItems {
    uint32_t subscription = 0;
    std::vector<MonitoredItem> items;
};
struct DeleteItems {
    uint32_t subscription = 0;
    std::vector<uint32_t> ids;
};
struct Publish {
    uint32_t subscription = 0;
    std::vector<uint32_t> acknowledged;
};

struct Republish {
    uint32_t subscription = 0;
    uint32_t sequence = 0;
};

// Of objects and variables, along hierarchical references.
struct Browse {
    std::vector<NodeId> nodes;
    uint32_t children_max = 0;  // of each; a server may ignore it
};
struct BrowseNext {
    std::vector<std::string> continuations;
    bool release = false;
};

struct GetEndpoints {
    std::string url;
};
struct CloseSession {};

using Request = std::variant<Read, Write, CreateSubscription, CreateItems, DeleteItems, Publish,
                             Republish, Browse, BrowseNext, GetEndpoints, CloseSession>;

struct Subscribed {
    uint32_t id = 0;
    Milliseconds keep_alive{0};  // as the server has revised it
};
struct CreatedItem {
    StatusCode status;
    uint32_t id = 0;
    Milliseconds sample{0};  // as the server has revised it
    uint32_t queue = 0;      // the same
};
struct Change {
    uint32_t handle = 0;
    DataValue data;
};
struct Notification {
    uint32_t sequence = 0;  // of a keep-alive: that of the next notification
    bool keep_alive = false;
    std::vector<Change> changes{};
    std::optional<StatusCode> ended{};
};

struct Child {
    NodeId node;
    std::string uri{};  // if not empty, it replaces the index of `node`
    std::string name{};
    bool variable = false;
    bool is_unit = false;  // the property EngineeringUnits
};
struct Children {
    StatusCode status{};
    std::vector<Child> found{};
    std::string continuation{};
};

enum class SecurityMode : uint8_t { Invalid, None, Sign, SignAndEncrypt };
struct TokenPolicy {
    enum class Kind : uint8_t { Anonymous, UserName, Other };

    Kind kind = Kind::Other;
    std::string id{};
    std::string policy{};  // a URI; empty: that of the endpoint
};
struct Endpoint {
    SecurityMode mode = SecurityMode::Invalid;
    std::string policy{};       // a URI
    std::string certificate{};  // DER; its issuers may follow
    std::vector<TokenPolicy> tokens{};
};

// Unless `status` is bad, the member for its request has one result for each operation.
struct Reply {
    uint64_t ticket = 0;
    StatusCode status{};
    bool undecodable = false;  // `status` is bad, and the connection ends because of it
    std::vector<DataValue> values{};
    StatusCode written{};
    Subscribed subscribed{};
    std::vector<CreatedItem> items{};
    Notification notification{};
    std::vector<Children> children{};
    std::vector<Endpoint> endpoints{};
};

// Why a session or its channel has ended.
struct Loss {
    std::string cause;
    bool garbled = false;     // by an answer that is undecodable or too large; the server works
    bool of_channel = false;  // the server may still have the session
    bool silent = false;      // nothing has been answered for the time-out
};

struct ServerFacts {
    Namespaces namespaces{};
    std::size_t reads_max = kOperationsMax;
    std::size_t items_max = kOperationsMax;
    std::size_t browses_max = kOperationsMax;
};

// One session. It repeats no write, and has no time-outs: a reply can come at any time, or never.
class Services {
  public:
    virtual ~Services() = default;

    // The ticket of its reply. Tickets rise from 1. A failure ends the channel.
    virtual uint64_t send(Request request) = 0;
    // A request would reach the socket at once.
    [[nodiscard]] virtual bool can_send() const = 0;
    [[nodiscard]] virtual const ServerFacts& facts() const = 0;
    [[nodiscard]] virtual RequestLimit& limit() = 0;
};

}  // namespace quorate::broker::connector::opcua
