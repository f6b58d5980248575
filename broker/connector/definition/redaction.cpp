#include "broker/connector/definition/redaction.h"

#include <algorithm>
#include <utility>

#include "proto/base/ascii.h"
#include "proto/base/text_file.h"

namespace quorate::broker::connector {
namespace {

bool mentions(std::string_view text, std::initializer_list<std::string_view> words) {
    const std::string lower = lower_case(text);
    return std::ranges::any_of(
        words, [&](std::string_view word) { return lower.find(word) != lower.npos; });
}

bool mentions_key(std::string_view name) {
    return mentions(name,
                    {"key", "token", "secret", "passw", "pwd", "auth", "signature", "cookie"});
}

bool is_named(std::string_view name, std::initializer_list<std::string_view> names) {
    return std::ranges::count(names, lower_case(name)) > 0;
}

bool has_constant(std::string_view value) {
    return !value.empty() && (!value.starts_with("${") || value.find('}') != value.size() - 1);
}

std::string redacted_url(std::string_view url, Redaction& out) {
    const auto may_be_key = [](std::string_view segment) {
        const bool word = segment.find_first_not_of("abcdefghijklmnopqrstuvwxyz-_") == segment.npos;
        return segment.size() >= (word ? 16U : 8U);
    };
    const std::size_t query = std::min(url.find('?'), url.size());
    std::string shown;
    std::size_t index = 0;
    for (const std::string_view segment : split_fields(url.substr(0, query), '/')) {
        if (index++ > 0) shown += '/';
        const bool of_path = index > 3;  // after SCHEME://HOST
        shown += of_path && may_be_key(segment) && has_constant(segment) ? kRedacted : segment;
    }
    if (query == url.size()) return shown;
    char separator = '?';
    for (const std::string_view field : split_fields(url.substr(query + 1), '&')) {
        const std::string_view name =
            field.substr(0, field.ends_with('=') ? 0 : field.find('=') + 1);
        const std::string_view value = field.substr(name.size());
        const bool hidden =
            has_constant(value) && !is_named(name, {"db=", "rp=", "bucket=", "org=", "precision="});
        shown.append(1, std::exchange(separator, '&'))
            .append(name)
            .append(hidden ? kRedacted : value);
        if (hidden && (mentions_key(name) || is_named(name, {"p=", "sig=", "code="})))
            out.likely_keys.push_back("url " + shown_key(name));
    }
    return shown;
}

// `key` and `parent`: the names that lead to it. `named`: one of those names a key.
void redact_value(Element& element, std::string_view key, std::string_view parent, bool named,
                  Redaction& out) {
    for (Element& child : element.children) {
        const bool item = element.type == Element::Type::List;
        const bool chosen = element.ordered && key != "header_files";  // by the user
        redact_value(child, item ? key : child.key, key,
                     named || (chosen && mentions_key(child.key)), out);
    }
    if (!has_constant(element.text)) return;
    const bool header = parent == "headers" && !is_named(key, {"content-type", "accept"});
    if (header && named) out.likely_keys.push_back("header " + shown_key(key));
    std::string shown = key == "url" ? redacted_url(element.text, out) : element.text;
    if (header || named || key == "body" || key == "username") shown = kRedacted;
    out.changed = out.changed || shown != element.text;
    element.text = std::move(shown);
}

}  // namespace

Redaction redact(Element& connector) {
    Redaction out;
    for (Element& section : connector.children) {
        if (section.key == "sql" &&
            mentions(section.text, {"_key", "apikey", "token", "secret", "passw"}))
            redact_value(section, section.key, "", true, out);
        if (is_named(section.key, {"http", "kafka", "mqtt"}))
            redact_value(section, section.key, "", false, out);
    }
    return out;
}

}  // namespace quorate::broker::connector
