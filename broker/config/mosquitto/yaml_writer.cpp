#include "broker/config/mosquitto/yaml_writer.h"

#include <utility>

#include <fmt/format.h>

namespace quorate::broker::mosquitto_conf {

std::string yaml_string(std::string_view text) {
    std::string out = "\"";
    for (const char c : text) {
        if (c == '"' || c == '\\') out += '\\';
        out += c;
    }
    return out + '"';
}

std::string yaml_path(std::string_view path) {
    std::string out = path.starts_with('~') ? "./" : "";
    for (std::size_t i = 0; i < path.size(); ++i) {
        if (path.substr(i).starts_with("${")) out += '$';
        out += path[i];
    }
    return yaml_string(out);
}

void YamlWriter::section(std::string_view name) {
    unwritten_section_ = name;
    group_.clear();
    indent_ = "  ";
}

void YamlWriter::item(std::string_view key, std::string_view value, const Setting* from) {
    line(fmt::format("  - {}: {}", key, value), from, true);
    group_.clear();
    indent_ = "    ";
}

void YamlWriter::put(std::string_view key, std::string_view value, const Setting* from) {
    const std::size_t dot = key.find('.');
    const std::string_view group = dot == std::string_view::npos ? "" : key.substr(0, dot);
    if (!group.empty() && group != group_) line(fmt::format("{}{}:", indent_, group), from, false);
    group_ = group;
    line(fmt::format("{}{}{}: {}", indent_, group.empty() ? "" : "  ", key.substr(dot + 1), value),
         from, true);
}

void YamlWriter::nested(unsigned depth, std::string_view text, const Setting* from) {
    line(std::string(std::size_t{2} * depth, ' ').append(text), from, true);
}

void YamlWriter::comment(std::string_view text) {
    line(fmt::format("{}# {}", indent_, text), nullptr, false);
}

void YamlWriter::line(std::string_view text, const Setting* from, bool cite) {
    if (!unwritten_section_.empty()) {
        body_.yaml += fmt::format("\n{}:\n", std::exchange(unwritten_section_, {}));
        body_.places.insert(body_.places.end(), 2, file_);
    }
    body_.yaml += text;
    if (cite && from != nullptr) {
        body_.yaml += fmt::format("  # {} ({})", from->written_name(),
                                  from->place.substr(from->place.rfind('/') + 1));
    }
    body_.yaml += '\n';
    body_.places.push_back(from != nullptr ? from->place : file_);
}

ConvertedConfig YamlWriter::finish(std::vector<std::string> warnings) const {
    std::vector<std::string> heading = {"# Quorate configuration, converted from " + file_};
    if (!warnings.empty()) heading.insert(heading.end(), {"#", "# Differences from mosquitto:"});
    for (const std::string& each : warnings)
        heading.push_back("#   " + each);
    ConvertedConfig out{{}, std::vector(heading.size(), file_), std::move(warnings)};
    for (const std::string& each : heading)
        out.yaml += each + '\n';
    out.yaml += body_.yaml;
    out.places.insert(out.places.end(), body_.places.begin(), body_.places.end());
    return out;
}

}  // namespace quorate::broker::mosquitto_conf
