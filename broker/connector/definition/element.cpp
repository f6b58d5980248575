#include "broker/connector/definition/element.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>
#include <yaml-cpp/yaml.h>

#include "broker/config/yaml_document.h"
#include "broker/connector/api/dead_letter.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker::connector {
namespace {

constexpr std::size_t kConnectorNameBytesMax = 64;
constexpr std::size_t kMapKeyBytesMax = 128;
constexpr std::size_t kMapKeysMax = 2000;
// Aliases can make a large tree of a short text.
constexpr std::size_t kElementsMax = 1U << 18U;

std::size_t line_of(const YAML::Node& node) {
    return static_cast<std::size_t>(std::max(node.Mark().line, 0)) + 1;
}

bool valid_connector_name(std::string_view name) {
    return !name.empty() && name.size() <= kConnectorNameBytesMax &&
           std::ranges::all_of(name, [](char c) {
               return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                      c == '-' || c == '_' || c == '.';
           });
}

// Copies the connectors of one document.
class ElementCopier {
  public:
    explicit ElementCopier(const DefinitionSource& source) : source_(source) {}

    [[nodiscard]] Result<Element> connector(const YAML::Node& name, const YAML::Node& body) {
        Element out;
        out.line = line_of(name);
        out.key = name.Scalar();
        name_.clear();
        if (!valid_connector_name(out.key)) {
            return error(out, fmt::format("the name of a connector has 1 to {} letters, digits, "
                                          "or the characters - _ .",
                                          kConnectorNameBytesMax));
        }
        name_ = out.key;
        bytes_ = 0;
        if (++connectors_ > kConnectorsMax)
            return error(out, fmt::format("there can be at most {} connectors", kConnectorsMax));
        if (!body.IsMap()) return error(out, "expected a mapping of its keys");
        if (const Status copied = copy(body, out); !copied.ok()) return copied.error();
        return out;
    }

  private:
    [[nodiscard]] Error error(const Element& at, std::string_view cause) const {
        return definition_error(source_, at.line, name_, cause);
    }

    [[nodiscard]] Status copy(const YAML::Node& node, Element& out) {
        bytes_ += out.key.size() + node.Scalar().size() + 1;
        if (bytes_ > kDefinitionBytesMax) {
            return error(out, fmt::format("the definition is larger than the limit of {} KiB",
                                          kDefinitionBytesMax >> 10U));
        }
        if (++elements_ > kElementsMax)
            return error(out, fmt::format("the text has more than {} values", kElementsMax));
        if (node.IsMap()) return copy_map(node, out);
        if (node.IsScalar()) {
            out.type = Element::Type::Scalar;
            out.text = node.Scalar();
            if (!mqtt::valid_utf8(out.text)) return error(out, "expected UTF-8 text without NUL");
        } else if (node.IsSequence()) {
            out.type = Element::Type::List;
            for (const auto& item : node) {
                Element& child = out.children.emplace_back();
                // An empty item has the position of whatever follows it.
                child.line = item.IsNull() ? out.line : line_of(item);
                if (Status copied = copy(item, child); !copied.ok()) return copied;
            }
        }
        return {};
    }

    [[nodiscard]] Status copy_map(const YAML::Node& node, Element& out) {
        out.type = Element::Type::Map;
        for (const auto& item : node) {
            Element& child = out.children.emplace_back();
            child.line = line_of(item.first);
            child.key = item.first.Scalar();
            if (child.key.empty() || child.key.size() > kMapKeyBytesMax ||
                !mqtt::valid_utf8(child.key)) {
                return error(child, fmt::format("expected a key of 1 to {} bytes of UTF-8; inside "
                                                "[] or {{}}, put a value with ${{...}} in quotes",
                                                kMapKeyBytesMax));
            }
            if (out.children.size() > kMapKeysMax)
                return error(child, fmt::format("a mapping has at most {} keys", kMapKeysMax));
            if (Status copied = copy(item.second, child); !copied.ok()) return copied;
        }
        return {};
    }

    const DefinitionSource& source_;
    std::size_t connectors_ = 0;
    std::string name_;
    std::size_t bytes_ = 0;  // of this connector
    std::size_t elements_ = 0;
};

// The value of the top-level key; a null node if there is none.
Result<YAML::Node> connectors_node(const DefinitionSource& source, const YAML::Node& root) {
    const auto error = [&source](const YAML::Node& at, std::string_view cause) {
        return definition_error(source, line_of(at), {}, cause);
    };
    if (root.IsNull()) return YAML::Node();
    if (!root.IsMap()) return error(root, "expected a mapping with the key connectors");
    std::optional<YAML::Node> found;
    for (const auto& item : root) {
        if (item.first.Scalar() != "connectors") {
            if (source.configuration) continue;
            return error(item.first,
                         fmt::format("unknown key {}; definitions stand below the key connectors",
                                     shown_key(item.first.Scalar())));
        }
        if (!item.second.IsMap() && !item.second.IsNull())
            return error(item.first, "connectors: expected a mapping from names to definitions");
        found.emplace(item.second);
    }
    return found.value_or(YAML::Node());
}

}  // namespace

Error definition_error(const DefinitionSource& source, std::size_t line, std::string_view connector,
                       std::string_view cause) {
    std::string place(source.file);
    if (source.places.empty()) {
        place += fmt::format(":{}", line);
    } else if (line <= source.places.size() && !source.places[line - 1].empty()) {
        place = source.places[line - 1];
    }
    if (!connector.empty()) place += fmt::format(": connector {}", connector);
    return {ErrorCode::InvalidArgument, fmt::format("{}: {}", place, cause)};
}

std::string shown_key(std::string_view key) {
    constexpr std::size_t kShownKeyBytesMax = 64;
    const std::size_t size = std::min(key.find_first_of(":="), kShownKeyBytesMax - 1) + 1;
    return printable(key, size) + (key.size() > size ? "..." : "");
}

Result<std::vector<Element>> read_elements(const DefinitionSource& source) {
    const Result<YAML::Node> root = read_yaml({source.bytes, source.file, source.places.empty()});
    if (!root.ok()) return root.error();
    const Result<YAML::Node> connectors = connectors_node(source, *root);
    if (!connectors.ok()) return connectors.error();
    std::vector<Element> out;
    ElementCopier copier(source);
    for (const auto& item : *connectors) {
        Result<Element> connector = copier.connector(item.first, item.second);
        if (!connector.ok()) return connector.error();
        out.push_back(std::move(connector).value());
    }
    if (out.empty() && !source.configuration)
        return definition_error(source, 1, {}, "expected a definition below the key connectors");
    return out;
}

}  // namespace quorate::broker::connector
