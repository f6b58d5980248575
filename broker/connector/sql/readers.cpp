#include "broker/connector/sql/readers.h"

#include <algorithm>
#include <map>
#include <utility>

#include "broker/connector/sql/call.h"
#include "proto/base/ascii.h"

namespace quorate::broker::connector::sqlite {
namespace {

bool is_arithmetic(const Token& token) {
    return token.is({"+", "-", "*", "/", "%"});
}

bool is_arrow(const Token& token) {
    return token.is({"->", "->>"});
}

// Such an expression needs no reader, and SQLite's parser limits how deep calls nest.
bool gives_number(Tokens tokens) {
    if (tokens.size() == 1) return tokens[0].is_number();
    if (tokens.size() == 2 &&
        (is_math_function(tokens[0].text) || tokens[0].names({"abs", "number"})))
        return tokens[1].kind == Token::Kind::Group;
    const auto computes = [](const Token& before, const Token& token) {
        return is_arithmetic(token) && !is_arrow(before);
    };
    return (is_arithmetic(tokens[0]) ||
            std::ranges::adjacent_find(tokens, computes) != tokens.end()) &&
           std::ranges::none_of(tokens, [](const Token& each) { return each.is({"case"}); });
}

// The tokens of a column, call, literal or part in parentheses at the front, with its arrows.
std::size_t operand_size(Tokens tokens) {
    if (tokens[0].kind == Token::Kind::Symbol) return 0;
    std::size_t size = 1;
    const bool keyword = tokens[0].is({"select", "distinct", "all", "where", "on", "by", "having",
                                       "and", "or", "not", "is", "between", "case", "when", "then",
                                       "else", "end", "limit", "offset"});
    if (keyword) return 0;
    if (tokens.size() > 1 && tokens[0].is_name() && tokens[1].kind == Token::Kind::Group) size = 2;
    if (tokens.size() > 2 && tokens[0].is_name() && tokens[1].is({"."})) size = 3;
    while (size + 1 < tokens.size() && is_arrow(tokens[size])) {
        const std::size_t sign = tokens[size + 1].is({"-"}) ? 1 : 0;
        const Tokens path = tokens.subspan(size + 1 + sign);
        const std::size_t rest = path.empty() ? 0 : operand_size(path);
        if (rest == 0) return 0;
        size += 1 + sign + rest;
    }
    return size;
}

// It may be a device's text.
bool comes_from_message(Tokens operand) {
    if (operand.size() == 1 && operand[0].kind == Token::Kind::Group)
        return !operand[0].inner.empty() &&
               operand_size(operand[0].inner) == operand[0].inner.size() &&
               comes_from_message(operand[0].inner);
    return operand.back().names({"payload", "data", "value"}) ||
           std::ranges::any_of(operand, is_arrow) ||
           (operand.size() == 2 &&
            operand[0].names({"json_extract", "level", "property", "regexp_extract", "replace",
                              "substr", "trim"}));
}

// The rest of a call of time_value().
std::string_view meaning_of_number(std::span<const Tokens> modifiers) {
    if (modifiers.empty()) return ",'')";
    const std::string first =
        literal_of(modifiers[0]) != nullptr ? lower_case(*literal_of(modifiers[0])) : "auto";
    if (first == "unixepoch") return ",'s')";
    if (first == "julianday") return ",'days')";
    return first == "auto" ? ",'any')" : ",'')";
}

class Rewriter {
  public:
    explicit Rewriter(const NullTests& tests) : tests_(tests) {}

    // From the inside out, since each wrapper goes before the earlier ones.
    void visit(Tokens tokens) {
        for (std::size_t at = 0; at < tokens.size(); ++at) {
            visit(tokens[at].inner);
            if (at > 0 && !tokens[at].inner.empty() && tokens[at - 1].is_name() &&
                !defines_table(tokens.subspan(at)))
                visit_call(tokens[at - 1], tokens[at]);
        }
        visit_arithmetic(tokens);
    }

    [[nodiscard]] std::string result(std::string_view text) const {
        std::string out;
        const char* from = text.data();
        for (const auto& [place, inserted] : insertions_)
            out.append(std::exchange(from, place), place).append(inserted);
        return out.append(from, text.data() + text.size());
    }

  private:
    void visit_call(const Token& function, const Token& group) {
        const std::vector<Tokens> arguments = split_at_commas(group.inner);
        const bool tested = tests_.calls.contains(call_text(function, group));
        const std::string prefix(tested ? kTestedPrefix : "");
        const std::size_t time = function.text == "strftime" ? 1 : 0;
        if (function.is({"abs", "number", "to_time", "unixepoch_ms"})) {
            insertions_[function.source.data()] += prefix;
        } else if (is_time_function(function) && time < arguments.size()) {
            wrap(arguments[time], prefix + "time_value(",
                 meaning_of_number(std::span(arguments).subspan(time + 1)));
        } else if (is_math_function(function.text) ||
                   (tested && function.names({"round", "log", "log2", "log10", "sum", "avg"}))) {
            for (const Tokens argument : arguments)
                read_number(argument, tested);
        } else if (const Tokens all = group.inner;
                   function.is({"cast"}) && all.size() > 2 && all[all.size() - 2].is({"as"}) &&
                   all.back().names({"int", "integer", "bigint", "real", "float", "double",
                                     "numeric", "decimal"})) {
            read_number(all.first(all.size() - 2), tested);
        }
    }

    void visit_arithmetic(Tokens tokens) {
        for (std::size_t at = 0; at < tokens.size();) {
            const std::size_t end = at + operand_size(tokens.subspan(at));
            const Token none;
            const Token& before = at > 0 ? tokens[at - 1] : none;
            const Token& after = end < tokens.size() ? tokens[end] : none;
            if (end > at && (is_arithmetic(before) || is_arithmetic(after)) &&
                !before.is({"||", "->", "->>"}) && !after.is({"||"}) &&
                comes_from_message(tokens.subspan(at, end - at)))
                read_number(tokens.subspan(at, end - at), false);
            at = std::max(end, at + 1);
        }
    }

    void read_number(Tokens operand, bool tested) {
        if (operand.empty() || gives_number(operand)) return;
        const std::string_view last = operand.back().source;
        const std::string text(operand.front().source.data(), last.data() + last.size());
        tested = tested || tests_.calls.contains("number(" + text + ")");
        wrap(operand, std::string(tested ? kTestedPrefix : "") + "number(", ")");
    }

    void wrap(Tokens argument, const std::string& before, std::string_view after) {
        if (argument.empty() || argument[0].is({"distinct", "all", "*"})) return;
        const std::string_view last = argument.back().source;
        // The blank parts it from a keyword, as in WHERE(x).
        insertions_[argument.front().source.data()].insert(0, ' ' + before);
        insertions_[last.data() + last.size()] += after;
    }

    const NullTests& tests_;
    std::map<const char*, std::string> insertions_;  // by their place in the statement
};

}  // namespace

std::string with_readers(std::string_view text, Tokens tokens, const NullTests& tests) {
    Rewriter rewriter(tests);
    rewriter.visit(tokens);
    return rewriter.result(text);
}

}  // namespace quorate::broker::connector::sqlite
