#include "broker/config/mosquitto/conf_file.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "broker/config/mosquitto/go_auth.h"
#include "proto/base/ascii.h"
#include "proto/base/number.h"
#include "proto/base/text.h"
#include "proto/base/text_file.h"

namespace quorate::broker::mosquitto_conf {
namespace {

constexpr std::size_t kDirectivesMax = 10'000;
constexpr std::size_t kIncludedFilesMax = 256;
constexpr std::size_t kValueBytesMax = 4096;

std::string_view first_word(std::string_view line) {
    return line.substr(0, line.find_first_of(" \t"));
}

// Unquoted, a value may hold blanks, so only a # after a blank begins a comment.
Result<std::string> value_of(std::string_view rest) {
    if (rest.starts_with('"') || rest.starts_with('\'')) {
        Result<std::vector<quorate::Word>> words = split_words({"", 0, rest});
        if (words && words->size() == 1) return std::move(words->front().text);
        return Error{ErrorCode::InvalidArgument, "expected one value in matching quotes"};
    }
    if (rest.starts_with('#')) return std::string();
    return std::string(trim_blanks(rest.substr(0, std::min(rest.find(" #"), rest.find("\t#")))));
}

// "5, 4,3" is "3,4,5".
std::string version_list(std::string_view text) {
    std::string out;
    for (const char version : {'3', '4', '5'}) {
        if (text.find(version) == std::string_view::npos) continue;
        if (!out.empty()) out += ',';
        out += version;
    }
    return out;
}

bool names_config_file(const Setting& option) {
    return option.name.ends_with("_opt_config_file");
}

// Its file takes the place of both password_file and acl_file. False: it is another plugin.
bool replace_dynamic_security(const Section& plugin, ConfFile& conf, Findings& findings) {
    const Setting& line = plugin.settings.front();
    if (line.text.find("dynamic_security", line.text.rfind('/') + 1) == std::string::npos)
        return false;
    const auto file = std::ranges::find_if(plugin.settings, names_config_file);
    if (file == plugin.settings.end()) {
        findings.error(line, "expected plugin_opt_config_file after it");
        return true;
    }
    const auto replace_in = [&](Section& section) {
        if (std::erase_if(section.settings,
                          [&](const Setting& each) { return each.place == line.place; }) == 0)
            return;
        for (const char* name : {"password_file", "acl_file", "plugin", "auth_plugin"}) {
            if (const Setting* const other = section.find(name))
                findings.error(*other,
                               "cannot be combined with dynamic security on one listener, and it "
                               "affects access; remove one of them");
        }
        for (const char* name : {"password_file", "acl_file"})
            section.settings.push_back(
                {find_directive(name), file->place, file->text, 0, file->name});
    };
    replace_in(conf.global);
    replace_in(conf.default_listener);
    std::ranges::for_each(conf.listeners, replace_in);
    return true;
}

// Owner: read_conf_file().
class ConfReader {
  public:
    ConfReader(const Machine& machine, Findings& findings)
        : machine_(machine), findings_(findings) {}

    ConfFile read(std::string_view text, const std::string& file) {
        folder_ = file.substr(0, file.rfind('/') + 1);
        read_lines(text, file, false);
        return std::move(conf_);
    }

  private:
    // As in mosquitto, each file starts outside any listener or bridge.
    struct Position {
        bool included = false;
        std::optional<std::size_t> listener{};
        std::optional<std::size_t> bridge{};
    };

    void read_lines(std::string_view text, const std::string& file, bool included) {
        Position at{included};
        const Status read = for_each_line(text, displayed(file), [&](const TextLine& line) {
            if (++directives_ > kDirectivesMax) {
                return Status(line.error("more than the limit of 10000 directives"));
            }
            if (std::optional<Setting> setting = parse(line)) take(std::move(*setting), at);
            return Status();
        });
        if (!read) findings_.errors.push_back(read.error().message);
    }

    std::optional<Setting> parse(const TextLine& line) {
        const std::string_view name = first_word(line.text);
        Setting setting{find_directive(name), fmt::format("{}:{}", line.file, line.number)};
        if (setting.directive == nullptr) {
            findings_.errors.push_back(fmt::format("{}: unknown mosquitto directive \"{}\"",
                                                   setting.place, displayed(name.substr(0, 64))));
            return std::nullopt;
        }
        if (setting.directive->name.ends_with('*')) setting.name = displayed(name.substr(0, 64));
        const bool unread = setting.directive->syntax == Syntax::Unread;
        if (unread && !is_go_auth_option(setting.name) && !names_config_file(setting))
            return setting;
        const std::string_view rest = trim_blanks(line.text.substr(name.size()));
        Result<std::string> value =
            setting.directive->syntax == Syntax::Raw ? std::string(rest) : value_of(rest);
        if (value) setting.text = std::move(*value);
        const std::string cause = value ? interpret(setting) : value.error().message;
        if (cause.empty()) return setting;
        findings_.error(setting, cause);
        return std::nullopt;
    }

    // Returns what is wrong with the value.
    std::string interpret(Setting& setting) {
        std::string& text = setting.text;
        const Syntax syntax = setting.directive->syntax;
        std::ranges::replace(text, '\t', ' ');
        if (text.empty()) return "expected a value";
        if (text.size() > kValueBytesMax) return "the value is longer than the limit of 4096 bytes";
        if (!is_printable_name(text, kValueBytesMax)) {
            return "expected text without control characters";
        }
        const bool one_word =
            syntax == Syntax::Flag || syntax == Syntax::Number || syntax == Syntax::Word;
        if (one_word && first_word(text) != text) {
            findings_.warn(setting, "the text after the first word is ignored, as in mosquitto");
            text.resize(first_word(text).size());
        }
        if (syntax == Syntax::Flag) {
            const std::string word = lower_case(text);
            setting.number = word == "true" || word == "1" ? 1 : 0;
            if (setting.number == 0 && word != "false" && word != "0") {
                return fmt::format("expected true or false, got \"{}\"", text);
            }
            text = setting.number != 0 ? "true" : "false";
        } else if (syntax == Syntax::Number) {
            if (!read_number(text, setting.number)) {
                return fmt::format("expected a whole number without a unit, got \"{}\"", text);
            }
        } else if (setting.directive->name == "accept_protocol_versions") {
            text = version_list(text);
        }
        return {};
    }

    void take(Setting setting, Position& at) {
        const Directive& directive = *setting.directive;
        if (directive.scope == Scope::Bridge) return take_bridge(std::move(setting), at);
        if (directive.name == "include_dir") return include(setting, at);
        report_support(setting);
        if (directive.name == "plugin" || directive.name == "auth_plugin") {
            conf_.plugins.push_back({{setting}});
        } else if (!setting.name.empty() && !conf_.plugins.empty()) {
            return conf_.plugins.back().settings.push_back(std::move(setting));
        }
        if (directive.name == "per_listener_settings" && !may_set_per_listener(setting)) return;
        if (directive.name == "listener") {
            at.listener = conf_.listeners.size();
            conf_.listeners.emplace_back();
        }
        security_seen_ = security_seen_ || directive.scope == Scope::Security;
        const bool own = directive.scope == Scope::Listener ||
                         (directive.scope == Scope::Security && conf_.per_listener());
        Section& listener = at.listener ? conf_.listeners[*at.listener] : conf_.default_listener;
        Section& section = own ? listener : conf_.global;
        const Setting* const earlier = section.find(directive.name);
        if (earlier != nullptr && directive.scope == Scope::Security &&
            earlier->text != setting.text) {
            findings_.warn(setting, "replaces the value of " + earlier->place);
        }
        section.settings.push_back(std::move(setting));
    }

    void report_support(const Setting& setting) {
        const Directive& directive = *setting.directive;
        if (!directive.harmless.empty() && setting.text == directive.harmless) return;
        if (directive.support == Support::Ignored) {
            findings_.warn(setting, fmt::format("ignored: {}", directive.note));
        } else if (directive.support == Support::Refused) {
            findings_.error(
                setting, fmt::format("not supported, and it affects access: {}", directive.note));
        }
    }

    bool may_set_per_listener(const Setting& setting) {
        const bool changes = conf_.per_listener() != (setting.number != 0);
        if (!changes || !security_seen_) return true;
        findings_.error(setting,
                        "must come before allow_anonymous, password_file, acl_file and "
                        "the other directives that it affects");
        return false;
    }

    void take_bridge(Setting setting, Position& at) {
        if (setting.directive->name == "connection") {
            at.bridge = conf_.bridges.size();
            conf_.bridges.emplace_back();
        }
        if (!at.bridge) return findings_.error(setting, "expected a connection line before it");
        report_support(setting);
        conf_.bridges[*at.bridge].settings.push_back(std::move(setting));
    }

    void include(const Setting& setting, const Position& at) {
        if (at.included) {
            return findings_.warn(setting, "ignored in an included file, as in mosquitto");
        }
        std::string directory = setting.text;
        Result<Names> names = machine_.list_directory(directory);
        if (!names && names.error().code == ErrorCode::NotFound && !directory.starts_with('/')) {
            directory.insert(0, folder_);
            names = machine_.list_directory(directory);
        }
        if (!names) {
            return findings_.error(setting, fmt::format("cannot read \"{}\": {}", setting.text,
                                                        names.error().message));
        }
        if (!directory.ends_with('/')) directory += '/';
        std::erase_if(*names, [](const std::string& name) {
            return !name.ends_with(".conf") || name == ".conf";
        });
        // Alphabetical, and upper case first where names differ only in case.
        std::ranges::sort(
            *names, {}, [](const std::string& name) { return std::pair(lower_case(name), name); });
        for (const std::string& name : *names) {
            if (++included_ > kIncludedFilesMax) {
                return findings_.error(setting, "more than the limit of 256 included files");
            }
            const Result<std::string> bytes = machine_.read_file(directory + name);
            if (bytes) {
                read_lines(*bytes, directory + name, true);
            } else {
                findings_.error(setting, displayed(bytes.error().message));
            }
        }
    }

    const Machine& machine_;
    Findings& findings_;
    ConfFile conf_;
    std::string folder_;  // of the main file, with its slash
    std::size_t directives_ = 0;
    std::size_t included_ = 0;
    bool security_seen_ = false;
};

}  // namespace

const Setting* Section::find(std::string_view name) const {
    const auto found = std::find_if(settings.rbegin(), settings.rend(), [&](const Setting& each) {
        return each.directive->name == name;
    });
    return found == settings.rend() ? nullptr : &*found;
}

std::vector<const Setting*> Section::all(std::string_view name) const {
    std::vector<const Setting*> out;
    for (const Setting& each : settings) {
        if (each.directive->name == name) out.push_back(&each);
    }
    return out;
}

bool Section::enabled(std::string_view flag) const {
    const Setting* const found = find(flag);
    return found != nullptr && found->number != 0;
}

void Findings::error(const Setting& at, std::string_view cause) {
    errors.push_back(fmt::format("{}: {}: {}", at.place, at.written_name(), cause));
}

void Findings::warn(const Setting& at, std::string_view cause) {
    warnings.push_back(fmt::format("{}: {}: {}", at.place, at.written_name(), cause));
}

std::string displayed(std::string_view text) {
    std::string out(text);
    if (is_printable_name(text, text.size())) return out;
    std::ranges::replace_if(
        out, [](unsigned char c) { return c < 0x20 || c >= 0x7F; }, '?');
    return out;
}

bool is_mosquitto_conf(std::string_view text, std::string_view file) {
    bool empty = true;
    bool yaml = false;
    bool known = false;
    for_each_line(text, file, [&](const TextLine& line) {
        const std::string_view name = first_word(line.text);
        if (std::exchange(empty, false)) {
            // Valid YAML begins with `key:` or punctuation; a misspelled directive does not.
            const std::string_view rest = trim_blanks(line.text.substr(name.size()));
            const std::string word = lower_case(name);
            yaml = rest.starts_with(':') || word == "null" || word.starts_with('.') ||
                   word.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_.") !=
                       std::string::npos;
        }
        known = known || find_directive(name) != nullptr;
        return Status();
    }).ignore_because("the reader of either format reports it");
    const std::string_view base = file.substr(file.rfind('/') + 1);
    if (empty) return base.find("mosquitto") != std::string_view::npos && base.ends_with(".conf");
    return !yaml && (known || base.ends_with(".conf"));
}

ConfFile read_conf_file(std::string_view text, const std::string& file, const Machine& machine,
                        Findings& findings) {
    ConfFile conf = ConfReader(machine, findings).read(text, file);
    std::erase_if(conf.plugins, [&](const Section& each) {
        return replace_dynamic_security(each, conf, findings);
    });
    return conf;
}

}  // namespace quorate::broker::mosquitto_conf
