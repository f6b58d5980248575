#include "broker/connector/definition/newer_keys.h"

#include <algorithm>

namespace quorate::broker::connector {
namespace {

bool has_newer_key(const Element& parent, std::string_view path, const KeyPattern& key) {
    const std::size_t dot = path.find('.');
    const std::string_view first = path.substr(0, dot);
    return std::ranges::any_of(parent.children, [&](const Element& child) {
        if (first != "*" && first != child.key) return false;
        if (dot != std::string_view::npos) return has_newer_key(child, path.substr(dot + 1), key);
        return key.holds == nullptr || key.holds(child);
    });
}

}  // namespace

NewerKey newest_key(const Element& connector, std::span<const KeyPattern> keys) {
    NewerKey newest;
    for (const KeyPattern& key : keys) {
        if (key.level <= newest.level || !has_newer_key(connector, key.path, key)) continue;
        newest = {key.level, std::string(key.path)};
        if (key.when != nullptr) newest.text.append(" ").append(key.when);
    }
    return newest;
}

}  // namespace quorate::broker::connector
