// `PrefixHash`: one byte of index for each stored message, by which a search for the messages under
// some prefixes can pass over nearly all others without reading the store.
//
// One half is a hash of the topic's first level, and the other half one of its first two. It is
// derived from the message when that is stored or loaded, and is never stored itself.
//
// Pure. Thread: any; values. Errors: none.
#pragma once

#include <bitset>
#include <cstdint>
#include <string_view>
#include <utility>

#include "proto/mqtt/message.h"

namespace quorate::cluster {

enum class PrefixHash : uint8_t { Any = 0 };

// A dead letter lies under its original topic too, so its hash is Any.
[[nodiscard]] PrefixHash prefix_hash(const mqtt::MessageView& message);
// The same for a flat message. One that cannot be decoded has Any.
[[nodiscard]] PrefixHash prefix_hash(std::string_view flat);

class PrefixFilter {
  public:
    // Requires: `prefix` ends with a slash. It covers the topic without that slash too.
    void add(std::string_view prefix);
    // False: a message with this hash lies under none of the prefixes.
    [[nodiscard]] bool may_cover(PrefixHash hash) const {
        return hash == PrefixHash::Any || hashes_[std::to_underlying(hash)];
    }

  private:
    std::bitset<UINT8_MAX + 1> hashes_;
};

}  // namespace quorate::cluster
