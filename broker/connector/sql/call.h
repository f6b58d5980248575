// A call of one of Quorate's SQL functions, and the lists of them.
//
// Thread: the connection's.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "broker/connector/api/message.h"
#include "broker/connector/sql/budget.h"
#include "broker/connector/sql/json_input.h"
#include "broker/connector/sql/patterns.h"
#include "broker/connector/sql/values.h"
#include "broker/connector/template/value_readers.h"

struct sqlite3;

namespace quorate::broker::connector::sqlite {

// What the functions and tables of one connection share.
struct Environment {
    explicit Environment(Budget::NodeLimit node_limit) : budget(node_limit), json(budget) {}

    Budget budget;
    JsonInput json;
    Patterns patterns;
    // These two are set while a message runs.
    const Message* message = nullptr;
    const std::string* payload = nullptr;
    std::string unreadable_value;  // the first cause in this payload, which fails the message
    bool took_null = false;  // for something unreadable that the statement or the device has meant
};

// Of the variant of a function that gives NULL for what it cannot read.
inline constexpr std::string_view kTestedPrefix = "tested_";

// The result is NULL unless the function sets one in `context`.
struct Call {
    sqlite3_context* context;
    std::span<sqlite3_value*> arguments;
    Environment& environment;
    const char* name;

    // None: it is no number, which refuse() has noted.
    [[nodiscard]] std::optional<Decimal> number(std::size_t at, char point = '.') const;
    // Notes that an argument is unreadable. The caller gives NULL for it.
    void refuse(std::size_t at, std::string_view cause) const;
    // As bytes(), but a real number has all its digits.
    [[nodiscard]] std::string text(std::size_t at) const;
    [[nodiscard]] int type(std::size_t at) const;  // such as SQLITE_TEXT
    [[nodiscard]] std::string_view bytes(std::size_t at) const { return bytes_of(arguments[at]); }
};

struct Function {
    enum class Nulls : bool { GiveNull, AreValues };

    const char* name = nullptr;
    int arguments = 0;  // -1: any number
    // An error ends the message. Of an aggregate, this takes each row.
    Status (*run)(const Call& call) = nullptr;
    Nulls nulls = Nulls::GiveNull;
    Status (*finish)(const Call& call) = nullptr;  // of an aggregate
};

[[nodiscard]] std::span<const Function> json_functions();
[[nodiscard]] std::span<const Function> number_functions();
[[nodiscard]] std::span<const Function> text_functions();
[[nodiscard]] std::span<const Function> time_functions();
[[nodiscard]] Status print_formatted(const Call& call);
[[nodiscard]] Status check_printf_format(std::string_view format, std::size_t values);
// By its printed digits, and a half away from zero.
[[nodiscard]] double rounded(double number, int64_t places);

// The last argument of unpack().
[[nodiscard]] Status check_packed_type(std::string_view name);

// `environment` outlives the connection. False: no memory.
[[nodiscard]] bool add_functions(sqlite3* connection, Environment& environment);
// In lower case. Each call of these looks at the clock.
[[nodiscard]] bool is_own_function(std::string_view name);
// One of SQLite's whose arguments are all numbers.
[[nodiscard]] bool is_math_function(std::string_view name);
// Either of those, or one of SQLite's that is fast on any input and the same in every version.
[[nodiscard]] bool is_allowed_function(std::string_view name);

}  // namespace quorate::broker::connector::sqlite
