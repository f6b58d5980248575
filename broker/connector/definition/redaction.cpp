#include "broker/connector/definition/redaction.h"

#include <algorithm>
#include <utility>

#include "proto/base/ascii.h"
#include "proto/base/text_file.h"
#include "proto/base/url_text.h"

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

void note_likely_keys(std::string_view url, Redaction& out) {
    const std::size_t query = url.find('?');
    if (query == std::string_view::npos) return;
    for (const std::string_view field : split_fields(url.substr(query + 1), '&')) {
        const std::string_view name =
            field.substr(0, field.ends_with('=') ? 0 : field.find('=') + 1);
        if (has_constant(field.substr(name.size())) &&
            (mentions_key(name) || is_named(name, {"p=", "sig=", "code="})))
            out.likely_keys.push_back("url " + shown_key(name));
    }
}

void redact_urls(Element& element, std::string_view key, Redaction& out) {
    for (Element& child : element.children)
        redact_urls(child, element.type == Element::Type::List ? key : child.key, out);
    // The URI in the address of an OPC UA node names a namespace, and leads nowhere.
    if (element.text.starts_with("nsu=")) return;
    std::string shown = key.ends_with("url") ? shown_url(element.text, kRedacted)
                                             : without_url_paths(element.text, kRedacted);
    out.changed = out.changed || shown != element.text;
    element.text = std::move(shown);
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
    if (key == "url") note_likely_keys(element.text, out);
    if (!header && !named && key != "body" && key != "username") return;
    out.changed = true;
    element.text = kRedacted;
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
        redact_urls(section, section.key, out);
    }
    return out;
}

}  // namespace quorate::broker::connector
