#include "broker/ctl/manual.h"

#include <algorithm>
#include <map>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/ctl/text.h"

namespace quorate::ctl {
namespace {

constexpr std::size_t kHelpColumns = 80;

// "-o, --output FORMAT"
std::string written(const Flag& flag) {
    if (flag.positional()) return flag.name();
    return fmt::format("{}{}{}", fmt::join(split(flag.names, ','), ", "),
                       *flag.type == '\0' ? "" : " ", flag.type);
}

std::string explained(const Flag& flag) {
    std::string out = flag.about;
    if (!flag.values.empty()) out += fmt::format(". One of: {}", fmt::join(flag.values, ", "));
    if (!flag.env.empty()) out += fmt::format(". Environment: {}", flag.env);
    return out;
}

std::string list_item(const Flag& flag) {
    return fmt::format("- `{}`: {}\n", written(flag), explained(flag));
}

// The list items that the reference has once for many commands, by the flag's name.
std::map<std::string, std::string> common_flags(const std::vector<Command>& commands) {
    constexpr int kCommandsMin = 6;
    std::map<std::string, int> uses;
    std::map<std::string, std::string> common;
    for (const Command& command : commands) {
        for (const Flag& flag : command.flags) {
            if (!flag.positional() && ++uses[list_item(flag)] == kCommandsMin)
                common.emplace(flag.name(), list_item(flag));
        }
    }
    return common;
}

std::string summary_of(const Command& command) {
    const std::string_view about = command.about;
    return std::string(about.substr(0, std::min(about.find(". "), about.size() - 1)));
}

// Whole command lines.
std::vector<std::string> examples_of(const Command& command) {
    std::vector<std::string> out = split(command.examples, '\n');
    const std::string words = command.names.empty() ? "quoratectl" : "quoratectl " + command.path();
    for (std::string& line : out) {
        if (line.find("quoratectl ") == std::string::npos) line.insert(0, words + " ");
    }
    // A command that asks for confirmation has to be told what to act on.
    const bool needs_argument = std::ranges::any_of(command.flags, [](const Flag& flag) {
        return (flag.positional() && *flag.names != '[') || flag.name() == "--yes" ||
               flag.about.ends_with("; required");
    });
    if (!command.group && !needs_argument) out.insert(out.begin(), words);
    return out;
}

// `text` after `line`, broken into lines that are indented as far.
std::string wrapped(std::string line, std::string_view text) {
    const std::size_t indent = line.size();
    std::string out;
    for (const std::string& word : split(text, ' ')) {
        if (line.size() > indent && line.size() + word.size() >= kHelpColumns)
            out += std::exchange(line, std::string(indent, ' ')) + "\n";
        line += (line.size() > indent ? " " : "") + word;
    }
    return out + line + "\n";
}

using HelpRows = std::vector<std::pair<std::string, std::string>>;

std::string help_section(const char* title, const HelpRows& rows) {
    std::size_t width = 0;
    for (const auto& row : rows)
        width = std::max(width, row.first.size());
    std::string out = rows.empty() ? "" : fmt::format("\n{}:\n", title);
    for (const auto& [name, about] : rows)
        out += wrapped(fmt::format("  {:<{}}  ", name, width), about);
    return out;
}

std::string in_roff(const std::string& text) {
    const std::string out =
        replaced(replaced(replaced(text, '\\', "\\e"), '\'', "\\(aq"), '-', "\\-");
    // A line that begins so would be a request.
    return out.starts_with('.') ? "\\&" + out : out;
}

// Within single quotes of a shell.
std::string shell_quoted(const std::string& text) {
    return "'" + replaced(text, '\'', "'\\''") + "'";
}

std::vector<std::string> words_below(const std::vector<Command>& commands,
                                     const std::string& path) {
    std::vector<std::string> out;
    for (const Command& each : commands) {
        if (!each.names.empty() && each.parent == path) out.push_back(each.names.front());
    }
    return out;
}

// What may follow a command: words below it, its options, and those that are always allowed.
std::vector<std::string> words_after(const std::vector<Command>& commands, const Command& command) {
    std::vector<std::string> out = words_below(commands, command.path());
    const auto add = [&out](const Command& from) {
        for (const Flag& option : from.flags) {
            if (option.positional()) {
                out.insert(out.end(), option.values.begin(), option.values.end());
            } else {
                out.push_back(option.name());
            }
        }
    };
    add(command);
    if (!command.names.empty()) add(commands.front());
    return out;
}

// Walks the words before the cursor down the tree; a word that leads nowhere is a value.
std::string bash_script(const std::vector<Command>& commands) {
    std::string known;
    std::string answers;
    std::string values;
    for (const Command& command : commands) {
        if (!command.names.empty()) known += shell_quoted(" " + command.path()) + "|";
        answers += fmt::format(
            "        {}) words={} ;;\n",
            shell_quoted(command.names.empty() ? "" : " " + command.path()),
            shell_quoted(fmt::to_string(fmt::join(words_after(commands, command), " "))));
    }
    for (const Flag& option : commands.front().flags) {
        if (option.values.empty()) continue;
        values += fmt::format("        {}) words={} ;;\n", fmt::join(split(option.names, ','), "|"),
                              shell_quoted(fmt::to_string(fmt::join(option.values, " "))));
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

std::string fish_script(const std::vector<Command>& commands) {
    std::string out = "complete -c quoratectl -f\n";
    const auto seen = [](const std::vector<std::string>& words) {
        return fmt::format("__fish_seen_subcommand_from {}", fmt::join(words, " "));
    };
    const auto within = [&seen](const std::string& path) {
        std::vector<std::string> tests;
        for (const std::string& word : split(path, ' '))
            tests.push_back(seen({word}));
        return fmt::to_string(fmt::join(tests, "; and "));
    };
    for (const Command& command : commands) {
        std::string when = "__fish_use_subcommand";
        const std::string& parent = command.parent;
        if (!parent.empty()) {
            when = within(parent) + "; and not " + seen(words_below(commands, parent));
        }
        if (!command.names.empty()) {
            out += fmt::format("complete -c quoratectl -n {} -a {} -d {}\n", shell_quoted(when),
                               command.names.front(), shell_quoted(summary_of(command)));
        }
        const std::string here =
            command.names.empty() ? "" : " -n " + shell_quoted(within(command.path()));
        for (const Flag& option : command.flags) {
            const std::string values = shell_quoted(fmt::to_string(fmt::join(option.values, " ")));
            if (option.positional()) {
                if (!option.values.empty())
                    out += fmt::format("complete -c quoratectl{} -a {}\n", here, values);
                continue;
            }
            out += fmt::format("complete -c quoratectl{} -l {}", here, option.name().substr(2));
            if (!option.values.empty()) {
                out += " -x -a " + values;
            } else if (std::string_view(option.type) == "FILE") {
                out += " -r -F";
            } else if (*option.type != '\0') {
                out += " -x";
            }
            out += " -d " + shell_quoted(option.about) + "\n";
        }
    }
    return out;
}

}  // namespace

std::string usage(const Command& command) {
    std::string out = command.names.empty() ? "quoratectl" : "quoratectl " + command.path();
    for (const Flag& flag : command.flags) {
        if (flag.positional()) out += fmt::format(" {}{}", flag.names, flag.repeats() ? "..." : "");
    }
    return command.group ? out + " COMMAND" : out;
}

std::string help_text(const std::vector<Command>& commands, const Command& command) {
    std::vector<std::string> examples = examples_of(command);
    HelpRows below;
    for (const Command& each : commands) {
        if (each.names.empty() || each.parent != command.path()) continue;
        below.emplace_back(each.names.front(), summary_of(each));
        if (examples.size() < 3) examples.push_back(examples_of(each).at(0));
    }
    HelpRows arguments;
    HelpRows flags;
    for (const Flag& flag : command.flags)
        (flag.positional() ? arguments : flags).emplace_back(written(flag), explained(flag));
    std::string out =
        fmt::format("{}\nUsage:\n  {} [flags]\n", wrapped("", command.about), usage(command));
    if (command.names.size() > 1)
        out += fmt::format("\nAliases:\n  {}\n", fmt::join(command.names, ", "));
    out += fmt::format("\nExamples:\n  {}\n", fmt::join(examples, "\n  "));
    out += help_section("Commands", below) + help_section("Arguments", arguments);
    if (command.names.empty()) return out + help_section("Global flags", flags);
    return out + help_section("Flags", flags) +
           "\nGlobal flags:\n  --server ADDRESSES, --context NAME, -o FORMAT, --timeout DURATION "
           "and more;\n"
           "  see `quoratectl --help`.\n";
}

std::string reference(const std::vector<Command>& commands) {
    std::string out = fmt::format(
        "# quoratectl\n\n{} This page is generated by `quoratectl reference`.\n\n"
        "These flags work before or after any command:\n\n",
        commands.front().about);
    for (const Flag& flag : commands.front().flags)
        out += list_item(flag);
    const std::map<std::string, std::string> common = common_flags(commands);
    out += "\nThese flags mean the same in each command that names them:\n\n";
    for (const auto& [name, item] : common)
        out += item;
    for (const Command& command : commands) {
        if (command.names.empty() || command.group) continue;
        out += fmt::format("\n## {}\n\n{}\n\n```sh\n{}\n```\n", usage(command), command.about,
                           fmt::join(examples_of(command), "\n"));
        if (!command.flags.empty()) out += "\n";
        std::vector<std::string> named;
        for (const Flag& flag : command.flags) {
            const auto found = common.find(flag.name());
            if (found != common.end() && found->second == list_item(flag)) {
                named.push_back(flag.name());
            } else {
                out += list_item(flag);
            }
        }
        if (!named.empty()) out += fmt::format("- `{}`\n", fmt::join(named, "`, `"));
    }
    return out;
}

std::string manual_page(const std::vector<Command>& commands, const std::string& version) {
    std::string out = fmt::format(
        ".TH QUORATECTL 1 \"\" \"quoratectl {}\"\n.SH NAME\nquoratectl \\- administer a Quorate "
        "node or "
        "cluster\n.SH SYNOPSIS\n.B quoratectl\n[OPTIONS] COMMAND\n.ad l\n.SH OPTIONS\n",
        in_roff(version));
    const auto add = [&out](const Command& command) {
        for (const Flag& flag : command.flags)
            out +=
                fmt::format(".TP\n.B {}\n{}\n", in_roff(written(flag)), in_roff(explained(flag)));
        out += ".PP\nExamples:\n.RS\n.nf\n";
        for (const std::string& line : examples_of(command))
            out += in_roff(line) + "\n";
        out += ".fi\n.RE\n";
    };
    add(commands.front());
    out += ".SH COMMANDS\n";
    for (const Command& command : commands) {
        if (command.group) continue;
        out += fmt::format(".SS {}\n{}\n", in_roff(usage(command)), in_roff(command.about));
        add(command);
    }
    return out +
           ".SH EXIT STATUS\n0 success, 1 failure, 2 usage error, 3 not found, 4 permission "
           "denied, 5 "
           "unavailable or timed out, 6 refused because of the cluster's state, 7 partial result. "
           "The check "
           "commands exit with 0 OK, 1 warning, 2 critical, 3 unknown.\n";
}

std::string completion(const std::vector<Command>& commands, const std::string& shell) {
    if (shell == "fish") return fish_script(commands);
    return (shell == "zsh" ? "autoload -U +X compinit bashcompinit && compinit && bashcompinit\n"
                           : "") +
           bash_script(commands);
}

}  // namespace quorate::ctl
