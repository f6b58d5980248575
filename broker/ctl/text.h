// Text for people: escaping, units, ordering and spelling suggestions.
//
// Pure. Thread: any. Errors: none.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::ctl {

// Writes control, line separator and bidirectional characters and invalid UTF-8 as \n, \x1b or
// \u202e, so that a client's text can neither look like another row nor control a terminal.
[[nodiscard]] std::string escaped(std::string_view text);
// The same, but keeps tabs and line ends. JSON and YAML keep their meaning.
[[nodiscard]] std::string escaped_lines(std::string_view text);

// "512B", "1.5KiB", "96GiB"
[[nodiscard]] std::string human_bytes(uint64_t bytes);
// "1 node", "2 nodes"
[[nodiscard]] std::string counted(uint64_t count, std::string_view noun);
// Compares runs of digits as numbers: shard-2 sorts before shard-10.
[[nodiscard]] bool natural_less(std::string_view left, std::string_view right);
[[nodiscard]] std::string replaced(std::string_view text, char what, std::string_view with);
// Without empty parts.
[[nodiscard]] std::vector<std::string> split(std::string_view text, char separator);
// The known words that `word` most likely stands for, by synonym, prefix or spelling.
[[nodiscard]] std::vector<std::string> suggestions(std::string_view word,
                                                   const std::vector<std::string>& known);

}  // namespace quorate::ctl
