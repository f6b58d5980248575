// Says which subscriptions and topics of a durable session have lost their right. The session's
// event loop decides that, and its shard stores it.
//
// Pure. Thread: any; a value. Errors: read() fails its reader on malformed bytes. Spec: G9, R-20.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "proto/base/bytes.h"
#include "proto/mqtt/types.h"

namespace quorate::cluster {

struct Suspensions {
    // Part of the stored format.
    enum class State : uint8_t {
        Allowed,    // It is listed because a suspended filter may overlap it.
        Suspended,  // Its messages are kept, and not delivered.
        Lapsed,     // The right has not returned in time, so what is denied is dropped.
    };
    struct Right {
        State state = State::Allowed;
        mqtt::QoS qos = mqtt::QoS::AtMostOnce;  // of the subscription
        int64_t since_ms = 0;                   // when it was lost, by the holder's clock

        // The time does not count, since each holder has its own clock.
        bool operator==(const Right& other) const {
            return state == other.state && qos == other.qos;
        }
    };
    using Rights = std::map<std::string, Right, std::less<>>;

    // No topic is added above this bytes(): the list has to fit into the answer to an Attach.
    static constexpr std::size_t kBytesMax = std::size_t{256} << 10U;

    Rights filters;  // whole, "$share/name/filter" included
    Rights topics;   // Each is withheld whatever subscriptions match it. None is Allowed.

    bool operator==(const Suspensions&) const = default;

    // Whether messages of the topic are kept instead of delivered.
    [[nodiscard]] bool withholds(std::string_view topic) const;
    // Whether a suspension that concerns the topic has lapsed.
    [[nodiscard]] bool has_lapsed(std::string_view topic) const;
    [[nodiscard]] State state_of(std::string_view filter) const;
    [[nodiscard]] bool any(State state) const;
    [[nodiscard]] bool empty() const { return !any(State::Suspended) && !any(State::Lapsed); }
    [[nodiscard]] std::size_t bytes() const;

    // The step from these towards `goal` that releases no message.
    [[nodiscard]] Suspensions widened(const Suspensions& goal) const;
    // `goal`, except that what is suspended here and has lapsed there is still suspended.
    [[nodiscard]] Suspensions restored(const Suspensions& goal) const;
    // Takes the times of rights that `earlier` had lost already. The others are lost at `now_ms`.
    void date(const Suspensions& earlier, int64_t now_ms);
    // Converts all times to another clock.
    void shift(int64_t by_ms);

    void write(RecordWriter& out) const;
    [[nodiscard]] static Suspensions read(RecordReader& in);

    // As mqtt::filter_matches(), for a filter that may be shared.
    [[nodiscard]] static bool matches(std::string_view whole_filter, std::string_view topic);
};

}  // namespace quorate::cluster
