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

    // `read` names the caller and all that is selected but the position. The page began at `from`,
    // and the next one will begin at `next`.
    [[nodiscard]] bool needs_entry(const std::string& read, const std::string& from,
                                   const std::string& next, Time now) {
        const std::lock_guard lock(mutex_);
        std::erase_if(audited_, [now](const auto& each) { return now >= each.second + kEvery; });
        const auto continued = audited_.extract({read, from});
        if (!next.empty() && audited_.size() < kReadsMax && read.size() <= kNameBytesMax)
            audited_.emplace(std::pair(read, next), continued ? continued.mapped() : now);
        return !continued;
    }

  private:
    std::mutex mutex_;
    std::multimap<std::pair<std::string, std::string>, Time> audited_;  // guarded by mutex_
};

}  // namespace quorate::broker
