// Bounds on what libraries allocate by themselves. They follow from the node's budget for
// connectors, and belong to the process as the libraries' allocators do.
//
// Thread: any.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>

namespace quorate::broker::connector {

class LibraryMemory {
  public:
    static void set_budget(uint64_t bytes) { budget() = bytes; }
    // Of all SQL statements. Two of the largest always fit.
    [[nodiscard]] static uint64_t sql_heap_bytes() {
        return std::max(budget() / 2, uint64_t{32} << 20U);
    }
    // open62541 decodes one byte to as many as 80, and offers no other limit.
    [[nodiscard]] static uint32_t opcua_answer_bytes() {
        return static_cast<uint32_t>(std::clamp<uint64_t>(budget() / 80 >> 20U, 1, 16) << 20U);
    }

  private:
    static std::atomic<uint64_t>& budget() {
        static std::atomic<uint64_t> bytes{UINT64_MAX};
        return bytes;
    }
};

}  // namespace quorate::broker::connector
