#include "broker/connector/api/listing.h"

#include <algorithm>

#include "proto/mqtt/utf8.h"

namespace quorate::broker::connector {
namespace {

// Of the encoding of an entry, and of the name of its point.
constexpr std::size_t kEntryOverheadBytes = 48;
// Leaves room for a number that tells equal names apart.
constexpr std::size_t kStemBytesMax = kPointNameBytesMax - 8;

std::size_t bytes_of(const BrowseEntry& entry) {
    std::size_t bytes = kEntryOverheadBytes + entry.address.size() + entry.name.size() +
                        entry.type.size() + entry.unit.size() + entry.value.size() +
                        entry.error.size() + entry.device.size() + entry.point_name.size();
    for (const auto& [key, value] : entry.point_keys)
        bytes += key.size() + value.size();
    return bytes;
}

// Of the first character; 0 if a name cannot have it. UTF-8 sorts as its code points do.
std::size_t name_character_bytes(std::string_view text) {
    const char c = text.front();
    if ((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' ||
        c == '-' || c == '_')
        return 1;
    // Between the two ranges lie punctuation, symbols and invisible characters.
    const bool letter =
        (text >= "\u00C0" && text < "\u2000") || (text >= "\u3041" && text < "\uD7A4");
    const std::string_view first = text.substr(0, text < "\u0800" ? 2 : 3);
    return letter && mqtt::valid_utf8(first) ? first.size() : 0;
}

// Each run of other characters becomes one underscore.
std::string stem_of(std::string_view name) {
    std::string out;
    while (!name.empty()) {
        const std::size_t size = name.starts_with('_') ? 0 : name_character_bytes(name);
        if (out.size() + size > kStemBytesMax) break;
        out += name.substr(0, size);
        if (size == 0 && !out.empty() && out.back() != '_') out += '_';
        name.remove_prefix(std::max<std::size_t>(size, 1));
    }
    if (out.ends_with('_')) out.pop_back();
    return out;
}

// With as many of the last levels as fit.
std::string stem_of_path(const std::vector<std::string>& path) {
    std::string out = path.back().empty() ? "point" : path.back();
    for (auto level = path.rbegin() + 1; level != path.rend(); ++level) {
        const std::string before = *level + '.';
        // Some servers have the path in each name.
        if (level->empty() || out.starts_with(before)) continue;
        if (before.size() + out.size() > kStemBytesMax) break;
        out.insert(0, before);
    }
    return out;
}

}  // namespace

bool is_point_name(std::string_view name) {
    for (std::string_view rest = name; !rest.empty();) {
        const std::size_t size = name_character_bytes(rest);
        if (size == 0) return false;
        rest.remove_prefix(size);
    }
    return !name.empty() && name.size() <= kPointNameBytesMax;
}

bool Listing::add(BrowseEntry entry) {
    if (entries_.size() >= kEntriesMax) {
        cut_short("it has reached the limit of " + std::to_string(kEntriesMax) + " entries");
        return false;
    }
    // The name of a device is a topic level of its own.
    path_.resize(entry.device.empty() ? entry.depth - 1 : 0);
    path_.push_back(stem_of(entry.name));
    if (!entry.point_keys.empty()) entry.point_name = unique_point_name(entry);
    bytes_ += bytes_of(entry);
    if (bytes_ > kBytesMax) {
        cut_short("it has reached the limit of " + std::to_string(kBytesMax >> 20U) + " MiB");
        return false;
    }
    entries_.push_back(std::move(entry));
    return true;
}

void Listing::cut_short(std::string cause) {
    if (incomplete_.empty()) incomplete_ = std::move(cause);
}

bool Listing::has_time(std::chrono::milliseconds now) {
    if (now < end_by_) return true;
    cut_short("it has reached the limit of " + std::to_string(kTimeMax.count()) + " s");
    return false;
}

std::string Listing::unique_point_name(const BrowseEntry& entry) {
    const std::string stem = stem_of_path(path_);
    const auto [known, is_new] = names_.try_emplace({entry.device, stem}, 1);
    // The status topic has this name.
    if (is_new && stem != "status") return stem;
    for (;;) {
        std::string name = stem + "_" + std::to_string(++known->second);
        if (names_.try_emplace({entry.device, name}, 1).second) return name;
    }
}

}  // namespace quorate::broker::connector
