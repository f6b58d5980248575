// What has become of each message of a batch, for a sink that writes a batch in several requests.
// It lasts across WriteResult::Kind::Retry, after which the pump offers the same messages first, so
// what the far side has confirmed is not sent again.
//
// Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "broker/connector/sink/sink_pump.h"

namespace quorate::broker::connector {

class BatchProgress {
  public:
    void begin(std::span<const Message> batch) {
        std::size_t same = 0;
        while (same < std::min(entries_.size(), batch.size()) &&
               entries_[same].number == batch[same].number)
            ++same;
        entries_.resize(same);
        std::erase_if(rejected_, [same](const auto& each) { return each.index >= same; });
        for (const Message& message : batch.subspan(same))
            entries_.push_back({message.number, true});
    }

    // The first message at or behind `from` without an outcome, or the size of the batch.
    [[nodiscard]] std::size_t next_open(std::size_t from) const {
        while (from < entries_.size() && !entries_[from].open)
            ++from;
        return from;
    }
    [[nodiscard]] bool done() const { return next_open(0) == entries_.size(); }
    // Counts the messages of all batches, and is the same in a repeat.
    [[nodiscard]] uint64_t ordinal(std::size_t index) const { return finished_ + index; }
    // The most messages for the next request.
    [[nodiscard]] std::size_t limit() const { return limit_; }

    void confirm(std::span<const std::size_t> indexes) {
        for (const std::size_t index : indexes)
            entries_[index].open = false;
        if (!indexes.empty()) limit_ = std::min(2 * limit_, kLimitMax);
    }
    void reject(std::size_t index, std::string cause) {
        entries_[index].open = false;
        rejected_.push_back({index, std::move(cause)});
    }
    // One of these is at fault. Several stay open, and are sent again in halves.
    void suspect(std::span<const std::size_t> indexes, const std::string& cause) {
        if (indexes.size() == 1) reject(indexes.front(), cause);
        if (indexes.size() > 1) limit_ = indexes.size() / 2;
    }

    // Requires: done().
    [[nodiscard]] WriteResult finish() {
        finished_ += entries_.size();
        entries_.clear();
        return {WriteResult::Kind::Confirmed, {}, std::exchange(rejected_, {})};
    }

  private:
    static constexpr std::size_t kLimitMax = std::size_t{1} << 16U;
    struct Entry {
        uint64_t number = 0;
        bool open = true;
    };

    std::vector<Entry> entries_;
    std::vector<WriteResult::Rejection> rejected_;
    std::size_t limit_ = kLimitMax;
    uint64_t finished_ = 0;  // messages of earlier batches
};

}  // namespace quorate::broker::connector
