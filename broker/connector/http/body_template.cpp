#include "broker/connector/http/body_template.h"

#include <optional>

#include "broker/connector/template/json_template.h"
#include "proto/base/ascii.h"
#include "proto/base/hex.h"

namespace quorate::broker::connector {
namespace {

using BodySyntax = BodyTemplate::Syntax;

std::optional<BodySyntax> syntax_of(std::string_view content_type) {
    const std::string type = lower_case(content_type.substr(0, content_type.find_first_of("; \t")));
    if (type.ends_with("json")) return BodySyntax::Json;
    if (type.ends_with("/xml") || type.ends_with("+xml") || type == "text/html")
        return BodySyntax::Xml;
    if (type == "application/x-www-form-urlencoded") return BodySyntax::Form;
    if (type == "text/csv") return BodySyntax::Csv;
    if (type == "text/plain" || type == "application/octet-stream") return BodySyntax::None;
    return std::nullopt;
}

// False: XML has no way to write it.
bool append_xml_text(std::string& out, std::string_view text) {
    for (const char each : text) {
        if (std::string_view("&<>\"'\t\n\r").find(each) != std::string_view::npos) {
            out.append("&#").append(std::to_string(int{each})).append(";");
        } else if (static_cast<unsigned char>(each) >= ' ') {
            out += each;
        } else {
            return false;
        }
    }
    return true;
}

void append_csv_text(std::string& out, std::string_view text, bool quoted) {
    const bool adds_quotes = !quoted && text.find_first_of(",;\t\"\r\n") != std::string_view::npos;
    if (adds_quotes) out += '"';
    for (const char each : text)
        out.append(each == '"' ? 2 : 1, each);
    if (adds_quotes) out += '"';
}

}  // namespace

Result<BodyTemplate> BodyTemplate::make(Template source, std::string_view content_type) {
    const std::optional<Syntax> syntax = source.constant() ? Syntax::None : syntax_of(content_type);
    if (!syntax) {
        return Error{ErrorCode::InvalidArgument,
                     "values cannot be escaped for this Content-Type; it must be JSON, XML, HTML, "
                     "a URL-encoded form, text/csv, text/plain or application/octet-stream"};
    }
    const bool lines = lower_case(content_type).find("ndjson") != std::string::npos;
    if (*syntax == Syntax::Json && !is_json_text(json_shape(source), lines)) {
        return Error{ErrorCode::InvalidArgument,
                     "expected JSON with each placeholder in a string or in place of a value; for "
                     "other text, set the header Content-Type"};
    }
    return BodyTemplate(std::move(source), *syntax);
}

Status BodyTemplate::append(Fields& fields, std::string& out) const {
    QuoteTracker quotes(out.size(), syntax_ == Syntax::Json);
    bool fits = true;
    const auto escape = [&](std::string& to, const Value& value) {
        switch (syntax_) {
            case Syntax::None:
                return;
            case Syntax::Json:
                return append_to_json(to, quotes, value);
            case Syntax::Form:
                return append_percent_encoded(to, value.text);
            case Syntax::Xml:
                fits = fits && append_xml_text(to, text_or_base64(value));
                return;
            case Syntax::Csv:
                return append_csv_text(to, text_or_base64(value), quotes.inside(to));
        }
    };
    const Status expanded =
        syntax_ == Syntax::None ? source_.append(fields, out) : source_.expand(fields, out, escape);
    if (!expanded) return Error{expanded.error().code, "body: " + expanded.error().message};
    if (!fits)
        return Error{ErrorCode::InvalidArgument, "body: XML cannot hold a control character"};
    return {};
}

}  // namespace quorate::broker::connector
