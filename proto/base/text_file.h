// The one reader of the text files that operators write: encodings, line ends, lines and words.
//
// Thread: any. Errors: Io when a file cannot be read; InvalidArgument as "FILE:LINE: cause".
#pragma once

#include <cstddef>
#include <cstdio>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/result.h"

namespace quorate {

// The bytes of a file, unchanged. A file above `bytes_max` is refused without being read whole.
[[nodiscard]] Result<std::string> read_file_bytes(const std::string& file, std::size_t bytes_max);

// UTF-8 without a byte order mark and with LF line ends, from UTF-8 or UTF-16 with LF, CR LF or CR.
// Bytes that are not UTF-8 pass unchanged; NUL is refused. `file` is for messages.
[[nodiscard]] Result<std::string> decode_text(std::string_view bytes, std::string_view file);

// read_file_bytes, then decode_text.
[[nodiscard]] Result<std::string> read_text_file(const std::string& file, std::size_t bytes_max);

// A password or a token: the first line, as UTF-8, without a byte order mark and without its line
// end. Blanks and # belong to it. Does not wait for input behind that line.
[[nodiscard]] Result<std::string> read_secret_line(std::FILE& in, std::string_view file,
                                                   std::size_t bytes_max);
[[nodiscard]] Result<std::string> read_secret_line(const std::string& file, std::size_t bytes_max);

// Without leading and trailing spaces and tabs.
[[nodiscard]] std::string_view trim_blanks(std::string_view text);
// Empty fields too, so there is at least one.
[[nodiscard]] std::vector<std::string_view> split_fields(std::string_view text, char separator);

inline constexpr std::size_t kLineBytesMax = 128U << 10U;  // holds the longest MQTT string

struct TextLine {
    std::string_view file;
    std::size_t number = 0;     // from 1
    std::string_view text;      // trimmed, never empty; valid during the call
    std::string_view indent{};  // the blanks before `text`

    // "FILE:LINE: cause"
    [[nodiscard]] Error error(std::string_view cause) const;
};

// Decodes `bytes` and calls `take` for each line that is neither blank nor a # comment, until it
// fails. The decoded copy is wiped, since lines may hold secrets.
[[nodiscard]] Status for_each_line(std::string_view bytes, std::string_view file,
                                   const std::function<Status(const TextLine&)>& take);

struct Word {
    std::string text;
    bool quoted = false;
};

// Splits at blanks. A word that starts with " or ' runs to the matching quote, which is written
// twice to stand for itself. An unquoted word that starts with # begins a comment.
[[nodiscard]] Result<std::vector<Word>> split_words(const TextLine& line);

}  // namespace quorate
