#include "cluster/meta/line_note.h"

#include <algorithm>
#include <charconv>
#include <ranges>

#include "cluster/meta/user_table.h"
#include "proto/base/user_line.h"

namespace quorate::cluster {
namespace {

constexpr std::string_view kLineMarkSigns = "+-x";  // in the order of LineMark

}  // namespace

std::optional<LineNote> LineNote::read(std::string_view tombstone) {
    if (!tombstone.starts_with(kRemovedFromFile)) return std::nullopt;
    LineNote note;
    note.tenant = tenant_of_groups(groups_of_entry(tombstone));
    tombstone = tombstone.substr(0, tombstone.find(':'));
    for (const auto part : std::views::split(tombstone.substr(kRemovedFromFile.size()), ' ')) {
        const std::string_view word(part);
        const std::size_t sign = word.empty() ? word.npos : kLineMarkSigns.find(word.front());
        uint32_t node = 0;
        if (sign != word.npos &&
            std::from_chars(word.data() + 1, word.data() + word.size(), node).ec == std::errc())
            note.marks[NodeId(node)] = static_cast<LineMark>(sign);
    }
    return note;
}

std::string LineNote::text() const {
    std::string out(kRemovedFromFile);
    for (const auto& [node, mark] : marks) {
        out += ' ';
        out += kLineMarkSigns[static_cast<std::size_t>(mark)];
        out += std::to_string(node.value());
    }
    return entry_in_tenant(out, tenant);
}

bool LineNote::any(LineMark mark) const {
    return std::ranges::any_of(marks, [mark](const auto& each) { return each.second == mark; });
}

void LineNote::merge(const LineNote& change) {
    if (!change.tenant.empty()) tenant = change.tenant;
    for (const auto& [node, mark] : change.marks) {
        if (mark == LineMark::Retired) {
            marks.erase(node);
        } else {
            marks[node] = mark;
        }
    }
}

}  // namespace quorate::cluster
