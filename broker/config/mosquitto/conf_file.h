// Reads a mosquitto.conf and the files that it includes into sections, as mosquitto assigns the
// lines to them. Checks names and the syntax of values; what they mean is left to convert.h.
//
// Thread: any. Errors: collected in Findings, as "FILE:LINE: directive: cause".
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/config/mosquitto/directives.h"
#include "broker/config/mosquitto/machine.h"

namespace quorate::broker::mosquitto_conf {

// One line.
struct Setting {
    const Directive* directive = nullptr;
    std::string place;   // "mosquitto.conf:12"
    std::string text{};  // no control characters; of a flag: true or false
    int64_t number = 0;  // of a number or a flag
    std::string name{};  // as written, where that of the directive ends in *

    [[nodiscard]] std::string_view written_name() const {
        return name.empty() ? directive->name : name;
    }
};

struct Section {
    std::vector<Setting> settings;

    // The last line with this directive, which is the one that counts; null if there is none.
    [[nodiscard]] const Setting* find(std::string_view name) const;
    [[nodiscard]] std::vector<const Setting*> all(std::string_view name) const;
    [[nodiscard]] bool enabled(std::string_view flag) const;
};

struct Findings {
    std::vector<std::string> errors;
    std::vector<std::string> warnings;

    void error(const Setting& at, std::string_view cause);
    void warn(const Setting& at, std::string_view cause);
};

struct ConfFile {
    Section global;
    Section default_listener;        // listener directives before the first `listener` of a file
    std::vector<Section> listeners;  // each begins with its `listener`
    std::vector<Section> bridges;    // each begins with its `connection`
    std::vector<Section> plugins;    // each begins with its `plugin`; the rest are its options

    [[nodiscard]] bool per_listener() const { return global.enabled("per_listener_settings"); }
};

// Never true for a text that is valid as Quorate's YAML, unless it holds only comments and the
// file is named like mosquitto's.
[[nodiscard]] bool is_mosquitto_conf(std::string_view text, std::string_view file);

[[nodiscard]] ConfFile read_conf_file(std::string_view text, const std::string& file,
                                      const Machine& machine, Findings& findings);

// Safe on a terminal and in a YAML comment.
[[nodiscard]] std::string displayed(std::string_view text);

}  // namespace quorate::broker::mosquitto_conf
