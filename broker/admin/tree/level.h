// One level of a sorted set of topics: its names in order, and a page of them from several sets.
//
// Pure. Thread: any. Errors: none.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace quorate::broker {

// Finds each name with a few seeks, however many topics are below it.
class LevelWalk {
  public:
    // The first topic that is not before its argument (empty: none), and its size above 0. The
    // view lives as long as the walk.
    using Seek = std::function<std::pair<std::string_view, uint32_t>(std::string_view)>;

    struct Child {
        std::string_view name;
        bool has_children = false;
        uint32_t bytes = 0;  // 0: it is no topic itself
    };

    // `prefix` is empty or ends with "/".
    LevelWalk(Seek seek, std::string prefix, std::optional<std::string> after)
        : seek_(std::move(seek)), prefix_(std::move(prefix)), after_(std::move(after)) {}

    [[nodiscard]] std::optional<Child> next();
    // The bytes that seeks have compared, roughly.
    [[nodiscard]] std::size_t work() const { return work_; }

  private:
    struct Found {
        std::string_view rest;  // behind the prefix
        uint32_t bytes = 0;
    };

    [[nodiscard]] std::optional<Found> seek(std::string_view name, std::string_view suffix);
    [[nodiscard]] bool is_new(std::string_view name) const { return !after_ || name > *after_; }
    [[nodiscard]] std::string_view first_stem(std::string_view name);

    const Seek seek_;
    const std::string prefix_;
    std::optional<std::string> after_;
    std::string key_;
    std::size_t work_ = 0;
};

// The first names of all that are added, within a limit of entries and of bytes.
class LevelPage {
  public:
    static constexpr std::size_t kEntriesMax = 500;
    static constexpr std::size_t kNameBytesMax = 512U << 10U;

    // Sizes are 0 when there is no such message.
    struct Entry {
        bool has_children = false;
        uint32_t retained_bytes = 0;
        uint32_t certificate_bytes = 0;
    };
    using Entries = std::map<std::string, Entry, std::less<>>;

    explicit LevelPage(std::size_t limit);

    // False: the name is behind the page, as are all greater ones.
    bool add(std::string_view name, const Entry& entry);
    // One of the sets has names behind this one that it does not tell. Requires: it was added.
    void end_at(std::string_view name);

    [[nodiscard]] const Entries& entries() const { return entries_; }
    // There may be names behind the last entry.
    [[nodiscard]] bool more() const { return more_; }

  private:
    void drop_last();

    std::size_t limit_;
    Entries entries_;
    std::size_t name_bytes_ = 0;
    bool more_ = false;
};

}  // namespace quorate::broker
