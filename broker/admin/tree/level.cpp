#include "broker/admin/tree/level.h"

#include <algorithm>
#include <iterator>

namespace quorate::broker {
namespace {

constexpr std::size_t kSeekWork = 64;

bool is_below(std::string_view topic, std::string_view name) {
    return topic.size() > name.size() && topic.starts_with(name) && topic[name.size()] == '/';
}

}  // namespace

std::optional<LevelWalk::Found> LevelWalk::seek(std::string_view name, std::string_view suffix) {
    key_.assign(prefix_).append(name).append(suffix);
    work_ += kSeekWork + key_.size();
    const auto [topic, bytes] = seek_(key_);
    if (topic.empty() || !topic.starts_with(prefix_)) return std::nullopt;
    return Found{topic.substr(prefix_.size()), bytes};
}

// "a-b" sorts before "a/c", but the name "a" before "a-b". So each start of a name that is followed
// by a byte below '/' may be an earlier name. Returns the shortest that is, or `name`.
std::string_view LevelWalk::first_stem(std::string_view name) {
    std::string_view first = name;
    for (std::size_t size = name.size(); size-- > 0;) {
        if (static_cast<unsigned char>(name[size]) > '/') continue;
        const std::string_view stem = name.substr(0, size);
        const auto found = is_new(stem) ? seek(stem, "/") : std::nullopt;
        if (!found) break;
        if (is_below(found->rest, stem)) first = stem;
        // No later topic shares more with the name than this one does.
        const auto shared = std::ranges::mismatch(stem, found->rest).in1 - stem.begin();
        size = std::min(size, static_cast<std::size_t>(shared) + 1);
    }
    return first;
}

std::optional<LevelWalk::Child> LevelWalk::next() {
    using std::string_view_literals::operator""sv;
    auto found = after_ ? seek(*after_, "\0"sv) : seek("", "");
    std::string_view name;
    for (; found; found = seek(name, "0")) {  // '0' follows '/': behind the subtree
        name = found->rest.substr(0, found->rest.find('/'));
        if (is_new(name)) break;
    }
    if (!found) return std::nullopt;
    Child child{first_stem(name), true, 0};
    // A topic sorts before those below it, so it is the one that was found or there is none.
    if (child.name == found->rest) {
        child.bytes = found->bytes;
        const auto below = seek(child.name, "/");
        child.has_children = below && is_below(below->rest, child.name);
    }
    after_ = child.name;
    return child;
}

LevelPage::LevelPage(std::size_t limit) : limit_(std::clamp<std::size_t>(limit, 1, kEntriesMax)) {}

bool LevelPage::add(std::string_view name, const Entry& entry) {
    if (more_ && name > entries_.rbegin()->first) return false;
    const auto [at, added] = entries_.try_emplace(std::string(name));
    if (added) name_bytes_ += name.size();
    at->second.has_children = at->second.has_children || entry.has_children;
    at->second.retained_bytes = std::max(at->second.retained_bytes, entry.retained_bytes);
    at->second.certificate_bytes = std::max(at->second.certificate_bytes, entry.certificate_bytes);
    while (entries_.size() > limit_ || (name_bytes_ > kNameBytesMax && entries_.size() > 1))
        drop_last();
    return name <= entries_.rbegin()->first;
}

void LevelPage::end_at(std::string_view name) {
    more_ = true;
    while (entries_.size() > 1 && entries_.rbegin()->first > name)
        drop_last();
}

void LevelPage::drop_last() {
    name_bytes_ -= entries_.rbegin()->first.size();
    entries_.erase(std::prev(entries_.end()));
    more_ = true;
}

}  // namespace quorate::broker
