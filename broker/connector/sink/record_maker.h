// Makes the records of a message by a connector's `decode`, `sql` and `where`, in that order.
//
// Thread: one; the connector's. Errors: as an outcome.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "broker/connector/api/message.h"
#include "broker/connector/api/reporter.h"
#include "broker/connector/definition/driver.h"
#include "broker/connector/sink/sink.h"

namespace quorate::broker::connector {

class RecordMaker {
  public:
    struct Result {
        enum class Kind : uint8_t {
            Records,   // at least one: see Message::records() and Message::payload()
            Filtered,  // none
            Rejected,  // the message is at fault, and needs a dead letter
            Retry,     // the node is short of memory; the message is unchanged
        };
        Kind kind = Kind::Records;
        std::string cause{};  // of the last two, for operators
    };

    // `stream` is SessionInfo::stream. `reporter` may be null; it outlives the object.
    RecordMaker(const Settings& settings, const SinkSettings& sink, std::string_view stream,
                Reporter* reporter);
    ~RecordMaker();

    // Sets `message.documents`. It may take as long as the limits of `sql` allow.
    [[nodiscard]] Result make(Message& message);
};

}  // namespace quorate::broker::connector
