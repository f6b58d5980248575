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

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using enum postgres::ColumnType;
    const std::string text(reinterpret_cast<const char*>(data), size);
    for (const auto kind : {Value::Kind::Text, Value::Kind::Integer, Value::Kind::Real}) {
        for (const auto type : {Other, Integer, Number, Time, Json, Bytea}) {
            std::string field;
            const bool fits = postgres::append_field(field, {kind, text}, type, size % 2 == 0).ok();
            const std::string read = unescaped(field);
            ASSERT(fits || field.empty(), "a refused value leaves bytes");
            ASSERT(!fits || type != Other || read == text, "a text has changed");
        }
    }
    if (const auto dsn = postgres::Dsn::parse(text); dsn.ok()) {
        ASSERT(!dsn->servers.empty(), "no server is named");
        ASSERT(dsn->redact(text).find('\n') == std::string::npos, "an error has several lines");
    }
    return 0;
}
