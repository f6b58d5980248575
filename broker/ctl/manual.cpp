#include "broker/ctl/manual.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace quorate::ctl {
namespace {

std::string usage(const CommandHelp& command) {
    std::string out = command.path.empty() ? "quoratectl" : "quoratectl " + command.path;
    for (const OptionHelp& option : command.options) {
        if (option.positional()) out += " " + option.names.front();
    }
    return out;
}

// "-o, --output FORM", and what it may be.
std::string written(const OptionHelp& option) {
    std::string out = fmt::format("{}", fmt::join(option.names, ", "));
    if (!option.type.empty() && !option.positional()) out += " " + option.type;
    return out;
}

std::string explained(const OptionHelp& option) {
    if (option.values.empty()) return option.about;
    return fmt::format("{}: {}", option.about, fmt::join(option.values, ", "));
}

std::string in_markdown(const std::string& text) {
    std::string out;
    for (const char c : text) {
        if (c == '|') out += '\\';
        out += c;
    }
    return out;
}

std::string in_roff(const std::string& text) {
    // A line that begins so would be a request.
    std::string out = text.starts_with('.') || text.starts_with('\'') ? "\\&" : "";
    for (const char c : text) {
        if (c == '\\') {
            out += "\\e";
        } else if (c == '-') {
            out += "\\-";
        } else {
            out += c;
        }
    }
    return out;
}

// Within single quotes of a shell.
std::string shell_quoted(const std::string& text) {
    std::string out = "'";
    for (const char c : text) {
        if (c == '\'') {
            out += "'\\''";
        } else {
            out += c;
        }
    }
    return out + "'";
}

std::string parent_of(const std::string& path) {
    const std::size_t end = path.rfind(' ');
    return end == std::string::npos ? "" : path.substr(0, end);
}

std::string last_word(const std::string& path) {
    return path.substr(path.rfind(' ') + 1);
}

std::vector<std::string> words_below(const std::vector<CommandHelp>& commands,
                                     const std::string& path) {
    std::vector<std::string> out;
    for (const CommandHelp& each : commands) {
        if (!each.path.empty() && parent_of(each.path) == path) out.push_back(last_word(each.path));
    }
    return out;
}

// What may follow a command: words below it, its options, and those that are always allowed.
std::vector<std::string> words_after(const std::vector<CommandHelp>& commands,
                                     const CommandHelp& command) {
    std::vector<std::string> out = words_below(commands, command.path);
    const auto add = [&out](const CommandHelp& from) {
        for (const OptionHelp& option : from.options) {
            if (option.positional()) {
                out.insert(out.end(), option.values.begin(), option.values.end());
            } else {
                out.push_back(option.names.back());
            }
        }
    };
    add(command);
    if (!command.path.empty()) add(commands.front());
    return out;
}

// Walks the words before the cursor down the tree; a word that leads nowhere is a value.
std::string bash_script(const std::vector<CommandHelp>& commands) {
    std::string known;
    std::string answers;
    std::string values;
    for (const CommandHelp& command : commands) {
        if (!command.path.empty()) known += shell_quoted(" " + command.path) + "|";
        answers += fmt::format(
            "        {}) words={} ;;\n",
            shell_quoted(command.path.empty() ? "" : " " + command.path),
            shell_quoted(fmt::format("{}", fmt::join(words_after(commands, command), " "))));
    }
    for (const OptionHelp& option : commands.front().options) {
        if (option.values.empty()) continue;
        values += fmt::format("        {}) words={} ;;\n", fmt::join(option.names, "|"),
                              shell_quoted(fmt::format("{}", fmt::join(option.values, " "))));
    }
    known.pop_back();
    return "_quoratectl() {\n"
           "    local at='' word words='' current=\"${COMP_WORDS[COMP_CWORD]}\"\n"
           "    for word in \"${COMP_WORDS[@]:1:COMP_CWORD-1}\"; do\n"
           "        case \"$at $word\" in " +
           known +
           ") at=\"$at $word\" ;; esac\n"
           "    done\n"
           "    case \"$at\" in\n" +
           answers +
           "    esac\n"
           "    case \"${COMP_WORDS[COMP_CWORD-1]}\" in\n" +
           values +
           "    esac\n"
           "    COMPREPLY=($(compgen -W \"$words\" -- \"$current\"))\n"
           "}\n"
           "complete -o default -F _quoratectl quoratectl\n";
}

std::string fish_script(const std::vector<CommandHelp>& commands) {
    std::string out = "complete -c quoratectl -f\n";
    const auto seen = [](const std::vector<std::string>& words) {
        return fmt::format("__fish_seen_subcommand_from {}", fmt::join(words, " "));
    };
    for (const CommandHelp& command : commands) {
        std::string when = "__fish_use_subcommand";
        const std::string parent = parent_of(command.path);
        if (!parent.empty()) {
            when = seen({parent}) + "; and not " + seen(words_below(commands, parent));
        }
        if (!command.path.empty()) {
            out += fmt::format("complete -c quoratectl -n {} -a {} -d {}\n", shell_quoted(when),
                               last_word(command.path), shell_quoted(command.about));
        }
        std::string here;
        if (!command.path.empty()) {
            here = parent.empty() ? seen({command.path})
                                  : seen({parent}) + "; and " + seen({last_word(command.path)});
            here = " -n " + shell_quoted(here);
        }
        for (const OptionHelp& option : command.options) {
            const std::string values =
                shell_quoted(fmt::format("{}", fmt::join(option.values, " ")));
            if (option.positional()) {
                if (!option.values.empty())
                    out += fmt::format("complete -c quoratectl{} -a {}\n", here, values);
                continue;
            }
            out +=
                fmt::format("complete -c quoratectl{} -l {}", here, option.names.back().substr(2));
            if (!option.values.empty()) {
                out += " -x -a " + values;
            } else if (option.type == "FILE") {
                out += " -r -F";
            } else if (!option.type.empty()) {
                out += " -x";
            }
            out += " -d " + shell_quoted(option.about) + "\n";
        }
    }
    return out;
}

}  // namespace

std::string reference(const std::vector<CommandHelp>& commands) {
    std::string out = fmt::format(
        "# quoratectl\n\n{} This page is made by `quoratectl reference`.\n\n"
        "Before or after any command may stand:\n",
        commands.front().about);
    for (const CommandHelp& command : commands) {
        if (!command.path.empty()) {
            if (command.group) continue;
            out += fmt::format("\n## {}\n\n{}\n", usage(command), command.about);
        }
        if (std::ranges::all_of(command.options, &OptionHelp::positional)) continue;
        out += "\n| option | |\n|---|---|\n";
        for (const OptionHelp& option : command.options) {
            if (!option.positional())
                out +=
                    fmt::format("| `{}` | {} |\n", written(option), in_markdown(explained(option)));
        }
    }
    return out;
}

std::string manual_page(const std::vector<CommandHelp>& commands, const std::string& version) {
    std::string out = fmt::format(
        ".TH QUORATECTL 1 \"\" \"quoratectl {}\"\n.SH NAME\nquoratectl \\- administration of a "
        "Quorate cluster\n.SH SYNOPSIS\n.B quoratectl\n[OPTIONS] COMMAND\n.SH OPTIONS\n",
        in_roff(version));
    const auto add = [&out](const CommandHelp& command) {
        for (const OptionHelp& option : command.options) {
            if (option.positional()) continue;
            out += fmt::format(".TP\n.B {}\n{}\n", in_roff(written(option)),
                               in_roff(explained(option)));
        }
    };
    add(commands.front());
    out += ".SH COMMANDS\n";
    for (const CommandHelp& command : commands) {
        if (command.group) continue;
        out += fmt::format(".SS {}\n{}\n", in_roff(usage(command)), in_roff(command.about));
        add(command);
    }
    return out +
           ".SH EXIT STATUS\n0 done, 1 failure, 2 usage, 3 not found, 4 denied, 5 unavailable or "
           "not in time, 6 refused because of the state of the cluster, 7 done in part; of check: "
           "0 ok, 1 "
           "warning, 2 critical, 3 unknown.\n";
}

std::string completion(const std::vector<CommandHelp>& commands, Shell shell) {
    switch (shell) {
        case Shell::Bash:
            return bash_script(commands);
        case Shell::Zsh:
            return "autoload -U +X compinit bashcompinit && compinit && bashcompinit\n" +
                   bash_script(commands);
        case Shell::Fish:
            return fish_script(commands);
    }
    return "";
}

}  // namespace quorate::ctl
