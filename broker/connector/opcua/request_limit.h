// How large a request to one server may be, in operations and bytes. It outlasts sessions.
//
// Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "broker/connector/opcua/address.h"

namespace quorate::broker::connector::opcua {

// Of one request, unless the server takes fewer.
inline constexpr std::size_t kOperationsMax = 500;

class RequestLimit {
  public:
    // The failure of so small a request, such as a heartbeat, says nothing about the limit.
    static constexpr std::size_t kFewItems = 8;

    // What is left in a request that is being filled.
    class Room {
      public:
        Room(std::size_t items, std::size_t bytes) : items_(items), bytes_(bytes) {}

        // False: an operation on this node does not fit. The first one always does.
        [[nodiscard]] bool take(const NodeId& node) {
            constexpr std::size_t kOperationBytes =
                48;  // of a monitored item, which is the largest
            used_ += kOperationBytes + node.bytes.size();
            ++taken_;
            return taken_ == 1 || (taken_ <= items_ && used_ <= bytes_);
        }

      private:
        std::size_t items_;
        std::size_t bytes_;
        std::size_t taken_ = 0;
        std::size_t used_ = 1024;  // for headers, padding and the signature
    };

    // `declared` is the server's limit for the service.
    [[nodiscard]] Room room(std::size_t declared) const {
        return {std::min(items_, declared), bytes_};
    }
    [[nodiscard]] std::size_t bytes() const { return bytes_; }
    // As a new channel announces it.
    void set_bytes(std::size_t bytes) { bytes_ = bytes; }

    // Larger requests have failed.
    void lower(std::size_t items) {
        constexpr uint32_t kPatienceMax = 1U << 16U;
        if (items >= items_) return;
        items_ = std::max<std::size_t>(items, 1);
        if (raised_) patience_ = std::min(4 * patience_, kPatienceMax);
        raised_ = false;
        answered_ = 0;
    }

    // The cause may have been another client's load, so the limit rises again, ever more rarely.
    void on_answered(std::size_t items) {
        if (items < items_ || items_ == kOperationsMax || ++answered_ < patience_) return;
        items_ = std::min(2 * items_, kOperationsMax);
        raised_ = true;
        answered_ = 0;
    }

  private:
    std::size_t items_ = kOperationsMax;
    std::size_t bytes_ = SIZE_MAX;
    uint32_t answered_ = 0;  // full requests since the last change
    uint32_t patience_ = 256;
    bool raised_ = false;
};

}  // namespace quorate::broker::connector::opcua
