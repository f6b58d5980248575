#include "broker/metrics/families.h"

#include <fmt/format.h>

namespace quorate::broker {

void Families::begin(std::string_view name, std::string_view help) {
    name_ = name;
    text_ += fmt::format("# HELP {0} {1}\n# TYPE {0} {2}\n", name, help,
                         name.ends_with("_total") ? "counter" : "gauge");
}

void Families::add(Labels labels, double value) {
    text_ += name_;
    char before = '{';
    for (const auto& [key, text] : labels) {
        text_ += std::exchange(before, ',');
        text_.append(key).append("=\"");
        for (const char c : text) {
            if (c == '"' || c == '\\' || c == '\n') text_ += '\\';
            text_ += c == '\n' ? 'n' : c;
        }
        text_ += '"';
    }
    text_ += fmt::format("{} {}\n", before == '{' ? "" : "}", value);
}

}  // namespace quorate::broker
