#include <algorithm>
#include <vector>

#include <fmt/printf.h>

#include "broker/connector/sql/call.h"
#include "broker/connector/sql/sql_limits.h"
#include "proto/base/number.h"

namespace quorate::broker::connector::sqlite {

namespace {

struct Conversion {
    std::string_view before;  // literal text
    std::string_view spec{};  // such as %05.1f; empty: no value follows
    int precision = 6;
};

// Widths have two digits, so the result is hardly larger than the arguments.
Result<std::vector<Conversion>> conversions_of(std::string_view format) {
    std::vector<Conversion> out;
    for (std::size_t begin = format.find('%'); begin != format.npos; begin = format.find('%')) {
        Conversion& next = out.emplace_back(Conversion{format.substr(0, begin)});
        std::size_t at = begin + 1;
        const auto take = [&](std::string_view any, std::size_t most) {
            const std::string_view rest = format.substr(at, most);
            const std::string_view found = rest.substr(0, rest.find_first_not_of(any));
            at += found.size();
            return found;
        };
        if (!take("%", 1).empty()) {
            next.before = format.substr(0, begin + 1);
        } else {
            take("-+ 0", 4);
            take("0123456789", 2);
            if (!take(".", 1).empty())
                next.precision = parse_number<int>(take("0123456789", 2)).value_or(-1);
            if (take("dixXofeEgGs", 1).empty() || next.precision < 0)
                return invalid(
                    "expected only %d %i %x %X %o %f %e %E %g %G %s and %%, with a width and a "
                    "precision below 100");
            next.spec = format.substr(begin, at - begin);
        }
        format.remove_prefix(at);
    }
    out.push_back({format});
    return out;
}

// None: the value does not fit.
std::optional<std::string> converted(const Call& call, std::size_t at, const Conversion& how) {
    const char letter = how.spec.back();
    if (letter == 's') return fmt::sprintf(how.spec, without_framing(call.text(at)));
    const std::optional<Decimal> number = call.number(at);
    if (!number) return std::nullopt;
    if (letter == 'f') return fmt::sprintf(how.spec, rounded(number->real(), how.precision));
    if (std::string_view("eEgG").find(letter) != how.spec.npos)
        return fmt::sprintf(how.spec, number->real());
    if (const std::optional<int64_t> whole = number->integer())
        return fmt::sprintf(how.spec, *whole);
    call.refuse(at, "the value is not a 64-bit integer; use round() or %s");
    return std::nullopt;
}

}  // namespace

Status check_printf_format(std::string_view format, std::size_t values) {
    const auto conversions = conversions_of(format);
    if (!conversions.ok()) return conversions.error();
    const auto wanted = static_cast<std::size_t>(std::ranges::count_if(
        *conversions, [](const Conversion& each) { return !each.spec.empty(); }));
    return wanted == values ? Status() : invalid("expected one value for each % of the format");
}

Status print_formatted(const Call& call) {
    const auto conversions = conversions_of(call.bytes(0));
    if (!conversions.ok()) return conversions.error();
    std::string out;
    std::size_t at = 0;
    for (const Conversion& each : *conversions) {
        out += each.before;
        if (each.spec.empty() || ++at >= call.arguments.size()) continue;
        try {
            const std::optional<std::string> text = converted(call, at, each);
            if (!text) return {};
            out += *text;
        } catch (const fmt::format_error& failure) {
            return invalid(failure.what());
        }
        if (out.size() > kValueBytesMax) return invalid(kValueTooLarge);
    }
    return_text(call.context, out);
    return {};
}

}  // namespace quorate::broker::connector::sqlite
