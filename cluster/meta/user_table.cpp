#include "cluster/meta/user_table.h"

#include <algorithm>
#include <iterator>

namespace quorate::cluster {
namespace {

auto shared_page(std::vector<UserTable::Entry> entries) {
    // style-exempt(shared_ptr): see pages_.
    return std::make_shared<std::vector<UserTable::Entry>>(std::move(entries));
}

}  // namespace

std::size_t UserTable::page_of(std::string_view name) const {
    const auto after =
        std::partition_point(pages_.begin() + 1, pages_.end(),
                             [name](const auto& page) { return page->front().first <= name; });
    return static_cast<std::size_t>(after - pages_.begin()) - 1;
}

const std::string* UserTable::find(std::string_view name) const {
    if (empty()) return nullptr;
    const Page& page = *pages_[page_of(name)];
    const auto found = std::ranges::lower_bound(page, name, {}, &Entry::first);
    return found != page.end() && found->first == name ? &found->second : nullptr;
}

void UserTable::append(std::string_view name, std::string_view text) {
    if (empty() || pages_.back()->size() >= kPageMax / 2) pages_.push_back(shared_page({}));
    pages_.back()->emplace_back(name, text);
    ++size_;
    if (is_user(name)) ++users_;
    if (name.starts_with(kRemovedKeyPrefix)) ++removed_;
}

UserTable UserTable::with(std::span<const TextChange> changes) const {
    UserTable out = *this;
    for (const TextChange& change : changes)
        out.apply(change);
    return out;
}

void UserTable::apply(const TextChange& change) {
    const std::string* const before = find(change.name);
    if (before == nullptr ? !change.text : change.text == *before) return;
    if (empty() && change.text) return append(change.name, *change.text);
    const auto slot = pages_.begin() + static_cast<std::ptrdiff_t>(page_of(change.name));
    // Copy on write. The table that this one was copied from still holds its pages, so a page with
    // a single owner was created by this call of with(), and no other thread can see it.
    if (slot->use_count() > 1) *slot = shared_page(**slot);
    Page& page = **slot;
    const auto at = std::ranges::lower_bound(page, change.name, {}, &Entry::first);
    if (!change.text) {
        page.erase(at);
        --size_;
        if (is_user(change.name)) --users_;
        if (change.name.starts_with(kRemovedKeyPrefix)) --removed_;
        if (page.empty()) pages_.erase(slot);
    } else if (before != nullptr) {
        at->second = *change.text;
    } else {
        page.emplace(at, change.name, *change.text);
        ++size_;
        if (is_user(change.name)) ++users_;
        if (change.name.starts_with(kRemovedKeyPrefix)) ++removed_;
        if (page.size() < kPageMax) return;
        Page upper(std::make_move_iterator(page.begin() + kPageMax / 2),
                   std::make_move_iterator(page.end()));
        page.resize(kPageMax / 2);
        page.shrink_to_fit();
        pages_.insert(slot + 1, shared_page(std::move(upper)));
    }
}

void UserTable::scan(std::string_view from, const std::function<bool(const Entry&)>& visit) const {
    for (std::size_t index = empty() ? 0 : page_of(from); index < pages_.size(); ++index) {
        const Page& page = *pages_[index];
        for (auto at = std::ranges::lower_bound(page, from, {}, &Entry::first); at != page.end();
             ++at) {
            if (!visit(*at)) return;
        }
    }
}

void UserTable::scan_unshared(const UserTable& other,
                              const std::function<void(const Entry&)>& visit) const {
    auto theirs = other.pages_.begin();
    for (const auto& page : pages_) {
        while (theirs != other.pages_.end() && *theirs != page &&
               (*theirs)->front().first <= page->front().first)
            ++theirs;
        if (theirs != other.pages_.end() && *theirs == page) {
            ++theirs;
        } else {
            std::ranges::for_each(*page, visit);
        }
    }
}

const UserTable::Entry& UserTable::pick_user(uint64_t hash) const {
    const Page& page = *pages_[hash % pages_.size()];
    const Entry& picked = page[(hash >> 32U) % page.size()];
    if (is_user(picked.first)) return picked;
    // The names that begin with # are adjacent, so the first or the last entry is a user.
    const Entry& last = pages_.back()->back();
    return is_user(last.first) ? last : pages_.front()->front();
}

}  // namespace quorate::cluster
