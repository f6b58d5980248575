// The lists of fields that commands, answers and parcels have in common; see field_list.h.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "cluster/field_list.h"
#include "cluster/shard/actions.h"

namespace quorate::cluster {

template <>
inline constexpr auto kFields<mqtt::QoS> = enum_up_to(mqtt::QoS::ExactlyOnce);
template <>
inline constexpr auto kFields<mqtt::ReasonCode> = kOpenEnum;
template <>
inline constexpr auto kFields<SourceFence> = [](auto& io, auto& c) { io(c.source, c.term); };
template <>
inline constexpr auto kFields<ReplayId> = [](auto& io, auto& c) { io(c.epoch, c.number); };
template <>
inline constexpr auto kFields<OwedReplay> = [](auto& io, auto& c) { io(c.filter, c.from); };

template <>
inline constexpr auto kFields<ConnectionRef> = [](auto& io, auto& connection) {
    if constexpr (Reads<decltype(io)>) {
        connection = read_connection(io.record());
    } else {
        write_connection(io.record(), connection);
    }
};

// A string that holds the stored record.
template <>
inline constexpr auto kFields<PendingReplay> = [](auto& io, auto& replay) {
    if constexpr (Reads<decltype(io)>) {
        auto read = read_replay(io.record().text());
        io.require(read.has_value());
        if (read) replay = std::move(*read);
    } else {
        std::string bytes;
        RecordWriter out(bytes);
        write_replay(out, replay);
        io(bytes);
    }
};

// A number below 2^31 with an optional hold (G11), whose presence the top bit tells. Without a hold
// the bytes are those of feature level 3.
void number_with_hold(auto& io, auto& number, auto& hold_ms) {
    bool holds = hold_ms != 0;
    io.template bits<uint32_t>(wide<31>(number), holds);
    if (holds) io.present(hold_ms);
}

// The two share a byte, which without an output is that of feature level 8.
void full_with_output(auto& io, auto& full, auto& output) {
    bool has_output = output != ReplayOutput();
    io.bits(full, has_output);
    if (!has_output) return;
    io(output.last_queued, output.live_copies);
    io.require(output != ReplayOutput());
}

template <>
inline constexpr auto kFields<DelayedKey> = [](auto& io, auto& c) { io(c.due, c.body); };

}  // namespace quorate::cluster
