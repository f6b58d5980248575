// The text forms of a server's URL and of node IDs.
//
// Pure. Errors: nothing for a malformed text. Spec: OPC 10000-6 §5.1.12.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::broker::connector::opcua {

inline constexpr std::size_t kAddressBytesMax = 4096;
inline constexpr std::string_view kNodeForms =
    "a node ID such as nsu=urn:press;s=Force, ns=3;i=1002 or i=2258";

struct Url {
    std::string text;
    std::string host;
    uint16_t port = 4840;
};
[[nodiscard]] std::optional<Url> parse_url(std::string_view text);

// Valid in one session, since a server may renumber its namespaces.
struct NodeId {
    enum class Kind : uint8_t { Numeric, String, Guid, Opaque };

    uint16_t index = 0;  // of its namespace
    Kind kind = Kind::Numeric;
    uint32_t number = 0;
    std::string bytes{};  // a GUID has 16, in the order of its text

    std::strong_ordering operator<=>(const NodeId&) const = default;
};

// In the namespace of the standard.
[[nodiscard]] inline NodeId standard_node(uint32_t number) {
    return {.number = number};
}

struct NodeAddress {
    std::string uri;  // of its namespace; empty: `id` has the index
    NodeId id;

    bool operator==(const NodeAddress&) const = default;
};
[[nodiscard]] std::optional<NodeAddress> parse_node(std::string_view text);
[[nodiscard]] std::string node_text(const NodeAddress& address);

using Namespaces = std::vector<std::string>;  // URIs by index

// Nothing: the server lacks its namespace.
[[nodiscard]] std::optional<NodeId> locate(const NodeAddress& address,
                                           const Namespaces& namespaces);
// With a URI, unless it is in namespace 0 or in one that has none.
[[nodiscard]] NodeAddress address_of(NodeId id, const Namespaces& namespaces);

}  // namespace quorate::broker::connector::opcua
