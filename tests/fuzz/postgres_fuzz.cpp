// Any bytes as a value stay one field of COPY, and as a connection string they name their servers.
#include <cstdint>
#include <string>

#include "broker/connector/postgres/copy_row.h"
#include "broker/connector/postgres/dsn.h"

namespace {

using namespace quorate::broker::connector;

std::string unescaped(std::string_view field) {
    std::string out;
    for (std::size_t i = 0; i < field.size(); ++i) {
        ASSERT(std::string_view("\t\n\r\0", 4).find(field[i]) == field.npos, "a delimiter is left");
        if (field[i] != '\\') {
            out += field[i];
            continue;
        }
        ++i;
        const std::size_t escape = i < field.size() ? std::string_view("tnr\\").find(field[i]) : 4;
        ASSERT(escape < 4, "an escape with another meaning is left");
        out += "\t\n\r\\"[escape];
    }
    return out;
}

void check_field(const Value& value, postgres::ColumnType type) {
    std::string field;
    const bool fits = postgres::append_field(field, value, type, value.text.size() % 2 == 0).ok();
    const std::string read = unescaped(field);
    ASSERT(fits || field.empty(), "a refused value leaves bytes");
    if (!fits) return;
    const std::string text = value.text.substr(0, value.text.find_last_not_of('\0') + 1);
    ASSERT(type.array || type.scalar != postgres::ScalarType::Other || read == text,
           "a text has lost more than its final NULs");
    const auto fields = postgres::split_row(field + "\n");
    ASSERT(fields.size() == 1 && fields[0] == read, "a parameter differs from its field");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using enum postgres::ScalarType;
    const std::string text(reinterpret_cast<const char*>(data), size);
    for (const auto kind : {Value::Kind::Text, Value::Kind::Integer, Value::Kind::Real}) {
        for (const auto type : {Other, Integer, Number, Boolean, Time, Json, Bytea}) {
            check_field({kind, text}, {type, false});
            if (kind == Value::Kind::Text) check_field({kind, text}, {type, true});
        }
    }
    if (const auto dsn = postgres::Dsn::parse(text); dsn.ok()) {
        ASSERT(!dsn->servers.empty(), "no server is named");
        ASSERT(dsn->redact(text).find('\n') == std::string::npos, "an error has several lines");
    }
    return 0;
}
