// A search among sorted sets of topics: what matches, a scan in slices, and a page of the matches.
//
// Pure. Thread: any, one at a time. Errors: InvalidArgument for a text or cursor that is not valid.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "broker/admin/tree/level.h"
#include "proto/base/result.h"

namespace quorate::broker {

// A topic filter if the text has + or #, and otherwise a case-insensitive substring.
class TopicSearchPattern {
  public:
    [[nodiscard]] static Result<TopicSearchPattern> parse(std::string_view text);

    // Takes linear time. Requires: `topic` is UTF-8.
    [[nodiscard]] bool matches(std::string_view topic);
    // Every match starts with it.
    [[nodiscard]] const std::string& prefix() const { return prefix_; }

  private:
    bool is_filter_ = false;
    std::string text_;  // case-folded, unless it is a filter
    std::string prefix_;
    std::string folded_;  // a buffer for matches()
};

// The first matches of all that are added, within limits of entries and bytes.
class TopicSearchPage {
  public:
    static constexpr std::size_t kEntriesDefault = 50;
    static constexpr std::size_t kEntriesMax = 500;
    static constexpr std::size_t kTopicBytesMax = 512U << 10U;
    // Of the stored messages, which have to be read to describe them.
    static constexpr std::size_t kStoredBytesMax = 16U << 20U;

    struct Entry {
        uint32_t shard = 0;
        uint32_t stored_bytes = 0;
    };
    using Entries = std::map<std::string, Entry, std::less<>>;

    // 0: the default.
    explicit TopicSearchPage(std::size_t limit);

    void add(std::string_view topic, const Entry& entry);
    // One of the sets has been searched only up to and including this topic.
    void end_at(std::string_view topic);

    [[nodiscard]] const Entries& entries() const { return entries_; }
    // The page has every match up to and including it. None: it has every match.
    [[nodiscard]] const std::optional<std::string>& end() const { return end_; }
    [[nodiscard]] bool is_beyond(std::string_view topic) const { return end_ && topic > *end_; }

  private:
    void drop_last();

    std::size_t limit_;
    Entries entries_;
    std::optional<std::string> end_;
    std::size_t topic_bytes_ = 0;
    std::size_t stored_bytes_ = 0;
};

// A slice ends at either bound, which keeps it near a millisecond.
inline constexpr std::size_t kScanSliceTopics = 2048;
inline constexpr std::size_t kScanSliceBytes = 256U << 10U;

// Adds the matches among the next topics after `after` (empty: from the start) to the page.
// Returns the last topic that it looked at; none: the set has nothing more for this page.
[[nodiscard]] std::optional<std::string> scan_slice(const LevelWalk::Seek& seek, uint32_t shard,
                                                    std::string_view after,
                                                    TopicSearchPattern& pattern,
                                                    TopicSearchPage& page);

// Cursors are pasted into shells, so they hold the topic in hex.
[[nodiscard]] std::string cursor_of_topic(std::string_view topic);
// Empty for an empty cursor.
[[nodiscard]] Result<std::string> topic_of_cursor(std::string_view cursor);

}  // namespace quorate::broker
