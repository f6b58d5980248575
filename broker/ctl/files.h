// The files that commands read and write. The path "-" is standard input or standard output.
//
// Thread: main. Errors: a Refusal that names the file.
#pragma once

#include <cstdio>
#include <memory>
#include <string>
#include <string_view>

#include "broker/ctl/request.h"
#include "proto/base/result.h"
#include "proto/base/unique_fd.h"

namespace quorate::ctl {

using InputFile = std::unique_ptr<std::FILE, int (*)(std::FILE*)>;

// For messages: the path, or "standard input".
[[nodiscard]] std::string input_name(const std::string& path);
// With the text of errno.
[[nodiscard]] Refusal file_error(const std::string& path, ExitCode code = ExitCode::Failure);
// Null on failure, with errno set.
[[nodiscard]] InputFile open_input(const std::string& path);
// The whole content. An empty path is standard input too.
[[nodiscard]] Answer<std::string> read_input(const std::string& path, std::size_t bytes_max);
// The same, decoded by decode_text.
[[nodiscard]] Answer<std::string> read_text_input(const std::string& path, std::size_t bytes_max);
// By decode_text, and checked: the API carries only UTF-8. `name` is for errors.
[[nodiscard]] Result<std::string> utf8_text(std::string_view bytes, std::string_view name);
// The first line, by read_secret_line.
[[nodiscard]] Answer<std::string> read_secret_input(const std::string& path, std::size_t bytes_max);
// A path that this process and its children can read more than once. Standard input is copied to
// a temporary file, which lasts until the process exits.
[[nodiscard]] Answer<std::string> rereadable(const std::string& path);
// The new file to write: `request.file`, or `name` in it if that is a directory.
[[nodiscard]] Answer<std::string> output_path(const Request& request, const std::string& name);
// Refuses what creating the file would, or with `replaces` what replace_content() would.
[[nodiscard]] std::optional<Refusal> check_writable(const std::string& path, bool replaces);
// Held from reading a file until it is replaced, so that no change of another process is lost.
[[nodiscard]] UniqueFd lock_directory_of(const std::string& path);
// Replaces the content of an existing file in one step, and keeps its mode. A link stays a link.
[[nodiscard]] std::optional<Refusal> replace_content(const std::string& path,
                                                     std::string_view content);

}  // namespace quorate::ctl
