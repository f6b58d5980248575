#include "broker/admin_types/quotes.h"

#include <algorithm>
#include <array>

#include "proto/base/url_text.h"

namespace quorate::broker {
namespace {

constexpr std::string_view kWithheld = "[details need the role inspect]";

// The first place where a far side has given its code. Its own words stand around that.
struct FarCode {
    std::size_t begin = std::string_view::npos;
    std::size_t size = 0;
};

FarCode find_far_code(std::string_view text) {
    FarCode first;
    // In a shape, # is a digit or a capital letter.
    for (const std::string_view shape : {"HTTP status ###", "(SQLSTATE #####)", "0x## ("}) {
        const auto found = std::ranges::search(text, shape, [](char c, char wanted) {
            return wanted == '#' ? (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') : c == wanted;
        });
        const auto begin = static_cast<std::size_t>(found.begin() - text.begin());
        if (!found.empty() && begin < first.begin) first = {begin, shape.size()};
    }
    return first;
}

}  // namespace

std::string cause_without_quotes(std::string_view cause) {
    constexpr std::string_view kSkipped = "skipped by an operator";
    if (cause.empty() || cause == kSkipped) return std::string(cause);
    std::string out = cause.starts_with(kSkipped) ? std::string(kSkipped) + " " : "";
    if (const FarCode code = find_far_code(cause); code.size > 0) {
        const std::string_view shown = cause.substr(code.begin, code.size);
        if (shown == cause) return std::string(cause);
        out.append(shown.substr(0, shown.find(" ("))).append(" ");
    }
    return out.append(kWithheld);
}

std::string error_without_quotes(std::string_view whole) {
    const std::string text = without_url_paths(whole);
    const std::string_view error = text;
    for (const std::string_view about_one :
         {"a message was rejected: ", "a command was not written: "}) {
        if (error.starts_with(about_one))
            return std::string(about_one) + cause_without_quotes(error.substr(about_one.size()));
    }
    const FarCode code = find_far_code(error);
    if (code.size == 0) return std::string(error);
    std::size_t end = error.find(": ", code.begin);
    if (const std::size_t state = error.find("(SQLSTATE "); state != error.npos) {
        // Of the connection, the login, the schema or the server's resources: these quote no row.
        constexpr std::array<std::string_view, 9> kOfSetup{"08", "25", "28", "3D", "3F",
                                                           "42", "53", "55", "57"};
        const bool of_trigger = error.find("PL/pgSQL") != error.npos;
        if (of_trigger || state != code.begin ||
            std::ranges::count(kOfSetup, error.substr(state + 10, 2)) == 0)
            return "the remote system has failed: " + cause_without_quotes(error);
        end = code.begin + code.size;
    }
    if (end >= error.size()) return std::string(error);
    return std::string(error.substr(0, end)).append(" ").append(kWithheld);
}

}  // namespace quorate::broker
