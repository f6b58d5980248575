#include "broker/ctl/browse_output.h"

#include <algorithm>
#include <array>
#include <cctype>

#include <quorate/v1/connectors.pb.h>

#include <fmt/format.h>

#include "broker/ctl/text.h"
#include "proto/base/ascii.h"

namespace quorate::ctl {
namespace {

using BrowsedEntry = v1::ConnectorBrowseReply::Entry;

// One long text would widen its column in every row.
std::string browsed_cell(const std::string& text) {
    constexpr std::size_t kCellBytesMax = 60;
    if (text.size() <= kCellBytesMax) return text.empty() ? "-" : text;
    std::size_t end = kCellBytesMax - 3;
    while (end > 0 && (static_cast<unsigned char>(text[end]) & 0xC0U) == 0x80U)
        --end;
    return text.substr(0, end) + "...";
}

// Quoted unless every YAML parser reads it as this text.
std::string point_name_yaml(const std::string& name) {
    constexpr std::array kYamlWords{"null", "true", "false", "yes", "no", "on", "off", "y", "n"};
    const auto is_name = [&name](const char* word) { return equals_without_case(name, word); };
    const bool plain = std::isalpha(static_cast<unsigned char>(name[0])) != 0 &&
                       std::ranges::none_of(kYamlWords, is_name);
    return plain ? name : '"' + name + '"';
}

}  // namespace

Rows browse_rows(const v1::ConnectorBrowseReply& reply, const Output& form) {
    if (!form.for_people()) {
        return columns_of(
            reply, {"address", "depth", "name", "type", "unit", "value", "writable", "error"},
            form);
    }
    constexpr uint32_t kIndentedLevelsMax = 16;
    const bool errors = std::ranges::any_of(
        reply.entries(), [](const BrowsedEntry& each) { return !each.error().empty(); });
    Rows out{{"NAME", "ADDRESS", "TYPE", "UNIT", "VALUE", "WRITABLE"}, {}, {}};
    if (errors) out.titles.emplace_back("ERROR");
    for (const BrowsedEntry& entry : reply.entries()) {
        const std::size_t level = std::clamp(entry.depth(), 1U, kIndentedLevelsMax) - 1;
        const char* const read_only = entry.point_keys().empty() ? "-" : "no";
        out.rows.push_back({std::string(2 * level, ' ') + browsed_cell(entry.name()),
                            entry.address(), browsed_cell(entry.type()), browsed_cell(entry.unit()),
                            browsed_cell(entry.value()), entry.writable() ? "yes" : read_only});
        if (errors) out.rows.back().push_back(entry.error().empty() ? "-" : entry.error());
    }
    return out;
}

std::string points_yaml(const v1::ConnectorBrowseReply& reply) {
    std::vector<std::pair<std::string, std::string>> devices;  // with their lines
    for (const BrowsedEntry& entry : reply.entries()) {
        if (entry.point_keys().empty()) continue;
        auto device = std::ranges::find_if(
            devices, [&entry](const auto& each) { return each.first == entry.device(); });
        if (device == devices.end()) device = devices.insert(device, {entry.device(), ""});
        device->second +=
            fmt::format("{:{}}- {{name: {}, {}}}\n", "", entry.device().empty() ? 8 : 12,
                        point_name_yaml(entry.point_name()), entry.point_keys());
    }
    std::string out;
    for (const auto& [device, lines] : devices) {
        if (devices.size() > 1) out += fmt::format("{:12}# device {}\n", "", escaped(device));
        out += lines;
    }
    // Inside quotes, YAML reads an escape as the character.
    return escaped_lines(out);
}

}  // namespace quorate::ctl
