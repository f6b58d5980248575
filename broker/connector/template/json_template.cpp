#include "broker/connector/template/json_template.h"

#include <algorithm>

#include "broker/connector/template/value_readers.h"
#include "proto/base/base64.h"
#include "proto/base/json_string.h"
#include "proto/base/json_text.h"
#include "proto/base/text.h"

namespace quorate::broker::connector {

void append_json_value(std::string& out, const Value& value) {
    switch (value.kind) {
        case Value::Kind::Null:
            out += "null";
            return;
        case Value::Kind::Text:
        case Value::Kind::Time:
            return append_json_string(out, value.text, JsonEscapes::UpperHex);
        case Value::Kind::Bytes:
            return append_json_string(out, text_or_base64(value));
        case Value::Kind::Boolean:
        case Value::Kind::Integer:
        case Value::Kind::Real:
        case Value::Kind::Json:
            out += value.text;
    }
}

std::string text_or_base64(const Value& value) {
    return value.kind == Value::Kind::Bytes ? encode_base64(value.text, Base64::Padded)
                                            : value.text;
}

bool QuoteTracker::inside(std::string_view text) {
    for (; at_ < text.size(); ++at_) {
        if (text[at_] == '"') inside_ = !inside_;
        if (text[at_] == '\\' && backslashes_) ++at_;
    }
    return inside_;
}

void append_to_json(std::string& out, QuoteTracker& quotes, const Value& value) {
    if (!quotes.inside(out)) return append_json_value(out, value);
    std::string quoted;
    append_json_string(quoted, text_or_base64(value));
    out.append(quoted, 1, quoted.size() - 2);
}

std::string json_shape(const Template& source, std::string_view bare) {
    QuoteTracker quotes(0, true);
    return source.shape(
        [&](std::string_view before) { return quotes.inside(before) ? "x" : bare; });
}

// In JSON, a raw line break can only be white space.
void join_json_lines(std::string& text, std::ptrdiff_t from) {
    std::replace_if(
        text.begin() + from, text.end(), [](char c) { return c == '\n' || c == '\r'; }, ' ');
}

bool is_json_text(std::string_view text, bool lines) {
    text = without_final_nuls(text);
    if (text.find('\0') != text.npos) return false;  // the parser would stop there
    if (!lines) return check_json(text, {}).ok();
    while (!text.empty()) {
        const std::string_view line = take_line(text);
        if (!line.empty() && !check_json(line, {}).ok()) return false;
    }
    return true;
}

}  // namespace quorate::broker::connector
