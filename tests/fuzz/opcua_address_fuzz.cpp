// libFuzzer target: any bytes as an OPC UA URL and as a node ID.
// Oracle: a URL has its host and a port, and the text of a node ID names the same node.
#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "broker/connector/opcua/address.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    namespace opcua = quorate::broker::connector::opcua;
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    if (const auto url = opcua::parse_url(text)) {
        if (url->host.empty() || url->port == 0 || text.find(url->host) == text.npos) std::abort();
    }
    const auto node = opcua::parse_node(text);
    if (!node) return 0;
    const std::string printed = opcua::node_text(*node);
    if (printed.size() <= opcua::kAddressBytesMax && opcua::parse_node(printed) != node)
        std::abort();
    return 0;
}
