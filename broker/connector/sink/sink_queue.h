// The messages that a sink has taken from its session and not yet written, with what their failed
// writes have shown. The session's window bounds it, and SinkPump its QoS 0.
//
// Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>

#include "broker/connector/api/message.h"
#include "broker/connector/sink/inquiry.h"

namespace quorate::broker::connector {

struct WriteHistory {
    bool ends_batch = false;  // a batch that failed is cut behind it
    bool stored = false;      // ahead of its turn, as a witness
    bool passed = false;      // it was refused while a later message of its batch was stored
    Inquiry::Failure failure = Inquiry::Failure::None;  // when it was last written alone
    std::optional<std::string> verdict{};               // the cause for its dead letter
};

class SinkQueue {
  public:
    struct Entry {
        Message message;
        WriteHistory history{};
    };

    [[nodiscard]] bool empty() const { return entries_.empty(); }
    [[nodiscard]] std::size_t size() const { return entries_.size(); }
    [[nodiscard]] std::size_t bytes() const { return bytes_; }
    [[nodiscard]] const Message& message(std::size_t at) const { return entries_[at].message; }
    [[nodiscard]] WriteHistory& history(std::size_t at) { return entries_[at].history; }
    // The position of the first message with a higher ordinal, or size().
    [[nodiscard]] std::size_t behind(uint64_t ordinal) const {
        const auto found = std::ranges::upper_bound(
            entries_, ordinal, {}, [](const Entry& each) { return each.message.ordinal; });
        return static_cast<std::size_t>(found - entries_.begin());
    }

    // In the order of the ordinals.
    void insert(Entry entry) {
        bytes_ += entry.message.bytes();
        const uint64_t ordinal = entry.message.ordinal;
        if (empty() || ordinal > entries_.back().message.ordinal) {
            entries_.push_back(std::move(entry));
        } else {
            entries_.insert(position(behind(ordinal)), std::move(entry));
        }
    }
    [[nodiscard]] Entry take(std::size_t at) {
        Entry entry = std::move(entries_[at]);
        entries_.erase(position(at));
        bytes_ -= entry.message.bytes();
        return entry;
    }

  private:
    [[nodiscard]] std::deque<Entry>::iterator position(std::size_t at) {
        return entries_.begin() + static_cast<std::ptrdiff_t>(at);
    }

    std::deque<Entry> entries_;
    std::size_t bytes_ = 0;
};

}  // namespace quorate::broker::connector
