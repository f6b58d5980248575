#include "broker/connector/sql/call.h"

#include <algorithm>
#include <array>

#include <sqlite3.h>

#include "proto/base/ascii.h"

namespace quorate::broker::connector::sqlite {
namespace {

constexpr auto kMathFunctions = std::to_array<std::string_view>(
    {"acos",  "acosh",   "asin",    "asinh", "atan",  "atan2", "atanh", "ceil", "ceiling",
     "cos",   "cosh",    "degrees", "exp",   "floor", "ln",    "mod",   "pi",   "pow",
     "power", "radians", "sign",    "sin",   "sinh",  "sqrt",  "tan",   "tanh", "trunc"});
constexpr auto kBuiltInFunctions = std::to_array<std::string_view>(
    {"coalesce", "count", "date", "datetime", "hex", "ifnull", "iif", "max", "min", "nullif",
     "strftime", "substr", "typeof", "unixepoch"});

// SQLite 3.45 and later want to know which functions return JSON.
#ifdef SQLITE_RESULT_SUBTYPE
constexpr int kReturnsSubtype = SQLITE_RESULT_SUBTYPE;
#else
constexpr int kReturnsSubtype =
    0x001000000;  // for a newer library at run time; older ones ignore it
#endif

struct BoundFunction {
    const Function& function;
    Environment& environment;
};

const BoundFunction& bound_of(sqlite3_context* context) {
    return *static_cast<const BoundFunction*>(sqlite3_user_data(context));
}

void report(const Call& call, const Status& status) {
    if (status.ok()) return;
    const std::string cause = std::string(call.name) + ": " + status.error().message;
    sqlite3_result_error(call.context, cause.c_str(), -1);
}

void on_call(sqlite3_context* context, int count, sqlite3_value** arguments) noexcept {
    const auto& [function, environment] = bound_of(context);
    // The progress handler runs only in loops, and an expression can have a thousand calls.
    if (!environment.budget.has_time()) return sqlite3_result_error_code(context, SQLITE_INTERRUPT);
    const Call call{
        context, {arguments, static_cast<std::size_t>(count)}, environment, function.name};
    for (std::size_t at = 0; at < call.arguments.size(); ++at) {
        if (function.nulls == Function::Nulls::GiveNull && call.type(at) == SQLITE_NULL) return;
    }
    report(call, function.run(call));
}

void on_finish(sqlite3_context* context) noexcept {
    const auto& [function, environment] = bound_of(context);
    const Call call{context, {}, environment, function.name};
    report(call, function.finish(call));
}

std::array<std::span<const Function>, 4> function_lists() {
    return {json_functions(), number_functions(), text_functions(), time_functions()};
}

bool add_function(sqlite3* connection, const Function& function, Environment& environment) {
    const bool aggregate = function.finish != nullptr;
    const auto destroy = [](void* bound) {
        std::default_delete<BoundFunction>()(static_cast<BoundFunction*>(bound));
    };
    return sqlite3_create_function_v2(
               connection, function.name, function.arguments,
               SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_SUBTYPE | kReturnsSubtype,
               std::make_unique<BoundFunction>(BoundFunction{function, environment}).release(),
               aggregate ? nullptr : on_call, aggregate ? on_call : nullptr,
               aggregate ? on_finish : nullptr, destroy) == SQLITE_OK;
}

}  // namespace

int Call::type(std::size_t at) const {
    return sqlite3_value_type(arguments[at]);
}

std::string Call::text(std::size_t at) const {
    std::string digits;
    if (type(at) == SQLITE_FLOAT && append_as_json(digits, arguments[at], false).ok())
        return digits;
    return std::string(bytes(at));
}

std::optional<Decimal> Call::number(std::size_t at, char point) const {
    std::optional<Decimal> out;
    if (type(at) != SQLITE_BLOB)
        out = Decimal::read(text(at), type(at) == SQLITE_TEXT ? point : '.');
    if (!out) refuse(at, "the value is not a number");
    return out;
}

void Call::refuse(std::size_t at, std::string_view cause) const {
    if (std::string_view(name).starts_with(kTestedPrefix) || is_placeholder_word(bytes(at))) {
        environment.took_null = true;
    } else if (environment.unreadable_value.empty()) {
        environment.unreadable_value.append(name).append(": ").append(cause);
    }
}

bool add_functions(sqlite3* connection, Environment& environment) {
    for (const std::span<const Function> list : function_lists()) {
        for (const Function& function : list) {
            if (!add_function(connection, function, environment)) return false;
        }
    }
    return true;
}

bool is_own_function(std::string_view name) {
    return std::ranges::any_of(function_lists(), [name](std::span<const Function> list) {
        return std::ranges::any_of(list,
                                   [name](const Function& each) { return each.name == name; });
    });
}

bool is_math_function(std::string_view name) {
    return std::ranges::count(kMathFunctions, name) != 0;
}

bool is_allowed_function(std::string_view name) {
    return std::ranges::count(kBuiltInFunctions, name) != 0 || is_math_function(name) ||
           is_own_function(name);
}

}  // namespace quorate::broker::connector::sqlite
