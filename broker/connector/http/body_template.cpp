#include "broker/connector/http/body_template.h"

#include <optional>

#include "broker/connector/http/json_record.h"
#include "proto/base/ascii.h"
#include "proto/base/base64.h"
#include "proto/base/hex.h"
#include "proto/base/json_string.h"
#include "proto/base/json_text.h"
#include "proto/base/text.h"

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

// Follows the double quotes of a growing body. An escaped value leaves their state as it was.
class QuoteTracker {
  public:
    QuoteTracker(std::size_t from, bool backslashes) : at_(from), backslashes_(backslashes) {}

    // Whether the end of `body` lies between quotes.
    bool inside(std::string_view body) {
        for (; at_ < body.size(); ++at_) {
            if (body[at_] == '"') inside_ = !inside_;
            if (body[at_] == '\\' && backslashes_) ++at_;
        }
        return inside_;
    }

  private:
    std::size_t at_;
    bool backslashes_;
    bool inside_ = false;
};

std::string text_or_base64(const Value& value) {
    return value.kind == Value::Kind::Bytes ? encode_base64(value.text, Base64::Padded)
                                            : value.text;
}

void append_inside_json_string(std::string& out, std::string_view text) {
    std::string quoted;
    append_json_string(quoted, text);
    out.append(quoted, 1, quoted.size() - 2);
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

// With stand-ins that fit only where every value does: x completes no escape, and null no number.
bool makes_json(const Template& source, bool lines) {
    Message sample;
    sample.content.payload = "{}";
    Fields fields(sample, {});
    std::string body;
    QuoteTracker quotes(0, true);
    const auto stand_in = [&quotes](std::string& out, const Value&) {
        out += quotes.inside(out) ? "x" : "null";
    };
    source.expand(fields, body, stand_in).ignore_because("only a payload that is not JSON fails");
    if (!lines) return check_json(body, {}).ok();
    for (std::string_view rest = body; !rest.empty();) {
        if (!check_json(take_line(rest), {}).ok()) return false;
    }
    return true;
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
    if (*syntax == Syntax::Json && !makes_json(source, lines)) {
        return Error{ErrorCode::InvalidArgument,
                     "expected JSON with each placeholder in a string or in place of a value; for "
                     "other text, set the header Content-Type"};
    }
    return BodyTemplate(std::move(source), *syntax);
}

Status BodyTemplate::append(Fields& fields, std::string& out) const {
    QuoteTracker quotes(out.size(), syntax_ == Syntax::Json);
    bool fits = true;
    const Status expanded = source_.expand(fields, out, [&](std::string& to, const Value& value) {
        switch (syntax_) {
            case Syntax::None:
                to += value.text;
                return;
            case Syntax::Json:
                if (!quotes.inside(to)) return append_json_value(to, value);
                return append_inside_json_string(to, text_or_base64(value));
            case Syntax::Form:
                return append_percent_encoded(to, value.text);
            case Syntax::Xml:
                fits = fits && append_xml_text(to, text_or_base64(value));
                return;
            case Syntax::Csv:
                return append_csv_text(to, text_or_base64(value), quotes.inside(to));
        }
    });
    if (!expanded) return Error{expanded.error().code, "body: " + expanded.error().message};
    if (!fits)
        return Error{ErrorCode::InvalidArgument, "body: XML cannot hold a control character"};
    return {};
}

}  // namespace quorate::broker::connector
