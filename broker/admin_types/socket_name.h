// The name of a node's admin socket when it has no file, by which quoratectl finds it.
//
// Any account can take a free name in the abstract namespace, so the name has a random part, and
// whoever connects asks the kernel who listens.
//
// Pure. Thread: any. Errors: none.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proto/base/number.h"

namespace quorate::broker {

struct AdminSocketName {
    static constexpr std::string_view kPrefix = "quorate/admin/";
    static constexpr std::size_t kNodeBytesMax = 56;  // the whole name has 107 bytes at most
    // The name goes into a gRPC target and onto a terminal.
    static constexpr std::string_view kPlain =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/";

    uint16_t port = 0;  // of the node's admin API; 0: it has none
    int pid = 0;
    std::string random{};
    std::string node{};

    // A node's name as it stands in the name of its socket.
    [[nodiscard]] static std::string plain(std::string_view name) {
        std::string out(name.substr(0, kNodeBytesMax));
        for (char& c : out) {
            if (!kPlain.contains(c)) c = '_';
        }
        return out;
    }

    [[nodiscard]] std::string text() const {
        return std::string(kPrefix) + std::to_string(port) + "/" + std::to_string(pid) + "/" +
               random + "/" + plain(node);
    }

    [[nodiscard]] static std::optional<AdminSocketName> parse(std::string_view text) {
        if (!text.starts_with(kPrefix)) return std::nullopt;
        text.remove_prefix(kPrefix.size());
        if (text.find_first_not_of(kPlain) != std::string_view::npos) return std::nullopt;
        const auto field = [&text] {
            const std::size_t slash = text.find('/');
            if (slash == std::string_view::npos) return std::string_view();
            const std::string_view first = text.substr(0, slash);
            text.remove_prefix(slash + 1);
            return first;
        };
        AdminSocketName out;
        if (!read_number(field(), out.port) || !read_number(field(), out.pid)) return std::nullopt;
        out.random = field();
        out.node = text;
        if (out.random.empty()) return std::nullopt;
        return out;
    }
};

}  // namespace quorate::broker
