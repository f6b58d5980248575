// What is made of the command table: --help, a reference for people, a manual page, and what
// shells complete. All of them say what the command line takes, because they are made of it.
//
// Pure. Thread: any. Errors: none. Spec: operations §2 (completion, reference).
#pragma once

#include <string>
#include <vector>

#include "broker/ctl/command.h"

namespace quorate::ctl {

// "quoratectl node drain NODE"
[[nodiscard]] std::string usage(const Command& command);
[[nodiscard]] std::string help_text(const std::vector<Command>& commands, const Command& command);
// Markdown, as docs/reference/quoratectl.md has it.
[[nodiscard]] std::string reference(const std::vector<Command>& commands);
// For man(1), section 1.
[[nodiscard]] std::string manual_page(const std::vector<Command>& commands,
                                      const std::string& version);
// A script that bash, zsh or fish reads when it starts.
[[nodiscard]] std::string completion(const std::vector<Command>& commands,
                                     const std::string& shell);

}  // namespace quorate::ctl
