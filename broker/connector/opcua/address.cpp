#include "broker/connector/opcua/address.h"

#include <algorithm>
#include <array>
#include <utility>

#include "broker/connector/gateway/keys.h"
#include "proto/base/base64.h"
#include "proto/base/hex.h"
#include "proto/base/number.h"

namespace quorate::broker::connector::opcua {
namespace {

constexpr std::array<std::size_t, 4> kGuidDashes{8, 13, 18, 23};

std::optional<std::string> guid_bytes(std::string_view text) {
    constexpr std::size_t kGuidTextBytes = 36;
    if (text.size() != kGuidTextBytes) return std::nullopt;
    std::string digits;
    for (std::size_t at = 0; at < text.size(); ++at) {
        if (std::ranges::count(kGuidDashes, at) == 0) {
            digits += text[at];
        } else if (text[at] != '-') {
            return std::nullopt;
        }
    }
    return decode_hex(digits);
}

bool read_identifier(std::string_view text, NodeId& id) {
    if (text.size() < 3 || text[1] != '=') return false;
    const std::string_view value = text.substr(2);
    std::optional<std::string> bytes;
    if (text[0] == 'i') return read_number(value, id.number);
    if (text[0] == 's') {
        id.kind = NodeId::Kind::String;
        bytes = value;
    } else if (text[0] == 'g') {
        id.kind = NodeId::Kind::Guid;
        bytes = guid_bytes(value);
    } else if (text[0] == 'b') {
        id.kind = NodeId::Kind::Opaque;
        bytes = decode_base64(value, Base64::Padded);
    }
    if (bytes) id.bytes = std::move(*bytes);
    return !id.bytes.empty();
}

std::string identifier_text(const NodeId& id) {
    switch (id.kind) {
        case NodeId::Kind::Numeric:
            return "i=" + std::to_string(id.number);
        case NodeId::Kind::String:
            return "s=" + id.bytes;
        case NodeId::Kind::Opaque:
            return "b=" + encode_base64(id.bytes, Base64::Padded);
        case NodeId::Kind::Guid:
            break;
    }
    std::string text = encode_hex(id.bytes);
    for (const std::size_t at : kGuidDashes)
        text.insert(at, 1, '-');
    return "g=" + text;
}

}  // namespace

std::optional<Url> parse_url(std::string_view text) {
    constexpr std::string_view kScheme = "opc.tcp://";
    const auto is_visible = [](char c) { return c >= ' ' && c <= '~'; };
    if (!text.starts_with(kScheme) || text.size() >= kAddressBytesMax ||
        !std::ranges::all_of(text, is_visible))
        return std::nullopt;
    Url url{std::string(text), {}};
    text.remove_prefix(kScheme.size());
    if (!gateway::parse_host_port(text.substr(0, text.find('/')), url.host, url.port))
        return std::nullopt;
    return url;
}

std::optional<NodeAddress> parse_node(std::string_view text) {
    if (text.size() > kAddressBytesMax) return std::nullopt;
    NodeAddress address;
    if (text.starts_with("ns")) {
        const std::size_t end = text.find(';');
        if (end == std::string_view::npos) return std::nullopt;
        const std::string_view name = text.substr(0, end);
        if (name.starts_with("nsu=") && name.size() > 4) {
            address.uri = percent_decoded(name.substr(4));
        } else if (!name.starts_with("ns=") || !read_number(name.substr(3), address.id.index)) {
            return std::nullopt;
        }
        text.remove_prefix(end + 1);
    }
    if (!read_identifier(text, address.id)) return std::nullopt;
    return address;
}

std::string node_text(const NodeAddress& address) {
    std::string text;
    if (!address.uri.empty()) {
        text = "nsu=";
        append_percent_encoded(text, address.uri,
                               [](char c) { return c >= ' ' && c <= '~' && c != ';' && c != '%'; });
        text += ';';
    } else if (address.id.index != 0) {
        text = "ns=" + std::to_string(address.id.index) + ";";
    }
    return text + identifier_text(address.id);
}

std::optional<NodeId> locate(const NodeAddress& address, const Namespaces& namespaces) {
    if (address.uri.empty()) return address.id;
    const auto found = std::ranges::find(namespaces, address.uri);
    const auto index = found - namespaces.begin();
    if (found == namespaces.end() || index > UINT16_MAX) return std::nullopt;
    NodeId id = address.id;
    id.index = static_cast<uint16_t>(index);
    return id;
}

NodeAddress address_of(NodeId id, const Namespaces& namespaces) {
    if (id.index == 0 || id.index >= namespaces.size()) return {{}, std::move(id)};
    const std::string& uri = namespaces[id.index];
    // A URI that stands twice would lead to its first index.
    if (uri.empty() || std::ranges::find(namespaces, uri) - namespaces.begin() != id.index)
        return {{}, std::move(id)};
    id.index = 0;
    return {uri, std::move(id)};
}

}  // namespace quorate::broker::connector::opcua
