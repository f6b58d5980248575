// The numeric addresses at which a member is dialed.
//
// DNS can lag behind a member that moved, for as long as its answers are cached. So addresses that
// were learned in other ways (hints) are tried before those from DNS. A wrong hint costs one
// attempt: the greeting proves who answered.
//
// Pure. Thread: the link thread. Owner: LinkCore.
#pragma once

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

namespace quorate::link {

class PeerAddresses {
  public:
    static constexpr std::size_t kHintsMax = 3;

    void set_resolved(std::vector<std::string> addresses) { resolved_ = std::move(addresses); }
    // Returns whether the candidates have changed.
    bool add_hint(const std::string& address);

    // Records that a stream is up at this address, which replaces all hints.
    void confirm(const std::string& address) { hints_ = {address}; }
    void clear_hints() { hints_.clear(); }

    [[nodiscard]] bool resolved() const { return !resolved_.empty(); }
    // Returns an empty string if there is no hint.
    [[nodiscard]] std::string newest_hint() const { return hints_.empty() ? "" : hints_.front(); }
    // Returns the addresses to try, the most likely first and without duplicates.
    [[nodiscard]] std::vector<std::string> candidates() const;

  private:
    std::vector<std::string> hints_;  // the newest first
    std::vector<std::string> resolved_;
};

}  // namespace quorate::link
