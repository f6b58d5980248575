#include "broker/connector/api/listing.h"

#include <algorithm>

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

// Each run of other characters becomes one underscore.
std::string stem_of(std::string_view name) {
    std::string out;
    for (const char c : name) {
        const bool kept = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                          (c >= '0' && c <= '9') || c == '.' || c == '-';
        if (kept) {
            out += c;
        } else if (!out.empty() && out.back() != '_') {
            out += '_';
        }
    }
    out.resize(std::min(out.size(), kStemBytesMax));
    if (out.ends_with('_')) out.pop_back();
    return out.empty() ? "point" : out;
}

}  // namespace

bool Listing::add(BrowseEntry entry) {
    if (entries_.size() >= kEntriesMax) {
        cut_short("it has reached the limit of " + std::to_string(kEntriesMax) + " entries");
        return false;
    }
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
    const std::string stem = stem_of(entry.name);
    const auto [known, is_new] = names_.try_emplace({entry.device, stem}, 1);
    // The status topic has this name.
    if (is_new && stem != "status") return stem;
    for (;;) {
        std::string name = stem + "_" + std::to_string(++known->second);
        if (names_.try_emplace({entry.device, name}, 1).second) return name;
    }
}

}  // namespace quorate::broker::connector
