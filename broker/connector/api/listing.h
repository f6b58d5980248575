// What `connector browse` has found so far.
//
// Pure. Bounded: kEntriesMax and kBytesMax. Times are steady.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace quorate::broker::connector {

inline constexpr std::size_t kPointNameBytesMax = 64;

// Letters of any script, digits, '.', '_' and '-'.
[[nodiscard]] bool is_point_name(std::string_view name);

struct BrowseEntry {
    std::string address;  // which `from` takes
    uint32_t depth = 1;   // 1: directly below `from`
    std::string name{};
    std::string type{};
    std::string unit{};
    std::string value{};  // as JSON
    std::string error{};  // why its value or its children could not be read
    bool writable = false;
    bool expandable = false;
    // The keys of a point that reads it, apart from `name`. Empty: it cannot be a point.
    std::vector<std::pair<std::string, std::string>> point_keys{};
    std::string device{};      // whose `points` take it, if the kind has devices
    std::string point_name{};  // Listing sets it
};

class Listing {
  public:
    static constexpr std::size_t kEntriesMax = 10'000;
    // The reply has to cross a link and fit a gRPC client's default limit.
    static constexpr std::size_t kBytesMax = std::size_t{3} << 20U;
    static constexpr std::chrono::seconds kTimeMax{30};

    explicit Listing(std::chrono::milliseconds now) : end_by_(now + kTimeMax) {}

    // Each entry is followed by its children. False: the listing is full, and lacks this one.
    bool add(BrowseEntry entry);
    // The first cause is kept.
    void cut_short(std::string cause);
    // False cuts it short.
    [[nodiscard]] bool has_time(std::chrono::milliseconds now);

    [[nodiscard]] std::chrono::milliseconds end_by() const { return end_by_; }
    [[nodiscard]] const std::vector<BrowseEntry>& entries() const { return entries_; }
    // Empty: it is whole.
    [[nodiscard]] const std::string& incomplete() const { return incomplete_; }

  private:
    [[nodiscard]] std::string unique_point_name(const BrowseEntry& entry);

    std::chrono::milliseconds end_by_;
    std::vector<BrowseEntry> entries_;
    std::size_t bytes_ = 0;
    std::string incomplete_;
    std::vector<std::string> path_;  // to the last entry, as parts of a name

    // By device and name: the last number that was appended to it.
    std::map<std::pair<std::string, std::string>, uint32_t> names_;
};

}  // namespace quorate::broker::connector
