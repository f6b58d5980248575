// What has become of each message of one write, for a sink that needs several requests for it.
//
// Pure.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "broker/connector/sink/write_result.h"

namespace quorate::broker::connector {

class BatchProgress {
  public:
    explicit BatchProgress(std::size_t messages) : open_(messages, true) {}

    // The first message at or behind `from` without an outcome, or the size of the batch.
    [[nodiscard]] std::size_t next_open(std::size_t from) const {
        while (from < open_.size() && !open_[from])
            ++from;
        return from;
    }
    [[nodiscard]] bool done() const { return next_open(0) == open_.size(); }

    void confirm(std::span<const std::size_t> indexes) {
        for (const std::size_t index : indexes)
            open_[index] = false;
        stored_.insert(stored_.end(), indexes.begin(), indexes.end());
    }
    // See WriteResult::Rejection.
    void reject(std::size_t index, std::string cause) {
        open_[index] = false;
        rejected_.push_back({index, std::move(cause)});
    }

    // One of these two ends the write. Requires: done().
    [[nodiscard]] WriteResult finish() { return fail(WriteResult::Kind::Confirmed, {}); }
    [[nodiscard]] WriteResult fail(WriteResult::Kind kind, std::string cause,
                                   std::vector<std::size_t> suspects = {}) {
        WriteResult result{kind, std::move(cause), std::move(rejected_)};
        result.stored = std::move(stored_);
        result.suspects = std::move(suspects);
        return result;
    }

  private:
    std::vector<bool> open_;
    std::vector<std::size_t> stored_;
    std::vector<WriteResult::Rejection> rejected_;
};

}  // namespace quorate::broker::connector
