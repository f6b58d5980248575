// Keeps from open62541 a response whose type ID it cannot decode. Version 1.4.11 then frees
// uninitialized pointers, so one wrong byte from a server would crash the node.
//
// Pure. One for each connection. Bounded: by the library's limit on chunks.
// Spec: OPC 10000-6 §6.7.2.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>

namespace quorate::broker::connector::opcua {

inline constexpr std::size_t kAcknowledgeBytes = 28;

// The largest request that the Acknowledge of a connection allows. The library does not apply it.
[[nodiscard]] std::size_t announced_bytes(std::string_view acknowledge);

class MessageGuard {
  public:
    // The next bytes of a channel without security. False: the connection has to end.
    [[nodiscard]] bool admits_bytes(std::string_view bytes);
    // The next chunk, decrypted, and without its padding and signature. Its beginning is enough.
    [[nodiscard]] bool admits_chunk(std::string_view chunk);

  private:
    std::string head_;               // of the chunk that is arriving
    std::size_t skipped_ = 0;        // bytes still to come of one that was admitted
    std::set<uint32_t> unfinished_;  // request IDs of messages that have begun
};

}  // namespace quorate::broker::connector::opcua
