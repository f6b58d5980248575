// The warnings about one file. Only the first ones are kept, so a large file cannot flood the log.
//
// Thread: a value with one owner. Errors: none.
#pragma once

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

namespace quorate {

class Warnings {
  public:
    static constexpr std::size_t kKeptMax = 20;

    void add(std::string text) {
        if (++count_ <= kKeptMax) kept_.push_back(std::move(text));
    }

    // The last one says how many are left out.
    [[nodiscard]] std::vector<std::string> list() const {
        std::vector<std::string> all = kept_;
        if (count_ > kKeptMax)
            all.push_back(std::to_string(count_ - kKeptMax).append(" more warnings are not shown"));
        return all;
    }

  private:
    std::vector<std::string> kept_;
    std::size_t count_ = 0;
};

}  // namespace quorate
