#include "broker/ctl/text.h"

#include <algorithm>
#include <array>
#include <numeric>
#include <utility>

#include <fmt/format.h>

#include "proto/base/text_file.h"
#include "proto/mqtt/utf8.h"

namespace quorate::ctl {
namespace {

constexpr std::array<std::string_view, 5> kSynonyms{
    " list ls ps ", " show get describe info inspect status ", " add put create new issue set ",
    " remove rm del delete revoke purge unset kick ", " logs log tail "};

bool needs_escape(uint32_t code) {
    return code < 0x20 || (code >= 0x7F && code <= 0x9F) || code == 0x061C || code == 0x200E ||
           code == 0x200F || (code >= 0x2028 && code <= 0x202E) ||
           (code >= 0x2066 && code <= 0x2069);
}

std::size_t printable_ascii_prefix(std::string_view text) {
    std::size_t size = 0;
    for (const char c : text) {
        if (c < ' ' || c > '~') break;
        ++size;
    }
    return size;
}

std::string escape_text(std::string_view text, bool keep_lines) {
    std::string out;
    out.reserve(text.size());
    while (!text.empty()) {
        if (const std::size_t plain = printable_ascii_prefix(text); plain > 0) {
            out += text.substr(0, plain);
            text.remove_prefix(plain);
            continue;
        }
        const auto lead = static_cast<unsigned char>(text.front());
        const std::size_t size = lead < 0x80 ? 1 : lead < 0xE0 ? 2 : lead < 0xF0 ? 3 : 4;
        const std::string_view bytes = text.substr(0, size);
        const bool valid = mqtt::valid_utf8_payload(bytes);
        uint32_t code = size == 1 ? lead : lead & (0x7FU >> size);
        for (const char next : bytes.substr(1))
            code = code << 6U | (static_cast<unsigned char>(next) & 0x3FU);
        const bool layout = lead == '\n' || lead == '\t' || text.starts_with("\r\n");
        if (valid && (!needs_escape(code) || (keep_lines && layout))) {
            out += bytes;
        } else if (lead == '\n' || lead == '\r' || lead == '\t') {
            out += lead == '\n' ? "\\n" : lead == '\r' ? "\\r" : "\\t";
        } else if (valid && code >= 0x7F) {
            out += fmt::format("\\u{:04x}", code);
        } else {
            constexpr const char* kDigits = "0123456789abcdef";
            out += {'\\', 'x', kDigits[lead / 16], kDigits[lead % 16]};
        }
        text.remove_prefix(valid ? bytes.size() : 1);
    }
    return out;
}

// Levenshtein distance.
std::size_t edit_distance(std::string_view from, std::string_view to) {
    std::vector<std::size_t> row(to.size() + 1);
    std::iota(row.begin(), row.end(), std::size_t{0});
    for (const char c : from) {
        std::size_t diagonal = row[0]++;
        for (std::size_t i = 1; i < row.size(); ++i) {
            const std::size_t swapped = diagonal + (c == to[i - 1] ? 0 : 1);
            diagonal = std::exchange(row[i], std::min({swapped, row[i] + 1, row[i - 1] + 1}));
        }
    }
    return row.back();
}

}  // namespace

std::string escaped(std::string_view text) {
    return escape_text(text, false);
}

std::string escaped_lines(std::string_view text) {
    return escape_text(text, true);
}

std::string human_bytes(uint64_t bytes) {
    constexpr std::array kByteUnits{"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
    auto number = static_cast<double>(bytes);
    std::size_t unit = 0;
    for (; number >= 1023.5; ++unit)
        number /= 1024;
    return fmt::format("{:.{}f}{}", number, unit > 0 && number < 9.95 ? 1 : 0, kByteUnits[unit]);
}

std::string counted(uint64_t count, std::string_view noun) {
    return fmt::format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

bool natural_less(std::string_view left, std::string_view right) {
    const auto digits = [](std::string_view text) {
        return std::min(text.find_first_not_of("0123456789"), text.size());
    };
    while (!left.empty() && !right.empty()) {
        const std::size_t in_left = digits(left);
        const std::size_t in_right = digits(right);
        const bool numbers = in_left > 0 && in_right > 0;
        if (numbers && in_left != in_right) return in_left < in_right;
        const std::size_t size = numbers ? in_left : 1;
        if (const int order = left.compare(0, size, right, 0, size); order != 0) return order < 0;
        left.remove_prefix(size);
        right.remove_prefix(size);
    }
    return !right.empty();
}

std::string replaced(std::string_view text, char what, std::string_view with) {
    std::string out;
    out.reserve(text.size());
    for (std::size_t at = text.find(what); at != std::string_view::npos; at = text.find(what)) {
        out.append(text.substr(0, at)).append(with);
        text.remove_prefix(at + 1);
    }
    out += text;
    return out;
}

std::vector<std::string> split(std::string_view text, char separator) {
    std::vector<std::string> out;
    for (const std::string_view field : split_fields(text, separator)) {
        if (!field.empty()) out.emplace_back(field);
    }
    return out;
}

std::vector<std::string> suggestions(std::string_view word, const std::vector<std::string>& known) {
    std::vector<std::string> out;
    std::size_t best = word.size() < 4 ? 1 : 2;
    for (const std::string& each : known) {
        const bool synonym = std::ranges::any_of(kSynonyms, [&](std::string_view group) {
            return group.find(fmt::format(" {} ", word)) != std::string_view::npos &&
                   group.find(" " + each + " ") != std::string_view::npos;
        });
        const bool prefix = word.size() > 1 && each.starts_with(word);
        const std::size_t distance = synonym || prefix ? 0 : edit_distance(word, each);
        if (distance > best) continue;
        if (distance < best) out.clear();
        best = distance;
        out.push_back(each);
    }
    return out;
}

}  // namespace quorate::ctl
