#include "broker/connector/sql/outline.h"

#include <algorithm>
#include <initializer_list>
#include <optional>
#include <span>
#include <utility>

#include "broker/connector/sql/call.h"
#include "broker/connector/sql/json_path.h"
#include "broker/connector/sql/readers.h"
#include "broker/connector/sql/tokens.h"
#include "broker/connector/sql/traps.h"
#include "broker/connector/template/time_reader.h"
#include "proto/base/ascii.h"

namespace quorate::broker::connector::sqlite {
namespace {

// Refuses what depends on the node: its time zone, or a version of SQLite after 3.40.
Status check_time_call(const Token& function, std::span<const Tokens> arguments) {
    for (std::size_t at = 0; at < arguments.size(); ++at) {
        const std::string* const text = literal_of(arguments[at]);
        if (text == nullptr) continue;
        const Token modifier{Token::Kind::Word, lower_case(*text)};
        if (modifier.is({"localtime", "utc", "subsec", "subsecond", "ceiling", "floor"}))
            return invalid("the modifier '" + modifier.text + "' is not allowed");
        if (at != 0 || function.text != "strftime") continue;
        for (std::size_t i = text->find('%'); i != text->npos; i = text->find('%', i + 2)) {
            if (std::string_view("dfHjJmMsSwWY%").find((*text)[i + 1]) == text->npos)
                return invalid("expected only %d %f %H %j %J %m %M %s %S %w %W %Y and %%");
        }
    }
    return {};
}

Status check_json_call(const Token& function, std::span<const Tokens> arguments) {
    const std::size_t count = arguments.size();
    const bool sets = function.text == "json_set";
    if (function.text == "json_object")
        return count % 2 == 0 ? Status() : invalid("expected keys and values");
    // With more, the call would reach SQLite's own function.
    if (function.text == "json_extract" && count != 2) return invalid("expected JSON and one path");
    if (function.text == "json_remove" && count < 2) return invalid("expected JSON and paths");
    if (sets && (count < 3 || count % 2 == 0))
        return invalid("expected JSON, then paths and values");
    for (std::size_t at = 1; at < count; at += sets ? 2 : 1) {
        const std::string* const text = literal_of(arguments[at]);
        if (text == nullptr) continue;
        if (const auto path = parse_path(*text); !path.ok()) return path.error();
    }
    return {};
}

Status note_pattern(Tokens argument, Outline& outline) {
    const std::string* const pattern = literal_of(argument);
    if (pattern == nullptr) return invalid("the regular expression must be a literal");
    outline.patterns.push_back(*pattern);
    return {};
}

Status check_call(const Token& function, std::span<const Tokens> arguments, Outline& outline) {
    if (function.names({"time_value"}) || function.text.starts_with(kTestedPrefix))
        return invalid("no such function");
    const std::size_t count = arguments.size();
    if (function.names({"boolean", "trim"}) && count > 1) return invalid("expected one argument");
    if (function.names({"regexp"}) && count > 0) return note_pattern(arguments[0], outline);
    if (function.names({"regexp_extract"}) && count == 2)
        return note_pattern(arguments[1], outline);
    if (function.names({"unpack"}) && count == 3 && literal_of(arguments[2]) != nullptr)
        return check_packed_type(*literal_of(arguments[2]));
    if (is_time_function(function)) return check_time_call(function, arguments);
    if (function.names({"to_time"}) && count == 2 && literal_of(arguments[1]) != nullptr)
        return check_time_format(*literal_of(arguments[1]));
    if (function.names({"number"}) && count == 2 &&
        (literal_of(arguments[1]) == nullptr || *literal_of(arguments[1]) != "comma"))
        return invalid("the only format is 'comma'");
    if (function.names({"printf"})) {
        if (count == 0 || literal_of(arguments[0]) == nullptr)
            return invalid("the format must be a literal");
        return check_printf_format(*literal_of(arguments[0]), count - 1);
    }
    // With more, the call would reach SQLite's own function.
    if (function.names({"json_valid"}) && count != 1) return invalid("expected one argument");
    if (function.names({"json_array_length", "json_each", "json_extract", "json_object",
                        "json_remove", "json_set", "json_type"}))
        return check_json_call(function, arguments);
    return {};
}

Status visit_tokens(Tokens tokens, Outline& outline) {
    for (std::size_t at = 0; at < tokens.size(); ++at) {
        const Token& token = tokens[at];
        const Tokens rest = tokens.subspan(at + 1);
        if (token.kind == Token::Kind::Group) {
            if (Status inner = visit_tokens(token.inner, outline); !inner.ok()) return inner;
            continue;
        }
        if (token.kind == Token::Kind::Symbol) continue;
        if (!token.is_number()) outline.names.insert(lower_case(token.text));
        if (rest.empty()) continue;
        Status checked;
        if (rest[0].kind == Token::Kind::Group) {
            if (defines_table(rest)) continue;
            const std::vector<Tokens> arguments = split_at_commas(rest[0].inner);
            checked = check_call(token, arguments, outline);
        } else if (token.is({"regexp"}) && at > 0 && !tokens[at - 1].is({"as", "."})) {
            const bool continues = rest.size() > 1 && rest[1].is({"||", "->", "->>"});
            checked = note_pattern(rest.first(continues ? 2 : 1), outline);
        }
        if (!checked.ok()) return invalid(token.text + ": " + checked.error().message);
    }
    return {};
}

// Removes a literal, a column, a call or a part in parentheses from the front.
bool skip_operand(Tokens& tokens) {
    if (tokens.empty() || tokens[0].kind == Token::Kind::Symbol) return false;
    std::size_t size = 1;
    if (tokens.size() > 1 && tokens[0].is_name() && tokens[1].kind == Token::Kind::Group) size = 2;
    if (tokens.size() > 2 && tokens[1].is({"."})) size = 3;
    tokens = tokens.subspan(size);
    return true;
}

// A call of a function that makes JSON, or a chain of arrows that ends with ->.
bool gives_json(Tokens column) {
    if (column.size() > 2 && column[column.size() - 2].is({"as"}))
        column = column.first(column.size() - 2);
    bool json = column.size() > 1 && column[1].kind == Token::Kind::Group &&
                column[0].names({"json", "json_array", "json_group_array", "json_group_object",
                                 "json_object", "json_remove", "json_set"});
    while (skip_operand(column)) {
        if (column.empty()) return json;
        if (column.size() == 1) return json && !column[0].is({"isnull", "notnull"});  // its name
        if (!column[0].is({"->", "->>"})) break;
        json = column[0].is({"->"});
        column = column.subspan(1);
    }
    return false;
}

// Each SELECT of a compound must agree.
std::vector<bool> json_columns_of(Tokens tokens) {
    std::optional<std::vector<bool>> flags;
    for (std::size_t at = 0; at < tokens.size(); ++at) {
        if (tokens[at].is({"values"})) return {};
        if (!tokens[at].is({"select"})) continue;
        const std::vector<Tokens> columns = split_at_commas(select_list(tokens.subspan(at + 1)));
        if (!flags) flags.emplace(columns.size(), true);
        if (flags->size() != columns.size()) return {};
        for (std::size_t i = 0; i < columns.size(); ++i) {
            if (columns[i].empty() || columns[i].back().is({"*"})) return {};
            if (!gives_json(columns[i])) (*flags)[i] = false;
        }
    }
    return flags.value_or(std::vector<bool>());
}

}  // namespace

Result<Outline> outline_of(std::string_view text) {
    const Tokenized statement = tokenize(text);
    const Tokens tokens = statement.tokens;
    Outline outline;
    if (const Status checked = visit_tokens(tokens, outline); !checked.ok()) return checked.error();
    outline.json_columns = json_columns_of(tokens);
    outline.null_tests = null_tests_of(tokens);
    outline.warnings = traps_of(text, statement);
    outline.text = with_readers(text, tokens, outline.null_tests);
    return outline;
}

}  // namespace quorate::broker::connector::sqlite
