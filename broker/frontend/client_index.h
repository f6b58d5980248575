// `ClientIndex` finds the clients of a loop that a change of rights can concern, and a `ClientWalk`
// remembers which of them are still to be looked at, so that this can go on in the next turn.
//
// The index is a hash table of a fixed size whose chains are linked through the slots. It takes 24
// bytes for each slot and stores no key, so a few other clients come with those that were meant.
//
// Thread: the loop's. Owner: the LoopContext has the index. Errors: none. Spec: G9.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "broker/access/affected_clients.h"

namespace quorate::broker {

class ClientIndex {
  public:
    // The names of a client that has yet to log in are open, so every change concerns it.
    void add_unnamed(uint32_t slot);
    // An empty name is none.
    void set_names(uint32_t slot, std::string_view user, std::string_view client_id,
                   std::string_view tenant);
    void remove(uint32_t slot);
    // Adds the slots under these keys and the unnamed ones, and leaves `slots` sorted and without
    // duplicates. False: it has reached `most` instead.
    [[nodiscard]] bool list(const std::vector<uint64_t>& keys, std::size_t most,
                            std::vector<uint32_t>& slots) const;

  private:
    static constexpr uint32_t kChains = 8192;
    static constexpr uint32_t kUnnamed = kChains;
    static constexpr uint32_t kHeads = kChains + 1;
    static constexpr uint32_t kLinksPerSlot = 3;  // one for each AffectedClients::By

    // A chain is a ring through its head. A link that is in none points to itself.
    struct Link {
        uint32_t before = 0;
        uint32_t after = 0;
    };

    void link(uint32_t slot, AffectedClients::By by, uint32_t head);

    std::vector<Link> links_;  // the heads, and then those of the slots
};

class ClientWalk {
  public:
    // Clients that come later are not included, since they meet the new rights anyway.
    void add(const AffectedClients& affected, const ClientIndex& index, std::size_t slots);
    [[nodiscard]] bool done() const { return below_ == 0 && listed_.empty(); }
    // The slot may be empty by now, or have another client. Requires: !done().
    [[nodiscard]] uint32_t next();

  private:
    // Listing more would make a long turn, and they are a good part of all clients anyway.
    static constexpr std::size_t kListedMax = 16'384;

    std::vector<uint32_t> listed_;
    uint32_t below_ = 0;  // All slots below it are due.
};

}  // namespace quorate::broker
