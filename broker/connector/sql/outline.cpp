#include "broker/connector/sql/outline.h"

#include <algorithm>
#include <initializer_list>
#include <optional>
#include <span>
#include <utility>

#include "broker/connector/sql/call.h"
#include "broker/connector/sql/json_path.h"
#include "proto/base/ascii.h"

namespace quorate::broker::connector::sqlite {
namespace {

// A part in parentheses is one token, which holds its own.
struct Token {
    enum class Kind : uint8_t { Word, QuotedName, String, Symbol, Group };
    Kind kind = Kind::Symbol;
    std::string text{};  // without quotes; in lower case unless it is a string
    std::vector<Token> inner{};

    [[nodiscard]] bool is_name() const { return kind == Kind::Word || kind == Kind::QuotedName; }
    // As a keyword or symbol.
    [[nodiscard]] bool is(std::initializer_list<std::string_view> texts) const {
        return (kind == Kind::Word || kind == Kind::Symbol) && std::ranges::count(texts, text) != 0;
    }
    [[nodiscard]] bool names(std::initializer_list<std::string_view> texts) const {
        return is_name() && std::ranges::count(texts, text) != 0;
    }
};
using Tokens = std::span<const Token>;

bool is_word_byte(char c) {
    return (to_lower(c) >= 'a' && to_lower(c) <= 'z') || (c >= '0' && c <= '9') || c == '_' ||
           c == '$' || static_cast<unsigned char>(c) >= 0x80;
}

void skip_past(std::string_view& text, std::size_t from, std::string_view end) {
    const std::size_t at = text.find(end, from);
    text.remove_prefix(at == text.npos ? text.size() : at + end.size());
}

Token take_quoted(std::string_view& text) {
    const char close = text.front() == '[' ? ']' : text.front();
    std::string inner;
    for (text.remove_prefix(1); !text.empty(); text.remove_prefix(1)) {
        if (text.front() == close) {
            text.remove_prefix(1);
            if (close == ']' || !text.starts_with(close)) break;  // doubled, it stands for itself
        }
        inner += text.front();
    }
    if (close == '\'') return {Token::Kind::String, std::move(inner)};
    return {Token::Kind::QuotedName, lower_case(inner)};
}

Token take_unquoted(std::string_view& text) {
    const bool word = is_word_byte(text.front());
    std::size_t size = 1;
    while (word && size < text.size() && is_word_byte(text[size]))
        ++size;
    if (text.starts_with("->") || text.starts_with("||")) size = text.starts_with("->>") ? 3 : 2;
    Token token{word ? Token::Kind::Word : Token::Kind::Symbol, lower_case(text.substr(0, size))};
    text.remove_prefix(size);
    return token;
}

// Up to the end, or to a parenthesis that closes.
std::vector<Token> take_tokens(std::string_view& text) {
    std::vector<Token> tokens;
    while (!text.empty()) {
        const char first = text.front();
        if (text.starts_with("--")) {
            skip_past(text, 2, "\n");
        } else if (text.starts_with("/*")) {
            skip_past(text, 2, "*/");
        } else if (first == '\'' || first == '"' || first == '`' || first == '[') {
            tokens.push_back(take_quoted(text));
        } else if (first == '(' || first == ')' || static_cast<unsigned char>(first) <= ' ') {
            text.remove_prefix(1);
            if (first == ')') break;
            if (first == '(') tokens.push_back({Token::Kind::Group, {}, take_tokens(text)});
        } else {
            tokens.push_back(take_unquoted(text));
        }
    }
    return tokens;
}

std::vector<Tokens> split_at_commas(Tokens tokens) {
    std::vector<Tokens> parts;
    std::size_t begin = 0;
    for (std::size_t at = 0; at <= tokens.size() && !tokens.empty(); ++at) {
        if (at < tokens.size() && !tokens[at].is({","})) continue;
        parts.push_back(tokens.subspan(begin, at - begin));
        begin = at + 1;
    }
    return parts;
}

const std::string* literal_of(Tokens tokens) {
    return tokens.size() == 1 && tokens[0].kind == Token::Kind::String ? &tokens[0].text : nullptr;
}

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
    const std::size_t count = arguments.size();
    if (function.names({"trim"}) && count > 1) return invalid("expected one argument");
    if (function.names({"regexp"}) && count > 0) return note_pattern(arguments[0], outline);
    if (function.names({"regexp_extract"}) && count == 2)
        return note_pattern(arguments[1], outline);
    if (function.names({"unpack"}) && count == 3 && literal_of(arguments[2]) != nullptr)
        return check_packed_type(*literal_of(arguments[2]));
    if (function.names({"strftime", "unixepoch"})) return check_time_call(function, arguments);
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
        const bool number =
            token.kind == Token::Kind::Word && token.text[0] >= '0' && token.text[0] <= '9';
        if (!number) outline.names.insert(lower_case(token.text));
        if (rest.empty()) continue;
        Status checked;
        if (rest[0].kind == Token::Kind::Group) {
            checked = check_call(token, split_at_commas(rest[0].inner), outline);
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
        Tokens list = tokens.subspan(at + 1);
        if (!list.empty() && list[0].is({"distinct", "all"})) list = list.subspan(1);
        std::size_t size = 0;
        for (; size < list.size(); ++size) {
            if (size > 0 && list[size - 1].is({"distinct"})) continue;  // IS DISTINCT FROM
            if (list[size].is({"from", "where", "group", "order", "limit", "union", "intersect",
                               "except", ";"}))
                break;
        }
        const std::vector<Tokens> columns = split_at_commas(list.first(size));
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
    const std::vector<Token> tokens = take_tokens(text);
    Outline outline;
    if (const Status checked = visit_tokens(tokens, outline); !checked.ok()) return checked.error();
    outline.json_columns = json_columns_of(tokens);
    return outline;
}

}  // namespace quorate::broker::connector::sqlite
