#include "broker/connector/http/json_record.h"

#include <algorithm>

#include "broker/connector/template/json_template.h"
#include "proto/base/base64.h"
#include "proto/base/json_string.h"
#include "proto/base/json_text.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker::connector {
namespace {

// The parser skips a byte order mark and stops at NUL; neither may stand inside a document.
bool is_embeddable_json(std::string_view text) {
    return !text.starts_with('\xEF') && text.find('\0') == std::string_view::npos &&
           check_json(text, {}).ok();
}

void append_payload_members(std::string& out, std::string_view payload) {
    if (!mqtt::valid_utf8_payload(payload)) {
        out += R"("payload_encoding":"base64","payload":)";
        append_json_string(out, encode_base64(payload, Base64::Padded));
    } else if (is_embeddable_json(payload)) {
        out += R"("payload_encoding":"json","payload":)";
        out += payload;
    } else {
        out += R"("payload_encoding":"text","payload":)";
        append_json_string(out, payload, JsonEscapes::UpperHex);
    }
}

// Without the brackets around them.
Status append_members(const JsonRecord::Members& members, bool named, Fields& fields,
                      std::string& out) {
    using Kind = JsonRecord::Member::Kind;
    for (const JsonRecord::Member& member : members) {
        if (&member != members.data()) out += ',';
        if (named) {
            append_json_string(out, member.name, JsonEscapes::UpperHex);
            out += ':';
        }
        if (member.kind == Kind::Scalar) {
            const Result<Value> value = member.value.evaluate(fields);
            if (!value)
                return Error{value.error().code, member.name + ": " + value.error().message};
            append_json_value(out, *value);
            continue;
        }
        const bool object = member.kind == Kind::Object;
        out += object ? '{' : '[';
        if (const Status inner = append_members(member.members, object, fields, out); !inner)
            return Error{inner.error().code, member.name + "." + inner.error().message};
        out += object ? '}' : ']';
    }
    return {};
}

bool member_needs_origin(const JsonRecord::Member& member) {
    return member.value.needs_origin() || std::ranges::any_of(member.members, member_needs_origin);
}

}  // namespace

JsonRecord JsonRecord::standard() {
    JsonRecord record;
    for (const std::string name : {"id", "topic", "received_at", "client_id"})
        record.members_.push_back({name, Template::parse("${" + name + "}").value()});
    record.with_payload_ = true;
    return record;
}

Status JsonRecord::append(Fields& fields, std::string& out) const {
    out += '{';
    if (Status appended = append_members(members_, true, fields, out); !appended) return appended;
    if (with_payload_) {
        out += ',';
        append_payload_members(out, fields.payload());
    }
    out += '}';
    return {};
}

bool JsonRecord::needs_origin() const {
    return std::ranges::any_of(members_, member_needs_origin);
}

}  // namespace quorate::broker::connector
