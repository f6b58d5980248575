// Makes the records of a message by a connector's `decode`, `sql` and `where`, in that order.
//
// Thread: one; the connector's. Errors: as an outcome.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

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

    struct Steps {
        Decode decode = Decode::None;
        std::optional<SqlStatement> sql{};
        Condition where{};
        bool one_record = false;  // see SinkSettings
    };

    // `stream` is SessionInfo::stream. `reporter` may be null; it outlives the object.
    RecordMaker(const Settings& settings, const SinkSettings& sink, std::string_view stream,
                Reporter* reporter);
    RecordMaker(Steps steps, std::string_view stream, Reporter* reporter);
    ~RecordMaker();

    // Sets `message.documents`. It may take as long as the limits of `sql` allow.
    [[nodiscard]] Result make(Message& message) { return make(message, reporter_); }
    // For a copy whose original make() will see: it counts nothing.
    [[nodiscard]] Result preview(Message& message) { return make(message, nullptr); }

    // False: the only record is the message itself, and make() does not take long.
    [[nodiscard]] bool reshapes() const { return decode_ != Decode::None || sql_.has_value(); }
    // How long `sql` has run in all. With it a caller without a clock can bound its steps.
    [[nodiscard]] std::chrono::nanoseconds sql_time() const {
        return sql_ ? sql_->time_spent() : std::chrono::nanoseconds(0);
    }

  private:
    [[nodiscard]] Result make(Message& message, Reporter* reporter);
    [[nodiscard]] quorate::Result<std::vector<std::string>> documents_of(const Message& message,
                                                                         Reporter* reporter);
    [[nodiscard]] Result select(const Message& message, std::size_t record,
                                Reporter* reporter) const;

    Decode decode_;
    std::optional<SqlRunner> sql_;
    Condition where_;
    bool one_record_;
    std::string stream_;
    Reporter* reporter_;
};

}  // namespace quorate::broker::connector
