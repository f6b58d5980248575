// The progress line of a wait, on standard error. On a terminal it is rewritten in place;
// elsewhere it is an occasional line.
//
// Thread: main. Errors: none.
#pragma once

#include <chrono>
#include <string>

#include "broker/ctl/request.h"

namespace quorate::ctl {

// Removes the line from the terminal, before other output is written.
void clear_progress();

class Progress {
  public:
    Progress(const Request& request, std::string status);
    ~Progress() { clear_progress(); }
    Progress(const Progress&) = delete;
    Progress& operator=(const Progress&) = delete;

    void update(std::string status);
    // Writes the line if that is due.
    void tick();
    // The line that is due at `elapsed` after the start; empty: none.
    [[nodiscard]] std::string line_at(std::chrono::milliseconds elapsed, bool terminal);

  private:
    const Request& request_;
    const std::chrono::steady_clock::time_point start_ = std::chrono::steady_clock::now();
    std::chrono::milliseconds due_{0};
    std::string status_;
};

}  // namespace quorate::ctl
