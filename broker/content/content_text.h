// Content rules from the text of a file, and the files that it names.
//
// Thread: any. Errors: InvalidArgument and Io with file, line and what was expected. One mistake
// refuses the whole file, and so does a file without a rule. Bounded: kContentRulesMax.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>

#include "broker/content/content_rules.h"
#include "proto/base/result.h"

namespace quorate::broker {

inline constexpr std::size_t kContentRulesMax = 10'000;
// What is parsed may be so large, unless its rule says more.
inline constexpr uint64_t kParsedBytesMax = 256U << 10;

struct ContentText {
    std::string_view text;
    std::string_view file;  // for messages, and where the files that it names may be
    // The bytes of a schema or of a descriptor set, by the path that find_named_file() gives.
    std::function<Result<std::string>(const std::string& file)> read;
};

[[nodiscard]] Result<ContentRules> parse_content_rules(const ContentText& from);

}  // namespace quorate::broker
