// Messages of QoS 0 that travel together in one buffer. Nobody waits for one of them or sends it
// again, so none needs a buffer or a number of its own.
//
//     run     series*
//     series  u32 length, flat message                                    one message, or
//             u32 length + 2^31, flat message, u32 bytes, (u32 length, payload)*
//
// A series is what one publisher sent to one topic in a row: messages that differ in nothing but
// their payloads. All of it goes to the same places, so it is matched once and passed on as it is.
//
// Pure. Thread: any. Errors: a run of another node is judged by is_run(); the rest requires one.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "proto/base/bytes.h"
#include "proto/mqtt/message.h"

namespace quorate::cluster {

// A run is sent when it has this many bytes; one message may be larger.
inline constexpr std::size_t kRunBytes = std::size_t{32} << 10U;

// Views into a run.
struct Series {
    mqtt::MessageView first;
    std::string_view payloads;  // of the others, each behind its length
    std::string_view bytes;     // all of it, which is a run

    // Calls `visit(const MessageView&)` for each, in order.
    template <typename Visit>
    void for_each(Visit&& visit) const {
        mqtt::MessageView message = first;
        visit(message);
        for (RecordReader in(payloads); !in.rest().empty();) {
            message.payload = in.text();
            visit(message);
        }
    }
};

// Nothing when no series follows. Its payloads are not looked at.
[[nodiscard]] std::optional<Series> read_series(RecordReader& in);

// Calls `visit(const Series&)` for each, in order.
template <typename Visit>
void for_each_series(std::string_view run, Visit&& visit) {
    RecordReader in(run);
    while (const auto series = read_series(in))
        visit(*series);
}

// Well formed and all of QoS 0; `retained`: some may be.
[[nodiscard]] bool is_run(std::string_view bytes, bool retained);
[[nodiscard]] std::size_t messages_in(std::string_view run);

// A series of one.
inline void append_to_run(std::string& run, std::string_view flat) {
    RecordWriter(run).text(flat);
}

class RunWriter {
  public:
    void add(const mqtt::MessageView& message);
    [[nodiscard]] std::string_view bytes() const { return run_; }
    void clear() { run_.clear(); }

  private:
    [[nodiscard]] bool joins(const mqtt::MessageView& message) const;

    std::string run_;
    std::size_t first_at_ = 0;  // the flat message of the last series
    std::size_t first_bytes_ = 0;
};

}  // namespace quorate::cluster
