#include "broker/ctl/json_path.h"

#include <charconv>

namespace quorate::ctl {
namespace {

using Kind = PathStep::Kind;

bool skip(std::string_view& text, std::string_view what) {
    if (!text.starts_with(what)) return false;
    text.remove_prefix(what.size());
    return true;
}

std::string take(std::string_view& text, std::size_t bytes) {
    std::string out(text.substr(0, bytes));
    text.remove_prefix(out.size());
    return out;
}

std::string take_name(std::string_view& text) {
    return take(text, text.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_"));
}

bool take_step(std::string_view& text, PathStep& step) {
    if (skip(text, "[*]")) return true;
    if (skip(text, ".")) {
        step = {Kind::Field, take_name(text)};
        return !step.field.empty();
    }
    if (skip(text, "[?(@.")) {
        step = {Kind::Where, take_name(text)};
        if (step.field.empty() || !skip(text, "==")) return false;
        const std::string_view end = skip(text, "\"") ? "\")]" : skip(text, "'") ? "')]" : ")]";
        step.value = take(text, text.find(end));
        return skip(text, end);
    }
    if (!skip(text, "[")) return false;
    step.kind = Kind::Index;
    const auto read = std::from_chars(text.data(), text.data() + text.size(), step.index);
    text.remove_prefix(static_cast<std::size_t>(read.ptr - text.data()));
    return read.ec == std::errc() && skip(text, "]");
}

}  // namespace

std::optional<JsonPath> parse_json_path(std::string_view text) {
    if (text.ends_with('}') && skip(text, "{")) text.remove_suffix(1);
    if (text.empty()) return std::nullopt;
    skip(text, "$");
    JsonPath path;
    while (!text.empty()) {
        if (!take_step(text, path.emplace_back())) return std::nullopt;
    }
    return path;
}

}  // namespace quorate::ctl
