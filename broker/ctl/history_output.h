// Turns the pages of `history read` into output as they arrive.
//
// Thread: main. Errors: none. Bounded: it keeps no message, except for a JSONPath that needs the
// whole list, such as {.messages[-1]}.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "broker/ctl/output.h"

namespace quorate::v1 {
class HistoryReadReply;
}  // namespace quorate::v1

namespace quorate::ctl {

// JSON and YAML are one document with `messages` and `next`; with --follow, one for each page.
class HistoryOutput {
  public:
    explicit HistoryOutput(const Request& request) : request_(request), headers_(request.headers) {}

    [[nodiscard]] std::string add(const v1::HistoryReadReply& page);
    // Ends the document, also after an error.
    [[nodiscard]] std::string finish(const std::string& next);

  private:
    [[nodiscard]] std::string rows_of(const v1::HistoryReadReply& page);
    [[nodiscard]] std::string entries_of(const Json& messages);
    [[nodiscard]] std::string picked_from(const Json& messages);
    // Keeps the columns of a page at least as wide as those of the pages before.
    void align(Rows& rows);

    const Request& request_;
    bool headers_;          // are still to be printed
    bool started_ = false;  // the list has an entry
    std::vector<std::size_t> widths_;
    std::string kept_;  // messages as JSON, with commas between them
};

}  // namespace quorate::ctl
