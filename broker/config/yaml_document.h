// The one reader of YAML: configuration files, option values and rule files.
//
// Thread: any; pure functions. Errors: InvalidArgument as "FILE:LINE: cause".
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "proto/base/result.h"

namespace YAML {
class Node;
}

namespace quorate::broker {

inline constexpr std::size_t kYamlBytesMax = 64U << 20U;  // also with its aliases expanded
inline constexpr std::size_t kYamlNestingMax = 32;

struct YamlSource {
    std::string_view bytes;  // in any encoding that decode_text() reads
    std::string_view name;   // for messages
    bool lines = true;       // false: messages name no line, as for the value of an option
    // These two stop a large text before its tree is built, which takes far more memory.
    std::size_t values_max = SIZE_MAX;
    // Is asked at each entry of the list under a top-level key. A text refuses the document.
    std::string (*too_many)(std::string_view key, std::size_t entries) = nullptr;
};

// The only document that has content; a null node if there is none. Merge keys (<<) are resolved,
// and top-level keys that start with `x-` are dropped if they define an anchor. Nodes keep their
// lines. A key that is written twice in one mapping is refused.
[[nodiscard]] Result<YAML::Node> read_yaml(const YamlSource& source);

// What read_yaml() refuses, for callers that pass the text on.
[[nodiscard]] Status check_yaml(const YamlSource& source);

// The same as one document in UTF-8, without merge keys or comments. Line numbers change.
[[nodiscard]] Result<std::string> plain_yaml(const YamlSource& source);

}  // namespace quorate::broker
