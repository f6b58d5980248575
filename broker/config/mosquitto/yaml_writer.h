// Writes the YAML of a converted file, and remembers which line of mosquitto's each line is from.
// yaml-cpp's emitter cannot tell the line that a value lands on.
//
// Thread: its owner's.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "broker/config/mosquitto/conf_file.h"
#include "broker/config/yaml_loader.h"

namespace quorate::broker::mosquitto_conf {

// Values for YamlWriter, from text without control characters.
[[nodiscard]] std::string yaml_string(std::string_view text);
// Also keeps `${` and a leading `~` from being expanded, which mosquitto does not do.
[[nodiscard]] std::string yaml_path(std::string_view path);

class YamlWriter {
  public:
    // `file` is the place of lines that come from no directive.
    explicit YamlWriter(std::string_view file) : file_(displayed(file)) {}

    // Begins a top-level key, which is left out if nothing is put into it.
    void section(std::string_view name);
    // Begins an entry of the section's list.
    void item(std::string_view key, std::string_view value, const Setting* from);
    // `key` may have one dot; those with the same first part must follow each other.
    void put(std::string_view key, std::string_view value, const Setting* from = nullptr);
    // A line of its own, `depth` levels below the top.
    void nested(unsigned depth, std::string_view text, const Setting* from);
    void comment(std::string_view text);

    // The document, after a heading that lists the warnings.
    [[nodiscard]] ConvertedConfig finish(std::vector<std::string> warnings) const;

  private:
    void line(std::string_view text, const Setting* from, bool cite);

    std::string file_;
    ConvertedConfig body_;
    std::string unwritten_section_;
    std::string group_;
    std::string indent_;
};

}  // namespace quorate::broker::mosquitto_conf
