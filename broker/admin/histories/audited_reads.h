// Decides which pages of a history get an entry in the audit log. A follower reads many a second,
// so a page that continues an audited read needs one only once in kEvery.
//
// Thread: any. Bounded: kReadsMax; beyond them every page is audited.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <mutex>
#include <string>
#include <utility>

namespace quorate::broker {

class AuditedReads {
  public:
    using Time = std::chrono::steady_clock::time_point;
    static constexpr std::chrono::minutes kEvery{1};
    static constexpr std::size_t kReadsMax = 256;
    static constexpr std::size_t kNameBytesMax = 2048;

    struct Page {
        std::string read;  // the caller, and all that is selected but the positions
        std::string from;
        std::string next;   // where the following page begins
        std::string end{};  // of the range; empty: it has none
    };

    [[nodiscard]] bool needs_entry(const Page& page, Time now) {
        const std::lock_guard lock(mutex_);
        std::erase_if(audited_, [now](const auto& each) { return now >= each.second.at + kEvery; });
        const auto before = audited_.extract({page.read, page.from});
        const bool continues =
            before && (before.mapped().end.empty() || before.mapped().end == page.end);
        if (audited_.size() < kReadsMax && page.read.size() + page.end.size() <= kNameBytesMax) {
            audited_.emplace(std::pair(page.read, page.next),
                             continues ? before.mapped() : Entry{now, page.end});
        }
        return !continues;
    }

  private:
    struct Entry {
        Time at;
        std::string end;
    };

    std::mutex mutex_;
    std::multimap<std::pair<std::string, std::string>, Entry> audited_;  // guarded by mutex_
};

}  // namespace quorate::broker
