// A definition as a tree of bounded size, with the marks that reading it leaves. Private to this
// folder.
//
// Thread: one. Errors: InvalidArgument as "FILE:LINE: connector NAME: cause".
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "broker/connector/definition/definition.h"

namespace quorate::broker::connector {

struct Element {
    enum class Type : uint8_t { Null, Scalar, List, Map };

    Type type = Type::Null;
    std::size_t line = 1;  // of its key, if it has one
    std::string key;
    std::string text;
    std::vector<Element> children;

    bool asked = false;
    bool expanded = false;                     // its text was read as a template
    bool key_expanded = false;                 // and its key
    bool ordered = false;                      // a map whose order the reader has seen
    std::set<std::string, std::less<>> known;  // the keys that the reader looked for in this map
};

// One for each connector, with its name as the key. Keys are unique, and all texts are UTF-8
// without NUL.
[[nodiscard]] Result<std::vector<Element>> read_elements(const DefinitionSource& source);

// `connector` may be empty.
[[nodiscard]] Error definition_error(const DefinitionSource& source, std::size_t line,
                                     std::string_view connector, std::string_view cause);

// A key for a message. It ends at a colon or an equals sign, because a secret may follow.
[[nodiscard]] std::string shown_key(std::string_view key);

// Definition::text of a connector that was read without a mistake.
[[nodiscard]] std::string canonical_text(const Element& connector);

}  // namespace quorate::broker::connector
