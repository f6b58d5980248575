#include "proto/base/json_text.h"

#include <algorithm>
#include <string>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "proto/base/text_file.h"

namespace quorate {
namespace {

// Counts the nesting and keeps the first error; builds nothing.
class JsonChecker final : public nlohmann::json_sax<nlohmann::json> {
  public:
    explicit JsonChecker(std::size_t nesting_max) : nesting_max_(nesting_max) {}

    bool null() override { return true; }
    bool boolean(bool) override { return true; }
    bool number_integer(number_integer_t) override { return true; }
    bool number_unsigned(number_unsigned_t) override { return true; }
    bool number_float(number_float_t, const string_t&) override { return true; }
    bool string(string_t&) override { return true; }
    bool binary(binary_t&) override { return true; }
    bool key(string_t&) override { return true; }
    bool start_object(std::size_t) override { return ++nesting_ <= nesting_max_; }
    bool start_array(std::size_t) override { return ++nesting_ <= nesting_max_; }
    bool end_object() override { return nesting_-- > 0; }
    bool end_array() override { return nesting_-- > 0; }
    bool parse_error(std::size_t position, const std::string&,
                     const nlohmann::json::exception& failure) override {
        position_ = position;
        // "[id] parse error at ...: syntax error while parsing X - CAUSE; last read: 'TEXT'"
        std::string_view what = failure.what();
        what = what.substr(0, what.find("; last read"));
        const std::size_t dash = what.find(" - ");
        cause_ = dash == std::string_view::npos ? "number out of range" : what.substr(dash + 3);
        return false;
    }

    [[nodiscard]] Error error(std::string_view text, std::string_view file) const {
        if (nesting_ > nesting_max_) {
            return {ErrorCode::InvalidArgument,
                    fmt::format("{}: JSON is nested deeper than the limit of {} levels", file,
                                nesting_max_)};
        }
        const std::string_view before = text.substr(0, std::max<std::size_t>(position_, 1) - 1);
        const auto line = static_cast<std::size_t>(std::ranges::count(before, '\n')) + 1;
        const std::size_t column = before.size() - (before.rfind('\n') + 1) + 1;
        const std::size_t last = before.find_last_not_of(" \t\r\n");
        const bool comma = last != std::string_view::npos && before[last] == ',' &&
                           text.find_first_of("]}", before.size()) == before.size();
        std::string_view cause = cause_;
        if (comma) cause = "a comma before the closing bracket";
        if (const std::string_view at = text.substr(before.size());
            at.starts_with("//") || at.starts_with("/*") || at.starts_with('#')) {
            cause = "JSON has no comments";
        }
        return TextLine{file, line, {}}.error(
            fmt::format("invalid JSON at column {}: {}", column, cause));
    }

  private:
    std::size_t nesting_max_;
    std::size_t nesting_ = 0;
    std::size_t position_ = 0;  // of the byte that was refused, from 1
    std::string cause_;
};

}  // namespace

Status check_json(std::string_view text, std::string_view file, std::size_t nesting_max) {
    JsonChecker checker(nesting_max);
    if (nlohmann::json::sax_parse(text, &checker)) return {};
    return checker.error(text, file);
}

JsonScan scan_json(std::string_view text) {
    std::size_t depth = 0;
    bool quoted = false;
    for (std::size_t i = 0; i < text.size(); ++i) {
        const char c = text[i];
        if (c == '\0') return JsonScan::HasNul;
        if (quoted) {
            if (c == '\\') ++i;
            quoted = c != '"';
        } else if (c == '"') {
            quoted = true;
        } else if (c == '[' || c == '{') {
            if (++depth > kJsonNestingMax) return JsonScan::TooDeep;
        } else if ((c == ']' || c == '}') && depth > 0) {
            --depth;
        }
    }
    return JsonScan::Parsable;
}

}  // namespace quorate
