// Written by hand, because the text is stored and compared, and the output of yaml-cpp's emitter
// depends on its version.
#include <algorithm>

#include <fmt/format.h>

#include "broker/connector/definition/element.h"

namespace quorate::broker::connector {
namespace {

bool needs_no_quotes(std::string_view text) {
    const auto alphanumeric = [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
    };
    return !text.empty() && alphanumeric(text.front()) && text != "null" && text != "Null" &&
           text != "NULL" && std::ranges::all_of(text, [&](char c) {
               return alphanumeric(c) || c == '_' || c == '-' || c == '.' || c == '/';
           });
}

void write_scalar(std::string& out, std::string_view text) {
    if (needs_no_quotes(text)) {
        out += text;
        return;
    }
    out += '"';
    for (std::size_t i = 0; i < text.size(); ++i) {
        const auto byte = static_cast<unsigned char>(text[i]);
        const auto next = static_cast<unsigned char>(i + 1 < text.size() ? text[i + 1] : '\0');
        if (byte < 0x20 || byte == 0x7F) {
            out += fmt::format("\\u{:04x}", byte);
        } else if (byte == 0xC2 && next < 0xA0) {  // the control characters U+0080 to U+009F
            out += fmt::format("\\u{:04x}", next);
            ++i;
        } else {
            if (byte == '"' || byte == '\\') out += '\\';
            out += text[i];
        }
    }
    out += '"';
}

// A statement keeps its lines. Other keys keep their quotes, because releases have stored those.
bool is_block(const Element& value, std::size_t indent) {
    constexpr std::size_t kOfConnectorKey = 6;
    const std::string_view text = value.text;
    return indent == kOfConnectorKey && value.key == "sql" && text.ends_with('\n') &&
           text.front() > ' ' && text[text.size() - 2] > ' ' &&
           std::ranges::all_of(text, [](char c) { return c == '\n' || (c >= ' ' && c <= '~'); });
}

void write_block(std::string& out, std::string_view text, std::size_t indent) {
    out += " |\n";
    for (const char c : text) {
        if (out.back() == '\n' && c != '\n') out.append(indent, ' ');
        out += c;
    }
}

void write_value(std::string& out, const Element& value, std::size_t indent);

// The first entry continues the current line.
void write_entries(std::string& out, const Element& parent, std::size_t indent) {
    std::vector<const Element*> entries;
    entries.reserve(parent.children.size());
    for (const Element& child : parent.children)
        entries.push_back(&child);
    if (parent.type == Element::Type::Map && !parent.ordered)
        std::ranges::sort(entries, {}, &Element::key);
    for (const Element* entry : entries) {
        if (entry != entries.front()) out.append(indent, ' ');
        if (parent.type == Element::Type::Map) {
            write_scalar(out, entry->key);
            out += ':';
        } else {
            out += '-';
        }
        write_value(out, *entry, indent + 2);
    }
}

// After its key or its dash.
void write_value(std::string& out, const Element& value, std::size_t indent) {
    if (!value.children.empty()) {
        if (value.key.empty()) {
            out += ' ';
        } else {
            out.append("\n").append(indent, ' ');
        }
        return write_entries(out, value, indent);
    }
    if (is_block(value, indent)) return write_block(out, value.text, indent);
    out += ' ';
    if (value.type == Element::Type::Scalar) write_scalar(out, value.text);
    if (value.type == Element::Type::Null) out += "null";
    if (value.type == Element::Type::List) out += "[]";
    if (value.type == Element::Type::Map) out += "{}";
    out += '\n';
}

}  // namespace

std::string canonical_text(const Element& connector) {
    std::string out = "connectors:\n  ";
    write_scalar(out, connector.key);
    out += ':';
    write_value(out, connector, 4);
    return out;
}

}  // namespace quorate::broker::connector
