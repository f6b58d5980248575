#include "broker/connector/http/json_record.h"

#include <algorithm>

#include "proto/base/base64.h"
#include "proto/base/json_string.h"
#include "proto/base/json_text.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker::connector {
namespace {

void append_json_base64(std::string& out, std::string_view bytes) {
    out += '"';
    out += encode_base64(bytes, Base64::Padded);
    out += '"';
}

void append_json_value(std::string& out, const Value& value) {
    switch (value.kind) {
        case Value::Kind::Null:
            out += "null";
            return;
        case Value::Kind::Text:
        case Value::Kind::Time:
            return append_json_string(out, value.text, JsonEscapes::UpperHex);
        case Value::Kind::Bytes:
            return append_json_base64(out, value.text);
        case Value::Kind::Boolean:
        case Value::Kind::Integer:
        case Value::Kind::Real:
        case Value::Kind::Json:
            out += value.text;
    }
}

// The parser skips a byte order mark and stops at NUL; neither may stand inside a document.
bool is_embeddable_json(std::string_view text) {
    return !text.starts_with('\xEF') && text.find('\0') == std::string_view::npos &&
           check_json(text, {}).ok();
}

void append_payload_members(std::string& out, std::string_view payload) {
    if (!mqtt::valid_utf8_payload(payload)) {
        out += R"("payload_encoding":"base64","payload":)";
        append_json_base64(out, payload);
    } else if (is_embeddable_json(payload)) {
        out += R"("payload_encoding":"json","payload":)";
        out += payload;
    } else {
        out += R"("payload_encoding":"text","payload":)";
        append_json_string(out, payload, JsonEscapes::UpperHex);
    }
}

}  // namespace

JsonRecord JsonRecord::standard() {
    JsonRecord record;
    for (const std::string name : {"id", "topic", "received_at", "client_id"})
        record.members_.emplace_back(name, Template::parse("${" + name + "}").value());
    record.with_payload_ = true;
    return record;
}

Status JsonRecord::append(Fields& fields, std::string& out) const {
    out += '{';
    for (const auto& [name, source] : members_) {
        const Result<Value> value = source.evaluate(fields);
        if (!value) return Error{value.error().code, name + ": " + value.error().message};
        append_json_string(out, name, JsonEscapes::UpperHex);
        out += ':';
        append_json_value(out, *value);
        out += ',';
    }
    if (with_payload_) {
        append_payload_members(out, fields.payload());
    } else if (!members_.empty()) {
        out.pop_back();
    }
    out += '}';
    return {};
}

bool JsonRecord::needs_origin() const {
    return std::ranges::any_of(members_,
                               [](const auto& member) { return member.second.needs_origin(); });
}

}  // namespace quorate::broker::connector
