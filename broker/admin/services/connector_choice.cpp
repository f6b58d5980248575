#include "broker/admin/services/connector_choice.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace quorate::broker {

Result<ConnectorEntry> chosen_connector(const ConnectorTarget& connectors,
                                        const ConnectorChoice& choice) {
    const std::string& name = choice.name;
    const Error absent{ErrorCode::NotFound, fmt::format("connector \"{:.256}\" not found", name)};
    if (choice.text.empty() && !name.empty()) {
        std::optional<ConnectorEntry> entry = connectors.find(name);
        if (!entry) return absent;
        return std::move(*entry);
    }
    const auto parsed = connectors.parse(
        choice.text, choice.file.empty() ? "definition" : choice.file, choice.points);
    if (!parsed.ok()) return parsed.error();
    if (name.empty() && parsed->size() == 1) return parsed->front();
    if (name.empty())
        return Error{ErrorCode::InvalidArgument, "the file has several connectors; name one"};
    const auto found = std::ranges::find(*parsed, name, &ConnectorEntry::name);
    if (found == parsed->end()) return absent;
    return *found;
}

std::string why_unplaced(const ConnectorEntry& entry) {
    if (entry.allowed_nodes.empty()) return "no node is serving";
    return fmt::format("none of its nodes ({:.512}) is running and undrained",
                       fmt::format("{}", fmt::join(entry.allowed_nodes, ", ")));
}

}  // namespace quorate::broker
