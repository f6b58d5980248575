#include "cluster/meta/line_note.h"

#include <algorithm>
#include <charconv>
#include <ranges>

#include "cluster/meta/user_table.h"

namespace quorate::cluster {
namespace {

constexpr std::string_view kLineMarkSigns = "+-x";  // in the order of LineMark

}  // namespace

std::optional<LineNote> LineNote::read(std::string_view tombstone) {
    if (!tombstone.starts_with(kRemovedFromFile)) return std::nullopt;
    LineNote note;
    for (const auto part : std::views::split(tombstone.substr(kRemovedFromFile.size()), ' ')) {
        const std::string_view word(part);
        uint32_t node = 0;
        if (word.empty() ||
            std::from_chars(word.data() + 1, word.data() + word.size(), node).ec != std::errc())
            continue;
        if (const std::size_t sign = kLineMarkSigns.find(word.front()); sign != word.npos) {
            note.marks[NodeId(node)] = static_cast<LineMark>(sign);
        } else if (word.front() == 't' || word.front() == 'n') {
            note.in_tenant[NodeId(node)] = word.front() == 't';
        }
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
    for (const auto& [node, inside] : in_tenant)
        out.append(inside ? " t" : " n").append(std::to_string(node.value()));
    return out;
}

bool LineNote::any(LineMark mark) const {
    return std::ranges::any_of(marks, [mark](const auto& each) { return each.second == mark; });
}

void LineNote::merge(const LineNote& change) {
    for (const auto& [node, mark] : change.marks) {
        if (mark == LineMark::Retired) {
            marks.erase(node);
        } else {
            marks[node] = mark;
        }
    }
    for (const auto& [node, inside] : change.in_tenant)
        in_tenant[node] = inside;
    std::erase_if(in_tenant,
                  [this](const auto& each) { return !each.second || !marks.contains(each.first); });
}

}  // namespace quorate::cluster
