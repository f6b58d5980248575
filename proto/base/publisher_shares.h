// Who fills a queue that paces: only those publishers are held (G11).
//
// A publisher is *minor* while it has added less than a 32nd of what the largest has. If the minor
// ones together add a quarter of all, the bar falls to a 1,024th, and at a third nobody is minor,
// so a crowd is still paced. Amounts are halved whenever they add up to the queue's length.
//
// Pure. Thread: its owner's. Memory: at most kPublishersMax entries.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <vector>

namespace quorate {

class PublisherShares {
  public:
    static constexpr std::size_t kPublishersMax = 256;

    // Counts `amount` for the publisher, in the unit of `length`. False: it is minor.
    [[nodiscard]] bool add(uint64_t publisher, uint64_t amount, uint64_t length) {
        if (total_ > length) halve();
        if (amounts_.size() >= kPublishersMax && !amounts_.contains(publisher)) forget_smallest();
        const uint64_t own = amounts_[publisher] += amount;
        total_ += amount;
        largest_ = std::max(largest_, own);
        const bool minor =
            minor_total_ * 3 < total_ && own * (minor_total_ * 4 < total_ ? 32 : 1024) < largest_;
        if (minor) minor_total_ += amount;
        return !minor;
    }

    [[nodiscard]] std::size_t size() const { return amounts_.size(); }

  private:
    void halve() {
        for (auto& [publisher, amount] : amounts_)
            amount /= 2;
        total_ /= 2;
        minor_total_ /= 2;
        largest_ /= 2;
    }

    void forget_smallest() {
        std::vector<uint64_t> all;
        all.reserve(amounts_.size());
        for (const auto& [publisher, amount] : amounts_)
            all.push_back(amount);
        const auto median = all.begin() + std::ssize(all) / 2;
        std::ranges::nth_element(all, median);
        std::erase_if(amounts_, [&](const auto& entry) { return entry.second <= *median; });
    }

    std::map<uint64_t, uint64_t> amounts_;
    uint64_t total_ = 0;
    uint64_t minor_total_ = 0;
    uint64_t largest_ = 0;
};

}  // namespace quorate
