// `BanList`: who may not connect at all, by user, Client Identifier or address; a line each:
//
//   user mallory
//   client pump-7
//   address 203.0.113.0/24 until 2027-01-31T12:00:00Z
//
// A file without bans bans nobody. ban_line.h reads a line.
//
// Thread: any; immutable. Owner: shared by the loops; a reload makes another one. Errors: one bad
// line refuses the whole list, with its number and what was expected.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/access/access_rules.h"
#include "broker/net/address.h"
#include "proto/base/result.h"

namespace quorate::broker {

class BanList {
  public:
    using Time = std::chrono::milliseconds;  // since the Unix epoch

    // `file` is for messages.
    [[nodiscard]] static Result<BanList> parse(std::string_view text, const std::string& file);

    // Returns until when a user or a client ID is banned; the epoch if it is not.
    using Lookup = std::function<Time(bool user, std::string_view name)>;
    // The bans of `of_file`, which may be null, and those that `more` knows. Nothing is copied.
    [[nodiscard]] static BanList joined(std::shared_ptr<const BanList> of_file, Lookup more);

    // Empty names are nobody's.
    [[nodiscard]] bool holds(std::string_view user, std::string_view client_id,
                             const PeerAddress& address, Time now) const;
    // Counts the bans of a parsed list.
    [[nodiscard]] std::size_t size() const;
    // Lines that are ambiguous, and bans that have ended, as "FILE:LINE: cause; remedy".
    [[nodiscard]] std::vector<std::string> warnings(Time now) const;

  private:
    using Names = std::map<std::string, Time, std::less<>>;  // until when
    struct Range {
        AddressRange addresses;
        Time until{0};
    };
    static constexpr std::size_t kRangesMax = 4096;  // each is looked at when somebody connects

    struct End {
        std::size_t line = 0;
        Time until{0};
    };

    std::shared_ptr<const BanList> of_file_;  // These two are of joined().
    Lookup more_;
    Names users_;
    Names client_ids_;
    std::vector<Range> ranges_;
    std::string file_;
    std::vector<std::string> warnings_;
    std::vector<End> ends_;  // of the lines that have one
};

}  // namespace quorate::broker
