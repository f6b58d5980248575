// URLs as logs, bundles and the roles below admin may show them. A path is as likely to hold a key
// as a query or a password, so only the scheme, the host and the port stay.
//
// Pure. Thread: any. Errors: none.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <string>
#include <string_view>

#include "proto/base/ascii.h"

namespace quorate {

// `url` without its user information, path, query and fragment; `mark` stands for them. A text
// without :// stays, and so do the paths that this program uses by default.
[[nodiscard]] inline std::string shown_url(std::string_view url, std::string_view mark = "...") {
    constexpr std::size_t kNone = std::string_view::npos;
    const std::size_t scheme = url.find("://");
    if (scheme == kNone) return std::string(url);
    std::string out(url.substr(0, scheme + 3));
    url.remove_prefix(out.size());
    std::string_view host = url.substr(0, url.find_first_of("/?#"));
    const std::string_view rest = url.substr(host.size());
    if (const std::size_t sign = host.rfind('@'); sign != kNone) {
        out.append(mark).append("@");
        host.remove_prefix(sign + 1);
    }
    // What looks like the port may begin a password that has a slash.
    const std::size_t colon = host.find(':', host.starts_with('[') ? host.find(']') : 0);
    if (colon != kNone && rest.contains('@')) host = host.substr(0, colon);
    out.append(host);
    constexpr std::array<std::string_view, 5> kKnown{"", "/", "/mqtt", "/metrics", "/*"};
    if (std::ranges::contains(kKnown, rest)) return out.append(rest);
    return out.append("/").append(mark);
}

// For an option that takes a file or a URL, when no such file exists. Unless it is plainly a path,
// it may be a URL with a mistyped scheme, so only its first part stays.
[[nodiscard]] inline std::string shown_file_or_url(std::string_view text) {
    if (text.starts_with("./") || text.starts_with("../") ||
        (text.starts_with('/') && !text.starts_with("//")))
        return std::string(text);
    std::string_view first =
        text.substr(0, text.find_first_of("/\\?#", text.find_first_not_of('/')));
    if (text.contains('@')) first = first.substr(0, first.find_first_of(":@"));
    return std::string(first).append(first.size() < text.size() ? "/..." : "");
}

// The same as shown_url() for every URL of a network service within a text, such as an error.
[[nodiscard]] inline std::string without_url_paths(std::string_view text,
                                                   std::string_view mark = "...") {
    constexpr std::array<std::string_view, 7> kSchemes{"http",    "https",    "ws",        "wss",
                                                       "opc.tcp", "postgres", "postgresql"};
    constexpr std::size_t kSchemeBytesMax = 10;
    std::string out;
    for (std::size_t at = text.find("://"); at != std::string_view::npos; at = text.find("://")) {
        const std::size_t begin = at - std::min(at, kSchemeBytesMax);
        const std::string before = lower_case(text.substr(begin, at - begin));
        std::size_t end = at + 3;
        out.append(text.substr(0, at));
        if (std::ranges::any_of(kSchemes, [&](auto each) { return before.ends_with(each); })) {
            const std::string_view word = text.substr(0, text.find_first_of(" \t\r\n\"\\", at));
            // Punctuation at its end belongs to the sentence.
            end = std::max(end, word.find_last_not_of(",:;)]'`") + 1);
        }
        out.append(shown_url(text.substr(at, end - at), mark));
        text.remove_prefix(end);
    }
    return out.append(text);
}

}  // namespace quorate
